//! Finds commits that did not survive a crash or the faults of a run.
//!
//! Below strict serializability a read may be stale, so the graph explains even an empty database: it puts the read
//! first. A key's *final read* is therefore held to more. It is the last committed transaction on the key, if that
//! transaction only reads and its client commits no append afterwards. What was committed before the last recovery that
//! precedes it must be read after that recovery.
//!
//! A replica may lag after a crash, and the crash of a client says nothing about the data. So a crash proves a loss
//! only if it hit the system's only server. After any other crash, a missing commit is only a suspicion.

use super::transaction::{Micro, Status, Transaction};
use super::{Cycles, report};
use component::oracle::Violation;
use contract::{ProcessId, Value};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recovery {
    Healing,
    /// A process has ended before it was done.
    Crash(ProcessId),
}

struct FinalRead<'t> {
    reader: &'t Transaction,
    /// The longest read of the key since the last recovery before the final read.
    survivors: &'t [u64],
}

/// Checks every key that has a final read. The reads of a key must be prefixes of each other.
pub(super) fn check(history: &Cycles) -> Result<(), Violation> {
    let crash = only_server(history).map(Recovery::Crash);
    check_after(history, |recovery| recovery == Recovery::Healing || Some(recovery) == crash)
}

/// Whether a final read lacks a commit from before any crash.
pub(super) fn is_suspected(history: &Cycles) -> bool {
    check_after(history, |_| true).is_err()
}

/// The one process that can hold the data. An embedded database reports its own transactions.
fn only_server(history: &Cycles) -> Option<ProcessId> {
    let mut servers = &history.processes - &history.workloads;
    let mut clients = history.done.clone();
    clients.extend(history.transactions.iter().map(|transaction| transaction.client));
    if servers.len() > 1 {
        servers = &servers - &clients;
    }
    servers.first().copied().filter(|_| servers.len() == 1)
}

fn check_after(history: &Cycles, counts: impl Fn(Recovery) -> bool) -> Result<(), Violation> {
    // `epochs[n]` says how many of the first `n` recoveries count.
    let mut epochs = vec![0];
    for (index, recovery) in history.recoveries.iter().enumerate() {
        epochs.push(epochs[index] + usize::from(counts(*recovery)));
    }
    let mut finals = final_reads(history);
    for (key, by, values) in history.reads() {
        if let Some(last) = finals.get_mut(key)
            && epochs[history.transactions[by].recoveries] == epochs[last.reader.recoveries]
            && values.len() > last.survivors.len()
        {
            last.survivors = values;
        }
    }
    for (key, FinalRead { reader, survivors }) in finals {
        let survivors: BTreeSet<u64> = survivors.iter().copied().collect();
        for (value, &by) in history.writers.get(key).into_iter().flatten() {
            let writer = &history.transactions[by];
            if writer.commit.is_some_and(|commit| epochs[commit.recoveries] < epochs[reader.recoveries])
                && !survivors.contains(value)
            {
                return Err(report::lost(writer, reader, key, *value));
            }
        }
    }
    Ok(())
}

fn final_reads(history: &Cycles) -> BTreeMap<&Value, FinalRead<'_>> {
    let mut finals = BTreeMap::new();
    let committed = history.transactions.iter().filter(|it| it.status == Status::Committed).enumerate();
    let writers = committed.clone().filter(|(_, it)| it.appends().next().is_some());
    let last_append: BTreeMap<_, _> = writers.map(|(at, it)| (it.client, at)).collect();
    for (at, reader) in committed {
        let is_after_work = last_append.get(&reader.client).is_none_or(|last| *last < at);
        // A client that stays broken never gets to its final read.
        let may_be_final = is_after_work && !history.excused.contains(&reader.client);
        for Micro::Append { key, .. } | Micro::Read { key, .. } in &reader.micros {
            if may_be_final {
                finals.insert(key, FinalRead { reader, survivors: &[] });
            } else {
                finals.remove(key);
            }
        }
    }
    finals
}
