//! A simulated thread: its stack, its thread-local variables, and the switch to it and back.

use super::Unsupported;
use super::image::Image;
use super::pages::Pages;
use crate::abi::syscall::Start;
use crate::abi::{PAGE, SERVE, THREAD_ID};
use crate::backend::region::{self, Content, WRITABLE, needed};
use std::arch::{asm, naked_asm};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

/// The stack of a main thread on Linux, and of any thread that asks for no size. Only the pages that are used take memory.
const STACK: usize = 8 << 20;
/// More than Linux can map, but little enough that adding to it cannot overflow.
const STACK_MAX: usize = 1 << 60;
/// The stack on which a thread's calls are answered. Finding the lines of a backtrace needs much of it.
pub const HOST_BYTES: usize = 2 << 20;
/// Each stack gets this extra room, because our C library has other frames than glibc.
const SLACK: usize = 128 << 10;
pub const GUARD: usize = 64 << 10;
/// Where the port is stored above the thread pointer, beyond glibc's `struct pthread`.
pub const PORT: usize = SERVE + 8;
/// Where the address of the stack's guard is stored.
const STACK_START: usize = SERVE - 8;
/// Where the top of the free part of the host's stack is stored.
pub const HOST_TOP: usize = SERVE - 16;
/// MXCSR and the control word of the x87, as [`switch`] stores them: round to nearest, and mask all exceptions.
const FLOAT_CONTROL: usize = 0x1f80 | 0x037f << 32;
// Words of glibc's `tcbhead_t` and `struct pthread`.
const SELF: [usize; 2] = [0, 0x10];
const MULTIPLE_THREADS: usize = 0x18;
const STACK_GUARD: usize = 0x28;
const POINTER_GUARD: usize = 0x30;
/// The two ends of the list of robust mutexes. In an empty list both have the address of the second.
const ROBUST_LIST: [usize; 2] = [0x2d8, 0x2e0];
/// Any value shows that a stack was overwritten, and a random one would stay behind in it.
const CANARY: usize = 0x5a17_c0de_d00d_fe00;

/// Stacks for the host that no thread uses.
static IDLE: Mutex<Vec<Stack>> = Mutex::new(Vec::new());

/// Checks on this real thread that glibc has the private layout that [`Fiber::new`] imitates.
pub fn check_glibc() -> Result<(), Unsupported> {
    // SAFETY: `struct pthread` begins at the thread pointer, and has had over 2,000 bytes in every glibc. Where glibc
    // exports its size for debuggers, that symbol is a `uint32_t`.
    let is_known = unsafe {
        let pointer = thread_pointer();
        let size = libc::dlsym(libc::RTLD_DEFAULT, c"_thread_db_sizeof_pthread".as_ptr()).cast::<u32>();
        SELF.iter().all(|offset| *((pointer + offset) as *const usize) == pointer)
            && *((pointer + THREAD_ID) as *const libc::pid_t) == libc::gettid()
            && size.as_ref().is_none_or(|size| *size as usize <= HOST_TOP)
    };
    if is_known {
        return Ok(());
    }
    Err("this glibc stores a thread's id or control block in an unknown layout: use glibc 2.36, as in Debian 12".into())
}

/// A stack of the host, above a guard.
pub struct Stack {
    start: usize,
    len: usize,
}

impl Stack {
    pub fn new(len: usize) -> Stack {
        let stack = Stack { start: needed(region::map_anywhere(len, WRITABLE, Content::Zeros)), len };
        // SAFETY: the mapping is new.
        needed(unsafe { region::protect(stack.start, GUARD, libc::PROT_NONE) });
        stack
    }

    pub fn end(&self) -> usize {
        self.start + self.len
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        // SAFETY: its thread never runs again.
        unsafe { region::unmap(self.start, self.len) };
    }
}

/// A thread that is not running.
pub struct Fiber {
    host_stack: Option<Stack>,
    /// In the process's pages: a guard, the stack, the thread-local variables, and one page above the thread pointer.
    pub memory: Range<usize>,
    /// Its stack pointer, for [`switch`].
    pub resume: usize,
}

/// The addresses through which a thread reaches the host.
#[derive(Clone, Copy)]
pub(crate) struct Gate {
    pub port: usize,
    pub begin: usize,
    pub serve: usize,
}

impl Drop for Fiber {
    fn drop(&mut self) {
        IDLE.lock().unwrap_or_else(PoisonError::into_inner).extend(self.host_stack.take());
    }
}

impl Fiber {
    /// A thread that will call `start` in guest mode.
    pub fn new(image: &Image, pages: &mut Pages, gate: Gate, id: u32, start: &Start) -> Fiber {
        let program = image.program;
        let asked = if start.stack_bytes == 0 { STACK } else { start.stack_bytes.min(STACK_MAX) };
        let len = (GUARD + asked + SLACK + program.tls.len() + PAGE).next_multiple_of(PAGE);
        let bottom = needed(pages.map_stack(len, GUARD));
        let idle = IDLE.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let host_stack = idle.unwrap_or_else(|| Stack::new(GUARD + HOST_BYTES));
        let pointer = bottom + len - PAGE;
        let tls = pointer - program.tls.len();
        // What `switch` pops: the control words, r15 to r12, rbx, rbp and the return address. The stack is then aligned.
        let frame = [FLOAT_CONTROL, start.argument(), start.entry(), pointer, gate.port, tls / 16 * 16, 0, gate.begin];
        let resume = host_stack.end() - size_of_val(&frame);
        // SAFETY: all writes are inside the two stacks, and the initial values are in the copy.
        unsafe {
            (tls as *mut u8).copy_from_nonoverlapping(program.tls.as_ptr(), program.tls.len());
            let image = (image.base + program.tls_image.start) as *const u8;
            ((tls + program.tls_at) as *mut u8).copy_from_nonoverlapping(image, program.tls_image.len());
            let word = |offset: usize| (pointer + offset) as *mut usize;
            for offset in SELF {
                *word(offset) = pointer;
            }
            *word(STACK_GUARD) = CANARY;
            *word(POINTER_GUARD) = *((thread_pointer() + POINTER_GUARD) as *const usize);
            for offset in ROBUST_LIST {
                *word(offset) = pointer + ROBUST_LIST[1];
            }
            *word(STACK_START) = bottom;
            *word(HOST_TOP) = host_stack.end();
            *word(MULTIPLE_THREADS) = 1;
            *word(THREAD_ID) = id as usize;
            *word(SERVE) = gate.serve;
            *word(PORT) = gate.port;
            (resume as *mut [usize; 8]).write(frame);
        }
        Fiber { host_stack: Some(host_stack), memory: bottom..bottom + len, resume }
    }
}

/// The word at an offset from the running fiber's thread pointer.
///
/// # Safety
/// The thread is in guest mode.
#[inline(always)]
pub unsafe fn word<const AT: usize>() -> usize {
    let word;
    // SAFETY: `Fiber::new` stored it above this thread's pointer.
    unsafe { asm!("mov {}, fs:{AT}", out(reg) word, AT = const AT, options(nostack, readonly, preserves_flags)) };
    word
}

/// Whether an address lies below the stack that the running fiber has asked for.
///
/// # Safety
/// The thread is in guest mode.
#[inline(always)]
pub unsafe fn is_beyond_stack(address: usize) -> bool {
    // SAFETY: it has the same precondition.
    address.wrapping_sub(unsafe { word::<STACK_START>() }) < GUARD
}

/// The address that `fs` holds.
#[inline(always)]
pub fn thread_pointer() -> usize {
    let pointer;
    // SAFETY: on x86-64 Linux the first word there is that address.
    unsafe { asm!("mov {}, fs:0", out(reg) pointer, options(nostack, readonly, preserves_flags)) };
    pointer
}

/// Stores the stack pointer in `save`, and continues the stack that `resume` was stored for.
///
/// # Safety
/// `resume` is from [`Fiber::new`] or from an earlier switch, and is used once.
#[unsafe(naked)]
pub unsafe extern "C" fn switch(save: *mut usize, resume: usize) {
    naked_asm!(
        "push rbp; push rbx; push r12; push r13; push r14; push r15",
        "push 0; stmxcsr [rsp]; fnstcw [rsp + 4]",
        "mov [rdi], rsp",
        "mov rsp, rsi",
        "ldmxcsr [rsp]; fldcw [rsp + 4]; pop rax",
        "pop r15; pop r14; pop r13; pop r12; pop rbx; pop rbp",
        "ret",
    )
}
