//! The key `steps`: the only operations that the workloads take.

use super::keys;
use super::reader::Section;
use super::value::quoted;
use crate::file::Scenario;
use crate::file::diagnostic::unknown;
use crate::units::show_nanos;
use contract::time::nanos;
use contract::{Duration, NodeId, Time};
use kernel::Step;

/// Reads the list, if the file has one.
pub(super) fn read(top: &Section<'_>, scenario: &mut Scenario) {
    if top.get("steps").is_none() {
        return;
    }
    let names = scenario.node_names();
    let mut steps = Vec::<Step>::new();
    for section in top.sections("steps", keys::STEP) {
        section.check_keys();
        section.required("node");
        let Some((name, place)) = section.name("node") else { continue };
        let Some(node) = names.iter().position(|known| known == name) else {
            let known: Vec<&str> = names.iter().map(String::as_str).collect();
            section.sink.push(unknown("node of this scenario", name, place, &known));
            continue;
        };
        let node = NodeId(node as u32);
        let process = section.read("process").unwrap_or(0);
        let least = steps.iter().rfind(|it| it.node == node && it.process == process).map_or(0, |it| it.id + 1);
        let mut step = Step::new(node, process, section.read("id").unwrap_or(least));
        if step.id < least {
            let help = format!("write at least {least}, or leave `id` out");
            let place = section.key_place("id").unwrap_or(place);
            section.push(format!("the ids of the steps of {name} must ascend"), place, "too small", Some(help));
        }
        step.at = section.read::<Duration>("at").map(|at| Time(nanos(at)));
        step.draws = section.read("draws").unwrap_or_default();
        steps.push(step);
    }
    scenario.set_steps(Some(&steps));
}

/// A time in the middle of a millisecond is easier to compare with the others in that unit.
fn show_time(at: Time) -> String {
    const MILLISECOND: u64 = 1_000_000;
    if at.0.is_multiple_of(1_000) {
        show_nanos(at.0)
    } else {
        format!("{}.{:06}ms", at.0 / MILLISECOND, at.0 % MILLISECOND)
    }
}

/// A step as an inline table.
pub(super) fn show(step: &Step, node_names: &[String]) -> String {
    let mut keys = vec![format!("node = {}", quoted(&node_names[step.node.0 as usize]))];
    if step.process > 0 {
        keys.push(format!("process = {}", step.process));
    }
    keys.push(format!("id = {}", step.id));
    if let Some(at) = step.at {
        keys.push(format!("at = {}", quoted(&show_time(at))));
    }
    if !step.draws.is_empty() {
        keys.push(format!("draws = {:?}", step.draws));
    }
    format!("{{ {} }}", keys.join(", "))
}
