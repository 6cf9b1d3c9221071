//! Who has sent the id of a step to whom. That tells in which role a lost step was lost.

use contract::program::FIRST_STEP_ID;
use contract::{ProcessId, Time};
use std::collections::BTreeMap;

/// A node remembers this many ids, and this many messages with each.
const IDS_MAX: usize = 4_096;
const MESSAGES_MAX: usize = 64;
/// Time stamps have more digits than any id.
const IDS_END: u64 = 1_000_000_000;

/// A message with an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handover {
    /// Its addressee.
    pub to: ProcessId,
    /// The true time. A crash before that has undone the message.
    pub at: Time,
    /// Whether the sender has opened the connection. Otherwise the addressee has asked for the message.
    pub is_request: bool,
}

/// What one node has sent, in all its incarnations.
#[derive(Clone, Default)]
pub struct Handovers {
    /// Each with the number of the incarnation that sent it, from 1.
    pub(crate) by_id: BTreeMap<u64, Vec<(usize, Handover)>>,
    pub(crate) incarnations: usize,
}

impl Handovers {
    /// Records a message for each of the ids in it.
    pub fn note(&mut self, bytes: &[u8], handover: Handover) {
        for id in step_ids(bytes) {
            if self.by_id.len() < IDS_MAX || self.by_id.contains_key(&id) {
                let sent = self.by_id.entry(id).or_default();
                sent.extend((sent.len() < MESSAGES_MAX).then_some((self.incarnations, handover)));
            }
        }
    }
}

/// The numbers in a text that could be the ids of the key `step`.
pub(crate) fn step_ids(text: &[u8]) -> impl Iterator<Item = u64> {
    kernel::ids_in(text, |number| (FIRST_STEP_ID..IDS_END).contains(&number))
}

#[cfg(test)]
mod tests {
    #[test]
    fn ids_are_found_behind_escapes_and_not_in_longer_numbers() {
        let text = br#"o=%227001003%22&a%5B7002003 "\u00227003003" LIKE '%7004003%' 1767001003 6999999 id7005003"#;
        assert_eq!(Vec::from_iter(super::step_ids(text)), [7001003, 7002003, 7003003, 7004003, 7005003]);
    }
}
