//! The `stormproof` command.

#[cfg(feature = "examples")]
mod examples;

use std::process::ExitCode;

/// A simulated run allocates for almost every message and fact, and spends a fifth of its time in the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    runner::cli::set_version(concat!(env!("CARGO_PKG_VERSION"), " (", env!("STORMPROOF_COMMIT"), ")"));
    let registry = scenarios::registry();
    #[cfg(feature = "examples")]
    let registry = examples::added_to(registry);
    #[cfg(all(feature = "executables", target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    let registry = hosted::with_executables(registry);
    runner::main(&registry, scenarios::real_world(), std::env::args_os())
}
