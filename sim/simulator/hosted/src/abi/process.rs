//! The system calls on processes that need no registers.

use super::memory::{In, Out, Text};

/// In each call, the id 0 stands for the caller.
#[derive(Clone, Copy)]
pub(crate) enum ProcessCall<'c> {
    Id,
    Parent,
    Wait(ChildWait<'c>),
    Group { process: u32 },
    SetGroup { process: u32, group: u32 },
    Session { process: u32 },
    NewSession,
    WatchParent { signal: i32 },
    Option(ProcessOption<'c>),
}

/// An option of `prctl`. `Plain` stands for those whose argument is not a pointer, or is unknown.
#[derive(Clone, Copy)]
pub(crate) enum ProcessOption<'c> {
    Name { into: Out<'c, u8> },
    OrphanSignal { into: Out<'c, i32> },
    AdoptsOrphans { into: Out<'c, i32> },
    Plain { option: i32, value: usize },
}

/// The arguments of `wait4` and `waitid`.
#[derive(Clone, Copy)]
pub(crate) struct ChildWait<'c> {
    /// The children to wait for, encoded like the first argument of `kill`. `None` stands for a pidfd.
    pub selector: Option<i32>,
    pub options: i32,
    pub report: ChildReport<'c>,
    pub usage: Out<'c, libc::rusage>,
}

/// `wait4` stores a status, and `waitid` the first fields of a `siginfo_t`.
#[derive(Clone, Copy)]
pub(crate) enum ChildReport<'c> {
    Status(Out<'c, i32>),
    Info(Out<'c, [i32; 7]>),
}

/// A call on limits, credentials or priorities.
#[derive(Clone, Copy)]
pub(crate) enum PrivilegeCall<'c> {
    Limit { process: u32, resource: u32, new: Option<In<'c, libc::rlimit>>, old: Option<Out<'c, libc::rlimit>> },
    Credential(CredentialCall<'c>),
    Niceness { which: u32, who: u32 },
    SetNiceness { which: u32, who: u32, value: i32 },
    Policy { thread: u32 },
    SetPolicy { thread: u32, policy: i32 },
    Priority { into: Out<'c, i32> },
    PriorityBound { policy: i32, of_real_time: usize },
}

/// An array of ids has the real one, the effective one and perhaps the saved one. `version` is the start of `header`.
#[derive(Clone, Copy)]
pub(crate) enum CredentialCall<'c> {
    Id { kind: IdKind, is_effective: bool },
    Ids(IdKind, [Out<'c, u32>; 3]),
    SetId(IdKind, u32),
    SetPair(IdKind, [Option<u32>; 2]),
    SetIds(IdKind, [Option<u32>; 3]),
    Groups { into: Out<'c, u32> },
    SetGroups { list: In<'c, u32> },
    ChangeRoot { path: Text<'c> },
    Capabilities { header: In<'c, [u32; 2]>, version: Out<'c, u32>, into: Out<'c, [u32; 6]> },
    SetCapabilities { header: In<'c, [u32; 2]>, version: Out<'c, u32>, sets: In<'c, [u32; 6]> },
}

#[derive(Clone, Copy)]
pub(crate) enum IdKind {
    User,
    Group,
}
