//! The records of a transmission: one from before it leaves, and one with its outcome. Neither contains the payload.

use super::chunks::Sample;
use super::cost::{Amount, Price};
use super::message::{Outcome, Refusal};
use super::opaque::Uninspected;
use super::reduction::Removed;
use contract::{Blob, Wall, codec};
use edge_protocol::message::Record;
use serde::{Deserialize, Serialize};

/// Set in the ids of evidence.
pub const EVIDENCE: u64 = 1 << 63;
/// Transmissions have smaller ids, so that two records fit into the rest.
pub const TRANSMISSIONS: u64 = 1 << 62;
/// The longest declaration. Edges take records of 4 KiB by default.
const DECLARATION_BYTES: usize = 3_800;
/// Starts the payload of a record, because other programs use the ledger too.
const FORMAT: &[u8] = b"outbound/1\n";
/// The same for a record with [`Details`]. Records without any keep the first format.
const DETAILED_FORMAT: &[u8] = b"outbound/2\n";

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

/// The description of a request: its sender, destination, purpose and highest cost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declaration {
    /// The time of the request.
    pub at: Wall,
    /// The sender's name.
    pub sender: String,
    /// The purpose of the request.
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
    /// The counts of removed values.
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

    /// The cost at the three basic prices, or the reservation if there is no usage. [`Evidence::Ended`] has the actual charge.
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
        Piece { transmission, evidence: self.clone(), details: Details::default() }.record()
    }

    /// The transmission and the evidence in a record; `None` for other records.
    pub fn read(record: &Record) -> Option<(u64, Evidence)> {
        Piece::read(record).map(|piece| (piece.transmission, piece.evidence))
    }
}

/// The fields that the format `outbound/2` adds to [`Evidence`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Details {
    /// With a declaration: what leaves without inspection.
    pub uninspected: Uninspected,
    /// Whether the reservation or charge rests on an assumed price or quantity, so that the bill may be higher.
    pub is_rough: bool,
    /// With an outcome: what the reply says about a job.
    pub job: Option<Job>,
}

/// News of work that outlasts its request, such as a batch.
///
/// The transmission that started a job is charged its reservation until the job's cost is reported, and then the highest
/// reported cost. So reports may be repeated, come through any boundary, and overtake the start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Job {
    /// This transmission has started it.
    Started {
        /// A hash of the destination and its id for the job.
        key: u64,
    },
    /// The reply has its usage.
    Reported {
        /// As at the start.
        key: u64,
        /// Tokens and money.
        cost: Amount,
        /// See [`Details::is_rough`].
        is_rough: bool,
    },
}

/// The content of a record, and of an entry in a boundary's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(u64, Logged)", into = "(u64, Logged)")]
#[non_exhaustive]
pub struct Piece {
    /// The transmission.
    pub transmission: u64,
    /// The declaration, outcome or refusal.
    pub evidence: Evidence,
    /// Empty in the format `outbound/1`.
    pub details: Details,
}

impl Piece {
    pub(super) fn record(&self) -> Record {
        let Piece { transmission, evidence, details } = self;
        assert!(*transmission < TRANSMISSIONS, "the ids of transmissions are small enough");
        let (format, body) = match *details == Details::default() {
            true => (FORMAT, codec::encode(evidence)),
            false => (DETAILED_FORMAT, codec::encode(&(evidence, details))),
        };
        let body = body.unwrap_or_else(|error| unreachable!("evidence is short: {error}"));
        let id = record_ids(*transmission)[usize::from(!matches!(evidence, Evidence::Leaves(_)))];
        Record { id, taken_at: Wall::default(), payload: Blob::from([format, &body].concat()) }
    }

    /// Reads a record of either format; `None` for other records.
    pub fn read(record: &Record) -> Option<Piece> {
        let (evidence, details) = match record.payload.strip_prefix(FORMAT) {
            Some(body) => (codec::decode(body).ok()?, Details::default()),
            None => codec::decode(record.payload.strip_prefix(DETAILED_FORMAT)?).ok()?,
        };
        (record.id & EVIDENCE != 0).then_some(Piece { transmission: (record.id & !EVIDENCE) >> 1, evidence, details })
    }
}

/// The first three variants encode like those of [`Evidence`], which is what the logs of 0.1.0 hold.
#[derive(Serialize, Deserialize)]
enum Logged {
    Leaves(Box<Declaration>),
    Ended(Outcome, Amount),
    Refused(Box<Declaration>, Refusal),
    Detailed(Evidence, Details),
}

impl From<(u64, Logged)> for Piece {
    fn from((transmission, logged): (u64, Logged)) -> Piece {
        let evidence = match logged {
            Logged::Leaves(declaration) => Evidence::Leaves(declaration),
            Logged::Ended(outcome, cost) => Evidence::Ended(outcome, cost),
            Logged::Refused(declaration, why) => Evidence::Refused(declaration, why),
            Logged::Detailed(evidence, details) => return Piece { transmission, evidence, details },
        };
        Piece { transmission, evidence, details: Details::default() }
    }
}

impl From<Piece> for (u64, Logged) {
    fn from(Piece { transmission, evidence, details }: Piece) -> (u64, Logged) {
        let logged = match evidence {
            _ if details != Details::default() => Logged::Detailed(evidence, details),
            Evidence::Leaves(declaration) => Logged::Leaves(declaration),
            Evidence::Ended(outcome, cost) => Logged::Ended(outcome, cost),
            Evidence::Refused(declaration, why) => Logged::Refused(declaration, why),
        };
        (transmission, logged)
    }
}
