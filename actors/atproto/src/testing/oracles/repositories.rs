//! Compares the archive with the servers' repositories, behind a relay that bars and hides nothing. Needs the workload `comparison`.
//!
//! - In the end, the archive has exactly the records of each active account, and shows none of any other account.
//!   An account from before the run counts once the relay has passed on a commit of it, or it has written and has never moved.
//!   So does one whose commits had all left its server's window before the relay's first contact.
//!   The protocol has relays refuse a revision that is over five minutes ahead, so such an account counts only if it is inactive.
//! - By then, some record was written. Otherwise the comparison would pass for a system that does nothing.
//! - **V4** The archive takes no tree that no server had.
//! - **V5** When the archive stops warning of an account, it shows no record that was deleted by the last commit that it knows of.
//!
//! It follows the messages that the archive takes. The oracle `archives` checks that readers get what follows from them.

use crate::fact::id;
use crate::identity::syntax::Tid;
use crate::stream::FUTURE_MICROSECONDS;
use crate::testing::server::address;
use crate::wire::Cid;
use crate::wire::frame::CommitEvent;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, Time};
use std::collections::BTreeMap;

component::facts! {
    /// Each of the `records` is `path:contents`, with 0 for a deletion.
    pub(crate) enum Fact {
        Requested {} = "comparison.requested",
        /// The true date, because the scenarios leave the clock of that workload alone.
        Date { microseconds: u64 } = "comparison.date",
        Wrote { did: String, rev: String, before: u64, tree: u64, records: Vec<String> } = "server.wrote",
        Status { did: String, moves: u32, is_active: bool } = "server.status",
        /// The events of an account up to this revision expired before the run.
        Old { did: String, rev: String } = "server.old_account",
        Sent { server: u32, seq: u64, did: String, rev: String } = "server.sent",
        /// A consumer asks for everything, but the events up to this one have left the window during the run.
        Expired { server: u32, seq: u64 } = "server.expired",
        JoinedLate { server: String } = "intake.joined_late",
        Relayed { did: String } = "relay.sent",
        Took { seq: u64, did: String, kind: String, records: Vec<String>, tree: u64 } = "archive.took",
        /// The archive no longer warns of an account that it knew to have reached this revision.
        Unmarked { did: String, rev: Option<String> } = "archive.unmarked",
    }
}

pub(crate) fn wrote(event: &CommitEvent<'_>, tree: &Cid) -> Fact {
    Fact::Wrote {
        did: event.repo.to_owned(),
        rev: event.rev.to_owned(),
        before: event.prev_data.as_ref().map_or(0, id),
        tree: id(tree),
        records: event.ops.iter().map(|op| format!("{}:{}", op.path, op.cid.as_ref().map_or(0, id))).collect(),
    }
}

/// Contents by path.
pub(super) type Records = BTreeMap<String, String>;

#[derive(Clone, Debug, Default)]
pub(crate) struct Repositories {
    is_requested: bool,
    /// A moment of the run, and its date in microseconds since 1970.
    date: Option<(Time, u64)>,
    trees: BTreeMap<u64, Records>,
    hosted: BTreeMap<String, Hosted>,
    /// The account and revision of each commit, by its server and number.
    sent: BTreeMap<(u32, u64), (String, String)>,
    /// The last event that each server could not give to a new consumer.
    expired: BTreeMap<u32, u64>,
    /// Each account's state after each of its messages.
    archived: BTreeMap<String, BTreeMap<u64, Archived>>,
}

#[derive(Clone, Debug, Default)]
struct Hosted {
    rev: String,
    /// When that revision was written.
    written: Time,
    tree: u64,
    moves: u32,
    is_active: bool,
    /// The last revision that expired before the relay's first contact, if the account is that old.
    old_rev: Option<String>,
    is_relayed: bool,
    /// The tree of each revision.
    trees: BTreeMap<String, u64>,
}

impl Hosted {
    /// Whether the relay has to know the account. A move may void the only commits that an old account has made in the run.
    fn is_due(&self) -> bool {
        self.is_relayed || self.old_rev.as_ref().is_none_or(|old| *old < self.rev && self.moves == 0)
    }
}

#[derive(Clone, Debug, Default)]
struct Archived {
    records: Records,
    tree: u64,
    is_off: bool,
}

pub(super) fn apply(records: &mut Records, changes: &[String]) {
    for (path, contents) in changes.iter().filter_map(|change| change.rsplit_once(':')) {
        if contents == "0" {
            records.remove(path);
        } else {
            records.insert(path.to_owned(), contents.to_owned());
        }
    }
}

impl Repositories {
    /// Whether a server's clock has given an account a revision that no relay may accept yet.
    fn is_postdated(&self, account: &Hosted) -> bool {
        let (Some((at, date)), Ok(rev)) = (self.date, Tid::parse(&account.rev)) else { return false };
        rev.microseconds() > date + account.written.since(at).as_micros() as u64 + FUTURE_MICROSECONDS
    }

    /// The accounts that the archive must have as their servers do.
    fn due(&self) -> impl Iterator<Item = (&String, &Hosted)> + Clone {
        self.hosted.iter().filter(|(_, hosted)| hosted.is_due() && !(hosted.is_active && self.is_postdated(hosted)))
    }

    fn join(&mut self, joined: &str) {
        let Some((&server, &last)) = self.expired.iter().find(|(server, _)| address(**server) == joined) else {
            return;
        };
        for (_, (did, rev)) in self.sent.range((server, 0)..=(server, last)) {
            let account = self.hosted.entry(did.clone()).or_default();
            account.old_rev = account.old_rev.take().max(Some(rev.clone()));
        }
    }

    fn check_unmarked(&self, did: &str, rev: &str) -> Result<(), Violation> {
        let Some(account) = self.archived.get(did).and_then(|history| history.values().next_back()) else {
            return Ok(());
        };
        let revisions = self.hosted.get(did).into_iter().flat_map(|hosted| &hosted.trees);
        let since = Vec::from_iter(revisions.skip_while(|(known, _)| *known != rev).map(|(_, tree)| *tree));
        // The archive's own tree counts unless it is older than that revision.
        let tree = since.first().filter(|_| !since.contains(&account.tree)).unwrap_or(&account.tree);
        let Some(signed) = self.trees.get(tree).filter(|_| self.is_requested) else { return Ok(()) };
        match account.records.iter().find(|(path, contents)| signed.get(*path) != Some(contents)) {
            Some((path, _)) => {
                Err(Self::broken("V5", "the archive shows a deleted record without a warning", format!("{did}/{path}")))
            }
            None => Ok(()),
        }
    }

    fn take(&mut self, seq: u64, did: String, kind: &str, changes: &[String], tree: u64) {
        // After a restart or a restore, the archive goes on from an earlier message.
        for history in self.archived.values_mut() {
            history.split_off(&seq);
        }
        let history = self.archived.entry(did).or_default();
        let mut account = history.values().next_back().cloned().unwrap_or_default();
        if kind == "deleted" || kind == "sync" && tree != account.tree {
            account.records.clear();
        }
        match kind {
            "commit" | "sync" => account.tree = tree,
            "on" | "off" | "deleted" => account.is_off = kind != "on",
            _ => {}
        }
        apply(&mut account.records, changes);
        history.insert(seq, account);
    }
}

impl Oracle for Repositories {
    type Fact = Fact;
    const NAME: &'static str = "repositories";
    const ABOUT: &'static str = "in the end, the archive has exactly the records that the servers have";
    const INVARIANTS: &'static [&'static str] = &["V4", "V5", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Requested {} => self.is_requested = true,
            Fact::Date { microseconds } => _ = self.date.get_or_insert((seen.at, microseconds)),
            Fact::Wrote { did, rev, before, tree, records } => {
                let mut all = self.trees.get(&before).cloned().unwrap_or_default();
                apply(&mut all, &records);
                self.trees.insert(tree, all);
                let account = self.hosted.entry(did).or_default();
                account.trees.insert(rev.clone(), tree);
                if rev > account.rev {
                    account.rev = rev;
                    account.written = seen.at;
                    account.tree = tree;
                }
            }
            Fact::Old { did, rev } => _ = self.hosted.entry(did).or_default().old_rev.get_or_insert(rev),
            Fact::Sent { server, seq, did, rev } => _ = self.sent.insert((server, seq), (did, rev)),
            Fact::Expired { server, seq } => _ = self.expired.insert(server, seq),
            Fact::JoinedLate { server } => self.join(&server),
            Fact::Relayed { did } => {
                if let Some(account) = self.hosted.get_mut(&did) {
                    account.is_relayed = true;
                }
            }
            Fact::Status { did, moves, is_active } => {
                let account = self.hosted.entry(did).or_default();
                if moves >= account.moves {
                    account.moves = moves;
                    account.is_active = is_active;
                }
            }
            Fact::Took { seq, did, tree, .. } if self.is_requested && tree != 0 && !self.trees.contains_key(&tree) => {
                return Err(Self::broken("V4", "the archive has a forged tree", format!("message {seq} of {did}")));
            }
            Fact::Took { seq, did, kind, records, tree } => self.take(seq, did, &kind, &records, tree),
            Fact::Unmarked { did, rev } => return self.check_unmarked(&did, &rev.unwrap_or_default()),
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        self.is_requested && matches!(fact, Fact::Took { .. })
    }

    fn waits_for(&self) -> Option<String> {
        if !self.is_requested {
            return None;
        }
        let none = Records::new();
        for (did, hosted) in self.due() {
            let expected = self.trees.get(&hosted.tree).filter(|_| hosted.is_active).unwrap_or(&none);
            let archived = self.archived.get(did).and_then(|history| history.values().next_back());
            let shown = archived.filter(|account| !account.is_off).map_or(&none, |account| &account.records);
            if let Some(path) = expected.keys().chain(shown.keys()).find(|it| expected.get(*it) != shown.get(*it)) {
                let fault = if expected.contains_key(path) { "lacks" } else { "still shows" };
                // A DID would give each failure a signature of its own.
                return Some(format!("the archive {fault} {path} of the account with tree {}", hosted.tree));
            }
        }
        None
    }

    fn promises(&self) -> Option<Promises> {
        // Empty repositories match any archive, so a run without records is inconclusive.
        let is_tested = self.is_requested && !self.trees.values().all(Records::is_empty);
        let due = self.due();
        let compared = due.clone().filter(|(did, _)| is_tested && self.archived.contains_key(*did)).count();
        let promises = Promises::new(due.count(), "hosted", compared, "compared with the archive");
        Some(if self.is_requested { promises.expecting_some() } else { promises })
    }
}
