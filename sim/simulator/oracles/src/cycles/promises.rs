//! Counts the committed appends that another transaction could have read.

use super::transaction::Commit;
use super::{Cycles, lost};
use component::oracle::{Promise, Promises};
use contract::Value;
use std::collections::{BTreeMap, BTreeSet};

const ADVICE: &str = "end with a read-only `txn` of all keys, after `limits.safety` and on a server that is up to date";
/// A few stale reads are normal below strict serializability.
const UNSEEN_MIN: usize = 8;

#[derive(Default)]
struct Reads<'h> {
    readers: Vec<(usize, Commit)>,
    longest: &'h [u64],
}

pub(super) fn count(history: &Cycles) -> Promises {
    let mut reads: BTreeMap<&Value, Reads<'_>> = BTreeMap::new();
    for (key, by, values) in history.reads() {
        let of_key = reads.entry(key).or_default();
        of_key.readers.extend(history.transactions[by].commit.map(|commit| (by, commit)));
        if values.len() > of_key.longest.len() {
            of_key.longest = values;
        }
    }
    let mut each = Vec::new();
    let mut unseen = 0;
    for (key, writers) in &history.writers {
        let Reads { mut readers, longest } = reads.remove(key).unwrap_or_default();
        readers.sort_by_key(|(_, commit)| (commit.precedes, commit.at));
        let shown = BTreeSet::from_iter(longest);
        for (value, &writer) in writers {
            let Some(commit) = history.transactions[writer].commit else { continue };
            let mut promise = Promise::new(commit.at);
            // An overlapping read counts, because it orders the two transactions whatever it returns.
            if let Some((reader, read)) = readers.iter().rfind(|(reader, _)| *reader != writer)
                && writer < read.precedes
            {
                promise.test(read.at);
                unseen += usize::from(commit.precedes <= *reader && !shown.contains(value));
            }
            each.push(promise);
        }
    }
    let is_mostly_unseen = unseen >= UNSEEN_MIN && unseen * 2 >= each.len();
    let promises = Promises::of(each, "appended", "followed by a read").expecting_all().with_advice(ADVICE);
    if is_mostly_unseen || lost::is_suspected(history) {
        return promises.with_warning(format!("the last reads lack commits, which are either late or lost; {ADVICE}"));
    }
    promises
}
