//! A copy of this program in memory, with its heap and stacks. One process after another uses it.

use super::elf::{self, IMAGE_MAX, Program};
use super::fiber::Stack;
use crate::abi::PAGE;
use libc::{MAP_ANONYMOUS, MAP_FIXED, MAP_NORESERVE, MAP_PRIVATE, PROT_READ, PROT_WRITE, c_void};
use scenario::program::{COPIES, COPY_SPACING, ON_COPY};
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

/// The room for the heap of one process, which starts within the first `SHIFT_MAX` bytes.
const HEAP: Range<usize> = IMAGE_MAX..IMAGE_MAX + SHIFT_MAX + HEAP_BYTES;
const HEAP_BYTES: usize = 2 << 30;
const SHIFT_MAX: usize = 1 << 30;
/// Every heap starts at a multiple of this, so that padded types have the same offsets in all of them.
const SHIFT_STEP: usize = 128;
/// The factor of Fibonacci hashing: 2^64 divided by the golden ratio.
const FIBONACCI: usize = 0x9e37_79b9_7f4a_7c15;
/// So much of a heap stays in memory for the next process.
const HEAP_KEPT: usize = 8 << 20;
/// More statics than this, if they start as zeros, are reset by giving their pages back.
const ZEROS_WRITTEN: usize = 256 << 10;

/// Copies that no process uses. They are never unmapped.
static IDLE: Mutex<Vec<Slot>> = Mutex::new(Vec::new());
static NEXT: AtomicU64 = AtomicU64::new(COPIES.start);

pub struct Slot {
    pub base: usize,
    pub program: &'static Program,
    heap_start: usize,
    statics: Vec<Statics>,
    /// Stacks that no thread uses.
    pub stacks: Vec<Stack>,
}

/// Writable memory of a copy, as it is before the first instruction.
struct Statics {
    at: usize,
    bytes: Vec<u8>,
    /// The pages of zeros that follow.
    zeros: Range<usize>,
}

/// Where something of the program itself is in the copy at `base`.
pub fn in_copy(base: usize, address: usize) -> usize {
    address - scenario::program::BASE.get().expect("the program was read before it was copied") + base
}

impl Slot {
    /// A copy in which nothing has run, as far as its statics and its heap can tell.
    pub fn take() -> Slot {
        let idle = IDLE.lock().unwrap_or_else(PoisonError::into_inner).pop();
        idle.unwrap_or_else(|| Slot::load(elf::program().expect("checked when the plan was built")))
    }

    /// Resets it for the next process.
    pub fn give_back(self) {
        // SAFETY: no thread of the copy runs again, and the ranges are its own writable memory.
        unsafe {
            let used = *(in_copy(self.base, crate::guest::heap::top()) as *const usize);
            let kept = (self.heap_start + HEAP_KEPT).next_multiple_of(PAGE);
            // C code may send or store bytes that it never wrote, and those must not come from an earlier run.
            (self.heap_start as *mut u8).write_bytes(0, used.min(kept).saturating_sub(self.heap_start));
            if used > kept {
                libc::madvise(kept as *mut c_void, used - kept, libc::MADV_DONTNEED);
            }
            for Statics { at, bytes, zeros } in &self.statics {
                (*at as *mut u8).copy_from_nonoverlapping(bytes.as_ptr(), bytes.len());
                if zeros.len() <= ZEROS_WRITTEN {
                    (zeros.start as *mut u8).write_bytes(0, zeros.len());
                } else {
                    libc::madvise(zeros.start as *mut c_void, zeros.len(), libc::MADV_DONTNEED);
                }
            }
        }
        IDLE.lock().unwrap_or_else(PoisonError::into_inner).push(self);
    }

    pub fn heap(&self) -> Range<usize> {
        self.heap_start..self.heap_start + HEAP_BYTES
    }

    fn load(program: &'static Program) -> Slot {
        let base = reserve();
        let heap_start = hashed_to_zero(base + HEAP.start);
        let mut slot = Slot { base, program, heap_start, statics: Vec::new(), stacks: Vec::new() };
        // SAFETY: all of this happens inside the reserved range, at the places that the program's headers give.
        unsafe {
            map(base + HEAP.start..base + HEAP.end, PROT_READ | PROT_WRITE, None);
            for segment in &program.segments {
                slot.map_segment(segment);
            }
            if let Some(on_copy) = ON_COPY.get() {
                on_copy(base);
            }
            for fixup in &program.fixups {
                let value = if fixup.is_relative { base.wrapping_add(fixup.value) } else { fixup.value };
                ((base + fixup.at) as *mut usize).write_unaligned(value);
            }
            for segment in program.segments.iter().filter(|it| it.p_flags & libc::PF_W != 0) {
                let start = segment.p_vaddr as usize;
                let end = (segment.p_vaddr + segment.p_memsz) as usize;
                let start = if program.constant.contains(&start) { program.constant.end } else { start };
                // Copy relocations put values among the zeros.
                let relocated = program.fixups.iter().map(|it| it.at + 8).filter(|at| (start..=end).contains(at));
                let filled = relocated.fold((segment.p_vaddr + segment.p_filesz) as usize, usize::max);
                let filled = filled.next_multiple_of(PAGE).max(start);
                let bytes = std::slice::from_raw_parts((base + start) as *const u8, filled - start).to_vec();
                slot.statics.push(Statics { at: base + start, bytes, zeros: base + filled..base + end.max(filled) });
            }
        }
        slot
    }

    /// # Safety
    /// The slot's range is reserved, and nothing runs in it.
    unsafe fn map_segment(&self, segment: &libc::Elf64_Phdr) {
        let rights = [(libc::PF_R, PROT_READ), (libc::PF_W, PROT_WRITE), (libc::PF_X, libc::PROT_EXEC)];
        let protection = rights.iter().filter(|(flag, _)| segment.p_flags & flag != 0).map(|(_, right)| right).sum();
        let start = self.base + segment.p_vaddr as usize;
        let filled = start + segment.p_filesz as usize;
        let end = start + segment.p_memsz as usize;
        let first = start / PAGE * PAGE;
        let last = filled.next_multiple_of(PAGE);
        let source = Source { program: self.program, offset: segment.p_offset as usize - (start - first) };
        // SAFETY: the ranges are the segment's place in the slot. A segment that ends in zeros is writable.
        unsafe {
            map(first..last, protection, Some(source));
            if end > filled {
                (filled as *mut u8).write_bytes(0, last - filled);
                map(last..end.next_multiple_of(PAGE), protection, None);
            }
        }
    }
}

/// The address, at most `SHIFT_MAX` after `first`, whose Fibonacci hash is nearest to zero.
///
/// parking_lot 0.12, which tokio may use, finds a lock's bucket by that hash of its address, and each bucket has its own
/// random sequence of fair unlocks. The hash is linear, so with heaps that start here a lock has the same bucket in
/// every copy, unless its hash is within about 2^-22 of the bucket's end. With another hash, runs would be less
/// repeatable, but still safe.
fn hashed_to_zero(first: usize) -> usize {
    let hash = |address: usize| address.wrapping_mul(FIBONACCI);
    // Euclid's algorithm gives ever longer strides that raise or lower the hash by ever less.
    let mut shift = 0;
    let mut raising = SHIFT_STEP;
    let mut lowering = SHIFT_STEP;
    while shift + lowering <= SHIFT_MAX {
        let fall = hash(lowering).wrapping_neg();
        if fall <= hash(first + shift) {
            shift += lowering;
        } else if fall < hash(raising) {
            raising += lowering;
        } else {
            lowering += raising;
        }
    }
    first + shift
}

/// The base of an unused range for a copy.
fn reserve() -> usize {
    loop {
        let base = NEXT.fetch_add(COPY_SPACING, Ordering::Relaxed);
        let most = (COPIES.end - COPIES.start) / COPY_SPACING;
        assert!(base < COPIES.end, "more than {most} hosted processes at once: use fewer nodes, or fewer `--jobs`");
        let flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | libc::MAP_FIXED_NOREPLACE;
        // SAFETY: with these flags it replaces nothing.
        let at = unsafe { libc::mmap(base as *mut c_void, HEAP.end, libc::PROT_NONE, flags, -1, 0) };
        if at as u64 == base {
            return base as usize;
        }
        let error = std::io::Error::last_os_error();
        let is_taken = error.raw_os_error() == Some(libc::EEXIST);
        assert!(is_taken, "cannot reserve addresses for a hosted process ({error}): lift the limit of `ulimit -v`");
    }
}

/// A place in the program's file.
struct Source {
    program: &'static Program,
    offset: usize,
}

/// Maps a part of the program's file, or zeros.
///
/// # Safety
/// Nothing uses the range.
unsafe fn map(range: Range<usize>, protection: i32, source: Option<Source>) {
    if range.is_empty() {
        return;
    }
    let flags = MAP_PRIVATE | MAP_FIXED | MAP_NORESERVE | if source.is_none() { MAP_ANONYMOUS } else { 0 };
    let (file, offset) = source.map_or((-1, 0), |it| (it.program.file.as_raw_fd(), it.offset as i64));
    // SAFETY: `MAP_FIXED` replaces only this range, which nothing uses.
    let at = unsafe { libc::mmap(range.start as *mut c_void, range.len(), protection, flags, file, offset) };
    assert!(at as usize == range.start, "cannot map a copy of the program: {}", std::io::Error::last_os_error());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_heap_fits_its_copy_and_hashes_like_the_others() {
        assert!(HEAP.end as u64 <= COPY_SPACING);
        for base in COPIES.step_by(COPY_SPACING as usize).map(|base| base as usize) {
            let start = hashed_to_zero(base + HEAP.start);
            assert!(start.is_multiple_of(SHIFT_STEP) && start + HEAP_BYTES <= base + HEAP.end);
            assert!(start.wrapping_mul(FIBONACCI) < 1 << (64 - 21), "{base:#x}");
        }
    }

    /// parking_lot's hash is private, but it locks a key's bucket during a callback, which blocks the other keys there.
    #[test]
    #[allow(clippy::disallowed_methods, reason = "it watches whether a real thread blocks")]
    fn parking_lot_gives_a_lock_the_same_bucket_in_every_heap() {
        fn with_bucket(key: usize, work: impl FnOnce()) {
            let callback = |_| {
                work();
                parking_lot_core::DEFAULT_UNPARK_TOKEN
            };
            // SAFETY: no thread is parked on the key, and the callback does not call parking_lot on this thread.
            unsafe { parking_lot_core::unpark_one(key, callback) };
        }
        let blocks = |held: usize, other: usize, millis: u64| {
            let (sender, entered) = std::sync::mpsc::channel();
            let mut is_blocked = false;
            with_bucket(held, || {
                std::thread::spawn(move || with_bucket(other, || _ = sender.send(())));
                is_blocked = entered.recv_timeout(std::time::Duration::from_millis(millis)).is_err();
            });
            is_blocked
        };
        let heap = |copy: u64| hashed_to_zero((COPIES.start + copy * COPY_SPACING) as usize + HEAP.start);
        assert!(!blocks(heap(0), heap(0) + 1, 60_000), "neighbouring keys have different buckets");
        for copy in 1..8 {
            let offset = 1_000 * copy as usize;
            assert!(blocks(heap(0) + offset, heap(copy) + offset, 50), "parking_lot's hash has changed");
        }
    }
}
