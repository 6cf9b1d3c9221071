//! Distrusts the cached keys of a server's accounts after a gap in its stream.
//!
//! Only an `#identity` event says that a cached key is retired, and a gap may have contained one. A server can have millions
//! of accounts, so a gap changes none of them. Instead the intake counts each server's gaps, and stores with each key the count
//! at its lookup. If the counts differ, the account's next event waits for another lookup.

use super::Intake;
use crate::identity::document::without_default_port;
use crate::stream::store::records::{GapCount, GapsAtLookup, Record};
use crate::stream::store::{Row, Store};
use contract::{Disk, Halt};
use std::collections::{BTreeMap, BTreeSet};

/// The number of gaps in each server's stream, by its address without a default port.
#[derive(Clone, Debug, Default)]
pub(super) struct Gaps {
    counts: BTreeMap<String, u64>,
    /// The servers whose count is not durable yet.
    changed: BTreeSet<String>,
}

impl Gaps {
    pub(super) fn read(store: &Store, disk: &mut Disk<'_>) -> Result<Gaps, Halt> {
        let mut gaps = Gaps::default();
        for (server, row) in store.with_prefix(&GapCount::key(""), disk)? {
            gaps.counts.insert(String::from_utf8_lossy(&server).into_owned(), GapCount::decode(&row)?.0);
        }
        Ok(gaps)
    }

    pub(super) fn count(&self, server: &str) -> u64 {
        self.counts.get(without_default_port(server)).copied().unwrap_or(0)
    }

    pub(super) fn add(&mut self, server: &str) {
        let server = without_default_port(server);
        *self.counts.entry(server.to_owned()).or_default() += 1;
        self.changed.insert(server.to_owned());
    }

    /// Reads the count at the account's last lookup. Most servers have no gap, and their accounts need no read.
    pub(super) fn at_lookup(&self, did: &str, server: &str, store: &Store, disk: &mut Disk<'_>) -> Result<u64, Halt> {
        if self.count(server) == 0 {
            return Ok(0);
        }
        Ok(GapsAtLookup::get(&GapsAtLookup::name(did, server), store, disk)?.map_or(0, |stored| stored.0))
    }

    /// Takes the counts that have changed. They must be durable before a cursor passes their gap.
    pub(super) fn take_rows(&mut self) -> Vec<Row> {
        let changed = std::mem::take(&mut self.changed);
        changed.iter().map(|server| GapCount(self.count(server)).row(server)).collect()
    }
}

impl Intake {
    /// Handles a gap that a server's last reply has shown. `was_read` says whether any event preceded that reply.
    pub(super) fn handle_gap(&mut self, server: usize, was_read: bool) {
        let source = &mut self.sources[server];
        let has_gap = std::mem::take(&mut source.has_gap);
        if has_gap || !was_read {
            source.lookups_before_gap = self.lookups.begun;
        }
        if has_gap {
            self.resync.mark_server(server);
        }
        // Counting a gap before the first event would void the keys imported for a new node.
        if has_gap && was_read {
            self.accounts.gaps.add(&source.address);
        }
    }

    /// Whether the server's stream has been read without a gap since the lookup of that number began.
    pub(super) fn is_unbroken_since(&self, server: &str, lookup: u64) -> bool {
        let source = self.find(without_default_port(server)).map(|server| &self.sources[server as usize]);
        source.is_some_and(|source| source.anchor() > 0 && source.lookups_before_gap <= lookup)
    }
}
