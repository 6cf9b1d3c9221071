//! `stormproof fuzz`: searches on from the runs that reached rare code, and keeps them for the next search.

use super::{BuildArgs, Outcome, Pace, Session, check_folder};
use crate::console::Tone;
use clap::Args;
use cover::coverage::Coverage;
use cover::guided::{Folder, Found, Search};
use scenario::token::quoted_for_shell;
use scenario::{Exit, Scenario, parallel, program, units};
use search::sweep::options::time_or_zero;
use serde_json::json;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

#[derive(Args)]
pub struct FuzzArgs {
    /// Scenario files, or folders of them. Each scenario gets the same time.
    #[arg(required = true)]
    paths: Vec<String>,
    /// The folder that keeps runs and failures from one search to the next.
    #[arg(long, value_name = "DIR", default_value = "corpus")]
    corpus: PathBuf,
    /// How long to search, including the time to repeat the kept runs.
    #[arg(long, default_value = "1m", value_parser = units::duration)]
    time: Duration,
    /// The seed of the search; by default a new one each time.
    #[arg(long)]
    seed: Option<u64>,
    /// Worker threads; by default one per core.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// A run that takes longer is aborted and counts as a failure (exit 3); 0 for no limit.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = time_or_zero)]
    run_limit: Duration,
    /// Stops after N kinds of failure.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u16).range(1..))]
    stop_after_failures: u16,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    build: BuildArgs,
}

/// Searches, saves the corpus and reports.
pub fn fuzz(session: &mut Session<'_, '_>, args: &FuzzArgs) -> Outcome {
    check_folder(session, &args.corpus)?;
    let scenarios = session.load_all(&args.paths)?;
    args.build.with_probes(session, |session, coverage| search(session, args, &scenarios, coverage))
}

fn search(session: &mut Session<'_, '_>, args: &FuzzArgs, scenarios: &[Scenario], mut coverage: Coverage) -> Outcome {
    let (interrupt, folder) = (session.interrupt()?, Folder { path: &args.corpus, scenarios });
    let search = Search {
        scenarios,
        registry: session.registry,
        seed: args.seed.unwrap_or_else(|| SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64),
        time: args.time,
        run_limit: args.run_limit,
        threads: parallel::threads(args.jobs),
        failures_max: args.stop_after_failures.into(),
        interrupted: &interrupt.asked,
    };
    let (known, mut pace) = (folder.load(session.registry), Pace::start());
    let found = search.run(&known, &mut |Found { runs, failures, .. }| {
        pace.tell(session.console, || format!("{runs} runs, {} kinds of failure", failures.len()));
    });
    let seconds = pace.started.elapsed().as_secs_f64();
    let mut failures = Vec::new();
    for (signature, failure) in &found.failures {
        let file = folder.save_failure(failure).map_err(|why| session.broken(why))?;
        let replay = program::command(&format!("replay {}", quoted_for_shell(&file.to_string_lossy())));
        if !args.json {
            session.console.say_as(Tone::Bad, signature);
            session.console.say(format!("  in {}\n  replay: {replay}", scenarios[failure.input.origin].path));
        }
        failures.push(json!({ "signature": signature, "file": file.to_string_lossy(), "replay": replay }));
    }
    folder.save(&found.corpus).map_err(|why| session.broken(why))?;
    coverage.add_counts(&found.counts, found.runs);
    let exit = found.failures.values().fold(Exit::Passed, |exit, it| exit.or_graver(it.verdict.exit));
    let (runs, kept, totals) = (found.runs, found.corpus.len(), coverage.totals());
    session.console.say(match args.json {
        true => json!({
            "exit": exit.code(), "runs": runs, "seconds": seconds, "known": known.len(), "kept": kept, "totals": totals,
            "failures": failures,
        })
        .to_string(),
        false => format!(
            "{}  {runs} runs in {seconds:.1} s reached {} branches; {} had {} runs, and now has {kept}",
            exit.headline(),
            totals.branches,
            args.corpus.display(),
            known.len()
        ),
    });
    Ok(exit)
}
