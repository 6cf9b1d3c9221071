//! Runs the network code of `sim/real/net` in madsim, once for each seed, and stops at the first seed that breaks a promise.
//!
//! ```text
//! stormproof-madsim sweep 0..10000      sweeps seeds
//! stormproof-madsim defects 0..1000     plants each defect and sweeps until it is found
//! stormproof-madsim conformance 0..100  runs what every host promises, with real actors
//! ```

mod cluster;
mod conform;
mod history;
mod message;
mod story;
mod sweep;

use net::planted::Defect;
use std::ops::Range;
use std::process::ExitCode;
use sweep::Story;

#[cfg(not(madsim))]
compile_error!("start cargo in tests/madsim, and let no RUSTFLAGS displace the flags of .cargo/config.toml");

const DEFECTS: [Defect; 2] = [Defect::EndlessBackoff, Defect::NoIdleTimeout];

const USAGE: &str = "usage: stormproof-madsim sweep|defects|conformance FIRST..END, for example `sweep 0..10000`";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [command, seeds] = arguments.as_slice() else { return usage("two arguments are needed") };
    let Some(seeds) = range(seeds) else { return usage(&format!("`{seeds}` is not a range of seeds")) };
    let passed = match command.as_str() {
        "sweep" => sound(story::run, command, seeds),
        "conformance" => sound(conform::run, command, seeds),
        "defects" => DEFECTS.iter().all(|&defect| found(defect, seeds.clone())),
        other => return usage(&format!("there is no command `{other}`")),
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn usage(why: &str) -> ExitCode {
    eprintln!("{why}\n{USAGE}");
    ExitCode::from(2)
}

fn range(text: &str) -> Option<Range<u64>> {
    let (first, end) = text.split_once("..")?;
    let seeds = first.parse().ok()?..end.parse().ok()?;
    (!seeds.is_empty()).then_some(seeds)
}

/// Sweeps the code as it is; whether all seeds passed.
fn sound(story: Story, command: &str, seeds: Range<u64>) -> bool {
    let swept = sweep::sweep(story, seeds, None);
    if let Some(failure) = &swept.failure {
        println!("seed {} failed: {}\n{}", failure.seed, failure.why, failure.log.join("\n"));
        println!(
            "repeat with: target/madsim/release/stormproof-madsim {command} {}..{}",
            failure.seed,
            failure.seed + 1
        );
        return false;
    }
    println!("{command}: {swept}, none failed");
    true
}

/// Sweeps the code with a defect; whether a seed found it.
fn found(defect: Defect, seeds: Range<u64>) -> bool {
    let swept = sweep::sweep(story::run, seeds, Some(defect));
    match &swept.failure {
        Some(failure) => println!("{defect:?}: found by seed {}: {}", failure.seed, failure.why),
        None => println!("{defect:?}: NOT FOUND in {swept}"),
    }
    swept.failure.is_some()
}
