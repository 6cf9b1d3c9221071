//! Tells the crate how well it is optimised: a slow simulator should say why.

// Build scripts run on the build machine.
#![allow(clippy::disallowed_methods)]

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=KERNEL_OPT_LEVEL={}", std::env::var("OPT_LEVEL").unwrap_or_default());
}
