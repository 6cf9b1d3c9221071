//! The list of robust mutexes that each thread keeps in its memory, as set_robust_list(2) describes.

use super::node::{Node, Thread};
use crate::abi::remote::Remote;
use crate::linux::robust::abandoned;

/// `struct robust_list_head`.
pub const HEAD_BYTES: usize = 24;
/// Linux's `ROBUST_LIST_LIMIT`, which also ends a circular list.
const ENTRIES_MAX: usize = 2048;
/// Set in a pointer to a mutex with priority inheritance.
const INHERITS: usize = 1;

/// The futexes of the mutexes that a thread holds, and of the one that it is locking or unlocking.
fn futexes(memory: &Remote, head: usize) -> Vec<usize> {
    let mut fields = [[0; 8]; HEAD_BYTES / 8];
    if head == 0 || memory.read(head, fields.as_flattened_mut()).is_err() {
        return Vec::new();
    }
    let [mut entry, offset, pending] = fields.map(usize::from_ne_bytes);
    let mut entries = Vec::from_iter((pending != 0).then_some(pending));
    while entry & !INHERITS != head && entries.len() < ENTRIES_MAX {
        entries.push(entry);
        entry = memory.word(entry & !INHERITS).unwrap_or(head);
    }
    entries.into_iter().map(|entry| (entry & !INHERITS).wrapping_add(offset)).collect()
}

impl Node {
    /// Passes on the mutexes of a thread that has ended or runs another program.
    pub(super) fn abandon_mutexes(&mut self, thread: &Thread) {
        let memory = self.space(thread).link.memory.clone();
        let owner = self.os.threads[thread.id].number;
        for address in futexes(&memory, thread.robust_list) {
            let mut word = [0; 4];
            if memory.read(address, &mut word).is_err() {
                continue;
            } else if let Some(word) = abandoned(word, owner) {
                self.space(thread).allow_stores(address, word.len());
                // Linux ignores a bad address here.
                let _ = memory.write(address, &word);
            } else if word != [0; 4] {
                continue;
            }
            // If the mutex is free, the thread ended between unlocking it and waking a waiter.
            let key = self.space(thread).futex_key(thread.space, address);
            self.os.futex_wake(key, u32::MAX, 1);
        }
        self.write_back(thread);
        self.os.record_mutexes(owner, &[]);
    }

    /// Follows each store to a mapped file.
    pub(super) fn record_mutexes(&mut self, thread: &Thread) {
        let space = self.space(thread);
        let mut in_files = Vec::new();
        for address in futexes(&space.link.memory, thread.robust_list) {
            in_files.extend(space.place_in_file(address));
        }
        self.os.record_mutexes(self.os.threads[thread.id].number, &in_files);
    }
}
