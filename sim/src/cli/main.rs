//! The simulator alone: `stormproof` without the shipped systems, which take most of the time to build.

mod examples;
mod parts;

use sources::{Framework, Git};
use std::path::Path;
use std::process::ExitCode;

const FRAMEWORK: &str = include_str!(concat!(env!("OUT_DIR"), "/framework.toml"));

fn main() -> ExitCode {
    runner::cli::set_version(concat!(env!("CARGO_PKG_VERSION"), " (", env!("STORMPROOF_COMMIT"), "), simulator only"));
    runner::cli::carry_framework(FRAMEWORK);
    let args: Vec<_> = std::env::args_os().collect();
    let mut registry = parts::registry();
    registry.extras.push(examples::COMMAND);
    if let Some(extra) = registry.extras.iter().find(|extra| args.get(1).is_some_and(|name| name == extra.name)) {
        return (extra.main)(&args);
    }
    let omitted = parts::omitted(install_command);
    runner::on_standard_streams(|console| runner::cli::execute_in(&registry, None, Some(omitted), args, console))
}

/// The command that installs the whole program from where this one came. `--force` lets it take over the name.
fn install_command() -> String {
    use runner::quoted_for_shell as quoted;
    let package = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("scenarios");
    let source = match Framework::unpack(FRAMEWORK).and_then(|framework| framework.git) {
        Some(Git { url, rev }) => format!("--git {} --rev {rev} stormproof-scenarios", quoted(&url)),
        None if package.join("Cargo.toml").exists() => format!("--path {}", quoted(&package.to_string_lossy())),
        None => "--path scenarios   # in a checkout of Stormproof".to_owned(),
    };
    format!("cargo install --locked --force {source}")
}
