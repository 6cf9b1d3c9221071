//! `stormproof examples`, and the other files that let the installed program work without a checkout.
//!
//! This module belongs to the program, not the library, so nothing else links these files.

#![allow(clippy::disallowed_methods, reason = "it writes the user's files")]

use clap::Parser;
use runner::{Exit, Extra, Registry};
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Paths, as in the repository, and texts.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/examples.rs"));
const FRAMEWORK: &str = include_str!(concat!(env!("OUT_DIR"), "/framework.toml"));

const ABOUT: &str = "Writes the shipped scenarios and example cluster files";
const FIRST_STEPS: &str = "  stormproof sweep scenarios/negative/p01_teardown_unlink.toml
  stormproof shrink scenarios/negative/p01_teardown_unlink.toml --seed 3 --effort 0 --out minimal.toml
  stormproof explain minimal.toml --out report.html";

#[derive(Parser)]
#[command(bin_name = "stormproof examples", about = ABOUT, after_help = format!(
    "It makes the folders scenarios/ and deploy/, and never overwrites a file.\n\n\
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
    match write(&folder) {
        Ok(written) => {
            let (there, place) = (FILES.len() - written, folder.display());
            let place = if folder == Path::new(".") { "this folder".to_owned() } else { place.to_string() };
            output::say(format!("wrote {written} files to scenarios/ and deploy/ in {place}; {there} existed already"));
            output::say(format!("To find, shrink and explain a planted bug, run in {place}:\n{FIRST_STEPS}"));
            output::finish(Exit::Passed.into())
        }
        Err(why) => {
            eprintln!("error: {why}; name another folder");
            Exit::Infrastructure.into()
        }
    }
}

/// Writes the files that are missing, and counts them.
fn write(folder: &Path) -> io::Result<usize> {
    let mut written = 0;
    for (path, text) in FILES {
        let path = folder.join(path);
        if path.symlink_metadata().is_err() {
            output::replace(&path, text.as_bytes())
                .map_err(|error| io::Error::new(error.kind(), format!("cannot write {}: {error}", path.display())))?;
            written += 1;
        } else if !std::fs::read(&path).is_ok_and(|present| present == text.as_bytes()) {
            output::say(format!(
                "kept {}, which differs from the shipped file; delete it to get a new copy",
                path.display()
            ));
        }
    }
    Ok(written)
}
