//! The child's side, and the parent's control over it. The child's memory is accessed as a file, without unsafe code.

#![allow(clippy::disallowed_types, reason = "a child's memory is a file of the real machine")]

use super::broken;
use nix::sys::ptrace;
use nix::sys::signal::{SigEvent, SigevNotify, Signal, raise};
use nix::sys::timer::{Expiration, Timer, TimerSetTimeFlags};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::time::ClockId;
use nix::unistd::{Pid, alarm, gettid};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

/// Signals that the child has reached a moment, whose name is on its standard output.
const MOMENT: Signal = Signal::SIGUSR1;
/// Signals that the child has carried out its order, and that the answer is on its standard output.
const ANSWER: Signal = Signal::SIGUSR2;
/// Signals that the child has mapped a copy of its program, whose address is on its standard output.
const COPY: Signal = Signal::SIGURG;
/// The parent kills a child that gets one of these, so that it leaves no core file.
const FATAL: [Signal; 6] =
    [Signal::SIGABRT, Signal::SIGALRM, Signal::SIGBUS, Signal::SIGFPE, Signal::SIGILL, Signal::SIGSEGV];
/// Begins a message. A test program also writes lines of its own.
const PREFIX: char = '\u{1}';
/// The message that a child writes if it may not be traced.
const REFUSED: &str = "\u{2}";
/// A child that takes longer for one order is killed, even if it uses no processor time.
const ORDER_SECONDS_MAX: u32 = 60;
/// The processor time that a child gets beyond its [`limit`], to relocate a new copy and fault its pages in.
const COPY_TIME: Duration = Duration::from_millis(25);
const PAGE: usize = 4096;
/// `hlt`. A copy has it in place of the instructions that the child itself intercepts.
const OWN_TRAP: u8 = 0xf4;

thread_local! {
    static TIMER: RefCell<Option<Timer>> = const { RefCell::new(None) };
}

/// Makes this process a child that can be traced: passes each order of the parent to `carry_out`, whose answer must be one
/// line. Standard input and output belong to the parent from now on. Only the thread that calls this is traced.
pub fn serve(carry_out: &mut dyn FnMut(&str) -> String) -> io::Result<()> {
    let expired = SigEvent::new(SigevNotify::SigevSignal { signal: Signal::SIGALRM, si_value: 0 });
    TIMER.set(Some(Timer::new(ClockId::CLOCK_THREAD_CPUTIME_ID, expired)?));
    // First the tracing: the parent cannot wait for a thread that it does not trace yet.
    ptrace::traceme().inspect_err(|_| _ = write_message(REFUSED))?;
    write_message(&gettid().to_string())?;
    raise(Signal::SIGSTOP)?;
    for order in io::stdin().lines() {
        alarm::set(ORDER_SECONDS_MAX);
        let answer = carry_out(&order?);
        limit(Duration::ZERO);
        alarm::cancel();
        write_message(&answer)?;
        raise(ANSWER)?;
    }
    Ok(())
}

/// Reports that the child has reached a moment. The name must be one line.
pub fn moment(name: &str) {
    if write_message(name).is_ok() {
        let _ = raise(MOMENT);
    }
}

/// Reports that the child has mapped its program again at `base`. Until it leaves, breakpoints and forced
/// conditions apply to that copy too. Does nothing unless this thread is traced.
pub fn copied(base: usize) {
    let Some(left) = TIMER.with_borrow(|timer| timer.as_ref().map(Timer::get)) else { return };
    if let Ok(Some(Expiration::OneShot(left))) = left {
        limit(Duration::from(left) + COPY_TIME);
    }
    if write_message(&base.to_string()).is_ok() {
        let _ = raise(COPY);
    }
}

/// Kills the child if it uses this much more processor time before it answers or calls this again. Zero lifts the limit.
pub fn limit(time: Duration) {
    let set = |timer: &mut Timer| timer.set(Expiration::OneShot(time.into()), TimerSetTimeFlags::empty());
    // If that fails, the limit on the whole order remains.
    let _ = TIMER.with_borrow_mut(|timer| timer.as_mut().map(set));
}

/// How long this thread has run on a processor.
pub fn processor_time() -> Duration {
    ClockId::CLOCK_THREAD_CPUTIME_ID.now().map_or(Duration::ZERO, Duration::from)
}

fn write_message(name: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "{PREFIX}{name}")?;
    out.flush()
}

/// The next message that the child has written.
fn read_message(messages: &mut impl BufRead) -> io::Result<String> {
    let mut line = String::new();
    while messages.read_line(&mut line)? > 0 {
        if let Some((_, name)) = line.trim_end().split_once(PREFIX) {
            let remedy = "this machine forbids `ptrace`: start outside of a debugger, or give the container SYS_PTRACE";
            return if name == REFUSED { Err(broken(remedy)) } else { Ok(name.to_owned()) };
        }
        line.clear();
    }
    Err(broken("the child process ended before it could be traced"))
}

/// Why a child has stopped.
pub(super) enum Stop {
    /// A breakpoint, at this address of the program.
    Breakpoint(u64),
    /// A moment.
    Moment(String),
    /// The answer to its order.
    Answer(String),
}

/// A child process and its traced thread. Dropping this kills the child, unless it has ended.
struct Running {
    child: Child,
    thread: Pid,
    ended: bool,
}

impl Running {
    fn wait(&mut self) -> io::Result<WaitStatus> {
        let status = waitpid(self.thread, Some(WaitPidFlag::__WALL))?;
        self.ended = matches!(status, WaitStatus::Exited(..) | WaitStatus::Signaled(..));
        Ok(status)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let is_first = self.thread == pid(&self.child);
        if self.ended && is_first {
            // This was the end of the child, whose PID may belong to another process by now.
            return;
        }
        let _ = self.child.kill();
        // The child ends only after the end of its traced thread was waited for.
        while !self.ended && self.wait().is_ok() {}
        if !is_first {
            let _ = self.child.wait();
        }
    }
}

fn pid(child: &Child) -> Pid {
    Pid::from_raw(child.id().cast_signed())
}

/// Writes `new` where the program itself has `old`, but keeps the copy's own traps.
fn write_copy(memory: &File, at: u64, old: &[u8], new: &[u8]) -> io::Result<()> {
    let mut found = vec![0; new.len()];
    memory.read_exact_at(&mut found, at)?;
    if found == new {
        return Ok(());
    } else if found == old {
        return memory.write_all_at(new, at);
    }
    for nth in 0..new.len() {
        if found[nth] != OWN_TRAP || old[nth] == OWN_TRAP {
            found[nth] = new[nth];
        }
    }
    memory.write_all_at(&found, at)
}

/// A child that is being traced.
pub(super) struct Tracee {
    process: Running,
    memory: File,
    orders: ChildStdin,
    messages: BufReader<ChildStdout>,
    /// The offset between addresses in the program's file and in the child's memory.
    base: u64,
    /// The same for each copy of the program. All have the same code at all times.
    copies: BTreeSet<u64>,
    /// The pages of the program that have been written to, by number. A new copy gets them.
    changed: BTreeSet<u64>,
}

impl Tracee {
    /// Starts a child, which stops at its beginning. `code` is an address of the program's code.
    pub(super) fn start(command: &mut Command, code: u64) -> io::Result<Tracee> {
        let program = Path::new(command.get_program()).canonicalize()?;
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let pid = pid(&child);
        let pipes = child.stdin.take().zip(child.stdout.take());
        let mut process = Running { child, thread: pid, ended: false };
        let (orders, out) = pipes.ok_or_else(|| broken("the child has no pipes"))?;
        let mut messages = BufReader::new(out);
        process.thread = Pid::from_raw(read_message(&mut messages)?.parse().map_err(broken)?);
        let stopped = process.wait()?;
        if !matches!(stopped, WaitStatus::Stopped(_, Signal::SIGSTOP)) {
            return Err(broken(format!("the child process did not stop for tracing: {stopped:?}")));
        }
        let memory = OpenOptions::new().read(true).write(true).open(format!("/proc/{pid}/mem"))?;
        let maps = std::fs::read_to_string(format!("/proc/{pid}/maps"))?;
        let first = maps.lines().find(|line| line.ends_with(&*program.to_string_lossy()));
        let start = first.and_then(|line| u64::from_str_radix(line.split('-').next()?, 16).ok());
        let start = start.ok_or_else(|| broken("the program is not in the child's memory"))?;
        // A program that is not relocatable has the same addresses in its file and in memory.
        let base = if code >= start { 0 } else { start };
        Ok(Tracee { process, memory, orders, messages, base, copies: BTreeSet::new(), changed: BTreeSet::new() })
    }

    /// Gives the child its next order. It must be one line.
    pub(super) fn order(&mut self, order: &str) -> io::Result<()> {
        self.orders.write_all(format!("{order}\n").as_bytes())
    }

    pub(super) fn read(&self, at: u64, into: &mut [u8]) -> io::Result<()> {
        self.memory.read_exact_at(into, self.base + at)
    }

    /// Changes the code of the program and of its copies.
    pub(super) fn write(&mut self, at: u64, bytes: &[u8]) -> io::Result<()> {
        self.changed.extend(at / PAGE as u64..(at + bytes.len() as u64).div_ceil(PAGE as u64));
        let mut old = vec![0; bytes.len()];
        self.read(at, &mut old)?;
        // A copy that cannot be written has left its address.
        self.copies.retain(|base| write_copy(&self.memory, base + at, &old, bytes).is_ok());
        self.memory.write_all_at(bytes, self.base + at)
    }

    /// The same for much code of which little changes. Each page that is written costs memory in every copy.
    pub(super) fn replace(&mut self, at: u64, code: &[u8]) -> io::Result<()> {
        let mut old = vec![0; code.len()];
        self.read(at, &mut old)?;
        let parts = (at..).step_by(PAGE).zip(code.chunks(PAGE).zip(old.chunks(PAGE)));
        for (at, (new, old)) in parts {
            if new != old {
                self.write(at, new)?;
            }
        }
        Ok(())
    }

    fn bases(&self) -> impl Iterator<Item = u64> {
        self.copies.iter().copied().chain([self.base])
    }

    /// Gives a new copy the code that the others have.
    fn adopt(&mut self) -> io::Result<()> {
        let base: u64 = read_message(&mut self.messages)?.parse().map_err(broken)?;
        let mut page = [0; PAGE];
        for at in self.changed.iter().map(|number| number * PAGE as u64) {
            self.read(at, &mut page)?;
            write_copy(&self.memory, base + at, &page, &page)?;
        }
        self.copies.insert(base);
        Ok(())
    }

    /// Lets the child run to its next stop. Its end is an error.
    pub(super) fn resume(&mut self) -> io::Result<Stop> {
        let mut signal = None;
        loop {
            ptrace::cont(self.process.thread, signal.take())?;
            match self.process.wait()? {
                // A child with copies handles its own faults and single steps.
                WaitStatus::Stopped(_, own @ (Signal::SIGSEGV | Signal::SIGTRAP)) if self.is_own(own)? => {
                    signal = Some(own);
                }
                // The child has stopped after the breakpoint instruction, which is one byte long.
                WaitStatus::Stopped(_, Signal::SIGTRAP) => {
                    let at = ptrace::getregs(self.process.thread)?.rip.wrapping_sub(1);
                    let offset = self.bases().filter_map(|base| at.checked_sub(base)).min();
                    return offset
                        .map(Stop::Breakpoint)
                        .ok_or_else(|| broken("the child stopped outside of the program"));
                }
                WaitStatus::Stopped(_, COPY) => self.adopt()?,
                WaitStatus::Stopped(_, MOMENT) => return Ok(Stop::Moment(read_message(&mut self.messages)?)),
                WaitStatus::Stopped(_, ANSWER) => return Ok(Stop::Answer(read_message(&mut self.messages)?)),
                WaitStatus::Stopped(_, other) if !FATAL.contains(&other) => signal = Some(other),
                end => return Err(broken(format!("the traced process has ended: {end:?}"))),
            }
        }
    }

    fn is_own(&self, signal: Signal) -> io::Result<bool> {
        if self.copies.is_empty() {
            return Ok(false);
        }
        // The child raises a fault again if it cannot handle it, and then the code is negative.
        let code = ptrace::getsiginfo(self.process.thread)?.si_code;
        Ok(if signal == Signal::SIGTRAP { code == nix::libc::TRAP_TRACE } else { code > 0 })
    }

    /// The processor's flags.
    pub(super) fn flags(&self) -> io::Result<u64> {
        Ok(ptrace::getregs(self.process.thread)?.eflags)
    }

    /// Makes the child continue at the breakpoint that has stopped it.
    pub(super) fn step_back(&self) -> io::Result<()> {
        let mut registers = ptrace::getregs(self.process.thread)?;
        registers.rip -= 1;
        Ok(ptrace::setregs(self.process.thread, registers)?)
    }
}
