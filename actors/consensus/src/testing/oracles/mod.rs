//! Oracles for what the Routing Coordination Service promises to lease holders and watchers.

use component::oracle;
use component::oracle::OracleKind;

pub mod leases;
pub(crate) mod membership;
pub(crate) mod revisions;
#[cfg(test)]
mod tests;
pub mod watch;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![
        oracle::<watch::Watch>(),
        oracle::<leases::Leases>(),
        oracle::<revisions::Revisions>(),
        oracle::<membership::Membership>(),
    ]
}
