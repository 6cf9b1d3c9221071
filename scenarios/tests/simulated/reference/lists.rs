//! Generates the pages of faults, oracles and system calls.

use super::markdown::{code, code_list, sentence, table};
use crate::program::run;
use hosted::Support;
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
    let mut groups: BTreeMap<Support, BTreeSet<&str>> = BTreeMap::new();
    for (name, support) in hosted::system_calls() {
        groups.entry(support).or_default().insert(name);
    }
    groups.into_iter().map(|(support, names)| format!("{}{}\n\n", introduction(support), code_list(names))).collect()
}

fn introduction(support: Support) -> String {
    match support {
        Support::Simulated => "## Calls that are simulated\n\n".to_owned(),
        Support::NeedsProcesses => "**Only in an executable.** In a Rust function, these fail the run: ".to_owned(),
        Support::Ignored => "## Calls that succeed without an effect\n\n".to_owned(),
        Support::Fails(error) => format!("## Calls that return `{error}`\n\n"),
    }
}
