//! When the gateway writes its progress key.
//!
//! Only our own changes advance the feed. Without one, the revisions of other programs would leave it and its watchers
//! behind, until a compaction overtakes them. But the other program may be a cluster like ours, which reacts to our write
//! with its own. So the gateway writes only for a client, and seldom while the store is nearly idle.

/// A watcher this far behind asks for the newest revision, which every compaction keeps.
const HARMLESS_LAG: u64 = 1;
/// A lag of this many revisions is real traffic, and is always made up.
const BUSY_LAG: u64 = 32;
/// A smaller lag is made up once in this many rounds, after a burst of [`BURST`] writes.
const ROUNDS_PER_WRITE: u32 = 60;
const BURST: u32 = 3;

/// How far the feed has come, and what its clients need.
#[derive(Clone, Copy)]
pub(crate) struct Demand {
    /// The last revision received.
    pub seen: u64,
    /// The newest revision that a client may be waiting for its watch to reach.
    pub awaited: u64,
    /// Whether a client has polled since the last round.
    pub is_watched: bool,
}

/// A rate limit for the writes.
#[derive(Default)]
pub struct Pacer {
    /// Rounds until a whole burst is allowed again.
    debt: u32,
}

impl Pacer {
    /// Whether to write in this round. The store had reached `revision` in the round before.
    pub fn is_due(&mut self, demand: Demand, revision: u64) -> bool {
        self.debt = self.debt.saturating_sub(1);
        if demand.seen < demand.awaited.min(revision) {
            return true;
        }
        let lag = revision.saturating_sub(demand.seen);
        if !demand.is_watched || lag <= HARMLESS_LAG {
            return false;
        }
        if lag < BUSY_LAG {
            if self.debt > (BURST - 1) * ROUNDS_PER_WRITE {
                return false;
            }
            self.debt += ROUNDS_PER_WRITE;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u32 = 3_600;

    /// The writes of idle clusters on one etcd during an hour, if all start ten revisions behind.
    fn writes(clusters: usize, is_watched: bool) -> u64 {
        let mut demands = vec![Demand { seen: 0, awaited: 0, is_watched }; clusters];
        let mut pacers: Vec<Pacer> = demands.iter().map(|_| Pacer::default()).collect();
        let mut revision = 10;
        for _ in 0..HOUR {
            for (pacer, demand) in pacers.iter_mut().zip(&mut demands) {
                if pacer.is_due(*demand, revision) {
                    revision += 1;
                    demand.seen = revision;
                }
            }
        }
        revision - 10
    }

    #[test]
    fn idle_clusters_do_not_keep_each_other_busy() {
        assert_eq!(writes(5, false), 0);
        assert_eq!(writes(2, true), 2);
        assert!(writes(5, true) <= 5 * u64::from(BURST + HOUR / ROUNDS_PER_WRITE));
    }

    #[test]
    fn real_traffic_and_a_waiting_client_are_never_held_back() {
        let mut pacer = Pacer::default();
        let watched = Demand { seen: 10, awaited: 0, is_watched: true };
        while pacer.is_due(watched, 12) {}
        assert!(pacer.is_due(watched, 10 + BUSY_LAG));
        assert!(pacer.is_due(Demand { seen: 10, awaited: 11, is_watched: false }, 11));
        assert!((0..ROUNDS_PER_WRITE).any(|_| pacer.is_due(watched, 12)));
    }
}
