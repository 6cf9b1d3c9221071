//! The gateway's background work: it probes etcd, reports its health, and compacts it if nobody else does.

use super::compactor::Compactor;
use super::feed::Feed;
use super::operations::Service;
use super::options::Options;
use super::progress::Pacer;
use super::space::Space;
use host::gateway::Health;
use host::gateway::etcd::{Compare, Etcd, EtcdError, Relation, Step, Target, Transaction};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The name of the check in [`Health`].
pub const CHECK: &str = "etcd";
/// The pause between two probes.
const PAUSE: Duration = Duration::from_secs(1);

pub struct Monitor {
    etcd: Arc<Etcd>,
    space: Space,
    feed: Feed,
    health: Health,
    compactor: Option<Compactor>,
    pacer: Pacer,
    /// The store's revision at the last probe.
    revision: u64,
}

impl Monitor {
    pub fn new(etcd: Arc<Etcd>, space: Space, feed: Feed, health: Health, options: &Options) -> Monitor {
        let compactor = Compactor::new(Arc::clone(&etcd), space.clone(), health.clone(), options);
        let compactor = options.compacts.then_some(compactor);
        Monitor { etcd, space, feed, health, compactor, pacer: Pacer::default(), revision: 0 }
    }

    /// Runs for as long as the service has workers.
    pub fn run(mut self, service: &Weak<Service>) {
        while service.strong_count() > 0 {
            // The next probe reports a lasting failure, and the next round repeats what was left undone.
            let _ = self.round();
            std::thread::sleep(PAUSE);
        }
    }

    fn round(&mut self) -> Result<(), EtcdError> {
        let seen = self.feed.seen();
        let probed = self.etcd.probe(&probe(&self.space));
        self.health.report(CHECK, &probed);
        let revision = probed.map_err(EtcdError::Unavailable)?.revision;
        let before = std::mem::replace(&mut self.revision, revision);
        if revision < seen {
            self.health.advise(
                "etcd's revision went back, so fencing tokens repeat and watchers miss changes: restore with \
                 `etcdutl snapshot restore --bump-revision N --mark-compacted`",
            );
            self.feed.start_over();
        } else {
            self.advance_feed(before)?;
        }
        let status = self.etcd.status();
        if let Some(advice) = status.as_ref().ok().and_then(|status| status.advice()) {
            self.health.advise(advice);
        }
        self.compactor.as_mut().map_or(Ok(()), |compactor| compactor.tend(status, revision, Instant::now()))
    }

    /// Writes the progress key if clients need the feed to reach `revision`.
    fn advance_feed(&mut self, revision: u64) -> Result<(), EtcdError> {
        let demand = self.feed.take_demand();
        if self.pacer.is_due(demand, revision) {
            // One write serves all gateways of the cluster.
            let target = Target::Modified(demand.seen + 1);
            let compare = vec![Compare { key: self.space.progress(), target, relation: Relation::Less }];
            self.etcd.transact(&Transaction { compare, then: vec![touch(&self.space)], otherwise: Vec::new() })?;
        }
        Ok(())
    }
}

/// A transaction that changes nothing. It still needs a quorum, rights and space, because etcd checks those for both
/// branches.
pub fn probe(space: &Space) -> Transaction {
    let never = Compare { key: space.progress(), target: Target::Version(0), relation: Relation::Less };
    let then = vec![touch(space), Step::Range { keys: space.all(), limit: 1 }];
    Transaction { compare: vec![never], then, otherwise: Vec::new() }
}

fn touch(space: &Space) -> Step {
    Step::Put { key: space.progress(), value: Vec::new(), lease: 0 }
}
