//! Compaction as a last resort.
//!
//! By default etcd keeps all history, and refuses writes once that fills its quota. But a compaction applies to every
//! program that uses the server, and no client can ask what retention its operator has chosen. So the gateway compacts
//! only while half of the quota is in use and nobody else compacts, and then drops only the older half of the history.
//! If the server has keys of other users, the URL must allow it.

use super::options::Options;
use super::space::Space;
use host::gateway::Health;
use host::gateway::etcd::{Compare, Etcd, EtcdError, Keys, Read, Relation, Status, Step, Target, Transaction};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// etcd's default `--quota-backend-bytes`.
const QUOTA_BYTES: u64 = 2 << 30;
/// How long a compaction by somebody else stops ours. etcd's own compactor runs at least hourly, Kubernetes' every five
/// minutes.
const DEFER: Duration = Duration::from_secs(2 * 3_600);
/// Revisions younger than this are kept: a client's retry is answered from the state before its transaction.
const KEEP: Duration = Duration::from_secs(10);
/// The remedy of all advice here.
const REMEDY: &str = "start etcd with --auto-compaction-retention=1h, and add `compact=false` to the URL";

pub struct Compactor {
    etcd: Arc<Etcd>,
    space: Space,
    health: Health,
    quota_bytes: Option<u64>,
    compacts_shared: bool,
    /// Whether etcd has said that this user may compact, or that it may not.
    knows_rights: bool,
    history: History,
}

/// Samples of etcd's history.
#[derive(Default)]
struct History {
    /// The first revision that can be read; 0 if nothing was compacted.
    floor: u64,
    /// When a compaction by somebody else was last noticed.
    foreign: Option<Instant>,
    /// The store's revisions during the last [`KEEP`], and the one before.
    recent: VecDeque<Sample>,
}

struct Sample {
    at: Instant,
    revision: u64,
}

impl Compactor {
    pub fn new(etcd: Arc<Etcd>, space: Space, health: Health, options: &Options) -> Compactor {
        let &Options { quota_bytes, compacts_shared, .. } = options;
        Compactor {
            etcd,
            space,
            health,
            quota_bytes,
            compacts_shared,
            knows_rights: false,
            history: History::default(),
        }
    }

    /// Compacts if it is due. The store has reached `revision` by `now`.
    pub fn tend(&mut self, status: Result<Status, EtcdError>, revision: u64, now: Instant) -> Result<(), EtcdError> {
        self.history.record(revision, now);
        self.follow_floor(now)?;
        if self.history.defers(now) {
            return Ok(());
        }
        let tended = status.and_then(|status| self.free_space(&status, now));
        if let Err(EtcdError::Invalid(why)) = &tended {
            self.health.advise(format!("etcd fills up unless somebody compacts it, and {why}: {REMEDY}"));
        }
        tended
    }

    /// Notices compactions, and whose they are.
    fn follow_floor(&mut self, now: Instant) -> Result<(), EtcdError> {
        let key = self.space.compacted();
        let read = |revision| Read { keys: Keys::one(key.clone()), revision, limit: 1, linearizable: true };
        match self.etcd.range(&read(self.history.floor.max(1))) {
            Err(EtcdError::Compacted(_)) => {}
            other => return other.map(drop),
        }
        let floor = self.etcd.floor_by(&key)?;
        let row = self.etcd.range(&read(0))?.rows.pop();
        let ours = row.and_then(|row| row.value.try_into().ok()).map_or(0, u64::from_be_bytes);
        self.history.compacted(floor, ours, now);
        Ok(())
    }

    /// Whether etcd has keys outside our space. Fails if this user may not read them.
    fn is_shared(&self) -> Result<bool, EtcdError> {
        let ours = self.space.all();
        // As the end of a range, a zero byte stands for all further keys.
        let before = Keys { first: vec![0], end: Some(ours.first) };
        let after = Keys { first: ours.end.unwrap_or_default(), end: Some(vec![0]) };
        for keys in [before, after] {
            if !self.etcd.range(&Read { keys, revision: 0, limit: 1, linearizable: true })?.rows.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn free_space(&mut self, status: &Status, now: Instant) -> Result<(), EtcdError> {
        if !self.knows_rights {
            // No store reaches this revision, so the call only tests the right, long before it is needed.
            let tested = self.etcd.compact(u64::MAX);
            self.knows_rights = !matches!(tested, Err(EtcdError::Unavailable(_)));
            tested.or_else(|error| if error == EtcdError::Future { Ok(()) } else { Err(error) })?;
        }
        let quota_bytes = self.quota_bytes.or(status.quota_bytes).unwrap_or(QUOTA_BYTES);
        let Some(target) = self.history.target(now).filter(|_| status.used_bytes > quota_bytes / 2) else {
            return Ok(());
        };
        if !self.compacts_shared && self.is_shared()? {
            self.health.advise(format!(
                "etcd uses more than half of {quota_bytes} bytes and nobody compacts it: {REMEDY}; \
                 or add `compact=true` to drop the history of its other users too"
            ));
            return Ok(());
        }
        // Recorded first, so that no gateway takes this compaction for somebody else's.
        let (key, value) = (self.space.compacted(), target.to_be_bytes().to_vec());
        let further = Compare { key: key.clone(), target: Target::Value(value.clone()), relation: Relation::Greater };
        let otherwise = vec![Step::Put { key, value, lease: 0 }];
        self.etcd.transact(&Transaction { compare: vec![further], then: Vec::new(), otherwise })?;
        self.etcd.compact(target)?;
        self.health.advise(format!(
            "etcd uses more than half of {quota_bytes} bytes and nobody compacts it, so the gateway does: {REMEDY}; \
             or add `quota=BYTES` if its quota is higher"
        ));
        Ok(())
    }
}

impl History {
    fn record(&mut self, revision: u64, now: Instant) {
        if self.recent.back().is_some_and(|last| revision < last.revision) {
            // etcd was restored from a backup.
            *self = History::default();
        }
        self.recent.push_back(Sample { at: now, revision });
        while self.recent.get(1).is_some_and(|next| now - next.at >= KEEP) {
            self.recent.pop_front();
        }
    }

    /// The floor has moved. No gateway has compacted further than `ours`.
    fn compacted(&mut self, floor: u64, ours: u64, now: Instant) {
        self.floor = floor;
        if floor > ours {
            self.foreign = Some(now);
        }
    }

    fn defers(&self, now: Instant) -> bool {
        self.foreign.is_some_and(|noticed| now - noticed < DEFER)
    }

    /// Where to compact if space is short; `None` if that would drop nothing.
    fn target(&self, now: Instant) -> Option<u64> {
        let settled = self.recent.front().filter(|oldest| now - oldest.at >= KEEP)?.revision;
        let middle = self.floor.midpoint(self.recent.back()?.revision);
        // One revision is the record of the last compaction, which is no reason for another.
        Some(middle.min(settled)).filter(|&target| target > self.floor + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_older_half_is_dropped_but_nothing_recent() {
        let (mut history, start) = (History::default(), Instant::now());
        let mut target = |seconds, revision| {
            let now = start + Duration::from_secs(seconds);
            history.record(revision, now);
            history.target(now)
        };
        assert_eq!(target(0, 100), None, "the age of these revisions is unknown");
        assert_eq!(target(9, 900), None);
        assert_eq!(target(10, 1_000), Some(100));
        assert_eq!(target(20, 1_200), Some(600));
        assert_eq!(target(21, 50), None, "a restored store has another history");
    }

    #[test]
    fn somebody_elses_compactions_stop_ours_for_as_long_as_they_go_on() {
        let (mut history, start) = (History::default(), Instant::now());
        let hours = |count: u64| start + Duration::from_secs(count * 3_600);
        history.compacted(50, 50, start);
        assert!(!history.defers(start), "it was a gateway's");
        history.compacted(60, 50, start);
        assert!(history.defers(hours(1)));
        history.compacted(70, 50, hours(1));
        assert!(history.defers(hours(2)) && !history.defers(hours(3)));
    }
}
