//! Oracles for the guarantees O1 to O7.

pub(super) mod exchanges;
mod outbound;
#[cfg(test)]
mod tests;

pub use exchanges::Exchanges;
pub use outbound::Outbound;

use component::judge;
use component::oracle::OracleKind;

/// The oracles that scenario files can use. `edge::oracles` includes them.
pub fn oracles() -> Vec<OracleKind> {
    vec![judge::<Outbound>(), judge::<Exchanges>()]
}
