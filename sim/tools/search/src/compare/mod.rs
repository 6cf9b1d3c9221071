//! What clients see of a run, computed from its facts alone, so that it means the same in the simulator and for real.

pub mod worlds;

use contract::fact::Meaning;
use contract::history::{COMPLETE, INVOKE};
use contract::{Fact, Observed, Time};
use explain::difference::rounded;
use serde::Serialize;
use std::collections::BTreeMap;

/// The script of the page.
pub const PAGE: &str = include_str!("page.js");
/// A fact that declares no meaning counts as a retry if a word of its kind begins with one of these.
const RETRY_STEMS: [&str; 6] = ["repeated", "duplicate", "retry", "retried", "retries", "retransmi"];
/// Fewer values than this, or a smaller factor between two worlds, are taken for chance.
const ENOUGH: u64 = 20;
const FACTOR: f64 = 2.0;

/// A distribution of times, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Times {
    /// How many times were measured.
    pub count: u64,
    /// Their median.
    pub median: u64,
    /// Their 99th percentile.
    pub p99: u64,
    /// The longest of them.
    pub longest: u64,
}

/// The numbers of one run.
#[derive(Debug, Serialize)]
pub struct Measured {
    /// From the start of an operation to its end, by action.
    pub latencies: BTreeMap<String, Times>,
    /// From the end of a fault until all operations that were open then have ended, by kind. Only faults that left one open.
    pub recoveries: BTreeMap<String, Times>,
    /// How often actors noticed a retry, by fact.
    pub retries: BTreeMap<String, u64>,
    /// Operations that failed, or whose client gave up.
    pub unsuccessful: u64,
}

/// An operation of a client that has ended.
struct Operation<'a> {
    action: &'a str,
    began: Time,
    ended: Time,
}

fn is_retry(fact: &Fact) -> bool {
    if let Some(meaning) = fact.meaning() {
        return meaning == Meaning::Retry;
    }
    let mut words = fact.kind.split(|c: char| !c.is_alphanumeric());
    words.any(|word| word == "again" || RETRY_STEMS.iter().any(|stem| word.starts_with(stem)))
}

/// The value that `percent` of the sorted values do not exceed.
fn percentile(sorted: &[u64], percent: usize) -> u64 {
    sorted.get((sorted.len() * percent).div_ceil(100).saturating_sub(1)).copied().unwrap_or(0)
}

impl Measured {
    /// Measures facts, which are in order of time. `fault_ends` has the kind of each fault, and when it ended.
    pub fn of(facts: &[Observed], fault_ends: &[(&str, Time)]) -> Measured {
        let mut invocations = BTreeMap::new();
        let mut operations = Vec::new();
        let mut retries = BTreeMap::new();
        let mut unsuccessful = 0;
        for seen in facts {
            let fact = &seen.mark;
            let key = (seen.process, fact.number("id"));
            if fact.kind == INVOKE {
                invocations.insert(key, seen);
            } else if fact.kind == COMPLETE {
                if let Some(invocation) = invocations.remove(&key) {
                    let action = invocation.mark.text("action").unwrap_or_default();
                    operations.push(Operation { action, began: invocation.at, ended: seen.at });
                }
                unsuccessful += u64::from(fact.text("outcome") != Some("ok"));
            } else if is_retry(fact) {
                *retries.entry(fact.kind.to_string()).or_default() += 1;
            }
        }
        let latencies = grouped(operations.iter().map(|it| (it.action, it.ended.0 - it.began.0)));
        // An action that occurs once, such as a final scan, may be open for most of the run.
        operations.retain(|operation| latencies[operation.action].count > 1);
        let mut recoveries = Vec::new();
        for &(kind, end) in fault_ends {
            if let Some(last_open) = operations.iter().rfind(|it| (it.began..it.ended).contains(&end)) {
                recoveries.push((kind, contract::time::nanos(last_open.ended.since(end))));
            }
        }
        Measured { recoveries: grouped(recoveries.into_iter()), latencies, retries, unsuccessful }
    }

    /// Where this model of the `real` run is off, a sentence each.
    pub fn differences(&self, real: &Measured) -> Vec<String> {
        let is_off = |a: u64, b: u64| a.max(b) as f64 > FACTOR * a.min(b) as f64;
        let mut found = Vec::new();
        for (what, ours, theirs) in
            [("latency of", &self.latencies, &real.latencies), ("recovery from", &self.recoveries, &real.recoveries)]
        {
            for (name, ours, theirs) in ours.iter().filter_map(|(name, ours)| Some((name, ours, theirs.get(name)?))) {
                for (which, a, b, needs) in
                    [("median", ours.median, theirs.median, ENOUGH), ("99 %", ours.p99, theirs.p99, 50 * ENOUGH)]
                {
                    if ours.count.min(theirs.count) >= needs && is_off(a, b) {
                        found.push(format!("{what} {name}, {which}: {} simulated, {} real", rounded(a), rounded(b)));
                    }
                }
            }
        }
        let retries = |run: &Measured| run.retries.values().sum::<u64>();
        for (what, a, b) in [
            ("retries", retries(self), retries(real)),
            ("unsuccessful operations", self.unsuccessful, real.unsuccessful),
        ] {
            if a.max(b) >= ENOUGH && is_off(a, b) {
                found.push(format!("{what}: {a} simulated, {b} real"));
            }
        }
        found
    }
}

fn grouped<'a>(values: impl Iterator<Item = (&'a str, u64)>) -> BTreeMap<String, Times> {
    let mut groups: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for (name, value) in values {
        groups.entry(name).or_default().push(value);
    }
    let summary = |(name, mut values): (&str, Vec<u64>)| {
        values.sort_unstable();
        let [median, p99, longest] = [50, 99, 100].map(|percent| percentile(&values, percent));
        (name.to_owned(), Times { count: values.len() as u64, median, p99, longest })
    };
    groups.into_iter().map(summary).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::{ProcessId, mark};

    /// An operation begins every 1,000 ns.
    fn run(operations: u64, takes: u64) -> Measured {
        let seen = |at, fact| Observed { at: Time(at), process: ProcessId(0), incarnation: 1, event: 0, mark: fact };
        let operation = |id: u64| {
            let end = seen(id * 1_000 + takes, mark!("history.complete", id = id, outcome = "ok"));
            [seen(id * 1_000, mark!("history.invoke", id = id, action = "put")), end]
        };
        let mut facts: Vec<_> = (0..operations).flat_map(operation).collect();
        facts.push(seen(u64::MAX, mark!("store.asked_again")));
        Measured::of(&facts, &[("pause", Time(2_030)), ("loss", Time(2_990))])
    }

    #[test]
    fn a_recovery_ends_with_the_last_operation_that_was_open() {
        let run = run(30, 100);
        assert_eq!(run.latencies["put"], Times { count: 30, median: 100, p99: 100, longest: 100 });
        assert_eq!((run.recoveries["pause"].median, run.recoveries.get("loss")), (70, None));
        assert_eq!(run.retries["store.asked_again"], 1);
    }

    #[test]
    fn a_declared_meaning_overrides_the_words_of_a_kind() {
        assert!(is_retry(&mark!("shop.order_retried")));
        assert!(!is_retry(&mark!("shop.retrieved")));
        assert!(!is_retry(&mark!("poll.voted_against")));
        assert!(!is_retry(&mark!("shop.bought_again").with_meaning(Meaning::Ordinary)));
        assert!(is_retry(&mark!("shop.resent").with_meaning(Meaning::Retry)));
    }

    #[test]
    fn only_large_differences_between_enough_values_are_named() {
        assert_eq!(run(30, 100).differences(&run(30, 300)), ["latency of put, median: 100 ns simulated, 300 ns real"]);
        assert!(run(30, 100).differences(&run(30, 190)).is_empty());
        assert!(run(5, 100).differences(&run(5, 300)).is_empty());
    }
}
