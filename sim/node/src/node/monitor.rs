//! Turns a node's facts into its status, metrics and log lines.

use super::Cluster;
use super::damage::Damage;
use super::expiry::Expiry;
use super::folder::Status;
use super::obstacles::Obstacles;
use super::oracles::Oracles;
use super::series::{self, Series};
use super::warnings::{Dropped, Drops, Throttle};
use component::meaning::meaning_by_name;
use component::metrics::{self, Meter, Metric, Reading};
use contract::fact::Meaning;
use contract::{Fact, Observed};
use host::Problem;
use host::gateway::{Condition, Health};
use host::{FactSink, Node, Syncs};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Instant, SystemTime};

/// Begins the status of a node that waits for peers to confirm a restore.
pub(crate) const AWAITS: &str = "awaits=";

/// Collects what the processes of one node report. Shared by them, the supervisor and the metrics endpoint.
pub struct Monitor {
    /// The node's name.
    pub node: String,
    since: u64,
    state: Mutex<State>,
}

struct State {
    meter: Meter,
    /// The free bytes that a write needed, while the disk's reserve refuses writes.
    needed_bytes: Option<u64>,
    incarnation: u32,
    sample: Sample,
    drops: Drops,
    /// Of the gateways among the processes.
    engines: Vec<Health>,
    /// Of the node's certificate.
    expiry: Option<Expiry>,
    /// Whether the running peers have seen this start.
    announced: bool,
    /// Whether the node has yet to find out if known damage was repaired.
    is_rechecking: bool,
    /// Running peers whose disks do not fit this node's.
    refused: Vec<String>,
    /// Peers that have yet to confirm a restore.
    awaited: Vec<String>,
    /// Connections to these nodes keep failing.
    links: BTreeMap<String, Problem>,
}

/// The state of the host, taken several times a second.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sample {
    pub(crate) processes: Vec<ProcessSample>,
    /// Messages that wait to be sent to other nodes.
    pub(crate) unsent: usize,
    /// The counters of the network.
    pub(crate) network: Vec<(&'static str, u64)>,
}

/// The state of one process.
#[derive(Clone, Debug)]
pub(crate) struct ProcessSample {
    pub(crate) name: String,
    pub(crate) running: bool,
    pub(crate) waiting: usize,
    pub(crate) syncs: Syncs,
}

impl Monitor {
    pub(crate) fn new(node: &str, role: &metrics::Role) -> Monitor {
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs());
        let state = State {
            meter: Meter::new(role),
            needed_bytes: None,
            incarnation: 0,
            sample: Sample::default(),
            drops: Drops::default(),
            engines: Vec::new(),
            expiry: None,
            announced: false,
            is_rechecking: false,
            refused: Vec::new(),
            awaited: Vec::new(),
            links: BTreeMap::new(),
        };
        Monitor { node: node.to_owned(), since, state: Mutex::new(state) }
    }

    /// The processes start, perhaps again.
    pub(crate) fn begin(&self, incarnation: u32) {
        let mut state = self.lock();
        state.incarnation = incarnation;
        state.meter.restarted();
        state.needed_bytes = None;
        state.sample = Sample::default();
        state.drops = Drops::default();
        state.announced = false;
    }

    pub(crate) fn announced(&self) {
        self.lock().announced = true;
    }

    pub(crate) fn set_expiry(&self, expiry: Option<Expiry>) {
        self.lock().expiry = expiry;
    }

    pub(crate) fn set_rechecking(&self, is_rechecking: bool) {
        self.lock().is_rechecking = is_rechecking;
    }

    pub(crate) fn has_booted(&self) -> bool {
        self.lock().has_booted()
    }

    pub(crate) fn set_refused(&self, peers: Vec<String>) {
        self.lock().refused = peers;
    }

    pub(crate) fn set_link_problems(&self, links: BTreeMap<String, Problem>) {
        self.lock().links = links;
    }

    pub(crate) fn set_awaited(&self, peers: Vec<String>) {
        self.lock().awaited = peers;
    }

    /// The gateways that start now.
    pub(crate) fn follow(&self, engines: Vec<Health>) {
        self.lock().engines = engines;
    }

    /// Takes a sample of the host. `names` gives each process its name.
    pub(crate) fn sample(&self, node: &Node, names: impl Fn(contract::ProcessId) -> String) {
        let vitals = node.vitals().iter();
        let processes = vitals.map(|(&id, vitals)| ProcessSample {
            name: names(id),
            running: vitals.is_running(),
            waiting: vitals.waiting(),
            syncs: vitals.syncs(),
        });
        let sample = Sample { processes: processes.collect(), unsent: node.unsent(), network: node.stats().snapshot() };
        let dropped = self.lock().drops.due(&sample.network, Instant::now());
        for Dropped { count, cause } in dropped {
            tracing::warn!(node = self.node, count, "messages were dropped: {cause}");
        }
        self.lock().sample = sample;
    }

    /// The processes have ended.
    pub(crate) fn ended(&self) {
        self.lock().links.clear();
        for process in &mut self.lock().sample.processes {
            process.running = false;
        }
    }

    /// Whether all processes run, and report what they need to do their work.
    pub fn is_ready(&self) -> bool {
        self.lock().is_ready()
    }

    /// The node's current status.
    pub fn status(&self) -> Status {
        let state = self.lock();
        let gauges = state.meter.readings().filter_map(|(metric, reading)| match reading {
            // The column "ready" says what the node needs.
            Reading::Gauge(value) if !metric.is_needed() => Some(format!("{}={value}", short(metric))),
            _ => None,
        });
        let refused = state.refused.iter().map(|peer| format!("refuses={peer}"));
        let links = state.links.iter().map(|(peer, problem)| match problem {
            Problem::Unresolved => format!("unresolved={peer}"),
            Problem::Dropped => format!("unreachable={peer}"),
            Problem::Impostor => format!("impostor={peer}"),
            _ => format!("refused_by={peer}"),
        });
        let says = if state.awaited.is_empty() {
            gauges.chain(refused).chain(links).chain(state.engine_error()).collect::<Vec<_>>().join(" ")
        } else {
            format!("{AWAITS}{}", state.awaited.join(","))
        };
        Status {
            pid: std::process::id(),
            since: self.since,
            incarnation: state.incarnation,
            ready: state.is_ready(),
            says,
        }
    }

    pub(crate) fn expiry(&self) -> Option<Expiry> {
        self.lock().expiry
    }

    pub(crate) fn obstacles(&self, cluster: &Cluster, damage: &Damage) -> Obstacles {
        let unsaved = damage.unsaved();
        let state = self.lock();
        let records_max = cluster.setting("edge", "records_max");
        let mut obstacles = Obstacles::new(&state.meter, records_max, state.needed_bytes, state.links.clone());
        obstacles.unsaved_damage = unsaved;
        obstacles
    }

    /// All metrics.
    pub(crate) fn series(&self) -> Vec<Series> {
        let state = self.lock();
        let mut all = series::all(&state.meter, &state.sample, state.is_ready(), state.incarnation);
        all.extend(state.expiry.map(series::of_certificate));
        all.extend(series::of_engine(&state.conditions().collect::<Vec<_>>()));
        all
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A panic elsewhere leaves at worst a number that is too small.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn is_ready(&self) -> bool {
        self.has_booted()
            && self.announced
            && !self.is_rechecking
            && self.meter.is_ready()
            && self.engine_error().is_none()
    }

    fn has_booted(&self) -> bool {
        let processes = &self.sample.processes;
        !processes.is_empty() && processes.iter().all(|process| process.running)
    }

    fn conditions(&self) -> impl Iterator<Item = Condition> {
        self.engines.iter().filter_map(Health::condition)
    }

    /// Why the engine cannot be used.
    fn engine_error(&self) -> Option<String> {
        self.conditions().find_map(|condition| condition.trouble)
    }
}

/// The name of a metric without its component.
fn short(metric: &Metric) -> &'static str {
    metric.name.split_once('_').map_or(metric.name, |(_, rest)| rest)
}

/// Takes the facts of one process.
pub(crate) struct FactLogger {
    pub(crate) monitor: Arc<Monitor>,
    pub(crate) damage: Arc<Damage>,
    pub(crate) process: usize,
    /// The names of all processes of the cluster.
    pub(crate) names: Arc<[String]>,
    pub(crate) throttle: Throttle,
    pub(crate) oracles: Oracles,
}

impl FactSink for FactLogger {
    fn state(&mut self, observed: &Observed) {
        let process = &*self.names[self.process];
        let fact = &observed.mark;
        self.oracles.report(observed);
        self.damage.see(fact);
        let has_switched = self.monitor.lock().meter.see(fact);
        if matches!(&*fact.kind, "disk.full" | "disk.has_room") {
            self.monitor.lock().needed_bytes = fact.number("needed");
        }
        match &*fact.kind {
            "system.sent" => {
                let to = fact.number("to").and_then(|to| self.names.get(to as usize));
                let to = to.map_or("the client", |name| name);
                let message = fact.text("message");
                tracing::info!(target: "mark", process, to, "sent {}", message.unwrap_or_default());
            }
            "system.exit" => tracing::error!(target: "mark", process, "{fact}"),
            "system.disk_error" | "system.refused" | "system.unsendable" | "actor.decided" | "actor.refused" => {
                tracing::warn!(target: "mark", process, "{fact}");
            }
            "actor.ended" if fact.text("why").is_some_and(|why| why.starts_with("failed")) => {
                tracing::warn!(target: "mark", process, "{fact}");
            }
            "system.boot" => tracing::info!(target: "mark", process, "{fact}"),
            _ => self.log_by_meaning(fact, has_switched),
        }
    }
}

impl FactLogger {
    /// `has_switched` says that the fact turned a metric on or off, which is always worth a line.
    fn log_by_meaning(&mut self, fact: &Fact, has_switched: bool) {
        let process = &*self.names[self.process];
        let declared = fact.meaning();
        let classified_by = declared.is_none().then_some("name");
        match declared.unwrap_or_else(|| meaning_by_name(&fact.kind)) {
            Meaning::Damage => {
                tracing::error!(target: "mark", process, classified_by, "stored data is damaged: {fact}");
            }
            Meaning::TornWrite => {
                tracing::warn!(target: "mark", process, classified_by, "dropped an incomplete or damaged last write: {fact}");
            }
            Meaning::BackPressure if self.throttle.admits(&fact.kind, Instant::now()) => {
                tracing::warn!(target: "mark", process, classified_by, "requests are turned away: {fact}");
            }
            Meaning::Failure => tracing::warn!(target: "mark", process, classified_by, "{fact}"),
            Meaning::Notice => tracing::info!(target: "mark", process, classified_by, "{fact}"),
            _ if has_switched => tracing::info!(target: "mark", process, "{fact}"),
            _ => tracing::debug!(target: "mark", process, "{fact}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log_of(fact: &Fact) -> String {
        let monitor = Arc::new(Monitor::new("hotel-0", &metrics::Role { role: "hotel", metrics: &[] }));
        let damage = Arc::new(Damage::of("unused".as_ref(), crate::node::Store::of("hotel")));
        let mut logger = FactLogger {
            monitor,
            damage,
            process: 0,
            names: ["main".to_owned()].into(),
            throttle: Throttle::default(),
            oracles: Oracles::connect().unwrap(),
        };
        let file = tempfile::NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(file.reopen().unwrap()).finish();
        tracing::subscriber::with_default(subscriber, || logger.log_by_meaning(fact, false));
        std::fs::read_to_string(file.path()).unwrap()
    }

    #[test]
    fn a_declared_meaning_wins_and_a_guess_is_shown() {
        let guessed = log_of(&Fact::new("hotel.full"));
        assert!(guessed.contains("WARN") && guessed.contains(r#"classified_by="name""#), "{guessed}");
        assert_eq!(log_of(&Fact::new("hotel.full").with_meaning(Meaning::Ordinary)), "");
        let declared = log_of(&Fact::new("hotel.bad_checksum").with_meaning(Meaning::Damage));
        assert!(declared.contains("ERROR") && !declared.contains("classified_by"), "{declared}");
    }
}
