//! Follows every commit from its server to the mesh and the relay.
//!
//! - **M1** The mesh passes on every new commit. **M2** Nobody passes one on twice.
//! - **M4** Numbers of a stream are used once, and revisions of an account only grow.
//! - **K1** Nobody passes on a commit that is not signed with its account's key. **K2** Nobody refuses one that is.
//!
//! A commit may be refused if its account has got another key or another server since, even if it has gone back to the old
//! ones: then nobody can know any more that it was right, and later commits may have come first. That a consumer notices dead servers (M5) shows in the end: it waits for their commits.

use crate::fact::{BY_SERVER, Fact};
use crate::testing::server::address;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Streams {
    /// The accounts, as the directory has them.
    identities: BTreeMap<String, Identity>,
    /// The directory's last operation. After a restart, it states the earlier ones again.
    operation: u64,
    /// The commits that servers have sent.
    sent: BTreeMap<u64, Sent>,
    forged: BTreeSet<u64>,
    /// Commits that were sent for an inactive account, and then written properly. A slow clock gives both the same revision.
    rewritten: BTreeSet<u64>,
    /// The commit of each number, by process.
    numbers: BTreeMap<(ProcessId, u64), u64>,
    /// Which processes have passed a commit on.
    passed: BTreeSet<(ProcessId, u64)>,
    /// The last revision of each account, by process.
    revs: BTreeMap<(ProcessId, String), String>,
    /// Commits that have not reached the mesh.
    missing: BTreeSet<u64>,
    /// The number of commits that the mesh could never get.
    unreachable: usize,
}

/// An account's key and server, and how often they have changed.
#[derive(Clone, Debug, Default)]
struct Identity {
    home: Option<(String, String)>,
    changes: u64,
}

#[derive(Clone, Debug)]
struct Sent {
    key: String,
    server: u32,
    seq: u64,
    event: u64,
    /// How often the account's identity had changed by then.
    changes: u64,
}

/// A commit on a stream.
struct Passed {
    number: u64,
    did: String,
    rev: String,
    commit: u64,
}

impl Streams {
    /// The mesh need not pass on the events of `server` up to `last`.
    pub(super) fn stop_expecting(&mut self, server: u32, last: u64) {
        let expired = self.sent.iter().filter(|(_, sent)| sent.server == server && sent.seq <= last);
        self.unreachable += expired.filter(|(commit, _)| self.missing.remove(commit)).count();
    }

    /// Whether a commit was sent by the time that `server` had reached `seq`, which was at that event of the run.
    pub(super) fn was_sent_by(&self, commit: u64, server: &str, seq: u64, event: u64) -> bool {
        // After a move, the new server restates a commit that has a number only on the old one.
        self.sent
            .get(&commit)
            .is_some_and(|sent| if address(sent.server) == server { sent.seq <= seq } else { sent.event <= event })
    }

    /// An operation of the directory.
    fn identify(&mut self, did: String, home: Option<(String, String)>, operation: u64) {
        if operation <= self.operation {
            return;
        }
        self.operation = operation;
        let identity = self.identities.entry(did).or_default();
        if identity.home != home {
            *identity = Identity { home, changes: identity.changes + 1 };
        }
    }

    /// A process puts a commit on its stream. Returns whether it says so for the first time.
    fn pass(&mut self, Passed { number, did, rev, commit }: Passed, seen: &Observed) -> Result<bool, Violation> {
        match self.numbers.insert((seen.process, number), commit) {
            Some(before) if before == commit => return Ok(false),
            Some(before) => {
                let facts = format!("number {number} was commit {before} and is {commit} now");
                return Err(Self::broken("M4", "a number is used twice", facts));
            }
            None => {}
        }
        if !self.passed.insert((seen.process, commit)) {
            let facts = format!("commit {commit} of {did} comes once more, as number {number}");
            return Err(Self::broken("M2", "a commit is passed on twice", facts));
        }
        let last = self.revs.entry((seen.process, did.clone())).or_default();
        if rev <= *last {
            let facts = format!("{did}: revision {rev} comes after {last}");
            return Err(Self::broken("M4", "revisions of an account go back", facts));
        }
        *last = rev;
        Ok(true)
    }

    fn must_be_true(&self, commit: u64, did: &str) -> Result<(), Violation> {
        if self.forged.contains(&commit) && !self.rewritten.contains(&commit) {
            let facts = format!("commit {commit} of {did} is not signed with the account's key");
            return Err(Self::broken("K1", "a forged commit is passed on", facts));
        }
        Ok(())
    }

    /// A `#sync` names a commit again that another server has sent. So `from`, the stream on which it came, counts.
    fn refused(&mut self, by: &str, from: &str, did: &str, commit: u64, why: &str) -> Result<(), Violation> {
        let Some(Sent { key, server, event, changes, .. }) =
            self.sent.get(&commit).filter(|_| !self.forged.contains(&commit))
        else {
            return Ok(());
        };
        let is_missing = self.missing.contains(&commit);
        let is_original = from == address(*server);
        let home = Some((key.clone(), from.to_owned()));
        let is_same = |identity: &Identity| identity.home == home && identity.changes == *changes;
        let is_current = is_original && self.identities.get(did).is_some_and(is_same);
        let broken = |invariant, shape| {
            let facts = format!("commit {commit} of {did} is refused by the {by}: {why}");
            Err(Self::broken(invariant, shape, facts).seen_in(&[*event]))
        };
        match why {
            "known" if by == "mesh" && is_missing && is_current => {
                return broken("M1", "a new commit is taken for known");
            }
            "known" | "future" => {}
            "signature" | "server" if is_current => return broken("K2", "a right commit is refused"),
            "signature" | "server" => {}
            _ => return broken("K2", "a right commit is called invalid"),
        }
        self.accept_refusal(by, from, commit);
        Ok(())
    }

    /// A commit was rightly refused on the stream `from`. If the mesh refused it on its sender's stream, it is no longer awaited.
    pub(super) fn accept_refusal(&mut self, by: &str, from: &str, commit: u64) {
        if by == "mesh" && self.sent.get(&commit).is_some_and(|sent| from == address(sent.server)) {
            self.missing.remove(&commit);
        }
    }
}

impl Oracle for Streams {
    type Fact = Fact;
    const NAME: &'static str = "streams";
    const ABOUT: &'static str = "every valid commit reaches the mesh, once and in order, and no forged one does";
    const INVARIANTS: &'static [&'static str] = &["M1", "M2", "M4", "K1", "K2", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Key { did, key, server, seq } => self.identify(did, Some((key, server)), seq),
            Fact::Gone { did, seq } => self.identify(did, None, seq),
            Fact::Sent { server, seq, did, rev, commit, key } => {
                let changes = self.identities.get(&did).map_or(0, |identity| identity.changes);
                if self.pass(Passed { number: seq, did, rev, commit }, seen)? {
                    self.sent.insert(commit, Sent { key, server, seq, event: seen.event, changes });
                    self.missing.insert(commit);
                    self.rewritten.extend(self.forged.get(&commit));
                }
            }
            Fact::Forged { commit, .. } => _ = self.forged.insert(commit),
            Fact::Seen { number, did, rev, commit } => {
                self.must_be_true(commit, &did)?;
                self.pass(Passed { number, did, rev, commit }, seen)?;
                self.missing.remove(&commit);
            }
            Fact::Relayed { seq, did, rev, commit } => {
                self.must_be_true(commit, &did)?;
                self.pass(Passed { number: seq, did, rev, commit }, seen)?;
            }
            Fact::Refused { by, commit, .. } if by == BY_SERVER => _ = self.missing.remove(&commit),
            Fact::Refused { by, server, did, commit, why, .. } => self.refused(&by, &server, &did, commit, &why)?,
            Fact::Hidden { .. } | Fact::Barred { .. } | Fact::Gap {} | Fact::Verdict { .. } => {}
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Seen { .. })
    }

    fn waits_for(&self) -> Option<String> {
        let commit = self.missing.first()?;
        Some(format!("{} commits have not reached the mesh, such as {commit}", self.missing.len()))
    }

    fn promises(&self) -> Option<Promises> {
        let accounted_for = self.sent.len() - self.missing.len() - self.unreachable;
        Some(Promises::new(self.sent.len(), "sent", accounted_for, "accounted for"))
    }
}
