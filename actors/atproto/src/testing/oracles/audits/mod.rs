//! Compares the audit's verdicts with what the relay has really done (M3).
//!
//! - What is called hidden, the relay had hidden by then.
//! - What was hidden is called hidden, unless the audit could not know it: because the commit fell into a gap in the relay's
//!   stream, because it left the server's window or was removed from it, or because the relay may have refused it after a
//!   change of key or server. Nor can it know that the relay will hide a commit whose number the server had skipped.
//! - What the relay does not pass on by its policy is called that.
//! - A restart excuses nothing, and takes no finding back.
//! - Every commit that the mesh has seen gets a verdict, unless it left the server's window before the relay read it.
//!
//! A full memory excuses only what the audit or the mesh reports as forgotten: see [`memory`].

mod facts;
mod gaps;
mod memory;

use crate::fact::{BY_SERVER, Fact};
use crate::stream::standing::THROTTLED;
use crate::testing::server::address;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use facts::{AnyFact, Detail};
use gaps::Gaps;
use memory::{Base, Dropped, Forgotten};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// The oracle `audits`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Audits {
    /// The commits that the mesh has seen, each with its account.
    seen: BTreeMap<u64, String>,
    relayed: BTreeSet<u64>,
    hidden: BTreeSet<u64>,
    barred: BTreeSet<u64>,
    /// The commits that the relay's policy has barred, each with the verdict that says so.
    withheld: BTreeSet<(u64, &'static str)>,
    /// Commits that servers have removed from their streams.
    purged: BTreeSet<u64>,
    /// Commits that the relay had truly skipped when they got their verdict.
    unread: BTreeSet<u64>,
    /// The last verdict on each commit, and the event that said so.
    verdicts: BTreeMap<u64, (String, u64)>,
    /// Accounts whose identity has changed.
    changed: BTreeSet<String>,
    known: BTreeSet<String>,
    /// Whether the audit has missed something.
    has_gap: bool,
    /// The numbers that the relay has skipped, by their server's address.
    skipped: BTreeMap<String, Vec<RangeInclusive<u64>>>,
    /// The last event that has left a server's window, by its address.
    expired: BTreeMap<String, u64>,
    /// Commits that a server sent with a skipped number, after it had gone back.
    late: BTreeSet<u64>,
    /// The address of the server that sent each commit, and its number there.
    senders: BTreeMap<u64, (String, u64)>,
    /// The commits that the relay hid before its last restart, and may have to read again.
    hidden_earlier: BTreeSet<u64>,
    /// The relay's process, once it has hidden a commit.
    relay: Option<ProcessId>,
    gaps: Gaps,
    /// The servers and numbers of the events that the relay says it may have refused.
    refusals: BTreeSet<(String, u64)>,
    /// The commits that the relay has refused, other than as known. It can still hide one in a `#sync` that repeats it.
    refused: BTreeSet<u64>,
    /// The commits that the relay had not reached when the audit asked.
    overdue: BTreeSet<u64>,
    /// The commits for which the audit has given a true excuse.
    excused: BTreeSet<u64>,
    /// The commits that were called hidden since the operator last took a disk back.
    findings: BTreeSet<u64>,
    auditor: Option<ProcessId>,
    forgotten: Forgotten,
    dropped: Dropped,
}

impl Oracle for Audits {
    type Fact = AnyFact;
    const NAME: &'static str = "audits";
    const ABOUT: &'static str = "the audit finds what a relay hides, and accuses it of nothing else (M3)";
    const INVARIANTS: &'static [&'static str] = &["M3", Violation::MARKS];

    fn see(&mut self, fact: AnyFact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            AnyFact::Fact(fact) => self.see_fact(fact, seen),
            AnyFact::Detail(detail) => self.see_detail(detail, seen),
        }
    }

    fn counts(&self, fact: &AnyFact) -> bool {
        matches!(fact, AnyFact::Fact(Fact::Verdict { .. }))
    }

    fn ended(&mut self, process: ProcessId) {
        if self.auditor == Some(process) {
            self.gaps.restart();
            self.forgotten.restart();
        } else if self.relay == Some(process) {
            self.hidden_earlier.clone_from(&self.hidden);
        }
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        for commit in &self.hidden {
            let Some((verdict, event)) = self.verdicts.get(commit) else { continue };
            let may_be_unknown = self.excused.contains(commit) && verdict == "unverifiable";
            let has_arrived = self.relayed.contains(commit) && verdict.starts_with("arrived");
            // After a restart, the relay reads again what it has hidden, and may then find it gone.
            let is_lost = (self.purged.contains(commit) || self.unread.contains(commit)) && verdict == "unverifiable";
            // A commit that is read twice can be barred once and hidden once. Both verdicts are then true.
            let was_barred = self.withheld.contains(&(*commit, &**verdict));
            if verdict != "hidden" && !has_arrived && !is_lost && !was_barred && !may_be_unknown {
                let facts = format!("the relay has hidden commit {commit}, and the audit says: {verdict}");
                return Err(Self::broken("M3", "a hidden commit is not found", facts).seen_in(&[*event]));
            }
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        // Until its server sends another event, a relay has not passed one that it missed, so the audit calls it unread.
        let is_missed = |commit| self.senders.get(commit).is_some_and(|(server, seq)| self.was_missed(server, *seq));
        let is_unread = |commit| self.overdue.contains(commit) && is_missed(commit);
        let is_due = |commit| !is_unread(commit) && !self.dropped.contains(*commit);
        let mut open = self.seen.keys().filter(|commit| !self.verdicts.contains_key(commit) && is_due(*commit));
        let commit = open.next()?;
        Some(format!("{} commits have no verdict, such as {commit}", 1 + open.count()))
    }

    fn promises(&self) -> Option<Promises> {
        let audited = self.seen.keys().filter(|commit| self.verdicts.contains_key(commit)).count();
        Some(Promises::new(self.seen.len(), "seen", audited, "audited"))
    }
}

impl Audits {
    fn see_fact(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Key { did, .. } => {
                if !self.known.insert(did.clone()) {
                    self.changed.insert(did);
                }
            }
            Fact::Gone { did, .. } => _ = self.changed.insert(did),
            Fact::Sent { server, seq, commit, .. } => {
                self.senders.insert(commit, (address(server), seq));
                if self.was_skipped(&address(server), seq) {
                    self.late.insert(commit);
                }
            }
            Fact::Seen { commit, did, number, .. } => {
                self.seen.insert(commit, did);
                self.dropped.see_sighting(number, commit);
            }
            Fact::Relayed { commit, .. } => {
                self.relayed.insert(commit);
                return self.check(commit);
            }
            Fact::Hidden { commit, .. } => {
                if self.hidden.insert(commit) {
                    self.relay = Some(seen.process);
                    if let Some((server, _)) = self.senders.get(&commit) {
                        self.gaps.see_hidden(server, commit);
                    }
                }
            }
            Fact::Barred { commit, why, .. } => {
                self.barred.insert(commit);
                self.withheld.insert((commit, if why == THROTTLED { THROTTLED } else { "policy" }));
            }
            Fact::Gap {} => {
                self.has_gap = true;
                self.gaps.begin();
            }
            Fact::Verdict { commit, verdict, .. } => {
                self.see_verdict(commit, &verdict)?;
                self.verdicts.insert(commit, (verdict, seen.event));
                return self.check(commit);
            }
            Fact::Refused { by, commit, why, .. } if by == "relay" => {
                // The relay may come to bar the account later.
                self.barred.insert(commit);
                if why != "known" {
                    self.refused.insert(commit);
                }
            }
            Fact::Refused { by, commit, .. } if by == BY_SERVER => _ = self.purged.insert(commit),
            Fact::Forged { .. } | Fact::Refused { .. } => {}
        }
        Ok(())
    }

    fn see_detail(&mut self, detail: Detail, seen: &Observed) -> Result<(), Violation> {
        match detail {
            Detail::Numbers { server, first, last } => self.see_skipped(server, first..=last),
            Detail::LeftWindow { server, seq } => _ = self.expired.insert(address(server), seq),
            Detail::Late { commit } => _ = self.overdue.insert(commit),
            Detail::BaseWanted { server } => self.gaps.want_base(server),
            Detail::Base { server, seq, gap, position } => {
                self.auditor = Some(seen.process);
                self.forgotten.take_base(server.clone(), Base { seq, gap, position });
                self.gaps.take_base((server, gap), seq);
            }
            Detail::Refusal { server, seq } => _ = self.refusals.insert((server, seq)),
            Detail::Excuse { commit, why, server, seq, gap } => {
                let is_true = match &*why {
                    "gap" if self.forgotten.may_contain(&server, seq, gap) => true,
                    "gap" => self.has_gap && self.gaps.contains(&(server, gap), seq, commit),
                    "refused" => self.has_changed(commit) && self.refusals.contains(&(server, seq)),
                    "identity" => self.has_changed(commit),
                    "unknown" => self.was_missed(&server, seq) || self.refused.contains(&commit),
                    _ => false,
                };
                if is_true {
                    self.excused.insert(commit);
                }
            }
            Detail::AccountVerdict { did, seq, verdict } if verdict == "hidden" => {
                let facts = format!("event {seq} of {did} is called hidden, and the relay hides only commits");
                return Err(Self::broken("M3", "a wrong verdict", facts));
            }
            Detail::Forgotten { position, gap, kept, limit } if kept >= limit => self.forgotten.forget(gap, position),
            Detail::SightingsLost { first, last, capacity } => self.dropped.see_loss(first, last, capacity),
            Detail::AccountVerdict { .. } | Detail::Forgotten { .. } => {}
            Detail::Restored {} | Detail::Replaced {} => self.findings.clear(),
        }
        Ok(())
    }

    fn see_verdict(&mut self, commit: u64, verdict: &str) -> Result<(), Violation> {
        if self.late.contains(&commit) && !self.hidden.contains(&commit) {
            self.unread.insert(commit);
        }
        // After a move, the mesh may have seen the commit on another server than its sender.
        let is_new_arrival = verdict.starts_with("arrived") && !self.verdicts.contains_key(&commit);
        if is_new_arrival
            && !self.has_changed(commit)
            && let Some((server, _)) = self.senders.get(&commit)
        {
            self.gaps.see_arrival(server);
        }
        if verdict == "hidden" {
            self.findings.insert(commit);
        } else if self.findings.contains(&commit) {
            let facts = format!("commit {commit} was called hidden, and now the audit says: {verdict}");
            return Err(Self::broken("M3", "a finding is lost", facts));
        }
        Ok(())
    }

    fn check(&self, commit: u64) -> Result<(), Violation> {
        let Some((verdict, event)) = self.verdicts.get(&commit) else { return Ok(()) };
        let wrong = match &**verdict {
            // After a restart with other settings, a relay may pass on what it did hide.
            "hidden" if self.hidden.contains(&commit) => return Ok(()),
            "hidden" if self.relayed.contains(&commit) => "called hidden, and the relay has passed it on",
            "hidden" if self.barred.contains(&commit) => "called hidden, and the relay has a reason",
            "hidden" => "called hidden, and the relay has not had it",
            "throttled" | "policy" if !self.barred.contains(&commit) => "called a matter of policy, and is none",
            "arrived sooner" | "arrived later" if !self.relayed.contains(&commit) => "called arrived, and never was",
            _ => return Ok(()),
        };
        Err(Self::broken("M3", "a wrong verdict", format!("commit {commit} is {wrong}")).seen_in(&[*event]))
    }

    /// After a restart, the relay may skip a commit that it had hidden.
    fn see_skipped(&mut self, server: String, numbers: RangeInclusive<u64>) {
        for (commit, (sender, seq)) in &self.senders {
            let is_credible = self.hidden_earlier.contains(commit);
            if *sender == server && numbers.contains(seq) && is_credible && !self.verdicts.contains_key(commit) {
                self.unread.insert(*commit);
            }
        }
        self.skipped.entry(server).or_default().push(numbers);
    }

    fn has_changed(&self, commit: u64) -> bool {
        self.seen.get(&commit).is_some_and(|did| self.changed.contains(did))
    }

    fn was_skipped(&self, server: &str, seq: u64) -> bool {
        self.skipped.get(server).is_some_and(|all| all.iter().any(|numbers| numbers.contains(&seq)))
    }

    /// Whether the relay has asked for an event too late. It can still hide its commit: in a `#sync` that repeats it, or
    /// before it reads that part of the stream again.
    fn was_missed(&self, server: &str, seq: u64) -> bool {
        self.was_skipped(server, seq) && self.expired.get(server).is_some_and(|last| seq <= *last)
    }
}
