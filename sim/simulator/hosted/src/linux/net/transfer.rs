//! The system calls that read and write, and how they wait.

use super::Kind;
use super::calls::Target;
use super::connection::State;
use super::control::{Control, Report};
use super::pair::Style;
use super::queue::{Datagram, Origin};
use super::unix;
use crate::abi::memory::{In, Sink, Source};
use crate::abi::messages::Batch;
use crate::abi::syscall::{Incoming, Outgoing};
use crate::linux::call::{Call, Reply, Stop, Wait, duration, errno, lack};
use crate::linux::ids::{Handle, SocketId};
use crate::linux::{Observation, Os, Transfer};
use contract::Duration;
use libc::{MSG_DONTWAIT, MSG_PEEK, MSG_TRUNC, MSG_WAITALL};

/// The outcome of a read.
#[derive(Default)]
struct Received {
    count: usize,
    origin: Option<Origin>,
    is_truncated: bool,
    /// With a reference to each.
    passed: Vec<Handle>,
}

impl Os {
    pub(in crate::linux) fn socket_read(
        &mut self,
        call: &mut Call,
        handle: Handle,
        id: SocketId,
        into: Sink<'_>,
    ) -> Reply {
        if into.len() == 0 {
            return Ok(0);
        }
        self.read_data(call, Target { handle, id }, into, 0)
    }

    /// Reads without room for control messages, and so closes any descriptors that were passed.
    #[inline]
    fn read_data(&mut self, call: &mut Call, target: Target, into: Sink<'_>, flags: i32) -> Reply {
        let Received { count, passed, .. } = self.read_socket(call, target, into, flags)?;
        for handle in passed {
            self.release(handle);
        }
        Ok(count)
    }

    /// Looks at the input of a stream, or takes exactly as much of it as an earlier look has found.
    pub(in crate::linux) fn read_for_splice(
        &mut self,
        call: &Call,
        handle: Handle,
        id: SocketId,
        into: Sink<'_>,
        is_peek: bool,
    ) -> Reply {
        if self.net[id].is_datagram() {
            return errno(libc::EINVAL);
        }
        let flags = if is_peek { MSG_PEEK } else { MSG_WAITALL };
        self.read_data(&mut Call { progress: 0, ..*call }, Target { handle, id }, into, flags)
    }

    pub(in crate::linux) fn socket_write(
        &mut self,
        call: &mut Call,
        handle: Handle,
        id: SocketId,
        from: Source<'_>,
    ) -> Reply {
        self.write_socket(call, Target { handle, id }, from, 0, None, &Control::default())
    }

    #[inline(always)]
    pub(super) fn receive_message(&mut self, call: &mut Call, target: Target, message: Incoming<'_>) -> Reply {
        let Incoming { into, flags, sender, control, control_len, result_flags } = message;
        let Received { count, origin, is_truncated, passed } = self.read_socket(call, target, into?, flags)?;
        let mut report = Report::default();
        if let Some(Origin::Udp(envelope)) = origin.as_ref().filter(|_| !result_flags.is_null()) {
            report = self.control_report(target.id, *envelope, control.len());
            control.write_at(0, &report.bytes)?;
        } else if !passed.is_empty() {
            report = self.deliver_rights(passed, control.len());
            control.write_at(0, &report.bytes)?;
        }
        control_len.write_optional(report.bytes.len())?;
        let control_flags = if report.is_truncated { libc::MSG_CTRUNC } else { 0 };
        result_flags.write_optional(control_flags | if is_truncated { MSG_TRUNC } else { 0 })?;
        if let Some(sender) = sender {
            sender.store(&match origin {
                Some(Origin::Udp(envelope)) => self.encoded(target.id, envelope.from),
                Some(Origin::Unix(name)) if !name.is_empty() => unix::encode(&name),
                _ => Vec::new(),
            })?;
        }
        Ok(count)
    }

    #[inline(always)]
    pub(super) fn send_message(&mut self, call: &mut Call, target: Target, message: Outgoing<'_>) -> Reply {
        let Outgoing { from, flags, to, control } = message;
        let control = if control.len() == 0 { Control::default() } else { Control::decode(control)? };
        if control.has_hop_limit {
            self.note_ignored("the hop limit of a packet");
        }
        // A stream ignores the address.
        let to = to.filter(|_| self.net[target.id].is_datagram());
        self.write_socket(call, target, from?, flags, to, &control)
    }

    /// The progress of the call counts messages.
    pub(super) fn send_batch(&mut self, call: &mut Call, target: Target, batch: Batch<Outgoing<'_>>) -> Reply {
        self.check_batch(target)?;
        while call.progress < batch.len() {
            let sent = self.send_message(&mut Call { progress: 0, ..*call }, target, batch.message(call.progress));
            let Ok(count) = sent else { return so_far(call, sent) };
            batch.set_count(call.progress, count)?;
            call.progress += 1;
        }
        Ok(call.progress)
    }

    /// Like Linux, it looks at the timeout only after each message.
    pub(super) fn receive_batch(
        &mut self,
        call: &mut Call,
        target: Target,
        batch: Batch<Incoming<'_>>,
        timeout: In<'_, libc::timespec>,
    ) -> Reply {
        self.check_batch(target)?;
        let until = timeout.read_optional()?.map(duration).transpose()?.map(|span| call.began + span);
        while call.progress < batch.len() {
            let mut message = batch.message(call.progress);
            if call.progress > 0 && message.flags & libc::MSG_WAITFORONE != 0 {
                message.flags |= MSG_DONTWAIT;
            }
            message.flags &= !libc::MSG_WAITFORONE;
            let received = self.receive_message(&mut Call { progress: 0, ..*call }, target, message);
            let Ok(count) = received else { return so_far(call, received) };
            batch.set_count(call.progress, count)?;
            call.progress += 1;
            if until.is_some_and(|until| until <= self.outside.now) {
                break;
            }
        }
        Ok(call.progress)
    }

    fn check_batch(&self, target: Target) -> Result<(), Stop> {
        if self.net[target.id].is_datagram() {
            return Ok(());
        }
        lack(libc::ENOSYS, "`sendmmsg` or `recvmmsg` on a stream")
    }

    #[inline]
    fn is_blocking(&self, handle: Handle, flags: i32) -> bool {
        flags & MSG_DONTWAIT == 0 && self.descriptors[handle].flags & libc::O_NONBLOCK == 0
    }

    /// Waits for the socket to change, or fails with `EAGAIN` if the call may not wait any longer.
    #[inline]
    pub(super) fn wait(&self, call: &Call, handle: Handle, flags: i32, timeout: Option<Duration>) -> Stop {
        let until = timeout.map(|timeout| call.began + timeout);
        if !self.is_blocking(handle, flags) || until.is_some_and(|until| until <= self.outside.now) {
            return Stop::Errno(libc::EAGAIN);
        }
        Stop::Wait { on: Wait::Description(handle), until }
    }

    #[inline]
    fn read_socket(&mut self, call: &mut Call, target: Target, into: Sink<'_>, flags: i32) -> Result<Received, Stop> {
        let is_datagram = self.net[target.id].is_datagram();
        let unknown = flags & libc::MSG_OOB | if is_datagram { 0 } else { flags & MSG_TRUNC };
        if flags & libc::MSG_ERRQUEUE != 0 {
            // As behind a firewall that drops ICMP, the queue of errors stays empty.
            return errno(libc::EAGAIN);
        } else if unknown != 0 {
            return lack(libc::EOPNOTSUPP, format!("receiving with the flags {unknown:#x}"));
        } else if is_datagram {
            return self.read_datagram(call, target, into, flags);
        }
        let mut passed = Vec::new();
        let outcome = match self.read_stream(call, target, into, flags, &mut passed) {
            Err(Stop::Errno(libc::EAGAIN)) => {
                Err(self.wait(call, target.handle, flags, self.net[target.id].options.read_timeout))
            }
            outcome => outcome,
        };
        Ok(Received { count: so_far(call, outcome)?, passed, ..Received::default() })
    }

    /// Reads from a stream, and fails with `EAGAIN` where the call needs more.
    #[inline]
    fn read_stream(
        &mut self,
        call: &mut Call,
        Target { handle, id }: Target,
        into: Sink<'_>,
        flags: i32,
        passed: &mut Vec<Handle>,
    ) -> Reply {
        let is_peek = flags & MSG_PEEK != 0;
        let wants_all = flags & MSG_WAITALL != 0;
        if is_peek {
            call.progress = 0;
        }
        let wanted = into.len() - call.progress;
        let available = self.net.unread(id);
        let mut count = wanted.min(available);
        let least = if wants_all { into.len() } else { self.net[id].options.low_water().min(into.len()) };
        if !is_peek && least <= 1 && matches!(self.net[id].kind, Kind::Connection(_)) {
            count = self.shorten(handle, count);
        }
        if !is_peek && self.setup.capabilities.has_loader {
            self.observe_input(id, count);
        }
        let (is_at_end, hides_error) = match &mut self.net[id].kind {
            Kind::Connection(connection) => {
                connection.receiver.input.copy(into, call.progress, count)?;
                let state = (connection.is_read_closed(), connection.receiver.has_fin);
                if !is_peek && count > 0 {
                    self.net.change(id, &mut self.outside, |connection, outside| connection.consume(count, outside));
                }
                state
            }
            Kind::Pair(end) if end.style == Style::PipeWriter => return errno(libc::EBADF),
            Kind::Pair(end) if !end.is_connected() => return errno(libc::EINVAL),
            Kind::Pair(end) => {
                count = count.min(end.rights.longest_read());
                end.bytes.copy(into, call.progress, count)?;
                let is_at_end = end.is_read_shut;
                if !is_peek && count > 0 {
                    end.bytes.consume(count);
                    self.changed.extend(self.net.other_handle(id));
                }
                *passed = self.take_rights(id, count, is_peek);
                (is_at_end, false)
            }
            _ => return errno(libc::ENOTCONN),
        };
        call.progress += count;
        if available > 0 && (call.progress >= least || !passed.is_empty()) {
            Ok(call.progress)
        } else if !is_at_end {
            errno(libc::EAGAIN)
        } else if call.progress > 0 || hides_error {
            Ok(call.progress)
        } else {
            self.net[id].take_error().map_or(Ok(0), errno)
        }
    }

    fn read_datagram(&mut self, call: &Call, target: Target, into: Sink<'_>, flags: i32) -> Result<Received, Stop> {
        let Target { handle, id } = target;
        let is_peek = flags & MSG_PEEK != 0;
        if let Some(error) = self.net[id].take_error() {
            return errno(error);
        }
        let (datagram, is_shut) = if let Kind::Udp(udp) = &mut self.net[id].kind {
            (udp.input.take(is_peek), udp.is_read_shut)
        } else {
            (self.net.take_datagram(id, is_peek, &mut self.changed), self.net.end(id).is_read_shut)
        };
        let Some(Datagram { origin, data }) = datagram else {
            return match self.wait(call, handle, flags, self.net[id].options.read_timeout) {
                Stop::Wait { .. } if is_shut => Ok(Received::default()),
                stop => Err(stop),
            };
        };
        let passed = self.take_rights(id, 1, is_peek);
        let stored = into.scatter(0, &data).inspect_err(|_| {
            for handle in &passed {
                self.release(*handle);
            }
        })?;
        let count = if flags & MSG_TRUNC == 0 { stored } else { data.len() };
        Ok(Received { count, origin: Some(origin), is_truncated: stored < data.len(), passed })
    }

    #[inline]
    fn write_socket(
        &mut self,
        call: &mut Call,
        target: Target,
        from: Source<'_>,
        flags: i32,
        to: Option<In<'_, u8>>,
        control: &Control,
    ) -> Reply {
        let Target { handle, id } = target;
        // Linux ignores the flags that mean nothing here, and programs do pass `MSG_WAITALL`.
        let unknown = flags & (libc::MSG_OOB | libc::MSG_FASTOPEN);
        if unknown != 0 {
            return lack(libc::EOPNOTSUPP, format!("sending with the flags {unknown:#x}"));
        }
        let is_blocking = self.is_blocking(handle, flags);
        let outcome = match self.net[id].kind {
            Kind::Connection(_) => {
                self.write_tcp(target, from, call.progress, is_blocking).inspect(|_| self.note_operation())
            }
            Kind::Udp(_) => {
                let to = to.map(|address| self.address(id, address)).transpose()?;
                let sent = self.net.send_udp(id, from, to, control, &mut self.outside, &mut self.changed);
                if let Some(error) = self.net.failed_lookup.take() {
                    self.observe(Observation::Error(error));
                }
                return sent;
            }
            Kind::Pair(_) => {
                let to = to.map(|address| self.find_unix(id, address)).transpose()?;
                if self.setup.capabilities.has_loader {
                    self.observe_transfer(Transfer::SentLocally);
                }
                // Descriptors travel with the first byte of a stream.
                let passes = call.progress == 0 && (from.len() > 0 || self.net[id].is_datagram());
                let handles = control.descriptors.iter().filter(|_| passes).map(|it| self.handle(*it));
                let passed = handles.collect::<Result<Vec<_>, _>>()?;
                let sent = self.net.send_pair(id, from, call.progress, to, &passed, &mut self.changed);
                sent.inspect(|_| self.descriptors.retain(&passed))
            }
            Kind::Unconnected | Kind::Listener(_) => errno(libc::EPIPE),
        };
        call.progress += outcome.as_ref().unwrap_or(&0);
        let outcome = match outcome {
            Ok(_) if !is_blocking || call.progress == from.len() => Ok(call.progress),
            Ok(_) | Err(Stop::Errno(libc::EAGAIN)) => {
                Err(self.wait(call, handle, flags, self.net[id].options.write_timeout))
            }
            Err(stop) => Err(stop),
        };
        so_far(call, outcome)
    }

    /// Writes what fits of the bytes after the first `skip`. Fails with `EAGAIN` if that is nothing.
    #[inline]
    fn write_tcp(&mut self, Target { handle, id }: Target, from: Source<'_>, skip: usize, is_blocking: bool) -> Reply {
        let connection = self.net.connection(id);
        let wanted = from.len() - skip;
        let mut count = wanted.min(connection.sender.room(&connection.tuning));
        if connection.is_write_closed() {
            // A call that has written something leaves the error to the next one.
            return errno(connection.error.take_if(|_| skip == 0).unwrap_or(libc::EPIPE));
        } else if connection.state != State::Established || count == 0 && wanted > 0 {
            return errno(libc::EAGAIN);
        } else if !is_blocking {
            count = self.shorten(handle, count);
        }
        let bytes = from.gather(skip, count)?;
        if self.setup.capabilities.has_loader
            && let Some(flow) = self.net.flow(id)
        {
            self.observe_transfer(Transfer::Sent { flow, bytes: &bytes });
        }
        self.net.change(id, &mut self.outside, |connection, outside| {
            connection.sender.push(bytes);
            connection.transmit(outside);
        });
        self.net.settle(id);
        Ok(count)
    }

    /// tokio takes a short read or write as proof that the socket is drained or full, so it needs a new event.
    #[inline]
    fn shorten(&mut self, handle: Handle, count: usize) -> usize {
        let shortened = self.net.profile.shorten(count, &mut self.outside);
        if shortened < count {
            self.changed.push(handle);
        }
        shortened
    }
}

/// A call that fails after it has transferred some bytes returns their number.
#[inline]
fn so_far(call: &Call, outcome: Reply) -> Reply {
    match outcome {
        Err(Stop::Errno(_)) if call.progress > 0 => Ok(call.progress),
        outcome => outcome,
    }
}
