//! `stormproof prove`: checks that a fix is one, and says how far the evidence goes.

use super::{Error, Outcome, Pace, Session, write_file};
use crate::show;
use clap::Args;
use scenario::Scenario;
use scenario::run::Keep;
use search::prove::{Claim, Progress, Proof};
use search::{checkout, crash_points};
use serde_json::json;

#[derive(Args)]
pub struct ProveArgs {
    /// The scenario file that failed, as `shrink` wrote it.
    file: String,
    /// The commit before the fix. It is built, to see that the same runs fail there.
    #[arg(long, value_name = "COMMIT", default_value = "HEAD")]
    before: String,
    /// How many other schedules, fresh seeds and biased seeds to run, each.
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(10..=1 << 30))]
    runs: u64,
    /// An oracle or scenario that has changed, and that you know is no weaker. May be repeated.
    #[arg(long, value_name = "FILE")]
    reviewed: Vec<String>,
    #[command(flatten)]
    crashes: crash_points::Options,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
    /// Arguments for `cargo build`, such as --release or -p NAME.
    #[arg(last = true)]
    cargo: Vec<String>,
}

/// Runs the checks, cheapest first, until one finds a failure.
pub fn prove(session: &mut Session<'_, '_>, args: &ProveArgs) -> Outcome {
    let scenario = session.load(&args.file)?;
    let Some(seed) = scenario.saved_seed() else {
        return Err(Error::usage(format!("{} needs `seed` and `expect.signature`; `shrink` writes both", args.file)));
    };
    let before = checkout::commit(&args.before).map_err(Error::usage)?;
    let own = scenario.run(session.registry, seed, Keep::LITTLE).map_err(Error::usage)?.verdict;
    let loose = loosened(session, &scenario)?;
    let &ProveArgs { before: ref before_name, runs, ref reviewed, ref crashes, ref cargo, .. } = args;
    let registry = session.registry;
    let claim = Claim { registry, scenario, loose, own, before, before_name, runs, reviewed, crashes, cargo };
    let mut proof = Proof::default();
    loop {
        let mut pace = Pace::start();
        let check = proof.check_next(&claim, &mut |progress| match progress {
            Progress::Running { what, done, of } => pace.tell(session.console, || format!("{done} of {of} {what}")),
            Progress::Building => session.console.note(format!("building {before_name}")),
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
fn loosened(session: &mut Session<'_, '_>, scenario: &Scenario) -> Result<Scenario, Error> {
    let path = checkout::scratch().map_err(Error::infrastructure)?.join(format!("loose-{:016x}.toml", scenario.hash));
    write_file(&path, scenario.loosened().text().as_bytes())?;
    session.load(&path.to_string_lossy())
}
