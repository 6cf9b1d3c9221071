//! `stormproof compare`: one seed on real processes, in the simulator, and in the simulator with this machine's times.

use super::real_run::{self, RealArgs};
use super::run::LimitArgs;
use super::{Error, Outcome, Session, write_file};
use crate::show;
use clap::Args;
use explain::difference::rounded;
use explain::page::tables;
use scenario::Exit;
use search::compare::worlds::{self, Column, simulated_column};
use search::compare::{Measured, PAGE};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::PathBuf;

#[derive(Args)]
pub struct CompareArgs {
    #[command(flatten)]
    what: RealArgs,
    /// Writes the report as a page. If the real run fails, its facts are kept beside it, as JSON lines.
    #[arg(long, value_name = "FILE.html")]
    out: Option<PathBuf>,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    limit: LimitArgs,
}

/// Runs all three and reports them side by side.
pub fn compare(session: &mut Session<'_, '_>, args: CompareArgs) -> Outcome {
    let facts_file = args.out.as_ref().map(|page| page.with_extension("jsonl"));
    // A device such as /dev/stdout has no room for a file beside it.
    let facts_file =
        facts_file.filter(|_| args.out.as_ref().is_some_and(|page| page.parent() != Some("/dev".as_ref())));
    if let Some(file) = &facts_file {
        session.reserve(file)?;
    }
    let mut ready = real_run::prepare(session, args.what)?;
    let times = ready.real.measure().map_err(Error::infrastructure)?;
    let (verdict, report) = ready.run(session)?;
    worlds::keep_attempted(&mut ready.drawn, &report.faults);
    let reliefs = worlds::fault_ends(&ready.drawn);
    let real = Column { name: "real", verdict, measured: Measured::of(&report.facts, &reliefs), took: report.elapsed };
    let limit = args.limit.start();
    let simulated = simulated_column("simulated", &ready.scenario, &ready.drawn, session.registry, &reliefs, &limit);
    let calibration = worlds::apply_times(&mut ready.drawn.settings, &times);
    let calibrated = simulated_column("calibrated", &ready.scenario, &ready.drawn, session.registry, &reliefs, &limit);
    let columns = [simulated, calibrated, real];
    let worlds: Vec<Value> = columns.iter().map(|column| column.object(&columns[2])).collect();
    let data = json!({
        "title": ready.scenario.title, "scenario": ready.scenario.path, "seed": ready.drawn.seed,
        "worlds": worlds, "calibration": calibration, "skipped": report.skipped,
    });
    if args.json {
        session.console.say(&data);
    } else {
        print(session, &columns);
        for skipped in &report.skipped {
            session.console.say(format!("skipped {skipped}"));
        }
        session.console.say(format!("\nthis machine, for a scenario file:\n{calibration}"));
    }
    if let Some(page) = &args.out {
        write_file(page, tables(PAGE, &data).as_bytes())?;
        if let Some(file) = facts_file.filter(|_| columns[2].verdict.failed()) {
            let lines: String = report.facts.iter().map(|seen| format!("{}\n", json!(seen))).collect();
            write_file(&file, lines.as_bytes())?;
        }
    }
    let worst = columns.iter().map(|it| &it.verdict).min_by_key(|it| (!it.failed(), it.exit() == Exit::Passed));
    Ok(worst.map_or(Exit::Passed, |verdict| verdict.exit()))
}

fn print(session: &mut Session<'_, '_>, columns: &[Column; 3]) {
    let console = &mut *session.console;
    let [models @ .., real] = columns;
    let mut row = |name: &str, cell: &dyn Fn(&Column) -> String| {
        console.say(format!("{name:<32}{}", columns.each_ref().map(|it| format!("{:>22}", cell(it))).concat()));
    };
    row("", &|it| it.name.to_owned());
    row("time in the run", &|it| rounded(it.verdict.virtual_time));
    row("time to run it", &|it| rounded(contract::time::nanos(it.took)));
    for action in real.measured.latencies.keys() {
        row(&format!("{action}: median, 99 %"), &|it| {
            let times = it.measured.latencies.get(action);
            times.map_or_default(|times| format!("{}, {}", rounded(times.median), rounded(times.p99)))
        });
    }
    row("failed or given up", &|it| it.measured.unsuccessful.to_string());
    row("retries that actors reported", &|it| it.measured.retries.values().sum::<u64>().to_string());
    row("longest recovery", &|it| rounded(it.measured.recoveries.values().map(|it| it.longest).max().unwrap_or(0)));
    let kinds: BTreeSet<&str> = columns.iter().flat_map(|it| it.measured.retries.keys()).map(String::as_str).collect();
    if !kinds.is_empty() {
        let kinds = Vec::from_iter(kinds).join(", ");
        console.say(format!("counted as retries, by their names unless they declare a meaning: {kinds}"));
    }
    console.say("");
    for column in columns {
        console.say(format!("{}:", column.name));
        show::end(console, "  ", &column.verdict);
        console.say_all(column.verdict.blame().map(|blame| format!("    {}", blame.line())));
    }
    for model in models {
        for line in model.measured.differences(&real.measured) {
            console.say(format!("the {} run differs from the real one in {line}", model.name));
        }
    }
}
