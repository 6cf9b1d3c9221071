//! The state of inotify instances: their watches, and their queues of events as inotify(7) describes them.

use super::encoding::to_bytes;
use crate::abi::memory::Sink;
use crate::linux::call::{Reply, errno};
use crate::linux::ids::Handle;
use libc::{IN_ALL_EVENTS, IN_DELETE_SELF, IN_EXCL_UNLINK, IN_IGNORED, IN_MASK_ADD, IN_MASK_CREATE, IN_ONESHOT};
use std::collections::{BTreeMap, VecDeque};

// These are the limits that `/proc/sys/fs/inotify` shows.
pub const INSTANCES_MAX: usize = 128;
pub const WATCHES_MAX: usize = 8_192;
pub const QUEUED_MAX: usize = 16_384;
const HEADER_BYTES: usize = size_of::<libc::inotify_event>();

/// The inotify instances of a node.
#[derive(Default)]
pub(crate) struct Watchers {
    pub all: BTreeMap<Handle, Watcher>,
    /// The number of renames so far, which connects the two events of each.
    pub cookie: u32,
}

#[derive(Default)]
pub struct Watcher {
    /// The watches are keyed by inode, so they follow a rename.
    pub watches: BTreeMap<u64, Watch>,
    last_id: i32,
    /// Each entry is an `inotify_event` with its name.
    queue: VecDeque<Vec<u8>>,
}

#[derive(Clone, Copy)]
pub struct Watch {
    id: i32,
    mask: u32,
}

/// Something that has happened to an inode, or to the named entry of that directory.
#[derive(Clone, Copy, Default)]
pub(crate) struct Event<'n> {
    pub mask: u32,
    pub cookie: u32,
    pub name: &'n str,
    /// Whether it happened through a descriptor whose name has been removed.
    pub is_unlinked: bool,
}

impl Watchers {
    pub fn unread(&self, handle: Handle) -> usize {
        self.all[&handle].queue.iter().map(Vec::len).sum()
    }

    pub fn has_events(&self, handle: Handle) -> bool {
        !self.all[&handle].queue.is_empty()
    }
}

impl Watcher {
    /// Adds or changes a watch, and returns its id.
    pub fn watch(&mut self, inode: u64, mask: u32) -> Reply {
        let watch = match self.watches.get(&inode) {
            Some(_) if mask & IN_MASK_CREATE != 0 => return errno(libc::EEXIST),
            Some(old) if mask & IN_MASK_ADD != 0 => Watch { mask: old.mask | mask, ..*old },
            Some(old) => Watch { mask, ..*old },
            None if self.watches.len() == WATCHES_MAX => return errno(libc::ENOSPC),
            None => Watch { id: self.last_id + 1, mask },
        };
        self.last_id = self.last_id.max(watch.id);
        self.watches.insert(inode, watch);
        Ok(watch.id as usize)
    }

    /// Returns whether there was such a watch.
    pub fn unwatch(&mut self, id: i32) -> bool {
        let existed = self.watches.extract_if(.., |_, watch| watch.id == id).next().is_some();
        if existed {
            self.push(record(id, Event { mask: IN_IGNORED, ..Event::default() }));
        }
        existed
    }

    /// Returns whether the event concerns this instance.
    pub fn offer(&mut self, inode: u64, event: Event<'_>) -> bool {
        let Some(&Watch { id, mask }) = self.watches.get(&inode) else { return false };
        let is_wanted = mask & event.mask & IN_ALL_EVENTS != 0 && !(event.is_unlinked && mask & IN_EXCL_UNLINK != 0);
        if is_wanted {
            self.push(record(id, event));
        }
        let is_last = event.mask == IN_DELETE_SELF || is_wanted && mask & IN_ONESHOT != 0;
        if is_last { self.unwatch(id) } else { is_wanted }
    }

    /// Like Linux, it merges an event with an equal one at the end of the queue.
    fn push(&mut self, mut new: Vec<u8>) {
        if self.queue.len() >= QUEUED_MAX {
            new = record(-1, Event { mask: libc::IN_Q_OVERFLOW, ..Event::default() });
        }
        if self.queue.back() != Some(&new) {
            self.queue.push_back(new);
        }
    }

    /// Takes as many whole events as fit. The queue is not empty.
    pub fn read(&mut self, into: Sink<'_>) -> Reply {
        let (mut bytes, room) = (Vec::new(), into.len());
        while let Some(next) = self.queue.pop_front_if(|next| bytes.len() + next.len() <= room) {
            bytes.extend(next);
        }
        if bytes.is_empty() { errno(libc::EINVAL) } else { Ok(into.scatter(0, &bytes)?) }
    }
}

fn record(id: i32, event: Event<'_>) -> Vec<u8> {
    let name = to_bytes(event.name);
    let padded = if name.is_empty() { 0 } else { (name.len() + 1).next_multiple_of(HEADER_BYTES) };
    let mut record = [id as u32, event.mask, event.cookie, padded as u32].map(u32::to_ne_bytes).concat();
    record.extend(&*name);
    record.resize(HEADER_BYTES + padded, 0);
    record
}
