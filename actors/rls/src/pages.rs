//! Format 2 of a list of ledgers, for lists that do not fit into one value of the routing service.
//!
//! The encoded list is cut into *pages*, each under `logs/N/pages/HASH`. The key `logs/N` then holds the *head*, which names
//! them in order. Pages never change, so one compare-and-swap of the head still changes the whole list. Their boundaries
//! depend on their contents, so a change of the list leaves most pages as they are.

use crate::chain::Chain;
use consensus::rcs::message::{Keys, Row};
use contract::{Blob, codec};
use std::collections::BTreeMap;

/// No list of format 1 begins with this byte, so older programs refuse a head.
const MAGIC: &[u8] = b"\xffpages/2";

/// Pages, by their hash.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pages(pub(crate) BTreeMap<u64, Blob>);

/// Why a list cannot be put together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unreadable {
    /// `count` pages are missing, of which `first` has the lowest key.
    Missing {
        first: u64,
        count: u64,
    },
    Invalid,
}

impl Pages {
    /// Cuts an encoded list into pages of at most `bytes_max`, keeps them, and returns the head.
    pub(crate) fn split(&mut self, mut list: &[u8], bytes_max: usize) -> Blob {
        let mut head = MAGIC.to_vec();
        while !list.is_empty() {
            let (page, rest) = list.split_at(boundary(list, bytes_max));
            let id = hash(page);
            let kept = self.0.entry(id).or_insert_with(|| page.into());
            assert!(**kept == *page, "different pages have different hashes");
            head.extend(id.to_le_bytes());
            list = rest;
        }
        head.into()
    }

    /// Keeps the row if it is an intact page of that log.
    pub(crate) fn add(&mut self, log: u32, row: &Row) {
        let id = hash(&row.value);
        if row.key == key(log, id) {
            self.0.insert(id, row.value.clone());
        }
    }

    /// Reads the value of `logs/N`, in either format.
    pub(crate) fn join(&self, value: &[u8]) -> Result<Chain, Unreadable> {
        let Some(ids) = named_by(value) else { return Chain::decode(value).ok_or(Unreadable::Invalid) };
        let mut list = Vec::new();
        let mut missing = Vec::new();
        for id in ids {
            match self.0.get(&id) {
                Some(page) => list.extend_from_slice(page),
                None => missing.push(id),
            }
        }
        if let Some(&first) = missing.iter().min() {
            return Err(Unreadable::Missing { first, count: missing.len() as u64 });
        }
        codec::decode_large(&list).ok().filter(Chain::is_sound).ok_or(Unreadable::Invalid)
    }
}

/// The pages that a head names; `None` if the value is not a head.
pub(crate) fn named_by(value: &[u8]) -> Option<Vec<u64>> {
    let (ids, rest) = value.strip_prefix(MAGIC)?.as_chunks();
    rest.is_empty().then(|| ids.iter().map(|id| u64::from_le_bytes(*id)).collect())
}

pub(crate) fn key(log: u32, id: u64) -> Blob {
    format!("logs/{log}/pages/{id:016x}").into_bytes().into()
}

/// The pages of a log from this one on.
pub(crate) fn keys_from(log: u32, id: u64) -> Keys {
    // '0' follows '/'.
    Keys::Between(key(log, id), format!("logs/{log}/pages0").into_bytes().into())
}

/// The length of the first page. It ends where a hash of the last 32 bytes is lowest.
fn boundary(list: &[u8], bytes_max: usize) -> usize {
    if list.len() <= bytes_max {
        return list.len();
    }
    let mut rolling = 0_u32;
    let mut lowest = u32::MAX;
    let mut end = bytes_max;
    for (at, byte) in list[..bytes_max].iter().enumerate() {
        rolling = (rolling << 1).wrapping_add(u32::from(*byte).wrapping_mul(0x9e37_79b1));
        if at >= bytes_max / 4 && rolling < lowest {
            lowest = rolling;
            end = at + 1;
        }
    }
    end
}

/// FNV-1a.
fn hash(page: &[u8]) -> u64 {
    page.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chain::{Fragment, Member};
    use crate::message::LedgerId;
    use proptest::test_runner::{Config, RngSeed};

    fn chain(ledgers: std::ops::Range<u64>) -> Chain {
        let mut chain = Chain { epoch: ledgers.end, ..Chain::default() };
        for roll in ledgers {
            let ensemble = (0..3).map(|slot| Member { slot, disk: hash(&[slot as u8]) }).collect();
            chain.list(LedgerId { log: 0, epoch: 1, roll }, 2, Fragment { first: 1 + roll * 10_000, ensemble });
        }
        chain
    }

    #[test]
    fn a_list_beyond_any_message_reads_back_and_a_change_touches_few_pages() {
        let mut pages = Pages::default();
        pages.split(&codec::encode_large(&chain(0..30_000)).unwrap(), 4_096);
        let before = pages.0.len();
        let changed = chain(70..30_001);
        let head = pages.split(&codec::encode_large(&changed).unwrap(), 4_096);
        assert!(pages.0.len() <= before + 8, "{before} pages became {}", pages.0.len());
        assert_eq!(pages.join(&head), Ok(changed));
        assert_eq!(Chain::decode(&head), None, "an older program does not take a head for a list");
        let first = named_by(&head).unwrap()[3];
        pages.0.remove(&first);
        assert_eq!(pages.join(&head), Err(Unreadable::Missing { first, count: 1 }));
    }

    proptest::proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]
        #[test]
        fn any_bytes_are_read_alike_in_both_formats(bytes: Vec<u8>, bytes_max in 1..40_usize) {
            let mut pages = Pages::default();
            let head = pages.split(&bytes, bytes_max);
            assert_eq!(pages.join(&head), pages.join(&bytes));
            assert!(pages.join(&[MAGIC, &bytes].concat()).is_err());
        }
    }
}
