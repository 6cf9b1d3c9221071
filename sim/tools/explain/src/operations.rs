//! Pairs the invocations of a run's history with their completions.

use crate::changes::shortened;
use crate::model::{Completion, Deed, Operation, Run, TEXT_MAX};
use contract::history::{COMPLETE, INVOKE};
use contract::report::ProcessEvent;
use contract::{Mark, Value};
use kernel::{Note, World};
use std::collections::BTreeMap;

/// The operations in the order of their invocations. A fact that a crash undid does not count.
pub(crate) fn of(run: &Run, world: &World) -> Vec<Operation> {
    let mut operations = Vec::new();
    let mut open = BTreeMap::new();
    for (event, happening) in world.happenings().take(run.events.len()).enumerate() {
        let mut facts = run.events[event].effects.iter().filter(|effect| matches!(effect.deed, Deed::Mark { .. }));
        let mut step = None;
        for note in happening.notes {
            if let Note::Process(ProcessEvent::Step { description, .. }) = note {
                step = Some(description.clone());
            }
            let Note::Mark { at, mark, .. } = note else { continue };
            let is_stated = facts.next().is_some_and(|fact| !fact.taken_back);
            let Some(id) = mark.get("id").filter(|_| is_stated) else { continue };
            if mark.kind == INVOKE {
                open.insert(id.clone(), operations.len());
                let call = || format!("{} {}", mark.text("action").unwrap_or_default(), field(mark, "input"));
                let text = shortened(step.take().unwrap_or_else(call).trim_end(), TEXT_MAX);
                operations.push(Operation { event, at: at.0, text, completion: None });
            } else if mark.kind == COMPLETE
                && let Some(invoked) = open.remove(id)
            {
                let outcome = mark.text("outcome").unwrap_or_default().to_owned();
                let output = shortened(&field(mark, "output"), TEXT_MAX);
                operations[invoked].completion = Some(Completion { event, at: at.0, outcome, output });
            }
        }
    }
    operations
}

/// An empty list is how a history says that there is no value.
fn field(mark: &Mark, name: &str) -> String {
    mark.get(name).filter(|value| **value != Value::List(Vec::new())).map(Value::to_string).unwrap_or_default()
}
