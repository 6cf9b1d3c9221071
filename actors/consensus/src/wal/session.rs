//! A member's session: its writes may arrive in any order and more than once, and are done once, in order.

use super::ahead::Ahead;
use super::message::{Request, Task};
use component::Call;
use contract::Blob;
use std::collections::BTreeMap;

/// A session.
#[derive(Clone, Debug)]
pub struct Session {
    /// Its id.
    pub id: u64,
    /// The request that opened it.
    pub opened_by: u64,
    /// The number of the last durable write.
    done: u64,
    /// Tasks that have arrived and are not done, by number.
    tasks: BTreeMap<u64, Queued>,
    /// Pages of snapshots, by the number of the write that names them.
    staged: BTreeMap<u64, BTreeMap<u32, Blob>>,
}

/// A task, and the call to reply to once it is durable.
#[derive(Clone, Debug)]
pub(super) struct Queued {
    pub(super) task: Task,
    pub(super) call: Call<Request>,
}

impl Session {
    /// A session without writes.
    pub fn new(id: u64, opened_by: u64) -> Self {
        Session { id, opened_by, done: 0, tasks: BTreeMap::new(), staged: BTreeMap::new() }
    }

    /// The number of the last durable write.
    pub fn done(&self) -> u64 {
        self.done
    }

    /// Whether a write with this number is still to be done, and not too far ahead to be stored.
    pub fn awaits(&self, seq: u64, window: u64) -> bool {
        seq > self.done && seq - self.done <= window
    }

    /// Stores a task under its number; a repeated one is ignored.
    pub fn add(&mut self, seq: u64, task: Task, call: Call<Request>) {
        assert!(seq > self.done, "what is done is not done again");
        self.tasks.entry(seq).or_insert(Queued { task, call });
    }

    /// Stores a page for the write with this number.
    pub fn stage(&mut self, seq: u64, page: u32, data: Blob) {
        assert!(seq > self.done, "what is done needs no pages");
        self.staged.entry(seq).or_default().insert(page, data);
    }

    /// Takes the next task and the pages that it names, if all of that has arrived. Pages that came `ahead` are left there.
    pub(super) fn take_next(&mut self, ahead: &Ahead) -> Option<(Queued, Vec<Blob>)> {
        let seq = self.done + 1;
        let mut pages = Vec::new();
        if let Task::Write(write) = &self.tasks.get(&seq)?.task
            && let Some((_, page_count)) = write.snapshot
            && ahead.named_by(write).is_none()
        {
            for page in 0..page_count {
                pages.push(self.staged.get(&seq)?.get(&page)?.clone());
            }
        }
        Some((self.tasks.remove(&seq)?, pages))
    }

    /// Puts the task that was taken back, to be tried again.
    pub fn put_back(&mut self, task: Task, call: Call<Request>) {
        let before = self.tasks.insert(self.done + 1, Queued { task, call });
        assert!(before.is_none(), "a task is taken before it is put back");
    }

    /// The task that was taken is durable.
    pub fn finish(&mut self) {
        self.done += 1;
        self.staged.remove(&self.done);
    }
}
