//! Passes a downcast on to the program's own `tracing` subscriber. Span traces and OpenTelemetry find their layers this way.
//!
//! `Dispatch` downcasts only to a type that is known at compile time, and keeps its subscriber private.

use std::any::TypeId;
use std::sync::Arc;
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Subscriber};

/// Defined like the only field of `Dispatch`.
#[expect(dead_code, reason = "only `tracing` constructs the second variant")]
enum Inside {
    Global(&'static (dyn Subscriber + Send + Sync)),
    Scoped(Arc<dyn Subscriber + Send + Sync>),
}

/// Compares the tag and the data pointer of a known value. Two vtables of one type may have different addresses.
fn has_known_layout() -> bool {
    static NONE: std::sync::LazyLock<Dispatch> = std::sync::LazyLock::new(Dispatch::none);
    let Some(subscriber) = NONE.downcast_ref::<NoSubscriber>() else { return false };
    if [size_of::<Dispatch>(), size_of::<Inside>()] != [size_of::<[usize; 3]>(); 2] {
        return false;
    }
    let ours = Inside::Global(subscriber);
    // SAFETY: both have three words, and the compiler widens the tag of an enum of pointers to a whole word.
    unsafe {
        std::mem::transmute_copy::<Dispatch, [usize; 2]>(&NONE) == std::mem::transmute_copy::<Inside, [usize; 2]>(&ours)
    }
}

/// The part of the subscriber that has this type. It lives as long as `dispatch`.
pub(super) fn find(dispatch: &Dispatch, id: TypeId) -> Option<*const ()> {
    if !has_known_layout() {
        return None;
    }
    // SAFETY: one compiler lays out both definitions, and the check above has found no difference.
    let subscriber = match unsafe { &*std::ptr::from_ref(dispatch).cast::<Inside>() } {
        Inside::Global(subscriber) => *subscriber,
        Inside::Scoped(subscriber) => &**subscriber,
    };
    // SAFETY: the method has conditions only for its implementations.
    unsafe { subscriber.downcast_raw(id) }
}
