//! What our two programs and the book's reference need from this crate. This module may change in any release.

use crate::abi::table::{self, Level};
use crate::backend::{executable, function};
use runner::Registry;

/// Adds executables to a registry, and makes `delivery` one of the oracles that run unless a scenario names some.
pub fn with_executables(mut registry: Registry) -> Registry {
    registry.roles.push(crate::executable());
    registry.oracles.push(component::oracle::<oracles::delivery::Delivery>());
    registry
}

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
    table::numbers().filter_map(|number| {
        let [in_executable, in_function] =
            [executable::CAPABILITIES, function::CAPABILITIES].map(|it| support(it.level(number), !it.has_full_linux));
        Some(SystemCall { name: table::name(number)?, in_executable, in_function })
    })
}

fn support(level: Level, is_minimal: bool) -> Support {
    match level {
        Level::Optional if is_minimal => Support::Fails("ENOSYS"),
        Level::OnlyFull | Level::Privileged | Level::Refused if is_minimal => Support::Refused,
        Level::Simulated | Level::Optional | Level::OnlyFull | Level::Mapping | Level::NeedsProcesses => {
            Support::Simulated
        }
        Level::Ignored => Support::Ignored,
        Level::Probe | Level::Refused | Level::Fails(libc::ENOSYS) => Support::Fails("ENOSYS"),
        Level::Fails(libc::ENOTSUP) => Support::Fails("ENOTSUP"),
        Level::Privileged | Level::Fails(libc::EPERM) => Support::Fails("EPERM"),
        Level::Fails(error) => panic!("add the name of the error {error}"),
    }
}

/// Lowers the time for which the programs that this thread starts may compute without a call, so that tests are quick.
pub fn limit_slices(ticks: u32) {
    crate::linux::busy_wait::SLICE_TICKS.set(ticks);
}
