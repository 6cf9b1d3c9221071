//! Turns the last round into facts for the oracles, and says what the earlier rounds leave in doubt.

use super::{Checker, FinalChecks, text_of, why};
use crate::application_checks::listing::{List, Listing, is_part_of};
use crate::units::{counted, show_roughly};
use contract::{Observed, Time, Value};
use oracles::delivery::Fact;
use oracles::{Assertion, Facts};
use std::collections::BTreeSet;

impl FinalChecks {
    /// Returns the facts of the last round. If `accepts_relapses`, whatever once held after the faults counts.
    pub fn decide(&mut self, now: Time, accepts_relapses: bool) -> Vec<Observed> {
        let mut facts = Vec::new();
        let mut state = |checker: &Checker, fact: contract::Fact| {
            facts.extend(checker.latest.as_ref().map(|latest| Observed { at: now, mark: fact, ..*latest }));
        };
        let counts = |it: &&Checker| !(accepts_relapses && it.has_relapsed()) && !self.is_forgiven(it);
        for checker in self.checkers.values().filter(counts).filter(|it| !it.lists_received || it.lines().is_none()) {
            state(checker, assertion(checker));
        }
        for (role, listing) in &self.listings {
            let first = self.checkers_of(role).next().expect("a list has a node");
            let mut received = self.received(role);
            received.retain(|(_, id)| !self.forgiven.contains_key(*id));
            let listed = BTreeSet::from_iter(received.iter().map(|(_, id)| *id));
            let is_gone = |id: &&Value| {
                self.is_excused(listing, id)
                    || (accepts_relapses && listing.expires.is_none() && listing.since_healing.contains(*id))
            };
            let gone = self.acknowledged.keys().filter(|id| !listed.contains(id)).filter(is_gone);
            received.extend(gone.chain(listing.repeated()).map(|id| (first, id)));
            let consumer = || Value::from(*role);
            state(first, Fact::Draining { consumer: consumer() }.into_fact());
            for (checker, message) in received {
                state(checker, Fact::Received { consumer: consumer(), message: message.clone() }.into_fact());
            }
            state(first, Fact::Drained { consumer: consumer() }.into_fact());
        }
        for checker in self.periodic_jobs() {
            state(checker, self.assert_ticks(checker));
        }
        // The oracle `convergence` waits for a first client, and a scenario with checks needs none.
        if let Some(checker) = self.checkers.values().next().filter(|_| !self.has_clients) {
            state(checker, contract::Fact::new("workload.done"));
        }
        self.is_decided = true;
        facts
    }

    /// A plain check does not say which step it misses, so any loss of such a store may be why it fails.
    fn is_forgiven(&self, checker: &Checker) -> bool {
        !self.forgiven.is_empty() && !checker.lists_received && checker.lines().is_none()
    }

    /// After the decision: a check has failed at some time, and only the scenario could say that it may.
    pub fn doubt(&self) -> Option<String> {
        let relapse =
            self.checkers.values().find(|it| it.has_relapsed() && !self.is_forgiven(it)).and_then(|_| self.relapse());
        let relapse = relapse.map(|relapse| {
            format!("{relapse}, also without faults: unless that is a bug, set `limits.watch` to a time for which it must hold")
        });
        let expiry = || self.listings.iter().find_map(|(role, listing)| doubt_about_expiry(role, listing));
        relapse.or_else(expiry).or_else(|| self.doubt_about_delay()).or_else(|| self.doubt_about_ticks())
    }

    fn doubt_about_delay(&self) -> Option<String> {
        let mut checkers = self.checkers.values().filter(|it| it.lines().is_some());
        let (role, (failure, time)) = checkers.find_map(|it| Some((it.role, it.overdue_failure.as_ref()?)))?;
        Some(format!(
            "`finally` of {role} still fails {} after the faults or a step ({}), and passes only later: if the work may \
             take that long, set `limits.liveness = \"{}\"`",
            show_roughly(*time),
            why(failure),
            show_roughly(*time * 2)
        ))
    }

    /// Names a periodic job that the watch has not tested.
    fn doubt_about_ticks(&self) -> Option<String> {
        let is_untested = |it: &&Checker| it.ticks.is_some_and(|ticks| self.waking_times.due(ticks).next().is_none());
        let role = self.periodic_jobs().find(is_untested)?.role;
        Some(format!(
            "no tick of the periodic job of {role} came during the watch: raise `limits.watch`, or set `date`"
        ))
    }

    /// The first node of each role whose `finally.ticks` has printed its lists.
    fn periodic_jobs(&self) -> impl Iterator<Item = &Checker> {
        let roles = BTreeSet::from_iter(self.checkers.values().filter(|it| it.ticks.is_some()).map(|it| it.role));
        let listed = roles.into_iter().filter(|role| self.checkers_of(role).all(|it| it.lines().is_some()));
        listed.filter_map(|role| self.checkers_of(role).next())
    }

    fn assert_ticks(&self, checker: &Checker) -> contract::Fact {
        let lines = self.received(checker.role).into_iter().filter_map(|(_, line)| text_of(line));
        let mistake = checker.ticks.and_then(|ticks| self.waking_times.check(ticks, lines).err());
        let message = format!("the periodic job of {} runs once for each tick", checker.role);
        let fact = Assertion::Always { message, condition: mistake.is_none() }.into_fact();
        let Some(mistake) = mistake else { return fact };
        fact.with("details", mistake.details)
            .with("shape", format!("`finally.ticks` of {}: {}", checker.role, mistake.shape))
    }

    /// Names the steps that were not judged, because the scenario says so.
    pub fn exemptions(&self) -> impl Iterator<Item = String> {
        let stores = BTreeSet::from_iter(self.forgiven.values()).into_iter().map(|role| {
            let steps = counted(self.forgiven.values().filter(|it| *it == role).count(), "step");
            format!("{role} has `durable = false`, and its crashes have left {steps} unjudged")
        });
        let unseen = self.listings.iter().filter(|(_, listing)| !listing.unseen.is_empty()).map(|(role, listing)| {
            format!("{} may have expired between two lists of {role}, unjudged", counted(listing.unseen.len(), "step"))
        });
        stores.chain(unseen)
    }

    /// Names each plain `finally` that passed only when it was repeated.
    pub fn early_failures(&self) -> impl Iterator<Item = String> {
        self.checkers.values().filter(|it| it.has_passed && !it.lists_received).filter_map(|checker| {
            let failure = checker.early_failure.as_ref()?;
            Some(format!("`finally` of {} failed at {} ({}), and passed later", checker.role, failure.at, why(failure)))
        })
    }

    /// After the watch, a sign that the command for `received` is wrong, and not the application.
    pub fn complaint(&self) -> Option<String> {
        self.listings.keys().find_map(|role| {
            let lists = Vec::from_iter(self.checkers_of(role).map(|checker| self.list(checker)));
            let is_same = |list: &List<'_, _>| list.ids.len() == lists[0].ids.len() && is_part_of(&list.ids, &lists[0].ids);
            if self.checkers_of(role).any(|checker| checker.lines().is_none() && !checker.has_passed) {
                Some("`finally.received` fails".to_owned())
            } else if let Some(line) = self.foreign_line(role) {
                Some(format!(
                    "`finally.received` must print only the ids of steps, one on each line, but prints {line}; \
                     also look for old data in the project"
                ))
            } else if self.listings[role].is_empty() && self.forgiven.is_empty() && self.checkers_of(role).any(|checker| checker.is_outside) {
                Some(format!(
                    "no request with the id of a step has taken effect at {role}: call it at http://{role} with the id in \
                     plain text, or name the requests that take effect, as in outside = \"GET /charge\""
                ))
            } else if self.listings[role].is_empty() && self.forgiven.is_empty() {
                Some("`finally.received` prints nothing, so no step has taken effect; if a job may wait for days, set `limits.watch`".to_owned())
            } else {
                (lists.len() > 1 && !lists[0].is_remote && lists.iter().all(is_same)).then(|| format!(
                    "`finally.received` prints the same ids on all nodes of {role}: either each of them does every job, \
                     or they hold copies of one list, and the command belongs on a role with one node"
                ))
            }
        })
    }
}

fn doubt_about_expiry(role: &str, listing: &Listing) -> Option<String> {
    let (listed, gone) = listing.ages_of_leavers.filter(|_| listing.expires.is_none())?;
    let (listed, gone) = (show_roughly(listed), show_roughly(gone));
    Some(format!(
        "ids leave the list of {role}, the first between {listed} and {gone} after its step: unless that is a bug, state \
         for how long they stay, as in `program.{role}.expires = \"{listed}\"`"
    ))
}

fn assertion(checker: &Checker) -> contract::Fact {
    let message = format!("`finally` of {} passes", checker.role);
    let fact = Assertion::Always { message, condition: checker.lines().is_some() }.into_fact();
    let text = |name| checker.latest.as_ref().and_then(|latest| latest.mark.text(name));
    match text("why").zip(text("shape")) {
        Some((why, shape)) => {
            fact.with("details", why).with("shape", format!("`finally` of {} fails: {shape}", checker.role))
        }
        None => fact,
    }
}
