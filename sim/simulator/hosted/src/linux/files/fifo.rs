//! Named pipes, as fifo(7) describes them. Unlike the pipes of `net`, each may have any number of descriptions.

use super::Files;
use crate::abi::memory::{Sink, Source};
use crate::linux::Os;
use crate::linux::call::{Call, Reply, errno};
use crate::linux::descriptors::{Object, PIPE_BYTES, READABLE, WRITABLE};
use crate::linux::ids::Handle;
use libc::{O_ACCMODE, O_NONBLOCK, O_RDONLY, O_WRONLY, PIPE_BUF};
use std::collections::VecDeque;

/// A named pipe that is open.
#[derive(Default)]
pub(in crate::linux) struct Fifo {
    pub path: String,
    pub bytes: VecDeque<u8>,
    readers: Vec<Handle>,
    writers: Vec<Handle>,
    /// The descriptions whose other side has not been open since they were made.
    unmatched: Vec<Handle>,
}

impl Fifo {
    pub fn readiness(&self, handle: Handle) -> u32 {
        let when = |holds: bool, events: u32| if holds { events } else { 0 };
        let is_hung_up = self.writers.is_empty() && !self.unmatched.contains(&handle);
        when(self.readers.contains(&handle) && !self.bytes.is_empty(), READABLE)
            | when(self.writers.contains(&handle) && PIPE_BYTES - self.bytes.len() >= PIPE_BUF, WRITABLE)
            | when(is_hung_up, libc::EPOLLHUP as u32)
            | when(self.readers.is_empty(), libc::EPOLLERR as u32)
    }
}

impl Files {
    pub(in crate::linux) fn fifo(&self, inode: u64) -> &Fifo {
        &self.fifos[&inode]
    }
}

impl Os {
    /// A call that waits for the other side already counts as a reader or writer.
    pub(in crate::linux) fn open_fifo(&mut self, call: &mut Call, inode: u64, path: String, flags: i32) -> Reply {
        let access = flags & O_ACCMODE;
        let has_reader = self.files.fifos.get(&inode).is_some_and(|fifo| !fifo.readers.is_empty());
        if access == O_ACCMODE {
            return errno(libc::EINVAL);
        } else if access == O_WRONLY && flags & O_NONBLOCK != 0 && !has_reader {
            return errno(libc::ENXIO);
        }
        let handle = self.descriptors.describe(Object::Fifo { inode }, flags);
        call.held = Some(handle);
        let fifo = self.files.fifos.entry(inode).or_insert_with(|| Fifo { path, ..Fifo::default() });
        fifo.readers.extend((access != O_WRONLY).then_some(handle));
        fifo.writers.extend((access != O_RDONLY).then_some(handle));
        if fifo.readers.is_empty() || fifo.writers.is_empty() {
            fifo.unmatched.push(handle);
        } else {
            self.changed.append(&mut fifo.unmatched);
        }
        self.finish_opening(handle)
    }

    pub(in crate::linux) fn finish_opening(&mut self, handle: Handle) -> Reply {
        let is_unmatched = self.files.fifos.values().any(|fifo| fifo.unmatched.contains(&handle));
        if is_unmatched && self.descriptors[handle].flags & O_NONBLOCK == 0 {
            return self.block(handle);
        }
        self.duplicate(handle, 0)
    }

    pub(in crate::linux) fn fifo_read(&mut self, handle: Handle, inode: u64, into: Sink<'_>, is_peek: bool) -> Reply {
        let fifo = self.files.fifos.get_mut(&inode).expect("it is open");
        if !fifo.readers.contains(&handle) {
            return errno(libc::EBADF);
        } else if fifo.bytes.is_empty() && !fifo.writers.is_empty() && into.len() > 0 {
            return self.block(handle);
        }
        let was_full = PIPE_BYTES - fifo.bytes.len() < PIPE_BUF;
        let count = into.scatter(0, fifo.bytes.make_contiguous())?;
        if is_peek {
            return Ok(count);
        }
        fifo.bytes.drain(..count);
        if was_full {
            self.changed.extend(&fifo.writers);
        }
        Ok(count)
    }

    pub(in crate::linux) fn fifo_write(
        &mut self,
        call: &mut Call,
        handle: Handle,
        inode: u64,
        from: Source<'_>,
    ) -> Reply {
        let fifo = self.files.fifos.get_mut(&inode).expect("it is open");
        let count = (from.len() - call.progress).min(PIPE_BYTES - fifo.bytes.len());
        if !fifo.writers.contains(&handle) {
            return errno(libc::EBADF);
        } else if fifo.readers.is_empty() && from.len() > 0 {
            return if call.progress > 0 { Ok(call.progress) } else { errno(libc::EPIPE) };
        }
        // A small write is never split.
        if count > 0 && (count == from.len() || from.len() > PIPE_BUF) {
            fifo.bytes.extend(&from.gather(call.progress, count)?[..]);
            call.progress += count;
            self.changed.extend(&fifo.readers);
        }
        let may_be_short = call.progress > 0 && self.descriptors[handle].flags & O_NONBLOCK != 0;
        if call.progress == from.len() || may_be_short { Ok(call.progress) } else { self.block(handle) }
    }

    pub(in crate::linux) fn fifo_close(&mut self, handle: Handle, inode: u64) {
        let fifo = self.files.fifos.get_mut(&inode).expect("it is open");
        for handles in [&mut fifo.readers, &mut fifo.writers, &mut fifo.unmatched] {
            handles.retain(|other| *other != handle);
        }
        match (&fifo.readers[..], &fifo.writers[..]) {
            ([], []) => _ = self.files.fifos.remove(&inode),
            ([], left) | (left, []) => self.changed.extend(left),
            _ => {}
        }
    }
}
