//! A simulated thread: its stack, its thread-local variables, and the switch to it and back.

use super::Unsupported;
use super::gate::{self, Port};
use super::slot::Slot;
use crate::abi::syscall::Start;
use crate::abi::{PAGE, SERVE};
use libc::c_void;
use std::arch::{asm, naked_asm};
use std::io::Error;

/// The stack of a main thread on Linux, and of any thread that asks for no size. Only the pages that are used take memory.
const STACK: usize = 8 << 20;
/// More than Linux can map, but little enough that adding to it cannot overflow.
const STACK_MAX: usize = 1 << 60;
/// System calls are answered on the caller's stack.
const HOST_FRAMES: usize = 1 << 20;
/// A program may use so much of that before its stack counts as full, since our C library has other frames than glibc.
const SLACK: usize = 128 << 10;
pub const GUARD: usize = 64 << 10;
/// Where the port is stored above the thread pointer, beyond glibc's `struct pthread`.
pub const PORT: usize = SERVE + 8;
/// Where the address of the stack's guard is stored.
const STACK_START: usize = SERVE - 8;
/// MXCSR and the control word of the x87, as [`switch`] stores them: round to nearest, and mask all exceptions.
const FLOAT_CONTROL: usize = 0x1f80 | 0x037f << 32;
// Words of glibc's `tcbhead_t` and `struct pthread`. Its mutexes use the thread id.
const SELF: [usize; 2] = [0, 0x10];
const MULTIPLE_THREADS: usize = 0x18;
const GUARDS: [usize; 2] = [0x28, 0x30];
const THREAD_ID: usize = 0x2d0;
/// The two ends of the list of robust mutexes. In an empty list both have the address of the second.
const ROBUST_LIST: [usize; 2] = [0x2d8, 0x2e0];

/// Checks on this real thread that glibc has the private layout that [`Fiber::new`] imitates.
pub fn check_glibc() -> Result<(), Unsupported> {
    // SAFETY: `struct pthread` begins at the thread pointer, and has had over 2,000 bytes in every glibc. Where glibc
    // exports its size for debuggers, that symbol is a `uint32_t`.
    let is_known = unsafe {
        let pointer = thread_pointer();
        let size = libc::dlsym(libc::RTLD_DEFAULT, c"_thread_db_sizeof_pthread".as_ptr()).cast::<u32>();
        SELF.iter().all(|offset| *((pointer + offset) as *const usize) == pointer)
            && *((pointer + THREAD_ID) as *const libc::pid_t) == libc::gettid()
            && size.as_ref().is_none_or(|size| *size as usize <= STACK_START)
    };
    if is_known {
        return Ok(());
    }
    Err("this glibc stores a thread's id or control block in an unknown layout: use glibc 2.36, as in Debian 12".into())
}

/// Mapped memory: a guard, the stack, the thread-local variables, and one page above the thread pointer.
pub struct Stack {
    start: usize,
    len: usize,
}

impl Stack {
    pub fn new(len: usize) -> Stack {
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE | libc::MAP_STACK;
        let remedy = "start fewer threads, or raise `vm.max_map_count` and `ulimit -v`";
        // SAFETY: a new mapping, whose lowest pages become the guard.
        unsafe {
            let start = libc::mmap(std::ptr::null_mut(), len, libc::PROT_READ | libc::PROT_WRITE, flags, -1, 0);
            assert!(start != libc::MAP_FAILED, "cannot map a stack ({}): {remedy}", Error::last_os_error());
            let stack = Stack { start: start as usize, len };
            let is_guarded = libc::mprotect(start, GUARD, libc::PROT_NONE) == 0;
            assert!(is_guarded, "cannot protect the end of a stack ({}): {remedy}", Error::last_os_error());
            stack
        }
    }

    pub fn end(&self) -> usize {
        self.start + self.len
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        // SAFETY: its thread never runs again.
        unsafe { libc::munmap(self.start as *mut c_void, self.len) };
    }
}

/// A thread that is not running.
pub struct Fiber {
    pub stack: Stack,
    /// Its stack pointer, for [`switch`].
    pub resume: usize,
}

impl Fiber {
    /// A thread that will call `start` in guest mode.
    pub fn new(slot: &mut Slot, port: *mut Port, id: u32, start: &Start) -> Fiber {
        let program = slot.program;
        let asked = if start.stack_bytes == 0 { STACK } else { start.stack_bytes.min(STACK_MAX) };
        let len = (GUARD + asked + HOST_FRAMES + program.tls.len() + PAGE).next_multiple_of(PAGE);
        // With a longer stack, an overflow would depend on earlier runs.
        let idle = slot.stacks.iter().rposition(|stack| stack.len == len);
        let stack = idle.map_or_else(|| Stack::new(len), |nth| slot.stacks.remove(nth));
        let pointer = stack.end() - PAGE;
        let tls = pointer - program.tls.len();
        // What `switch` pops: the control words, r15 to r12, rbx, rbp and the return address. The stack is then aligned.
        let first = begin as *const () as usize;
        let frame = [FLOAT_CONTROL, start.argument(), start.entry(), pointer, port as usize, 0, 0, first];
        let resume = tls / 16 * 16 - size_of_val(&frame);
        // SAFETY: all writes are inside the mapping, and the image is in the slot's copy.
        unsafe {
            (tls as *mut u8).copy_from_nonoverlapping(program.tls.as_ptr(), program.tls.len());
            let image = (slot.base + program.tls_image.start) as *const u8;
            ((tls + program.tls_at) as *mut u8).copy_from_nonoverlapping(image, program.tls_image.len());
            (pointer as *mut u8).write_bytes(0, PAGE);
            let word = |offset: usize| (pointer + offset) as *mut usize;
            for offset in SELF {
                *word(offset) = pointer;
            }
            for offset in GUARDS {
                *word(offset) = *((thread_pointer() + offset) as *const usize);
            }
            for offset in ROBUST_LIST {
                *word(offset) = pointer + ROBUST_LIST[1];
            }
            *word(STACK_START) = stack.start;
            *word(MULTIPLE_THREADS) = 1;
            *word(THREAD_ID) = id as usize;
            *word(SERVE) = gate::serve as *const () as usize;
            *word(PORT) = port as usize;
            (resume as *mut [usize; 8]).write(frame);
        }
        Fiber { stack, resume }
    }
}

/// The address of the guard of the running fiber's stack.
///
/// # Safety
/// The thread is in guest mode.
#[inline(always)]
pub unsafe fn guard() -> usize {
    let start;
    // SAFETY: `Fiber::new` stored it above this thread's pointer.
    unsafe {
        asm!("mov {}, fs:{AT}", out(reg) start, AT = const STACK_START, options(nostack, readonly, preserves_flags));
    }
    start
}

/// Whether an address lies below the stack that the running fiber has asked for.
///
/// # Safety
/// The thread is in guest mode.
#[inline(always)]
pub unsafe fn is_beyond_stack(address: usize) -> bool {
    // SAFETY: it has the same precondition.
    address.wrapping_sub(unsafe { guard() }) < GUARD + HOST_FRAMES - SLACK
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

/// The outermost frame of a thread, where backtraces end.
#[unsafe(naked)]
unsafe extern "C" fn begin() {
    naked_asm!(
        ".cfi_startproc",
        ".cfi_undefined rip",
        "mov rdi, r12; mov rsi, r13; mov rdx, r14; mov rcx, r15",
        "call {enter}",
        "ud2",
        ".cfi_endproc",
        enter = sym gate::enter,
    )
}
