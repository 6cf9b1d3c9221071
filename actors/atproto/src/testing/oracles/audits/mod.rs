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
//! A seed that lowers the memory of the audit or of the mesh excuses what no longer fits into it.

mod gaps;
mod strict;

pub(super) use strict::StrictAudits;

use crate::fact::{BY_SERVER, Fact};
use crate::stream::standing::THROTTLED;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::{BTreeMap, BTreeSet};

/// The oracle, as far as a [`Fact`] can tell. Scenarios run a stricter one, which also knows where each gap ends.
#[derive(Clone, Debug, Default)]
pub struct Audits {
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
    /// The commits that the audit could not judge when they got their verdict.
    excused: BTreeSet<u64>,
    /// Whether the audit has missed something.
    has_gap: bool,
}

impl Audits {
    fn has_changed(&self, commit: u64) -> bool {
        self.seen.get(&commit).is_some_and(|did| self.changed.contains(did))
    }

    /// Describes the commits that lack a verdict, among those that are due one.
    fn unjudged<'a>(&'a self, is_due: impl Fn(&'a u64) -> bool) -> Option<String> {
        let mut open = self.seen.keys().filter(|commit| !self.verdicts.contains_key(commit) && is_due(commit));
        let commit = open.next()?;
        Some(format!("{} commits have no verdict, such as {commit}", 1 + open.count()))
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
}

impl Oracle for Audits {
    type Fact = Fact;
    const NAME: &'static str = "audits";
    const ABOUT: &'static str = "the audit finds what a relay hides, and accuses it of nothing else (M3)";
    const INVARIANTS: &'static [&'static str] = &["M3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Key { did, .. } => {
                if !self.known.insert(did.clone()) {
                    self.changed.insert(did);
                }
            }
            Fact::Gone { did, .. } => _ = self.changed.insert(did),
            Fact::Seen { commit, did, .. } => _ = self.seen.insert(commit, did),
            Fact::Relayed { commit, .. } => {
                self.relayed.insert(commit);
                return self.check(commit);
            }
            Fact::Hidden { commit, .. } => _ = self.hidden.insert(commit),
            Fact::Barred { commit, why, .. } => {
                self.barred.insert(commit);
                self.withheld.insert((commit, if why == THROTTLED { THROTTLED } else { "policy" }));
            }
            Fact::Gap {} => self.has_gap = true,
            Fact::Verdict { commit, verdict, .. } => {
                if self.has_gap || self.has_changed(commit) {
                    self.excused.insert(commit);
                }
                self.verdicts.insert(commit, (verdict, seen.event));
                return self.check(commit);
            }
            // The relay may come to bar the account later.
            Fact::Refused { by, commit, .. } if by == "relay" => _ = self.barred.insert(commit),
            Fact::Refused { by, commit, .. } if by == BY_SERVER => _ = self.purged.insert(commit),
            Fact::Sent { .. } | Fact::Forged { .. } | Fact::Refused { .. } => {}
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Verdict { .. })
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
        self.unjudged(|_| true)
    }

    fn promises(&self) -> Option<Promises> {
        let audited = self.seen.keys().filter(|commit| self.verdicts.contains_key(commit)).count();
        Some(Promises::new(self.seen.len(), "seen", audited, "audited"))
    }
}
