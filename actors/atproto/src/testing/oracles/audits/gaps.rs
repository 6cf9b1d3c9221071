//! Decides which commits fell into a gap in the audit's reading of the relay.
//!
//! For each server, a gap ends at the first *base* after it: the relay's progress with that server when the audit asked. An audit
//! cannot widen the gap by asking late. Once it has seen a commit of the server arrive without wanting a base, the gap is over.

use std::collections::{BTreeMap, BTreeSet};

/// A server's address, and the number of a gap.
pub(super) type ServerGap = (String, u64);

#[derive(Clone, Debug, Default)]
pub(super) struct Gaps {
    /// The base that ends each gap. After a crash the audit may have to take it again, so the highest one counts.
    bases: BTreeMap<ServerGap, u64>,
    /// The gaps whose base the running audit has taken.
    ended: BTreeSet<ServerGap>,
    /// The servers whose base the audit has wanted since the last gap.
    wanted: BTreeSet<String>,
    /// The servers whose base it has neglected since then.
    neglected: BTreeSet<String>,
    /// The commits that the relay hid after that.
    hidden_after: BTreeSet<u64>,
}

impl Gaps {
    pub(super) fn begin(&mut self) {
        self.wanted.clear();
        self.neglected.clear();
        self.hidden_after.clear();
    }

    pub(super) fn restart(&mut self) {
        self.ended.clear();
    }

    pub(super) fn want_base(&mut self, server: String) {
        self.wanted.insert(server);
    }

    pub(super) fn take_base(&mut self, gap: ServerGap, seq: u64) {
        if self.ended.insert(gap.clone()) {
            self.bases.entry(gap).and_modify(|base| *base = seq.max(*base)).or_insert(seq);
        }
    }

    pub(super) fn see_arrival(&mut self, server: &str) {
        if !self.wanted.contains(server) {
            self.neglected.insert(server.to_owned());
        }
    }

    pub(super) fn see_hidden(&mut self, server: &str, commit: u64) {
        if self.neglected.contains(server) {
            self.hidden_after.insert(commit);
        }
    }

    /// Whether the relay processed the commit, which is event `seq` of its server, before the gap ended.
    pub(super) fn contains(&self, gap: &ServerGap, seq: u64, commit: u64) -> bool {
        self.bases.get(gap).is_some_and(|base| seq <= *base) && !self.hidden_after.contains(&commit)
    }
}
