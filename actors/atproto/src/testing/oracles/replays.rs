//! Compares what consumers get with the relay's stream.
//!
//! - **C1** A sequence number names one commit, also across restores, and a connection's numbers grow.
//! - **C2** A connection gets every commit after its cursor, or `OutdatedCursor`. It also gets that if a restore has undone
//!   its cursor. No cursor that the relay gave out is refused as `FutureCursor`.
//! - **C3** A commit has the blocks of all its records.
//! - **C4** Once any consumer has seen a deletion, no new replay has the deleted record. No commit carries a record that it deletes.
//!   A repair sees only the result, so it keeps a record that the repository has again with the same contents.
//!
//! In the end, every consumer has reached the relay's last commit.

use super::repositories::{Records, apply};
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts of the relay, the operator and consumers.
    pub enum Fact {
        /// The relay passes a commit on.
        Relayed { seq: u64, commit: u64, rev: Option<String> } = "relay.sent",
        /// A server changes a repository.
        Wrote { did: String, rev: String, before: u64, tree: u64, records: Vec<String> } = "server.wrote",
        /// The archive has compared its accounts with the relay's.
        Surveyed {} = "archive.surveyed",
        /// It has brought one to the state of its repository.
        Repaired {} = "archive.repaired",
        /// A process is in the backup.
        BackedUp {} = "operator.backed_up",
        /// A process is taken back to it.
        Restored {} = "operator.restored",
        /// A consumer starts a new connection.
        Connected { cursor: Option<u64> } = "consumer.connected",
        /// It gets an event.
        Got { seq: u64 } = "consumer.got",
        /// That event is a commit, which writes and deletes these paths.
        Commit { seq: u64, did: String, written: Vec<String>, deleted: Vec<String>, is_whole: bool } = "consumer.commit",
        /// That commit still has the record that it deletes at this path.
        Carried { seq: u64, path: String } = "consumer.carried",
        /// That event deletes an account.
        AccountDeleted { seq: u64, did: String } = "consumer.account_deleted",
        /// It gets `OutdatedCursor`, about the next event or all that follow.
        Outdated { is_lasting: bool } = "consumer.outdated",
        /// It gets an error.
        Refused { error: String } = "consumer.refused",
    }
}

#[derive(Clone, Debug, Default)]
pub struct Replays {
    relay: Option<ProcessId>,
    /// Every commit that ever had a number.
    commits: BTreeMap<u64, u64>,
    /// The numbers that no restore has undone.
    stream: BTreeSet<u64>,
    backup: BTreeSet<u64>,
    /// Deletions before this event may be undone.
    certain_from: u64,
    deletions: Vec<Deletion>,
    connections: BTreeMap<ProcessId, Connection>,
    excused: BTreeSet<ProcessId>,
    /// By the relay's number.
    revs: BTreeMap<u64, String>,
    trees: BTreeMap<u64, Records>,
    /// Each account's trees, by revision.
    histories: BTreeMap<String, BTreeMap<String, u64>>,
    has_repaired: bool,
    /// The numbers that any consumer has got.
    consumed: BTreeSet<u64>,
}

#[derive(Clone, Debug)]
struct Deletion {
    seq: u64,
    did: String,
    /// `None` for the whole account.
    paths: Option<Vec<String>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Connection {
    last: u64,
    /// How many deletions were known when it started.
    deletions: usize,
    may_skip_next: bool,
    may_skip: bool,
}

impl Replays {
    fn relayed(&mut self, seq: u64, commit: u64) -> Result<(), Violation> {
        self.stream.insert(seq);
        match self.commits.insert(seq, commit) {
            Some(before) if before != commit => {
                let facts = format!("number {seq} was commit {before} and is {commit} now");
                return Err(Self::broken("C1", "a number is used twice", facts));
            }
            Some(_) => {}
            None => self.certain_from = self.certain_from.min(seq),
        }
        Ok(())
    }

    fn got(&mut self, seq: u64, consumer: ProcessId) -> Result<(), Violation> {
        self.consumed.insert(seq);
        let connection = self.connections.entry(consumer).or_default();
        let last = std::mem::replace(&mut connection.last, seq);
        if seq <= last {
            return Err(Self::broken("C1", "numbers go back", format!("event {seq} follows {last}")));
        }
        if std::mem::take(&mut connection.may_skip_next) || connection.may_skip || last == 0 {
            return Ok(());
        }
        if let Some(missing) = self.stream.range(last + 1..seq).next() {
            return Err(Self::broken(
                "C2",
                "a gap is silent",
                format!("event {seq} follows {last}, without {missing}"),
            ));
        }
        if self.commits.contains_key(&last) && !self.stream.contains(&last) && self.stream.contains(&seq) {
            return Err(Self::broken("C2", "a restore is silent", format!("event {seq} follows the undone {last}")));
        }
        Ok(())
    }

    /// Whether a repair can have found the record of event `seq` in the repository after its deletion.
    fn has_returned(&self, seq: u64, path: &str, deletion: &Deletion) -> Option<bool> {
        let history = self.histories.get(&deletion.did).filter(|_| self.has_repaired)?;
        let contents = self.trees[history.get(self.revs.get(&seq)?)?].get(path)?;
        let mut later = history.range::<String, _>(self.revs.get(&deletion.seq)?..);
        Some(later.any(|(_, tree)| self.trees[tree].get(path) == Some(contents)))
    }

    fn served(&self, seq: u64, did: &str, written: &[String], consumer: ProcessId) -> Result<(), Violation> {
        let known = self.connections.get(&consumer).map_or(0, |connection| connection.deletions);
        let applies =
            |deletion: &&Deletion| deletion.seq > seq && deletion.seq >= self.certain_from && deletion.did == did;
        for deletion in self.deletions[..known].iter().filter(applies) {
            let mut deleted = written.iter().filter(|path| deletion.paths.as_ref().is_none_or(|it| it.contains(path)));
            if let Some(path) = deleted.find(|path| self.has_returned(seq, path, deletion) != Some(true)) {
                let facts = format!("event {seq} has {did}/{path}, which event {} deleted", deletion.seq);
                return Err(Self::broken("C4", "a deleted record is replayed", facts));
            }
        }
        Ok(())
    }
}

impl Oracle for Replays {
    type Fact = Fact;
    const NAME: &'static str = "replays";
    const ABOUT: &'static str = "consumers get every commit or a notice of the gap, and no deleted record";
    const INVARIANTS: &'static [&'static str] = &["C1", "C2", "C3", "C4", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let is_relay = self.relay == Some(seen.process);
        match fact {
            Fact::Wrote { did, rev, before, tree, records } => {
                let mut all = self.trees.get(&before).cloned().unwrap_or_default();
                apply(&mut all, &records);
                self.trees.insert(tree, all);
                self.histories.entry(did).or_default().insert(rev, tree);
            }
            Fact::Surveyed {} | Fact::Repaired {} => self.has_repaired = true,
            Fact::Relayed { seq, commit, rev } => {
                self.revs.extend(rev.map(|rev| (seq, rev)));
                self.relay = Some(seen.process);
                self.relayed(seq, commit)?;
            }
            Fact::BackedUp {} if is_relay => self.backup = self.stream.clone(),
            Fact::Restored {} if is_relay => (self.stream, self.certain_from) = (self.backup.clone(), u64::MAX),
            Fact::Connected { cursor } => {
                // Without a cursor, a consumer joins its front's feed, which may lag behind other fronts.
                let (last, deletions) = cursor.map_or((0, 0), |cursor| (cursor, self.deletions.len()));
                self.connections.insert(seen.process, Connection { last, deletions, ..Connection::default() });
            }
            Fact::Got { seq } => self.got(seq, seen.process)?,
            Fact::Commit { seq, is_whole: false, .. } => {
                return Err(Self::broken("C3", "a commit lacks a block", format!("event {seq} cannot be verified")));
            }
            Fact::Commit { seq, did, written, deleted, .. } => {
                self.served(seq, &did, &written, seen.process)?;
                if !deleted.is_empty() {
                    self.deletions.push(Deletion { seq, did, paths: Some(deleted) });
                }
            }
            Fact::Carried { seq, path } => {
                return Err(Self::broken("C4", "a deleted record is carried", format!("event {seq} still has {path}")));
            }
            Fact::AccountDeleted { seq, did } => self.deletions.push(Deletion { seq, did, paths: None }),
            Fact::Outdated { is_lasting } => {
                let connection = self.connections.entry(seen.process).or_default();
                connection.may_skip_next = true;
                connection.may_skip |= is_lasting;
            }
            Fact::Refused { error } if error == "FutureCursor" => {
                return Err(Self::broken("C2", "a valid cursor is refused", "the relay has forgotten its own number"));
            }
            Fact::BackedUp {} | Fact::Restored {} | Fact::Refused { .. } => {}
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Got { .. })
    }

    fn excuse(&mut self, process: ProcessId) {
        self.excused.insert(process);
    }

    fn waits_for(&self) -> Option<String> {
        let last = self.stream.last()?;
        let (consumer, at) = self.connections.iter().find(|(id, it)| it.last < *last && !self.excused.contains(id))?;
        Some(format!("consumer {} is at event {} of {last}", consumer.0, at.last))
    }

    fn promises(&self) -> Option<Promises> {
        let consumed = self.commits.keys().filter(|seq| self.consumed.contains(seq)).count();
        Some(Promises::new(self.commits.len(), "relayed", consumed, "consumed"))
    }
}
