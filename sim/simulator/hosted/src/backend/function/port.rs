//! The state through which the threads of a process, and the signal handlers, reach the host.

use super::placement::Space;
use crate::backend::spin::Detector;
use crate::linux::Os;
use std::cell::{Cell, UnsafeCell};
use std::sync::atomic::{AtomicU8, AtomicU32, Ordering::Relaxed};

// From linux/prctl.h.
const ALLOW: u8 = 0;
const BLOCK: u8 = 1;

/// One for each process.
pub(crate) struct Port {
    pub os: *mut Os,
    /// Valid during a turn.
    pub space: *mut Space,
    /// The thread pointer of the real thread that runs the process now.
    pub thread_pointer: usize,
    pub watch: *const Watch,
    /// Stack pointers: the scheduler's while a thread runs, and the thread's once it has stopped.
    pub scheduler: usize,
    pub thread: usize,
}

impl Port {
    pub fn new(os: *mut Os) -> Port {
        Port { os, space: std::ptr::null_mut(), thread_pointer: 0, watch: std::ptr::null(), scheduler: 0, thread: 0 }
    }
}

/// One for each real thread.
#[derive(Default)]
pub(crate) struct Watch {
    /// Linux reads it at each system call.
    pub selector: AtomicU8,
    /// Ticks of the timer since the program last made a call or met a trap.
    pub ticks: AtomicU32,
    /// The process whose thread is running, or null.
    pub port: Cell<*mut Port>,
    /// The signal handlers use it in guest mode, and the gate in host mode.
    pub detector: UnsafeCell<Detector>,
}

impl Watch {
    #[inline(always)]
    pub fn trap_calls(&self) {
        self.note_progress();
        self.selector.store(BLOCK, Relaxed);
    }

    #[inline(always)]
    pub fn note_progress(&self) {
        self.ticks.store(0, Relaxed);
    }

    #[inline(always)]
    pub fn allow_calls(&self) {
        self.selector.store(ALLOW, Relaxed);
    }

    pub fn is_in_guest_mode(&self) -> bool {
        self.selector.load(Relaxed) == BLOCK
    }
}
