//! Tells the hosts how far 0.1.0 has come, so that an intake with a new disk does not add those records again.
//!
//! That release sent no positions. The intake reads the old part of the ledger once more, and then sends an empty change for
//! the last record of each subgraph and timeline. Repeating this after a crash changes nothing.

use edge::cursor::Cursor;
use edge::message::{Record, Rows};
use std::collections::BTreeMap;
use territory::event::Change;
use territory::graph::mix;
use territory::message::Feed;

#[derive(Clone, Debug)]
pub(crate) struct Backfill {
    /// The position behind the last record that 0.1.0 sent.
    end: Cursor,
    /// `None` once it has read up to `end`.
    pub(crate) cursor: Option<Cursor>,
    /// The last log sequence number, by subgraph and timeline.
    unsent: BTreeMap<(u32, u64), u64>,
}

impl Backfill {
    pub(crate) fn new(end: Cursor) -> Backfill {
        Backfill { end, cursor: Some(Cursor::START), unsent: BTreeMap::new() }
    }

    /// Takes the page behind `cursor`. Returns false if it has read another ledger than that of `end`.
    pub(crate) fn add(
        &mut self,
        mut cursor: Cursor,
        page: &Rows,
        timeline: u64,
        subgraph: impl Fn(&Record) -> u32,
    ) -> bool {
        let mut has_gap = cursor.digest.is_none();
        for (lsn, record) in &page.rows {
            has_gap |= cursor.lsn < self.end.lsn && *lsn > cursor.lsn + 1;
            if *lsn <= self.end.lsn {
                cursor = cursor.after(*lsn, record);
                self.unsent.insert((subgraph(record), timeline), *lsn);
            }
        }
        self.cursor = page.next.is_some_and(|next| next <= self.end.lsn).then_some(cursor);
        // After a trim or damage, there is no digest to compare, and the last record may be missing.
        self.cursor.is_some() || cursor == self.end || self.end.digest.is_none() || has_gap
    }

    pub(crate) fn next_feed(&self) -> Option<Feed> {
        let (&(subgraph, timeline), &lsn) = self.unsent.first_key_value()?;
        let change = Change { id: mix(timeline ^ mix(lsn)), since: 0, edits: Vec::new(), step: None };
        Some(Feed::new(subgraph, timeline, lsn, change))
    }

    /// A host has confirmed the feed.
    pub(crate) fn advance(&mut self) {
        self.unsent.pop_first();
    }
}
