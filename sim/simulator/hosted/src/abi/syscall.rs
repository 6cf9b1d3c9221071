//! System calls with named and typed arguments. Related calls, such as `open`, `openat` and `creat`, share a variant.
//!
//! An argument that may be invalid is a `Result`, so that its handler reports errors in the order of Linux.

use super::Errno;
use super::memory::{GuestFact, In, Out, Sink, Source, Text, ValueResult};
use super::messages::Batch;
use super::plain::{Flock, SystemInfo};
use libc::{epoll_event, itimerspec, pollfd, timespec};

/// The crate `libc` lacks this command of linux/fcntl.h, with which glibc implements `F_GETOWN`.
pub const F_GETOWN_EX: i32 = 16;

/// A call, by the module of `linux` that handles it. `Other` stands for all calls whose arguments do not matter, and `Answered`
/// is the result of a call on the program's mappings or registers, which the back end carries out itself.
#[derive(Clone, Copy)]
pub(crate) enum Syscall<'c> {
    Descriptor { descriptor: i32, operation: DescriptorCall<'c> },
    Socket { descriptor: i32, operation: SocketCall<'c> },
    NewSocket(NewSocket<'c>),
    Library(LibraryCall),
    Poll { operation: PollCall<'c>, mask: Result<Option<u64>, Errno> },
    Thread(ThreadCall<'c>),
    Time(TimeCall<'c>),
    Name(NameCall<'c>),
    Data { descriptor: i32, operation: DataCall<'c> },
    Metadata { file: FileRef<'c>, operation: MetadataCall<'c> },
    System(SystemCall<'c>),
    End(EndCall<'c>),
    Fact(GuestFact<'c>),
    Observer(ObserverCall<'c>),
    Waker(WakerCall),
    Signal(super::signal::SignalCall<'c>),
    Process(super::process::ProcessCall<'c>),
    Privilege(super::process::PrivilegeCall<'c>),
    Copy(CopyCall<'c>),
    Watch(WatchCall<'c>),
    WriteWithFlags { descriptor: i32, from: Result<Source<'c>, Errno>, offset: i64, flags: i32 },
    Answered(Result<usize, Errno>),
    Other,
}

/// The arguments of `sendfile` and its relatives.
#[derive(Clone, Copy)]
pub(crate) struct CopyCall<'c> {
    pub kind: CopyKind,
    pub from: CopyEnd<'c>,
    pub to: CopyEnd<'c>,
    pub len: usize,
    /// Whether it must not wait for a pipe.
    pub is_nonblocking: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CopyKind {
    SendFile,
    FileRange,
    Splice,
    Tee,
}

/// A descriptor with an optional offset, which the call both reads and advances.
#[derive(Clone, Copy)]
pub(crate) struct CopyEnd<'c> {
    pub descriptor: i32,
    pub offset: In<'c, u64>,
    pub new_offset: Out<'c, u64>,
}

/// The calls of inotify.
#[derive(Clone, Copy)]
pub(crate) enum WatchCall<'c> {
    Create { flags: i32 },
    Add { descriptor: i32, path: PathAt<'c>, mask: u32 },
    Remove { descriptor: i32, watch: i32 },
}

/// The requests of `ioctl` that describe network interfaces.
#[derive(Clone, Copy)]
pub(crate) enum InterfaceCall<'c> {
    List { into: Result<Out<'c, u8>, Errno>, len: Out<'c, i32> },
    Property { name: Text<'c>, into: Out<'c, u8> },
}

/// What a program does with a waker, which is known by its data.
#[derive(Clone, Copy)]
pub(crate) enum WakerCall {
    Clone { data: usize, table: usize },
    Wake { data: usize },
    Drop { data: usize },
}

/// A private call of [`steps`](crate::steps), which Linux passes on to its observer.
#[derive(Clone, Copy)]
pub(crate) enum ObserverCall<'c> {
    Next { has_more: bool },
    Begin,
    Draw { drawn: u64, bound: u64 },
    Label { drawn: u64 },
    Describe { words: Text<'c>, id: u64 },
}

/// A request of our C library that is no system call on Linux, and so lets no other thread run.
#[derive(Clone, Copy)]
pub(crate) enum LibraryCall {
    Done(isize),
    LookUp,
}

/// `Fcntl` and `Ioctl` stand for the commands whose argument is not a pointer, or is unknown.
#[derive(Clone, Copy)]
pub(crate) enum DescriptorCall<'c> {
    Read { into: Result<Sink<'c>, Errno> },
    Write { from: Result<Source<'c>, Errno> },
    Close,
    Duplicate,
    DuplicateTo { new: i32, must_differ: bool },
    Lock { command: i32, request: In<'c, Flock>, conflict: Out<'c, Flock> },
    Fcntl { command: i32, argument: i32 },
    SetNonblocking { flag: In<'c, i32> },
    CountUnread { into: Out<'c, i32> },
    CountUnsent { into: Out<'c, i32> },
    SetAsync { flag: In<'c, i32> },
    Owner { into: Out<'c, [i32; 2]> },
    Interface { request: libc::Ioctl, operation: InterfaceCall<'c> },
    InterfaceIndex { name: Text<'c>, into: Out<'c, u32> },
    InterfaceName { index: In<'c, u32>, into: Out<'c, u8> },
    Ioctl { request: libc::Ioctl },
}

#[derive(Clone, Copy)]
pub(crate) enum SocketCall<'c> {
    Send(Outgoing<'c>),
    Receive(Incoming<'c>),
    SendMany(Batch<Outgoing<'c>>),
    ReceiveMany { batch: Batch<Incoming<'c>>, timeout: In<'c, timespec> },
    Bind { address: In<'c, u8> },
    Listen { backlog: i32 },
    Accept { peer: Option<ValueResult<'c>>, flags: i32 },
    Connect { address: In<'c, u8> },
    Shutdown { how: i32 },
    Address { is_local: bool, into: ValueResult<'c> },
    GetOption { level: i32, name: i32, into: ValueResult<'c> },
    SetOption { level: i32, name: i32, value: Result<In<'c, u8>, Errno> },
}

/// The arguments of `sendto` and `sendmsg`.
#[derive(Clone, Copy)]
pub(crate) struct Outgoing<'c> {
    pub from: Result<Source<'c>, Errno>,
    pub flags: i32,
    pub to: Option<In<'c, u8>>,
    pub control: In<'c, u8>,
}

/// The arguments of `recvfrom` and `recvmsg`.
#[derive(Clone, Copy)]
pub(crate) struct Incoming<'c> {
    pub into: Result<Sink<'c>, Errno>,
    pub flags: i32,
    pub sender: Option<ValueResult<'c>>,
    pub control: Out<'c, u8>,
    pub control_len: Out<'c, usize>,
    pub result_flags: Out<'c, i32>,
}

#[derive(Clone, Copy)]
pub(crate) enum NewSocket<'c> {
    Single { family: i32, type_and_flags: i32, protocol: i32 },
    Pair { family: i32, type_and_flags: i32, into: Out<'c, i32> },
    Pipe { into: Out<'c, i32>, flags: i32 },
}

#[derive(Clone, Copy)]
pub(crate) enum PollCall<'c> {
    EpollCtl { epoll: i32, operation: i32, descriptor: i32, event: In<'c, epoll_event> },
    EpollWait { epoll: i32, into: Out<'c, epoll_event>, millis: i32 },
    Poll { requests: In<'c, pollfd>, into: Out<'c, pollfd>, millis: i32 },
    Ppoll { requests: In<'c, pollfd>, into: Out<'c, pollfd>, timeout: In<'c, timespec> },
    Select(Select<'c>),
}

/// The arguments of `select` and `pselect6`.
#[derive(Clone, Copy)]
pub(crate) struct Select<'c> {
    pub count: i32,
    /// The sets are for reading, writing and exceptions. An absent set is empty.
    pub sets: [In<'c, u64>; 3],
    pub into: [Out<'c, u64>; 3],
    /// Seconds, and a fraction in this unit.
    pub timeout: In<'c, [u64; 2]>,
    pub unit_nanos: u32,
    pub left: Out<'c, [u64; 2]>,
}

#[derive(Clone, Copy)]
pub(crate) enum ThreadCall<'c> {
    Id,
    Spawn(Start),
    Rename { name: Text<'c> },
    Wait(FutexWait<'c>),
    Wake { address: usize, bits: u32, most: i32 },
    OtherFutex { operation: i32 },
}

#[derive(Clone, Copy)]
pub(crate) struct FutexWait<'c> {
    /// Identifies the futex.
    pub address: usize,
    pub word: In<'c, i32>,
    pub expected: i32,
    pub bits: u32,
    pub timeout: In<'c, timespec>,
    /// The clock on which the timeout is a deadline; `None` if it is a duration.
    pub clock: Option<i32>,
}

/// The first function of a thread. Safe code can pass it on, but not make one.
#[derive(Clone, Copy)]
pub(crate) struct Start {
    entry: usize,
    argument: usize,
    pub stack_bytes: usize,
}

impl Start {
    /// # Safety
    /// `entry` is a C function in the process's copy, which takes `argument` and never returns.
    pub unsafe fn new(entry: usize, argument: usize, stack_bytes: usize) -> Start {
        Start { entry, argument, stack_bytes }
    }

    pub fn entry(&self) -> usize {
        self.entry
    }

    pub fn argument(&self) -> usize {
        self.argument
    }
}

#[derive(Clone, Copy)]
pub(crate) enum TimeCall<'c> {
    Read { clock: i32, into: Out<'c, timespec> },
    Resolution { into: Out<'c, timespec> },
    TimeOfDay { into: Out<'c, libc::timeval>, zone: Out<'c, [i32; 2]> },
    Seconds { into: Out<'c, u64> },
    Sleep { clock: i32, flags: i32, time: In<'c, timespec>, left: Out<'c, timespec> },
    CreateTimer { clock: i32, flags: i32 },
    ReadTimer { descriptor: i32, into: Out<'c, itimerspec> },
    SetTimer { descriptor: i32, flags: i32, new: In<'c, itimerspec>, old: Out<'c, itimerspec> },
}

/// A path among the arguments of a call.
#[derive(Clone, Copy)]
pub(crate) struct PathAt<'c> {
    /// The descriptor of the directory at which a relative path starts.
    pub start: i32,
    pub text: Text<'c>,
}

#[derive(Clone, Copy)]
pub(crate) enum NameCall<'c> {
    Open { path: PathAt<'c>, flags: i32, mode: i32 },
    MakeNode { path: PathAt<'c>, mode: i32 },
    MakeDirectory { path: PathAt<'c>, mode: i32 },
    Remove { path: PathAt<'c>, flags: i32 },
    Rename { old: PathAt<'c>, new: PathAt<'c>, flags: u32 },
    Link { old: PathAt<'c>, new: PathAt<'c>, flags: i32 },
    MakeLink { target: Text<'c>, path: PathAt<'c> },
    ReadLink { path: PathAt<'c>, into: Out<'c, u8> },
    RealPath { path: PathAt<'c>, into: Sink<'c> },
    Truncate { path: PathAt<'c>, len: i64 },
    WorkingDirectory { into: Out<'c, u8> },
    ChangeDirectory { path: PathAt<'c> },
    ChangeToOpenDirectory { descriptor: i32 },
    Umask { mask: u32 },
}

#[derive(Clone, Copy)]
pub(crate) enum DataCall<'c> {
    ReadAt { into: Result<Sink<'c>, Errno>, offset: i64 },
    WriteAt { from: Result<Source<'c>, Errno>, offset: i64 },
    List { into: Out<'c, u8> },
    Seek { by: i64, whence: i32 },
    Truncate { len: i64 },
    Allocate { mode: i32, offset: i64, len: i64 },
    Sync { is_data_only: bool },
    SyncDisk,
    Hint,
    Lock { operation: i32 },
}

#[derive(Clone, Copy)]
pub(crate) enum FileRef<'c> {
    Path { path: PathAt<'c>, flags: i32 },
    Descriptor(i32),
}

#[derive(Clone, Copy)]
pub(crate) enum MetadataCall<'c> {
    Stat { into: Out<'c, libc::stat> },
    Statx { into: Out<'c, libc::statx> },
    Statfs { into: Out<'c, libc::statfs64> },
    Access { mode: i32 },
    SetMode { mode: i32 },
    SetTimes { times: In<'c, [timespec; 2]> },
    SetOwner { user: i32, group: i32 },
    Attribute,
    ListAttributes,
}

#[derive(Clone, Copy)]
pub(crate) enum SystemCall<'c> {
    Random { into: Out<'c, u8> },
    EventFd { value: u32, flags: i32 },
    CreateEpoll,
    CloseRange { first: u32, last: u32, flags: u32 },
    Sync,
    Times { into: Out<'c, [u64; 4]> },
    Uname { into: Out<'c, libc::utsname> },
    Affinity { into: Out<'c, u8> },
    Processor { processor: Out<'c, u32>, node: Out<'c, u32> },
    Usage { into: Out<'c, libc::rusage> },
    Info { into: Out<'c, SystemInfo> },
    AuxiliaryVector { into: Sink<'c> },
}

/// The two ways to exit, and the [private calls](super::private) that may end the run.
#[derive(Clone, Copy)]
pub(crate) enum EndCall<'c> {
    ExitThread,
    Exit { code: i32 },
    Fail { error: Text<'c> },
    Panic { message: Text<'c>, place: Text<'c> },
    Unwind,
    Abort { is_out_of_memory: bool },
    Refuse { stub: usize },
    Spin,
    Crash { signal: i32, is_overflow: bool, is_null: bool },
}
