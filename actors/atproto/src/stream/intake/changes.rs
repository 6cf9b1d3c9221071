//! Recognises the `#identity` and `#account` events that a server sends again after it has gone back.
//!
//! Commits have revisions. These events have only a number, which the server now uses again, and a date, which either clock
//! can make wrong. So the last ones that were passed on are remembered one by one, and dates decide only about older ones.
//!
//! The record follows from the owner's log, and is stored only by checkpoints. So it never has an event that a crash has undone.

use super::event::{Event, Kind, digest};
use super::source::Source;
use super::{Intake, What};
use crate::stream::store::progress::Stamp;
use crate::stream::store::records::{Changes, Postdated, Record};
use crate::stream::store::{Store, keys};
use contract::{Disk, Halt};

/// Events that are remembered for each server.
const REMEMBERED: usize = 1_024;

/// Whether an `#identity` or `#account` was passed on before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Novelty {
    New,
    Repeated,
    /// Its number and date say so, and the record does not reach back that far.
    PresumablyRepeated,
}

impl Source {
    /// Call it for each event that is passed on.
    pub(super) fn note_passed(&mut self, event: &Event) {
        if matches!(event.kind, Kind::Identity | Kind::Account(_)) {
            self.note_change(event.stamp(), event.digest());
        }
    }

    fn note_change(&mut self, stamp: Stamp, digest: u64) {
        let Changes { passed, forgotten } = &mut self.changes;
        if passed.len() >= REMEMBERED
            && let Some((oldest, _)) = passed.pop_front()
        {
            *forgotten = oldest.seq.max(*forgotten);
        }
        passed.push_back((stamp, digest));
        self.are_changes_dirty = true;
    }

    pub(super) fn novelty(&self, event: &Event) -> Novelty {
        // The second form comes from a `Postdated` record.
        let is_this = |known| known == event.digest() || known == keys::fingerprint(&event.did);
        if self.changes.passed.iter().any(|(stamp, known)| *stamp == event.stamp() && is_this(*known)) {
            Novelty::Repeated
        } else if event.is_replayed && event.seq <= self.changes.forgotten.max(self.inherited) {
            Novelty::PresumablyRepeated
        } else {
            Novelty::New
        }
    }

    /// Whether this event was passed on under any number.
    pub(super) fn has_passed_copy(&self, event: &Event) -> bool {
        self.changes.passed.iter().any(|(stamp, known)| stamp.time == event.time && *known == event.digest())
    }
}

impl Intake {
    pub(super) fn read_changes(&mut self, store: &Store, disk: &mut Disk<'_>) -> Result<(), Halt> {
        let old = Postdated::page("", usize::MAX, store, disk)?.into_iter();
        let old = old.map(|(address, it)| (address, Changes { passed: it.changes, forgotten: 0 }));
        for (address, changes) in old.chain(Changes::page("", usize::MAX, store, disk)?) {
            let server = self.number(&address) as usize;
            self.sources[server].changes = changes;
        }
        Ok(())
    }

    /// Follows [`Self::replay`] for an `#identity` or `#account`, with its date in microseconds since 1970.
    pub(crate) fn replay_change(&mut self, number: u64, server: &(String, u64), did: &str, what: &What, time: i64) {
        let kind = if let What::Account(off) = what { Kind::Account(off.clone()) } else { Kind::Identity };
        if number > self.accounts.covered() {
            let source = self.number(&server.0) as usize;
            self.sources[source].note_change(Stamp { time, seq: server.1 }, digest(did, time, &kind));
        }
    }
}
