//! A copy of this program in memory, with its heap. One process after another uses it, each at its own address.

use super::elf::{IMAGE_MAX, Program, Relative};
use crate::abi::{HEAP_BYTES, PAGE};
use crate::backend::region::{self, Content, WRITABLE, needed};
use crate::backend::x86::TRAP;
use libc::{PROT_EXEC, PROT_READ, c_void};
use scenario::program::ON_COPY;
use std::arch::asm;
use std::ops::Range;

/// The addresses of one process. The following offsets divide them.
pub const SPACE_BYTES: usize = 16 << 30;
/// Where each form of the code waits while the other one is in use.
const PLAIN_CODE: usize = IMAGE_MAX;
const ARMED_CODE: usize = 2 * IMAGE_MAX;
pub const HEAP: Range<usize> = 3 * IMAGE_MAX..3 * IMAGE_MAX + HEAP_BYTES;
pub const MAPPINGS: Range<usize> = HEAP.end + (1 << 30)..SPACE_BYTES;
/// This many bytes of a heap stay resident, which spares the next process their page faults.
const HEAP_KEPT: usize = 8 << 20;
/// More statics than this, if they start as zeros, are reset by giving their pages back.
const ZEROS_WRITTEN: usize = 256 << 10;

pub struct Image {
    /// Where it is now.
    pub base: usize,
    pub program: &'static Program,
    /// The base that its constants point to.
    relocated_for: usize,
    /// What is mapped, apart from the code that waits.
    pieces: Vec<Range<usize>>,
    statics: Vec<Statics>,
    /// [`PLAIN_CODE`] or [`ARMED_CODE`], once the armed code is mapped.
    waiting_code: Option<usize>,
}

/// Writable memory, as it is before relocation.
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

impl Image {
    /// # Safety
    /// The space at `base` is vacant, and is the image's until it moves.
    pub unsafe fn load(program: &'static Program, base: usize) -> Image {
        let mut image = Image { base, program, relocated_for: 0, pieces: vec![], statics: vec![], waiting_code: None };
        // SAFETY: all of this happens inside the space, at the places that the program's headers give.
        unsafe {
            image.map(HEAP, WRITABLE, Content::Zeros);
            for segment in &program.segments {
                image.map_segment(segment);
            }
            let code = base + program.code.offset;
            needed(region::protect(code, program.code.bytes.len(), WRITABLE));
            for at in &program.code.traps {
                *((code + at) as *mut u8) = TRAP;
            }
            needed(region::protect(code, program.code.bytes.len(), PROT_READ | PROT_EXEC));
            for fixup in &program.absolute {
                ((base + fixup.at) as *mut usize).write_unaligned(fixup.value);
            }
            for segment in program.segments.iter().filter(|it| it.p_flags & libc::PF_W != 0) {
                let start = segment.p_vaddr as usize;
                let end = (segment.p_vaddr + segment.p_memsz) as usize;
                let start = if program.constant.contains(&start) { program.constant.end } else { start };
                // Copy relocations put values among the zeros.
                let relocated = program.absolute.iter().map(|it| it.at + 8).filter(|at| (start..=end).contains(at));
                let filled = relocated.fold((segment.p_vaddr + segment.p_filesz) as usize, usize::max);
                let filled = filled.next_multiple_of(PAGE).max(start);
                let bytes = std::slice::from_raw_parts((base + start) as *const u8, filled - start).to_vec();
                image.statics.push(Statics { at: start, bytes, zeros: filled..end.max(filled) });
            }
        }
        image
    }

    /// Makes a clean image ready to run where it is.
    pub fn prepare(&mut self) {
        // SAFETY: the program's relocations are inside its writable segments.
        unsafe {
            if std::mem::replace(&mut self.relocated_for, self.base) != self.base {
                relocate(self.base, &self.program.in_constants);
            }
            relocate(self.base, &self.program.in_statics);
        }
        self.announce();
    }

    /// Removes all traces of a process.
    ///
    /// # Safety
    /// No thread of that process runs again, and the whole heap is writable.
    pub unsafe fn clean(&mut self) {
        self.arm(false);
        let heap = self.base + HEAP.start;
        // SAFETY: the ranges are the image's own writable memory.
        unsafe {
            let top = *(in_copy(self.base, super::runtime::heap::top()) as *const usize);
            let used = top.saturating_sub(self.relocated_for + HEAP.start).min(HEAP_BYTES);
            // C code may send or store bytes that it never wrote, and those must not come from an earlier run.
            (heap as *mut u8).write_bytes(0, used.min(HEAP_KEPT));
            if used > HEAP_KEPT {
                libc::madvise((heap + HEAP_KEPT) as *mut c_void, used - HEAP_KEPT, libc::MADV_DONTNEED);
            }
            for Statics { at, bytes, zeros } in &self.statics {
                ((self.base + at) as *mut u8).copy_from_nonoverlapping(bytes.as_ptr(), bytes.len());
                if zeros.len() <= ZEROS_WRITTEN {
                    ((self.base + zeros.start) as *mut u8).write_bytes(0, zeros.len());
                } else {
                    libc::madvise((self.base + zeros.start) as *mut c_void, zeros.len(), libc::MADV_DONTNEED);
                }
            }
        }
    }

    pub fn heap(&self) -> Range<usize> {
        self.base + HEAP.start..self.base + HEAP.end
    }

    /// # Safety
    /// As for [`Image::load`]. No thread runs in the image.
    pub unsafe fn move_to(&mut self, base: usize) {
        let code = &self.program.code;
        let waiting = self.waiting_code.map(|at| at + code.offset..at + code.offset + code.bytes.len());
        for piece in self.pieces.iter().chain(&waiting) {
            // SAFETY: the piece is mapped, and both spaces are the image's.
            unsafe { region::relocate(self.base + piece.start, base + piece.start, piece.len()) };
        }
        self.base = base;
    }

    /// Selects whether atomic instructions trap. Both forms of the code have the same instructions at the same places.
    #[inline]
    pub fn arm(&mut self, is_armed: bool) {
        if is_armed != matches!(self.waiting_code, Some(PLAIN_CODE)) {
            self.swap_code();
        }
    }

    #[cold]
    fn swap_code(&mut self) {
        let code = &self.program.code;
        let (at, len) = (self.base + code.offset, code.bytes.len());
        let coming = self.waiting_code.unwrap_or(ARMED_CODE);
        let going = PLAIN_CODE + ARMED_CODE - coming;
        // SAFETY: the three ranges are in the image's space, and only the host's own code runs now.
        unsafe {
            if self.waiting_code.is_none() {
                let content = Content::File { file: code.armed(), offset: 0, is_shared: false };
                needed(region::map(at + coming, len, PROT_READ | PROT_EXEC, content));
            }
            region::relocate(at, at + going, len);
            region::relocate(at + coming, at, len);
        }
        self.waiting_code = Some(going);
        self.announce();
    }

    /// Lets `explain` set its breakpoints in code that has just arrived.
    pub fn announce(&self) {
        if let Some(on_copy) = ON_COPY.get() {
            on_copy(self.base);
        }
    }

    fn map_segment(&mut self, segment: &libc::Elf64_Phdr) {
        let rights = [(libc::PF_R, PROT_READ), (libc::PF_W, libc::PROT_WRITE), (libc::PF_X, PROT_EXEC)];
        let protection = rights.iter().filter(|(flag, _)| segment.p_flags & flag != 0).map(|(_, right)| right).sum();
        let start = segment.p_vaddr as usize;
        let filled = start + segment.p_filesz as usize;
        let end = start + segment.p_memsz as usize;
        let first = start / PAGE * PAGE;
        let last = filled.next_multiple_of(PAGE);
        let offset = segment.p_offset - (start - first) as u64;
        self.map(first..last, protection, Content::File { file: &self.program.file, offset, is_shared: false });
        if end > filled {
            // SAFETY: the range was just mapped, and a segment that ends in zeros is writable.
            unsafe { ((self.base + filled) as *mut u8).write_bytes(0, last - filled) };
            self.map(last..end.next_multiple_of(PAGE), protection, Content::Zeros);
        }
    }

    fn map(&mut self, piece: Range<usize>, protection: i32, content: Content<'_>) {
        assert!(piece.end <= MAPPINGS.start, "the piece is in the image's part of the space");
        if !piece.is_empty() {
            // SAFETY: the range is the image's, in which nothing has run yet.
            needed(unsafe { region::map(self.base + piece.start, piece.len(), protection, content) });
            self.pieces.push(piece);
        }
    }
}

/// Every start of a process does this for some 50,000 words, also in a build without optimisation.
///
/// # Safety
/// Each word is writable in the copy at `base`.
unsafe fn relocate(base: usize, words: &[Relative]) {
    // SAFETY: it reads the slice, and writes only those words.
    unsafe {
        asm!(
            "jmp 3f",
            "2: mov {at:e}, [{next}]; movsxd {value}, dword ptr [{next} + 4]",
            "add {value}, {base}; mov [{base} + {at}], {value}; add {next}, 8",
            "3: cmp {next}, {end}; jb 2b",
            base = in(reg) base, next = inout(reg) words.as_ptr() => _, end = in(reg) words.as_ptr_range().end,
            at = out(reg) _, value = out(reg) _,
            options(nostack),
        );
    }
}
