//! Lets call stacks be those of another executable, while the simulator answers one of its calls.

use kernel::Origin;
use std::cell::RefCell;

/// Set in the addresses of such a stack. No code of this program has it.
pub const TAG: usize = 1 << (usize::BITS - 1);

type Walker = Box<dyn Fn() -> Origin>;

thread_local! {
    static WALKER: RefCell<Option<Walker>> = const { RefCell::new(None) };
}

/// While it exists, `places::here` gives the caller's stack on this thread.
#[non_exhaustive]
pub struct Caller(());

impl Caller {
    /// Lets `walker` find the call stacks, until the value is dropped.
    pub fn new(walker: Walker) -> Caller {
        WALKER.set(Some(walker));
        Caller(())
    }
}

impl Drop for Caller {
    fn drop(&mut self) {
        WALKER.set(None);
    }
}

pub(crate) fn stack() -> Option<Origin> {
    WALKER.with_borrow(|walker| walker.as_ref().map(|walk| walk()))
}
