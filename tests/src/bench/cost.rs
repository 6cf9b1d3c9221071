//! Measures what faults cost the kernel: the time per event with each fault kind alone and with all of them, relative
//! to the quiet kernel. All kinds are also measured on a workload that only sends messages. Its events are the
//! cheapest, so overhead weighs most there.
//!
//! Each measurement comes right after a quiet one with the same seed, and ratios are taken pair by pair, so a slowdown
//! of the machine affects both. Only the thread's own CPU time counts.

use super::steady;
use contract::Duration;
use contract::plan::Plan;
use kernel::{FaultCount, FaultKind, FaultSpec, FaultVariant};
use rustix::time::{ClockId, clock_gettime};
use std::fmt::Write;
use std::sync::Arc;

/// With all faults, an event may take at most this many times as long as in the quiet kernel.
pub const LIMIT: f64 = 2.0;

/// The parameters of a measurement.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Events per measurement.
    pub events: u64,
    /// Measurements per row.
    pub rounds: u64,
    /// The seed of the first round. Each further round uses the next one.
    pub seed: u64,
}

/// The results for one fault kind, or for all together.
#[derive(Clone, Debug)]
pub struct Row {
    /// The name of the kind or variant, or `all`.
    pub name: &'static str,
    /// How often faults were requested and fired, over all rounds.
    pub count: FaultCount,
    /// Nanoseconds per event in each round.
    pub nanos: Vec<f64>,
    /// The same for the quiet kernel, measured right before.
    pub quiet: Vec<f64>,
}

/// The faults of one row. Only the first kind is counted, unless the row has all of them.
struct Case {
    name: &'static str,
    kinds: Vec<FaultKind>,
    faults: Vec<FaultSpec>,
    plan: Arc<Plan>,
}

fn cases() -> Vec<Case> {
    let (disks, messages) = (steady::plan(true), steady::plan(false));
    let case = |name, kinds: Vec<FaultKind>, plan: &Arc<Plan>| Case {
        name,
        faults: steady::faults(&kinds),
        kinds,
        plan: Arc::clone(plan),
    };
    let alone = |kind: FaultKind| match kind {
        // A lost write shows only after a power loss.
        FaultKind::PhantomWrite => case("phantom_write+power", vec![kind, FaultKind::PowerLoss], &disks),
        _ => case(kind.name(), vec![kind], &disks),
    };
    let mut cases: Vec<Case> = steady::kinds().into_iter().map(alone).collect();
    for &variant in FaultVariant::ALL.iter().filter(|variant| steady::kinds().contains(&variant.kind())) {
        if matches!(variant, FaultVariant::DnsFailure | FaultVariant::Child) {
            continue; // Actors look no names up, and start no processes.
        }
        let mut case = Case { name: variant.name(), ..alone(variant.kind()) };
        case.faults[0].fault_mut().expect("it is no action").variant = Some(variant);
        cases.push(case);
    }
    cases.push(case("all", steady::kinds(), &disks));
    cases.push(case("all, no disk", steady::kinds(), &messages));
    cases
}

/// Measures every kind and variant alone, then all kinds together. Calls `progress` after each round.
pub fn measure(options: Options, progress: &mut dyn FnMut(u64)) -> Vec<Row> {
    let cases = cases();
    let empty = |name| Row { name, count: FaultCount::default(), nanos: Vec::new(), quiet: Vec::new() };
    let mut rows: Vec<Row> = cases.iter().map(|case| empty(case.name)).collect();
    for round in 0..options.rounds {
        let seed = options.seed + round;
        for (row, case) in rows.iter_mut().zip(&cases) {
            row.quiet.push(run(&case.plan, &[], seed, options.events).0);
            let (nanos, counts) = run(&case.plan, &case.faults, seed, options.events);
            row.nanos.push(nanos);
            let of_row = |kind: FaultKind| kind == case.kinds[0] || case.kinds.len() == steady::kinds().len();
            for (_, count) in counts.iter().filter(|(kind, _)| of_row(*kind)) {
                row.count.asked += count.asked;
                row.count.fired += count.fired;
            }
        }
        progress(round);
    }
    rows
}

/// The rows whose fault never fired. Their figures say nothing about its cost.
pub fn unmet(rows: &[Row]) -> Vec<&'static str> {
    rows.iter().filter(|row| row.count.fired == 0).map(|row| row.name).collect()
}

/// Runs one measurement and returns its nanoseconds per event.
fn run(plan: &Arc<Plan>, faults: &[FaultSpec], seed: u64, events: u64) -> (f64, Vec<(FaultKind, FaultCount)>) {
    let mut world = steady::world(plan, faults.to_vec(), seed);
    let mut facts = Vec::new();
    let start = busy();
    while world.events() < events {
        world.run_until(world.now() + Duration::from_secs(1));
        facts.clear();
        world.take_facts(&mut facts);
    }
    let nanos = (busy() - start) as f64 / world.events() as f64;
    (nanos, world.fault_counts())
}

/// The CPU time of this thread, in nanoseconds.
fn busy() -> i64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec * 1_000_000_000 + time.tv_nsec
}

impl Row {
    /// The ratios to the quiet kernel's time, one per round, in ascending order.
    pub fn ratios(&self) -> Vec<f64> {
        let mut ratios: Vec<f64> = self.nanos.iter().zip(&self.quiet).map(|(nanos, quiet)| nanos / quiet).collect();
        ratios.sort_by(f64::total_cmp);
        ratios
    }

    /// The median of the ratios.
    pub fn ratio(&self) -> f64 {
        median(&self.ratios())
    }
}

/// The median of ascending numbers. Of two middle ones, the upper.
fn median(ascending: &[f64]) -> f64 {
    ascending[ascending.len() / 2]
}

fn median_of(numbers: &[f64]) -> f64 {
    let mut numbers = numbers.to_vec();
    numbers.sort_by(f64::total_cmp);
    median(&numbers)
}

/// Formats the table: for each row its time, that of the quiet kernel on the same workload, and the ratio.
pub fn table(rows: &[Row]) -> String {
    let mut text = format!(
        "{:<20} {:>7} {:>9} {:>9} {:>9}  x quiet  (min .. max)\n",
        "fault", "asked", "fired", "ns/event", "quiet"
    );
    for row in rows {
        let ratios = row.ratios();
        let (nanos, quiet) = (median_of(&row.nanos), median_of(&row.quiet));
        let (least, most) = (ratios[0], ratios[ratios.len() - 1]);
        let (name, FaultCount { asked, fired }) = (row.name, row.count);
        let ratio = row.ratio();
        let _ = writeln!(
            text,
            "{name:<20} {asked:>7} {fired:>9} {nanos:>9.1} {quiet:>9.1}  {ratio:>7.2}  ({least:.2} .. {most:.2})"
        );
    }
    text
}
