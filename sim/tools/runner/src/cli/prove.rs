//! `stormproof prove`: checks that a fix is one, and says how far the evidence goes.

use super::{Error, Outcome, Pace, Session, write_file};
use crate::show;
use clap::Args;
use scenario::Scenario;
use scenario::file::write::Comments;
use scenario::run::Keep;
use search::Effort;
use search::prove::{Claim, Progress, Proof};
use search::{checkout, crash_points};
use serde_json::json;

#[derive(Args)]
pub struct ProveArgs {
    /// The scenario file that failed, as `shrink` wrote it.
    file: String,
    /// The commit before the fix. The same runs must fail there.
    #[arg(long, value_name = "COMMIT", default_value = "HEAD")]
    before: String,
    /// How many other schedules, fresh seeds and biased seeds to run, each; by default 1000, or 30 with executables.
    /// Those also get a third as many crash points.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(10..=1 << 30))]
    runs: Option<u64>,
    /// An oracle, check or scenario that has changed, and that you know is no weaker. May be repeated.
    #[arg(long, value_name = "FILE")]
    reviewed: Vec<String>,
    #[command(flatten)]
    crashes: crash_points::Options,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    build: checkout::Build,
}

/// Runs the checks, cheapest first, until one finds a failure.
pub fn prove(session: &mut Session<'_, '_>, args: &ProveArgs) -> Outcome {
    let scenario = session.load(&args.file)?;
    let Some(seed) = scenario.saved_seed() else {
        return Err(Error::usage(format!("{} needs `seed` and `expect.signature`; `shrink` writes both", args.file)));
    };
    let before = checkout::commit(&args.before).map_err(Error::usage)?;
    args.build.check(&scenario).map_err(Error::usage)?;
    let runs = args.runs.unwrap_or(Effort::of(&scenario).proving_runs);
    let own = scenario.run(session.registry, seed, Keep::LITTLE).map_err(Error::usage)?.verdict;
    let loose = loosened(session, &scenario)?;
    let ProveArgs { before: before_name, reviewed, crashes, build, .. } = args;
    let registry = session.registry;
    let claim = Claim { registry, scenario, loose, own, before, before_name, runs, reviewed, crashes, build };
    let mut proof = Proof::default();
    loop {
        let mut pace = Pace::start();
        let check = proof.check_next(&claim, &mut |progress| match progress {
            Progress::Running { what, done, of } => pace.tell(session.console, || format!("{done} of {of} {what}")),
            Progress::Before(checkout) => {
                let verb = if checkout.builds() { "building" } else { "trying" };
                for line in checkout.note().into_iter().chain([format!("{verb} {before_name}")]) {
                    session.console.note(line);
                }
            }
        });
        let Some(check) = check.map_err(Error::infrastructure)? else { break };
        if !args.json {
            let painted = session.console.paint(show::tone(check.verdict), &check.says);
            session.console.row(check.check, painted);
        }
    }
    let sentence = proof.conclusion(runs);
    let Proof { exit, checks, .. } = proof;
    if args.json {
        session.console.say(json!({ "exit": exit.code(), "sentence": sentence, "checks": checks }));
    } else {
        session.console.say_as(show::tone(exit), format!("\n{sentence}"));
    }
    Ok(exit)
}

/// The scenario for fresh seeds, in a file that tokens can name.
fn loosened(session: &Session<'_, '_>, scenario: &Scenario) -> Result<Scenario, Error> {
    let path =
        checkout::scratch(scenario).map_err(Error::infrastructure)?.join(format!("loose-{:016x}.toml", scenario.hash));
    let mut loose = scenario.loosened();
    // In a whole scenario, `project` would otherwise start at the new file.
    loose.expect.origin.get_or_insert_with(|| scenario.path.clone());
    write_file(&path, loose.shrunk_text(&Comments::default(), &[]).as_bytes())?;
    // Loading narrows a latency to what the user's scenario allows, which deserves no warning here.
    Scenario::load(&path.to_string_lossy(), session.registry).map_err(Error::infrastructure)
}
