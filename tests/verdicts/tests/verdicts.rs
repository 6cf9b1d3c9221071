//! Runs each case as a test, with the program that the variable `PROGRAM` names.
//!
//! It takes the usual arguments of a test program, and prints the usual lines. libtest-mimic would do that too, but it
//! turns on features of clap, which Cargo would then also give to the program under test.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a test harness has threads and a clock")]

use anyhow::{Context, Result, anyhow, bail};
use std::env::var_os;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Mutex;
use std::thread;
use std::time::Instant;
use verdicts::Driver;

fn main() -> ExitCode {
    // Returning the error would bury it under a backtrace wherever `RUST_BACKTRACE` is set.
    run().unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

fn run() -> Result<ExitCode> {
    let options = Options::parse(std::env::args().skip(1))?;
    let package = PathBuf::from(var_os("CARGO_MANIFEST_DIR").unwrap_or(env!("CARGO_MANIFEST_DIR").into()));
    // Executables are only simulated there.
    let is_supported = cfg!(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"));
    let all = if is_supported { Driver::names(&package)? } else { Vec::new() };
    let names = Vec::from_iter(all.iter().filter(|name| options.selects(name)));
    if options.lists {
        names.iter().for_each(|name| println!("{name}: test"));
        return Ok(ExitCode::SUCCESS);
    }

    let began = Instant::now();
    println!("\nrunning {} tests", names.len());
    let mut failures = Vec::new();
    if !names.is_empty() {
        let driver = Driver::new(&package, program(&package)?, Path::new(env!("CARGO_TARGET_TMPDIR")).join("verdicts"));
        failures = run_all(&driver, &names, &options);
    }
    if !failures.is_empty() {
        println!("\nfailures:");
        failures.iter().for_each(|name| println!("    {name}"));
    }
    println!(
        "\ntest result: {}. {} passed; {} failed; 0 ignored; 0 measured; {} filtered out; finished in {:.2}s\n",
        if failures.is_empty() { "ok" } else { "FAILED" },
        names.len() - failures.len(),
        failures.len(),
        all.len() - names.len(),
        began.elapsed().as_secs_f64(),
    );
    Ok(if failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(101) })
}

/// Cargo starts a test in its package, but people name paths from the top of the checkout.
fn program(package: &Path) -> Result<PathBuf> {
    let advice = "set PROGRAM to the `stormproof` program to test, such as target/debug/stormproof";
    let path = package.join("../..").join(var_os("PROGRAM").filter(|it| !it.is_empty()).context(advice)?);
    let program = path.canonicalize().ok().filter(|it| it.is_file());
    program.with_context(|| format!("there is no file {}; {advice}", path.display()))
}

/// Returns the names of the cases that have failed, in order.
fn run_all<'a>(driver: &Driver, names: &[&'a String], options: &Options) -> Vec<&'a String> {
    let queue = Mutex::new(names.iter().copied());
    let next = || queue.lock().expect("no thread panics with the queue").next();
    let work = || Vec::from_iter(std::iter::from_fn(next).filter(|name| !passes(driver, name, options.is_quiet)));
    let mut failures = thread::scope(|scope| {
        let workers = Vec::from_iter((0..options.threads.get()).map(|_| scope.spawn(work)));
        Vec::from_iter(workers.into_iter().flat_map(|worker| worker.join().expect("cases panic in their own threads")))
    });
    failures.sort();
    failures
}

/// Prints a failure at once, because the other cases may take minutes.
fn passes(driver: &Driver, name: &str, is_quiet: bool) -> bool {
    let began = Instant::now();
    // `skip` reports the name of its thread, and panics in CI.
    let result = thread::scope(|scope| {
        let case =
            thread::Builder::new().name(name.to_owned()).spawn_scoped(scope, || driver.run(name, skip::lacks))?;
        case.join().unwrap_or_else(|_| Err(anyhow!("the driver has panicked; its message is above")))
    });
    let seconds = began.elapsed().as_secs_f64();
    match &result {
        Ok(()) if is_quiet => {}
        Ok(()) => println!("test {name} ... ok <{seconds:.1}s>"),
        Err(error) => println!("test {name} ... FAILED <{seconds:.1}s>\n{error:#}\n"),
    }
    result.is_ok()
}

struct Options {
    filters: Vec<String>,
    skipped: Vec<String>,
    threads: NonZero<usize>,
    is_exact: bool,
    is_quiet: bool,
    lists: bool,
    /// No case is ignored, so this selects none.
    only_ignored: bool,
}

impl Options {
    fn parse(mut arguments: impl Iterator<Item = String>) -> Result<Options> {
        let threads = std::env::var("RUST_TEST_THREADS").ok().and_then(|count| count.parse().ok());
        let mut options = Options {
            filters: Vec::new(),
            skipped: Vec::new(),
            threads: threads.map_or_else(thread::available_parallelism, Ok)?,
            is_exact: false,
            is_quiet: false,
            lists: false,
            only_ignored: false,
        };
        while let Some(argument) = arguments.next() {
            let (flag, value) = argument.split_once('=').map_or((&*argument, None), |(flag, it)| (flag, Some(it)));
            let mut value =
                || value.map(str::to_owned).or_else(|| arguments.next()).context(format!("{flag} needs a value"));
            match flag {
                "--skip" => options.skipped.push(value()?),
                "--test-threads" => options.threads = value()?.parse().context("--test-threads")?,
                "--exact" => options.is_exact = true,
                "--quiet" | "-q" => options.is_quiet = true,
                "--list" => options.lists = true,
                "--ignored" => options.only_ignored = true,
                "--nocapture" | "--no-capture" | "--show-output" | "--include-ignored" => {}
                "--color" | "--format" => drop(value()?),
                _ if flag.starts_with('-') => bail!("unknown option {flag}"),
                _ => options.filters.push(argument.clone()),
            }
        }
        Ok(options)
    }

    fn selects(&self, name: &str) -> bool {
        let matches = |filter: &String| if self.is_exact { name == filter } else { name.contains(filter) };
        let is_named = self.filters.is_empty() || self.filters.iter().any(matches);
        is_named && !self.only_ignored && !self.skipped.iter().any(matches)
    }
}
