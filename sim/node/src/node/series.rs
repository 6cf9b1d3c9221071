//! The metrics of a node at one moment, in a form from which every export is made.

use super::expiry::Expiry;
use super::monitor::Sample;
use component::metrics::{Meter, Reading};
use host::gateway::Condition;

/// One metric.
pub(crate) struct Series {
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    /// Its values, each with its labels. All are of one kind, and there is at least one.
    pub(crate) points: Vec<(Vec<(&'static str, String)>, Point)>,
}

/// One value.
pub(crate) enum Point {
    Counter(u64),
    Gauge(u64),
    /// The sum, and each bucket's upper bound and own count. The last bound is infinite.
    Histogram {
        sum: f64,
        buckets: Vec<(f64, u64)>,
    },
}

/// The metrics that the component declares, and those that the host measures for every component.
pub(crate) fn all(meter: &Meter, sample: &Sample, ready: bool, starts: u32) -> Vec<Series> {
    let declared = meter.readings().map(|(metric, reading)| single(metric.name, metric.about, point(reading)));
    let mut waiting = Vec::new();
    let mut syncs = Vec::new();
    for process in &sample.processes {
        let labels = vec![("process", process.name.clone())];
        waiting.push((labels.clone(), Point::Gauge(process.waiting as u64)));
        syncs.push((labels, Point::Histogram { sum: process.syncs.total, buckets: process.syncs.buckets.clone() }));
    }
    let events = sample.network.iter().map(|&(kind, count)| (vec![("kind", kind.to_owned())], Point::Counter(count)));
    let about = "what happened on the network, by kind; end_* says why connections ended";
    let measured = [
        single("host_ready", "whether the node can do its work", Point::Gauge(ready.into())),
        single("host_incarnation", "how often the node was started, ever", Point::Gauge(starts.into())),
        Series { name: "host_mailbox", about: "messages that wait to be handled", points: waiting },
        Series { name: "host_fsync_seconds", about: "how long the disk takes to sync", points: syncs },
        single("net_queue", "messages that wait to be sent to other nodes", Point::Gauge(sample.unsent as u64)),
        Series { name: "net_events", about, points: events.collect() },
    ];
    declared.chain(measured).filter(|series| !series.points.is_empty()).collect()
}

/// The metrics of the engine behind a node's gateways; nothing if it has none.
pub(crate) fn of_engine(conditions: &[Condition]) -> Vec<Series> {
    let Some(warnings) = conditions.iter().map(|it| it.warnings as u64).max() else { return Vec::new() };
    let is_up = conditions.iter().all(|it| it.trouble.is_none());
    let failures = conditions.iter().map(|it| it.failures).sum();
    vec![
        single("engine_up", "whether the outside service answers and accepts requests", Point::Gauge(is_up.into())),
        single("engine_failures", "requests and checks that the outside service failed", Point::Counter(failures)),
        single("engine_warnings", "settings of the outside service to change; see the log", Point::Gauge(warnings)),
    ]
}

pub(crate) fn of_certificate(expiry: Expiry) -> Series {
    let about = "how long the node's certificate is still valid";
    single("host_certificate_left_seconds", about, Point::Gauge(expiry.seconds_left()))
}

fn single(name: &'static str, about: &'static str, point: Point) -> Series {
    Series { name, about, points: vec![(Vec::new(), point)] }
}

fn point(reading: Reading) -> Point {
    match reading {
        Reading::Counter(count) => Point::Counter(count),
        Reading::Gauge(value) => Point::Gauge(value),
        Reading::Histogram { buckets, sum } => {
            let bound = |bound: u64| if bound == u64::MAX { f64::INFINITY } else { bound as f64 };
            let buckets = buckets.into_iter().map(|(most, count)| (bound(most), count)).collect();
            Point::Histogram { sum: sum as f64, buckets }
        }
    }
}
