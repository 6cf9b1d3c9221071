//! Prints how often a program is wrong about generated applications: `generated PROGRAM FIRST..END [SEEDS]`.
//!
//! It fails if there is a false alarm. `VERBOSE=1` prints the last sweep of each that has no right verdict.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a benchmark has threads and files")]

use anyhow::{Context, Result, ensure};
use std::path::Path;
use std::sync::Mutex;
use std::thread;
use verdicts::Driver;
use verdicts::generated::{Application, Trial, Verdict};

fn main() -> Result<()> {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let usage = "write PROGRAM FIRST..END [SEEDS]";
    let (first, end) = arguments.get(1).and_then(|range| range.split_once("..")).context(usage)?;
    let seeds = arguments.get(2).map_or(Ok(8), |seeds| seeds.parse())?;
    let cache = tempfile::tempdir()?;
    let driver =
        Driver::new(env!("CARGO_MANIFEST_DIR").as_ref(), Path::new(&arguments[0]).canonicalize()?, cache.path().into());
    let queue = Mutex::new(first.parse::<u64>()?..end.parse()?);
    let next = || queue.lock().expect("no thread panics with the queue").next();
    let work = || std::iter::from_fn(next).map(|seed| try_one(&driver, seed, seeds)).collect::<Result<Vec<_>>>();
    let threads = thread::available_parallelism()?.get();
    let parts = thread::scope(|scope| {
        let workers = Vec::from_iter((0..threads).map(|_| scope.spawn(work)));
        workers.into_iter().map(|worker| worker.join().expect("a trial returns its errors")).collect::<Result<Vec<_>>>()
    })?;
    report(&Vec::from_iter(parts.into_iter().flatten()))
}

fn try_one(driver: &Driver, seed: u64, seeds: u64) -> Result<(Application, Trial)> {
    let application = Application::draw(seed);
    let trial = driver.try_generated(&application, seeds).with_context(|| format!("application {seed}"))?;
    println!("{seed}: {:?}, having declared {:?}: {application}", trial.verdict, trial.declared);
    if trial.verdict != Verdict::Right && std::env::var_os("VERBOSE").is_some() {
        println!("{}", trial.output);
    }
    Ok((application, trial))
}

fn report(trials: &[(Application, Trial)]) -> Result<()> {
    let of_kind =
        |is_correct| trials.iter().filter(move |(it, _)| it.mistake.is_none() == is_correct).map(|(_, it)| it);
    let count = |is_correct, verdict| of_kind(is_correct).filter(|it| it.verdict == verdict).count();
    let needy = of_kind(true).filter(|it| !it.declared.is_empty()).count();
    let alarms = count(true, Verdict::FalseAlarm);
    println!("\n{} correct applications", of_kind(true).count());
    println!("  false alarms: {alarms}");
    println!("  asked for a declaration, and got it: {needy}");
    println!("  still inconclusive: {}", count(true, Verdict::Inconclusive));
    println!("{} with a mistake", of_kind(false).count());
    println!("  false passes: {}", count(false, Verdict::FalsePass));
    println!("  wrong role blamed: {}", count(false, Verdict::WrongBlame));
    println!("  inconclusive: {}", count(false, Verdict::Inconclusive));
    ensure!(alarms == 0, "correct applications were blamed");
    Ok(())
}
