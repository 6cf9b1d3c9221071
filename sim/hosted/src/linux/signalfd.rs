//! Descriptors from which a process reads the signals that it blocks.

use super::Os;
use super::call::{Reply, Wait, errno};
use super::descriptors::Object;
use super::ids::Handle;
use crate::abi::memory::Sink;

impl Os {
    pub(super) fn watch_signals(&mut self, descriptor: i32, set: u64, flags: i32) -> Reply {
        let object = Object::Signals { set, process: self.threads.process };
        if descriptor == -1 {
            return Ok(self.descriptors.open(object, flags | libc::O_RDWR)?.descriptor);
        }
        let handle = self.descriptors.handle(descriptor)?;
        let Object::Signals { .. } = self.descriptors[handle].object else { return errno(libc::EINVAL) };
        self.descriptors[handle].object = object;
        self.changed.push(handle);
        Ok(descriptor as usize)
    }

    pub(super) fn read_signal(&mut self, handle: Handle, set: u64, into: Sink<'_>) -> Reply {
        let mut info = [0; size_of::<libc::signalfd_siginfo>()];
        if into.len() < info.len() {
            return errno(libc::EINVAL);
        }
        let Some(signal) = self.dequeue(set) else { return self.block(handle) };
        info[..4].copy_from_slice(&signal.to_ne_bytes());
        Ok(into.scatter(0, &info)?)
    }

    /// Wakes whoever may wait for a signal that the current process blocks.
    pub(super) fn announce_pending(&mut self) {
        self.threads.wake(|on, _| on == Wait::Signal);
        for (_, handle) in self.descriptors.all() {
            if let Object::Signals { .. } = self.descriptors[handle].object {
                self.changed.push(handle);
            }
        }
    }
}
