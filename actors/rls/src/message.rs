//! The wire protocols: what clients ask a log, and what a log asks its bookies.

use crate::producers::Producers;
use contract::Blob;
use serde::{Deserialize, Serialize};

/// A record of a territory's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The id of its producer.
    pub producer: u64,
    /// Rises with each record of the producer. A record that is sent again has the same number.
    pub number: u64,
    /// The content.
    pub payload: Blob,
}

/// A request to a territory's log. Any log process of a node takes it, and passes it on to the one that is meant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The territory.
    pub log: u32,
    /// The operation.
    pub action: Action,
}
component::request!(Request => Reply = "rls.log/1");

/// An operation on a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Take the log over from the process that has it.
    Open(Claim),
    /// Append records: each is in the log once, however often they are sent.
    Append {
        /// As told in [`Reply::Opened`].
        epoch: u64,
        /// The records.
        batch: Batch,
    },
    /// Read records. If there are none yet, the reply comes when there are, or after a while.
    Read {
        /// The first log sequence number (LSN); the log begins with 1.
        from: u64,
        /// The most records to return.
        limit: u64,
    },
    /// The log may be trimmed once each [`Holder`] has released its records.
    Release {
        /// The holder that releases them.
        holder: Holder,
        /// The first LSN that it still needs.
        below: u64,
        /// The epoch, if it is known: a process that was replaced may not know it yet, and would forget the release.
        epoch: Option<u64>,
    },
    /// Return the log's status.
    Status,
}

/// On whose behalf a log is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Claim {
    /// A new owner. Whoever owned the log before can no longer append. Refused if there has been another owner since an epoch,
    /// so that a request that arrives late takes the log from nobody.
    New {
        /// Its id, which nobody else has.
        owner: u64,
        /// The last epoch that it knows of. It can start with 0, and learns the epoch from the refusal.
        after: u64,
    },
    /// The owner with this id, which no longer finds the log open, or wants nothing to be appended that is still on its way.
    /// Refused if there has been another owner since.
    Again {
        /// The owner.
        owner: u64,
        /// The last epoch in which it had the log.
        epoch: u64,
    },
    /// A reader, who needs a process that has the log. The owner must open it again before it can append.
    Reader,
}

impl Claim {
    /// Decides a claim on a log that has had this owner since some epoch. Returns the owner in the next epoch, and since when;
    /// `None` if the claim is refused.
    pub fn grant(self, (owner, since): (u64, u64), next: u64) -> Option<(u64, u64)> {
        match self {
            Claim::Reader => Some((owner, since)),
            // Its reply was lost.
            Claim::New { owner: new, .. } if new == owner => Some((owner, since)),
            Claim::New { .. } if self.must_yield_to(owner) => None,
            Claim::New { owner: new, after } => (after >= since).then_some((new, next)),
            Claim::Again { owner: former, epoch } => (former == owner && epoch >= since).then_some((owner, since)),
        }
    }
}

/// Records of one producer that are appended together. They get consecutive LSNs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The id of their producer.
    pub producer: u64,
    /// The number of the first one; the others count up from it. A producer's numbers begin with 1 and have no gaps. A
    /// record that is sent again has the same number.
    pub first: u64,
    /// The contents: at least one, and at most [`BATCH_MAX`].
    pub payloads: Vec<Blob>,
}

/// The most records in a [`Batch`].
pub const BATCH_MAX: usize = 1_024;

impl Batch {
    /// The number of the last record; `None` if the batch is empty or too long.
    pub fn last(&self) -> Option<u64> {
        let more = self.payloads.len().checked_sub(1).filter(|more| *more < BATCH_MAX)?;
        self.first.checked_add(more as u64)
    }

    /// The length of all payloads.
    pub fn bytes(&self) -> usize {
        self.payloads.iter().map(|payload| payload.len()).sum()
    }

    /// The records.
    pub fn records(self) -> impl Iterator<Item = Record> {
        let Batch { producer, first, payloads } = self;
        (first..).zip(payloads).map(move |(number, payload)| Record { producer, number, payload })
    }
}

/// A party that reads a log after a failure and must therefore release its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Holder {
    /// The territory, which restarts from its last committed snapshot.
    Snapshot,
    /// The egress service, which publishes the log.
    Egress,
    /// The proxies of supernodes.
    Proxies,
}

impl Holder {
    /// All of them.
    pub const ALL: [Holder; 3] = [Holder::Snapshot, Holder::Egress, Holder::Proxies];
}

/// Replies to [`Request`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The log is open for the caller.
    Opened {
        /// Its fencing epoch.
        epoch: u64,
        /// The LSN of the next record. All records before it are committed.
        next: u64,
    },
    /// The producer's records up to this number are committed. Those before it have the LSNs before this one if nobody else
    /// has appended meanwhile. If the end of the batch is missing, a former process of the log has not committed it, and
    /// nobody will: send it again.
    Appended {
        /// The number.
        number: u64,
        /// Where that record is.
        lsn: u64,
    },
    /// Consecutive records; none if there were none for a while.
    Rows {
        /// The LSN of the first.
        from: u64,
        /// In order.
        records: Vec<Record>,
    },
    /// The records before `start` were trimmed.
    Trimmed {
        /// The first LSN that can be read.
        start: u64,
    },
    /// The release is noted.
    Released,
    /// This process does not have the log in that epoch. Whether an append was done is unknown: send it again, with the
    /// same number, to whoever has the log.
    NotOpen,
    /// Another owner has opened the log since.
    Replaced {
        /// The epoch, as far as the process knows.
        epoch: u64,
    },
    /// A record of the batch is too long. None was appended.
    TooLong {
        /// The most bytes that are accepted.
        most: usize,
    },
    /// The log's status.
    Status(Status),
    /// There is no such log.
    NoLog {
        /// How many there are, numbered from 0.
        logs: u32,
    },
}

/// The status of a log, as far as a process knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// How many logs the cluster has.
    pub logs: u32,
    /// Whether this process has the log. If not, the rest is unknown, but an epoch above 0 says that it serves reads.
    pub open: bool,
    /// The epoch.
    pub epoch: u64,
    /// The owner, by its id.
    pub owner: u64,
    /// The first LSN that can be read.
    pub start: u64,
    /// The LSN of the next record.
    pub next: u64,
    /// How many ledgers the log consists of.
    pub ledgers: u64,
    /// The bookies that get new records, by index.
    pub bookies: Vec<u32>,
    /// How many of them are silent.
    pub silent: u32,
    /// The first LSN that each holder still needs, if it has told this process.
    pub released: Vec<(Holder, u64)>,
}

/// No log gets this long. Whoever sends a higher LSN is wrong.
pub const LSN_MAX: u64 = 1 << 62;

/// Identifies a ledger: what one owner of a log wrote without interruption. Later ledgers of a log are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LedgerId {
    /// The territory.
    pub log: u32,
    /// The epoch of the owner.
    pub epoch: u64,
    /// Counts the ledgers of that epoch, from a random number. So no other cluster has used the same id.
    pub roll: u64,
}

impl LedgerId {
    /// Precedes all ledgers of a log. It has no records, and any record of the log seals it.
    pub(crate) const fn origin(log: u32) -> LedgerId {
        LedgerId { log, epoch: 0, roll: 0 }
    }
}

/// Requests to a bookie. `disk` says which disk is meant: a bookie that lost its data has a new one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BookieRequest {
    /// A health check.
    Hello {
        /// The oldest ledger in the log's list. Those before it are no longer needed.
        start: LedgerId,
        /// The ledger that the caller writes. If a later owner has sealed it, the caller must know.
        writes: Option<LedgerId>,
    },
    /// Keep records.
    ///
    /// A copy of no records with `confirmed` at [`LSN_MAX`] says that those before `first` are trimmed. Older bookies
    /// ignore that, whereas they could not decode a new variant.
    Add {
        /// Their ledger.
        ledger: LedgerId,
        /// The disk.
        disk: u64,
        /// The LSN of the first.
        first: u64,
        /// Consecutive records.
        records: Vec<Record>,
        /// The LSN after the last record that is committed.
        confirmed: u64,
        /// Whether this is another copy of committed records, which a sealed ledger accepts too. If they are not
        /// `confirmed`, a takeover on full disks carries them over, and they may use the disk's reserve.
        copy: bool,
    },
    /// Accept no more records from former owners of the log, and tell which records of their last ledger may not be
    /// committed yet.
    Seal {
        /// The last ledger in the list.
        ledger: LedgerId,
        /// The disk.
        disk: u64,
        /// The epoch of the new owner.
        epoch: u64,
        /// The first record that is still to be told; 0 at first. [`LSN_MAX`] asks for none, and lets the bookie drop
        /// the later ledgers of former owners, which can never be listed.
        from: u64,
    },
    /// Return records.
    Fetch {
        /// Their ledger.
        ledger: LedgerId,
        /// The first LSN.
        from: u64,
        /// The LSN after the last.
        until: u64,
    },
    /// Which of these records are missing?
    Check {
        /// Their ledger.
        ledger: LedgerId,
        /// The disk.
        disk: u64,
        /// The first LSN.
        from: u64,
        /// The LSN after the last.
        until: u64,
    },
}
component::request!(BookieRequest => BookieReply = "rls.bookie/1");

/// Replies of a bookie.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BookieReply {
    /// It can keep records, on this disk.
    Here {
        /// The disk.
        disk: u64,
    },
    /// The records are durable.
    Added,
    /// The ledger is sealed or no longer needed: nothing was added.
    Fenced,
    /// The bookie has another disk, or other records at these LSNs.
    Stranger,
    /// The ledger is sealed, and will stay so.
    Sealed(Sealed),
    /// Consecutive records from the first one on; none if it does not have that one.
    Fetched(Vec<Record>),
    /// The first missing LSN. In reply to `Hello`, the bookie lacks space, and this is its disk; older logs ignore that.
    Lacks(Option<u64>),
}

/// A bookie's report on a ledger that it has sealed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed {
    /// All records before this LSN are committed.
    pub confirmed: u64,
    /// The later records that it has, by LSN; if the ledger is short, all of its records.
    pub tail: Vec<(u64, Record)>,
    /// The producers of the records before `confirmed`.
    pub producers: Producers,
    /// Whether the bookie never had any other record. If not, a missing one may have been lost.
    pub sure: bool,
    /// Whether it has more records after these.
    pub more: bool,
}

#[cfg(test)]
mod tests {
    use super::Claim;

    #[test]
    fn a_claim_is_granted_unless_another_owner_came_later() {
        // Owner 7 has had the log since epoch 5; the next epoch is 9.
        for (claim, granted) in [
            (Claim::Reader, Some((7, 5))),
            (Claim::New { owner: 8, after: 5 }, Some((8, 9))),
            (Claim::New { owner: 8, after: 4 }, None),
            (Claim::New { owner: 7, after: 0 }, Some((7, 5))),
            (Claim::Again { owner: 7, epoch: 8 }, Some((7, 5))),
            (Claim::Again { owner: 7, epoch: 4 }, None),
            (Claim::Again { owner: 8, epoch: 8 }, None),
        ] {
            assert_eq!(claim.grant((7, 5), 9), granted, "{claim:?}");
        }
    }
}
