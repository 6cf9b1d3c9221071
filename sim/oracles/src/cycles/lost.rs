//! Finds commits that did not survive a crash or the faults of a run.
//!
//! Below strict serializability a read may be stale, so the graph explains even an empty database: it puts the read
//! first. A key's *final read* is therefore held to more. It is the last committed transaction on the key, if that
//! transaction only reads and its client commits no append afterwards. What was committed before the last recovery that
//! precedes it must be read after that recovery.

use super::infer::reads;
use super::transaction::{Micro, Status, Transaction};
use super::{Cycles, report};
use component::oracle::Violation;
use contract::Value;
use std::collections::{BTreeMap, BTreeSet};

struct FinalRead<'t> {
    reader: &'t Transaction,
    /// The longest read of the key since the last recovery before the final read.
    survivors: &'t [u64],
}

/// Checks every key that has a final read. The reads of a key must be prefixes of each other.
pub(super) fn check(history: &Cycles) -> Result<(), Violation> {
    let mut finals = final_reads(history);
    for (key, read) in reads(&history.transactions) {
        if let Some(last) = finals.get_mut(key)
            && history.transactions[read.by].recoveries == last.reader.recoveries
            && read.values.len() > last.survivors.len()
        {
            last.survivors = read.values;
        }
    }
    for (key, FinalRead { reader, survivors }) in finals {
        let survivors: BTreeSet<u64> = survivors.iter().copied().collect();
        for (value, &by) in history.writers.get(key).into_iter().flatten() {
            let writer = &history.transactions[by];
            if writer.commit.is_some_and(|commit| commit.recoveries < reader.recoveries) && !survivors.contains(value) {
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
