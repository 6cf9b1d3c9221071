//! `check`, `schema` and `list`: the commands that run no scenario.

use super::{Outcome, Session};
use crate::console::Tone;
use crate::outputs;
use contract::knobs::{Knob, Unit};
use contract::plan::{Role, RoleKind};
use kernel::FaultKind;
use oracles::OracleKind;
use scenario::file::knob;
use scenario::file::procedure::Procedure;
use scenario::units::counted;
use scenario::{DefectInfo, Exit, Registry, schema};
use serde_json::{Value, json};

/// Validates scenario files.
pub fn check(session: &mut Session<'_, '_>, paths: &[String], as_json: bool) -> Outcome {
    for scenario in session.load_all(paths)? {
        let nodes = scenario.node_names().len();
        let faults = scenario.faults.len();
        let line = if as_json {
            json!({ "scenario": scenario.path, "nodes": nodes, "faults": faults }).to_string()
        } else {
            format!("{}: ok, {}, {}", scenario.path, counted(nodes, "node"), counted(faults, "fault"))
        };
        session.console.say(line);
    }
    Ok(Exit::Passed)
}

/// Prints the JSON Schema of a command's output, or else of scenario files.
pub fn schema(session: &mut Session<'_, '_>, command: Option<&str>) -> Outcome {
    let schema = command.map_or_else(|| schema::schema(session.registry), outputs::schema);
    session.console.say(format!("{schema:#}"));
    Ok(Exit::Passed)
}

/// Prints what scenario files can name.
pub fn list(session: &mut Session<'_, '_>, as_json: bool) -> Outcome {
    let console = &mut *session.console;
    let registry = session.registry;
    if as_json {
        console.say(object(registry));
        return Ok(Exit::Passed);
    }
    for (heading, kind) in [("roles", RoleKind::System), ("workloads", RoleKind::Workload)] {
        console.say_as(Tone::Strong, heading);
        for role in registry.roles.iter().filter(|role| role.kind == kind) {
            console.say(format!("  {:<18} {}", role.name, role.about));
            for knob in role.knobs {
                let default = knob::show(knob, knob.default);
                let range = knob::range(knob);
                console.say(format!("    {:<22} {default:<10} {range:<24} {}", knob.name, knob.about));
            }
        }
    }
    console.say("  a scenario sets a knob to a value, or to a span such as \"1..16\", from which each seed draws");
    console.say_as(Tone::Strong, "faults");
    for kind in FaultKind::ALL {
        console.say(format!("  {:<18} {}", kind.name(), kind.about()));
        for variant in kind.variants() {
            console.say(format!("    variant {}: {}", variant.name(), variant.about()));
        }
    }
    console.say_as(Tone::Strong, "operator actions");
    for (name, action) in Procedure::ALL {
        console.say(format!("  {name:<18} {}", action.about()));
    }
    console.say_as(Tone::Strong, "oracles");
    for oracle in &registry.oracles {
        console.say(format!("  {:<18} {} ({})", oracle.name, oracle.about, oracle.invariants.join(" ")));
    }
    console.say_as(Tone::Strong, "planted defects");
    for DefectInfo { id, title, oracle, scenario } in &registry.defects {
        console.say(format!("  {id:<18} {title}, caught by {oracle}: {scenario}"));
    }
    Ok(Exit::Passed)
}

fn object(registry: &Registry) -> Value {
    let role = |role: &Role| {
        let knobs: Vec<Value> = role.knobs.iter().map(knob_object).collect();
        json!({ "name": role.name, "about": role.about, "knobs": knobs })
    };
    let roles = |kind| registry.roles.iter().filter(|it| it.kind == kind).map(role).collect::<Vec<_>>();
    let fault = |kind: FaultKind| {
        let variants: Vec<&str> = kind.variants().map(|variant| variant.name()).collect();
        json!({ "name": kind.name(), "about": kind.about(), "variants": variants })
    };
    let oracle = |it: &OracleKind| json!({ "name": it.name, "about": it.about, "invariants": it.invariants });
    let defect =
        |it: &DefectInfo| json!({ "id": it.id, "title": it.title, "oracle": it.oracle, "scenario": it.scenario });
    json!({
        "roles": roles(RoleKind::System),
        "workloads": roles(RoleKind::Workload),
        "faults": FaultKind::ALL.map(fault).to_vec(),
        "actions": Procedure::ALL.iter().map(|(name, action)| json!({ "name": name, "about": action.about() })).collect::<Vec<_>>(),
        "oracles": registry.oracles.iter().map(oracle).collect::<Vec<_>>(),
        "defects": registry.defects.iter().map(defect).collect::<Vec<_>>(),
    })
}

/// Numbers are in the knob's unit: a count, bytes, nanoseconds, millionths per second, or 0 and 1 for a flag.
fn knob_object(knob: &Knob) -> Value {
    let unit = match knob.unit {
        Unit::Count => "count",
        Unit::Bytes => "bytes",
        Unit::Time => "nanoseconds",
        Unit::Rate => "millionths_per_second",
        Unit::Flag => "flag",
    };
    json!({
        "name": knob.name, "about": knob.about, "unit": unit,
        "default": knob.default, "least": knob.least, "most": knob.most,
    })
}
