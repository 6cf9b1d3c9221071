//! A real child process, and the orders that its stub takes: make these real system calls, or run these registers.
//!
//! The two sides take turns through two pipes, so each also learns when the other has died. A child that only computes
//! learns it at its next tick.

#![allow(clippy::disallowed_types, reason = "it starts real processes")]
#![allow(clippy::wildcard_imports, reason = "most lines name a constant of Linux")]

use super::affinity::{self, ChildCore};
use super::context::Context;
use crate::abi::remote::{ProcessMemory, RemoteMemory};
use crate::abi::{Errno, PAGE, Registers, TICKS_PER_SECOND};
use crate::backend::region::{self, Content, WRITABLE};
use crate::shortage::{self, NO_MEMORY, Needed};
use libc::*;
use scenario::ChildTime;
use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::mem::offset_of;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The program has all addresses below this.
pub const STUB: usize = 0x6000_0000_0000;
pub const VDSO: usize = STUB + PAGE;
const CONTROL: usize = VDSO + PAGE;
/// Linux has put a stack and its own vDSO somewhere in here.
const UNUSED: std::ops::Range<usize> = STUB + (1 << 20)..0x7fff_ffff_f000;
/// Where the handler is in the stub.
const HANDLER: usize = 0x100;
const WORD: usize = size_of::<usize>();
// From linux/prctl.h, asm/prctl.h, asm/signal.h and asm/hwcap2.h.
const SET_SYSCALL_USER_DISPATCH: usize = 59;
const SA_RESTORER: i32 = 0x0400_0000;
const HWCAP2_FSGSBASE: u64 = 2;
pub const NO_CHILD: &str = "cannot start a child process: use fewer `--jobs`, raise `ulimit -u` and `ulimit -Hn`, \
    or allow `clone` in this container";
const DIED: &str = "a child process of the simulator was killed: see whether the machine has run out of memory";

/// The memory that the simulator shares with a child and its copies, of which only one runs at a time.
#[repr(C)]
struct Control {
    /// These four hold the [`Counters`].
    monotonic: AtomicUsize,
    wall: AtomicUsize,
    readings: AtomicUsize,
    steps: AtomicUsize,
    /// The byte that goes through the pipes.
    token: AtomicUsize,
    /// The address of the registers on the signal stack.
    frame: AtomicUsize,
    thread_pointer: AtomicUsize,
    /// Without calls, the stub runs the program. A result replaces the number of its call.
    count: AtomicUsize,
    calls: [[AtomicUsize; 7]; 16],
    /// What the arguments of those calls point to.
    data: [AtomicUsize; 1024],
    signal_stack: [AtomicUsize; 4096],
}

/// What the stub and the vDSO use without asking the simulator.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Counters {
    /// What the clocks of the vDSO show at its last reading, in nanoseconds, and how many readings are left. That count
    /// may fall below zero.
    pub monotonic: usize,
    pub wall: usize,
    pub readings: usize,
    /// The single steps that the stub lets pass.
    pub steps: usize,
}

/// Real system calls, and what their arguments point to.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Calls {
    registers: Vec<Registers>,
    data: Vec<usize>,
}

impl<R: Into<Vec<Registers>>> From<R> for Calls {
    fn from(registers: R) -> Calls {
        Calls { registers: registers.into(), data: Vec::new() }
    }
}

impl Calls {
    pub fn add(&mut self, call: Registers) {
        self.registers.push(call);
    }

    /// Adds a call that opens a real file. The first one gets the descriptor 2.
    pub fn open(&mut self, path: &Path, flags: i32) {
        let mut bytes = path.as_os_str().as_bytes().to_vec();
        bytes.resize((bytes.len() + 1).next_multiple_of(WORD), 0);
        let words: Vec<usize> = bytes.as_chunks().0.iter().map(|word| usize::from_ne_bytes(*word)).collect();
        let path = self.put(&words);
        self.add(call(SYS_open, [path, flags as usize]));
    }

    /// Stores an argument, and returns its address in the child.
    fn put(&mut self, words: &[usize]) -> usize {
        let start = self.data.len();
        self.data.extend(words);
        CONTROL + offset_of!(Control, data) + start * WORD
    }

    pub fn is_empty(&self) -> bool {
        self.registers.is_empty()
    }

    pub fn bytes(&self) -> usize {
        size_of_val(&*self.registers) + size_of_val(&*self.data)
    }
}

unsafe extern "C" {
    // SAFETY: the assembly below defines it with this length, in a section that nothing writes to.
    safe static STORMPROOF_STUB: [u8; 2 * PAGE];
}

std::arch::global_asm!(
    include_str!("stub.s"),
    IMAGE = sym STORMPROOF_STUB,
    PAGE = const PAGE,
    STUB = const STUB,
    HANDLER = const HANDLER,
    CONTROL = const CONTROL,
    CONTROL_BYTES = const size_of::<Control>(),
    MONOTONIC = const offset_of!(Control, monotonic),
    WALL = const offset_of!(Control, wall),
    READINGS = const offset_of!(Control, readings),
    READING = const crate::linux::READING_NANOS,
    STEPS = const offset_of!(Control, steps),
    TOKEN = const offset_of!(Control, token),
    FRAME = const offset_of!(Control, frame),
    THREAD_POINTER = const offset_of!(Control, thread_pointer),
    COUNT = const offset_of!(Control, count),
    CALLS = const offset_of!(Control, calls),
);

/// The address of a [`Control`] in the simulator.
struct Shared(usize);

impl Shared {
    /// A new one, and the file that a child maps.
    fn new() -> io::Result<(Arc<Shared>, File)> {
        let file = region::memory_file();
        file.set_len(size_of::<Control>() as u64)?;
        let content = Content::File { file: &file, offset: 0, is_shared: true };
        Ok((Arc::new(Shared(region::map_anywhere(size_of::<Control>(), WRITABLE, content)?)), file))
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        // SAFETY: it owns the mapping, and each reference into it has borrowed this value.
        unsafe { region::unmap(self.0, size_of::<Control>()) };
    }
}

/// How to count the pages that a child shares with others.
#[derive(Clone, Copy)]
pub(super) enum Measure {
    /// In full, which is quick.
    Whole,
    /// Divided among those who share them, which walks the page tables.
    Share,
}

pub(super) struct Child {
    id: u32,
    pub memory: ProcessMemory,
    orders: PipeWriter,
    answers: PipeReader,
    shared: Arc<Shared>,
    /// How much of the child's processor time has been counted, in nanoseconds.
    counted: u64,
    core: ChildCore,
}

/// The registers of a real system call.
pub(super) fn call<const N: usize>(number: i64, arguments: [usize; N]) -> Registers {
    let mut registers = [number as usize, 0, 0, 0, 0, 0, 0];
    registers[1..=N].copy_from_slice(&arguments);
    registers
}

/// The path by which a child opens what the simulator has open.
pub(super) fn path_of(open: &impl AsRawFd) -> PathBuf {
    format!("/proc/{}/fd/{}", std::process::id(), open.as_raw_fd()).into()
}

/// Ends the run unless this machine allows all that a child needs.
pub(super) fn check_machine() {
    static CHECKED: OnceLock<()> = OnceLock::new();
    CHECKED.get_or_init(|| try_child().unwrap_or_else(|why| shortage::fail(format!("executables cannot run: {why}"))));
}

fn try_child() -> Result<(), String> {
    let mut limit = rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the limit is a local variable, and the other call takes a number.
    let capabilities = unsafe {
        // Each child takes two descriptors.
        if getrlimit(RLIMIT_NOFILE, &raw mut limit) == 0 {
            limit.rlim_cur = limit.rlim_max;
            setrlimit(RLIMIT_NOFILE, &raw const limit);
        }
        getauxval(AT_HWCAP2)
    };
    if capabilities & HWCAP2_FSGSBASE == 0 {
        return Err("it needs Linux 5.11 or later, and a processor with FSGSBASE".to_owned());
    }
    let child = Child::spawn().inspect_err(shortage::check).map_err(|error| {
        format!(
            "no child process can be set up ({error}); it needs Linux 5.11 or later, /proc and `vm.memfd_noexec` at 0, \
             and a container must allow `clone3`, `close_range` and `prctl`"
        )
    })?;
    let remedy = "the memory of a child process cannot be read: allow `process_vm_readv`, \
        and set `kernel.yama.ptrace_scope` to at most 1";
    if child.memory.read(STUB, &mut [0]) == 1 { Ok(()) } else { Err(remedy.to_owned()) }
}

impl From<Errno> for io::Error {
    fn from(Errno(number): Errno) -> io::Error {
        io::Error::from_raw_os_error(number)
    }
}

impl Child {
    /// A child that has nothing in its memory but the stub.
    pub fn spawn() -> io::Result<Child> {
        // Unlike a `LazyLock`, it can be tried again after a shortage.
        static FILE: OnceLock<File> = OnceLock::new();
        let stub = FILE.get_or_init(|| {
            let mut file = region::memory_file();
            file.write_all(&STORMPROOF_STUB).or_report_shortage(NO_MEMORY);
            file
        });
        let (shared, file) = Shared::new()?;
        let (its_orders, orders) = io::pipe()?;
        let (answers, its_answers) = io::pipe()?;
        let mut command = std::process::Command::new(path_of(stub));
        // In a group of its own it does not get the terminal's Ctrl-C, after which a sweep finishes its runs.
        command.arg0("stormproof-node").env_clear().process_group(0).stdin(its_orders).stdout(its_answers).stderr(file);
        let id = command.spawn()?.id();
        drop(command);
        let mut child = Child {
            id,
            memory: ProcessMemory::of_child(id),
            orders,
            answers,
            shared,
            counted: 0,
            core: ChildCore::default(),
        };
        child.install_handler()?;
        Ok(child)
    }

    fn install_handler(&mut self) -> io::Result<()> {
        let mut calls = Calls::default();
        let stack = [CONTROL + offset_of!(Control, signal_stack), 0, size_of_val(&self.control().signal_stack)];
        let stack = calls.put(&stack);
        let action = calls.put(&[STUB + HANDLER, (SA_SIGINFO | SA_ONSTACK | SA_RESTORER) as usize, 0, usize::MAX]);
        let zeros = calls.put(&[0; 2]);
        calls.add(call(SYS_munmap, [UNUSED.start, UNUSED.len()]));
        calls.add(call(SYS_setrlimit, [RLIMIT_CORE as usize, zeros]));
        calls.add(call(SYS_sigaltstack, [stack]));
        calls.add(call(SYS_rt_sigprocmask, [SIG_SETMASK as usize, zeros, 0, WORD]));
        for signal in [SIGSYS, SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGPROF] {
            calls.add(call(SYS_rt_sigaction, [signal as usize, action, 0, WORD]));
        }
        self.make(&calls)?;
        // From now on the stub is always in its handler, where signals are blocked.
        self.exchange(0);
        Ok(self.trap_calls()?)
    }

    /// Sets up what a copy does not inherit.
    fn trap_calls(&mut self) -> Result<(), Errno> {
        let micros = 1_000_000 / TICKS_PER_SECOND as usize;
        let mut calls = Calls::default();
        let interval = calls.put(&[0, micros, 0, micros]);
        calls.add(call(SYS_close_range, [2, u32::MAX as usize]));
        calls.add(call(SYS_prctl, [SET_SYSCALL_USER_DISPATCH, 1, STUB, PAGE]));
        calls.add(call(SYS_setitimer, [ITIMER_PROF as usize, interval]));
        self.make(&calls).map(drop)
    }

    /// A copy that may run while this child does.
    pub fn detached_copy(&mut self) -> io::Result<Child> {
        let mut copy = self.fork()?;
        let (shared, file) = Shared::new()?;
        let mut open = Calls::default();
        open.open(&path_of(&file), O_RDWR);
        copy.make(&open)?;
        // Only a failure of this call is reported in the old memory, where `make` looks.
        let flags = (MAP_SHARED | MAP_FIXED) as usize;
        copy.make_one(call(SYS_mmap, [CONTROL, size_of::<Control>(), WRITABLE as usize, flags, 2, 0]))?;
        copy.shared = shared;
        copy.make_one(call(SYS_close, [2]))?;
        Ok(copy)
    }

    /// A copy that takes turns with this child. It is the simulator's child too.
    pub fn fork(&mut self) -> io::Result<Child> {
        let (its_orders, orders) = io::pipe()?;
        let (answers, its_answers) = io::pipe()?;
        let mut opens = Calls::default();
        opens.open(&path_of(&its_orders), O_RDONLY);
        opens.open(&path_of(&its_answers), O_WRONLY);
        let forked =
            self.make(&opens).and_then(|_| self.make_one(call(SYS_clone, [(CLONE_PARENT | SIGCHLD) as usize])));
        self.make_one(call(SYS_close_range, [2, 3]))?;
        drop(its_answers);
        let id = forked? as u32;
        let shared = Arc::clone(&self.shared);
        let mut copy = Child {
            id,
            memory: ProcessMemory::of_child(id),
            orders,
            answers,
            shared,
            counted: 0,
            core: ChildCore::default(),
        };
        copy.trap_calls()?;
        Ok(copy)
    }

    fn control(&self) -> &Control {
        // SAFETY: the mapping has this size, and lives as long as `shared`. Atomics are valid whatever the child stores.
        unsafe { &*(self.shared.0 as *const Control) }
    }

    /// Has the child make all these calls. Returns the first error, or else the last result.
    pub fn make(&mut self, calls: &Calls) -> Result<usize, Errno> {
        store(&self.control().data[..calls.data.len()], &calls.data);
        let mut result = Ok(0);
        for batch in calls.registers.chunks(self.control().calls.len()) {
            for (slot, registers) in self.control().calls.iter().zip(batch) {
                store(slot, registers);
            }
            self.exchange(batch.len());
            for slot in &self.control().calls[..batch.len()] {
                let returned = slot[0].load(Relaxed) as isize;
                result = result.and(usize::try_from(returned).or(Err(Errno(returned.wrapping_neg() as i32))));
            }
        }
        result
    }

    /// Like [`Child::make`], for a call of the program. The simulator has checked its own limits, so any other is the machine's.
    pub fn make_for_program(&mut self, calls: &Calls) -> Result<usize, Errno> {
        self.make(calls).inspect_err(|Errno(number)| shortage::check(&io::Error::from_raw_os_error(*number)))
    }

    fn make_one(&mut self, call: Registers) -> Result<usize, Errno> {
        self.make(&[call].into())
    }

    fn exchange(&mut self, calls: usize) {
        self.core.follow_thread(self.id);
        self.control().count.store(calls, Relaxed);
        let answered = self.orders.write_all(&[0]).and_then(|()| self.answers.read_exact(&mut [0]));
        answered.or_report_shortage(DIED);
    }

    /// Runs a thread up to its next signal.
    pub fn run(&mut self, context: &mut Context, counters: &mut Counters) {
        let control = self.control();
        let frame = self.frame(context.address);
        assert_eq!(frame.len(), context.words.len(), "a frame reaches to the end of the stack");
        // SAFETY: the lengths are equal, atomics may be written through a reference, and the child waits for its order.
        unsafe {
            frame.as_ptr().cast::<usize>().cast_mut().copy_from_nonoverlapping(context.words.as_ptr(), frame.len());
        }
        control.frame.store(context.address, Relaxed);
        control.thread_pointer.store(context.thread_pointer, Relaxed);
        control.monotonic.store(counters.monotonic, Relaxed);
        control.wall.store(counters.wall, Relaxed);
        control.readings.store(counters.readings, Relaxed);
        control.steps.store(counters.steps, Relaxed);
        self.exchange(0);
        counters.readings = self.control().readings.load(Relaxed);
        counters.steps = self.control().steps.load(Relaxed);
        self.save(context);
        if context.cause().signal == SIGPROF {
            affinity::count_tick();
        }
    }

    /// Counts the processor time that the child has used since the last call toward the limit of its run.
    pub fn count_time(&mut self) {
        let text = std::fs::read_to_string(format!("/proc/{}/schedstat", self.id)).unwrap_or_default();
        if let Some(Ok(total)) = text.split(' ').next().map(str::parse::<u64>) {
            ChildTime::of_this_thread().add(Duration::from_nanos(total.saturating_sub(self.counted)));
            self.counted = total;
        }
    }

    /// The real memory that it uses, apart from files of this machine.
    #[allow(clippy::disallowed_methods, reason = "it only protects the machine")]
    pub fn resident_bytes(&self, measure: Measure) -> usize {
        let (file, fields): (_, &[_]) = match measure {
            Measure::Whole => ("status", &["RssAnon:", "RssShmem:", "VmPTE:", "VmSwap:"]),
            Measure::Share => ("smaps_rollup", &["Pss_Anon:", "Pss_Shmem:", "SwapPss:"]),
        };
        let text = std::fs::read_to_string(format!("/proc/{}/{file}", self.id)).unwrap_or_default();
        let mut sum = 0;
        for line in text.lines() {
            let mut words = line.split_whitespace();
            if words.next().is_some_and(|field| fields.contains(&field)) {
                sum += words.next().and_then(|kibibytes| kibibytes.parse::<usize>().ok()).unwrap_or(0) << 10;
            }
        }
        sum
    }

    /// The registers of the last signal.
    pub fn context(&self) -> Context {
        let mut context = Context::default();
        self.save(&mut context);
        context
    }

    fn save(&self, context: &mut Context) {
        context.address = self.control().frame.load(Relaxed);
        context.thread_pointer = self.control().thread_pointer.load(Relaxed);
        let frame = self.frame(context.address);
        context.words.resize(frame.len(), 0);
        // SAFETY: the lengths are equal, and the child waits for its order.
        unsafe { context.words.as_mut_ptr().copy_from_nonoverlapping(frame.as_ptr().cast(), frame.len()) };
    }

    fn frame(&self, address: usize) -> &[AtomicUsize] {
        &self.control().signal_stack[(address - CONTROL - offset_of!(Control, signal_stack)) / WORD..]
    }
}

fn store(slots: &[AtomicUsize], words: &[usize]) {
    for (slot, word) in slots.iter().zip(words) {
        slot.store(*word, Relaxed);
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        // A short-lived child ends before its first tick.
        self.count_time();
        // SAFETY: both take numbers. The id is that of our child until we have waited for it.
        unsafe {
            kill(self.id as pid_t, SIGKILL);
            while waitpid(self.id as pid_t, std::ptr::null_mut(), 0) < 0 && *__errno_location() == EINTR {}
        }
    }
}
