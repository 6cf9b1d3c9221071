//! Oracles for what the replicated log promises.

use component::oracle;
use component::oracle::OracleKind;
use operator::Operated;

pub mod copies;
pub(crate) mod operator;
pub mod territory_log;
#[cfg(test)]
mod tests;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![oracle::<Operated<territory_log::TerritoryLog>>(), oracle::<Operated<copies::Copies>>()]
}
