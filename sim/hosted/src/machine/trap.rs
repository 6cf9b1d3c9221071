//! Catches what does not go through the C library: `syscall` instructions, and loops that make no call at all.

use super::{Unsupported, gate};
use crate::abi::{SPIN_SECONDS, private};
use libc::{REG_RAX, REG_RCX, REG_RIP, SIGSYS, c_void, siginfo_t, ucontext_t};
use std::arch::naked_asm;
use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

// From linux/prctl.h and asm-generic/siginfo.h.
const PR_SET_SYSCALL_USER_DISPATCH: i32 = 59;
const DISPATCH_OFF: usize = 0;
const DISPATCH_ON: usize = 1;
const ALLOW: u8 = 0;
const BLOCK: u8 = 1;
const SYS_USER_DISPATCH: i32 = 2;
/// The length of glibc's code that returns from a signal handler, and a little more.
const RESTORER_BYTES: usize = 16;

/// The state of a real thread that Linux and the signal handler read.
pub struct Watch {
    selector: AtomicU8,
    /// Ticks of the timer since the last system call.
    ticks: AtomicU8,
    /// Set while system calls are watched.
    timer: Cell<Option<libc::timer_t>>,
}

thread_local! {
    static WATCH: Watch = const {
        Watch { selector: AtomicU8::new(ALLOW), ticks: AtomicU8::new(0), timer: Cell::new(None) }
    };
}

impl Watch {
    #[inline(always)]
    pub fn trap_calls(&self) {
        self.ticks.store(0, Relaxed);
        self.selector.store(BLOCK, Relaxed);
    }

    #[inline(always)]
    pub fn allow_calls(&self) {
        self.selector.store(ALLOW, Relaxed);
    }

    pub fn is_in_guest_mode(&self) -> bool {
        self.selector.load(Relaxed) == BLOCK
    }

    #[cold]
    fn start(&self) -> Result<(), Unsupported> {
        let refused = |what: &str, remedy: &str| {
            Unsupported(format!("Linux refuses {what} ({}): {remedy}", std::io::Error::last_os_error()))
        };
        let restorer = install();
        // SAFETY: zero is valid for these structures, and `drop` withdraws the addresses of this watch.
        unsafe {
            let mut signals: libc::sigset_t = std::mem::zeroed();
            libc::sigaddset(&raw mut signals, SIGSYS);
            libc::pthread_sigmask(libc::SIG_UNBLOCK, &raw const signals, std::ptr::null_mut());
            let selector = self.selector.as_ptr();
            if libc::prctl(PR_SET_SYSCALL_USER_DISPATCH, DISPATCH_ON, restorer, RESTORER_BYTES, selector) != 0 {
                return Err(refused("syscall user dispatch", "use Linux 5.11 or later, without Valgrind or gVisor"));
            }
            let mut event: libc::sigevent = std::mem::zeroed();
            (event.sigev_notify, event.sigev_signo) = (libc::SIGEV_THREAD_ID, SIGSYS);
            event.sigev_notify_thread_id = libc::gettid();
            event.sigev_value.sival_ptr = std::ptr::from_ref(self).cast_mut().cast();
            let mut timer = std::ptr::null_mut();
            if libc::timer_create(libc::CLOCK_THREAD_CPUTIME_ID, &raw mut event, &raw mut timer) != 0 {
                libc::prctl(PR_SET_SYSCALL_USER_DISPATCH, DISPATCH_OFF, 0_usize, 0_usize, 0_usize);
                return Err(refused("a timer", "raise `ulimit -i`"));
            }
            let second = libc::timespec { tv_sec: 1, tv_nsec: 0 };
            let every_second = libc::itimerspec { it_interval: second, it_value: second };
            libc::timer_settime(timer, 0, &raw const every_second, std::ptr::null_mut());
            self.timer.set(Some(timer));
        }
        Ok(())
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let Some(timer) = self.timer.take() else { return };
        // SAFETY: the timer is this thread's.
        unsafe {
            libc::timer_delete(timer);
            libc::prctl(PR_SET_SYSCALL_USER_DISPATCH, DISPATCH_OFF, 0_usize, 0_usize, 0_usize);
        }
    }
}

/// Prepares this thread for guest mode. The watch lives as long as the thread.
pub fn enable() -> Result<*const Watch, Unsupported> {
    WATCH.with(|watch| {
        if watch.timer.get().is_none() {
            watch.start()?;
        }
        Ok(std::ptr::from_ref(watch))
    })
}

/// Installs the handler. Returns the address of the code that returns from handlers, whose call must not be trapped.
fn install() -> usize {
    /// A child inherits neither the trap nor the timer.
    extern "C" fn after_fork() {
        let _ = WATCH.try_with(|watch| watch.timer.set(None));
    }
    static RESTORER: OnceLock<usize> = OnceLock::new();
    // SAFETY: zero is a valid `sigaction`, and the handler has the signature that `SA_SIGINFO` demands.
    *RESTORER.get_or_init(|| unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        (action.sa_sigaction, action.sa_flags) = (on_signal as *const () as usize, libc::SA_SIGINFO | libc::SA_RESTART);
        libc::sigaction(SIGSYS, &raw const action, std::ptr::null_mut());
        libc::sigaction(SIGSYS, std::ptr::null(), &raw mut action);
        libc::pthread_atfork(None, None, Some(after_fork));
        action.sa_restorer.map_or(0, |restorer| restorer as usize)
    })
}

/// Makes the thread continue in [`trapped`]. A thread that blocked inside the handler could not move to another real one.
unsafe extern "C" fn on_signal(_: i32, info: *mut siginfo_t, context: *mut c_void) {
    // SAFETY: Linux passes both pointers, and the timer's value is the watch of this thread.
    unsafe {
        let registers = &mut (*context.cast::<ucontext_t>()).uc_mcontext.gregs;
        match (*info).si_code {
            // `rax` still has the number of the call.
            SYS_USER_DISPATCH => {}
            libc::SI_TIMER => {
                let watch = &*(*info).si_value().sival_ptr.cast::<Watch>();
                if !watch.is_in_guest_mode() || watch.ticks.fetch_add(1, Relaxed) < SPIN_SECONDS {
                    return;
                }
                // This call never returns, so the registers no longer matter. A backtrace looks just before the address.
                registers[REG_RAX as usize] = private::SPIN;
                registers[REG_RIP as usize] += 1;
            }
            _ => libc::abort(),
        }
        registers[REG_RCX as usize] = registers[REG_RIP as usize];
        registers[REG_RIP as usize] = trapped as *const () as i64;
    }
}

/// Does what a `syscall` instruction does: changes only `rax`, `rcx` and `r11`, and spares the red zone. Returns to `rcx`.
#[unsafe(naked)]
unsafe extern "C" fn trapped() {
    naked_asm!(
        ".cfi_startproc",
        "lea rsp, [rsp - 128]",
        "push rcx; push rbp; mov rbp, rsp",
        ".cfi_def_cfa rbp, 144",
        ".cfi_offset rip, -136",
        ".cfi_offset rbp, -144",
        "pushfq; push r9; push r8; push r10; push rdx; push rsi; push rdi; push rax",
        "mov rdi, rsp",
        // Room for the vector registers up to AVX-512. `xsave` needs its header cleared.
        "sub rsp, 3072; and rsp, -64",
        "xor eax, eax",
        ".irp word, 0, 1, 2, 3, 4, 5, 6, 7",
        "mov [rsp + 512 + 8 * \\word], rax",
        ".endr",
        "mov eax, 0xe7; xor edx, edx; xsave [rsp]",
        "call {call}",
        "mov r11, rax",
        "mov eax, 0xe7; xor edx, edx; xrstor [rsp]",
        "mov rax, r11",
        "lea rsp, [rbp - 56]",
        "pop rdi; pop rsi; pop rdx; pop r10; pop r8; pop r9; popfq",
        "pop rbp; pop rcx",
        "lea rsp, [rsp + 128]",
        "jmp rcx",
        ".cfi_endproc",
        call = sym gate::serve,
    )
}
