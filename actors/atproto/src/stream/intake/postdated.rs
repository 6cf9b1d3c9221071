//! Recognises events that were dated ahead of our clock, when their server sends them again.
//!
//! A replay is recognised by its date, but `latest` does not follow dates that lie far ahead: after one wrong date, new events
//! would pass for old ones. Either clock may be the wrong one, so such `#identity` and `#account` events are remembered one
//! by one. Commits have revisions instead. The last event of any kind is remembered too, as the [probe](super::probe)'s anchor.
//!
//! The record follows from the owner's log, and is stored only by checkpoints. So it never has an event that a crash has undone.

use super::Intake;
use super::event::{Event, Kind};
use super::probe::CLAMPED;
use super::source::Source;
use crate::stream::store::progress::{Rewound, Stamp};
use crate::stream::store::records::{Postdated, Record};
use crate::stream::store::{Store, keys};
use contract::{Disk, Halt};

/// Events that are remembered for each server. A replay repeats older ones, which is safer than dropping new ones.
const REMEMBERED: usize = 1_024;

impl Source {
    /// Call it for each event whose date `latest` has not taken.
    pub(super) fn note_postdated(&mut self, stamp: Stamp) {
        self.postdated.last = stamp;
        self.is_postdated_dirty = true;
    }

    /// Call it for each event that is passed on, once `latest` has had its date.
    pub(super) fn note_passed(&mut self, event: &Event) {
        if matches!(event.kind, Kind::Identity | Kind::Account(_)) {
            self.note_change(event.stamp(), &event.did);
        }
    }

    fn note_change(&mut self, stamp: Stamp, did: &str) {
        // An event that was held when its server went back is read again, and compared with the `latest` of that moment.
        let Rewound { seq, latest } = self.rewound;
        let is_unknown_to_replay = latest.seq == CLAMPED && stamp.seq <= seq && stamp > latest;
        if stamp > self.latest || is_unknown_to_replay {
            let changes = &mut self.postdated.changes;
            if changes.len() >= REMEMBERED {
                changes.pop_front();
            }
            changes.push_back((stamp, keys::fingerprint(did)));
            self.is_postdated_dirty = true;
        }
    }

    /// Whether this very event was passed on before, although `latest` does not show it.
    pub(super) fn repeats_postdated(&self, event: &Event) -> bool {
        let is_this = |(stamp, did): &(Stamp, u64)| *stamp == event.stamp() && *did == keys::fingerprint(&event.did);
        matches!(event.kind, Kind::Identity | Kind::Account(_)) && self.postdated.changes.iter().any(is_this)
    }
}

impl Intake {
    pub(super) fn read_postdated(&mut self, store: &Store, disk: &mut Disk<'_>) -> Result<(), Halt> {
        for (address, row) in store.with_prefix(&Postdated::key(""), disk)? {
            let server = self.number(&String::from_utf8_lossy(&address)) as usize;
            self.sources[server].postdated = Postdated::decode(&row)?;
        }
        Ok(())
    }

    /// Follows [`Self::replay`] for an `#identity` or `#account`, with its date in microseconds since 1970.
    pub(crate) fn replay_date(&mut self, number: u64, (server, seq): &(String, u64), did: &str, time: i64) {
        if number > self.accounts.covered() {
            let server = self.number(server) as usize;
            let (source, stamp) = (&mut self.sources[server], Stamp { time, seq: *seq });
            source.note_change(stamp, did);
            if stamp > source.latest && stamp.seq == source.seq {
                source.note_postdated(stamp);
            }
        }
    }
}
