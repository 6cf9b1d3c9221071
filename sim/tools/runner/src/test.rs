//! Sweeps a scenario from `cargo test`.
//!
//! ```no_run
//! # fn registry() -> runner::Registry { runner::Registry::default() }
//! #[test]
//! fn money_survives_faults() {
//!     runner::test::Test::file(&registry(), "scenarios/transfers.toml").seeds(0..500).run();
//! }
//! ```
//!
//! A failure is shrunk and explained. The test panics with the broken invariant, the places in the code to look at first,
//! and a command that repeats the smallest failing run. It keeps the failure in the target folder, and tries it first until
//! it is fixed. An inconclusive sweep fails the test too, and warnings are shown even if it passes.
//!
//! | variable | effect |
//! |---|---|
//! | `STORMPROOF_SEEDS=A..B` | other seeds |
//! | `STORMPROOF_SEED=N` | one seed |
//! | `STORMPROOF_TIME=10m` | seeds from the first on for this long |
//! | `STORMPROOF_SCENARIO=FILE` | another scenario file, for example a shrunk one |

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests read their variables and write reports")]

use contract::time::Duration;
use explain::Tracee;
use explain::locate::tracee;
use scenario::file::LoadError;
use scenario::run::Keep;
use scenario::token::{Token, quoted_for_shell};
use scenario::units::counted;
use scenario::{Exit, Registry, Scenario, Verdict, program, units};
use search::sweep::first_failure::{self, FirstFailure};
use search::sweep::inquiry::Inquiry;
use search::sweep::journal::{FAILURES, Journal};
use search::sweep::tally::Tally;
use search::sweep::{self, Options, Watcher};
use search::{Detail, Digest, RunLimit, shrink};
use std::error::Error;
use std::io::Write;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Once;

/// The variable that names another scenario file.
const SCENARIO: &str = "STORMPROOF_SCENARIO";
/// The variable that names a single seed.
const SEED: &str = "STORMPROOF_SEED";
/// Stands for the path of a scenario that is given as text.
const NO_FILE: &str = "scenario.toml";

/// A scenario to sweep as a test.
pub struct Test<'r> {
    registry: &'r Registry,
    /// An error is reported only when the test runs, because a variable may name another scenario.
    scenario: Result<Scenario, LoadError>,
    seeds: Option<Range<u64>>,
    time: Option<Duration>,
    shrink_time: Duration,
}

impl<'r> Test<'r> {
    /// Tests a scenario file. Cargo runs tests in the folder of their package.
    pub fn file(registry: &'r Registry, path: &str) -> Test<'r> {
        Test::new(registry, Scenario::load(path, registry))
    }

    /// Tests a scenario given as text, in the format of scenario files.
    pub fn text(registry: &'r Registry, text: &str) -> Test<'r> {
        Test::new(registry, Scenario::parse(NO_FILE, text, registry).map_err(LoadError::from))
    }

    fn new(registry: &'r Registry, scenario: Result<Scenario, LoadError>) -> Test<'r> {
        Test { registry, scenario, seeds: None, time: None, shrink_time: Duration::from_secs(20) }
    }

    /// Runs these seeds; by default the scenario's own, or 0..1000.
    #[must_use]
    pub fn seeds(mut self, seeds: Range<u64>) -> Self {
        self.seeds = Some(seeds);
        self
    }

    /// Runs consecutive seeds for this long, whatever their number.
    #[must_use]
    pub fn time(mut self, time: Duration) -> Self {
        self.time = Some(time);
        self
    }

    /// Spends at most this long on making a failing run smaller; by default 20 s.
    #[must_use]
    pub fn shrink_time(mut self, time: Duration) -> Self {
        self.shrink_time = time;
        self
    }

    /// Runs the seeds on all cores. A scenario with a planted defect passes when its oracle catches the defect.
    ///
    /// # Panics
    /// If the scenario fails. The message says how, and where to look.
    #[track_caller]
    pub fn run(self) {
        if let Err(why) = scenario::isolation::isolated(|| self.outcome().map_err(|why| why.to_string())) {
            panic!("{why}");
        }
    }

    fn outcome(self) -> Result<(), Box<dyn Error>> {
        let Test { registry, scenario, seeds, time, shrink_time } = self;
        let (scenario, written) = match std::env::var(SCENARIO) {
            Ok(path) => (Scenario::load(&path, registry), scenario.ok()),
            Err(_) => (scenario, None),
        };
        let scenario = scenario?;
        let one = variable(SEED, |text| {
            text.parse().map_err(|_| format!("`{text}` is not a seed: write a number, such as 17"))
        })?;
        let one = one.or(std::env::var_os(SCENARIO).and(scenario.seed));
        if tracee::is_asked() {
            let drawn = scenario.draw(one.unwrap_or(0), Keep::ALL.trace, true);
            let exit = tracee::act_in_test(&scenario, registry, &drawn?, written);
            std::process::exit(exit.unwrap_or(Exit::Infrastructure).code().into());
        }
        program::is_called("cargo run --");
        warn_if_unoptimised();
        for warning in scenario.load_warnings() {
            show(&format!("warning: {warning}"));
        }
        let options = Options {
            seeds: one.map(|seed| seed..seed + 1).or(variable("STORMPROOF_SEEDS", units::seeds)?).or(seeds),
            time: variable("STORMPROOF_TIME", units::duration)?.or(time).filter(|_| one.is_none()),
            ..Options::default()
        };
        let shrinking = shrink::Options::new(Some(shrink_time), options.threads());
        sweep(scenario, registry, &options, &shrinking)
    }
}

/// Does what the command `sweep` does, with the test's folder for `--out`.
fn sweep(
    scenario: Scenario,
    registry: &Registry,
    options: &Options,
    shrinking: &shrink::Options,
) -> Result<(), Box<dyn Error>> {
    let options = &Options { rehearses: true, ..options.clone() };
    let folder = folder(&test_name(), &scenario);
    let (is_replaced, is_one_seed) = (is_set(SCENARIO), is_set(SEED));
    // Whoever names a run wants to see that one, and no stored failure.
    let mut journal = (!is_replaced && !is_one_seed).then(|| Journal::of_failures(&folder));
    let scenarios = [scenario];
    let swept = sweep::sweep(&scenarios, registry, options, journal.as_mut(), &mut Quiet);
    let tallies = swept.map_err(|error| error.to_string())?;
    let ((exit, why), digest) = (tallies[0].outcome(), Digest::of(&tallies[0]));
    println!("{}", tallies[0].summary());
    for line in digest.tested_lines() {
        println!("{line}");
    }
    for notice in digest.notices(Detail::Brief) {
        show(&notice);
    }
    let first_failures =
        first_failure::first_failures(&scenarios, &tallies, journal.as_ref().map_or(&[], Journal::stored));
    if let Some(journal) = &journal {
        journal.remove_fixed(&first_failures)?;
    }
    if exit == Exit::Passed {
        return Ok(());
    }
    // A single seed cannot be expected to exercise all that the scenario asks for.
    if exit == Exit::Vacuous && is_one_seed && digest.tested().setup_gaps().is_empty() {
        show(&format!("this seed alone is inconclusive: {}", why.join("; ")));
        return Ok(());
    }
    let failure = match first_failures.first() {
        // A shrunk scenario is explained already, in the folder from which it probably comes.
        Some(first) if is_replaced => first.verdict.lines(),
        Some(first) => explain(first, registry, shrinking, &folder.join(FAILURES), journal.as_ref())?,
        None => Vec::new(),
    };
    let headline = Vec::from_iter((exit == Exit::Vacuous).then(|| "the sweep is inconclusive".to_owned()));
    Err([headline, kinds(&tallies[0]), why, failure].concat().join("\n").into())
}

/// Shrinks the failure and writes its folder below `folder`; returns what to print.
fn explain(
    failure: &FirstFailure<'_>,
    registry: &Registry,
    options: &shrink::Options,
    folder: &Path,
    journal: Option<&Journal>,
) -> Result<Vec<String>, Box<dyn Error>> {
    let name = test_name();
    let kept = folder.join(failure.name());
    let limit = RunLimit::new(Duration::ZERO);
    let mut inquiry =
        Inquiry::new(failure, registry, &limit, Some(folder), false).after(journal.map_or(&[], Journal::told));
    let tracee = |file: String| Tracee::of_test(&name, (SCENARIO, Some(file).filter(|it| !Token::is_one(it))?));
    inquiry.tell(true, &tracee)?;
    inquiry.refine(options, &tracee)?;
    let mut lines = inquiry.facts();
    if failure.repeats() {
        lines.push(format!("the whole story: {}", kept.join("report.html").display()));
    }
    let again = match inquiry.minimal() {
        Ok(_) => format!("{SCENARIO}={}", quoted_for_shell(&kept.join(first_failure::MINIMAL).display().to_string())),
        Err(_) => format!("{SEED}={}", failure.verdict.seed),
    };
    let package = std::env::var("CARGO_PKG_NAME").map_or_default(|package| format!(" -p {package}"));
    lines.push(format!("once more: {again} cargo test{package} {name} -- --exact"));
    Ok(lines)
}

/// The signature of each kind of failure, with its count.
fn kinds(tally: &Tally) -> Vec<String> {
    let failures = tally.failures().into_iter();
    failures
        .map(|(signature, group)| format!("{signature} ({} of {})", group.count, counted(tally.counts.runs, "run")))
        .collect()
}

/// Where a test's reports go: beside what Cargo builds, and apart from those of tests that run at the same time.
fn folder(test: &str, scenario: &Scenario) -> PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    // Cargo puts a test's program in TARGET/PROFILE/build/PACKAGE/HASH/out.
    let build = program.ancestors().nth(4).filter(|folder| folder.ends_with("build"));
    let target = build.and_then(|build| build.parent()?.parent()).unwrap_or(Path::new("target"));
    // Cargo appends a hash to the name.
    let name = program.file_stem().unwrap_or_default().to_string_lossy();
    let name = name.rsplit_once('-').map_or(&*name, |(name, _)| name);
    let folder = target.join("stormproof").join(name).join(test.replace("::", "."));
    // A shrunk file holds a copy of a scenario without a file, so it says nothing about the test once that has changed.
    if scenario.path == NO_FILE { folder.join(format!("{:08x}", scenario.hash as u32)) } else { folder }
}

/// The name of the running test, as its filter.
fn test_name() -> String {
    let thread = std::thread::current();
    match thread.name() {
        Some(name) if name != "main" => name.to_owned(),
        _ => std::env::args().skip(1).find(|word| !word.starts_with('-')).unwrap_or_default(),
    }
}

/// The value of a variable, or `None` if it is not set.
fn variable<T>(name: &str, parse: impl Fn(&str) -> Result<T, String>) -> Result<Option<T>, String> {
    let value = std::env::var(name).ok().filter(|value| !value.is_empty());
    value.map(|value| parse(&value).map_err(|why| format!("{name}: {why}"))).transpose()
}

fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|value| !value.is_empty())
}

/// Prints a notice past the test harness, which hides the output of `eprintln` when the test passes.
fn show(notice: &str) {
    let _ = writeln!(std::io::stderr(), "{}: {notice}", test_name());
}

/// Says once how to make an unoptimised simulator fast.
fn warn_if_unoptimised() {
    static SAID: Once = Once::new();
    if !kernel::OPTIMISED {
        SAID.call_once(|| {
            // Not `eprintln`, whose output is hidden when the test passes.
            let _ = writeln!(
                std::io::stderr(),
                "stormproof is built without optimisation and many times slower than it could be. Add to Cargo.toml:\n\
                 [profile.dev]\nopt-level = 1"
            );
        });
    }
}

/// The test prints only what became of its stored failures, and the end.
struct Quiet;

impl Watcher for Quiet {
    fn finished(&mut self, _: usize, _: &Scenario, _: &Verdict) -> std::io::Result<()> {
        Ok(())
    }
    fn tick(&mut self, _: u64, _: Option<u64>, _: u64) {}
    fn note(&mut self, message: &str) {
        println!("{message}");
    }
}
