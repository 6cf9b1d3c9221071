//! Defects made on purpose: `make madsim` shows with them that it would find such mistakes. A normal build has none.

/// A defect of the network code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Defect {
    /// The wait between two dials grows without bound, and a successful dial does not reset it.
    EndlessBackoff,
    /// A connection on which nothing arrives any more is never given up.
    NoIdleTimeout,
}

/// Whether this build has the defect.
#[cfg(not(madsim))]
pub(crate) const fn has(_: Defect) -> bool {
    false
}

#[cfg(madsim)]
pub use simulated::{has, plant};

#[cfg(madsim)]
mod simulated {
    use super::Defect;
    use std::cell::Cell;

    thread_local! {
        static PLANTED: Cell<Option<Defect>> = const { Cell::new(None) };
    }

    /// Gives simulations on this thread a defect, or none.
    pub fn plant(defect: Option<Defect>) {
        PLANTED.set(defect);
    }

    /// Whether simulations on this thread have the defect.
    pub fn has(defect: Defect) -> bool {
        PLANTED.get() == Some(defect)
    }
}
