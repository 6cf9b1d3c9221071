//! Stormproof's contestant in `make bench`: the workloads of `tests/bench/peers`, with trace and fingerprint enabled.
//!
//! Prints one line of JSON, like every contestant.

#![allow(clippy::disallowed_methods, clippy::disallowed_types)] // a benchmark reads the clock

use anyhow::{Context, bail, ensure};
use contract::plan::Plan;
use contract::{Duration, NodeId, ProcessId, Time};
use kernel::draw::{Draw, Identity, Purpose, StreamFor, stream};
use kernel::{DiskSettings, NetworkSettings, Progress, Settings, Span, World};
use rand_core::Rng;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Instant;
use support::bench::{cost, growth, pingpong, quorum};

const USAGE: &str = "usage: bench-kernel pingpong|quorum-log|short|draws|faults|growth [--nodes N] [--outstanding K] \
                     [--deliveries N] [--appends N] [--runs N] [--events N] [--rounds N] [--seed S] [--no-disk]";

struct Options {
    workload: String,
    nodes: u32,
    outstanding: u32,
    deliveries: u64,
    appends: u64,
    runs: u64,
    events: u64,
    rounds: u64,
    seed: u64,
}

/// A contestant's result.
struct Report {
    units: u64,
    nanos: u128,
    checksum: u64,
}

fn options() -> anyhow::Result<Options> {
    let mut args = std::env::args().skip(1);
    let workload = args.next().context(USAGE)?;
    let mut options = Options {
        workload,
        nodes: 64,
        outstanding: 1,
        deliveries: 1_000_000,
        appends: 100_000,
        runs: 200,
        events: 300_000,
        rounds: 7,
        seed: 1,
    };
    while let Some(flag) = args.next() {
        ensure!(flag != "--no-disk", "bench-kernel always runs with its disk");
        let value =
            args.next().and_then(|text| text.parse::<u64>().ok()).context(format!("{flag} wants a number\n{USAGE}"))?;
        match flag.as_str() {
            "--nodes" => options.nodes = value as u32,
            "--outstanding" => options.outstanding = value as u32,
            "--deliveries" => options.deliveries = value,
            "--appends" => options.appends = value,
            "--runs" => options.runs = value,
            "--events" => options.events = value,
            "--rounds" => options.rounds = value.max(1),
            "--seed" => options.seed = value,
            _ => bail!("unknown flag {flag}\n{USAGE}"),
        }
    }
    Ok(options)
}

fn settings(latency: Span) -> Settings {
    Settings {
        network: NetworkSettings { latency, ..Settings::default().network },
        disk: DiskSettings {
            read: Span::micros(50, 500),
            write: Span::micros(50, 500),
            sync: Span::micros(50, 500),
            ..Settings::default().disk
        },
        ..Settings::default()
    }
}

fn run_pingpong(options: &Options, deliveries: u64, seed: u64) -> World {
    let plan = Arc::new(pingpong::plan(options.nodes, options.outstanding));
    let mut world = World::new(plan, &settings(Span::millis(1, 10)), seed);
    world.run_deliveries(deliveries);
    world
}

fn bench_pingpong(options: &Options) -> anyhow::Result<Report> {
    let start = Instant::now();
    let world = run_pingpong(options, options.deliveries, options.seed);
    let nanos = start.elapsed().as_nanos();
    let units = world.deliveries();
    ensure!(units == options.deliveries, "{units} deliveries instead of {}", options.deliveries);
    Ok(Report { units, nanos, checksum: world.fingerprint() })
}

fn bench_short(options: &Options) -> anyhow::Result<Report> {
    let deliveries = options.deliveries.min(1_000);
    let mut checksum = 0;
    let start = Instant::now();
    for run in 0..options.runs {
        let world = run_pingpong(options, deliveries, options.seed + run);
        ensure!(world.deliveries() == deliveries, "a short run ended early");
        checksum ^= world.fingerprint();
    }
    Ok(Report { units: options.runs, nanos: start.elapsed().as_nanos(), checksum })
}

fn bench_quorum(options: &Options) -> anyhow::Result<Report> {
    let start = Instant::now();
    let mut world = World::new(Arc::new(quorum::plan(options.appends)), &settings(Span::millis(1, 10)), options.seed);
    let (mut facts, mut limit, mut crashes) = (Vec::new(), Time::ZERO, 0);
    loop {
        limit = limit + Duration::from_millis(5);
        let progress = world.run_until(limit);
        facts.clear();
        world.take_facts(&mut facts);
        for fact in facts.iter().filter(|seen| seen.mark.kind == "bench.answered") {
            if fact.mark.number("count") < Some(options.appends) {
                crashes += 1;
                world.crash(ProcessId(1 + crashes % 2), Duration::from_millis(20));
            }
        }
        if progress == Progress::Idle && world.is_idle() {
            break;
        }
    }
    let nanos = start.elapsed().as_nanos();
    let wanted = (options.appends - 1) / quorum::FACT_EVERY;
    ensure!(u64::from(crashes) == wanted, "{crashes} crashes instead of {wanted}");
    let logs: Vec<_> = (0..3).map(|node| world.read_file(NodeId(node), quorum::LOG)).collect();
    let bytes = options.appends as usize * quorum::RECORD_BYTES;
    if logs.iter().any(|log| log != &logs[0]) || logs[0].as_ref().map(Vec::len) != Some(bytes) {
        bail!("the replicas' logs differ or are incomplete");
    }
    Ok(Report { units: options.appends, nanos, checksum: world.fingerprint() })
}

/// Measures the cost of one keyed choice for different ways to make it (decision record 0002).
fn bench_draws(options: &Options) {
    const DRAWS: u64 = 1_000_000;
    let draw = Draw::new(options.seed);
    let mut sum = 0u64;
    let mut time = |name: &str, mut one: Box<dyn FnMut(u64) -> u64>| {
        let start = Instant::now();
        for number in 0..DRAWS {
            sum = sum.wrapping_add(one(number));
        }
        println!("{name:<44} {:>7.1} ns", start.elapsed().as_nanos() as f64 / DRAWS as f64);
    };
    time("keyed hash of an identity", Box::new(move |number| draw.bits(Identity(number), Purpose::Latency)));
    let seed = options.seed;
    time(
        "new ChaCha8 stream for each choice",
        Box::new(move |number| stream(seed, StreamFor::Fault, number).next_u64()),
    );
    let mut one = stream(seed, StreamFor::Fault, 0);
    time("next word of one ChaCha8 stream (not keyed)", Box::new(move |_| one.next_u64()));
    assert!(sum != 0, "the draws are used");
}

/// Prints what an event costs as the nodes grow tenfold, or one actor's timers or open questions.
fn bench_growth(options: &Options) {
    const SIZES: [u32; 3] = [1_000, 10_000, 100_000];
    let row = |name: &str, plan: fn(u32) -> Plan| {
        let nanos = SIZES.map(|size| {
            let mut world = World::new(Arc::new(plan(size)), &settings(Span::millis(1, 10)), options.seed);
            let mut run = |events: u64| {
                let (start, before) = (Instant::now(), world.events());
                while world.events() < before + events {
                    world.run_until(world.now() + Duration::from_millis(1));
                }
                start.elapsed().as_nanos() / u128::from(world.events() - before)
            };
            // The start, and a first event for each node, timer or question.
            run(2 * u64::from(size));
            run(options.events).to_string()
        });
        println!("| {name} | {} |", nanos.join(" | "));
    };
    println!("| nanoseconds an event | {} |\n|---|--:|--:|--:|", SIZES.map(|size| size.to_string()).join(" | "));
    row("nodes", |size| pingpong::plan(size, 1));
    row("timers", |size| growth::plan(growth::Many::Timers, size));
    row("open questions", |size| growth::plan(growth::Many::Questions, size));
}

/// Prints what faults cost, as a table. Fails if all of them together exceed the limit.
fn bench_faults(options: &Options) -> ExitCode {
    let wanted = cost::Options { events: options.events, rounds: options.rounds, seed: options.seed };
    let rows = cost::measure(wanted, &mut |round| eprintln!("round {} of {}", round + 1, wanted.rounds));
    print!("{}", cost::table(&rows));
    let unmet = cost::unmet(&rows);
    if !unmet.is_empty() {
        eprintln!("bench-kernel: never fired, so measure for longer (--events): {}", unmet.join(", "));
        return ExitCode::from(2);
    }
    let ratio = rows.iter().filter(|row| row.name.starts_with("all")).map(cost::Row::ratio).fold(0.0, f64::max);
    let (held, limit) = (ratio <= cost::LIMIT, cost::LIMIT);
    println!(
        "all faults: {ratio:.2} times the quiet kernel, at most {limit}: {}",
        if held { "held" } else { "broken" }
    );
    if held { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn print_report(options: &Options, Report { units, nanos, checksum }: Report) {
    println!(
        r#"{{"program":"stormproof","workload":"{}","nodes":{},"outstanding":{},"units":{units},"nanos":{nanos},"checksum":"{checksum:016x}"}}"#,
        options.workload, options.nodes, options.outstanding
    );
}

fn run() -> anyhow::Result<ExitCode> {
    let options = options()?;
    match options.workload.as_str() {
        "pingpong" => print_report(&options, bench_pingpong(&options)?),
        "short" => print_report(&options, bench_short(&options)?),
        "quorum-log" => print_report(&options, bench_quorum(&options)?),
        "draws" => bench_draws(&options),
        "growth" => bench_growth(&options),
        "faults" => return Ok(bench_faults(&options)),
        other => bail!("unknown workload {other}\n{USAGE}"),
    }
    Ok(ExitCode::SUCCESS)
}

fn main() -> ExitCode {
    run().unwrap_or_else(|error| {
        eprintln!("bench-kernel: {error:#}");
        ExitCode::from(2)
    })
}
