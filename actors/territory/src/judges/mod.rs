//! The judges of what territories and their managers promise.

use component::judge;
use component::oracle::OracleKind;

mod decay;
pub mod fold;
pub mod growths;
pub mod hubs;
pub mod managers;
pub mod policies;
mod recoverable;
pub mod shadows;
pub mod territories;
#[cfg(test)]
mod tests;
pub mod topology;

/// The judges that scenario files can name.
pub fn judges() -> Vec<OracleKind> {
    vec![
        judge::<territories::Territories>(),
        judge::<managers::Managers>(),
        judge::<hubs::Hubs>(),
        judge::<growths::Growths>(),
        judge::<policies::Policies>(),
        judge::<shadows::Shadows>(),
        judge::<topology::Topology>(),
        judge::<recoverable::Recoverable>(),
    ]
}
