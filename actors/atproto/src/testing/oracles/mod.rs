//! The oracles for streams, replays and the audit.

use component::judge;
use component::oracle::OracleKind;

pub(crate) mod accounts;
pub mod audits;
pub(crate) mod replays;
pub(crate) mod repositories;
pub mod streams;
#[cfg(test)]
mod tests;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![
        judge::<streams::Streams>(),
        judge::<audits::AuditsWithSkips>(),
        judge::<replays::Replays>(),
        judge::<accounts::Accounts>(),
        judge::<repositories::Repositories>(),
    ]
}
