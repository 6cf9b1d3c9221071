//! What instrumented code calls: counters for coverage, and the switch of a mutant.
//!
//! `cover` and `mutants` insert these calls into a copy of a project. Nothing here is for use in source code, and all of it may
//! change in any release.

mod counters;
mod switch;

pub use counters::{COUNT, Tried, hit, start, take, totals, tried};
pub use switch::{MUTANT, REACHED, is_on};

use std::sync::OnceLock;
use std::sync::atomic::AtomicU32;

/// What a hosted process needs from its host. It is a copy of the program, with statics and an environment of its own.
#[derive(Clone, Copy)]
pub struct Link {
    counters: &'static [AtomicU32],
    switch: &'static switch::State,
}

static HOST: OnceLock<Link> = OnceLock::new();

impl Link {
    /// The link to the calling thread.
    pub fn to_this_thread() -> Link {
        Link { counters: counters::of_this_thread(), switch: switch::state() }
    }

    /// Makes this copy of the program use the host's counters and mutant.
    pub fn adopt(self) {
        HOST.get_or_init(|| self);
    }
}
