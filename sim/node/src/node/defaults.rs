//! The settings whose defaults differ between scenarios and real nodes.
//!
//! A role declares the defaults of scenarios. Stored runs depend on those, so they cannot change.

use super::Cluster;
use contract::knobs::{Knob, Unit};
use contract::plan::Role;
use toml::{Table, Value};

/// A setting that has another default on a real node.
struct Real {
    role: &'static str,
    name: &'static str,
    unit: Unit,
    /// This keeps a program's own role of the same name apart.
    declared: u64,
    value: u64,
}

const REAL: [Real; 2] = [
    // Only the network takes a real uplink down.
    Real { role: "edge", name: "down", unit: Unit::Time, declared: 1_000_000_000, value: 0 },
    // A day of ten records a second, whose ids take 20 MB of memory.
    Real { role: "edge", name: "records_max", unit: Unit::Count, declared: 4_096, value: 1_000_000 },
];

/// Gives the settings of a role, with their defaults.
pub(crate) type Defaults = fn(&Role) -> Vec<Knob>;

/// Those of a real node.
pub(crate) fn real(role: &Role) -> Vec<Knob> {
    let real = |knob: &Knob| {
        let is_it =
            |it: &&Real| (it.role, it.name, it.unit, it.declared) == (role.name, knob.name, knob.unit, knob.default);
        let default =
            REAL.iter().find(is_it).map(|it| it.value).filter(|value| (knob.least..=knob.most).contains(value));
        Knob { default: default.unwrap_or(knob.default), ..*knob }
    };
    role.knobs.iter().map(real).collect()
}

/// Those of a scenario, and of a recording, whose cluster file [spells out](spell_out) the others.
pub(crate) fn declared(role: &Role) -> Vec<Knob> {
    role.knobs.to_vec()
}

/// Adds the real defaults that `cluster` uses to its `file`, which then means the same with the declared ones.
pub(crate) fn spell_out(cluster: &Cluster, file: &mut Table) {
    fn section<'a>(table: &'a mut Table, key: &str) -> Option<&'a mut Table> {
        table.entry(key).or_insert_with(|| Table::new().into()).as_table_mut()
    }
    for real in REAL.iter().filter(|it| cluster.setting(it.role, it.name) == Some(it.value)) {
        if let Some(settings) = section(file, "settings").and_then(|all| section(all, real.role)) {
            let value = match real.unit {
                Unit::Time => Value::String(format!("{}ns", real.value)),
                _ => Value::Integer(real.value.cast_signed()),
            };
            settings.entry(real.name).or_insert(value);
        }
    }
}
