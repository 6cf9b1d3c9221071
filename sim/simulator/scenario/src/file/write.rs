//! Writes a scenario as a file that can be read back unchanged.
//!
//! Defaults are omitted, except those that determine the length of a run. Comments come from the caller.

use crate::file::keys;
use crate::file::procedure::Procedure;
use crate::file::settings::{
    BudgetOptions, DiskOptions, ExpectOptions, HostOptions, LimitsOptions, MachinesOptions, NetworkOptions,
    SwarmOptions, TopOptions,
};
use crate::file::slot::{ActionOptions, ActionSpec, Setting};
use crate::file::value::{Row, Value, names, numbers, quoted, shown};
use crate::file::{EntryKind, FaultEntry, NodeGroup, Scenario, Swarm, executable, fork, knob, program, steps};
use crate::units::Bounds;
use contract::NodeId;
use contract::plan::RoleKind;
use kernel::Scope;
use std::fmt::Write;

/// The comments of the file, as lines without `#`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comments {
    /// At the top.
    pub head: Vec<String>,
    /// Above each fault, in the order of the scenario.
    pub faults: Vec<Vec<String>>,
}

impl Scenario {
    /// The text of its file.
    pub fn text(&self) -> String {
        self.commented_text(&Comments::default(), &[]) + &self.programs_text(false)
    }

    /// The text of its file up to the programs, with comments, and one above each of the listed steps.
    pub(super) fn commented_text(&self, comments: &Comments, step_comments: &[Vec<String>]) -> String {
        let mut text = String::new();
        comment(&mut text, &comments.head);
        let (systems, workloads): (Vec<&NodeGroup>, Vec<&NodeGroup>) =
            self.groups.iter().partition(|group| group.role.kind == RoleKind::System);
        let forks = fork::show(&self.forks);
        let rows = [
            ("title", Some(quoted(&self.title))),
            ("seed", self.seed.map(|seed| seed.to_string())),
            shown(keys::TOP, "seeds", self.seeds.as_ref()),
            ("forks", (!forks.is_empty()).then(|| quoted(&forks))),
        ];
        let nodes = ("nodes", counts(systems.iter().map(|group| (group.role.name, group.counts()))));
        table(&mut text, "", rows.into_iter().chain(TopOptions::rows(self)).chain([nodes]));
        step_list(&mut text, self, step_comments);
        let is_length = |name: &str| ["requests", "safety", "liveness"].contains(&name);
        let mut limits = fields(self, LimitsOptions::rows, is_length);
        limits[0] = ("requests", Some(numbers(self.requests())));
        table(&mut text, "[limits]", limits);
        // The swarm does not change hardware keys that the file sets, so they are written even at their defaults.
        let is_said = |name: &str| self.hardware.said.contains(name);
        table(&mut text, "[machines]", fields(self, MachinesOptions::rows, is_said));
        table(&mut text, "[network]", fields(self, NetworkOptions::rows, is_said));
        table(&mut text, "[disk]", fields(self, DiskOptions::rows, is_said));
        table(&mut text, "[host]", HostOptions::rows(self));
        for group in systems {
            table(&mut text, &format!("[knobs.{}]", group.role.name), knobs(group));
        }
        for group in workloads {
            table(&mut text, "[[workload]]", workload_rows(group).chain(knobs(group)));
        }
        self.write_faults(&mut text, comments);
        table(&mut text, "[budget]", budget_rows(self));
        table(&mut text, "[swarm]", swarm_rows(self));
        table(&mut text, "[expect]", expect_rows(self));
        text
    }

    pub(super) fn write_faults(&self, text: &mut String, comments: &Comments) {
        for (index, fault) in self.faults.iter().enumerate() {
            text.push('\n');
            comment(text, comments.faults.get(index).map_or(&[], Vec::as_slice));
            text.push_str(if fault.procedure().is_some() { "[[operator]]\n" } else { "[[fault]]\n" });
            table(text, "", self.slot_rows(fault));
        }
    }

    /// These come last, because their files may be long. A text that users share copies no file of this machine.
    pub(super) fn programs_text(&self, is_shared: bool) -> String {
        let mut text = String::new();
        for group in &self.groups {
            let Some(program) = &group.program else { continue };
            let from = program.copied.iter().filter(|_| is_shared);
            let from = from.filter_map(|(target, source)| Some((target.clone(), executable::from_here(source)?)));
            text += &program::write(group.role.name, &program.spec, &from.collect());
            table(&mut text, "", program.options.rows());
        }
        text
    }

    /// The keys of `[network]`, `[disk]` and `[machines]`, with their values.
    pub fn hardware_rows(&self) -> Vec<Row> {
        [NetworkOptions::rows(self), DiskOptions::rows(self), MachinesOptions::rows(self)].concat()
    }

    /// The keys of a fault or action, its name first.
    pub fn slot_rows(&self, fault: &FaultEntry) -> Vec<Row> {
        fn row<T: Value>(name: &'static str, value: Option<&T>) -> Row {
            shown(keys::FAULT, name, value)
        }
        let nodes = |nodes: &[NodeId]| names(&self.short_names(nodes));
        let (at, every) = if fault.scripted { (fault.every, None) } else { (None, fault.every) };
        let others = (!fault.others().is_empty()).then(|| nodes(fault.others()));
        let has_scope = fault.scope != Scope::default() && fault.procedure().is_none_or(|it| it.takes("scope"));
        let [name, peers, detail, first_option, second_option] = match &fault.kind {
            EntryKind::Fault { kind, after, .. } => [
                row("kind", Some(kind)),
                ("peers", others),
                row("after", after.as_ref()),
                row("chance", fault.chance_ppm.as_ref()),
                row("amount", fault.amount.as_ref()),
            ],
            EntryKind::Action(action) => {
                let name = ("action", Some(quoted(action.procedure.name())));
                let [first, second] = option_rows(action);
                [name, ("check", others), ("set", settings(self, &action.settings)), first, second]
            }
        };
        let mut rows = vec![
            name,
            ("variant", fault.variant().map(|variant| quoted(variant.name()))),
            ("target", (fault.targets != self.usual_targets(fault.variant())).then(|| nodes(&fault.targets))),
            peers,
            row("scope", has_scope.then_some(&fault.scope)),
            detail,
            row("at", at.as_ref()),
            row("every", every.as_ref()),
        ];
        rows.extend(fault.options.rows());
        rows.extend([
            row("lasts", fault.lasts.as_ref()),
            first_option,
            second_option,
            row("limit", fault.limit.as_ref().filter(|_| !fault.scripted)),
            row("key", fault.key.as_ref()),
            row("occurrences", fault.occurrences.as_ref()),
            row("messages", fault.messages.as_ref()),
        ]);
        rows.extend(fault.action().into_iter().flat_map(|action| action.options.declared.rows()));
        rows
    }

    /// The names of nodes. A role's name stands for all of its nodes.
    pub fn short_names(&self, nodes: &[NodeId]) -> Vec<String> {
        let mut found = Vec::new();
        for (group, members) in self.members() {
            let inside = members.iter().enumerate().filter(|(_, node)| nodes.contains(node));
            let inside: Vec<String> = inside.map(|(index, _)| format!("{}-{index}", group.role.name)).collect();
            match inside.len() == group.count && group.count > 1 {
                true => found.push(group.role.name.to_owned()),
                false => found.extend(inside),
            }
        }
        found
    }
}

pub(super) fn swarm_rows(scenario: &Scenario) -> Vec<Row> {
    fields(scenario, SwarmOptions::rows, |_| scenario.swarm != Swarm::default())
}

pub(super) fn expect_rows(scenario: &Scenario) -> Vec<Row> {
    let expect = &scenario.expect;
    let rows = [
        ("oracles", (!expect.oracles.is_empty()).then(|| names(&expect.oracles))),
        ("reached", (!expect.reached.is_empty()).then(|| names(&expect.reached))),
        ("defect", expect.defect.map(quoted)),
        ("caught_by", expect.caught_by.map(quoted)),
        ("panic", expect.panic.as_deref().map(quoted)),
        ("signature", expect.signature.as_deref().map(quoted)),
        ("origin", expect.origin.as_deref().map(quoted)),
    ];
    rows.into_iter().chain(ExpectOptions::rows(scenario)).collect()
}

pub(super) fn step_list(text: &mut String, scenario: &Scenario, comments: &[Vec<String>]) {
    let Some(listed) = scenario.steps() else { return };
    let names = scenario.node_names();
    text.push_str("\nsteps = [\n");
    for (index, step) in listed.iter().enumerate() {
        let mut lines = String::new();
        comment(&mut lines, comments.get(index).map_or(&[], Vec::as_slice));
        lines += &format!("{},", steps::show(step, &names));
        text.extend(lines.lines().map(|line| format!("    {line}\n")));
    }
    text.push_str("]\n");
}

fn workload_rows(group: &NodeGroup) -> impl Iterator<Item = Row> {
    [("name", Some(quoted(group.role.name))), ("count", (group.count != 1).then(|| group.count.to_string()))]
        .into_iter()
        .chain(group.options.rows())
}

fn budget_rows(scenario: &Scenario) -> Vec<Row> {
    let damage = scenario.groups.iter().zip(&scenario.budget.damage).filter(|(_, damage)| **damage > 0);
    let damage = counts(damage.map(|(group, damage)| (group.role.name, Bounds::exactly(*damage as u64))));
    let mut rows = vec![("damage", damage)];
    rows.extend(fields(scenario, BudgetOptions::rows, |_| false));
    rows
}

/// The rows of a table. Those at their default are omitted unless `keep` selects them.
fn fields(scenario: &Scenario, rows: fn(&Scenario) -> Vec<Row>, keep: impl Fn(&str) -> bool) -> Vec<Row> {
    let pairs = rows(scenario).into_iter().zip(rows(&Scenario::default()));
    pairs.filter(|(row, usual)| row != usual || keep(row.0)).map(|(row, _)| row).collect()
}

fn knobs(group: &NodeGroup) -> impl Iterator<Item = Row> + '_ {
    group.role.knobs.iter().map(|knob| {
        let text = group.texts.get(knob.name).map(|text| knob::show_text(text));
        (knob.name, text.or_else(|| group.set.get(knob.name).map(|set| knob::show_set(knob, *set))))
    })
}

fn option_rows(action: &ActionSpec) -> [Row; 2] {
    let ActionOptions { free, is_permanent, is_from_peer, skips_admission, .. } = action.options;
    if action.procedure == Procedure::FillDisk {
        let free = shown(keys::OPERATOR, "free", (free != Bounds::default()).then_some(&free));
        return [free, ("permanent", is_permanent.then(|| true.to_string()))];
    }
    [("from", is_from_peer.then(|| quoted("peer"))), ("admission", skips_admission.then(|| false.to_string()))]
}

fn settings(scenario: &Scenario, settings: &[Setting]) -> Option<String> {
    let entry =
        |it: &Setting| format!("{} = {}", it.name_in(scenario), knob::show_set(it.knob_in(scenario), it.values));
    let entries: Vec<String> = settings.iter().map(entry).collect();
    (!entries.is_empty()).then(|| format!("{{ {} }}", entries.join(", ")))
}

/// Numbers by role, as an inline table; `None` if there are none.
pub(super) fn counts(roles: impl Iterator<Item = (&'static str, Bounds)>) -> Option<String> {
    let counts: Vec<String> = roles.map(|(role, count)| format!("{role} = {}", numbers(count))).collect();
    (!counts.is_empty()).then(|| format!("{{ {} }}", counts.join(", ")))
}

pub(super) fn comment(text: &mut String, lines: &[String]) {
    for line in lines {
        text.push_str(if line.is_empty() { "#" } else { "# " });
        // A panic's message may hold anything, and a line break would end the comment.
        text.extend(line.chars().map(|c| if c.is_control() { ' ' } else { c }));
        text.push('\n');
    }
}

/// Writes a table with its heading, if it has one; writes nothing for an empty table.
pub(super) fn table(text: &mut String, heading: &str, rows: impl IntoIterator<Item = Row>) {
    let rows: Vec<String> = rows.into_iter().filter_map(|(key, value)| Some(format!("{key} = {}\n", value?))).collect();
    if !heading.is_empty() && !rows.is_empty() {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "\n{heading}");
    }
    text.extend(rows);
}
