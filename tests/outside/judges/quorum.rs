//! What is applied is durable on a majority, is the same everywhere, and is what the writer was told. Every member
//! catches up.

use std::collections::{BTreeMap, BTreeSet};
use stormproof::actor::{ProcessId, facts};
use stormproof::oracle::{Observed, Oracle, Violation};

facts! {
    pub enum Fact {
        /// No membership has fewer voters.
        Started { voters: usize } = "raft.started",
        Stored { index: u64, term: u64, leader: u64 } = "raft.stored",
        Applied { index: u64, term: u64, leader: u64, value: Option<u64> } = "raft.applied",
        Written { index: u64, value: u64 } = "raft.written",
        /// The state machine has applied this index, or installed a snapshot of it.
        Reached { index: u64, digest: u64 } = "raft.reached",
        /// A member has removed its log up to this index.
        Purged { index: u64 } = "raft.purged",
        /// A client begins a linearizable read.
        Reading {} = "raft.reading",
        /// That read has seen the state at this index.
        Read { index: u64 } = "raft.read",
        /// A member's main loop was blocked for longer than the scenario allows, and not by its disk.
        Stalled { millis: u64 } = "raft.stalled",
        /// A write took longer at the leader than the scenario allows.
        SlowWrite { millis: u64 } = "raft.slow_write",
        /// The member exits because of this error.
        Failed { why: Option<String> } = "raft.failed",
    }
}

/// In openraft a term can have several leaders, one after the other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Id {
    index: u64,
    term: u64,
    leader: u64,
}

#[derive(Clone, Copy, PartialEq)]
struct Entry {
    id: Id,
    value: Option<u64>,
}

#[derive(Clone, Default)]
pub struct Quorum {
    voters: usize,
    holders: BTreeMap<Id, BTreeSet<ProcessId>>,
    /// By index.
    applied: BTreeMap<u64, Entry>,
    /// By index.
    digests: BTreeMap<u64, u64>,
    reached: BTreeMap<ProcessId, u64>,
    /// The highest index that any member has purged.
    purged: u64,
    /// The highest index that any client was told.
    confirmed: u64,
    /// What that was when each client began its read.
    reads: BTreeMap<ProcessId, u64>,
    last_errors: BTreeMap<ProcessId, String>,
}

impl Oracle for Quorum {
    type Fact = Fact;
    const NAME: &'static str = "quorum";
    const ABOUT: &'static str = "an applied entry is durable on a majority, and is the same everywhere";
    const INVARIANTS: &'static [&'static str] = &["Q1", "Q2", "Q3", "Q4", "Q5", "Q6", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Started { voters } => {
                self.voters = voters;
                self.reached.insert(seen.process, 0);
            }
            Fact::Reached { index, digest } => {
                self.reached.insert(seen.process, index);
                if *self.digests.entry(index).or_insert(digest) != digest {
                    return Err(Self::broken("Q4", "two state machines differ at one index", format!("index {index}")));
                }
            }
            Fact::Failed { why } => self.last_errors.extend(why.map(|why| (seen.process, why))),
            Fact::Stalled { millis } => {
                return Err(Self::broken("Q5", "a member's main loop waits for a peer", format!("for {millis} ms")));
            }
            Fact::SlowWrite { millis } => {
                return Err(Self::broken("Q5", "a write stalled beside a healthy quorum", format!("for {millis} ms")));
            }
            Fact::Stored { index, term, leader } => {
                self.holders.entry(Id { index, term, leader }).or_default().insert(seen.process);
            }
            Fact::Applied { index, term, leader, value } => {
                let entry = Entry { id: Id { index, term, leader }, value };
                let holders = self.holders.get(&entry.id).map_or(0, BTreeSet::len);
                if 2 * holders <= self.voters {
                    let facts = format!("entry {index} of term {term} is on {holders} of {} disks", self.voters);
                    return Err(Self::broken("Q1", "an entry was applied that no majority has", facts));
                }
                if *self.applied.entry(index).or_insert(entry) != entry {
                    return Err(Self::broken("Q2", "two entries were applied at one index", format!("index {index}")));
                }
            }
            Fact::Purged { index } => self.purged = self.purged.max(index),
            Fact::Reading {} => drop(self.reads.insert(seen.process, self.confirmed)),
            Fact::Read { index } => {
                let least =
                    self.reads.remove(&seen.process).ok_or_else(|| Self::invalid_fact(seen, "no read has begun"))?;
                if index < least {
                    return Err(Self::broken("Q6", "a read is stale", format!("index {index} after {least}")));
                }
                self.confirmed = self.confirmed.max(index);
            }
            Fact::Written { index, value } => {
                self.confirmed = self.confirmed.max(index);
                if self.applied.get(&index).and_then(|entry| entry.value) != Some(value) {
                    let facts = format!("value {value} at index {index}");
                    return Err(Self::broken("Q3", "a write was confirmed but not applied", facts));
                }
            }
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        let (member, least) = self.reached.iter().min_by_key(|(_, index)| **index)?;
        let most = self.digests.keys().next_back()?;
        (least < most).then(|| match self.last_errors.get(member) {
            Some(error) => format!("a member keeps failing: {error}"),
            None if self.purged == *most => {
                format!("a member is at index {least} of {most}, behind a fully purged log")
            }
            None if self.purged > *least => {
                format!("a member is at index {least} of {most}, behind a partly purged log")
            }
            None => format!("a member is at index {least} of {most}"),
        })
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Applied { .. } | Fact::Written { .. })
    }
}

#[test]
fn bad_histories_are_rejected() {
    let check = |story| stormproof::oracle::check(stormproof::oracle::oracle::<Quorum>(), story);
    check(
        "member0 raft.started voters=2
         member0 raft.stored index=1 term=1 leader=0
         member0 raft.stored index=1 term=1 leader=0
         member0 raft.applied index=1 term=1 leader=0 <- Q1",
    );
    check(
        "member0 raft.stored index=1 term=1 leader=0
         member0 raft.applied index=1 term=1 leader=0
         member1 raft.stored index=1 term=1 leader=1
         member1 raft.applied index=1 term=1 leader=1 <- Q2",
    );
    check(
        "member0 raft.stored index=1 term=1 leader=0
         member0 raft.applied index=1 term=1 leader=0 value=7
         writer raft.written index=1 value=8 <- Q3",
    );
    check(
        "member0 raft.started voters=2
         member1 raft.reached index=1 digest=7
         pending at index 0 of 1
         member1 raft.purged index=1
         pending fully purged
         member0 raft.failed why=corrupt
         pending keeps failing: corrupt
         member0 raft.reached index=1 digest=8 <- Q4",
    );
    check("member0 raft.stalled millis=900 <- Q5");
    check("member0 raft.slow_write millis=900 <- Q5");
    check(
        "a raft.reading
         b raft.reading
         a raft.read index=2
         b raft.read index=1
         b raft.reading
         b raft.read index=1 <- Q6",
    );
}
