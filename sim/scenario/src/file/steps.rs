//! The key `steps`: the only operations that the workloads take.
//!
//! No released struct can gain a field (decision 0067), so the list follows the groups' entries in [`Budget::damage`]:
//! a 0, and then for each step its group, its node within that, its process, id, time, number of draws, and draws.
//!
//! [`Budget::damage`]: super::Budget::damage

use super::reader::Section;
use super::value::quoted;
use super::{Scenario, keys};
use crate::diagnostic::unknown;
use crate::units::show_nanos;
use contract::time::nanos;
use contract::{Duration, NodeId, Time};
use kernel::Step;

/// Stands for the time of a step that has none.
const NO_TIME: usize = usize::MAX;

impl Scenario {
    /// The listed steps, without those of nodes that are gone. `None` if the workloads draw their own.
    #[doc(hidden)]
    pub fn steps(&self) -> Option<Vec<Step>> {
        let (_, mut rest) = self.budget.damage.get(self.groups.len()..)?.split_first()?;
        let members: Vec<Vec<NodeId>> = self.members().map(|(_, nodes)| nodes).collect();
        let mut steps = Vec::new();
        while let Some((&[group, index, process, id, at, count], after)) = rest.split_first_chunk() {
            let (draws, after) = after.split_at_checked(count)?;
            rest = after;
            let Some(&node) = members.get(group)?.get(index) else { continue };
            let mut step = Step::new(node, process, id as u64);
            step.at = (at != NO_TIME).then_some(Time(at as u64));
            step.draws = draws.iter().map(|draw| *draw as u64).collect();
            steps.push(step);
        }
        Some(steps)
    }

    /// Replaces the list of steps.
    #[doc(hidden)]
    pub fn set_steps(&mut self, steps: Option<&[Step]>) {
        self.budget.damage.resize(self.groups.len(), 0);
        let Some(steps) = steps else { return };
        let members: Vec<Vec<NodeId>> = self.members().map(|(_, nodes)| nodes).collect();
        let words = &mut self.budget.damage;
        words.push(0);
        for step in steps {
            let Some(group) = members.iter().position(|nodes| nodes.contains(&step.node)) else { continue };
            let index = (step.node.0 - members[group][0].0) as usize;
            let at = step.at.map_or(NO_TIME, |at| at.0 as usize);
            words.extend([group, index, step.process, step.id as usize, at, step.draws.len()]);
            words.extend(step.draws.iter().map(|draw| *draw as usize));
        }
    }
}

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
