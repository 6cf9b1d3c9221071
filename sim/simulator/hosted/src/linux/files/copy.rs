//! `sendfile`, `copy_file_range`, `splice` and `tee`, as ordinary reads and writes that meet the usual faults.
//!
//! Each round looks at some input, writes it, and then takes only what was written. So a full output loses nothing.

use super::{Descriptor, Kind};
use crate::abi::memory::{Sink, Source};
use crate::abi::syscall::{CopyCall, CopyEnd, CopyKind};
use crate::linux::Os;
use crate::linux::call::{Call, Reply, Stop, Wait, decline, errno};
use crate::linux::descriptors::Object;
use crate::linux::ids::Handle;

const ROUND_BYTES: usize = 128 << 10;

/// The input or the output of a copy.
#[derive(Clone, Copy)]
struct Side<'c> {
    handle: Handle,
    file: Option<Descriptor>,
    is_pipe: bool,
    argument: CopyEnd<'c>,
}

impl Os {
    pub(in crate::linux) fn copy_call(&mut self, call: &mut Call, copy: &CopyCall<'_>) -> Reply {
        let from = self.side(self.handle(copy.from.descriptor)?, copy.from, libc::O_WRONLY)?;
        let to = self.side(self.handle_for(call, copy.to.descriptor)?, copy.to, libc::O_RDONLY)?;
        self.check_copy(copy, from, to)?;
        let is_pipe = |handle| [from, to].iter().any(|side| side.is_pipe && side.handle == handle);
        while call.progress < copy.len {
            match self.copy_round(call, copy, from, to) {
                Ok(1..) if from.file.is_some() => {}
                Ok(_) => break,
                Err(Stop::Errno(_)) if call.progress > 0 => break,
                Err(Stop::Wait { .. }) if call.progress > 0 && (from.is_pipe || to.is_pipe) => break,
                Err(Stop::Wait { on: Wait::Description(handle), .. }) if copy.is_nonblocking && is_pipe(handle) => {
                    return errno(libc::EAGAIN);
                }
                Err(stop) => {
                    self.hold(call, copy.to.descriptor);
                    return Err(stop);
                }
            }
        }
        Ok(call.progress)
    }

    fn side<'c>(&self, handle: Handle, argument: CopyEnd<'c>, wrong_access: i32) -> Result<Side<'c>, Stop> {
        let (file, is_pipe) = match self.descriptors[handle].object {
            _ if self.descriptors[handle].flags & libc::O_ACCMODE == wrong_access => return errno(libc::EBADF),
            Object::File(id) => (Some(Descriptor { handle, id }), false),
            Object::Socket(id) => (None, self.net.is_pipe(id)),
            Object::Fifo { .. } | Object::Output => (None, true),
            _ => (None, false),
        };
        Ok(Side { handle, file, is_pipe, argument })
    }

    /// The errors are those of the four manual pages.
    fn check_copy(&mut self, copy: &CopyCall<'_>, from: Side<'_>, to: Side<'_>) -> Result<(), Stop> {
        let appends = to.file.is_some() && self.descriptors[to.handle].flags & libc::O_APPEND != 0;
        let is_directory = from.file.is_some_and(|open| self.files[open.id].is_directory());
        let is_valid = match (copy.kind, from.file, to.file) {
            (CopyKind::FileRange, ..) if is_directory => return errno(libc::EISDIR),
            (CopyKind::FileRange, Some(_), _) if appends => return errno(libc::EBADF),
            (CopyKind::FileRange, Some(source), Some(target)) => {
                let [one, other] = [source, target].map(|open| self.files[open.id].inode);
                if self.volume_of(one) != self.volume_of(other)
                    || matches!(self.files[source.id].kind, Kind::Provided(_))
                {
                    return errno(libc::EXDEV);
                }
                let start = self.position(from)?;
                let len = self.file_len(source.id)?.saturating_sub(start).min(copy.len as u64);
                one != other || start.abs_diff(self.position(to)?) >= len
            }
            (CopyKind::FileRange, ..) => false,
            _ if [from, to].iter().any(|side| side.file.is_none() && !side.argument.new_offset.is_null()) => {
                return errno(libc::ESPIPE);
            }
            (CopyKind::SendFile, ..) => match self.descriptors[from.handle].object {
                Object::Socket(_) | Object::Fifo { .. } => !from.is_pipe && to.is_pipe,
                _ => true,
            },
            _ if self.is_one_pipe(from.handle, to.handle) => false,
            (CopyKind::Splice, ..) => from.is_pipe || to.is_pipe,
            (CopyKind::Tee, ..) => from.is_pipe && to.is_pipe,
        };
        if is_valid && !appends && !is_directory {
            self.position(from).and(self.position(to)).map(drop)
        } else {
            errno(libc::EINVAL)
        }
    }

    fn is_one_pipe(&self, reader: Handle, writer: Handle) -> bool {
        match (&self.descriptors[reader].object, &self.descriptors[writer].object) {
            (Object::Socket(one), Object::Socket(other)) => self.net.other_end(*one) == Some(*other),
            (Object::Fifo { inode: one }, Object::Fifo { inode: other }) => one == other,
            _ => false,
        }
    }

    /// Returns the number of bytes that it has added to the progress of the call, which is 0 at the end of the input.
    fn copy_round(&mut self, call: &mut Call, copy: &CopyCall<'_>, from: Side<'_>, to: Side<'_>) -> Reply {
        // A full socket is offered one byte, so that the write itself decides between an error and a wait.
        let room = if let Object::Socket(id) = self.descriptors[to.handle].object { self.net.room(id) } else { None };
        let mut bytes = vec![0; (copy.len - call.progress).min(room.unwrap_or(usize::MAX).clamp(1, ROUND_BYTES))];
        let found = match from.file {
            Some(open) => self.read_file(open, self.position(from)?, Sink::of(&mut bytes))?,
            None => self.read_unseekable(call, from.handle, Sink::of(&mut bytes), true)?,
        };
        if found == 0 {
            return Ok(0);
        }
        let mut write = Call { progress: 0, ..*call };
        let source = Source::of(&bytes[..found]);
        let outcome = match to.file {
            Some(open) => self.write_at(open, self.position(to)?, source, 0),
            None => self.write(&mut write, to.handle, source),
        };
        let count @ 1.. = *outcome.as_ref().unwrap_or(&write.progress) else { return outcome };
        if from.file.is_none() && copy.kind != CopyKind::Tee {
            self.read_unseekable(call, from.handle, Sink::of(&mut bytes[..count]), false)?;
        }
        self.advance(from, count)?;
        self.advance(to, count)?;
        call.progress += count;
        outcome
    }

    fn read_unseekable(&mut self, call: &Call, handle: Handle, into: Sink<'_>, is_peek: bool) -> Reply {
        match self.descriptors[handle].object {
            Object::Socket(id) => self.read_for_splice(call, handle, id, into, is_peek),
            Object::Fifo { inode } => self.fifo_read(handle, inode, into, is_peek),
            Object::Null => errno(libc::EINVAL),
            _ => decline(libc::EINVAL, "`sendfile` or `splice` from a device"),
        }
    }

    /// An offset among the arguments takes the place of the file's own, which then stays as it is.
    fn position(&self, side: Side<'_>) -> Result<u64, Stop> {
        match side.argument.offset.read_optional()? {
            Some(offset) if offset.cast_signed() < 0 => errno(libc::EINVAL),
            Some(offset) => Ok(offset),
            None => Ok(side.file.map_or(0, |open| self.files[open.id].offset)),
        }
    }

    fn advance(&mut self, side: Side<'_>, count: usize) -> Result<(), Stop> {
        let position = self.position(side)? + count as u64;
        match side.file {
            Some(open) if side.argument.new_offset.is_null() => self.files[open.id].offset = position,
            _ => side.argument.new_offset.write_optional(position)?,
        }
        Ok(())
    }
}
