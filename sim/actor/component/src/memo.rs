//! Remembers the results of pure functions while a seed is searched, where many nodes compute the same thing.

use std::any::{Any, TypeId};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// A thread forgets everything when its table takes more bytes than this.
const BYTES_MAX: usize = 32 << 20;
/// What an entry takes beside its input and its result, roughly.
const ENTRY_BYTES: usize = 128;

thread_local! {
    static IS_ON: Cell<bool> = const { Cell::new(false) };
    static TABLE: RefCell<Table> = RefCell::default();
}

#[derive(Default)]
struct Table {
    seed: u64,
    results: BTreeMap<Call, Box<dyn Any>>,
    bytes: usize,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Call {
    /// First, so that a search rarely compares inputs.
    hash: u64,
    function: TypeId,
    /// Each part, after its length.
    input: Vec<u8>,
}

/// Calls a pure and costly function, such as a signature check, or returns what it gave for the same bytes before.
///
/// Only `sweep`, `shrink` and `crash-points` remember results, and only within one seed. Production, single runs and a
/// sweep's second run of a seed always call the function. A lookup copies the input, and results should be small.
///
/// ```
/// # use component::memo::memoized;
/// let (key, text) = (b"key", b"text");
/// let sum = memoized([key, text], |parts| parts.concat().into_iter().map(u32::from).sum::<u32>());
/// assert_eq!(sum, 782);
/// ```
///
/// The function must depend on nothing but its input, so one that captures anything does not compile:
///
/// ```compile_fail,E0080
/// # use component::memo::memoized;
/// let salt = 7;
/// memoized([b"text"], move |[text]| text.len() + salt);
/// ```
#[doc(alias("cache", "remember"))]
#[inline]
pub fn memoized<const N: usize, T, F>(input: [&[u8]; N], function: F) -> T
where
    T: Clone + 'static,
    F: Fn([&[u8]; N]) -> T + 'static,
{
    const { assert!(size_of::<F>() == 0, "a memoized function captures nothing: pass all that it needs as input") };
    if !IS_ON.get() {
        return function(input);
    }
    let call = Call::new(TypeId::of::<F>(), &input);
    if let Some(known) = TABLE.with_borrow(|table| table.results.get(&call)?.downcast_ref().cloned()) {
        return known;
    }
    // The table is not borrowed meanwhile, because the function may use it too.
    let result = function(input);
    TABLE.with_borrow_mut(|table| table.add(call, Box::new(result.clone())));
    result
}

/// Lets [`memoized`] remember results on this thread during `work`. They are kept until another seed's turn.
#[doc(hidden)]
pub fn memoizing<R>(seed: u64, work: impl FnOnce() -> R) -> R {
    struct Restore(bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            IS_ON.set(self.0);
        }
    }
    if TABLE.with_borrow(|table| table.seed != seed) {
        TABLE.set(Table { seed, ..Table::default() });
    }
    let _restore = Restore(IS_ON.replace(true));
    work()
}

impl Call {
    fn new(function: TypeId, parts: &[&[u8]]) -> Call {
        let mut input = Vec::with_capacity(parts.iter().map(|part| size_of::<usize>() + part.len()).sum());
        for part in parts {
            input.extend_from_slice(&part.len().to_ne_bytes());
            input.extend_from_slice(part);
        }
        Call { hash: xxh3_64(&input), function, input }
    }
}

impl Table {
    fn add(&mut self, call: Call, result: Box<dyn Any>) {
        self.bytes += ENTRY_BYTES + call.input.len() + size_of_val(&*result);
        self.results.insert(call, result);
        if self.bytes > BYTES_MAX {
            *self = Table { seed: self.seed, ..Table::default() };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    thread_local! {
        static CALLS: Cell<u32> = const { Cell::new(0) };
    }

    /// The number of the call that gave the result.
    fn counted(first: &[u8], second: &[u8]) -> u32 {
        memoized([first, second], |_| CALLS.replace(CALLS.get() + 1))
    }

    #[test]
    fn results_are_remembered_only_during_a_search_and_within_a_seed() {
        let twice = || [counted(b"a", b""), counted(b"a", b"")];
        assert_eq!(twice(), [0, 1]);
        assert_eq!(memoizing(1, twice), [2, 2]);
        assert_eq!(twice(), [3, 4]);
        assert_eq!(memoizing(1, twice), [2, 2]);
        assert_eq!(memoizing(2, twice), [5, 5]);
        assert!(std::panic::catch_unwind(|| memoizing(2, || panic!("an actor fails"))).is_err());
        assert_eq!(twice(), [6, 7]);
    }

    #[test]
    fn functions_and_the_parts_of_an_input_are_kept_apart() {
        memoizing(1, || {
            assert_eq!([counted(b"ab", b"c"), counted(b"a", b"bc"), counted(b"ab", b"c")], [0, 1, 0]);
            assert_eq!(memoized([b"ab", b"c"], |[first, second]| 7 + counted(first, second)), 7);
        });
    }

    #[test]
    fn a_full_table_is_emptied() {
        let large = vec![0; BYTES_MAX / 2];
        memoizing(1, || {
            let numbers = [b"a", b"a", b"b", b"a"].map(|name| counted(name, &large));
            assert_eq!(numbers, [0, 0, 1, 2]);
        });
    }
}
