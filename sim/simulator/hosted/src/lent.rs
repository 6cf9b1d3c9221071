//! Lends the host of the running handler to a process, whose system calls arrive on other stacks.

use contract::Host;
use std::ptr::NonNull;

/// The host, while a handler runs.
#[derive(Default)]
pub struct Lent(Option<NonNull<dyn Host>>);

// SAFETY: a loan exists only during a turn, which borrows its owner on one thread. At other times this is `None`.
unsafe impl Send for Lent {}

impl Lent {
    /// # Safety
    /// The value is dropped before `host` is used again.
    pub unsafe fn new(host: &mut dyn Host) -> Lent {
        // SAFETY: only the lifetime in the type changes, and the caller ends the loan in time.
        Lent(Some(unsafe { std::mem::transmute::<NonNull<dyn Host + '_>, NonNull<dyn Host>>(NonNull::from(host)) }))
    }

    /// `None` during a replay.
    #[inline]
    pub fn get(&mut self) -> Option<&mut (dyn Host + 'static)> {
        // SAFETY: nothing else uses the host while the loan exists, and the result borrows the loan exclusively.
        self.0.as_mut().map(|host| unsafe { host.as_mut() })
    }
}
