//! Wakers that report to the host, and then do what tokio's own do. They replace those only in a copy that is inspected.

use super::call;
use crate::abi::private;
use std::mem::{ManuallyDrop, MaybeUninit};
use std::task::{RawWaker, RawWakerVTable, Waker};

/// The most tables of wakers that are replaced.
pub const TABLES: usize = 6;

pub static HOOKS: [RawWakerVTable; TABLES] =
    [hooks::<0>(), hooks::<1>(), hooks::<2>(), hooks::<3>(), hooks::<4>(), hooks::<5>()];
/// The tables that the hooks have replaced. The host fills them in before the copy runs.
pub static mut ORIGINALS: [MaybeUninit<RawWakerVTable>; TABLES] = [MaybeUninit::uninit(); TABLES];

const fn hooks<const TABLE: usize>() -> RawWakerVTable {
    RawWakerVTable::new(clone::<TABLE>, wake::<TABLE>, wake_by_ref::<TABLE>, release::<TABLE>)
}

/// Reports a call, and returns the waker that it was meant for.
///
/// # Safety
/// A hook of `table` was called with `data`. So this is a copy, and `data` is valid for the original table.
unsafe fn reported(number: i64, data: *const (), table: usize) -> ManuallyDrop<Waker> {
    // SAFETY: the call takes two numbers. The host has stored the original, and nothing writes to it while the copy runs.
    unsafe {
        call(number, [data as usize, table]);
        ManuallyDrop::new(Waker::new(data, &*(&raw const ORIGINALS[table]).cast()))
    }
}

unsafe fn clone<const TABLE: usize>(data: *const ()) -> RawWaker {
    // SAFETY: this is such a hook.
    let original = unsafe { reported(private::CLONE_WAKER, data, TABLE) };
    let clone = ManuallyDrop::new(Waker::clone(&original));
    RawWaker::new(clone.data(), clone.vtable())
}

unsafe fn wake<const TABLE: usize>(data: *const ()) {
    // SAFETY: this is such a hook, and it owns the waker.
    unsafe {
        reported(private::WAKE, data, TABLE);
        ManuallyDrop::into_inner(reported(private::DROP_WAKER, data, TABLE)).wake();
    }
}

unsafe fn wake_by_ref<const TABLE: usize>(data: *const ()) {
    // SAFETY: this is such a hook.
    unsafe { reported(private::WAKE, data, TABLE) }.wake_by_ref();
}

unsafe fn release<const TABLE: usize>(data: *const ()) {
    // SAFETY: this is such a hook, and it owns the waker.
    drop(ManuallyDrop::into_inner(unsafe { reported(private::DROP_WAKER, data, TABLE) }));
}
