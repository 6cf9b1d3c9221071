//! `stormproof mutants`: makes random mistakes in the code, and measures what sweeps and `explain` make of them.

use super::{BuildArgs, Outcome, Session, load_sound};
use crate::cli::{Error, check_folder, listen_for_interrupt};
use crate::console::Tone;
use clap::Args;
use cover::mutants::trial::{self, NEAR, Trials};
use cover::mutants::{Journal, Kind, Mutant, Sample, Score};
use cover::project::Project;
use scenario::units::counted;
use scenario::{Exit, Scenario, parallel, units};
use search::sweep::options::time_or_zero;
use search::sweep::reach;
use serde_json::json;
use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

#[derive(Args)]
pub struct MutantsArgs {
    /// Scenario files without planted defects, or folders of them.
    #[arg(required = true)]
    paths: Vec<String>,
    /// How many mutants to draw, a third of each kind: wrong conditions, wrong values and missing calls.
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    count: u32,
    /// Selects the sample. After tuning scenarios on one sample, measure on another.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// The processor time that a sweep may spend on each mutant.
    #[arg(long, default_value = "40s", value_parser = units::duration)]
    time: Duration,
    /// How long to shrink a failure before it is explained; 0 to do neither.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = time_or_zero)]
    shrink_time: Duration,
    /// How many mutants to try at once; by default one per core.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Keeps mutants.jsonl and the shrunk failures in this folder; by default below Cargo's target folder.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    build: BuildArgs,
}

/// Builds the mutants, tries those without an outcome, and reports.
pub fn mutants(session: &mut Session<'_, '_>, args: &MutantsArgs) -> Outcome {
    check_folder(args.out.as_deref())?;
    let scenarios = load_sound(session, &args.paths)?;
    let count = args.count as usize;
    let (project, sample) = args
        .build
        .build(session, |project, scope, note| cover::mutants::build(project, scope, args.seed, count, note))?;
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
        knows_reach: scenarios.iter().any(|it| reach::usual(&it.path).is_ok_and(|reach| !reach.marks.is_empty())),
        time: args.time,
        shrink_time: Some(args.shrink_time).filter(|time| !time.is_zero()),
        folder: &folder,
        interrupted: &interrupt.asked,
    };
    let outcomes = try_all(session, args, &sample.mutants, &trials, &journal)?;
    report(session, args, &sample, &outcomes);
    if outcomes.len() < sample.mutants.len() {
        session.console.note("interrupted; the same command resumes");
    }
    Ok(if outcomes.is_empty() || outcomes.len() < sample.mutants.len() { Exit::Vacuous } else { Exit::Passed })
}

/// A hash of all that an outcome depends on.
fn basis(args: &MutantsArgs, project: &Project, scenarios: &[Scenario]) -> Result<String, Error> {
    let hashes: Vec<u64> = scenarios.iter().map(|scenario| scenario.hash).collect();
    let sources = project.hash().map_err(Error::infrastructure)?;
    let all = json!([sources, project.arguments(), hashes, args.time, args.shrink_time]);
    Ok(format!("{:016x}", xxhash_rust::xxh3::xxh3_64(all.to_string().as_bytes())))
}

/// The outcomes in the order of the mutants; fewer after Ctrl-C.
fn try_all(
    session: &mut Session<'_, '_>,
    args: &MutantsArgs,
    mutants: &[Mutant],
    trials: &Trials<'_>,
    journal: &Journal,
) -> Result<Vec<trial::Outcome>, Error> {
    let known = journal.read().map_err(Error::infrastructure)?;
    let mut outcomes = Vec::new();
    let mut end = Ok(());
    let work = |mutant: &Mutant| -> Result<Option<trial::Outcome>, Error> {
        if let Some(known) = known.get(&mutant.id) {
            return Ok(Some(known.clone()));
        }
        let outcome = trials.run(mutant);
        if trials.interrupted.load(Relaxed) {
            return Ok(None);
        }
        let outcome = outcome.map_err(Error::infrastructure)?;
        journal.add(&outcome).map_err(Error::infrastructure)?;
        Ok(Some(outcome))
    };
    parallel::in_order(parallel::threads(args.jobs), mutants, work, |tried| match tried {
        Ok(Some(outcome)) => {
            let trial::Outcome { file, line, seconds, found, .. } = &outcome;
            let end = found.as_ref().map_or("survived".to_owned(), |_| format!("found in {seconds:.1} s"));
            session.console.note(format!("{:>4} of {}  {file}:{line}  {end}", outcomes.len() + 1, mutants.len()));
            outcomes.push(outcome);
            true
        }
        other => {
            end = other.map(drop);
            false
        }
    });
    end.map(|()| outcomes)
}

fn report(session: &mut Session<'_, '_>, args: &MutantsArgs, sample: &Sample, outcomes: &[trial::Outcome]) {
    let console = &mut *session.console;
    let all = Score::of(outcomes);
    if args.json {
        return console.say(json!({ "drawn_from": sample.places, "score": all, "mutants": outcomes }));
    }
    for (reached, heading) in [(true, "Survivors that ran"), (false, "Survivors that no run reached")] {
        let survivors: Vec<_> = outcomes.iter().filter(|it| it.found.is_none() && it.reached == reached).collect();
        if !survivors.is_empty() {
            console.say_as(Tone::Strong, format!("{heading} ({})", survivors.len()));
            for it in &survivors {
                console.say(format!("  {}:{}  {}", it.file, it.line, it.change));
            }
            console.say("");
        }
    }
    console.say_as(Tone::Strong, "              mutants  reached    found  line named  wrong places");
    let kinds = Kind::ALL.map(|kind| (kind.name(), Score::of(outcomes.iter().filter(|it| it.kind == kind))));
    for (name, Score { mutants, reached, found, named, places, wrong_places }) in
        kinds.into_iter().chain([("all", all)])
    {
        let wrong = format!("{wrong_places} of {places}");
        console.say(format!("{name:<12} {mutants:>8} {reached:>8} {found:>8} {named:>11} {wrong:>13}"));
    }
    console.say(format!(
        "\nDrawn from {} with seed {}. A line is named if `explain` shows a place within {NEAR} lines.",
        counted(sample.places, "place"),
        args.seed
    ));
}
