//! Where the intake resumes a server's stream after a restart.

use super::Intake;
use crate::stream::store::progress::{Progress, Stored};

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
        let source = &self.sources[server as usize];
        Progress { seq: source.seq, latest: source.latest, rewound: source.rewound, held }
    }

    /// Applies what was stored, in the same order, before the server is opened.
    pub fn resume(&mut self, address: &str, Progress { seq, latest, rewound, held }: Progress) {
        let server = self.number(address) as usize;
        let source = &mut self.sources[server];
        source.seq = seq;
        source.cursor = seq;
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

    /// Lets accounts overtake one whose lookup is slow. The owner must then store [`Self::advance`] with each arrival.
    #[must_use]
    pub fn overtaking(self) -> Intake {
        Intake { tracks_progress: true, ..self }
    }
}
