//! Pairs the invocations of a run's history with their completions.

use crate::model::{Completion, Deed, Operation, Run, TEXT_MAX};
use contract::history::{COMPLETE, INVOKE};
use contract::report::ProcessEvent;
use contract::{Fact, Value};
use kernel::{Note, World};
use std::collections::BTreeMap;

/// The operations in the order of their invocations. A fact that a crash undid does not count.
pub(crate) fn of(run: &Run, world: &World) -> Vec<Operation> {
    let mut operations = Vec::new();
    let mut open = BTreeMap::new();
    for (event, happening) in world.happenings().take(run.events.len()).enumerate() {
        let mut facts = run.events[event].effects.iter().filter(|effect| matches!(effect.deed, Deed::Fact { .. }));
        let mut step = None;
        for note in happening.notes {
            if let Note::Process(ProcessEvent::Step { description, .. }) = note {
                step = Some(description.clone());
            }
            let Note::Fact { at, fact, .. } = note else { continue };
            let is_stated = facts.next().is_some_and(|it| !it.taken_back);
            let Some(id) = fact.get("id").filter(|_| is_stated) else { continue };
            if fact.kind == INVOKE {
                open.insert(id.clone(), operations.len());
                let call = || format!("{} {}", fact.text("action").unwrap_or_default(), field(fact, "input"));
                let text = run.quote(step.take().unwrap_or_else(call).trim_end(), TEXT_MAX);
                operations.push(Operation { event, at: at.0, text, completion: None });
            } else if fact.kind == COMPLETE
                && let Some(invoked) = open.remove(id)
            {
                let outcome = fact.text("outcome").unwrap_or_default().to_owned();
                let output = run.quote(field(fact, "output"), TEXT_MAX);
                operations[invoked].completion = Some(Completion { event, at: at.0, outcome, output });
            }
        }
    }
    operations
}

/// An empty list is how a history says that there is no value.
fn field(fact: &Fact, name: &str) -> String {
    fact.get(name).filter(|value| **value != Value::List(Vec::new())).map_or_default(Value::to_string)
}
