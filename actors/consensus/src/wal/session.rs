//! A member's session: its writes may arrive in any order and more than once, and are done once, in order.

use super::ahead::Ahead;
use super::message::{Request, Task, Write};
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
    tasks: BTreeMap<u64, (Task, Call<Request>)>,
    /// Pages of snapshots, by the number of the write that names them.
    staged: BTreeMap<u64, BTreeMap<u32, Blob>>,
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
        self.tasks.entry(seq).or_insert((task, call));
    }

    /// Stores a page for the write with this number.
    pub fn stage(&mut self, seq: u64, page: u32, data: Blob) {
        assert!(seq > self.done, "what is done needs no pages");
        self.staged.entry(seq).or_default().insert(page, data);
    }

    /// Takes the next task and the pages that it names, if all of that has arrived. Pages that came `ahead` are left there.
    pub(super) fn take_next(&mut self, ahead: &Ahead) -> Option<(Task, Call<Request>, Vec<Blob>)> {
        let seq = self.done + 1;
        let mut pages = Vec::new();
        if let (Task::Write(write @ Write { snapshot: Some((_, count)), .. }), _) = self.tasks.get(&seq)?
            && ahead.named_by(write).is_none()
        {
            let staged = self.staged.get(&seq);
            pages.extend((0..*count).map_while(|page| staged?.get(&page).cloned()));
            if pages.len() != *count as usize {
                return None;
            }
        }
        let (task, call) = self.tasks.remove(&seq)?;
        Some((task, call, pages))
    }

    /// Puts the task that was taken back, to be tried again.
    pub fn put_back(&mut self, task: Task, call: Call<Request>) {
        let before = self.tasks.insert(self.done + 1, (task, call));
        assert!(before.is_none(), "a task is taken before it is put back");
    }

    /// The task that was taken is durable.
    pub fn finish(&mut self) {
        self.done += 1;
        self.staged.remove(&self.done);
    }
}
