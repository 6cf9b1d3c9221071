//! Files and directories on the node's disk.

use super::Os;
use super::call::{Call, Reply};
use super::descriptors::Handle;
use crate::machine::memory::Buffers;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileId(usize);

#[derive(Debug, Default)]
pub struct Files {}

impl Os {
    /// `None` for a call that is not about files.
    pub(super) fn file_call(&mut self, _: &mut Call) -> Option<Reply> {
        None
    }
    pub(super) fn file_read(&mut self, _: Handle, _: FileId, _: Buffers) -> Reply {
        Ok(0)
    }
    pub(super) fn file_write(&mut self, _: Handle, _: FileId, _: Buffers) -> Reply {
        Ok(0)
    }
    /// The commands of `fcntl` that only files have.
    pub(super) fn file_fcntl(&mut self, _: &mut Call, _: Handle, _: FileId) -> Reply {
        Ok(0)
    }
    /// Its last descriptor has been closed.
    pub(super) fn file_close(&mut self, _: FileId) {}
}
