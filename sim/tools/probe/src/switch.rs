//! Selects one of the mutants that are compiled into a program.

use crate::HOST;
use std::sync::LazyLock;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// The environment variable with the number of the mutant that is switched on.
pub const MUTANT: &str = "STORMPROOF_MUTANT";
/// The line on standard error which says that the mutant has run.
pub const REACHED: &str = "the mutant was reached";

pub(crate) struct State {
    chosen: Option<u32>,
    is_reached: AtomicBool,
    /// A hosted process has no real standard error, so its host reports when it starts the next one.
    is_reported: AtomicBool,
}

pub(crate) fn state() -> &'static State {
    static STATE: LazyLock<State> = LazyLock::new(|| State {
        chosen: std::env::var_os(MUTANT).and_then(|number| number.to_str()?.parse().ok()),
        is_reported: AtomicBool::new(false),
        is_reached: AtomicBool::new(false),
    });
    match HOST.get() {
        Some(host) => host.switch,
        None => {
            STATE.report();
            &STATE
        }
    }
}

impl State {
    fn report(&self) {
        if self.is_reached.load(Relaxed) && !self.is_reported.load(Relaxed) && !self.is_reported.swap(true, Relaxed) {
            eprintln!("{REACHED}");
        }
    }
}

/// Whether this mutant is switched on.
#[inline(never)]
pub fn is_on(mutant: u32) -> bool {
    let switch = state();
    let is_on = switch.chosen == Some(mutant);
    if is_on && !switch.is_reached.swap(true, Relaxed) && HOST.get().is_none() {
        switch.report();
    }
    is_on
}

/// Evaluates `mutated` if this mutant is switched on, and otherwise `original`.
///
/// `explain` must not see the switch: forcing it would repair every mutant. So the jump has its line in this file, and the
/// barriers keep the optimiser from merging it with a condition of the caller.
#[macro_export]
#[collapse_debuginfo(no)]
macro_rules! switch {
    ($mutant:literal, $mutated:expr, $original:expr) => {
        if $crate::is_on($mutant) {
            ::core::hint::black_box(0_u8);
            $mutated
        } else {
            ::core::hint::black_box(0_u16);
            $original
        }
    };
}
