//! Replaces tokio's tables of wakers in a copy, so that the host sees where tasks wait.
//!
//! A task that waits has no stack. But it has left a clone of its waker behind, and it had a stack when it did that.

use super::elf::Program;
use super::image::{Image, in_copy};
use super::runtime::wakers::{HOOKS, ORIGINALS, TABLES};
use crate::linux::tasks::Task;
use std::future::poll_fn;
use std::sync::LazyLock;
use std::task::{Poll, RawWakerVTable};

/// The number of the table for spawned tasks. The others are for `block_on`.
const SPAWNED: usize = 0;
/// A spawned task begins with a word of state, in which tokio sets this bit at the end.
const COMPLETE: usize = 0b10;

/// The addresses of tokio's tables in the program itself.
#[allow(clippy::disallowed_methods, reason = "the calling thread may be inside a runtime, where `block_on` panics")]
static FOUND: LazyLock<Vec<usize>> = LazyLock::new(|| std::thread::spawn(find).join().unwrap_or_default());

fn find() -> Vec<usize> {
    let address = |table: &'static RawWakerVTable| std::ptr::from_ref(table) as usize;
    // A clone may have another table than the waker that is lent to a future.
    let tables =
        move || poll_fn(move |it| Poll::Ready([it.waker().vtable(), it.waker().clone().vtable()].map(address)));
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().build() else { return Vec::new() };
    let Ok(spawned) = runtime.block_on(runtime.spawn(tables())) else { return Vec::new() };
    let mut found = Vec::new();
    // A handle blocks in the same way as a multi-thread runtime.
    for table in [spawned, runtime.block_on(tables()), runtime.handle().block_on(tables())].concat() {
        if !found.contains(&table) {
            found.push(table);
        }
    }
    found
}

/// The tables of one copy that were replaced.
pub struct Hooks(Vec<Replaced>);

struct Replaced {
    at: usize,
    original: RawWakerVTable,
}

impl Hooks {
    /// # Safety
    /// Nothing has run in the copy, and the hooks are removed before another process gets it.
    pub unsafe fn install(image: &Image) -> Hooks {
        let Program { base, constant, .. } = image.program;
        let hooks = in_copy(image.base, HOOKS.as_ptr() as usize) as *const RawWakerVTable;
        let originals = in_copy(image.base, &raw const ORIGINALS as usize) as *mut RawWakerVTable;
        let mut replaced = Vec::new();
        for (number, table) in FOUND.iter().take(TABLES).enumerate() {
            if constant.contains(&table.wrapping_sub(*base)) {
                let at = in_copy(image.base, *table);
                // SAFETY: relocated constants stay writable in a copy, and both arrays have `TABLES` entries. To the
                // program this is a part of its relocation.
                unsafe {
                    let original = (at as *mut RawWakerVTable).replace(hooks.add(number).read());
                    originals.add(number).write(original);
                    replaced.push(Replaced { at, original });
                }
            }
        }
        Hooks(replaced)
    }

    /// # Safety
    /// The process is present, and none of its threads runs again.
    pub unsafe fn remove(self) {
        for Replaced { at, original } in self.0 {
            // SAFETY: `install` has written there too, and the copy is at the same address again.
            unsafe { (at as *mut RawWakerVTable).write(original) };
        }
    }
}

/// Whether a task has ended although a clone of its waker is left, as with the losing branch of a `select!`.
pub fn has_finished(image: &Image, task: &Task) -> bool {
    let is_readable = task.data.is_multiple_of(align_of::<usize>()) && image.heap().contains(&task.data);
    // SAFETY: all of the heap is mapped, and no thread runs while its image is borrowed.
    task.table == SPAWNED && is_readable && unsafe { (task.data as *const usize).read() } & COMPLETE != 0
}
