//! Tests of each general oracle on model-written histories, generated ones, and logs.

// Mutations may add or remove facts, so all of them take the vector.
#![allow(clippy::ptr_arg)]

mod agreement;
mod alarms;
mod assertions;
mod bounded_growth;
mod causal;
mod convergence;
mod cycles;
mod delivery;
mod durability;
mod edn;
mod fold;
mod import;
mod isolation;
mod leadership;
mod limits;
mod linearizability;
mod linearizability_crowds;
mod linearizability_orders;
mod logs;
mod mutual_exclusion;
mod prefix;
mod sessions;
mod sets_and_counters;
mod spelling;
mod supervision;

/// The oracle with that name.
fn kind(name: &str) -> oracles::OracleKind {
    oracles::all()
        .iter()
        .chain(oracles::optional())
        .copied()
        .find(|kind| kind.name == name)
        .expect("the test's oracle exists")
}
