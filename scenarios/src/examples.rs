//! `stormproof examples`, and the other files that let the installed program work without a checkout.
//!
//! This module belongs to the program, not the library, so nothing else links these files.

use clap::Parser;
use runner::{Extra, Registry};
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use textio::output;

/// Paths and texts.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/examples.rs"));
const FRAMEWORK: &str = include_str!(concat!(env!("OUT_DIR"), "/framework.toml"));

const ABOUT: &str = "Writes the shipped scenarios and example cluster files";
const FIRST_STEPS: &str = "  stormproof sweep scenarios/negative/p01_teardown_unlink.toml
  stormproof shrink scenarios/negative/p01_teardown_unlink.toml --seed 3 --effort 0 --out minimal.toml
  stormproof explain minimal.toml --out report.html";

#[derive(Parser)]
#[command(bin_name = "stormproof examples", about = ABOUT, after_help = format!(
    "It makes the folders scenarios/, deploy/ and programs/, and never overwrites a file.\n\n\
     Examples:\n  stormproof examples\n{FIRST_STEPS}"
))]
struct Arguments {
    /// Where to write them.
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
}

/// Adds the command, and gives `new` the framework's sources.
pub fn added_to(mut registry: Registry) -> Registry {
    runner::cli::carry_framework(FRAMEWORK);
    registry.extras.push(Extra { name: "examples", about: ABOUT, main });
    registry
}

fn main(args: &[OsString]) -> ExitCode {
    let Arguments { folder } = Arguments::parse_from(&args[1..]);
    output::finish(runner::write_examples(&folder, FILES, FIRST_STEPS).into())
}
