//! `stormproof shrink`: reduces a failing run to the smallest scenario file that fails the same way.

use super::{ChosenRun, Error, Outcome, Session, listen_for_interrupt, record, write_file};
use crate::console::{Console, Tone};
use clap::Args;
use contract::Time;
use scenario::token::Token;
use scenario::units::counted;
use scenario::{DiskNeeds, Exit, Scenario, parallel, units};
use search::shrink::{self, Options, Progress, Shrunk};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use textio::{input, output};

#[derive(Args)]
pub struct ShrinkArgs {
    #[command(flatten)]
    run: ChosenRun,
    /// Writes the shrunk scenario to this file instead of standard output.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    out: Option<PathBuf>,
    /// Stops after this long and one run of the result, as Ctrl-C does; the file then says that it may not be the smallest.
    #[arg(long, default_value = "60s", value_parser = units::duration)]
    #[arg(help_heading = "Search")]
    time: Duration,
    /// How hard to look for a smaller file after the first minimal one; 0 takes the first. The file is the same on
    /// every machine, unless `--time` ends the search.
    #[arg(long, value_name = "PERCENT", default_value_t = 100, value_parser = clap::value_parser!(u32).range(0..=100_000))]
    #[arg(help_heading = "Search")]
    effort: u32,
    /// Worker threads; by default one per core. Results do not depend on it.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    #[arg(help_heading = "Search")]
    jobs: Option<u16>,
    /// Writes a recording of the shrunk run to this file (*.recording), for `replay` with a later build.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    record: Option<PathBuf>,
    /// Prints one JSON object and nothing else.
    #[arg(long, help_heading = "Output")]
    json: bool,
    #[command(flatten)]
    limit: super::run::LimitArgs,
}

/// Shrinks the failure, writes the scenario file and prints a summary.
pub fn shrink(session: &mut Session<'_, '_>, args: &ShrinkArgs) -> Outcome {
    let (scenario, seed) = chosen(session, args)?;
    let options = Options { time: Some(args.time), jobs: parallel::threads(args.jobs), effort: args.effort };
    let interrupt = listen_for_interrupt()?;
    let started = Instant::now();
    let console = &mut *session.console;
    // A terminal gets no progress from a search that ends within a second. A log gets it from the start.
    let mut told = console.live.then_some(0);
    let mut tell = |progress: Progress| {
        let seconds = started.elapsed().as_secs();
        if told.replace(seconds) != Some(seconds) {
            tell(console, progress, started.elapsed());
        }
    };
    let limit = args.limit.start().stopped_by(&interrupt.asked);
    let result = shrink::shrink_within(&limit, &scenario, session.registry, seed, &options, &mut tell);
    let shrunk = result.map_err(|refusal| {
        session.console.note(format!("error: {}", refusal.why));
        Error::Reported(refusal.exit)
    })?;
    if let Some(stall) = &shrunk.stall {
        session.console.note(stall);
    }
    if let Some(path) = &args.out {
        // The disk may have filled up during the search.
        let rescue = format!("the shrunk scenario:\n{}", shrunk.text);
        write_file(path, shrunk.text.as_bytes()).inspect_err(|_| session.console.note(rescue))?;
    }
    if let Some(file) = &args.record {
        record::shrunk(session, file, &shrunk, args.out.as_deref())?;
    }
    let others = keep_others(session, &shrunk, args.out.as_deref());
    report(session, args, &scenario, &shrunk, started.elapsed(), &others);
    Ok(Exit::Passed)
}

/// Loads the run. A file that `shrink` wrote may be shrunk further in place; no other input may be overwritten.
fn chosen(session: &mut Session<'_, '_>, args: &ShrinkArgs) -> Result<(Scenario, u64), Error> {
    session.destinations.retain(|path| Some(path) != args.out.as_ref());
    let (scenario, seed) = session.chosen(&args.run)?;
    let is_in_place = args.out.as_ref().is_some_and(|out| output::overwrites(out, Path::new(&scenario.path)));
    let is_all_written = scenario.shrunk_from().is_some() || !scenario.needs_other_files();
    if !(is_in_place && scenario.saved_seed().is_some() && is_all_written) {
        session.destinations.extend(args.out.clone());
        session.protect(&scenario)?;
    }
    Ok((scenario, seed))
}

/// Writes each other failure beside `out`, but over no file. Returns their entries for `--json`.
fn keep_others(session: &mut Session<'_, '_>, shrunk: &Shrunk, out: Option<&Path>) -> Vec<serde_json::Value> {
    let mut entries = Vec::new();
    for other in &shrunk.others {
        let text = other.text();
        let path = out.map(|out| out.with_extension(format!("{:08x}.toml", Token::digest(&other.signature))));
        let file = path.as_ref().filter(|path| match path.symlink_metadata() {
            Ok(_) => input::bytes(path, text.len()).is_ok_and(|bytes| bytes == text.as_bytes()),
            Err(_) => write_file(path, text.as_bytes()).is_ok(),
        });
        let place = match (file, &path) {
            (Some(file), _) => format!("see {}", file.display()),
            (None, Some(path)) => format!("it was not saved, because {} exists or cannot be written", path.display()),
            (None, None) => "--out would keep it".to_owned(),
        };
        session.console.note(format!("the search met another failure, `{}`: {place}", other.signature));
        entries.push(json!({ "signature": other.signature, "file": file, "text": text }));
    }
    entries
}

fn tell(console: &mut Console<'_>, progress: Progress, elapsed: Duration) {
    let Progress { dimension, before, after, runs } = progress;
    let seconds = elapsed.as_secs_f64();
    // These steps are named for what they do, not for what they count.
    let unit = match dimension {
        "draws" | "elsewhere" | "times" | "turned" => "events",
        "redraw" => "requests",
        "script" => "drawn faults",
        "nodes" => "more clients",
        "storm" => "100 ms steps",
        other => other,
    };
    console.note(format!("{seconds:>7.1} s  {:>12}  {unit:<12} {before:>6} -> {after}", counted(runs, "run")));
}

fn report(
    session: &mut Session<'_, '_>,
    args: &ShrinkArgs,
    origin: &Scenario,
    shrunk: &Shrunk,
    elapsed: Duration,
    others: &[serde_json::Value],
) {
    let file = args.out.as_ref().map(|path| path.display().to_string());
    if args.json {
        let Shrunk { seed, signature, oracle, before, after, runs, minimal, text, steps, .. } = shrunk;
        let mut object = json!({
            "scenario": origin.path, "seed": seed, "signature": signature, "oracle": oracle,
            "before": before, "after": after, "runs": runs, "seconds": elapsed.as_secs_f64(),
            "steps": steps, "minimal": minimal, "file": file, "text": text, "others": others,
        });
        if let Some(disk) = &shrunk.disk {
            object["disk"] = json!(disk);
        }
        return session.console.say(object);
    }
    let console = &mut *session.console;
    let Some(file) = file else {
        // Only the scenario goes to standard output, so that it can be piped.
        console.say(shrunk.text.trim_end());
        return console.note(summary(shrunk, elapsed).join("\n"));
    };
    console.say_all(summary(shrunk, elapsed));
    if shrunk.minimal {
        console.say_as(Tone::Good, "certified 1-minimal: no single part can be removed");
    } else {
        let line =
            "not certified: the search was stopped, and this is the smallest so far (see --time and --run-limit)";
        console.say_as(Tone::Doubtful, line);
    }
    console.say(format!("wrote {file}, a regression test for `explain`, `debug` and `replay`"));
}

/// The signature, and the sizes before and after, one per line.
fn summary(shrunk: &Shrunk, elapsed: Duration) -> Vec<String> {
    let mut lines = vec![shrunk.signature.clone(), format!("{:<14} {:>10} {:>10}", "", "before", "after")];
    for (name, before, after) in shrunk.rows() {
        lines.push(format!("{name:<14} {before:>10} {after:>10}"));
    }
    let time = |nanos: u64| Time(nanos).to_string();
    let before = time(shrunk.before.virtual_time);
    let after = time(shrunk.after.virtual_time);
    lines.push(format!("{:<14} {before:>10} {after:>10}", "virtual time"));
    lines.push(format!("{} in {:.1} s", counted(shrunk.runs, "run"), elapsed.as_secs_f64()));
    lines.extend(shrunk.disk.iter().flat_map(DiskNeeds::lines));
    lines
}
