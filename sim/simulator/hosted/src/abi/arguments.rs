//! The kinds of arguments that the rows of the [table](super::table) are written with.
//!
//! # Safety
//! Each unsafe function takes registers of a call that lasts for `'c`, in which they have the meaning of its parameters.

#![allow(unsafe_op_in_unsafe_fn, reason = "each function only passes on the precondition of this module")]
#![allow(clippy::wildcard_imports, reason = "most lines name a constant of Linux and a variant")]

use super::Errno;
use super::memory::{In, Out, Sink, Source, TRANSFER_MAX, Text, ValueResult, length};
use super::plain::Plain;
use super::process::{ChildReport, ChildWait, CredentialCall, PrivilegeCall, ProcessCall, ProcessOption};
use super::signal::{Receiver, SignalCall, SignalInfo};
use super::syscall::*;
use libc::*;

/// The crate `libc` lacks this option of linux/prctl.h.
const PR_GET_AUXV: i32 = 0x4155_5856;
/// Linux reads no more of a thread's name, which need not end with a zero byte.
const THREAD_NAME_MAX: usize = 15;

pub unsafe fn input<'c, T: Plain>(at: usize) -> In<'c, T> {
    In::new(at, 1)
}

pub unsafe fn output<'c, T: Plain>(at: usize) -> Out<'c, T> {
    Out::new(at, 1)
}

/// An output array whose length is an `int`. A negative length gives no room.
pub unsafe fn array<'c, T: Plain>(at: usize, len: usize) -> Out<'c, T> {
    Out::new(at, length(len as i32).unwrap_or(0))
}

pub unsafe fn text<'c>(at: usize) -> Text<'c> {
    Text::new(at, isize::MAX as usize)
}

pub unsafe fn path<'c>(at: usize) -> PathAt<'c> {
    path_at(AT_FDCWD as usize, at)
}

pub unsafe fn path_at<'c>(directory: usize, at: usize) -> PathAt<'c> {
    PathAt { start: directory as i32, text: text(at) }
}

pub unsafe fn address<'c>(at: usize, len: usize) -> In<'c, u8> {
    In::new(at, len as u32 as usize)
}

/// Optional room for an address. Linux looks at the length only if the room is there.
#[inline]
pub unsafe fn peer<'c>(at: usize, len: usize) -> Option<ValueResult<'c>> {
    (at != 0).then(|| ValueResult::new(at, len))
}

pub unsafe fn option_value<'c>(at: usize, len: usize) -> Result<In<'c, u8>, Errno> {
    Ok(In::new(at, length(len as i32)?))
}

/// A user or group id, where -1 leaves the present one unchanged.
pub fn new_id(id: usize) -> Option<u32> {
    (id as i32 != -1).then_some(id as u32)
}

pub fn credential(operation: CredentialCall<'_>) -> Syscall<'_> {
    Syscall::Privilege(PrivilegeCall::Credential(operation))
}

/// `SOCK_CLOEXEC`, `EFD_CLOEXEC` and their relatives all have the value of `O_CLOEXEC`.
pub fn has_cloexec(flags: usize) -> bool {
    flags as i32 & O_CLOEXEC != 0
}

#[inline]
pub fn descriptor(descriptor: usize, operation: DescriptorCall<'_>) -> Syscall<'_> {
    Syscall::Descriptor { descriptor: descriptor as i32, operation }
}

#[inline]
pub fn on_socket(descriptor: usize, operation: SocketCall<'_>) -> Syscall<'_> {
    Syscall::Socket { descriptor: descriptor as i32, operation }
}

pub fn data(descriptor: usize, operation: DataCall<'_>) -> Syscall<'_> {
    Syscall::Data { descriptor: descriptor as i32, operation }
}

pub fn on_file(descriptor: usize, operation: MetadataCall<'_>) -> Syscall<'_> {
    Syscall::Metadata { file: FileRef::Descriptor(descriptor as i32), operation }
}

pub fn on_path<'c>(path: PathAt<'c>, flags: usize, operation: MetadataCall<'c>) -> Syscall<'c> {
    Syscall::Metadata { file: FileRef::Path { path, flags: flags as i32 }, operation }
}

#[inline]
pub fn polling(operation: PollCall<'_>) -> Syscall<'_> {
    Syscall::Poll { operation, mask: Ok(None) }
}

/// A wait during which the optional signal mask at `mask` replaces the thread's own.
pub unsafe fn masked(operation: PollCall<'_>, mask: Result<usize, Errno>) -> Syscall<'_> {
    Syscall::Poll { operation, mask: mask.and_then(|at| input(at).read_optional()) }
}

pub unsafe fn epoll_change<'c>(epoll: usize, operation: i32, descriptor: usize, event: usize) -> PollCall<'c> {
    let event = In::new(event, matches!(operation, EPOLL_CTL_ADD | EPOLL_CTL_MOD).into());
    PollCall::EpollCtl { epoll: epoll as i32, operation, descriptor: descriptor as i32, event }
}

#[inline]
pub unsafe fn epoll_events<'c>(epoll: usize, at: usize, len: usize, millis: usize) -> PollCall<'c> {
    PollCall::EpollWait { epoll: epoll as i32, into: array(at, len), millis: millis as i32 }
}

/// Each set has a bit for every descriptor below `count`. Linux both reads and writes the sets and the timeout.
pub unsafe fn selection<'c>(count: i32, sets: [usize; 3], timeout: usize, unit_nanos: u32) -> PollCall<'c> {
    let words = |set: usize| if set == 0 { 0 } else { length(count).unwrap_or(0).div_ceil(64) };
    let into = sets.map(|set| Out::new(set, words(set)));
    let sets = sets.map(|set| In::new(set, words(set)));
    PollCall::Select(Select { count, sets, into, timeout: input(timeout), unit_nanos, left: output(timeout) })
}

#[inline]
pub unsafe fn send_to(from: Source<'_>, flags: i32, to: usize, to_len: usize) -> SocketCall<'_> {
    let to = (to != 0 && to_len as u32 != 0).then(|| address(to, to_len));
    SocketCall::Send(Outgoing { from: Ok(from), flags, to, control: In::new(0, 0) })
}

#[inline]
pub unsafe fn receive_from<'c>(into: Sink<'c>, flags: i32, sender: Option<ValueResult<'c>>) -> SocketCall<'c> {
    let (control, control_len, result_flags) = (Out::new(0, 0), Out::ABSENT, Out::ABSENT);
    SocketCall::Receive(Incoming { into: Ok(into), flags, sender, control, control_len, result_flags })
}

/// Each end is a descriptor and the address of its offset, which may be null.
pub unsafe fn copying<'c>(kind: CopyKind, from: [usize; 2], to: [usize; 2], len: usize, flags: usize) -> Syscall<'c> {
    let [from, to] = [from, to].map(|[descriptor, at]| CopyEnd {
        descriptor: descriptor as i32,
        offset: input(at),
        new_offset: output(at),
    });
    let is_nonblocking = flags as u32 & SPLICE_F_NONBLOCK != 0;
    Syscall::Copy(CopyCall { kind, from, to, len: len.min(TRANSFER_MAX), is_nonblocking })
}

pub fn send_signal(to: Receiver, signal: usize, info: Option<In<'_, SignalInfo>>) -> Syscall<'_> {
    Syscall::Signal(SignalCall::Send { to, signal: signal as i32, info })
}

pub fn child_wait<'c>(
    selector: Option<i32>,
    options: i32,
    report: ChildReport<'c>,
    usage: Out<'c, rusage>,
) -> Syscall<'c> {
    Syscall::Process(ProcessCall::Wait(ChildWait { selector, options, report, usage }))
}

/// Converts the first two arguments of `waitid` to the first one of `wait4`.
pub fn selector(kind: usize, id: i32) -> Option<i32> {
    match kind as idtype_t {
        P_ALL => Some(-1),
        P_PID => Some(id),
        P_PGID => Some(id.wrapping_neg()),
        _ => None,
    }
}

pub unsafe fn fcntl_command<'c>(command: i32, argument: usize) -> DescriptorCall<'c> {
    let conflict = match command {
        F_GETOWN_EX => return DescriptorCall::Owner { into: output(argument) },
        F_GETLK | F_OFD_GETLK => output(argument),
        F_SETLK | F_SETLKW | F_OFD_SETLK | F_OFD_SETLKW => Out::ABSENT,
        _ => return DescriptorCall::Fcntl { command, argument: argument as i32 },
    };
    DescriptorCall::Lock { command, request: input(argument), conflict }
}

pub unsafe fn ioctl_request<'c>(request: u32, argument: usize) -> DescriptorCall<'c> {
    // An `ifreq` has the name of an interface, and then one of its properties.
    let property = argument.wrapping_add(IFNAMSIZ);
    let interface = |operation| DescriptorCall::Interface { request: request.into(), operation };
    match request.into() {
        FIONBIO => DescriptorCall::SetNonblocking { flag: input(argument) },
        FIONREAD => DescriptorCall::CountUnread { into: output(argument) },
        SIOCGIFINDEX => {
            DescriptorCall::InterfaceIndex { name: Text::new(argument, IFNAMSIZ - 1), into: output(property) }
        }
        SIOCGIFNAME => DescriptorCall::InterfaceName { index: input(property), into: Out::new(argument, IFNAMSIZ) },
        FIOASYNC => DescriptorCall::SetAsync { flag: input(argument) },
        TIOCOUTQ => DescriptorCall::CountUnsent { into: output(argument) },
        SIOCGIFCONF => {
            // An `ifconf` has the length of a buffer, and then its address.
            let into = input::<[usize; 2]>(argument).read().map(|[len, at]| array(at, len));
            interface(InterfaceCall::List { into, len: output(argument) })
        }
        SIOCGIFFLAGS | SIOCGIFADDR | SIOCGIFDSTADDR | SIOCGIFBRDADDR | SIOCGIFNETMASK | SIOCGIFHWADDR
        | SIOCGIFMETRIC | SIOCGIFMTU | SIOCGIFTXQLEN => {
            let into = Out::new(property, size_of::<sockaddr>());
            interface(InterfaceCall::Property { name: Text::new(argument, IFNAMSIZ - 1), into })
        }
        request => DescriptorCall::Ioctl { request },
    }
}

pub unsafe fn prctl_option<'c>(option: i32, argument: usize, len: usize) -> Syscall<'c> {
    let of_process = |option| Syscall::Process(ProcessCall::Option(option));
    match option {
        PR_SET_NAME => Syscall::Thread(ThreadCall::Rename { name: Text::new(argument, THREAD_NAME_MAX) }),
        PR_SET_PDEATHSIG if argument <= 64 => Syscall::Process(ProcessCall::WatchParent { signal: argument as i32 }),
        PR_GET_AUXV => Syscall::System(SystemCall::AuxiliaryVector { into: Sink::new(argument, len) }),
        PR_GET_NAME => of_process(ProcessOption::Name { into: Out::new(argument, THREAD_NAME_MAX + 1) }),
        PR_GET_PDEATHSIG => of_process(ProcessOption::OrphanSignal { into: output(argument) }),
        PR_GET_CHILD_SUBREAPER => of_process(ProcessOption::AdoptsOrphans { into: output(argument) }),
        _ => of_process(ProcessOption::Plain { option, value: argument }),
    }
}

/// Only a wait reads the futex, because a wake may name one that is already freed. `limit` is a timeout or a count.
pub unsafe fn futex_operation<'c>(address: usize, code: i32, value: i32, limit: usize, bits: u32) -> ThreadCall<'c> {
    let wait = |bits, clock| {
        ThreadCall::Wait(FutexWait {
            address,
            word: input(address),
            expected: value,
            bits,
            timeout: input(limit),
            clock,
        })
    };
    let wake = |bits, most| ThreadCall::Wake { address, bits, most };
    match code & !(FUTEX_PRIVATE_FLAG | FUTEX_CLOCK_REALTIME) {
        FUTEX_WAIT => wait(u32::MAX, None),
        FUTEX_WAIT_BITSET if code & FUTEX_CLOCK_REALTIME != 0 => wait(bits, Some(CLOCK_REALTIME)),
        FUTEX_WAIT_BITSET => wait(bits, Some(CLOCK_MONOTONIC)),
        FUTEX_WAKE => wake(u32::MAX, value),
        FUTEX_WAKE_BITSET => wake(bits, value),
        // Each waiter checks its condition again, so waking it is as good as moving it.
        FUTEX_REQUEUE | FUTEX_CMP_REQUEUE => wake(u32::MAX, value.saturating_add(limit as i32)),
        operation => ThreadCall::OtherFutex { operation },
    }
}
