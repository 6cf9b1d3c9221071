//! `stormproof compare`: one seed on real processes, in the simulator, and in the simulator with this machine's times.

use super::real_run::{self, Ready, RealArgs};
use super::{Outcome, Session};
use crate::show;
use clap::Args;
use contract::{Duration, Time};
use explain::difference::rounded;
use explain::page::tables;
use kernel::{Span, World};
use scenario::draw::Drawn;
use scenario::engine::Engine;
use scenario::exit::Exit;
use scenario::run;
use scenario::units::show_span;
use scenario::verdict::Verdict;
use search::compare::{Measured, PAGE, percentile};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Instant;

#[derive(Args)]
pub struct CompareArgs {
    #[command(flatten)]
    what: RealArgs,
    /// Writes the report as a page. If the real run fails, its marks are kept beside it, as JSON lines.
    #[arg(long, value_name = "FILE.html")]
    out: Option<PathBuf>,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
}

/// One of the three runs.
struct Column {
    name: &'static str,
    verdict: Verdict,
    measured: Measured,
    took: Duration,
}

/// Runs all three and reports them side by side.
pub fn compare(session: &mut Session<'_, '_>, args: CompareArgs) -> Outcome {
    let marks_file = args.out.as_ref().map(|page| page.with_extension("jsonl"));
    // A device such as /dev/stdout has no room for a file beside it.
    let marks_file =
        marks_file.filter(|_| args.out.as_ref().is_some_and(|page| page.parent() != Some("/dev".as_ref())));
    marks_file.iter().try_for_each(|file| session.reserve(file))?;
    let mut ready = real_run::prepare(session, args.what)?;
    let times = ready.real.measure().map_err(|why| session.broken(why))?;
    let (verdict, report) = ready.run(session)?;
    for fault in &mut ready.drawn.settings.faults {
        if fault.action().is_some() || report.faults.iter().all(|(kind, _)| *kind != fault.kind) {
            fault.limit = 0;
        }
        // Real faults do not wait for marks.
        fault.after = None;
    }
    let reliefs = reliefs(&ready.drawn);
    let real = Column { name: "real", verdict, measured: Measured::of(&report.marks, &reliefs), took: report.elapsed };
    let simulated = simulate("simulated", session, &ready, &reliefs);
    let calibration = calibrate(&mut ready.drawn, &times);
    let columns = [simulated, simulate("calibrated", session, &ready, &reliefs), real];
    let worlds: Vec<Value> = columns.iter().map(|column| column.object(&columns[2])).collect();
    let data = json!({
        "title": ready.scenario.title, "scenario": ready.scenario.path, "seed": ready.drawn.seed,
        "worlds": worlds, "calibration": calibration, "skipped": report.skipped,
    });
    if args.json {
        session.console.say(&data);
    } else {
        print(session, &columns);
        report.skipped.iter().for_each(|skipped| session.console.say(format!("skipped {skipped}")));
        session.console.say(format!("\nthis machine, for a scenario file:\n{calibration}"));
    }
    if let Some(page) = &args.out {
        session.write(page, tables(PAGE, &data).as_bytes())?;
        if let Some(file) = marks_file.filter(|_| columns[2].verdict.failed()) {
            let lines: String = report.marks.iter().map(|seen| format!("{}\n", json!(seen))).collect();
            session.write(&file, lines.as_bytes())?;
        }
    }
    let worst = columns.iter().map(|it| &it.verdict).min_by_key(|it| (!it.failed(), it.exit == Exit::Passed));
    Ok(worst.map_or(Exit::Passed, |verdict| verdict.exit))
}

impl Column {
    fn object(&self, real: &Column) -> Value {
        json!({
            "name": self.name, "run": self.verdict.object(), "seconds": self.took.as_secs_f64(),
            "measured": self.measured, "off": self.measured.differences(&real.measured),
        })
    }
}

/// When each occurrence of a fault ends.
fn reliefs(drawn: &Drawn) -> Vec<(&'static str, Time)> {
    let world = World::new(drawn.plan.clone(), &drawn.settings, drawn.seed);
    let mut reliefs = Vec::new();
    for (slot, fault) in drawn.settings.faults.iter().enumerate() {
        let strikes = world.schedule(slot).take_while(|(at, ..)| *at < drawn.safety).filter(|it| !it.2.is_empty());
        reliefs.extend(strikes.map(|(at, lasts, _)| (fault.kind.name(), Time::ZERO + drawn.safety.min(at + lasts))));
    }
    reliefs
}

fn simulate(name: &'static str, session: &Session<'_, '_>, ready: &Ready<'_>, reliefs: &[(&str, Time)]) -> Column {
    let began = Instant::now();
    let ended = Engine::new(&ready.scenario, &ready.drawn, session.registry).recording().run();
    let (took, measured) = (began.elapsed(), Measured::of(&ended.history, reliefs));
    Column { name, verdict: run::finished(&ready.scenario, ready.drawn.seed, ended).verdict, measured, took }
}

/// Gives the simulator the middle half of the measured times. Returns them as a part of a scenario file.
fn calibrate(drawn: &mut Drawn, times: &BTreeMap<String, Vec<u64>>) -> String {
    let (network, disk) = (&mut drawn.settings.network, &mut drawn.settings.disk);
    let spans = [
        ("latency", &mut network.latency),
        ("read", &mut disk.read),
        ("write", &mut disk.write),
        ("sync", &mut disk.sync),
    ];
    let [latency, read, write, sync] = spans.map(|(name, span)| {
        if let Some(times) = times.get(name) {
            let [least, most] =
                [25, 75].map(|percent| Duration::from_nanos(scenario::units::rounded(percentile(times, percent))));
            *span = Span { least, most };
        }
        format!("{name} = \"{}\"", show_span(*span))
    });
    // In a real run, processes of one node talk over TCP too.
    network.local = network.latency;
    let local = show_span(network.local);
    format!("network = {{ {latency}, local = \"{local}\" }}\ndisk    = {{ {read}, {write}, {sync} }}")
}

fn print(session: &mut Session<'_, '_>, columns: &[Column; 3]) {
    let (console, [models @ .., real]) = (&mut *session.console, columns);
    let mut row = |name: &str, cell: &dyn Fn(&Column) -> String| {
        console.say(format!("{name:<32}{}", columns.each_ref().map(|it| format!("{:>22}", cell(it))).concat()));
    };
    row("", &|it| it.name.to_owned());
    row("time in the run", &|it| rounded(it.verdict.virtual_time));
    row("time to run it", &|it| rounded(contract::time::nanos(it.took)));
    for action in real.measured.latencies.keys() {
        row(&format!("{action}: median, 99 %"), &|it| {
            let times = it.measured.latencies.get(action);
            times.map_or(String::new(), |times| format!("{}, {}", rounded(times.median), rounded(times.p99)))
        });
    }
    row("failed or given up", &|it| it.measured.unsuccessful.to_string());
    row("retries that actors reported", &|it| it.measured.retries.values().sum::<u64>().to_string());
    row("longest recovery", &|it| rounded(it.measured.recoveries.values().map(|it| it.longest).max().unwrap_or(0)));
    console.say("");
    for column in columns {
        console.say(format!("{}:", column.name));
        show::end(console, "  ", &column.verdict);
    }
    for model in models {
        for line in model.measured.differences(&real.measured) {
            console.say(format!("the {} run is off in {line}", model.name));
        }
    }
}
