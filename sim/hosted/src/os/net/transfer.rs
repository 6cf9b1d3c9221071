//! The system calls that read and write, and how they wait.

use super::Kind;
use super::calls::{Target, store};
use super::connection::State;
use super::pair::Style;
use super::queue::Datagram;
use crate::abi::memory::{Buffers, Pointer};
use crate::os::call::{Call, Reply, Stop, Wait, errno, refuse};
use crate::os::ids::{Handle, SocketId};
use crate::os::{Os, UNLISTED};
use contract::Duration;
use libc::{MSG_DONTWAIT, MSG_PEEK, MSG_TRUNC, MSG_WAITALL, msghdr};
use std::mem::offset_of;
use std::net::SocketAddr;

/// No signal is ever delivered and no process starts another, so some of these change nothing.
const READ_FLAGS: i32 = MSG_DONTWAIT | MSG_PEEK | MSG_TRUNC | MSG_WAITALL | libc::MSG_NOSIGNAL | libc::MSG_CMSG_CLOEXEC;
const WRITE_FLAGS: i32 = MSG_DONTWAIT | libc::MSG_NOSIGNAL | libc::MSG_MORE | libc::MSG_EOR | libc::MSG_CONFIRM;

/// The outcome of a read.
#[derive(Default)]
struct Received {
    count: usize,
    from: Option<SocketAddr>,
    is_truncated: bool,
}

impl Os {
    pub(in crate::os) fn socket_read(&mut self, call: &mut Call, handle: Handle, id: SocketId, into: Buffers) -> Reply {
        if into.len() == 0 { Ok(0) } else { Ok(self.take(call, Target { handle, id }, into, 0)?.count) }
    }

    pub(in crate::os) fn socket_write(
        &mut self,
        call: &mut Call,
        handle: Handle,
        id: SocketId,
        from: Buffers,
    ) -> Reply {
        self.give(call, Target { handle, id }, from, 0, None)
    }

    pub(super) fn receive_from(&mut self, call: &mut Call, target: Target) -> Reply {
        let into = Buffers::One { at: call.pointer(1), len: call.size(2) };
        let Received { count, from, .. } = self.take(call, target, into, call.int(3))?;
        self.store_source(target.id, from, call.pointer(4), call.pointer(5)).map(|()| count)
    }

    pub(super) fn receive_message(&mut self, call: &mut Call, target: Target) -> Reply {
        let (at, header) = (call.pointer(1), call.pointer(1).read::<msghdr>()?);
        let into = Buffers::vectored(Pointer(header.msg_iov as usize), header.msg_iovlen)?;
        let Received { count, from, is_truncated } = self.take(call, target, into, call.int(2))?;
        at.write(msghdr { msg_controllen: 0, msg_flags: if is_truncated { MSG_TRUNC } else { 0 }, ..header })?;
        let name_len = at.nth::<u8>(offset_of!(msghdr, msg_namelen));
        self.store_source(target.id, from, Pointer(header.msg_name as usize), name_len).map(|()| count)
    }

    #[inline]
    fn store_source(&self, id: SocketId, from: Option<SocketAddr>, at: Pointer, len: Pointer) -> Result<(), Stop> {
        if at.is_null() { Ok(()) } else { store(&from.map_or(Vec::new(), |from| self.encoded(id, from)), at, len) }
    }

    pub(super) fn send_to(&mut self, call: &mut Call, target: Target) -> Reply {
        let to = self.destination(target.id, call.pointer(4), call.int(5) as u32)?;
        self.give(call, target, Buffers::One { at: call.pointer(1), len: call.size(2) }, call.int(3), to)
    }

    pub(super) fn send_message(&mut self, call: &mut Call, target: Target) -> Reply {
        let header: msghdr = call.pointer(1).read()?;
        if header.msg_controllen != 0 {
            return refuse("a control message in `sendmsg`", UNLISTED);
        }
        let to = self.destination(target.id, Pointer(header.msg_name as usize), header.msg_namelen)?;
        let from = Buffers::vectored(Pointer(header.msg_iov as usize), header.msg_iovlen)?;
        self.give(call, target, from, call.int(2), to)
    }

    /// A stream ignores the address.
    #[inline]
    fn destination(&self, id: SocketId, at: Pointer, len: u32) -> Result<Option<SocketAddr>, Stop> {
        if at.is_null() || len == 0 || !self.net[id].is_datagram() {
            Ok(None)
        } else {
            self.address(id, at, len).map(Some)
        }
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
    fn take(&mut self, call: &mut Call, target: Target, into: Buffers, flags: i32) -> Result<Received, Stop> {
        let is_datagram = self.net[target.id].is_datagram();
        let unknown = flags & !READ_FLAGS | if is_datagram { 0 } else { flags & MSG_TRUNC };
        if unknown != 0 {
            return refuse(format!("receiving with the flags {unknown:#x}"), UNLISTED);
        } else if is_datagram {
            return self.take_datagram(call, target, into, flags);
        }
        let outcome = match self.take_bytes(call, target, into, flags) {
            Err(Stop::Errno(libc::EAGAIN)) => {
                Err(self.wait(call, target.handle, flags, self.net[target.id].options.read_timeout))
            }
            outcome => outcome,
        };
        Ok(Received { count: so_far(call, outcome)?, ..Received::default() })
    }

    /// Reads from a stream, and fails with `EAGAIN` where the call needs more.
    #[inline]
    fn take_bytes(&mut self, call: &mut Call, Target { handle, id }: Target, into: Buffers, flags: i32) -> Reply {
        let (is_peek, wants_all) = (flags & MSG_PEEK != 0, flags & MSG_WAITALL != 0);
        if is_peek {
            call.progress = 0;
        }
        let (wanted, available) = (into.len() - call.progress, self.net.unread(id));
        let mut count = wanted.min(available);
        if !is_peek && !wants_all && matches!(self.net[id].kind, Kind::Connection(_)) {
            count = self.shorten(handle, count);
        }
        let (is_at_end, hides_error) = match &mut self.net[id].kind {
            Kind::Connection(connection) => {
                connection.receiver.input.copy(into, call.progress, count)?;
                if !is_peek && count > 0 {
                    connection.consume(count, &mut self.outside);
                }
                (connection.is_read_closed(), connection.receiver.has_fin)
            }
            Kind::Pair(end) if end.style == Style::PipeWriter => return errno(libc::EBADF),
            Kind::Pair(end) => {
                end.bytes.copy(into, call.progress, count)?;
                let is_at_end = end.is_read_shut;
                if !is_peek && count > 0 {
                    end.bytes.consume(count);
                    self.changed.extend(self.net.other_handle(id));
                }
                (is_at_end, false)
            }
            _ => return errno(libc::ENOTCONN),
        };
        call.progress += count;
        if available > 0 && (count == wanted || !wants_all) {
            Ok(call.progress)
        } else if !is_at_end {
            errno(libc::EAGAIN)
        } else if call.progress > 0 || hides_error {
            Ok(call.progress)
        } else {
            self.net[id].take_error().map_or(Ok(0), errno)
        }
    }

    fn take_datagram(&mut self, call: &Call, target: Target, into: Buffers, flags: i32) -> Result<Received, Stop> {
        let (Target { handle, id }, is_peek) = (target, flags & MSG_PEEK != 0);
        if let Some(error) = self.net[id].take_error() {
            return errno(error);
        }
        let (datagram, is_shut) = if let Kind::Udp(udp) = &mut self.net[id].kind {
            (udp.input.take(is_peek), udp.is_read_shut)
        } else {
            let end = self.net.end(id);
            let (datagram, is_shut) = (end.datagrams.take(is_peek), end.is_read_shut);
            self.changed.extend(self.net.other_handle(id).filter(|_| datagram.is_some()));
            (datagram, is_shut)
        };
        let Some(Datagram { from, data }) = datagram else {
            return match self.wait(call, handle, flags, self.net[id].options.read_timeout) {
                Stop::Wait { .. } if is_shut => Ok(Received::default()),
                stop => Err(stop),
            };
        };
        let stored = into.scatter(0, &data)?;
        let count = if flags & MSG_TRUNC == 0 { stored } else { data.len() };
        Ok(Received { count, from, is_truncated: stored < data.len() })
    }

    #[inline]
    fn give(&mut self, call: &mut Call, target: Target, from: Buffers, flags: i32, to: Option<SocketAddr>) -> Reply {
        let Target { handle, id } = target;
        if flags & !WRITE_FLAGS != 0 {
            return refuse(format!("sending with the flags {:#x}", flags & !WRITE_FLAGS), UNLISTED);
        }
        let is_blocking = self.is_blocking(handle, flags);
        let outcome = match self.net[id].kind {
            Kind::Connection(_) => self.give_tcp(target, from, call.progress, is_blocking),
            Kind::Udp(_) => return self.net.send_udp(id, from, to, &mut self.outside),
            Kind::Pair(_) => self.net.send_pair(id, from, call.progress, &mut self.changed),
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
    fn give_tcp(&mut self, Target { handle, id }: Target, from: Buffers, skip: usize, is_blocking: bool) -> Reply {
        let (connection, wanted) = (self.net.connection(id), from.len() - skip);
        let mut count = wanted.min(connection.sender.room(&connection.tuning));
        if connection.is_write_closed() {
            // A call that has written something leaves the error to the next one.
            return errno(connection.error.take_if(|_| skip == 0).unwrap_or(libc::EPIPE));
        } else if connection.state != State::Established || count == 0 && wanted > 0 {
            return errno(libc::EAGAIN);
        } else if !is_blocking {
            count = self.shorten(handle, count);
        }
        let connection = self.net.connection(id);
        connection.sender.push(&from.gather(skip, count)?);
        connection.transmit(&mut self.outside);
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
