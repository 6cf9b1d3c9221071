//! Clients that write to each service, remember what was acknowledged, and read it back.

use super::services::{Fallible, SERVICES, SOURCES, Service, Write, Writer, read_all};
use super::site::eventually;
use client::Cluster;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

/// Writes to each service in one call of `Clients::write`.
const BATCH: usize = 20;
const PAUSE: Duration = Duration::from_millis(40);

struct Shared {
    cluster: Cluster,
    next: AtomicU32,
    acknowledged: Mutex<Vec<Write>>,
    last_errors: Mutex<BTreeMap<Service, String>>,
}

pub(super) struct Clients {
    shared: Arc<Shared>,
    writers: JoinSet<()>,
    runtime: Runtime,
}

impl Clients {
    pub(super) fn new(file: &Path) -> Clients {
        let (cluster, next) = (Cluster::read(file).unwrap(), AtomicU32::new(SOURCES));
        let shared = Arc::new(Shared { cluster, next, acknowledged: Mutex::default(), last_errors: Mutex::default() });
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        Clients { shared, writers: JoinSet::new(), runtime }
    }

    pub(super) fn acknowledged(&self) -> MutexGuard<'_, Vec<Write>> {
        self.shared.acknowledged.lock().unwrap()
    }

    /// Starts or stops the writers, and returns whether they ran.
    pub(super) fn set_load(&mut self, loaded: bool) -> bool {
        let ran = !self.writers.is_empty();
        if !loaded {
            self.runtime.block_on(self.writers.shutdown());
        } else if !ran {
            for service in SERVICES {
                self.writers.spawn_on(keep_writing(Arc::clone(&self.shared), service), self.runtime.handle());
            }
        }
        ran
    }

    /// Returns when every service has acknowledged some more writes.
    #[track_caller]
    pub(super) fn write(&mut self) {
        let before = self.acknowledged().len();
        let loaded = self.set_load(true);
        for service in SERVICES {
            eventually("writing", || {
                let count = self.acknowledged()[before..].iter().filter(|write| write.service == service).count();
                let errors = self.shared.last_errors.lock().unwrap();
                if count >= BATCH { Ok(()) } else { Err(format!("{count} to {service:?}; {errors:?}")) }
            });
        }
        self.set_load(loaded);
    }

    /// Hands one record in, as a new client that reads the cluster file `file`.
    pub(super) fn put_through(&self, file: &Path) {
        let cluster = Cluster::read(file).unwrap();
        let number = self.shared.next.fetch_add(1, Ordering::Relaxed);
        let put = async || Writer::new(&cluster).write(Service::Edge, number).await;
        let write = eventually("handing a record in", || self.runtime.block_on(put()));
        self.acknowledged().push(write);
    }

    pub(super) fn send_again(&self, number: u32) {
        let send = async || Writer::new(&self.shared.cluster).write(Service::Edge, number).await;
        eventually("sending again", || self.runtime.block_on(send()));
    }

    /// Checks that every acknowledged write is there once, and returns a summary.
    #[track_caller]
    pub(super) fn read_back(&self) -> String {
        let expected = self.acknowledged().clone();
        // Edges deliver later, and the intake after them.
        eventually("reading back", || compare(&expected, &self.runtime.block_on(read_all(&self.shared.cluster))?));
        format!("{} acknowledged writes read back", expected.len())
    }
}

fn compare(expected: &[Write], found: &[Write]) -> Fallible<()> {
    let mut seen = BTreeSet::new();
    if let Some(twice) = found.iter().find(|write| !seen.insert((write.service, write.number))) {
        return Err(format!("{twice:?} is there twice").into());
    }
    let in_graph = |write: &Write| write.service != Service::Edge || seen.contains(&(Service::Graph, write.number));
    let found = BTreeSet::from_iter(found);
    let lost = Vec::from_iter(expected.iter().filter(|write| !found.contains(write) || !in_graph(write)));
    let Some(first) = lost.first() else { return Ok(()) };
    let place = if found.contains(first) { "the graph" } else { "its service" };
    Err(format!("{} of {} writes are missing, first {first:?} in {place}", lost.len(), expected.len()).into())
}

async fn keep_writing(shared: Arc<Shared>, service: Service) {
    let mut writer = Writer::new(&shared.cluster);
    loop {
        match writer.write(service, shared.next.fetch_add(1, Ordering::Relaxed)).await {
            Ok(write) => shared.acknowledged.lock().unwrap().push(write),
            Err(error) => _ = shared.last_errors.lock().unwrap().insert(service, error.to_string()),
        }
        tokio::time::sleep(PAUSE).await;
    }
}

#[test]
fn lost_moved_and_repeated_writes_are_noticed() {
    let logged = Write { service: Service::Log, number: 1, position: 1 };
    let (moved, delivered) = (Write { position: 2, ..logged }, Write { service: Service::Edge, ..logged });
    assert!(compare(&[logged], &[logged, delivered]).is_ok());
    assert!([&[][..], &[moved], &[logged, moved]].iter().all(|found| compare(&[logged], found).is_err()));
    assert!(compare(&[delivered], &[delivered]).is_err(), "the intake has not brought it into the graph");
}
