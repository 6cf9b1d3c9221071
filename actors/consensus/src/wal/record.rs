//! The records of the append process's log file. Each write appends one, a [`Step`].

use super::message::Founding;
use crate::raft::{Entry, Hard, Position, SnapshotMeta};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// A record of the log file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step<'a> {
    /// The term, vote and claim; those of the newest step apply.
    pub hard: Hard,
    /// Raft entries below this index are no longer needed.
    pub keep_from: u64,
    /// The entry before the first one of this step; the log's end if the step has none. Entries after it are removed.
    /// Two logs that contain the same position are equal up to it (Raft, section 5.3), so a reader that has this
    /// position has lost nothing before it.
    pub previous: Position,
    /// The content of the step.
    pub says: Says<'a>,
}

/// The content of a step. A new layout is a new variant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Says<'a> {
    /// Everything but the log itself. A file begins with one, and another follows the last write.
    Head(Head),
    /// A write, with the entries that it adds, if any.
    Entries(Cow<'a, [Entry]>),
}

/// The metadata of a log file; the newest head applies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// The disk's id.
    pub disk: u64,
    /// The cluster that the disk belongs to.
    pub founding: Option<Founding>,
    /// The snapshot that the log continues from.
    pub snapshot: Option<SnapshotFile>,
}

/// Where a snapshot is: a file with one page per record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotFile {
    /// The prefix of the log that it replaces.
    pub meta: SnapshotMeta,
    /// The file's number.
    pub file: u64,
    /// How many pages there are.
    pub pages: u64,
}

impl Step<'_> {
    /// The entries; none for a step of another kind.
    pub fn entries(&self) -> &[Entry] {
        match &self.says {
            Says::Entries(entries) => entries,
            Says::Head(_) => &[],
        }
    }

    /// The log's end after this step.
    pub fn end(&self) -> Position {
        self.entries().last().map_or(self.previous, |entry| entry.at)
    }
}

#[cfg(test)]
mod tests {
    use super::{Head, Says, SnapshotFile, Step};
    use crate::raft::{Configuration, Entry, Hard, MemberId, Payload, Position, SnapshotMeta};
    use std::borrow::Cow;

    fn check(says: Says<'_>, expected: &str) {
        let hard = Hard { term: 4, vote: Some(MemberId { slot: 1, disk: 300 }), claim: None };
        let step = Step { hard, keep_from: 1, previous: Position { term: 1, index: 1 }, says };
        let bytes = contract::codec::encode(&step).unwrap();
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "040101fb2c0100010101".to_owned() + expected);
    }

    #[test]
    fn the_layout_is_pinned() {
        let entry = Entry { at: Position { term: 4, index: 2 }, payload: Payload::Command(vec![7, 8].into()) };
        check(Says::Entries(Cow::Owned(vec![entry])), "0101040201020708");
        let at = Position { term: 2, index: 5 };
        let snapshot =
            SnapshotFile { meta: SnapshotMeta { at, configuration: Configuration::default() }, file: 6, pages: 2 };
        check(Says::Head(Head { disk: 9, founding: None, snapshot: Some(snapshot) }), "00090001020500000602");
    }
}
