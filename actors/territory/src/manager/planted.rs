//! The manager's planted defects. Nothing here is correct.

use super::view::{Record, Write};
use consensus::rcs::schema::{Found, Invalid, Migration, keys, migration, replace};

/// Takes a step that the states of a migration do not allow.
pub(super) fn force(subgraph: u32, found: &Found<Migration>, state: migration::State) -> Result<Write, Invalid> {
    let record = Migration { state, ..found.record.clone() };
    let transaction = replace(keys::migration(&subgraph.to_string())?, found, &record);
    Ok((Record::Migration(subgraph, record), transaction))
}
