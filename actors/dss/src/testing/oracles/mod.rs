//! The oracle of what the snapshot store promises.

use component::oracle;
use component::oracle::OracleKind;

mod records;
pub(crate) mod renewals;
pub mod snapshots;
#[cfg(test)]
mod tests;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![oracle::<snapshots::Snapshots>(), oracle::<renewals::Renewals>()]
}
