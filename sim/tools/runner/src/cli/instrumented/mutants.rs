//! `stormproof mutants`: makes random mistakes in the code, and measures what sweeps, tests and `explain` make of them.

use super::{BuildArgs, Outcome, PROBES, Session, load_sound, score};
use crate::cli::{Error, Pace, check_folder, listen_for_interrupt, write_file};
use crate::cover;
use crate::cover::mutants::trial::Trials;
use crate::cover::mutants::{Journal, Judgement, Mutant, ProbedSample, Suite};
use crate::cover::project::Project;
use clap::Args;
use scenario::units::counted;
use scenario::{Exit, Scenario, parallel, units};
use search::sweep::options::time_or_zero;
use search::sweep::{ran, reach};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

/// The seeds of each scenario that show which files it runs.
const SURVEY_SEEDS: &str = "0..8";

#[derive(Args)]
pub struct MutantsArgs {
    /// Scenario files without planted defects, or folders of them.
    #[arg(required = true)]
    paths: Vec<String>,
    /// How many mutants to draw, a third of each kind: wrong conditions, wrong values and missing calls.
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    #[arg(help_heading = "What to run")]
    count: u32,
    /// Selects the sample. After tuning scenarios on one sample, measure on another.
    #[arg(long, default_value_t = 0, help_heading = "What to run")]
    seed: u64,
    /// The processor time that a sweep may spend on each mutant.
    #[arg(long, default_value = "40s", value_parser = units::duration)]
    #[arg(help_heading = "Time limits")]
    time: Duration,
    /// How long to shrink a failure before it is explained; 0 to do neither.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = time_or_zero)]
    #[arg(help_heading = "Time limits")]
    shrink_time: Duration,
    /// How long each test program of a survivor's crate may take without a mutant; 0 to run no tests.
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = time_or_zero)]
    #[arg(help_heading = "Time limits")]
    test_time: Duration,
    /// Lets tests with a mutant change any of your files. By default they can write only to the instrumented copy and TMPDIR.
    #[arg(long, help_heading = "What to run")]
    unconfined: bool,
    /// How many mutants to try at once; by default one per core.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    #[arg(help_heading = "What to run")]
    jobs: Option<u16>,
    /// Keeps mutants.jsonl and the shrunk failures in this folder; by default below Cargo's target folder.
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
    /// Prints one JSON object and nothing else.
    #[arg(long, help_heading = "Output")]
    json: bool,
    #[command(flatten)]
    build: BuildArgs,
}

/// The mutants of a sample, and what is known about them so far.
struct Measurement<'a> {
    args: &'a MutantsArgs,
    project: &'a Project,
    mutants: &'a [Mutant],
    journal: Journal,
    /// By the mutant's id.
    known: BTreeMap<String, Judgement>,
    interrupted: &'a AtomicBool,
}

/// Builds the mutants, tries those without an outcome, and reports.
pub fn mutants(session: &mut Session<'_, '_>, args: &MutantsArgs) -> Outcome {
    check_folder(args.out.as_deref())?;
    let scenarios = load_sound(session, &args.paths)?;
    let (project, built) = args.build.build(session, |project, scope, note| {
        cover::mutants::build_with_probes(project, scope, args.seed, args.count as usize, note)
    })?;
    let sample = &built.sample;
    let folder = args.out.clone().unwrap_or_else(|| project.scratch("mutants"));
    std::fs::create_dir_all(&folder)
        .map_err(|why| Error::infrastructure(format!("cannot make {}: {why}", folder.display())))?;
    let basis = basis(args, &project, &scenarios)?;
    let journal = Journal { file: folder.join("mutants.jsonl"), basis };
    let interrupt = listen_for_interrupt()?;
    let trials = Trials {
        program: &sample.program,
        root: project.root(),
        paths: &args.paths,
        knows_reach: scenarios.iter().any(|it| reach::usual(&it.path).is_ok_and(|reach| !reach.facts.is_empty())),
        time: args.time,
        shrink_time: Some(args.shrink_time).filter(|time| !time.is_zero()),
        folder: &folder,
        interrupted: &interrupt.asked,
    };
    let known = journal.judgements().map_err(Error::infrastructure)?;
    let mutants = &sample.mutants;
    let mut measurement =
        Measurement { args, project: &project, mutants, journal, known, interrupted: &interrupt.asked };
    measurement.sweep(session, &trials, &built)?;
    measurement.test(session)?;
    let judgements: Vec<Judgement> = mutants.iter().filter_map(|it| measurement.known.remove(&it.id)).collect();
    if args.json {
        score::say_json(session.console, &judgements, sample.places);
    } else {
        score::say(session.console, &judgements, sample.places, args.seed);
    }
    let is_interrupted = interrupt.asked.load(Relaxed);
    if is_interrupted {
        session.console.note("interrupted; the same command resumes");
    }
    Ok(if judgements.is_empty() || is_interrupted { Exit::Vacuous } else { Exit::Passed })
}

/// A hash of all that the outcome of a sweep depends on.
fn basis(args: &MutantsArgs, project: &Project, scenarios: &[Scenario]) -> Result<String, Error> {
    let hashes: Vec<u64> = scenarios.iter().map(|scenario| scenario.hash).collect();
    let sources = project.hash().map_err(Error::infrastructure)?;
    let all = json!([sources, project.arguments(), hashes, args.time, args.shrink_time]);
    Ok(format!("{:016x}", xxhash_rust::xxh3::xxh3_64(all.to_string().as_bytes())))
}

impl Measurement<'_> {
    /// Sweeps for each mutant that has no outcome yet.
    fn sweep(&mut self, session: &mut Session<'_, '_>, trials: &Trials<'_>, built: &ProbedSample) -> Result<(), Error> {
        let open: Vec<&Mutant> = self.mutants.iter().filter(|it| !self.known.contains_key(&it.id)).collect();
        if open.is_empty() {
            return Ok(());
        }
        let record = self.survey(session, built)?;
        let judged = self.try_all(session, &open, |mutant| trials.judge(mutant, record.as_deref()))?;
        self.known.extend(judged);
        Ok(())
    }

    /// Records which scenarios run the mutated files, and returns that record. The project's own may be old or missing.
    fn survey(&self, session: &mut Session<'_, '_>, built: &ProbedSample) -> Result<Option<PathBuf>, Error> {
        session.console.note("finding out which scenarios run the mutated files");
        let probes = self.project.scratch("probes.json");
        let record = self.project.scratch("ran.txt");
        write_file(&probes, built.coverage.stored().as_bytes())?;
        write_file(&record, b"")?;
        let mut cover = Command::new(&built.sample.program);
        cover.args(["cover", "--learn", "--seeds", SURVEY_SEEDS]).args(&self.args.paths);
        cover.arg(format!("--jobs={}", parallel::threads(self.args.jobs)));
        cover.env(PROBES, probes).env(ran::ELSEWHERE, &record).stdin(Stdio::null());
        built.coverage.arm(&mut cover);
        let broken = |why| Error::infrastructure(format!("cannot run {}: {why}", built.sample.program.display()));
        let output = cover.output().map_err(broken)?;
        if record.metadata().is_ok_and(|it| it.len() > 0) {
            return Ok(Some(record));
        }
        // The instrumented program need not be this one, and may lack the command.
        let errors = String::from_utf8_lossy(&output.stderr);
        let why = errors.lines().find(|line| line.starts_with("error")).unwrap_or("it wrote no record");
        session.console.note(format!("`cover --learn` failed there ({why}), so the files beside the scenarios decide"));
        Ok(None)
    }

    /// Runs the tests of each crate that has a survivor, unless they have run on it already.
    fn test(&mut self, session: &mut Session<'_, '_>) -> Result<(), Error> {
        let time = self.args.test_time;
        if time.is_zero() {
            return Ok(());
        }
        let mut survivors = BTreeMap::<String, Vec<&Mutant>>::new();
        for mutant in self.mutants {
            if self.known.get(&mutant.id).is_some_and(|it| !it.is_found_by_sweep()) {
                survivors.entry(self.project.package_of(&mutant.file)).or_default().push(mutant);
            }
        }
        for (package, mut open) in survivors {
            let basis = Suite::basis(self.project, &package, time).map_err(Error::infrastructure)?;
            open.retain(|mutant| {
                let Some(known) = self.known.get_mut(&mutant.id) else { return false };
                known.tests.take_if(|tests| tests.basis != basis);
                known.tests.is_none()
            });
            if !open.is_empty() && !self.interrupted.load(Relaxed) {
                self.test_package(session, &package, &open)?;
            }
        }
        Ok(())
    }

    fn test_package(&mut self, session: &mut Session<'_, '_>, package: &str, open: &[&Mutant]) -> Result<(), Error> {
        let name = if package.is_empty() { "the root package" } else { package };
        session.console.note(format!("building the tests of {name} for {}", counted(open.len(), "survivor")));
        let mut pace = Pace::start();
        let mut note = |line: &str| pace.tell(session.console, || line.to_owned());
        let MutantsArgs { test_time, unconfined, .. } = *self.args;
        let suite = match Suite::build(self.project, package, test_time, !unconfined, self.interrupted, &mut note) {
            _ if self.interrupted.load(Relaxed) => return Ok(()),
            Ok(suite) => suite,
            // The other crates' tests and the sweeps still count.
            Err(why) => {
                session.console.note(format!("no tests of {name} run: {why}"));
                return Ok(());
            }
        };
        for why in suite.left_out() {
            session.console.note(format!("left out: {why}"));
        }
        let judged = self.try_all(session, open, |mutant| {
            let mut judgement = self.known[&mutant.id].clone();
            judgement.tests = Some(suite.run(mutant)?);
            Ok(judgement)
        })?;
        self.known.extend(judged);
        Ok(())
    }

    /// Judges mutants side by side, and writes each result to the journal. Returns them by id; fewer after Ctrl-C.
    fn try_all(
        &self,
        session: &mut Session<'_, '_>,
        mutants: &[&Mutant],
        judge: impl Fn(&Mutant) -> Result<Judgement, String> + Sync,
    ) -> Result<BTreeMap<String, Judgement>, Error> {
        let mut judged = BTreeMap::new();
        let mut end = Ok(());
        let work = |mutant: &&Mutant| -> Result<Option<Judgement>, Error> {
            let judgement = judge(mutant);
            if self.interrupted.load(Relaxed) {
                return Ok(None);
            }
            let judgement = judgement.map_err(Error::infrastructure)?;
            self.journal.add_judgement(&judgement).map_err(Error::infrastructure)?;
            Ok(Some(judgement))
        };
        parallel::in_order(parallel::threads(self.args.jobs), mutants, work, |tried| match tried {
            Ok(Some(judgement)) => {
                session.console.note(format!("{:>4} of {}  {}", judged.len() + 1, mutants.len(), progress(&judgement)));
                judged.insert(judgement.outcome.id.clone(), judgement);
                true
            }
            other => {
                end = other.map(drop);
                false
            }
        });
        end.map(|()| judged)
    }
}

fn progress(judgement: &Judgement) -> String {
    let outcome = &judgement.outcome;
    let end = match judgement.failed_test() {
        Some(test) => format!("found by {test}"),
        None if outcome.found.is_some() => format!("found in {:.1} s", outcome.seconds),
        None if judgement.reported.is_some() => "reported by the sweep".to_owned(),
        None if judgement.tests.is_some() => "survived the tests".to_owned(),
        None => "survived the sweep".to_owned(),
    };
    format!("{}:{}  {end}", outcome.file, outcome.line)
}
