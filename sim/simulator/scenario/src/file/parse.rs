//! Parses TOML into a scenario. Every error has a position, and one pass finds as many errors as possible.

use crate::file::compose::Expansion;
use crate::file::diagnostic::{Diagnostic, FileErrors, Sink, unknown};
use crate::file::fork::{self, Fork};
use crate::file::keys::{self, NODES_MAX};
use crate::file::reader::{Place, Placed, Section};
use crate::file::settings::WorkloadOptions;
use crate::file::{
    Budget, Expect, FaultEntry, Limits, NodeGroup, Scenario, action, application, knob, like, origin, parse_fault,
};
use crate::registry::Registry;
use crate::units::{self, Bounds};
use contract::plan::{Role, RoleKind};
use contract::time::Duration;
use std::collections::BTreeMap;
use textio::input;
use toml::de::DeTable;

/// The scenario and the position of the key that defines its nodes, or all errors.
pub fn parse(path: &str, source: &str, registry: &Registry) -> Result<(Scenario, Place), FileErrors> {
    let sink = Sink::default();
    let wrong = |errors| FileErrors { path: path.to_owned(), source: source.to_owned(), errors };
    let (table, syntax) = DeTable::parse_recoverable(source);
    if !syntax.is_empty() {
        let mut errors: Vec<_> = syntax.iter().map(syntax_error).collect();
        errors[0].help = input::lookalike_at(source, errors[0].span.start).map(str::to_owned);
        for error in errors {
            sink.push(error);
        }
        return Err(wrong(sink.into_sorted()));
    }
    if table.get_ref().contains_key(origin::KEY) {
        return origin::parse(path, source, table.get_ref(), registry);
    }
    if like::is_one(table.get_ref()) {
        return like::parse(path, source, table.get_ref(), registry);
    }
    let expansion = Expansion::of(path, source, table.get_ref()).map_err(|error| wrong(vec![error]))?;
    let table = match &expansion {
        Some(expansion) => expansion.beneath(table.into_inner()),
        None => table.into_inner(),
    };
    let registry = super::executable::with_roles(registry, &table);
    let top = Section::top(&table, keys::TOP, &sink, &registry);
    let mut scenario = read(path, source, &table, &top);
    let nodes = top.key_place("nodes").unwrap_or(0..0);
    if let Some(place) = top.key_place("stand_ins").filter(|_| expansion.is_none()) {
        top.push(
            "`stand_ins` is only for `compose`".to_owned(),
            place,
            "here",
            Some("write `files` instead".to_owned()),
        );
    }
    let mut errors = sink.into_sorted();
    if let Some(expansion) = &expansion {
        errors.iter_mut().for_each(|error| expansion.locate(error));
        expansion.complete(&mut scenario);
    }
    if errors.is_empty() { Ok((scenario, nodes)) } else { Err(wrong(errors)) }
}

fn syntax_error(error: &toml::de::Error) -> Diagnostic {
    let span = error.span().unwrap_or(0..0);
    let message = format!("not TOML: {}", error.message().lines().collect::<Vec<_>>().join(", "));
    Diagnostic { message, span, label: "here".to_owned(), help: None }
}

/// Reads everything. Errors go to the sink, and defaults replace invalid values.
fn read(path: &str, source: &str, file: &DeTable<'_>, top: &Section<'_>) -> Scenario {
    let mut groups = read_nodes(top);
    application::add_groups(top, RoleKind::System, &mut groups);
    if groups.is_empty() {
        top.required("nodes");
    }
    read_knobs(top, &mut groups);
    read_workloads(top, &mut groups);
    application::add_groups(top, RoleKind::Workload, &mut groups);
    for group in &mut groups {
        group.is_spared = super::servers::is_spared(file, group.role.name);
        group.has_image = super::servers::has_image(file, group.role.name);
        group.is_outside = super::servers::is_outside(file, group.role.name);
    }
    let is_application = application::is_one(top);
    let mut scenario = Scenario {
        path: path.replace('\\', "/"),
        hash: xxhash_rust::xxh3::xxh3_64(source.as_bytes()),
        title: if is_application && top.get("title").is_none() { "an application".to_owned() } else { read_title(top) },
        limits: if is_application { application::usual_limits(top) } else { Limits::default() },
        budget: Budget { damage: vec![0; groups.len()], unsurvivable: false },
        groups,
        expect: top.section("expect").map_or_default(|section| read_expect(&section)),
        seed: top.read("seed"),
        seeds: top.read("seeds"),
        forks: read_forks(top),
        ..Scenario::default()
    };
    super::settings::read(top, &mut scenario);
    read_limits_and_faults(top, &mut scenario);
    super::secrets::read(top, &mut scenario);
    super::program::read(top, &mut scenario);
    application::complete(top, &mut scenario);
    scenario.kind = super::ScenarioKind::of(&scenario.groups);
    parse_fault::check_long_faults(top, &scenario);
    super::outside::imply_errors(&mut scenario);
    super::steps::read(top, &mut scenario);
    scenario.migrate();
    scenario
}

/// Completes what `settings::read` has read, and adds the faults.
pub(super) fn read_limits_and_faults(top: &Section<'_>, scenario: &mut Scenario) {
    read_request_span(top, scenario);
    for (name, keys) in [("machines", keys::MACHINES), ("network", keys::NETWORK), ("disk", keys::DISK)] {
        let Some(section) = top.section(name) else { continue };
        let said = keys.iter().filter(|key| key.field.is_some() && section.get(key.name).is_some());
        scenario.hardware.said.extend(said.map(|key| key.name));
    }
    scenario.states_liveness |= top.section("limits").is_some_and(|limits| limits.get("liveness").is_some());
    check_limits(top, &scenario.limits);
    read_damage(top, scenario);
    scenario.faults = read_slots(top, scenario);
    check_host(top, scenario);
}

/// Reads the lower end of `limits.requests`. An invalid span has already been reported.
fn read_request_span(top: &Section<'_>, scenario: &mut Scenario) {
    let span =
        top.section("limits").and_then(|limits| units::numbers(limits.get("requests")?.get_ref().as_str()?).ok());
    if let Some(requests) = span.filter(|span| span.least > 0 && span.most == scenario.limits.requests) {
        scenario.set_requests(requests);
    }
}

/// The faults and the operator's actions, in the order of the file.
fn read_slots(top: &Section<'_>, scenario: &mut Scenario) -> Vec<FaultEntry> {
    let mut slots = BTreeMap::new();
    for section in top.sections("fault", keys::FAULT) {
        slots.insert(section.place.start, parse_fault::read_fault(&section, scenario));
    }
    for section in top.sections("operator", keys::OPERATOR) {
        slots.insert(section.place.start, action::read_action(&section, scenario));
    }
    slots.into_values().flatten().collect()
}

fn check_host(top: &Section<'_>, scenario: &Scenario) {
    let Some(section) = top.section("host") else { return };
    let (host, real) = (&scenario.options.host, kernel::HostLimits::default());
    for (key, limit, most) in
        [("message_bytes", host.message_bytes, real.message_bytes), ("mailbox", host.mailbox, real.mailbox)]
    {
        if limit.is_some_and(|limit| limit.least == 0 || limit.most > most as u64) {
            let help = Some("a scenario can only lower the limits of a real host".to_owned());
            let place = section.key_place(key).unwrap_or_default();
            section.push(format!("`{key}` must lie in 1..={most}"), place, "out of range", help);
        }
    }
}

pub(super) fn read_title(top: &Section<'_>) -> String {
    top.required("title");
    top.read("title").unwrap_or_default()
}

pub(super) fn read_forks(top: &Section<'_>) -> Vec<Fork> {
    let Some((text, place)) = top.name("forks") else { return Vec::new() };
    fork::parse(text).unwrap_or_else(|why| {
        let help = "as in \"1500000000.7+2000000000.8\"".to_owned();
        top.push(format!("`forks` is invalid: {why}"), place, "here", Some(help));
        Vec::new()
    })
}

pub(super) fn read_nodes(top: &Section<'_>) -> Vec<NodeGroup> {
    let Some(value) = top.get("nodes") else { return Vec::new() };
    let Some(table) = top.open("nodes", value, &[]) else { return Vec::new() };
    if table.entries().next().is_none() {
        let help = Some("write nodes = { edge = 2 }".to_owned());
        top.push("a scenario needs at least one node".to_owned(), value.span(), "empty", help);
    }
    let group = |(name, place, value)| {
        let role = system_role(&table, name, place)?;
        let mut group = NodeGroup::new(role, 0);
        group.set_counts(read_counts(&table, name, value)?);
        Some(group)
    };
    table.entries().filter_map(group).collect()
}

/// Reads a number of nodes, or a span of them.
fn read_counts(table: &Section<'_>, role: &str, value: &Placed<'_>) -> Option<Bounds> {
    let Some(text) = value.get_ref().as_str() else {
        return table.count(role, value, 1..=NODES_MAX, None).map(|count| Bounds::exactly(count as u64));
    };
    let (message, label) = match units::numbers(text) {
        Ok(counts) if 1 <= counts.least && counts.most <= NODES_MAX => return Some(counts),
        Ok(_) => (format!("`{role}` must lie in 1..={NODES_MAX}"), "out of range"),
        Err(why) => (why, "not valid here"),
    };
    table.push(message, value.span(), label, Some(format!("for example nodes = {{ {role} = \"1..3\" }}")));
    None
}

/// The system role with this name. If it is a workload, the error says how to write it.
fn system_role(table: &Section<'_>, name: &str, place: Place) -> Option<Role> {
    match table.registry.role(name) {
        Some(role) if role.kind == RoleKind::System => return Some(*role),
        Some(_) => {
            let help = format!("write it as [[workload]] with name = \"{name}\" and its knobs");
            table.push(format!("`{name}` is a workload, not a system role"), place, "not here", Some(help));
        }
        None => {
            let mut error = unknown("role", name, place, &table.registry.role_names(RoleKind::System));
            if let (Some(known), Some(_)) = (&error.help, table.registry.role(super::executable::ROLE)) {
                let remedy = "for a role in Rust, run your own program with `cargo run --`";
                error.help = Some(format!("for an executable, add [program.{name}] with a `path`; {remedy}\n{known}"));
            }
            table.sink.push(error);
        }
    }
    None
}

pub(super) fn read_knobs(top: &Section<'_>, groups: &mut [NodeGroup]) {
    let Some(tables) = top.get("knobs").and_then(|value| top.open("knobs", value, &[])) else { return };
    for (name, place, value) in tables.entries() {
        if system_role(&tables, name, place.clone()).is_none() {
            continue;
        }
        let Some(group) = groups.iter_mut().find(|group| group.role.name == name) else {
            let help = format!("add it: nodes = {{ {name} = 1 }}");
            top.push(format!("the scenario has no node of role `{name}`"), place, "no node has this role", Some(help));
            continue;
        };
        let Some(knobs) = top.open("knobs", value, &[]) else { continue };
        for (name, place, value) in knobs.entries() {
            knob::read_into(group, name, place, value, top.sink);
        }
    }
}

pub(super) fn read_workloads(top: &Section<'_>, groups: &mut Vec<NodeGroup>) {
    for section in top.sections("workload", keys::WORKLOAD) {
        section.required("name");
        let Some((name, place)) = section.name("name") else { continue };
        let Some(role) = section.known("name").first().and_then(|name| section.registry.role(name)) else { continue };
        if groups.iter().any(|group| group.role.name == name) {
            let help = Some("write `count = 2` in the first one instead".to_owned());
            section.push(format!("workload `{name}` is listed twice"), place, "for the second time", help);
            continue;
        }
        let knobs: Vec<&str> = role.knobs.iter().map(|knob| knob.name).collect();
        let mut group = NodeGroup::new(*role, 1);
        for (key, place, value) in section.entries() {
            if knobs.contains(&key) {
                knob::read_into(&mut group, key, place, value, section.sink);
            } else if keys::WORKLOAD.iter().all(|known| known.name != key) {
                section.unknown_key(key, place, &knobs);
            }
        }
        group.count = section.read("count").unwrap_or(1);
        group.options = WorkloadOptions::read(&section, &knobs);
        groups.push(group);
    }
}

fn check_limits(top: &Section<'_>, limits: &Limits) {
    for (name, time) in [("safety", limits.safety), ("liveness", limits.liveness)] {
        if time == Duration::ZERO {
            let place = top.key_place("limits").unwrap_or_else(|| top.place.clone());
            top.push(format!("`{name}` must be greater than zero"), place, "here", None);
        }
    }
}

/// Reads how many nodes of each role may lose durable data.
fn read_damage(top: &Section<'_>, scenario: &mut Scenario) {
    let Some(budget) = top.section("budget") else { return };
    let Some(table) = budget.get("damage").and_then(|value| budget.open("damage", value, &[])) else { return };
    for (role, place, value) in table.entries() {
        let Some(index) = scenario.groups.iter().position(|group| group.role.name == role) else {
            let known: Vec<&str> = scenario.groups.iter().map(|group| group.role.name).collect();
            table.sink.push(unknown("role of this scenario", role, place, &known));
            continue;
        };
        let count = scenario.groups[index].count;
        let remedy = format!("the scenario has {count} of them; `unsurvivable = true` lifts every limit");
        if let Some(damaged) = table.count(role, value, 0..=count as u64, Some(remedy)) {
            scenario.budget.damage[index] = damaged;
        }
    }
}

pub(super) fn read_expect(section: &Section<'_>) -> Expect {
    let oracles = section.known("oracles");
    let defect = section.known("defect").pop();
    let stated = defect.and_then(|id| section.registry.defect(id)).map(|defect| defect.oracle);
    let caught_by = section.known("caught_by").pop().or(stated);
    check_catcher(section, &oracles, caught_by);
    let reached = section.names("reached").into_iter().flatten().map(|(fact, _)| fact.to_owned()).collect();
    let [panic, signature, origin] = ["panic", "signature", "origin"].map(|key| section.read(key));
    Expect { oracles, reached, defect, partner: None, caught_by, panic, signature, origin }
}

/// Checks that the oracle that must catch a defect is one of the oracles, and that there is a defect to catch.
fn check_catcher(section: &Section<'_>, oracles: &[&str], catcher: Option<&str>) {
    let Some(catcher) = catcher else { return };
    let place = section.key_place("caught_by").unwrap_or_else(|| section.place.clone());
    if !oracles.is_empty() && !oracles.contains(&catcher) {
        let help = Some(format!("add \"{catcher}\" to `oracles`, or leave `oracles` out"));
        let message = format!("`{catcher}` must catch the defect, but is not an oracle of this scenario");
        section.push(message, place, "not among `oracles`", help);
    } else if section.get("defect").is_none() {
        let help = Some("name the planted defect: defect = \"P01\"".to_owned());
        section.push("`caught_by` without `defect`".to_owned(), place, "nothing to catch", help);
    }
}
