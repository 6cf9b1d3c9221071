//! `stormproof explore`, a command from before 0.1.0: forwards to `sweep --strategy`.

use super::{Error, Outcome, Session, dispatch, usage};
use clap::Args;
use scenario::{program, token};

#[derive(Args)]
pub struct ExploreArgs {
    /// The scenario file.
    file: String,
    /// How runs are chosen: uniform, biased or pct.
    #[arg(long, default_value = "pct")]
    strategy: String,
    /// How long: events, as in `1000000events`, or time, as in `60s`.
    #[arg(long, default_value = "1000000events")]
    budget: String,
    /// The first seed.
    #[arg(long, env = "STORMPROOF_SEED", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..u64::MAX))]
    seed: u64,
    /// Worker threads; by default one per core.
    #[arg(long)]
    jobs: Option<u16>,
    /// Keeps running a negative scenario after its first failure.
    #[arg(long)]
    all: bool,
    /// Prints the JSON of `sweep`, whose keys differ from those that `explore` had.
    #[arg(long)]
    json: bool,
}

/// Names the equivalent sweep, and runs it.
pub fn explore(session: &mut Session<'_, '_>, args: &ExploreArgs) -> Outcome {
    if args.strategy == "multiverse" {
        return Err(Error::usage("the strategy `multiverse` was removed: use `pct` or `biased`"));
    }
    let sweep = sweep_arguments(args);
    let quoted: Vec<String> = sweep.iter().map(|argument| token::quoted_for_shell(argument)).collect();
    session.console.note(format!("warning: `explore` is deprecated; running {}", program::command(&quoted.join(" "))));
    if args.json {
        session.console.note("warning: the JSON is that of `sweep`, with other keys: see `schema sweep`");
    }
    let parser = super::command(session.registry, program::command("").trim_end(), &[]).no_binary_name(true);
    let matches = parser.try_get_matches_from(&sweep).map_err(|error| Error::Reported(usage(&error, session)))?;
    dispatch(session, &matches)
}

fn sweep_arguments(ExploreArgs { file, strategy, budget, seed, jobs, all, json }: &ExploreArgs) -> Vec<String> {
    let budget = match budget.strip_suffix("events") {
        Some(count) => format!("--events={}", count.trim()),
        None => format!("--time={budget}"),
    };
    // With a budget, a sweep uses only the start of its range.
    let mut sweep =
        vec!["sweep".to_owned(), format!("--strategy={strategy}"), budget, format!("--seeds={seed}..{}", seed + 1)];
    sweep.extend(jobs.map(|jobs| format!("--jobs={jobs}")));
    let switches = [(*all, "--all"), (*json, "--json"), (file.starts_with('-'), "--")];
    sweep.extend(switches.into_iter().filter(|(is_on, _)| *is_on).map(|(_, switch)| switch.to_owned()));
    sweep.push(file.clone());
    sweep
}
