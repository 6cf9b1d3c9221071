//! Finds the operations of a history that no oracle knows.
//!
//! Such an operation may have changed the data. So it can hide a violation, and make a correct history look like one.

use crate::{Panel, Violation};
use contract::history::{COMPLETE, INVOKE, Outcome};
use contract::{Fact, ProcessId, Value};
use std::collections::BTreeSet;
use std::fmt;

/// The oracles of registers.
pub const REGISTERS: &[&str] = &["linearizability", "causal", "linearization_points"];
/// The oracles of transactions.
pub const TRANSACTIONS: &[&str] =
    &["cycles", "read_committed", "snapshot_isolation", "serializable", "strict_serializable"];
/// The oracles that pick operations by name, each with the actions that it knows.
const MODELS: &[(&[&str], &[&str])] = &[
    (REGISTERS, &["read", "write", "cas"]),
    (TRANSACTIONS, &["txn"]),
    (&["set"], &["insert", "members"]),
    (&["counter"], &["add", "sum"]),
];
/// The simulator wraps the work of a client in operations with this action.
const STEP: &str = "step";
const NAMED_MAX: usize = 5;

/// Whether some general oracle knows this action.
pub fn is_known(action: &str) -> bool {
    MODELS.iter().any(|(_, known)| known.contains(&action))
}

/// Recognises the operations with which clients prepare an empty system, such as creating a table.
#[derive(Clone, Debug, Default)]
pub struct Preparation {
    served: BTreeSet<ProcessId>,
    is_over: bool,
}

impl Preparation {
    /// Follows a history. Returns whether this fact invokes an operation that names no data, before any known one, and
    /// before its client's first success.
    pub fn see(&mut self, fact: &Fact, client: ProcessId) -> bool {
        if self.is_over {
            return false;
        } else if fact.kind == COMPLETE && fact.text("outcome") == Some(Outcome::Ok.word()) {
            self.served.insert(client);
        }
        let Some(action) = fact.text("action").filter(|_| fact.kind == INVOKE) else { return false };
        self.is_over = is_known(action);
        let has_input = fact.get("input").is_some_and(|input| !matches!(input, Value::List(list) if list.is_empty()));
        !self.is_over && !has_input && !self.served.contains(&client)
    }
}

/// The actions that no oracle of a panel knows, although one of its oracles needs the whole history.
#[derive(Clone, Debug)]
pub struct Skipped {
    actions: BTreeSet<String>,
    /// The oracles that have skipped them, and the actions that those know.
    oracles: Vec<&'static str>,
    known: Vec<&'static str>,
}

impl Skipped {
    /// `actions` are those of the history. An oracle that knows none of them counts only if the oracles `are_named`.
    pub fn among(actions: &[&str], panel: &Panel, are_named: bool) -> Option<Skipped> {
        let running = panel.names();
        let mut skipped = Skipped { actions: BTreeSet::new(), oracles: Vec::new(), known: Vec::new() };
        for (oracles, known) in MODELS {
            let oracles = Vec::from_iter(oracles.iter().filter(|oracle| running.contains(oracle)));
            if !oracles.is_empty() && (are_named || known.iter().any(|action| actions.contains(action))) {
                skipped.oracles.extend(oracles);
                skipped.known.extend(*known);
            }
        }
        let unknown = actions.iter().filter(|action| **action != STEP && !skipped.known.contains(action));
        skipped.actions = unknown.map(|action| (*action).to_owned()).collect();
        (!skipped.oracles.is_empty() && !skipped.actions.is_empty() && !has_own_model(panel)).then_some(skipped)
    }

    /// Whether the skipped operations may be the cause of this violation.
    pub fn may_explain(&self, violation: &Violation) -> bool {
        let same_model = MODELS.iter().map(|(oracles, _)| oracles).find(|it| it.contains(&violation.oracle));
        violation.invariant != Violation::MARKS
            && same_model.is_some_and(|oracles| oracles.iter().any(|oracle| self.oracles.contains(oracle)))
    }

    /// The sentence that stands for a violation which they [may explain](Skipped::may_explain).
    pub fn doubt(violation: &Violation) -> String {
        format!(
            "without the unknown operations, the history breaks {}: {}",
            violation.signature(),
            violation.description
        )
    }
}

/// Whether an oracle of the user's own judges operations. It may know any action.
fn has_own_model(panel: &Panel) -> bool {
    let (judged, general) = (panel.judged(), [&crate::all()[..], crate::optional()].concat());
    let mut readers = panel.readers(INVOKE).into_iter().map(|place| judged[place]);
    readers.any(|(name, count)| count > 0 && general.iter().all(|kind| kind.name != name))
}

impl fmt::Display for Skipped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = Vec::from_iter(self.actions.iter().take(NAMED_MAX).map(|action| format!("{action:?}")));
        write!(
            f,
            "no oracle knows the action {}{}, so `{}` cannot decide: express it with {}, \
             or leave it out of the history if it changes nothing",
            named.join(" or "),
            if self.actions.len() > NAMED_MAX { " or some others" } else { "" },
            self.oracles.join("`, `"),
            Vec::from_iter(self.known.iter().map(|action| format!("{action:?}"))).join(", ")
        )
    }
}
