//! Generates the pages of faults, oracles and system calls.

use super::markdown::{code, code_list, sentence, table};
use crate::program::run;
use hosted::internal::Support;
use kernel::{Family, FaultKind, FaultVariant};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

fn list(subject: &str) -> Vec<Value> {
    let listed: Value = serde_json::from_str(&run(&["list", subject, "--json"], &[0])).unwrap();
    listed[subject].as_array().unwrap().clone()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

pub fn faults() -> String {
    let faults = list("faults");
    let mut page = String::new();
    for (heading, family) in [
        ("Processes and machines", Family::Process),
        ("Disks", Family::Storage),
        ("Networks", Family::Network),
        ("Clocks", Family::Clock),
    ] {
        let rows = faults.iter().filter(|fault| kind(fault).family() == family).map(fault_row);
        page += &format!("## {heading}\n\n{}", table(["kind", "effect", "a correct system"], rows));
    }

    page += "## Variants\n\n";
    let variants = FaultVariant::ALL.iter().map(|it| [code(it.kind().name()), code(it.name()), sentence(it.about())]);
    page += &table(["kind", "variant", "effect"], variants);

    page += "## Operator actions\n\n";
    let actions = list("actions").into_iter().map(|it| [code(text(&it["name"])), sentence(text(&it["about"]))]);
    page += &table(["action", "effect"], actions);

    page += "## Defaults\n\n";
    let defaults = faults.iter().map(|fault| {
        let default = |key: &str| fault["defaults"][key].as_str().unwrap_or_default().to_owned();
        [code(text(&fault["name"])), default("every"), default("lasts"), default("chance"), default("amount")]
    });
    page + &table(["kind", "`every`", "`lasts`", "`chance`", "`amount`"], defaults.collect::<BTreeSet<_>>())
}

fn kind(fault: &Value) -> FaultKind {
    FaultKind::from_name(text(&fault["name"])).unwrap()
}

fn fault_row(fault: &Value) -> [String; 3] {
    let mut effect = sentence(text(&fault["about"]));
    if let Some(details) = fault["details"].as_str() {
        effect += &format!(" {details}");
    }
    if kind(fault).damages() {
        effect += " It needs a [damage budget](runs.md#the-damage-budget).";
    }
    [code(text(&fault["name"])), effect, text(&fault["expected"]).to_owned()]
}

pub fn oracles() -> String {
    let names = |kinds: Vec<oracles::OracleKind>| kinds.iter().map(|kind| kind.name).collect::<BTreeSet<_>>();
    let of_systems = &names(scenarios::registry().oracles) - &names(oracles::all());
    let (shipped, general): (Vec<_>, Vec<_>) =
        list("oracles").into_iter().partition(|oracle| of_systems.contains(text(&oracle["name"])));
    let row = |oracle: &Value| {
        let invariants = oracle["invariants"].as_array().unwrap().iter().map(text);
        [code(text(&oracle["name"])), sentence(text(&oracle["about"])), code_list(invariants)]
    };
    let [general, shipped] = [general, shipped]
        .map(|group| table(["oracle", "what it checks", "invariants"], group.iter().map(row).collect::<BTreeSet<_>>()));
    format!("## General oracles\n\n{general}## Oracles of the shipped systems\n\n{shipped}")
}

pub fn system_calls() -> String {
    // Each group has the calls that behave the same in an executable, divided by what they do in a function.
    let mut groups: BTreeMap<Support, BTreeMap<Support, BTreeSet<&str>>> = BTreeMap::new();
    for call in hosted::internal::system_calls() {
        groups.entry(call.in_executable).or_default().entry(call.in_function).or_default().insert(call.name);
    }
    let mut page = String::new();
    for (in_executable, group) in groups {
        page += &format!("## Calls that {}\n\n", behaviour(in_executable));
        for (in_function, names) in group {
            if in_function != in_executable {
                page += &format!("**Only in an executable.** In a Rust function, these {}: ", behaviour(in_function));
            }
            page += &format!("{}\n\n", code_list(names));
        }
    }
    page
}

fn behaviour(support: Support) -> String {
    match support {
        Support::Simulated => "are simulated".to_owned(),
        Support::Ignored => "succeed without an effect".to_owned(),
        Support::Fails(error) => format!("return `{error}`"),
        Support::Refused => "fail the run".to_owned(),
        other => panic!("describe {other:?}"),
    }
}
