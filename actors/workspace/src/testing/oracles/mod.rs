//! Oracles for what the workspace promises to the programs and machines that share it.

use component::oracle;
use component::oracle::OracleKind;
use rewind::Rewinding;

mod administration;
pub(crate) mod damage;
pub mod files;
pub mod ledger;
pub mod locks;
mod repairs;
mod rewind;
#[cfg(test)]
mod tests;

/// The oracles that scenario files can use.
pub fn oracles() -> Vec<OracleKind> {
    vec![
        oracle::<locks::Locks>(),
        oracle::<Rewinding<files::Files>>(),
        oracle::<Rewinding<ledger::Ledger>>(),
        oracle::<damage::Damage>(),
        oracle::<Rewinding<repairs::Repairs>>(),
        oracle::<administration::Administration>(),
    ]
}
