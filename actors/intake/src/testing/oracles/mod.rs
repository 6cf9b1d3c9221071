//! Oracles for the guarantees N1 to N4.

mod cursors;
mod intakes;
#[cfg(test)]
mod tests;

pub use intakes::Intakes;

use component::oracle;
use component::oracle::OracleKind;

/// The oracles that scenario files can use.
pub fn oracles() -> Vec<OracleKind> {
    vec![oracle::<Intakes>(), oracle::<cursors::Cursors>()]
}
