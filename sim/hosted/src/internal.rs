//! Lists the system calls for the book's reference, by asking the code that dispatches them. It may change in any release.

use crate::abi::syscall::{DataCall, MetadataCall, Syscall};
use crate::abi::{decode_sample, process};
use crate::backend::executable::OWN_CALLS;
use crate::backend::mapping::is_mapping;
use crate::linux::OtherCall;

/// The numbers from here on belong to the x32 ABI.
const NUMBERS_END: i64 = 512;

/// What happens when a program makes a system call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Support {
    /// It is simulated, at least for some arguments.
    Simulated,
    /// It succeeds without an effect.
    Ignored,
    /// It returns the error of this name.
    Fails(&'static str),
    /// It fails the run.
    Refused,
}

/// A system call of Linux on x86-64.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct SystemCall {
    pub name: &'static str,
    pub in_executable: Support,
    pub in_function: Support,
}

/// Every system call whose name the simulator knows.
pub fn system_calls() -> impl Iterator<Item = SystemCall> {
    (0..NUMBERS_END).filter_map(|number| {
        let name = process::name(number)?;
        Some(SystemCall { name, in_executable: support(number, true), in_function: support(number, false) })
    })
}

fn support(number: i64, is_executable: bool) -> Support {
    if is_mapping(number) || is_executable && OWN_CALLS.contains(&number) {
        return Support::Simulated;
    }
    decode_sample(number, |syscall| match syscall {
        Syscall::Data { operation: DataCall::Hint, .. } => Support::Ignored,
        Syscall::Metadata { operation: MetadataCall::Attribute, .. } => Support::Fails("ENOTSUP"),
        Syscall::Other => match OtherCall::of(number, is_executable) {
            OtherCall::Handled(_) => Support::Simulated,
            OtherCall::Ignored => Support::Ignored,
            OtherCall::Fails(libc::ENOSYS) => Support::Fails("ENOSYS"),
            OtherCall::Fails(libc::EPERM) => Support::Fails("EPERM"),
            OtherCall::Fails(error) => panic!("add the name of the error {error}, which the call {number} returns"),
            OtherCall::Refused => Support::Refused,
        },
        _ => Support::Simulated,
    })
}
