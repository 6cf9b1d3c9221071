//! Pipes and Unix sockets. Both ends are on one node, so a write goes straight to the other end.

use super::options::{BUFFER_BYTES, Options};
use super::queue::{Datagram, Datagrams, Origin, Queue};
use super::rights::Rights;
use super::{Changed, ERROR, HUNG_UP, Kind, Net, READ_CLOSED, when};
use crate::abi::memory::Source;
use crate::linux::call::{Reply, Stop, errno};
use crate::linux::descriptors::{PIPE_BYTES, READABLE, WRITABLE};
use crate::linux::ids::{Handle, SocketId};
use std::collections::VecDeque;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Style {
    PipeReader,
    PipeWriter,
    Stream,
    Datagram,
}

pub(crate) enum Phase {
    Unconnected,
    Listening { backlog: usize },
    Connected { peer_name: Vec<u8> },
}

pub(crate) struct End {
    pub style: Style,
    /// The other end, until it is closed.
    pub other: Option<SocketId>,
    pub bytes: Queue,
    /// The most unread bytes. Both ends of a pipe have the same number.
    pub capacity: usize,
    pub datagrams: Datagrams,
    pub rights: Rights,
    /// The pending error, which is reported once.
    pub error: Option<i32>,
    pub is_read_shut: bool,
    pub is_write_shut: bool,
    pub phase: Phase,
    /// The `ucred` of the peer when it connected or began to listen. A listener has its own.
    pub peer_identity: Option<[u32; 3]>,
    /// Empty until it is bound.
    pub name: Vec<u8>,
    /// The file that it is bound to.
    pub inode: Option<u64>,
    /// Whether its name is that of its listener.
    pub is_accepted: bool,
    pub unaccepted: VecDeque<SocketId>,
    /// The sockets that have found it full.
    pub waiters: Vec<Handle>,
}

impl End {
    pub fn new(style: Style) -> End {
        End {
            style,
            other: None,
            bytes: Queue::default(),
            capacity: if matches!(style, Style::PipeReader | Style::PipeWriter) { PIPE_BYTES } else { BUFFER_BYTES },
            datagrams: Datagrams::default(),
            rights: Rights::default(),
            error: None,
            is_read_shut: false,
            is_write_shut: false,
            phase: Phase::Unconnected,
            peer_identity: None,
            name: Vec::new(),
            inode: None,
            is_accepted: false,
            unaccepted: VecDeque::new(),
            waiters: Vec::new(),
        }
    }

    pub fn is_connected(&self) -> bool {
        matches!(self.phase, Phase::Connected { .. })
    }

    pub fn is_listening(&self) -> bool {
        matches!(self.phase, Phase::Listening { .. })
    }

    /// A connected socket takes datagrams only from its peer.
    pub fn takes_from(&self, sender: SocketId) -> bool {
        !self.is_connected() || self.other == Some(sender)
    }

    pub fn add_waiter(&mut self, handle: Handle) {
        if !self.waiters.contains(&handle) {
            self.waiters.push(handle);
        }
    }

    pub fn listen(&mut self, backlog: usize) -> Result<(), Stop> {
        if self.style == Style::Datagram {
            return errno(libc::EOPNOTSUPP);
        } else if self.name.is_empty() || self.is_connected() {
            return errno(libc::EINVAL);
        }
        self.phase = Phase::Listening { backlog };
        Ok(())
    }

    fn is_pipe(&self) -> bool {
        matches!(self.style, Style::PipeReader | Style::PipeWriter)
    }

    pub fn unread(&self) -> usize {
        self.bytes.len() + self.datagrams.next_len()
    }

    pub fn room(&self) -> usize {
        self.capacity.saturating_sub(self.bytes.len() + self.datagrams.charged())
    }

    pub fn describe(&self) -> String {
        let name = self.name.escape_ascii();
        match (self.style, &self.phase) {
            (Style::PipeReader, _) => "the reading end of a pipe".to_owned(),
            (Style::PipeWriter, _) => "the writing end of a pipe".to_owned(),
            (_, Phase::Unconnected) => format!("Unix \"{name}\" unconnected"),
            (_, Phase::Listening { .. }) => format!("Unix \"{name}\" listening"),
            (_, Phase::Connected { peer_name }) if peer_name.is_empty() && self.name.is_empty() => {
                "one of a pair of Unix sockets".to_owned()
            }
            (_, Phase::Connected { peer_name }) => format!("Unix \"{name}\" with \"{}\"", peer_name.escape_ascii()),
        }
    }
}

impl Net {
    pub(super) fn pair(&mut self, styles: [Style; 2]) -> Result<[SocketId; 2], Stop> {
        let first = self.insert(libc::AF_UNIX, Options::default(), Kind::Unconnected)?;
        let second = self.insert(libc::AF_UNIX, Options::default(), Kind::Unconnected);
        let ids = [first, second.inspect_err(|_| self.remove(first))?];
        for (nth, style) in styles.into_iter().enumerate() {
            let phase = Phase::Connected { peer_name: Vec::new() };
            self[ids[nth]].kind = Kind::Pair(Box::new(End { phase, other: Some(ids[1 - nth]), ..End::new(style) }));
        }
        Ok(ids)
    }

    pub(super) fn end(&mut self, id: SocketId) -> &mut End {
        let Kind::Pair(end) = &mut self[id].kind else { unreachable!("it is one of a pair") };
        end
    }

    /// Whether it is a pipe or a Unix socket.
    #[inline]
    pub fn is_pair(&self, id: SocketId) -> bool {
        matches!(self[id].kind, Kind::Pair(_))
    }

    #[inline]
    pub fn is_pipe(&self, id: SocketId) -> bool {
        matches!(&self[id].kind, Kind::Pair(end) if end.is_pipe())
    }

    pub fn other_end(&self, id: SocketId) -> Option<SocketId> {
        if let Kind::Pair(end) = &self[id].kind { end.other } else { None }
    }

    pub fn pipe_capacity(&mut self, id: SocketId) -> usize {
        self.end(id).capacity
    }

    pub fn resize_pipe(&mut self, id: SocketId, capacity: usize, changed: &mut Changed) -> Reply {
        let ends = [id].into_iter().chain(self.other_end(id));
        if ends.clone().any(|end| self.unread(end) > capacity) {
            return errno(libc::EBUSY);
        }
        for end in ends {
            self.end(end).capacity = capacity;
            changed.extend(self[end].handle);
        }
        Ok(capacity)
    }

    pub(super) fn other_handle(&mut self, id: SocketId) -> Option<Handle> {
        self.end(id).other.and_then(|other| self[other].handle)
    }

    pub(super) fn pair_readiness(&self, end: &End) -> u32 {
        let has_room = end
            .other
            .is_none_or(|other| matches!(&self[other].kind, Kind::Pair(other) if other.room() >= libc::PIPE_BUF));
        let readable = when(!end.bytes.is_empty() || !end.datagrams.is_empty(), READABLE);
        match end.style {
            Style::PipeReader => readable | when(end.other.is_none(), HUNG_UP),
            Style::PipeWriter => when(has_room, WRITABLE) | when(end.other.is_none(), ERROR),
            Style::Stream if end.is_listening() => {
                when(!end.unaccepted.is_empty(), READABLE) | when(end.is_read_shut, READ_CLOSED)
            }
            Style::Stream if !end.is_connected() => WRITABLE | HUNG_UP,
            Style::Stream | Style::Datagram => {
                readable
                    | when(has_room, WRITABLE)
                    | when(end.is_read_shut, READ_CLOSED)
                    | when(end.is_read_shut && end.is_write_shut, HUNG_UP)
                    | when(end.error.is_some(), ERROR)
            }
        }
    }

    /// Writes what fits of the bytes after the first `skip`. Fails with `EAGAIN` if that is nothing.
    pub(super) fn send_pair(
        &mut self,
        id: SocketId,
        from: Source<'_>,
        skip: usize,
        to: Option<SocketId>,
        passed: &[Handle],
        changed: &mut Changed,
    ) -> Reply {
        if to.is_none() && !self.end(id).is_connected() {
            return errno(libc::ENOTCONN);
        }
        let End { style, other, is_write_shut, name, .. } = &*self.end(id);
        let origin = (*style == Style::Datagram).then(|| Origin::Unix(name.clone()));
        let len = from.len() - skip;
        let other = match (*style, to.or(*other)) {
            (Style::PipeReader, _) => return errno(libc::EBADF),
            (Style::PipeWriter, _) if len == 0 => return Ok(0),
            (Style::Datagram, _) if len > BUFFER_BYTES => return errno(libc::EMSGSIZE),
            _ if *is_write_shut => return errno(libc::EPIPE),
            (Style::Datagram, None) => return errno(libc::ECONNREFUSED),
            (_, None) => return errno(libc::EPIPE),
            (_, Some(other)) => other,
        };
        let handle = self[id].handle;
        let end = self.end(other);
        if !end.takes_from(id) {
            return errno(libc::EPERM);
        } else if let Some(handle) = handle.filter(|_| end.room() == 0 && !end.is_connected()) {
            end.add_waiter(handle);
        }
        // A small write is never split.
        let count = match end.room() {
            _ if end.is_read_shut => return errno(libc::EPIPE),
            0 => return errno(libc::EAGAIN),
            _ if end.style == Style::Datagram => len,
            room if room < len && len <= libc::PIPE_BUF => return errno(libc::EAGAIN),
            room => room.min(len),
        };
        let data = from.gather(skip, count)?[..].into();
        if let Some(origin) = origin {
            end.datagrams.push(Datagram { origin, data });
            end.rights.note_written(1, passed);
        } else if count > 0 {
            end.bytes.push(data);
            end.rights.note_written(count, passed);
        }
        changed.extend(self[other].handle);
        Ok(count)
    }

    /// Returns the other end.
    pub(super) fn shut_end(&mut self, id: SocketId, reading: bool, writing: bool) -> Option<Handle> {
        let end = self.end(id);
        end.is_read_shut |= reading;
        end.is_write_shut |= writing;
        let other = end.other.filter(|_| end.style != Style::Datagram)?;
        let end = self.end(other);
        end.is_read_shut |= writing;
        end.is_write_shut |= reading;
        self[other].handle
    }

    pub(super) fn take_datagram(&mut self, id: SocketId, is_peek: bool, changed: &mut Changed) -> Option<Datagram> {
        let end = self.end(id);
        let was_full = end.room() < libc::PIPE_BUF;
        let datagram = end.datagrams.take(is_peek)?;
        changed.append(&mut end.waiters);
        if was_full && !end.is_connected() {
            changed.extend(self.senders(id).into_iter().filter_map(|sender| self[sender].handle));
        }
        changed.extend(self.other_handle(id));
        Some(datagram)
    }

    /// The ends that are connected to this one. With datagrams that need not be mutual.
    fn senders(&mut self, id: SocketId) -> Vec<SocketId> {
        match self.end(id).style {
            Style::Datagram => self.ends(|end| end.other == Some(id)),
            _ => self.end(id).other.into_iter().collect(),
        }
    }

    pub(super) fn close_end(&mut self, id: SocketId, is_abortive: bool, changed: &mut Changed) {
        for unaccepted in std::mem::take(&mut self.end(id).unaccepted) {
            self.close_end(unaccepted, true, changed);
            self.remove(unaccepted);
        }
        let undelivered = Vec::from_iter(self.end(id).rights.take_all());
        self.undelivered.extend(undelivered);
        self.shut_end(id, true, true);
        let end = self.end(id);
        changed.append(&mut end.waiters);
        let is_reset = is_abortive || end.style == Style::Stream && !end.bytes.is_empty();
        for sender in self.senders(id) {
            let end = self.end(sender);
            (end.other, end.error) = (None, is_reset.then_some(libc::ECONNRESET));
            changed.extend(self[sender].handle);
        }
    }
}
