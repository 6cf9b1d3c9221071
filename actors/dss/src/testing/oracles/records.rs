//! The records of one territory's snapshots, as the log has seen them.

use consensus::rcs::schema::snapshot::State;
use std::collections::BTreeMap;

/// A record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The revision that created it.
    pub generation: u64,
    /// Its state.
    pub state: State,
    /// The last log entry in the snapshot.
    pub lsn: u64,
    /// The event that stated it.
    pub event: u64,
}

/// The records of a territory, by snapshot.
#[derive(Clone, Debug, Default)]
pub struct Records {
    /// All of them.
    pub all: BTreeMap<String, Record>,
    /// Whether the territory has ever had a committed snapshot.
    pub had_committed: bool,
    /// The log entry up to which an upload has promised that it is covered.
    pub promised: u64,
}

impl Records {
    /// The snapshots in that state, oldest log entry first.
    pub fn in_state(&self, state: State) -> Vec<(&String, &Record)> {
        let mut found: Vec<_> = self.all.iter().filter(|(_, record)| record.state == state).collect();
        found.sort_by_key(|(_, record)| record.lsn);
        found
    }

    /// The snapshot that a recovery uses if the committed one is unreadable.
    pub fn fallback(&self) -> Option<(&String, &Record)> {
        self.in_state(State::Superseded).pop()
    }
}
