//! The judges of what streams, and those who compare them, promise.

use component::judge;
use component::oracle::OracleKind;

pub(crate) mod accounts;
pub mod audits;
pub(crate) mod replays;
pub(crate) mod repositories;
pub mod streams;
#[cfg(test)]
mod tests;

/// The judges that scenario files can name.
pub fn judges() -> Vec<OracleKind> {
    vec![
        judge::<streams::Streams>(),
        judge::<audits::Audits>(),
        judge::<replays::Replays>(),
        judge::<accounts::Accounts>(),
        judge::<repositories::Repositories>(),
    ]
}
