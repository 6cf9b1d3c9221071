//! Oracles for what the replicated log promises.

use component::judge;
use component::oracle::OracleKind;
use operator::Operated;

pub mod copies;
pub(crate) mod operator;
pub mod territory_log;
#[cfg(test)]
mod tests;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![judge::<Operated<territory_log::TerritoryLog>>(), judge::<Operated<copies::Copies>>()]
}
