//! Finds the program's own global subscriber of `tracing`.
//!
//! Our listener is each thread's default, and so hides the global one. Only a thread without the listener can ask for it.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use tracing::Dispatch;
use tracing::subscriber::NoSubscriber;

static GLOBAL: OnceLock<Dispatch> = OnceLock::new();
/// How often the program has made a subscriber.
static MADE: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// Whether the threads that this one starts get no listener.
    pub(super) static IS_SEARCHING: Cell<bool> = const { Cell::new(false) };
    static SEEN: Cell<u64> = const { Cell::new(0) };
    static MISSES: Cell<u64> = const { Cell::new(0) };
}

pub(super) fn note_new() {
    MADE.fetch_add(1, Relaxed);
}

/// The subscriber, if it has been found.
pub(super) fn known() -> Option<&'static Dispatch> {
    GLOBAL.get()
}

/// Most subscribers become global just after they are made, and some never. So this searches ever less often.
pub(super) fn global() -> Option<&'static Dispatch> {
    let made = MADE.load(Relaxed);
    if made > 0 && known().is_none() {
        MISSES.set(if SEEN.replace(made) == made { MISSES.get() + 1 } else { 1 });
        if MISSES.get() < 16 || MISSES.get().is_power_of_two() {
            search();
        }
    }
    known()
}

#[cold]
#[allow(clippy::disallowed_methods, reason = "it runs in a hosted process")]
fn search() {
    IS_SEARCHING.set(true);
    let found = std::thread::spawn(|| tracing::dispatcher::get_default(Dispatch::clone)).join();
    IS_SEARCHING.set(false);
    if let Some(found) = found.ok().filter(|found| !found.is::<NoSubscriber>()) {
        GLOBAL.get_or_init(|| found);
    }
}
