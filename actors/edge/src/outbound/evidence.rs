//! The records of a transmission: one from before it leaves, and one with its outcome. Neither contains the payload.

use super::chunks::Sample;
use super::cost::{Amount, Price};
use super::message::{Outcome, Refusal};
use super::reduction::Removed;
use crate::message::Record;
use contract::{Blob, Wall, codec};
use serde::{Deserialize, Serialize};

/// Set in the ids of evidence.
pub const EVIDENCE: u64 = 1 << 63;
/// Transmissions have smaller ids, so that two records fit into the rest.
pub const TRANSMISSIONS: u64 = 1 << 62;
/// The longest declaration. Edges take records of 4 KiB by default.
const DECLARATION_BYTES: usize = 3_800;
/// Starts the payload of a record, because other programs use the ledger too.
const FORMAT: &[u8] = b"outbound/1\n";

/// A piece of evidence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Evidence {
    /// This is about to leave.
    Leaves(Box<Declaration>),
    /// This came of it, at this cost.
    Ended(Outcome, Amount),
    /// This was refused before its release. It is the transmission's only record.
    Refused(Box<Declaration>, Refusal),
}

/// What is sent, by whom, where to and why.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declaration {
    /// When it was asked for.
    pub at: Wall,
    /// Who asked.
    pub sender: String,
    /// What for.
    pub purpose: String,
    /// The destination's name in the policy.
    pub destination: String,
    /// The HTTP method.
    pub method: String,
    /// The whole address, reduced like the payload.
    pub url: String,
    /// The model that the payload names, if any.
    pub model: String,
    /// The version of the policy.
    pub policy: u64,
    /// The BLAKE3 hash of the reduced payload.
    pub hash: [u8; 32],
    /// The length of the payload before its reduction.
    pub wanted: u64,
    /// What the reduction took out.
    pub removed: Removed,
    /// Lets reports recognise content that was sent before.
    pub chunks: Sample,
    /// The most that it can cost. The bytes are exact.
    pub most: Amount,
    /// The price of the model.
    pub price: Price,
}

impl Declaration {
    /// Whether a record with it, and with the reason of a refusal, is short enough for custody.
    pub fn is_bounded(&self, reason: Option<&String>) -> bool {
        codec::encode(&(self, reason)).is_ok_and(|bytes| bytes.len() <= DECLARATION_BYTES)
    }

    /// What the transmission has cost. Where that is not known, it is the most that it can have cost.
    pub fn cost(&self, outcome: &Outcome) -> Amount {
        match outcome {
            Outcome::Refused(_) => Amount::default(),
            Outcome::Answered { usage: Some(usage), .. } => self.price.of(self.most.bytes, *usage),
            Outcome::Answered { usage: None, .. } | Outcome::Unknown => self.most,
        }
    }
}

/// The ids of a transmission's first record and of the one with its outcome.
pub fn record_ids(transmission: u64) -> [u64; 2] {
    [0, 1].map(|last| EVIDENCE | (transmission % TRANSMISSIONS) << 1 | last)
}

impl Evidence {
    /// The record that custody takes.
    pub fn record(&self, transmission: u64) -> Record {
        assert!(transmission < TRANSMISSIONS, "the ids of transmissions are small enough");
        let body = codec::encode(self).unwrap_or_else(|error| unreachable!("evidence is short: {error}"));
        let id = record_ids(transmission)[usize::from(!matches!(self, Evidence::Leaves(_)))];
        Record { id, taken_at: Wall::default(), payload: Blob::from([FORMAT, &body].concat()) }
    }

    /// The transmission and the evidence in a record; `None` for other records.
    pub fn read(record: &Record) -> Option<(u64, Evidence)> {
        let body = record.payload.strip_prefix(FORMAT).filter(|_| record.id & EVIDENCE != 0)?;
        Some(((record.id & !EVIDENCE) >> 1, codec::decode(body).ok()?))
    }
}
