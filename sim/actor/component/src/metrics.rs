//! Metrics: the numbers that operators watch. A component declares each once, and a host computes it from the facts of a
//! node's processes.
//!
//! ```
//! use component::metrics::{Meter, Metric, Reading, Role, count, last, switch};
//!
//! const BANK: Role = Role { role: "bank", metrics: &[
//!     count("bank_bookings", "amounts that were booked", &["bank.booked"]),
//!     last("bank_balance", "the balance after the last booking", &[("bank.booked", "balance")]),
//!     switch("bank_open", "whether it takes bookings", &["bank.opened"], &["bank.closed"]).needed(),
//! ] };
//!
//! let mut meter = Meter::new(&BANK);
//! assert!(!meter.is_ready());
//! meter.see(&contract::mark!("bank.opened"));
//! meter.see(&contract::mark!("bank.booked", balance = 70_u64));
//! assert!(meter.is_ready());
//! assert!(meter.readings().any(|(metric, reading)| metric.name == "bank_balance" && reading == Reading::Gauge(70)));
//! ```

use contract::{Fact, Value};

/// The metrics of one role.
#[derive(Clone, Copy)]
pub struct Role {
    /// The name of the role.
    pub role: &'static str,
    /// What is shown for each of its nodes.
    pub metrics: &'static [Metric],
}

/// A metric.
#[derive(Clone, Copy)]
pub struct Metric {
    /// Its name in Prometheus, which begins with the component's. Counters get the suffix `_total` there.
    pub name: &'static str,
    /// What it says, in a few words.
    pub about: &'static str,
    source: Source,
    needed: bool,
}

/// Kinds of facts, each with the field that is read.
type Fields = &'static [(&'static str, &'static str)];

/// A value that is computed from all facts; `None` if a fact does not change it.
pub type Level = Box<dyn FnMut(&Fact) -> Option<u64> + Send>;

#[derive(Clone, Copy)]
enum Source {
    Count(&'static [&'static str]),
    Last(Fields),
    Switch(&'static [&'static str], &'static [&'static str]),
    Spread(Fields, &'static [u64]),
    Level(fn() -> Level),
}

/// How many facts of these kinds there were.
pub const fn count(name: &'static str, about: &'static str, kinds: &'static [&'static str]) -> Metric {
    Metric { name, about, source: Source::Count(kinds), needed: false }
}

/// The latest value of a field: a number, or the length of a list.
pub const fn last(name: &'static str, about: &'static str, fields: Fields) -> Metric {
    Metric { name, about, source: Source::Last(fields), needed: false }
}

/// 1 after a fact of the kinds `on`, 0 at the start and after one of the kinds `off`.
pub const fn switch(
    name: &'static str,
    about: &'static str,
    on: &'static [&'static str],
    off: &'static [&'static str],
) -> Metric {
    Metric { name, about, source: Source::Switch(on, off), needed: false }
}

/// The distribution of a field over buckets with these upper bounds, in ascending order.
pub const fn spread(name: &'static str, about: &'static str, fields: Fields, bounds: &'static [u64]) -> Metric {
    Metric { name, about, source: Source::Spread(fields, bounds), needed: false }
}

/// A value that depends on more than the latest fact.
pub const fn level(name: &'static str, about: &'static str, make: fn() -> Level) -> Metric {
    Metric { name, about, source: Source::Level(make), needed: false }
}

impl Metric {
    /// The node is ready only while this is not 0.
    pub const fn needed(self) -> Metric {
        Metric { needed: true, ..self }
    }

    /// Whether the node needs it to be ready.
    pub const fn is_needed(&self) -> bool {
        self.needed
    }

    /// The kinds of facts that it reads; empty if a function reads them.
    pub fn kinds(&self) -> Vec<&'static str> {
        match self.source {
            Source::Count(kinds) => kinds.to_vec(),
            Source::Last(fields) | Source::Spread(fields, _) => fields.iter().map(|(kind, _)| *kind).collect(),
            Source::Switch(on, off) => [on, off].concat(),
            Source::Level(_) => Vec::new(),
        }
    }
}

/// The current value of a metric.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reading {
    /// It only grows.
    Counter(u64),
    /// It goes up and down.
    Gauge(u64),
    /// A distribution.
    Histogram {
        /// The upper bound of each bucket and how many values are in it; the last bucket takes the rest.
        buckets: Vec<(u64, u64)>,
        /// The sum of all values.
        sum: u64,
    },
}

/// Computes the metrics of one node.
pub struct Meter {
    all: Vec<(Metric, Reading, Option<Level>)>,
}

impl Meter {
    /// Nothing has happened yet.
    pub fn new(role: &Role) -> Meter {
        let start = |metric: &Metric| match metric.source {
            Source::Count(_) => (*metric, Reading::Counter(0), None),
            Source::Last(_) | Source::Switch(..) => (*metric, Reading::Gauge(0), None),
            Source::Level(make) => (*metric, Reading::Gauge(0), Some(make())),
            Source::Spread(_, bounds) => {
                let buckets = bounds.iter().chain([&u64::MAX]).map(|&bound| (bound, 0)).collect();
                (*metric, Reading::Histogram { buckets, sum: 0 }, None)
            }
        };
        Meter { all: role.metrics.iter().map(start).collect() }
    }

    /// Takes in the next fact. Returns whether it turned a switch, which is worth a line in the log.
    pub fn see(&mut self, fact: &Fact) -> bool {
        let mut turned = false;
        for (metric, reading, level) in &mut self.all {
            match (metric.source, reading) {
                (Source::Count(kinds), Reading::Counter(count)) => *count += u64::from(has(kinds, fact)),
                (Source::Last(fields), Reading::Gauge(value)) => *value = field(fields, fact).unwrap_or(*value),
                (Source::Switch(on, off), Reading::Gauge(value)) if has(on, fact) || has(off, fact) => {
                    let now = u64::from(has(on, fact));
                    turned |= std::mem::replace(value, now) != now;
                }
                (Source::Spread(fields, _), Reading::Histogram { buckets, sum }) => {
                    let Some(value) = field(fields, fact) else { continue };
                    *sum = sum.saturating_add(value);
                    if let Some((_, count)) = buckets.iter_mut().find(|(bound, _)| value <= *bound) {
                        *count += 1;
                    }
                }
                (Source::Level(_), Reading::Gauge(value)) => {
                    *value = level.as_mut().and_then(|level| level(fact)).unwrap_or(*value);
                }
                _ => {}
            }
        }
        turned
    }

    /// The processes of the node start again: what they said of their state no longer holds.
    pub fn restarted(&mut self) {
        for (metric, reading, level) in &mut self.all {
            if let Reading::Gauge(value) = reading {
                *value = 0;
            }
            if let Source::Level(make) = metric.source {
                *level = Some(make());
            }
        }
    }

    /// Whether every metric that the node needs is not 0.
    pub fn is_ready(&self) -> bool {
        self.all.iter().all(|(metric, reading, _)| !metric.needed || *reading != Reading::Gauge(0))
    }

    /// All metrics, in the order in which they were declared.
    pub fn readings(&self) -> impl Iterator<Item = (&Metric, Reading)> + '_ {
        self.all.iter().map(|(metric, reading, _)| (metric, reading.clone()))
    }
}

fn has(kinds: &[&str], fact: &Fact) -> bool {
    kinds.contains(&&*fact.kind)
}

/// The field's number, or the length of its list.
fn field(fields: Fields, fact: &Fact) -> Option<u64> {
    let (_, name) = fields.iter().find(|(kind, _)| *kind == fact.kind)?;
    match fact.get(name)? {
        Value::Number(number) => Some(*number),
        Value::List(values) => Some(values.len() as u64),
        Value::Flag(flag) => Some(u64::from(*flag)),
        Value::Negative(_) | Value::Text(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::mark;

    const ROLE: Role = Role {
        role: "test",
        metrics: &[
            count("all", "", &["a", "b"]),
            last("size", "", &[("a", "ids")]),
            spread("sizes", "", &[("a", "ids")], &[1, 2]),
            switch("on", "", &["a"], &["b"]).needed(),
            level("sum", "", || {
                let mut sum = 0;
                Box::new(move |fact| {
                    sum += fact.number("n")?;
                    Some(sum)
                })
            }),
        ],
    };

    fn shown(meter: &Meter) -> Vec<Reading> {
        meter.readings().map(|(_, reading)| reading).collect()
    }

    #[test]
    fn each_kind_of_metric_follows_its_facts() {
        let mut meter = Meter::new(&ROLE);
        let turned =
            [mark!("a", ids = vec![7_u64, 8]), mark!("a", ids = vec![1_u64; 9], n = 3_u64), mark!("c", n = 4_u64)]
                .map(|fact| meter.see(&fact));
        assert_eq!(turned, [true, false, false]);
        assert!(meter.is_ready());
        let buckets = vec![(1, 0), (2, 1), (u64::MAX, 1)];
        let sizes = Reading::Histogram { buckets, sum: 11 };
        let gauge = Reading::Gauge;
        assert_eq!(shown(&meter), [Reading::Counter(2), gauge(9), sizes.clone(), gauge(1), gauge(7)]);
        assert!(meter.see(&mark!("b")) && !meter.is_ready());
        meter.see(&mark!("a"));
        meter.restarted();
        assert_eq!(shown(&meter), [Reading::Counter(4), gauge(0), sizes, gauge(0), gauge(0)]);
        meter.see(&mark!("c", n = 1_u64));
        assert_eq!(shown(&meter)[4], gauge(1), "a level starts over");
    }
}
