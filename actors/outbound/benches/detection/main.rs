//! Measures the gateway's detection of secrets: recall on generated secrets, and false changes in source code.
//!
//! Each argument is a file of forms, a directory of sources, or a half of the dependencies: `tuning` or `held-out`.

#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "a benchmark reads files and the clock")]

mod forms;
// The library keeps this module private, and the measurement needs its exact ranges.
#[expect(dead_code, reason = "only text is measured, not JSON fields")]
#[path = "../../src/patterns/mod.rs"]
mod patterns;
mod sources;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

type Failure = Box<dyn std::error::Error>;

/// How often each form is filled in.
const SAMPLES: usize = 200;

fn main() -> ExitCode {
    for argument in std::env::args().skip(1).filter(|argument| argument != "--bench") {
        println!("== {argument}");
        let result = match argument.as_str() {
            "tuning" | "held-out" => sources::crates(argument == "held-out").and_then(|crates| false_changes(&crates)),
            path if Path::new(path).is_dir() => false_changes(&[path.into()]),
            path => recall(path),
        };
        if let Err(error) = result {
            eprintln!("{argument}: {error}");
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

fn false_changes(directories: &[PathBuf]) -> Result<(), Failure> {
    let mut tally = sources::Tally::default();
    for directory in directories {
        tally.scan(directory.parent().unwrap_or(directory), directory)?;
    }
    print!("{} packages, ", directories.len());
    tally.print();
    Ok(())
}

/// A sample counts only if every byte of every secret in it is removed.
fn recall(path: &str) -> Result<(), Failure> {
    let (mut planted, mut removed, mut harmless, mut changed) = (0, 0, 0, 0);
    for form in forms::read(&std::fs::read_to_string(path)?) {
        let mut wrong = Vec::new();
        for seed in 0..SAMPLES {
            let sample = form.fill(seed).map_err(|error| format!("line {}: {error:#}", form.line))?;
            let found = patterns::Seen::read(sample.text.as_bytes()).secrets();
            let is_right = if sample.secrets.is_empty() {
                harmless += 1;
                changed += usize::from(!found.is_empty());
                found.is_empty()
            } else {
                let is_gone = sample.secrets.into_iter().flatten().all(|at| found.iter().any(|it| it.contains(&at)));
                planted += 1;
                removed += usize::from(is_gone);
                is_gone
            };
            wrong.extend((!is_right).then_some(sample.text));
        }
        if let Some(first) = wrong.first() {
            println!(
                "line {}: {} of {SAMPLES} wrong, such as {:.160}",
                form.line,
                wrong.len(),
                first.replace('\n', "⏎")
            );
        }
    }
    let percent = 100.0 * removed as f64 / planted.max(1) as f64;
    println!("recall: {percent:.2} % ({removed} of {planted} samples of {} forms)", planted / SAMPLES);
    println!("harmless samples changed: {changed} of {harmless}");
    Ok(())
}
