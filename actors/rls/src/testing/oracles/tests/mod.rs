//! What each judge must reject and accept, and what it waits for.

mod copies;
mod territory_log;

/// The oracle that scenarios get under this name.
fn kind(name: &str) -> component::oracle::OracleKind {
    super::oracles().into_iter().find(|kind| kind.name == name).unwrap()
}
