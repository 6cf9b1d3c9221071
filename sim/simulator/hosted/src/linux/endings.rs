//! How a program ends: by itself, or with a panic, a crash, a refused call or an endless loop.

use super::call::{Refusal, Reply, Stop, Wait};
use super::process::{Exit, State};
use super::{IoError, Next, Observation, Os, Problem, SPIN_LIMIT};
use crate::abi::SPIN_SECONDS;
use crate::abi::syscall::EndCall;
use crate::outside::HISTORY_MAX;
use std::any::Any;

pub enum End {
    /// The main function has returned `Ok`, or the program has exited with code 0.
    Succeeded,
    /// The program has exited with this error.
    Failed(contract::Halt),
    /// The run ends, with this as the payload of a panic.
    Unwound(Box<dyn Any + Send>),
}

impl Os {
    #[cold]
    pub fn refuse(&mut self, Refusal { what, remedy, is_limit }: &Refusal) -> Next {
        let text = format!("{what} is not simulated: {remedy}");
        self.give_up(if *is_limit { Problem::Limit(text) } else { Problem::Unsupported(text) });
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
            EndCall::Fail { error } => self.give_up(Problem::MainFailed(error.to_string_lossy()?)),
            EndCall::Panic { message, place } => {
                self.give_up(Problem::Panic { message: message.to_string_lossy()?, place: place.to_string_lossy()? });
            }
            EndCall::Unwind => self.give_up(Problem::Unwinding),
            EndCall::Abort { is_out_of_memory } => {
                if is_out_of_memory {
                    self.observe(Observation::Error(IoError::OutOfMemory));
                }
                self.abort();
            }
            EndCall::Refuse { stub } => return self.refuse_function(stub),
            EndCall::Crash { signal, is_overflow, is_null } => self.crash_by(signal, is_overflow, is_null),
            EndCall::Spin => self.give_up(Problem::Limit(format!(
                "a thread computed for {SPIN_SECONDS} s without a system call, and no other could run meanwhile: \
                 end the loop, or call `hint::spin_loop` in it\n{SPIN_LIMIT}"
            ))),
        }
        match operation {
            EndCall::Panic { .. } | EndCall::Unwind if self.end.is_none() => Ok(0),
            _ => Err(Stop::Wait { on: Wait::Time, until: None }),
        }
    }

    pub(super) fn abort(&mut self) {
        self.give_up(Problem::Abort { process: self.process().id });
    }

    /// Ends a run before the recording of this process fills the simulator's memory.
    #[cold]
    pub(super) fn exceed_history(&mut self) {
        let limit = HISTORY_MAX >> 30;
        self.give_up(Problem::Limit(format!(
            "a process has transferred, read and reported more than {limit} GiB: give it less work"
        )));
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

    pub(super) fn crash(&mut self, signal: i32, cause: &str) {
        self.give_up(Problem::Crash { process: self.process().id, signal, cause: cause.to_owned() });
    }

    /// Ends what the node's program has left. The observer may still start other processes afterwards.
    pub(super) fn end_all_threads(&mut self) {
        self.observe(Observation::Ended);
        if !self.setup.has_later_commands() {
            return self.threads.end_all();
        }
        for thread in Vec::from_iter(self.threads.living()) {
            self.threads.end(thread);
        }
        let last = self.process().id;
        for process in self.processes.iter_mut().filter(|process| process.id != last) {
            process.state = State::Reaped;
        }
    }
}
