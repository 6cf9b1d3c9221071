//! `malloc` for one process: size classes in a range that is simply forgotten when the process dies.

use super::with_errno;
use std::ops::Range;
use std::ptr::null_mut;

/// Sizes up to this have a class for each multiple of 16; beyond it there are four for each doubling.
const SMALL: usize = 1024;
const CLASSES: usize = SMALL / 16 + 4 * 22;
const HEADER: usize = size_of::<Header>();

/// Precedes each allocation.
#[derive(Clone, Copy)]
struct Header {
    class: usize,
    /// The start of the block, which an aligned allocation is not at.
    block: usize,
}

static mut TOP: usize = 0;
static mut END: usize = 0;
/// The first free block of each class. A free block begins with the address of the next.
static mut FREE: [usize; CLASSES] = [0; CLASSES];
static mut HAS_RUN_OUT: bool = false;

/// Whether an allocation has failed.
pub(super) fn has_run_out() -> bool {
    // SAFETY: only one thread of the process runs at a time.
    unsafe { HAS_RUN_OUT }
}

/// The address of the variable that says how far the heap has been used.
pub fn top() -> usize {
    &raw const TOP as usize
}

/// # Safety
/// The range is writable and unused, and nothing has been allocated.
pub(super) unsafe fn begin(range: &Range<usize>) {
    // SAFETY: the process has only one thread so far.
    unsafe { (TOP, END) = (range.start, range.end) };
}

#[inline]
fn class_of(size: usize) -> usize {
    let last = size.max(1) - 1;
    if size <= SMALL {
        return last / 16;
    }
    let log = last.ilog2();
    SMALL / 16 + 4 * (log - SMALL.ilog2()) as usize + (last >> (log - 2) & 3)
}

#[inline]
fn capacity(class: usize) -> usize {
    match class.checked_sub(SMALL / 16) {
        None => (class + 1) * 16,
        Some(large) => ((5 + large % 4) * (SMALL / 4)) << (large / 4),
    }
}

#[inline]
unsafe fn allocate(size: usize, alignment: usize) -> *mut u8 {
    let class = class_of(size.saturating_add(alignment.max(HEADER) - HEADER));
    // SAFETY: this has no system call or atomic instruction, so it has the statics to itself. Blocks are
    // inside the heap, and have room for the header and the alignment.
    unsafe {
        if class >= CLASSES || FREE[class] == 0 && END - TOP < HEADER + capacity(class) {
            HAS_RUN_OUT = true;
            with_errno(-libc::ENOMEM as isize);
            return null_mut();
        }
        let mut block = FREE[class];
        if block == 0 {
            (block, TOP) = (TOP, TOP + HEADER + capacity(class));
        } else {
            FREE[class] = *(block as *const usize);
        }
        let start = ((block + HEADER + alignment - 1) & !(alignment - 1)) as *mut Header;
        start.sub(1).write(Header { class, block });
        start.cast()
    }
}

pub(super) unsafe extern "C" fn malloc(size: usize) -> *mut u8 {
    // SAFETY: the heap begins before the program's first code runs, and `HEADER` is a power of two.
    unsafe { allocate(size, HEADER) }
}

pub(super) unsafe extern "C" fn free(start: *mut u8) {
    if start.is_null() {
        return;
    }
    // SAFETY: `allocate` put a header before this live allocation, whose block has room for the link. No other thread
    // runs.
    unsafe {
        let Header { class, block } = start.cast::<Header>().sub(1).read();
        *(block as *mut usize) = FREE[class];
        FREE[class] = block;
    }
}

pub(super) unsafe extern "C" fn calloc(count: usize, size: usize) -> *mut u8 {
    let size = count.saturating_mul(size);
    // SAFETY: the allocation has that size. Hiding it keeps the compiler from making this a call of `calloc`.
    unsafe {
        let start = std::hint::black_box(malloc(size));
        if !start.is_null() {
            start.write_bytes(0, size);
        }
        start
    }
}

pub(super) unsafe extern "C" fn malloc_usable_size(start: *mut u8) -> usize {
    if start.is_null() {
        return 0;
    }
    // SAFETY: `allocate` put a header before this live allocation.
    let Header { class, block } = unsafe { start.cast::<Header>().sub(1).read() };
    block + HEADER + capacity(class) - start as usize
}

pub(super) unsafe extern "C" fn realloc(start: *mut u8, size: usize) -> *mut u8 {
    // SAFETY: `start` is null or a live allocation, and both allocations hold what is copied.
    unsafe {
        let usable = malloc_usable_size(start);
        if !start.is_null() && (usable / 2..=usable).contains(&size) {
            return start;
        }
        let moved = malloc(size);
        if !moved.is_null() && !start.is_null() {
            moved.copy_from_nonoverlapping(start, usable.min(size));
            free(start);
        }
        moved
    }
}

pub(super) unsafe extern "C" fn aligned_alloc(alignment: usize, size: usize) -> *mut u8 {
    // SAFETY: the heap has begun, and the alignment is a power of two.
    if alignment.is_power_of_two() { unsafe { allocate(size, alignment) } } else { null_mut() }
}

pub(super) unsafe extern "C" fn posix_memalign(into: *mut *mut u8, alignment: usize, size: usize) -> i32 {
    // SAFETY: the caller passes a writable place for the address.
    unsafe {
        *into = aligned_alloc(alignment, size);
        if (*into).is_null() { libc::ENOMEM } else { 0 }
    }
}

pub(super) unsafe extern "C" fn strndup(text: *const libc::c_char, most: usize) -> *mut u8 {
    // SAFETY: the text is readable up to its zero byte or for `most` bytes, and the copy is a new, longer allocation.
    unsafe {
        let len = libc::strnlen(text, most);
        let copy = calloc(len + 1, 1);
        if !copy.is_null() {
            copy.copy_from_nonoverlapping(text.cast(), len);
        }
        copy
    }
}

pub(super) unsafe extern "C" fn strdup(text: *const libc::c_char) -> *mut u8 {
    // SAFETY: the caller passes a C string, so reading stops at its zero byte.
    unsafe { strndup(text, isize::MAX as usize) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_size_gets_the_smallest_class_that_holds_it() {
        for class in 0..CLASSES {
            assert_eq!((class_of(capacity(class)), class_of(capacity(class) + 1)), (class, class + 1));
            assert_eq!(capacity(class) % 16, 0);
        }
        assert!(capacity(CLASSES - 1) >= 2 << 30 && class_of(usize::MAX) >= CLASSES);
    }
}
