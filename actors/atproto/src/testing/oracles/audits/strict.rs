//! Checks the excuse for each commit that the audit calls unverifiable, with marks that are no [`Fact`].

use super::Audits;
use super::gaps::Gaps;
use crate::fact::Fact;
use crate::testing::server::address;
use component::oracle::{Promises, Violation};
use component::{Facts, Oracle, Unreadable};
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// [`Audits`] as scenarios run it.
#[derive(Clone, Debug, Default)]
pub(crate) struct StrictAudits {
    audits: Audits,
    /// By the server's address.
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
    memory: Memory,
}

/// What a seed's lower limits excuse. No run is long enough to fill the memory that production has.
#[derive(Clone, Debug, Default)]
struct Memory {
    /// Whether the audit remembers fewer of the relay's events.
    may_forget: bool,
    has_forgotten: bool,
    /// How many commits the mesh keeps for an audit that is behind.
    unaudited_max: Option<u64>,
    /// The lowest number that the mesh has given each commit, and the highest number of all.
    numbers: BTreeMap<u64, u64>,
    last_number: u64,
}

impl Memory {
    fn see_sighting(&mut self, commit: u64, number: u64) {
        self.numbers.entry(commit).and_modify(|lowest| *lowest = number.min(*lowest)).or_insert(number);
        self.last_number = self.last_number.max(number);
    }

    /// Whether enough later sightings have come for the mesh to drop this one.
    fn may_have_dropped(&self, commit: u64) -> bool {
        self.unaudited_max.zip(self.numbers.get(&commit)).is_some_and(|(max, number)| self.last_number - number >= max)
    }
}

impl StrictAudits {
    fn was_skipped(&self, server: &str, seq: u64) -> bool {
        self.skipped.get(server).is_some_and(|all| all.iter().any(|numbers| numbers.contains(&seq)))
    }

    /// Whether the relay has asked for an event too late. It can still hide its commit: in a `#sync` that repeats it, or
    /// before it reads that part of the stream again.
    fn was_missed(&self, server: &str, seq: u64) -> bool {
        self.was_skipped(server, seq) && self.expired.get(server).is_some_and(|last| seq <= *last)
    }

    /// After a restart, the relay may skip a commit that it had hidden.
    fn see_skipped(&mut self, server: String, numbers: RangeInclusive<u64>) {
        for (commit, (sender, seq)) in &self.senders {
            let is_credible = self.hidden_earlier.contains(commit);
            if *sender == server && numbers.contains(seq) && is_credible && !self.audits.verdicts.contains_key(commit) {
                self.audits.unread.insert(*commit);
            }
        }
        self.skipped.entry(server).or_default().push(numbers);
    }

    fn see_detail(&mut self, detail: Detail, seen: &Observed) -> Result<(), Violation> {
        match detail {
            Detail::Numbers { server, first, last } => self.see_skipped(server, first..=last),
            Detail::LeftWindow { server, seq } => _ = self.expired.insert(address(server), seq),
            Detail::Late { commit } => _ = self.overdue.insert(commit),
            Detail::BaseWanted { server } => self.gaps.want_base(server),
            Detail::Base { server, seq, gap } => {
                self.auditor = Some(seen.process);
                self.gaps.take_base((server, gap), seq);
            }
            Detail::Refusal { server, seq } => _ = self.refusals.insert((server, seq)),
            Detail::Excuse { commit, why, server, seq, gap } => {
                let is_true = match &*why {
                    "gap" if self.memory.has_forgotten => true,
                    "gap" => self.audits.has_gap && self.gaps.contains(&(server, gap), seq, commit),
                    "refused" => self.audits.has_changed(commit) && self.refusals.contains(&(server, seq)),
                    "identity" => self.audits.has_changed(commit),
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
            Detail::Lowered { limit, .. } if limit == "UNMATCHED_MAX" => self.memory.may_forget = true,
            Detail::Lowered { limit, to } if limit == "UNAUDITED_MAX" => self.memory.unaudited_max = Some(to),
            Detail::Forgetting {} => self.memory.has_forgotten = self.memory.may_forget,
            Detail::AccountVerdict { .. } | Detail::Lowered { .. } => {}
            Detail::Restored {} | Detail::Replaced {} => self.findings.clear(),
        }
        Ok(())
    }

    fn see_verdict(&mut self, commit: u64, verdict: &str) -> Result<(), Violation> {
        if self.late.contains(&commit) && !self.audits.hidden.contains(&commit) {
            self.audits.unread.insert(commit);
        }
        // After a move, the mesh may have seen the commit on another server than its sender.
        let is_new_arrival = verdict.starts_with("arrived") && !self.audits.verdicts.contains_key(&commit);
        if is_new_arrival
            && !self.audits.has_changed(commit)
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
}

component::facts! {
    pub(crate) enum Detail {
        Numbers { server: String, first: u64, last: u64 } = "intake.numbers_skipped",
        LeftWindow { server: u32, seq: u64 } = "server.left_window",
        Late { commit: u64 } = "audit.late",
        BaseWanted { server: String } = "audit.base_wanted",
        Base { server: String, seq: u64, gap: u64 } = "audit.base",
        Refusal { server: String, seq: u64 } = "relay.refusal_admitted",
        Excuse { commit: u64, why: String, server: String, seq: u64, gap: u64 } = "audit.excuse",
        AccountVerdict { did: String, seq: u64, verdict: String } = "audit.account_verdict",
        Forgetting {} = "audit.forgetting",
        Lowered { limit: String, to: u64 } = "system.lowered",
        Restored {} = "operator.restored",
        Replaced {} = "operator.disk_replaced",
    }
}

pub(crate) enum AnyFact {
    Fact(Fact),
    Detail(Detail),
}

impl Facts for AnyFact {
    fn into_fact(self) -> contract::Fact {
        match self {
            AnyFact::Fact(fact) => fact.into_fact(),
            AnyFact::Detail(detail) => detail.into_fact(),
        }
    }

    fn read(fact: &contract::Fact) -> Option<Result<Self, Unreadable>> {
        match Fact::read(fact) {
            Some(fact) => Some(fact.map(AnyFact::Fact)),
            None => Some(Detail::read(fact)?.map(AnyFact::Detail)),
        }
    }

    fn may_have_kind(kind: &str) -> bool {
        Fact::may_have_kind(kind) || Detail::may_have_kind(kind)
    }
}

impl Oracle for StrictAudits {
    type Fact = AnyFact;
    const NAME: &'static str = Audits::NAME;
    const ABOUT: &'static str = Audits::ABOUT;
    const INVARIANTS: &'static [&'static str] = Audits::INVARIANTS;

    fn see(&mut self, fact: AnyFact, seen: &Observed) -> Result<(), Violation> {
        let fact = match fact {
            AnyFact::Fact(fact) => fact,
            AnyFact::Detail(detail) => return self.see_detail(detail, seen),
        };
        match &fact {
            Fact::Sent { server, seq, commit, .. } => {
                self.senders.insert(*commit, (address(*server), *seq));
                if self.was_skipped(&address(*server), *seq) {
                    self.late.insert(*commit);
                }
            }
            Fact::Refused { by, commit, why, .. } if by == "relay" && why != "known" => {
                _ = self.refused.insert(*commit);
            }
            Fact::Seen { commit, number, .. } => self.memory.see_sighting(*commit, *number),
            Fact::Gap {} => self.gaps.begin(),
            Fact::Hidden { commit, .. } if !self.audits.hidden.contains(commit) => {
                self.relay = Some(seen.process);
                if let Some((server, _)) = self.senders.get(commit) {
                    self.gaps.see_hidden(server, *commit);
                }
            }
            Fact::Verdict { commit, verdict, .. } => self.see_verdict(*commit, verdict)?,
            _ => {}
        }
        self.audits.see(fact, seen)
    }

    fn counts(&self, fact: &AnyFact) -> bool {
        matches!(fact, AnyFact::Fact(fact) if self.audits.counts(fact))
    }

    fn ended(&mut self, process: ProcessId) {
        if self.auditor == Some(process) {
            self.gaps.restart();
        } else if self.relay == Some(process) {
            self.hidden_earlier.clone_from(&self.audits.hidden);
        }
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        self.audits.excused.clone_from(&self.excused);
        self.audits.at_rest()
    }

    fn waits_for(&self) -> Option<String> {
        // Until its server sends another event, a relay has not passed one that it missed, so the audit calls it unread.
        let is_missed = |commit| self.senders.get(commit).is_some_and(|(server, seq)| self.was_missed(server, *seq));
        let is_unread = |commit| self.overdue.contains(commit) && is_missed(commit);
        self.audits.unjudged(|commit| !is_unread(commit) && !self.memory.may_have_dropped(*commit))
    }

    fn promises(&self) -> Option<Promises> {
        self.audits.promises()
    }
}
