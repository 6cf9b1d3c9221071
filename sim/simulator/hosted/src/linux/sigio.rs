//! Signal-driven I/O: a description with `O_ASYNC` sends `SIGIO` to its owner when input or output becomes possible.

use super::Os;
use super::call::{Reply, errno};
use super::descriptors::Object;
use super::ids::Handle;
use super::signals::from_kernel;
use super::threads::ThreadId;
use crate::abi::memory::Out;
use std::collections::BTreeMap;

/// The receivers of `SIGIO`, by description.
#[derive(Debug, Default)]
pub(super) struct Owners(BTreeMap<Handle, Owner>);

impl Owners {
    pub fn remove(&mut self, handle: Handle) {
        self.0.remove(&handle);
    }
}

#[derive(Debug)]
struct Owner {
    /// The id of a process, or the negated id of a group.
    selector: i32,
    seen: Activity,
}

/// The state of a description when it was last looked at. More input counts even if it was already readable.
#[derive(Clone, Copy, Debug, Default)]
struct Activity {
    events: u32,
    unread: usize,
}

impl Os {
    pub(super) fn set_owner(&mut self, handle: Handle, selector: i32) -> Reply {
        if selector == 0 {
            self.owners.remove(handle);
        } else if selector == -1 || self.selected(selector).next().is_none() {
            return errno(libc::ESRCH);
        } else {
            let seen = self.activity(handle);
            self.owners.0.insert(handle, Owner { selector, seen });
        }
        Ok(0)
    }

    pub(super) fn owner(&self, handle: Handle) -> i32 {
        self.owners.0.get(&handle).map_or(0, |owner| owner.selector)
    }

    /// Stores an `f_owner_ex`.
    pub(super) fn report_owner(&self, handle: Handle, into: Out<'_, [i32; 2]>) -> Reply {
        const F_OWNER_PID: i32 = 1;
        const F_OWNER_PGRP: i32 = 2;
        let owner = self.owner(handle);
        into.write([if owner < 0 { F_OWNER_PGRP } else { F_OWNER_PID }, owner.abs()])?;
        Ok(0)
    }

    /// Signals the owners of the descriptions that the last call or packet has made ready.
    #[inline]
    pub(super) fn signal_owners(&mut self) {
        if !self.owners.0.is_empty() {
            self.signal_each_owner();
        }
    }

    #[cold]
    fn signal_each_owner(&mut self) {
        let mut receivers = Vec::new();
        for handle in Vec::from_iter(self.owners.0.keys().copied()) {
            let now = self.activity(handle);
            let before = std::mem::replace(&mut self.owners.0.get_mut(&handle).expect("it is a key").seen, now);
            let has_news = now.events & !before.events != 0 || now.unread > before.unread;
            if has_news && self.descriptors[handle].flags & libc::O_ASYNC != 0 {
                receivers.extend(self.selected(self.owner(handle)).map(|process| process.id));
            }
        }
        for id in receivers {
            if self.end.is_none() {
                self.within(id, |os| os.send_signal(from_kernel(libc::SIGIO), ThreadId::default()));
            }
        }
    }

    fn activity(&mut self, handle: Handle) -> Activity {
        match self.descriptors[handle].object {
            Object::Socket(_) | Object::Fifo { .. } | Object::Inotify => {
                Activity { events: self.readiness(handle), unread: self.count_unread(handle).unwrap_or(0) }
            }
            _ => Activity::default(),
        }
    }
}
