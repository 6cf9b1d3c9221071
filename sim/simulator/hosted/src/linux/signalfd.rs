//! Descriptors from which a process reads the signals that it blocks.

use super::Os;
use super::call::{Reply, Wait, errno};
use super::descriptors::{Object, READABLE};
use super::ids::Handle;
use crate::abi::memory::Sink;
use crate::abi::signal::SignalInfo;
use libc::signalfd_siginfo as Record;
use std::mem::offset_of;

const RECORD_BYTES: usize = size_of::<Record>();

impl Os {
    pub(super) fn watch_signals(&mut self, descriptor: i32, set: u64, flags: i32) -> Reply {
        let object = Object::Signals { set, process: self.process().id };
        if descriptor == -1 {
            return Ok(self.open_object(object, flags | libc::O_RDWR)?.descriptor);
        }
        let handle = self.handle(descriptor)?;
        let Object::Signals { .. } = self.descriptors[handle].object else { return errno(libc::EINVAL) };
        self.descriptors[handle].object = object;
        self.changed.push(handle);
        Ok(descriptor as usize)
    }

    pub(super) fn read_signal(&mut self, handle: Handle, set: u64, into: Sink<'_>) -> Reply {
        if into.len() < RECORD_BYTES {
            return errno(libc::EINVAL);
        }
        let taken = std::iter::from_fn(|| self.dequeue(set)).take(into.len() / RECORD_BYTES);
        let records: Vec<u8> = taken.flat_map(|info| record(&info)).collect();
        if records.is_empty() { self.block(handle) } else { Ok(into.scatter(0, &records)?) }
    }

    /// The events of `poll` and `select`. An inherited `signalfd` shows the caller's signals to them, but not to epoll.
    pub(super) fn readiness_for_caller(&self, handle: Handle) -> u32 {
        match self.descriptors[handle].object {
            Object::Signals { set, .. } if self.pending_signals(self.process().id) & set != 0 => READABLE,
            Object::Signals { .. } => 0,
            _ => self.readiness(handle),
        }
    }

    /// Wakes whoever may wait for a signal that the current process blocks.
    pub(super) fn announce_pending(&mut self) {
        self.threads.wake(|on, _| on == Wait::Signal);
        for (_, handle) in Vec::from_iter(self.process().descriptors.all()) {
            if let Object::Signals { .. } = self.descriptors[handle].object {
                self.changed.push(handle);
            }
        }
    }
}

fn record(info: &SignalInfo) -> [u8; RECORD_BYTES] {
    let mut record = [0; RECORD_BYTES];
    let mut put = |at: usize, bytes: &[u8]| record[at..at + bytes.len()].copy_from_slice(bytes);
    put(offset_of!(Record, ssi_signo), &info.signal.to_ne_bytes());
    put(offset_of!(Record, ssi_errno), &info.error.to_ne_bytes());
    put(offset_of!(Record, ssi_code), &info.code.to_ne_bytes());
    put(offset_of!(Record, ssi_pid), &info.process.to_ne_bytes());
    put(offset_of!(Record, ssi_uid), &info.user.to_ne_bytes());
    if info.signal == libc::SIGCHLD && info.code > 0 {
        put(offset_of!(Record, ssi_status), &(info.value as i32).to_ne_bytes());
    } else {
        put(offset_of!(Record, ssi_int), &(info.value as i32).to_ne_bytes());
        put(offset_of!(Record, ssi_ptr), &info.value.to_ne_bytes());
    }
    record
}
