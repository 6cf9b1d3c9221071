//! The oracle of what the snapshot store promises.

use component::judge;
use component::oracle::OracleKind;

mod records;
pub(crate) mod renewals;
pub mod snapshots;
#[cfg(test)]
mod tests;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![judge::<snapshots::Snapshots>(), judge::<renewals::Renewals>()]
}
