//! Oracles for the guarantees O1 to O7.

pub(super) mod exchanges;
mod outbound;
#[cfg(test)]
mod tests;

pub use exchanges::Exchanges;
pub use outbound::Outbound;

use component::oracle;
use component::oracle::OracleKind;

/// The oracles that scenario files can use. `edge::oracles` includes them.
pub fn oracles() -> Vec<OracleKind> {
    vec![oracle::<Outbound>(), oracle::<Exchanges>()]
}
