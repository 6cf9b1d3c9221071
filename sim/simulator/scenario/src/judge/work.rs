//! Counts the operations of a run that were invoked and that succeeded, by their kind. A system that refuses
//! everything breaks no invariant, so only these counts show it.

use contract::fact::Name;
use contract::history::{COMPLETE, INVOKE, Outcome};
use contract::{Fact, ProcessId};
use oracles::skipped::Preparation;
use std::collections::{BTreeMap, BTreeSet};

/// With these prefixes, a sweep counts each kind of operation like a kind of fact.
pub const INVOKED: &str = "history.invoke:";
/// See [`INVOKED`].
pub const SUCCEEDED: &str = "history.ok:";

/// Fewer operations may all fail by chance, as in a shrunk scenario.
pub const OPERATIONS_MIN: u64 = 8;
/// Bounds the counts if a client puts arguments into the names of its operations. Further kinds share one name.
const ACTIONS_MAX: usize = 64;
const OTHER: &str = "other";
/// How the driver of a `Client` shows a reply that is an `Err`. It reports every reply as `ok`.
const ERROR_REPLY: &str = "Some(Err(";

/// The operations of one run.
#[derive(Clone, Debug, Default)]
pub struct Work {
    actions: Vec<Action>,
    /// The place in `actions` of each open operation, by its id.
    open: BTreeMap<u64, usize>,
    preparation: Preparation,
}

/// One kind of operation.
#[derive(Clone, Debug)]
struct Action {
    name: String,
    invoked: u64,
    succeeded: u64,
    /// The clients that have invoked it, other than to prepare the system.
    clients: BTreeSet<ProcessId>,
}

impl Work {
    pub(crate) fn reads(kind: &str) -> bool {
        kind == INVOKE || kind == COMPLETE
    }

    /// Counts an invocation or a completion. The oracles report malformed ones.
    pub(crate) fn see(&mut self, fact: &Fact, client: ProcessId) {
        let Some(id) = fact.number("id") else { return };
        let prepares = self.preparation.see(fact, client);
        if fact.kind == INVOKE {
            let place = self.place_of(fact.text("action").unwrap_or(OTHER));
            self.actions[place].invoked += 1;
            self.actions[place].clients.extend((!prepares).then_some(client));
            self.open.insert(id, place);
        } else if let Some(place) = self.open.remove(&id) {
            let is_error = fact.text("output").is_some_and(|output| output.starts_with(ERROR_REPLY));
            let is_ok = fact.text("outcome") == Some(Outcome::Ok.word());
            self.actions[place].succeeded += u64::from(is_ok && !is_error);
        }
    }

    fn place_of(&mut self, name: &str) -> usize {
        if let Some(place) = self.actions.iter().position(|action| action.name == name) {
            return place;
        }
        if self.actions.len() >= ACTIONS_MAX && name != OTHER {
            return self.place_of(OTHER);
        }
        self.actions.push(Action { name: name.to_owned(), invoked: 0, succeeded: 0, clients: BTreeSet::new() });
        self.actions.len() - 1
    }

    /// The kinds of operations that were invoked.
    pub(crate) fn actions(&self) -> impl Iterator<Item = &str> {
        self.actions.iter().map(|action| &*action.name)
    }

    /// The kinds of operations that did more than prepare the system.
    pub(crate) fn actions_on_data(&self) -> Vec<&str> {
        self.actions.iter().filter(|action| !action.clients.is_empty()).map(|action| &*action.name).collect()
    }

    /// The kinds of operations of those clients that have also invoked a chosen one.
    pub(crate) fn actions_beside(&self, is_chosen: impl Fn(&str) -> bool) -> Vec<&str> {
        let chosen = self.actions.iter().filter(|action| is_chosen(&action.name));
        let clients = BTreeSet::from_iter(chosen.flat_map(|action| action.clients.iter().copied()));
        self.actions.iter().filter(|action| !action.clients.is_disjoint(&clients)).map(|action| &*action.name).collect()
    }

    pub(crate) fn successes(&self) -> u64 {
        self.actions.iter().map(|action| action.succeeded).sum()
    }

    /// A sentence, if many operations were invoked and none succeeded.
    pub(crate) fn never_done(&self) -> Option<String> {
        let invoked: u64 = self.actions.iter().map(|action| action.invoked).sum();
        let is_undone = invoked >= OPERATIONS_MIN && self.actions.iter().all(|action| action.succeeded == 0);
        is_undone.then(|| format!("none of {invoked} operations succeeded, although no fault took effect"))
    }

    /// Adds the counts to those of a run's facts.
    pub fn add_to(&self, coverage: &mut BTreeMap<Name, u64>) {
        for Action { name, invoked, succeeded, .. } in &self.actions {
            // They become words in a line of `reach.txt`.
            let name = name.replace(|letter: char| letter.is_whitespace() || letter.is_control(), "_");
            *coverage.entry(format!("{INVOKED}{name}").into()).or_default() += invoked;
            if *succeeded > 0 {
                *coverage.entry(format!("{SUCCEEDED}{name}").into()).or_default() += succeeded;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::history::Done;

    fn counted(operations: &[(&str, Outcome, &str)]) -> BTreeMap<Name, u64> {
        let mut work = Work::default();
        for (id, &(action, outcome, output)) in (0..).zip(operations) {
            work.see(&Fact::new(INVOKE).with("id", id).with("action", action), ProcessId(0));
            work.see(&Done { id, outcome, output: output.into() }.into_fact(), ProcessId(0));
        }
        let mut coverage = BTreeMap::new();
        work.add_to(&mut coverage);
        coverage
    }

    #[test]
    fn failures_timeouts_and_error_replies_are_no_success() {
        let coverage = counted(&[
            ("put it", Outcome::Ok, "Some(Ok(1))"),
            ("put it", Outcome::Ok, "Some(Err(Full))"),
            ("get", Outcome::Failed, ""),
            ("get", Outcome::Unknown, ""),
        ]);
        let expected = [("history.invoke:get", 2), ("history.invoke:put_it", 2), ("history.ok:put_it", 1)];
        assert_eq!(coverage, expected.map(|(name, count)| (name.into(), count)).into());
    }

    #[test]
    fn only_the_actions_of_one_client_stand_beside_each_other() {
        let mut work = Work::default();
        for (id, (client, action)) in (0_u64..).zip([(1, "write"), (1, "delete"), (2, "verify")]) {
            work.see(&Fact::new(INVOKE).with("id", id).with("action", action), ProcessId(client));
        }
        assert_eq!(work.actions_beside(|action| action == "write"), ["write", "delete"]);
    }

    #[test]
    fn the_number_of_kinds_is_bounded() {
        let names: Vec<String> = (0..100).map(|key| format!("get{key}")).collect();
        let operations: Vec<_> = names.iter().map(|name| (&**name, Outcome::Failed, "")).collect();
        let coverage = counted(&operations);
        assert_eq!((coverage.len(), coverage["history.invoke:other"]), (ACTIONS_MAX + 1, 36));
    }
}
