//! `list`: the names that scenario files can use.

mod faults;

use super::{Outcome, Session};
use crate::console::{Console, Tone};
use clap::{Args, ValueEnum};
use contract::knobs::{Knob, Unit};
use contract::plan::{Role, RoleKind};
use kernel::FaultKind;
use oracles::OracleKind;
use scenario::file::knob;
use scenario::file::procedure::Procedure;
use scenario::{DefectInfo, Exit, Registry};
use serde_json::{Value, json};

#[derive(Args)]
pub struct ListArgs {
    /// What to list; by default everything. `faults` also shows the details and defaults of each kind.
    subject: Option<Subject>,
    /// Prints one JSON object.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Subject {
    Roles,
    Workloads,
    Knobs,
    Faults,
    Actions,
    Oracles,
    Defects,
}

impl Subject {
    fn json_keys(self) -> &'static [&'static str] {
        match self {
            Subject::Roles => &["roles"],
            Subject::Workloads => &["workloads"],
            Subject::Knobs => &["roles", "workloads"],
            Subject::Faults => &["faults"],
            Subject::Actions => &["actions"],
            Subject::Oracles => &["oracles"],
            Subject::Defects => &["defects"],
        }
    }
}

/// Prints what scenario files can name.
pub fn list(session: &mut Session<'_, '_>, args: &ListArgs) -> Outcome {
    if args.json {
        let mut listed = object(session.registry);
        if let Some(subject) = args.subject {
            listed = subject.json_keys().iter().map(|&key| (key, listed[key].take())).collect();
        }
        session.console.say(listed);
    } else {
        print(session.console, session.registry, args.subject);
    }
    Ok(Exit::Passed)
}

fn print(console: &mut Console<'_>, registry: &Registry, only: Option<Subject>) {
    let shows = |subject| only.is_none_or(|only| only == subject);
    let with_knobs = shows(Subject::Knobs);
    if with_knobs || shows(Subject::Roles) {
        console.say_as(Tone::Strong, "roles");
        print_roles(console, registry, RoleKind::System, with_knobs);
    }
    if with_knobs || shows(Subject::Workloads) {
        console.say_as(Tone::Strong, "workloads");
        print_roles(console, registry, RoleKind::Workload, with_knobs);
    }
    if with_knobs {
        console.say("  a scenario sets a knob to a value, or to a span such as \"1..16\", from which each seed draws");
    }
    if shows(Subject::Faults) {
        console.say_as(Tone::Strong, "faults");
        print_faults(console, only.is_some());
    }
    if shows(Subject::Actions) {
        console.say_as(Tone::Strong, "operator actions");
        for (name, action) in Procedure::ALL {
            console.say(format!("  {name:<18} {}", action.about()));
        }
    }
    if shows(Subject::Oracles) {
        console.say_as(Tone::Strong, "oracles");
        for oracle in registry.known_oracles() {
            console.say(format!("  {:<19} {} ({})", oracle.name, oracle.about, oracle.invariants.join(" ")));
        }
    }
    if shows(Subject::Defects) {
        console.say_as(Tone::Strong, "planted defects");
        for DefectInfo { id, title, oracle, scenario } in &registry.defects {
            console.say(format!("  {id:<18} {title}, caught by {oracle}: {scenario}"));
        }
    }
}

fn print_roles(console: &mut Console<'_>, registry: &Registry, kind: RoleKind, with_knobs: bool) {
    for role in registry.roles.iter().filter(|role| role.kind == kind) {
        console.say(format!("  {:<18} {}", role.name, role.about));
        if with_knobs {
            for knob in role.knobs {
                let default = knob::show(knob, knob.default);
                let range = knob::range(knob);
                console.say(format!("    {:<22} {default:<10} {range:<24} {}", knob.name, knob.about));
            }
        }
    }
}

fn print_faults(console: &mut Console<'_>, with_details: bool) {
    for kind in FaultKind::ALL {
        console.say(format!("  {:<18} {}", kind.name(), kind.about()));
        if with_details {
            if let Some(details) = faults::details(kind) {
                console.say(format!("    {details}"));
            }
            console.say(format!("    A correct system {}.", faults::expected(kind)));
            let defaults: Vec<_> = faults::defaults(kind).iter().map(|(key, value)| format!("{key} {value}")).collect();
            console.say(format!("    defaults: {}", defaults.join(", ")));
        }
        for variant in kind.variants() {
            console.say(format!("    variant {}: {}", variant.name(), variant.about()));
        }
    }
}

fn object(registry: &Registry) -> Value {
    let role = |role: &Role| {
        let knobs: Vec<Value> = role.knobs.iter().map(knob_object).collect();
        json!({ "name": role.name, "about": role.about, "knobs": knobs })
    };
    let roles = |kind| registry.roles.iter().filter(|it| it.kind == kind).map(role).collect::<Vec<_>>();
    let fault = |kind: FaultKind| {
        let variants: Vec<&str> = kind.variants().map(|variant| variant.name()).collect();
        let defaults: Value = faults::defaults(kind).into_iter().collect();
        json!({
            "name": kind.name(), "about": kind.about(), "variants": variants,
            "details": faults::details(kind), "expected": faults::expected(kind), "defaults": defaults,
        })
    };
    let oracle = |it: &OracleKind| json!({ "name": it.name, "about": it.about, "invariants": it.invariants });
    let defect =
        |it: &DefectInfo| json!({ "id": it.id, "title": it.title, "oracle": it.oracle, "scenario": it.scenario });
    json!({
        "roles": roles(RoleKind::System),
        "workloads": roles(RoleKind::Workload),
        "faults": FaultKind::ALL.map(fault).to_vec(),
        "actions": Procedure::ALL.iter().map(|(name, action)| json!({ "name": name, "about": action.about() })).collect::<Vec<_>>(),
        "oracles": registry.known_oracles().map(oracle).collect::<Vec<_>>(),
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
        Unit::Text { .. } => "text",
    };
    json!({
        "name": knob.name, "about": knob.about, "unit": unit,
        "default": knob.default, "least": knob.least, "most": knob.most, "default_text": knob.default_text(),
    })
}
