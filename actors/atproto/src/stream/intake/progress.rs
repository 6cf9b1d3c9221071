//! Where the intake resumes a server's stream after a restart.

use super::probe::{Continuity, Renewal};
use super::{Intake, Source};
use crate::stream::store::progress::{Progress, Stored};
use contract::{Duration, Time};

impl Intake {
    /// How far a server is processed. Store it only when all arrivals are durable.
    pub fn progress(&self, server: u32) -> Progress {
        self.progress_with(server, self.sources[server as usize].held.all())
    }

    /// The progress since the last call. Store it atomically with the last arrival.
    pub fn advance(&mut self, server: u32) -> Progress {
        let held = self.sources[server as usize].held.changes();
        self.progress_with(server, held)
    }

    fn progress_with(&self, server: u32, held: Stored) -> Progress {
        let Source { seq, latest, rewound, last_processed: anchor, inherited, .. } = self.sources[server as usize];
        Progress { seq, latest, rewound, held, anchor, inherited }
    }

    /// Applies what was stored, in the same order, before the server is opened.
    pub fn resume(&mut self, address: &str, Progress { seq, latest, rewound, held, anchor, inherited }: Progress) {
        let server = self.number(address) as usize;
        let source = &mut self.sources[server];
        source.seq = seq;
        source.cursor = seq;
        source.last_read = anchor;
        source.last_processed = anchor;
        source.inherited = inherited;
        source.latest = latest;
        source.rewound = rewound;
        source.is_replaying = rewound.seq > 0;
        source.held.restore(held);
    }

    /// The event of a server up to which all are processed.
    pub fn seq(&self, server: u32) -> u64 {
        let source = &self.sources[server as usize];
        source.held.first().map_or(source.seq, |first| first.saturating_sub(1).min(source.seq))
    }

    /// The same for one account. It is 0 while the account is held, or the server is silent and so may have gone back.
    /// Without an account it is also 0 during a replay, when events beyond the cursor were processed before.
    pub fn dealt(&self, server: u32, did: &str) -> u64 {
        let source = &self.sources[server as usize];
        let is_too_low = did.is_empty() && source.is_replaying;
        if source.has_replied && !is_too_low && !source.held.has(did) { source.seq } else { 0 }
    }

    /// The highest number that a server had reached before it went back, or 0.
    pub(crate) fn reused(&self, address: &str) -> u64 {
        self.find(address).map_or(0, |server| self.sources[server as usize].rewound.seq)
    }

    /// Whether a server is processed beyond `seq`, or to the end of its stream, on a connection that is at most `age` old.
    /// An older connection is replaced.
    pub(crate) fn has_caught_up(&mut self, address: &str, seq: u64, age: Duration, now: Time) -> bool {
        let Some(server) = self.find(address) else { return false };
        let source = &mut self.sources[server as usize];
        if !matches!(source.renewal, Renewal::At(at) if now.since(at) <= age) {
            source.renewal = Renewal::Due;
            return false;
        }
        let is_beyond = matches!(source.continuity, Continuity::Confirmed) && source.seq > seq;
        source.has_replied && (is_beyond || source.is_at_end && source.queue.is_empty())
    }

    /// Lets accounts overtake one whose lookup is slow. The owner must then store [`Self::advance`] with each arrival.
    #[must_use]
    pub fn overtaking(self) -> Intake {
        Intake { tracks_progress: true, ..self }
    }
}
