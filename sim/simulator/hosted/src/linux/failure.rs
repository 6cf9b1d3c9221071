//! How a program ends: by itself, or with a panic, a crash, a refused call, a deadlock or an endless loop.

use super::call::{Refusal, Reply, Stop, Wait};
use super::process::Exit;
use super::threads::ThreadId;
use super::{Next, Os, SPIN_LIMIT};
use crate::abi::syscall::EndCall;
use crate::abi::{HEAP_BYTES, SPIN_SECONDS};
use crate::outside::HISTORY_MAX;
use contract::plan::RoleKind;
use contract::report::{self, ProcessEvent, Waiter};
use kernel::Origin;
use scenario::application::traceback::{cause_shape, error_lines, error_shape};
use scenario::panics::Caught;
use scenario::places::{self, Place, Symbols};
use scenario::{Blame, ErrorExit, Interruption, NodeLog, is_output_shown};
use std::any::Any;
use std::cell::RefCell;

/// This many bytes of the latest output are kept, so that an error's message outlasts its stack trace.
const OUTPUT_KEPT: usize = 4096;
/// A failure quotes this many of those bytes.
const OUTPUT_QUOTED: usize = 300;
/// The failure of a client quotes this many lines, which is enough for most tracebacks.
const LINES_QUOTED: usize = 12;
/// All output of an incarnation. Each write counts as at least a short line.
const OUTPUT_MAX: usize = 128 << 20;
const LINE_BYTES: usize = 64;
/// The stack frames shown for each thread in a deadlock.
const FRAMES_SHOWN: usize = 4;

pub enum End {
    /// The main function has returned `Ok`, or the program has exited with code 0.
    Succeeded,
    /// The program has exited with this error.
    Failed(String),
    /// The run ends, with this as the payload of a panic.
    Unwound(Box<dyn Any + Send>),
}

#[derive(Default)]
pub struct Evidence {
    output: Vec<u8>,
    printed: usize,
    /// Whether the output ends in the middle of a line.
    is_in_line: bool,
    /// Panics that the scenario expects, and that have yet to unwind.
    expected: u32,
    is_deadlocked: bool,
    stacks: Vec<(ThreadId, Origin)>,
    /// Where each thread waits, once they have shown their stacks.
    waits: Vec<report::Wait>,
}

impl Evidence {
    #[inline]
    pub(super) fn is_deadlocked(&self) -> bool {
        self.is_deadlocked
    }

    pub fn take_waits(&mut self) -> Vec<report::Wait> {
        std::mem::take(&mut self.waits)
    }
}

/// The program's own lines in a call stack, innermost first.
pub(super) fn lines(origin: &Origin) -> Vec<Place> {
    thread_local! {
        /// Finding a line takes long, and a sweep may meet the same failure thousands of times.
        static SYMBOLS: RefCell<Symbols> = RefCell::default();
    }
    // A process that `explain` traces meets thousands of failures, and nobody reads them.
    if scenario::program::is_twin() { Vec::new() } else { SYMBOLS.with_borrow_mut(|symbols| symbols.of(origin)) }
}

fn shown(place: &Place) -> String {
    format!("{}:{}", portable(&place.file), place.line)
}

pub(super) fn call_chain(lines: &[Place]) -> String {
    lines.iter().take(FRAMES_SHOWN).map(shown).collect::<Vec<_>>().join(", called from ")
}

/// A file from a registry begins with its package, so that a signature is the same on every machine.
fn portable(file: &str) -> &str {
    file.split_once("/registry/src/").and_then(|(_, rest)| rest.split_once('/')).map_or(file, |(_, rest)| rest)
}

fn caller() -> Option<String> {
    lines(&places::here()).first().map(shown)
}

impl Os {
    pub(super) fn fail(&mut self, blame: Blame, caught: Caught) {
        self.end = Some(End::Unwound(Interruption::Failed(blame).payload(caught)));
    }

    /// Blames the program, at its innermost line.
    pub fn fail_here(&mut self, message: String) {
        self.fail_as(Blame::Program, message);
    }

    /// Fails at the innermost line of the program itself.
    pub fn fail_as(&mut self, blame: Blame, message: String) {
        let place = caller().unwrap_or_else(|| {
            if self.setup.capabilities.has_loader {
                self.process().command.path.clone()
            } else {
                format!("a library in {}", self.threads.name(self.threads.current))
            }
        });
        self.fail(blame, Caught::new(message, place));
    }

    /// Blames a limit. It names no line, because real time has decided where the thread was stopped.
    pub fn fail_in_program(&mut self, message: String) {
        self.fail(Blame::Limit, Caught::new(message, self.setup.command().path));
    }

    #[cold]
    pub fn refuse(&mut self, Refusal { what, remedy, blame }: &Refusal) -> Next {
        self.fail_as(*blame, format!("{what} is not simulated: {remedy}"));
        Next::Retry
    }

    pub(super) fn end_call(&mut self, operation: EndCall<'_>) -> Reply {
        match operation {
            EndCall::ExitThread
                if self.setup.capabilities.has_processes && self.threads.of(self.process().id).count() == 1 =>
            {
                self.exit(Exit::Code(0));
            }
            EndCall::ExitThread => self.threads.end(self.threads.current),
            EndCall::Exit { code } if self.setup.capabilities.has_loader => self.exit(Exit::Code(code & 0xff)),
            EndCall::Exit { code } => self.exit(Exit::Code(code)),
            EndCall::Fail { error } => self.end_with_error(error.to_string_lossy()?),
            EndCall::Panic { message, .. } if self.outside.expects_panic(&message.to_string_lossy()?) => {
                self.failure.expected += 1;
                return Ok(0);
            }
            EndCall::Panic { message, place } => {
                let place = place.to_string_lossy()?;
                let file = place.rsplit_once(':').map_or("", |(file, _)| file);
                let caller = if places::is_own(file.as_ref()) { None } else { caller() };
                self.fail(
                    Blame::Program,
                    Caught { caller, ..Caught::new(message.to_string_lossy()?, portable(&place).to_owned()) },
                );
            }
            EndCall::Unwind if self.failure.expected > 0 => {
                self.failure.expected -= 1;
                return Ok(0);
            }
            EndCall::Unwind => self.fail_here(self.with_last_output("a panic went to the program's own hook")),
            EndCall::Abort => self.abort(),
            EndCall::Refuse { stub } => return self.refuse_function(stub),
            EndCall::Crash { signal, is_overflow, is_null } => self.crash_by(signal, is_overflow, is_null),
            EndCall::Spin => self.fail_as(
                Blame::Limit,
                format!(
                    "a thread computed for {SPIN_SECONDS} s without a system call, and no other could run meanwhile: \
                 end the loop, or call `hint::spin_loop` in it\n{SPIN_LIMIT}"
                ),
            ),
        }
        Err(Stop::Wait { on: Wait::Time, until: None })
    }

    pub(super) fn abort(&mut self) {
        // PostgreSQL, for one, aborts on purpose if it cannot write its log, and then recovers.
        if self.setup.capabilities.delivers_faults && self.is_troubled_server() {
            return self.exit(Exit::Signal(libc::SIGABRT));
        }
        let mut message = self.with_last_output(&self.with_error("the program aborted"));
        let mut blame = Blame::Program;
        // Rust's standard library prints this before it aborts for lack of memory.
        if message.contains("memory allocation of") {
            blame = Blame::Limit;
            message += &format!("\na process may use {} GiB of heap, and as much in mappings", HEAP_BYTES >> 30);
        }
        self.die(blame, libc::SIGABRT, message);
    }

    /// Ends a run before the recording of this process fills the simulator's memory.
    #[cold]
    pub(super) fn exceed_history(&mut self) {
        let limit = HISTORY_MAX >> 30;
        self.fail_as(
            Blame::Limit,
            format!("a process has transferred, read and reported more than {limit} GiB: give it less work"),
        );
    }

    pub fn crash_by(&mut self, signal: i32, is_overflow: bool, is_null: bool) {
        let cause = match signal {
            _ if is_overflow => "a stack overflow",
            libc::SIGSEGV if is_null => "a segmentation fault at a null pointer",
            libc::SIGSEGV => "a segmentation fault",
            libc::SIGBUS => "a bus error",
            libc::SIGFPE => "an arithmetic error, such as a division by zero",
            _ => "an illegal instruction",
        };
        self.crash(signal, cause);
    }

    /// Fails the run, unless the scenario expects this death and the back end can end a single process.
    fn die(&mut self, blame: Blame, signal: i32, message: String) {
        if self.setup.capabilities.delivers_faults && self.outside.expects_panic(&message) {
            return self.exit(Exit::Signal(signal));
        }
        self.fail_as(blame, message);
    }

    /// Where a thread waits.
    pub fn describe_wait(&self, thread: ThreadId, origin: &Origin) -> report::Wait {
        let lines = lines(origin);
        let call_chain = (!lines.is_empty()).then(|| call_chain(&lines));
        report::Wait { waiter: Waiter::Thread(self.threads.name(thread).to_string()), call_chain }
    }

    pub(super) fn crash(&mut self, signal: i32, cause: &str) {
        let thread = self.threads.name(self.threads.current);
        let stack = lines(&places::here());
        let stack = if stack.is_empty() { "a library".to_owned() } else { call_chain(&stack) };
        self.die(
            Blame::Program,
            signal,
            self.with_last_output(&format!("the program crashed with {cause}\n{thread} was in {stack}")),
        );
    }

    /// Ends the node with an error that has no exit code.
    pub fn end_with_error(&mut self, error: String) {
        self.report_exit("error", &error);
        self.end = Some(End::Failed(error));
    }

    /// Ends the node because its main process has failed.
    pub(super) fn end_with_status(&mut self, exit: Exit) {
        let status = exit.to_string();
        self.report_exit(&status, &String::from_utf8_lossy(&self.failure.output));
        self.end = Some(End::Failed(match exit {
            Exit::Code(_) if self.setup.kind == RoleKind::Workload && self.setup.capabilities.has_loader => {
                self.with_last_lines(&self.with_error(&status))
            }
            Exit::Code(_) => self.with_last_output(&status),
            Exit::Signal(_) => status,
        }));
    }

    /// Adds the program's own error to the first line of a failure, so that different errors have different signatures.
    fn with_error(&self, what: &str) -> String {
        let shape =
            error_shape(&String::from_utf8_lossy(&self.failure.output)).filter(|_| self.setup.capabilities.has_loader);
        shape.map_or_else(|| what.to_owned(), |shape| format!("{what}: {shape}"))
    }

    fn with_last_lines(&self, what: &str) -> String {
        let output = String::from_utf8_lossy(&self.failure.output);
        let lines = Vec::from_iter(output.trim_end().lines());
        let quoted = lines[lines.len().saturating_sub(LINES_QUOTED)..].iter();
        quoted.fold(what.to_owned(), |text, line| {
            format!("{text}\n  | {:.OUTPUT_QUOTED$}", line.replace(char::is_control, " "))
        })
    }

    pub(super) fn end_output_line(&mut self) {
        if self.failure.output.last().is_some_and(|last| *last != b'\n') {
            self.print(b"\n");
        }
    }

    /// Reports an error exit, unless the program was asked to stop. That of a client fails the run, and is not listed.
    fn report_exit(&self, status: &str, output: &str) {
        if self.is_terminating() {
            return;
        }
        let reasons = error_lines(output);
        NodeLog::update(self.setup.me, |log| log.fail(status, reasons.clone(), cause_shape(&reasons)));
        if self.setup.kind == RoleKind::System {
            ErrorExit::report(self.setup.role, status, reasons);
        }
    }

    /// Nothing restarts a server that exits with 0, which is right for a migration and a surprise for a worker.
    pub(super) fn report_clean_exit(&self) {
        if self.setup.kind == RoleKind::System && self.setup.capabilities.has_loader && !self.is_terminating() {
            NodeLog::update(self.setup.me, |log| log.note_clean_exit(&self.setup.name));
        }
    }

    pub(super) fn with_last_output(&self, what: &str) -> String {
        let output = &self.failure.output;
        match String::from_utf8_lossy(&output[output.len().saturating_sub(OUTPUT_QUOTED)..]).trim() {
            "" => what.to_owned(),
            output => format!("{what}\nits last output: {}", output.escape_debug()),
        }
    }

    /// Takes what the program writes to its standard output and error.
    pub(super) fn print(&mut self, bytes: &[u8]) {
        self.failure.printed += bytes.len().max(LINE_BYTES);
        if self.failure.printed > OUTPUT_MAX && self.outside.is_simulated {
            let (size, writes) = (OUTPUT_MAX >> 20, OUTPUT_MAX / LINE_BYTES);
            return self.fail_as(
                Blame::Limit,
                format!("a process has printed more than {size} MiB or {writes} times: let it log less"),
            );
        }
        self.outside.narrate_event(&|| ProcessEvent::Output(bytes.to_vec()));
        let Evidence { output, is_in_line, .. } = &mut self.failure;
        output.extend(&bytes[bytes.len().saturating_sub(OUTPUT_KEPT)..]);
        output.drain(..output.len().saturating_sub(OUTPUT_KEPT));
        if self.outside.is_replay() {
            return;
        }
        let now = self.outside.true_time();
        NodeLog::update(self.setup.me, |log| log.print(now, bytes));
        if !is_output_shown() {
            return;
        }
        for part in String::from_utf8_lossy(bytes).split_inclusive('\n') {
            if !std::mem::replace(is_in_line, !part.ends_with('\n')) {
                eprint!("{now} {} | ", self.setup.name);
            }
            eprint!("{part}");
        }
    }

    /// Called when no thread is ready. In a deadlock each runs once more, to show its stack.
    #[inline]
    pub(super) fn examine_deadlock(&mut self) -> Option<ThreadId> {
        if self.failure.is_deadlocked {
            self.report_deadlock();
        } else if self.threads.is_deadlocked() && !self.expects_signal() {
            self.ask_for_stacks();
            return self.threads.next(&mut self.outside.random);
        }
        None
    }

    /// Lets each thread run up to its next call, where it shows its stack. Then the program ends.
    #[cold]
    pub fn ask_for_stacks(&mut self) {
        self.failure.is_deadlocked = true;
        self.threads.wake(|_, _| true);
    }

    #[cold]
    pub(super) fn show_stack(&mut self) -> Next {
        self.failure.stacks.push((self.threads.current, places::here()));
        Next::Retry
    }

    #[cold]
    fn report_deadlock(&mut self) {
        let mut stacks = std::mem::take(&mut self.failure).stacks;
        stacks.sort_by_key(|(thread, _)| thread.index());
        let mut place = None;
        for (thread, origin) in stacks {
            place = place.or(lines(&origin).first().map(shown));
            self.failure.waits.push(self.describe_wait(thread, &origin));
        }
        let waits: Vec<String> = self.failure.waits.iter().map(ToString::to_string).collect();
        let message = format!("deadlock: every thread waits for another one\n{}", waits.join("\n"));
        self.fail(Blame::Program, Caught::new(message, place.unwrap_or_else(|| "a library".to_owned())));
    }
}
