//! The plainest table of the same size: 64-byte slots, linear probing, no versions, no expiry and no writer.

use crate::accounts::{Accounts, Question};
use crate::rounds::Table;
use archive::identities::Name;
use archive::words::{Word, Words};
use archives::Mapped;
use std::hint::black_box;
use std::sync::atomic::Ordering::Relaxed;

/// How many questions ahead it prefetches.
const AHEAD: usize = 16;

pub struct Flat<'m> {
    memory: &'m Mapped,
    slots: &'m [[Word; 8]],
}

impl<'m> Flat<'m> {
    /// Overwrites the memory, so that both tables are measured on the same pages.
    pub fn fill(memory: &'m Mapped, accounts: &Accounts) -> Self {
        for word in memory.words() {
            word.store(0, Relaxed);
        }
        let flat = Flat { memory, slots: memory.words().as_chunks().0 };
        for number in 0..accounts.count {
            let bits = accounts.bits(number);
            let words = [bits as u64, (bits >> 64) as u64, number as u64];
            for (word, value) in flat.probe(bits).0.iter().zip(words) {
                word.store(value, Relaxed);
            }
        }
        flat
    }

    /// The bits of a DID are a hash already.
    fn home(&self, bits: u128) -> usize {
        ((u128::from(bits as u64) * self.slots.len() as u128) >> 64) as usize
    }

    /// The slot at which a search ends, and whether the account is in it.
    fn probe(&self, bits: u128) -> (&[Word; 8], bool) {
        let mut at = self.home(bits);
        loop {
            let slot = &self.slots[at];
            let seen = u128::from(slot[0].load(Relaxed)) | u128::from(slot[1].load(Relaxed)) << 64;
            if seen == bits || seen == 0 {
                return (slot, seen == bits);
            }
            at = if at + 1 == self.slots.len() { 0 } else { at + 1 };
        }
    }
}

impl Table for Flat<'_> {
    fn name(&self) -> &'static str {
        "flat table"
    }

    fn find(&self, question: &Question) -> Option<u64> {
        let (slot, is_found) = self.probe(question.bits);
        is_found.then(|| slot[2].load(Relaxed))
    }

    fn find_many(&self, questions: &[Question], _: &[Name]) -> Option<usize> {
        // Two slots, because at this load a third of the accounts are not in their first one.
        let prefetch = |question: &Question| {
            for slot in self.slots[self.home(question.bits)..].iter().take(2) {
                self.memory.prefetch(&slot[0]);
            }
        };
        for question in questions.iter().take(AHEAD) {
            prefetch(question);
        }
        let mut found = Vec::with_capacity(questions.len());
        for (index, question) in questions.iter().enumerate() {
            if let Some(ahead) = questions.get(index + AHEAD) {
                prefetch(ahead);
            }
            // As much as an identity has.
            let ([_, _, a, b, c, d, e, _], is_found) = self.probe(question.bits);
            found.push((
                is_found,
                [a.load(Relaxed), b.load(Relaxed), c.load(Relaxed), d.load(Relaxed), e.load(Relaxed)],
            ));
        }
        Some(black_box(found).iter().filter(|(is_found, _)| *is_found).count())
    }
}
