//! The registers of a thread that is not running.

use crate::abi::Registers;
use libc::{REG_EFL, REG_R8, REG_R9, REG_R10, REG_RAX, REG_RDI, REG_RDX, REG_RIP, REG_RSI, REG_RSP};

/// Positions in Linux's `struct ucontext` and the `siginfo_t` after it, in words.
pub const SIGNAL_STACK: usize = 2;
pub const GENERAL: usize = 5;
pub const VECTORS: usize = 28;
pub const MASK: usize = 37;
pub const INFO: usize = 38;
pub const END: usize = 54;
/// Bits of `rflags`.
pub const SINGLE_STEP: usize = 1 << 8;
pub const DIRECTION: usize = 1 << 10;
/// `SEGV_ACCERR`: the page is mapped, but does not allow the access.
pub const NOT_ALLOWED: i32 = 2;
const FIRST_FLAGS: usize = 0x202;
/// Contexts are compared in blocks of this many words.
const BLOCK: usize = 16;

/// A copy of the frame that Linux has written for a signal. Index it with the constants `REG_*`.
#[derive(Clone, Default)]
pub(super) struct Context {
    /// Where the frame is in any child.
    pub address: usize,
    pub words: Vec<usize>,
    pub thread_pointer: usize,
}

/// The difference between two contexts, which is far smaller than either.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Change {
    address: usize,
    thread_pointer: usize,
    len: usize,
    /// The numbers of the blocks that differ, and their new words.
    blocks: Vec<usize>,
    words: Box<[usize]>,
}

fn block_range(block: usize, len: usize) -> std::ops::Range<usize> {
    block * BLOCK..len.min((block + 1) * BLOCK)
}

impl Change {
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.blocks) + size_of_val(&*self.words)
    }
}

/// Why a thread has stopped.
#[derive(Clone, Copy)]
pub(super) struct Cause {
    pub signal: i32,
    pub code: i32,
    /// The address whose access has faulted.
    pub address: usize,
}

impl Cause {
    /// The first four words of the fault's `siginfo_t`.
    pub fn words(self) -> [usize; 4] {
        [self.signal as usize, self.code as u32 as usize, self.address, 0]
    }
}

impl Context {
    /// Makes these the first registers of a program.
    pub fn begin(&mut self, instruction: usize, stack_pointer: usize) {
        for register in 0..REG_RSP {
            self[register] = 0;
        }
        self[REG_RIP] = instruction;
        self[REG_RSP] = stack_pointer;
        self[REG_EFL] = FIRST_FLAGS;
    }

    pub fn change_from(&self, old: &Context) -> Change {
        let len = self.words.len();
        let (mut blocks, mut words) = (Vec::new(), Vec::new());
        for block in 0..len.div_ceil(BLOCK) {
            let new = &self.words[block_range(block, len)];
            if old.words.len() != len || *new != old.words[block_range(block, len)] {
                blocks.push(block);
                words.extend_from_slice(new);
            }
        }
        Change { address: self.address, thread_pointer: self.thread_pointer, len, blocks, words: words.into() }
    }

    pub fn apply(&mut self, change: &Change) {
        (self.address, self.thread_pointer) = (change.address, change.thread_pointer);
        self.words.resize(change.len, 0);
        for (&block, words) in change.blocks.iter().zip(change.words.chunks(BLOCK)) {
            self.words[block_range(block, change.len)].copy_from_slice(words);
        }
    }

    pub fn cause(&self) -> Cause {
        Cause { signal: self.words[INFO] as i32, code: self.words[INFO + 1] as i32, address: self.words[INFO + 2] }
    }

    /// Whether a trapped call has the numbers of x86-64. `int 0x80` has others.
    pub fn is_native_call(&self) -> bool {
        const AUDIT_ARCH_X86_64: usize = 0xc000_003e;
        self.words[INFO + 3] >> 32 == AUDIT_ARCH_X86_64
    }

    pub fn system_call(&self) -> Registers {
        [self[REG_RAX], self[REG_RDI], self[REG_RSI], self[REG_RDX], self[REG_R10], self[REG_R8], self[REG_R9]]
    }

    /// The x87 and SSE registers, after their four words of control and status.
    pub fn vectors(&self) -> &[usize] {
        &self.words[(self.words[VECTORS] - self.address) / size_of::<usize>()..][..52]
    }
}

impl std::ops::Index<i32> for Context {
    type Output = usize;
    fn index(&self, register: i32) -> &usize {
        &self.words[GENERAL + register as usize]
    }
}

impl std::ops::IndexMut<i32> for Context {
    fn index_mut(&mut self, register: i32) -> &mut usize {
        &mut self.words[GENERAL + register as usize]
    }
}

pub fn to_bytes(words: &[usize]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_ne_bytes()).collect()
}
