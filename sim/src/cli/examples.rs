//! `stormproof examples` in the simulator alone, which has only the examples of executables.

use clap::Parser;
use runner::Extra;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use textio::output;

pub const COMMAND: Extra = Extra { name: "examples", about: ABOUT, main };

/// Paths and texts.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/examples.rs"));
const ABOUT: &str = "Writes example tests of a Python service, Redis and PostgreSQL";
const FIRST_STEPS: &str = "  stormproof sweep programs/orders/orders.toml --seeds 0..5";

#[derive(Parser)]
#[command(bin_name = "stormproof examples", about = ABOUT, after_help = format!(
    "It makes the folder programs/, and never overwrites a file.\n\nExamples:\n  stormproof examples\n{FIRST_STEPS}"
))]
struct Arguments {
    /// Where to write them.
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
}

fn main(args: &[OsString]) -> ExitCode {
    let Arguments { folder } = Arguments::parse_from(&args[1..]);
    output::finish(runner::write_examples(&folder, FILES, FIRST_STEPS).into())
}
