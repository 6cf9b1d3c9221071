//! Workload B: eight clients append to a log on three replicas.
//!
//! Replica 0 is the leader. A client sends its record to the leader, which forwards it to both followers. Every replica
//! writes the record to its log and syncs it. When two of the three have done so, the client gets its answer and sends
//! its next record. That makes six messages, three writes and three syncs per append. After every thousand answers one
//! follower, alternately the first and the second, crashes and restarts. It reads from its disk how far it got, and the
//! leader sends it what it missed. The run ends when every client has its answers and every replica has every record.
//! The three logs are then compared byte by byte, outside the measured time.

mod audit;
mod follower;
mod leader;
mod message;
mod progress;

pub use audit::Audit;
pub use follower::Follower;
pub use leader::Leader;
pub use message::{HEAD_BYTES, Message, RECORD_BYTES, Record, WIRE_BYTES_MAX};
pub use progress::{Event, Progress};

use std::time::Duration;

use crate::random::Stream;

pub const REPLICAS: usize = 3;
pub const LEADER: usize = 0;
/// Replicas that must have a record before its client gets an answer.
pub const QUORUM: usize = 2;
/// Each client has one outstanding append.
pub const CLIENTS: usize = 8;
/// The node on which all clients run. They share one because every node costs turmoil time in every tick: with eight
/// mostly idle nodes, the same appends take 2.5 times as long.
pub const CLIENTS_NODE: usize = REPLICAS;
pub const NODES: usize = REPLICAS + 1;
/// Answers between two crashes.
pub const APPENDS_PER_CRASH: u64 = 1_000;
/// How long a crashed follower stays down: a few network latencies, so that it misses some records.
pub const DOWN_TIME: Duration = Duration::from_millis(20);

/// Latency of a write and of a sync, if the peer's disk has any.
pub const DISK_LATENCY_MIN: Duration = Duration::from_micros(50);
pub const DISK_LATENCY_MAX: Duration = Duration::from_micros(500);

/// How many of the appends one client makes.
pub fn quota(client: usize, appends: u64) -> u64 {
    let clients = CLIENTS as u64;
    appends / clients + u64::from((client as u64) < appends % clients)
}

/// The record that a client sends as number `serial`. It starts with both numbers, so that the audit can tell whose
/// record it is.
pub fn record(client: u32, serial: u64) -> Record {
    let mut bytes = [0; RECORD_BYTES];
    bytes[..8].copy_from_slice(&u64::from(client).to_le_bytes());
    bytes[8..16].copy_from_slice(&serial.to_le_bytes());
    let mut filler = Stream::new(serial, u64::from(client));
    for word in bytes[16..].as_chunks_mut::<8>().0 {
        *word = filler.next_u64().to_le_bytes();
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotas_add_up() {
        for appends in [1, 7, 8, 1_001, 100_000] {
            let total: u64 = (0..CLIENTS).map(|client| quota(client, appends)).sum();
            assert_eq!(total, appends);
        }
    }

    /// Runs a cluster over a network that reverses batches of messages. One follower loses everything in flight halfway
    /// through.
    #[test]
    fn a_cluster_over_a_reordering_wire_passes_the_audit() {
        const APPENDS: u64 = 200;
        let progress = Progress::new(APPENDS);
        let mut leader = Leader::new();
        let mut followers = [Follower::recover(1, 0), Follower::recover(2, 0)];
        let mut logs = [const { Vec::new() }; REPLICAS];
        let mut next = [0; CLIENTS];
        let mut crashed = false;
        while !progress.finished() {
            for (client, next) in next.iter_mut().enumerate() {
                if *next == quota(client, APPENDS) {
                    continue;
                }
                let serial = *next;
                *next += 1;
                let record = record(client as u32, serial);
                let index = leader.append(client as u32, serial, record, &progress);
                logs[LEADER].extend_from_slice(&record);
                progress.durable(LEADER, index + 1);
                leader.durable(LEADER, index + 1, |_, _| progress.answered());
            }
            if !crashed && APPENDS / 2 < leader.records() {
                crashed = true;
                followers[0] = Follower::recover(1, followers[0].records());
            }
            for follower in &mut followers {
                let missing = leader.records_from(follower.records()).rev();
                missing.for_each(|(index, record)| follower.offer(index, record));
                while let Some(record) = follower.next_record() {
                    logs[follower.replica()].extend_from_slice(&record);
                    let durable = follower.written(&progress);
                    leader.durable(follower.replica(), durable, |_, _| progress.answered());
                }
            }
        }
        let audit = Audit::new(APPENDS);
        for (replica, log) in logs.into_iter().enumerate() {
            audit.submit(replica, log);
        }
        audit.verify(&progress).expect("a correct run");
    }
}
