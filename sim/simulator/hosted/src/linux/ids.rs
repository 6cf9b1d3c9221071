//! Indices into the tables of a process.

/// Identifies an open file description, which duplicated descriptors share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Handle(pub(super) usize);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileId(pub(super) usize);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SocketId(pub(super) usize);
