//! `stormproof history`: writes the facts of a run as a log, or its client operations for Jepsen's checkers.

use super::{ChosenRun, Error, Outcome, Session, write_file};
use clap::{Args, ValueEnum};
use oracles::edn::EdnError;
use oracles::{healing, write_edn, write_log};
use scenario::run::Keep;
use scenario::units::counted;
use scenario::{Exit, Finished};
use std::path::PathBuf;

#[derive(Args)]
pub struct HistoryArgs {
    #[command(flatten)]
    run: ChosenRun,
    /// The format of the history.
    #[arg(long, value_enum, default_value_t = Format::Jsonl)]
    format: Format,
    /// Writes to this file instead of standard output.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// The formats of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// Every fact of every process, one JSON object per line.
    Jsonl,
    /// The clients' operations, one EDN map per line, for Jepsen's checkers.
    Edn,
}

/// Runs a seed and writes its history. The verdict goes to standard error.
pub fn history(session: &mut Session<'_, '_>, args: &HistoryArgs) -> Outcome {
    let (scenario, seed) = session.chosen(&args.run)?;
    let drawn = scenario.draw(seed, Keep::LITTLE.trace, Keep::LITTLE.narrate);
    let drawn = drawn.map_err(Error::usage)?;
    let mut ended = scenario::run::conclude(scenario.checked_engine(session.registry, &drawn).recording()).ended();
    let mut facts = std::mem::take(&mut ended.history);
    if let Some(at) = ended.healed_at {
        facts.insert(facts.partition_point(|seen| seen.at <= at), healing(at));
    }
    let Finished { verdict, .. } = scenario.finish(seed, ended);
    let mut text = Vec::new();
    let made = match args.format {
        Format::Jsonl => facts.iter().try_for_each(|fact| write_log(&mut text, fact)).map_err(EdnError::Io),
        Format::Edn => write_edn(&mut text, &facts),
    };
    if let Err(EdnError::Facts(violation)) = made {
        session
            .console
            .note(format!("error: the clients' history is malformed: {violation}; see it with --format jsonl"));
        return Ok(Exit::Violated);
    }
    match &args.out {
        Some(path) => write_file(path, &text)?,
        None => session.console.say_all(String::from_utf8_lossy(&text).lines()),
    }
    let signature = verdict.signature().map_or_default(|signature| format!(": {signature}"));
    session.console.note(format!(
        "seed {seed} {}{signature}; {}",
        verdict.exit().label(),
        counted(facts.len(), "fact")
    ));
    Ok(Exit::Passed)
}
