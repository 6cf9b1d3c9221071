//! The oracles for streams, replays and the audit.

use component::oracle;
use component::oracle::OracleKind;

pub(crate) mod accounts;
mod audits;
mod first_contact;
pub(crate) mod replays;
pub(crate) mod repositories;
pub mod streams;
#[cfg(test)]
mod tests;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![
        oracle::<first_contact::SinceFirstContact>(),
        oracle::<audits::Audits>(),
        oracle::<replays::Replays>(),
        oracle::<accounts::Accounts>(),
        oracle::<repositories::Repositories>(),
    ]
}
