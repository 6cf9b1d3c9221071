//! `replay` for what a node has recorded: runs the same actor on the same inputs, and compares all that it does.

use anyhow::Result;
use contract::plan::Plan;
use host::recording::{Ending, Event, Replay, Step};
use runner::{Console, Exit, Inputs, Registry};
use serde_json::json;
use stormproof_node::node::{Catalog, recordings};

/// No more of an effect is printed, in characters.
const EFFECT_MAX: usize = 300;

/// Replays and reports.
pub fn replay(registry: &Registry, inputs: &Inputs<'_>, console: &mut Console<'_>) -> Result<Exit> {
    let mut replay = Replay::of(std::fs::read(inputs.file)?).map_err(anyhow::Error::msg)?;
    let catalog = Catalog { roles: registry.roles.clone(), ..Catalog::default() };
    let (cluster, process) = recordings::subject(&replay.label, &catalog).map_err(anyhow::Error::msg)?;
    let plan = &cluster.plan;
    let process = &cluster.plan.processes[process];
    let mut events = 0;
    let mut began = None;
    let mut seconds = 0.0;
    let mut end = None;
    while end.is_none() && inputs.until != Some(events) {
        let Some(step) = replay.step(&*process.blueprint) else { break };
        events += 1;
        seconds = step.at.since(*began.get_or_insert(step.at)).as_secs_f64();
        if inputs.trace || (step.end.is_some() && !inputs.json) {
            console.say(format!("{events:>8} {seconds:>12.6}s  {}", describe(plan, &step)));
        }
        end = step.end;
    }
    let (exit, sentence) = match end {
        None => (Exit::Passed, "the replay matches the recording, event by event".to_owned()),
        Some(Ending::Halted(halt)) => {
            (Exit::Passed, format!("the replay matches the recording; the actor halted: {halt}"))
        }
        Some(Ending::Panicked(why)) => (Exit::Panicked, format!("the actor panicked, as in the recording: {why}")),
        Some(Ending::Diverged) => {
            let why = "the code has changed, or it depends on something that does not come from its context";
            (Exit::NotDeterministic, format!("the replay differs from the recording at event {events}: {why}"))
        }
    };
    let name = &process.name;
    let fingerprint = format!("{:016x}", replay.fingerprint());
    let state = inputs.until.map(|_| replay.inspect());
    if inputs.json {
        console.say(json!({ "process": name, "verdict": exit, "facts": [sentence], "events": events, "fingerprint": fingerprint, "state": state }));
    } else {
        if let Some(state) = state {
            console.say(state);
        }
        console.say(format!("{name}: {events} events in {seconds:.1} s, fingerprint {fingerprint}\n{sentence}"));
    }
    Ok(exit)
}

fn describe(plan: &Plan, step: &Step) -> String {
    let event = match step.event {
        Event::Boot(_) => "start".to_owned(),
        Event::Timer(slot, _) => format!("timer {slot}"),
        Event::Message(from, _) => {
            format!(
                "message from {}, {}",
                from.0,
                plan.processes.get(from.0 as usize).map_or("a client", |it| &it.name)
            )
        }
    };
    step.effects.iter().fold(event, |text, effect| format!("{text}\n{:26}{effect:.EFFECT_MAX$}", ""))
}
