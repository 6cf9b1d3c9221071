//! Oracles for what an edge and its primary promise for every record.

use component::oracle;
use component::oracle::OracleKind;
use outbound::testing::oracles::{Exchanges, Outbound};

pub(crate) mod confirmed;
pub mod custody;
pub mod exactly_once;
#[cfg(test)]
mod tests;

/// The oracles that scenario files can use, including those of the outbound gateway.
pub fn oracles() -> Vec<OracleKind> {
    vec![
        oracle::<custody::Custody>(),
        oracle::<exactly_once::ExactlyOnce>(),
        oracle::<Outbound>(),
        oracle::<confirmed::Confirmed>(),
        oracle::<Exchanges>(),
    ]
}
