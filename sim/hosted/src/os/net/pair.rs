//! Pipes and `socketpair`. Both ends are in one process, so a write goes straight to the other end.

use super::options::{BUFFER_BYTES, Options};
use super::queue::{Datagram, Datagrams, Queue};
use super::{Changed, ERROR, HUNG_UP, Kind, Net, READ_CLOSED, when};
use crate::abi::memory::Source;
use crate::os::call::{Reply, Stop, errno};
use crate::os::descriptors::{READABLE, WRITABLE};
use crate::os::ids::{Handle, SocketId};

const PIPE_BYTES: usize = 65_536;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Style {
    PipeReader,
    PipeWriter,
    Stream,
    Datagram,
}

pub struct End {
    pub style: Style,
    /// The other end, until it is closed.
    pub other: Option<SocketId>,
    pub bytes: Queue,
    pub datagrams: Datagrams,
    /// The pending error, which is reported once.
    pub error: Option<i32>,
    pub is_read_shut: bool,
    is_write_shut: bool,
}

impl End {
    fn is_pipe(&self) -> bool {
        matches!(self.style, Style::PipeReader | Style::PipeWriter)
    }

    pub fn unread(&self) -> usize {
        self.bytes.len() + self.datagrams.next_len()
    }

    fn room(&self) -> usize {
        let capacity = if self.is_pipe() { PIPE_BYTES } else { BUFFER_BYTES };
        capacity.saturating_sub(self.bytes.len() + self.datagrams.charged())
    }

    pub fn name(&self) -> &'static str {
        match self.style {
            Style::PipeReader => "the reading end of a pipe",
            Style::PipeWriter => "the writing end of a pipe",
            Style::Stream | Style::Datagram => "one of a pair of Unix sockets",
        }
    }
}

impl Net {
    pub(super) fn pair(&mut self, styles: [Style; 2]) -> Result<[SocketId; 2], Stop> {
        let first = self.insert(libc::AF_UNIX, Options::default(), Kind::Unconnected)?;
        let second = self.insert(libc::AF_UNIX, Options::default(), Kind::Unconnected);
        let ids = [first, second.inspect_err(|_| self.remove(first))?];
        for (nth, style) in styles.into_iter().enumerate() {
            self[ids[nth]].kind = Kind::Pair(End {
                style,
                other: Some(ids[1 - nth]),
                bytes: Queue::default(),
                datagrams: Datagrams::default(),
                error: None,
                is_read_shut: false,
                is_write_shut: false,
            });
        }
        Ok(ids)
    }

    pub(super) fn end(&mut self, id: SocketId) -> &mut End {
        let Kind::Pair(end) = &mut self[id].kind else { unreachable!("it is one of a pair") };
        end
    }

    #[inline]
    pub(super) fn is_pipe(&self, id: SocketId) -> bool {
        matches!(&self[id].kind, Kind::Pair(end) if end.is_pipe())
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
    pub(super) fn send_pair(&mut self, id: SocketId, from: Source<'_>, skip: usize, changed: &mut Changed) -> Reply {
        let End { style, other, is_write_shut, .. } = &*self.end(id);
        let len = from.len() - skip;
        let other = match (*style, *other) {
            (Style::PipeReader, _) => return errno(libc::EBADF),
            (Style::PipeWriter, _) if len == 0 => return Ok(0),
            (Style::Datagram, _) if len > BUFFER_BYTES => return errno(libc::EMSGSIZE),
            _ if *is_write_shut => return errno(libc::EPIPE),
            (Style::Datagram, None) => return errno(libc::ECONNREFUSED),
            (_, None) => return errno(libc::EPIPE),
            (_, Some(other)) => other,
        };
        let end = self.end(other);
        // A small write is never split.
        let count = match end.room() {
            _ if end.is_read_shut => return errno(libc::EPIPE),
            0 => return errno(libc::EAGAIN),
            _ if end.style == Style::Datagram => len,
            room if room < len && len <= libc::PIPE_BUF => return errno(libc::EAGAIN),
            room => room.min(len),
        };
        let data = from.gather(skip, count)?[..].into();
        if end.style == Style::Datagram {
            end.datagrams.push(Datagram { from: None, data });
        } else if count > 0 {
            end.bytes.push(data);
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

    /// Returns the other end.
    pub(super) fn close_end(&mut self, id: SocketId) -> Option<Handle> {
        self.shut_end(id, true, true);
        let end = self.end(id);
        let other = end.other?;
        let is_reset = end.style == Style::Stream && !end.bytes.is_empty();
        let end = self.end(other);
        (end.other, end.error) = (None, is_reset.then_some(libc::ECONNRESET));
        self[other].handle
    }
}
