//! The oracles of what territories and their managers promise.

use component::oracle::OracleKind;
use rewind::rewinding;

mod compared;
mod decay;
pub mod fold;
pub mod growths;
pub mod hubs;
pub mod managers;
pub(crate) mod outages;
pub mod policies;
mod recoverable;
mod rewind;
pub mod shadows;
pub mod territories;
#[cfg(test)]
mod tests;
pub mod topology;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![
        rewinding::<territories::Territories>(),
        rewinding::<managers::Managers>(),
        rewinding::<hubs::Hubs>(),
        rewinding::<growths::Growths>(),
        rewinding::<policies::Policies>(),
        rewinding::<shadows::Shadows>(),
        rewinding::<topology::Topology>(),
        rewinding::<recoverable::Recoverable>(),
        rewinding::<outages::Outages>(),
    ]
}
