//! Parses one `[[operator]]`: its procedure, its options and the knobs that it may change.

pub use super::slot::Setting;

use super::parse_fault::{check_alternatives, read_nodes, read_schedule, read_targets};
use super::procedure::Procedure;
use super::reader::Section;
use super::settings::OperatorOptions;
use super::slot::{ActionOptions, ActionSpec};
use super::{keys, knob};
use crate::file::diagnostic::unknown;
use crate::file::{EntryKind, FaultEntry, NodeGroup, Scenario};
use contract::NodeId;
use contract::plan::RoleKind;
use kernel::Scope;

/// Reads an action, and makes commands of the workloads that it runs; `None` if it is unknown.
pub(crate) fn read_action(section: &Section<'_>, scenario: &mut Scenario) -> Option<FaultEntry> {
    section.check_keys();
    section.required("action");
    let procedure: Procedure = section.read("action")?;
    check_alternatives(section);
    for key in keys::OPERATOR.iter().map(|key| key.name) {
        if let Some(place) = section.key_place(key).filter(|_| !procedure.takes(key)) {
            section.push(format!("action `{}` has no `{key}`", procedure.name()), place, "leave it out", None);
        }
    }
    let targets = match procedure {
        Procedure::Run => section.required("target").map(|_| read_commands(section, scenario, "target"))?,
        _ => read_targets(section, scenario, None),
    };
    let settings =
        if procedure == Procedure::Reconfigure { read_settings(section, scenario, &targets) } else { Vec::new() };
    let checks = read_commands(section, scenario, "check");
    let action = ActionSpec { procedure, checks, settings, options: read_options(section) };
    if procedure.takes("admission") {
        check_targets(section, scenario, &action, &targets);
    }
    let scope = if procedure.takes("scope") { section.read("scope").unwrap_or_default() } else { Scope::All };
    Some(read_schedule(section, FaultEntry { scope, ..FaultEntry::of(EntryKind::Action(action), targets) }))
}

fn read_options(section: &Section<'_>) -> ActionOptions {
    const SOURCES: [&str; 2] = ["cluster", "peer"];
    let (source, place) = section.name("from").unwrap_or(("cluster", 0..0));
    if !SOURCES.contains(&source) {
        section.sink.push(unknown("source of a volume", source, place, &SOURCES));
    }
    ActionOptions {
        free: section.read("free").unwrap_or_default(),
        is_permanent: section.read("permanent") == Some(true),
        is_from_peer: source == "peer",
        skips_admission: section.read("admission") == Some(false),
        declared: OperatorOptions::read(section, &[]),
    }
}

/// Reports targets that cannot be started on a wrong disk.
fn check_targets(section: &Section<'_>, scenario: &Scenario, action: &ActionSpec, targets: &[NodeId]) {
    let procedure = action.procedure;
    let place = section.key_place("target").unwrap_or_else(|| section.place.clone());
    let complain =
        |message: String, label: &str, help: &str| section.push(message, place, label, Some(help.to_owned()));
    let system = scenario.system_nodes();
    let is_alone = |node: &&NodeId| scenario.group_of(**node).is_some_and(|group| scenario.groups[group].count == 1);
    if !targets.iter().all(|node| system.contains(node)) {
        complain(
            format!("`{}` is only for system nodes", procedure.name()),
            "names a workload",
            "name roles of `nodes`",
        );
    } else if procedure == Procedure::MixedRestore && targets.len() == 1 {
        complain("`mixed_restore` needs at least two nodes".to_owned(), "only one", "add targets, or use `restore`");
    } else if action.options.is_from_peer
        && let Some(node) = targets.iter().find(is_alone)
    {
        let message = format!("`{}` has no peer", scenario.node_names()[node.0 as usize]);
        complain(message, "the only node of its role", "leave it out of `target`, or write from = \"cluster\"");
    }
}

fn read_commands(section: &Section<'_>, scenario: &mut Scenario, key: &str) -> Vec<NodeId> {
    let nodes = read_nodes(section, scenario, key).unwrap_or_default();
    for index in groups_of(scenario, &nodes) {
        let group = &mut scenario.groups[index];
        if group.role.kind == RoleKind::System {
            let help = Some("name a [[workload]]; it then starts only when the operator runs it".to_owned());
            let place = section.key_place(key).unwrap_or_default();
            section.push(format!("`{}` cannot be run as a command", group.role.name), place, "a system role", help);
        }
        group.options.on_demand = Some(true);
    }
    nodes
}

fn groups_of(scenario: &Scenario, nodes: &[NodeId]) -> Vec<usize> {
    let mut groups: Vec<usize> = nodes.iter().filter_map(|node| scenario.group_of(*node)).collect();
    groups.dedup();
    groups
}

fn read_settings(section: &Section<'_>, scenario: &Scenario, targets: &[NodeId]) -> Vec<Setting> {
    let groups = groups_of(scenario, targets);
    if groups.iter().map(|group| scenario.groups[*group].count).sum::<usize>() != targets.len() {
        let (place, help) = (section.key_place("target").unwrap_or_default(), "name roles, not nodes".to_owned());
        section.push("the nodes of a role share their settings".to_owned(), place, "part of a role", Some(help));
    }
    let table = section.get("set").and_then(|value| section.open("set", value, &[]));
    let mut settings: Vec<Setting> = match &table {
        Some(table) => read_set(table, scenario, &groups),
        None => groups.iter().flat_map(|group| open_knobs(*group, &scenario.groups[*group])).collect(),
    };
    if settings.is_empty() && !groups.is_empty() && table.is_none_or(|table| table.entries().next().is_none()) {
        let help = Some("write set = { KNOB = \"LEAST..MOST\" }".to_owned());
        section.push("`reconfigure` has nothing to change".to_owned(), section.place.clone(), "no open knob", help);
    }
    settings.sort_by_key(|it| (it.group, it.knob));
    settings
}

fn open_knobs(index: usize, group: &NodeGroup) -> impl Iterator<Item = Setting> {
    group.role.knobs.iter().enumerate().filter_map(move |(knob, declared)| {
        let values = group.set.get(declared.name).copied().or((!declared.steady).then(|| knob::reach(declared)))?;
        (values.least < values.most).then_some(Setting { group: index, knob, values })
    })
}

/// Reads `knob = values`, for each of the groups that has such a knob, and `role.knob = values`.
fn read_set(table: &Section<'_>, scenario: &Scenario, groups: &[usize]) -> Vec<Setting> {
    let role = |group: &usize| &scenario.groups[*group].role;
    let mut settings = Vec::new();
    for (name, place, value) in table.entries() {
        if value.get_ref().is_table() {
            match groups.iter().find(|group| role(group).name == name).zip(table.open("set", value, &[])) {
                Some((group, inner)) => settings.extend(read_set(&inner, scenario, &[*group])),
                None => {
                    let known: Vec<&str> = groups.iter().map(|group| role(group).name).collect();
                    table.sink.push(unknown("target role", name, place, &known));
                }
            }
            continue;
        }
        let known: Vec<&str> = groups.iter().flat_map(|group| role(group).knobs).map(|knob| knob.name).collect();
        if !known.contains(&name) {
            table.sink.push(unknown("knob of the targets", name, place.clone(), &known));
        }
        settings.extend(groups.iter().filter_map(|group| {
            let knob = role(group).knobs.iter().position(|knob| knob.name == name)?;
            let (_, values) = knob::read(role(group), name, place.clone(), value, table.sink)?;
            Some(Setting { group: *group, knob, values })
        }));
    }
    settings
}
