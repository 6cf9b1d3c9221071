//! Compares what readers get with what the stream says.
//!
//! - **V1** A reader gets the exact record, or learns that there is none. **V2** Proofs lead to the root.
//! - **V3** No reply lacks anything, unless faults have destroyed data.
//! - **B1** Nothing that was deleted before the request is visible. **B2** Nothing else is hidden.
//!
//! Each reply says which message the archive had last. The oracle works out what must be visible at that point, from all
//! messages in order, and compares everything.

use crate::fact::{Fact, REPAIRED_TO};
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Archives {
    messages: BTreeMap<u64, Message>,
    accounts: BTreeMap<String, Account>,
    /// The archive's last message when each request was sent.
    asked: BTreeMap<u64, u64>,
    /// Commits that the relay has sent.
    relayed: BTreeMap<u64, Relayed>,
    /// Commits that the archive has stored or rejected.
    archived: BTreeSet<u64>,
    has_missed: bool,
    /// The messages that the last incomplete reply lacked.
    missing: Option<String>,
    /// The messages that a reply or a proof was compared with.
    read: BTreeSet<u64>,
}

#[derive(Clone, Debug)]
struct Relayed {
    did: String,
    rev: String,
}

#[derive(Clone, Debug)]
struct Message {
    did: String,
    /// The commit that it is about, or 0.
    commit: u64,
    is_account: bool,
    records: Vec<Record>,
    /// The message since when nothing of this one is visible.
    gone: Option<u64>,
}

#[derive(Clone, Debug, Default)]
struct Account {
    messages: Vec<u64>,
    /// When it was switched off (true) or on.
    switched: Vec<(u64, bool)>,
    tree: u64,
    /// Messages before this one may be hidden: damaged files have kept the archive from knowing better.
    unsure: u64,
    /// A fetched repository stands for the commits up to this revision.
    repaired_to: String,
}

#[derive(Clone, Debug)]
struct Record {
    path: String,
    cid: u64,
    /// The message that has replaced or deleted it.
    replaced: Option<u64>,
}

/// Which messages a reply may lack, as `first-last,first-last`.
type Missing<'m> = Option<&'m str>;

impl Archives {
    fn take(&mut self, seq: u64, did: String, kind: &str, commit: u64, records: &[String], tree: u64) {
        let account = self.accounts.entry(did.clone()).or_default();
        let is_new_tree = kind == "sync" && account.tree != tree;
        if matches!(kind, "commit" | "sync") {
            account.tree = tree;
        }
        match kind {
            "on" => account.switched.push((seq, false)),
            "off" | "deleted" => account.switched.push((seq, true)),
            _ => {}
        }
        let records: Vec<_> = records.iter().map(|text| text.rsplit_once(':').unwrap_or((text, "0"))).collect();
        for earlier in &account.messages {
            let Some(message) = self.messages.get_mut(earlier) else { continue };
            if kind == "deleted" || is_new_tree {
                message.gone.get_or_insert(seq);
            }
            for record in &mut message.records {
                if records.iter().any(|(path, _)| *path == record.path) {
                    record.replaced.get_or_insert(seq);
                }
            }
        }
        account.messages.push(seq);
        let records = records.into_iter().map(|(path, cid)| Record {
            path: path.to_owned(),
            cid: cid.parse().unwrap_or(0),
            replaced: None,
        });
        let is_account = matches!(kind, "on" | "off" | "deleted");
        let records = records.collect();
        self.messages.insert(seq, Message { did, commit, is_account, records, gone: None });
    }

    fn is_inactive(&self, did: &str, as_of: u64) -> bool {
        let mut switched = self.accounts.get(did).into_iter().flat_map(|account| &account.switched);
        switched.rfind(|(seq, _)| *seq <= as_of).is_some_and(|(_, is_inactive)| *is_inactive)
    }

    /// The visible records of a message that have contents. `None` if the whole message is hidden.
    fn visible(&self, message: &Message, as_of: u64) -> Option<BTreeSet<u64>> {
        let is_over = |since: Option<u64>| since.is_some_and(|since| since <= as_of);
        let mut current = message.records.iter().filter(|record| !is_over(record.replaced)).peekable();
        let is_empty = !message.records.is_empty() && current.peek().is_none();
        let is_inactive = !message.is_account && self.is_inactive(&message.did, as_of);
        if is_empty || is_inactive || is_over(message.gone) {
            return None;
        }
        Some(current.map(|record| record.cid).filter(|cid| *cid > 0).collect())
    }

    /// A reply must take into account all that the archive had when the request was asked.
    fn is_current(&self, id: u64, as_of: u64) -> Result<(), Violation> {
        let had = self.asked.get(&id).copied().unwrap_or(0);
        if as_of < had {
            let facts = format!("the archive had message {had}, and answers as of {as_of}");
            let old = Self::broken("B1", "an answer is out of date", facts);
            // The relay may have lost the message too.
            return Err(if self.has_missed { old.of_loss() } else { old });
        }
        Ok(())
    }

    /// Whether damaged files excuse that a message is not visible.
    fn may_lack(&self, seq: u64, missing: Missing<'_>) -> bool {
        let has = |range: &str| {
            let (first, last) = range.split_once('-').unwrap_or_default();
            first.parse().is_ok_and(|first: u64| first <= seq) && last.parse().is_ok_and(|last: u64| seq <= last)
        };
        let account = self.messages.get(&seq).and_then(|message| self.accounts.get(&message.did));
        missing.is_some_and(|missing| missing.split(',').any(has))
            || account.is_some_and(|account| seq < account.unsure)
    }

    fn got(&mut self, as_of: u64, did: &str, path: &str, cid: u64, missing: Missing<'_>) -> Result<(), Violation> {
        let seqs = self.accounts.get(did).into_iter().flat_map(|account| &account.messages);
        let latest = seqs.filter(|seq| **seq <= as_of).rev().find_map(|seq| {
            let message = self.messages.get(seq)?;
            let record = message.records.iter().find(|record| record.path == path)?;
            Some((*seq, self.visible(message, as_of).map_or(0, |_| record.cid)))
        });
        let due = latest.map(|(seq, _)| seq).filter(|seq| !self.may_lack(*seq, missing));
        self.read.extend(due);
        let (seq, expected) = latest.unwrap_or((0, 0));
        if cid == expected || cid == 0 && self.may_lack(seq, missing) {
            return Ok(());
        }
        let facts = format!("{did}/{path} as of {as_of} is {expected}, and the reader got {cid}");
        Err(match (cid, expected) {
            (0, _) => Self::broken("B2", "a record is hidden that is not deleted", facts),
            (_, 0) => Self::broken("B1", "a deleted record is visible", facts),
            _ => Self::broken("V1", "a reader gets another record", facts),
        })
    }

    fn saw(
        &mut self,
        as_of: u64,
        did: Option<&str>,
        seqs: RangeInclusive<u64>,
        messages: &[String],
        missing: Missing<'_>,
    ) -> Result<(), Violation> {
        let all = self.messages.range(seqs.start()..).take_while(|(seq, _)| seqs.contains(seq));
        // The reply about an inactive account is empty.
        let is_inactive = did.is_some_and(|did| self.is_inactive(did, as_of));
        let of = all.filter(|(_, message)| !is_inactive && did.is_none_or(|did| message.did == did));
        let due = Vec::from_iter(of.clone().map(|(seq, _)| *seq).filter(|seq| !self.may_lack(*seq, missing)));
        self.read.extend(due);
        let expected: BTreeSet<String> = of
            .filter_map(|(seq, message)| {
                let cids = self.visible(message, as_of)?;
                Some(format!("{seq}:{}", cids.iter().map(u64::to_string).collect::<Vec<_>>().join(",")))
            })
            .collect();
        let seen: BTreeSet<String> = messages.iter().cloned().collect();
        if let Some(wrong) = seen.difference(&expected).next() {
            let facts = format!("as of {as_of}, a reader sees message {wrong}");
            return Err(Self::broken("B1", "something deleted is visible", facts));
        }
        let is_hidden = |message: &&String| {
            let seq = message.split(':').next().and_then(|seq| seq.parse().ok()).unwrap_or(0);
            !self.may_lack(seq, missing)
        };
        if let Some(hidden) = expected.difference(&seen).find(is_hidden) {
            let facts = format!("as of {as_of}, a reader does not see message {hidden}");
            return Err(Self::broken("B2", "something is hidden that is not deleted", facts));
        }
        Ok(())
    }
}

impl Oracle for Archives {
    type Fact = Fact;
    const NAME: &'static str = "archives";
    const ABOUT: &'static str =
        "readers of the archive see all that is not deleted, and nothing else (V1, V2, V3, B1, B2)";
    const INVARIANTS: &'static [&'static str] = &["V1", "V2", "V3", "B1", "B2", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Relayed { commit, did, rev, .. } => _ = self.relayed.insert(commit, Relayed { did, rev }),
            Fact::Took { seq, did, kind, commit, records, tree } => {
                self.archived.insert(commit);
                if let Some(rev) = seen.mark.text(REPAIRED_TO) {
                    rev.clone_into(&mut self.accounts.entry(did.clone()).or_default().repaired_to);
                }
                match self.messages.get(&seq) {
                    None => self.take(seq, did, &kind, commit, &records, tree),
                    // A restart tells of it again.
                    Some(known) if known.did == did && known.commit == commit => {}
                    Some(_) => {
                        let facts = format!("there is another message {seq} now");
                        return Err(Self::broken("V3", "the archive has forgotten a message", facts).of_loss());
                    }
                }
            }
            Fact::Unsure { seq, did } => {
                let account = self.accounts.entry(did).or_default();
                account.unsure = account.unsure.max(seq);
            }
            // Its key has been replaced, or cannot be looked up. The oracle `repositories` waits for the repair.
            Fact::Rejected { commit, .. } => _ = self.archived.insert(commit),
            Fact::Missed {} => self.has_missed = true,
            Fact::Asks { id } => _ = self.asked.insert(id, self.messages.len() as u64),
            Fact::Got { id, as_of, did, path, cid, missing } => {
                self.missing = missing.clone().or(self.missing.take());
                self.is_current(id, as_of)?;
                self.got(as_of, &did, &path, cid, missing.as_deref()).map_err(|it| it.seen_in(&[seen.event]))?;
            }
            Fact::Saw { id, as_of, did, from, to, messages, missing } => {
                self.missing = missing.clone().or(self.missing.take());
                self.is_current(id, as_of)?;
                self.saw(as_of, did.as_deref(), from..=to, &messages, missing.as_deref())
                    .map_err(|it| it.seen_in(&[seen.event]))?;
            }
            Fact::Proved { seq, is_valid, .. } => {
                self.read.insert(seq);
                if !is_valid {
                    let facts = format!("the proof of message {seq} does not lead to the root");
                    return Err(Self::broken("V2", "a proof is wrong", facts));
                }
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Got { .. } | Fact::Saw { .. } | Fact::Proved { .. })
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        let Some(missing) = &self.missing else { return Ok(()) };
        Err(Self::broken("V3", "an answer lacks messages", format!("messages {missing} cannot be read")).of_loss())
    }

    fn waits_for(&self) -> Option<String> {
        let is_repaired =
            |it: &Relayed| self.accounts.get(&it.did).is_some_and(|account| it.rev <= account.repaired_to);
        let mut missing = self
            .relayed
            .iter()
            .filter(|(commit, it)| !self.has_missed && !self.archived.contains(commit) && !is_repaired(it));
        let (commit, _) = missing.next()?;
        Some(format!("{} commits are not in the archive, such as {commit}", 1 + missing.count()))
    }

    fn promises(&self) -> Option<Promises> {
        let promises = Promises::new(self.messages.len(), "archived", self.read.len(), "read back");
        Some(promises.with_advice("add a workload that reads the archive"))
    }
}
