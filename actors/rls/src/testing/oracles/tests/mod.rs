//! Histories that each oracle must reject, accept or wait on.

mod copies;
mod territory_log;

/// The oracle that scenarios get under this name.
fn kind(name: &str) -> component::oracle::OracleKind {
    super::oracles().into_iter().find(|kind| kind.name == name).unwrap()
}
