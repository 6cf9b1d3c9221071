//! The edge's file protocols for `stormproof exhaust`: the real actors, each on a disk of its own.
//!
//! | protocol | code under test | promise |
//! |---|---|---|
//! | [`BufferFiles`] | [`crate::buffer`] and [`crate::storage`]: append, rotate, drain, quarantine, commit, boot | an accepted record is found until the primary has it (E1, E3) |
//! | [`BacklogFiles`] | the same buffer with a segment of one record: spill, delivery from the backlog, boot | the same |
//! | [`LedgerFiles`] | [`crate::ledger`]: append, repair at boot | an applied record is found once, at its number (E2) |

pub(crate) mod buffer;
pub(crate) mod ledger;

pub use buffer::{BacklogFiles, BufferFiles};
pub use ledger::LedgerFiles;

use crate::message::Record;

/// Payload sizes in bytes; two records of the larger size do not fit into one sector.
const SIZES: [usize; 2] = [8, 300];

/// A record as a client hands it in.
fn record(id: u64, bytes: usize) -> Record {
    Record { id, taken_at: contract::Wall::default(), payload: vec![id as u8; bytes].into() }
}
