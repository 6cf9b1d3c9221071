//! Answers what is not simulated, and reports each answer that may differ from that of Linux.

use super::call::{Gap, Reply, Stop, decline, errno, lack, refuse};
use super::{Observation, Os};
use crate::abi::flags::{self, Missing};
use crate::abi::table::{self, Level};
use crate::abi::{Errno, Registers, names};

const WITHOUT_STRICT: &str = "remove `strict` from [program.ROLE], so that the program gets an error instead";
const AS_EXECUTABLE: &str = "run the program as an executable, with `Sim::executable` or a `path` in [program.ROLE]";

impl Os {
    /// Checks the flags of a call before it has any effect.
    #[inline]
    pub fn check_flags(&mut self, registers: &Registers) -> Result<(), Errno> {
        if let Some(error) = flags::rejection(registers) {
            return Err(Errno(error));
        }
        match flags::missing(registers) {
            Some(Missing { what, error: Some(error) }) => {
                self.note_difference(&what, &names::error(error));
                return Err(Errno(error));
            }
            Some(Missing { what, error: None }) => self.note_ignored(&what),
            None => {}
        }
        Ok(())
    }

    /// Answers a call whose arguments do not matter.
    pub(super) fn answer_by_level(&self, number: i64) -> Reply {
        let Some(name) = table::name(number) else {
            return lack(libc::ENOSYS, format!("the system call with the number {number}"));
        };
        let what = format!("the system call `{name}`");
        match table::level(number) {
            Level::Ignored => Ok(0),
            // Linux gives this answer too, because no process is privileged.
            Level::Fails(libc::EPERM) => errno(libc::EPERM),
            // glibc tries these in every program, and its fallback has the same effect.
            Level::Fails(_) if matches!(number, libc::SYS_rseq | libc::SYS_clone3) => errno(libc::ENOSYS),
            Level::Fails(error) => decline(error, what),
            // Only a function gets here. The real C library in its copy would misread an error of `brk`.
            Level::NeedsProcesses => refuse(what, AS_EXECUTABLE),
            _ => lack(libc::ENOSYS, what),
        }
    }

    /// Replaces a gap with the error that the program gets, or with the refusal that ends the run.
    #[inline]
    pub fn answer_gap(&mut self, reply: Reply) -> Reply {
        if let Err(Stop::Gap(gap)) = reply { self.fail_or_refuse(*gap) } else { reply }
    }

    #[cold]
    fn fail_or_refuse(&mut self, Gap { what, error, has_fallback }: Gap) -> Reply {
        if !has_fallback && self.outside.is_strict(self.setup.role) {
            return refuse(what, WITHOUT_STRICT);
        }
        self.note_difference(&what, &names::error(error));
        errno(error)
    }

    /// Ends the run, because a Rust function has called the C function with this stub, which our library lacks.
    #[cold]
    pub(super) fn refuse_function(&self, stub: usize) -> Reply {
        match self.diagnostics.stub_name(stub) {
            Some(name) => refuse(format!("the function `{name}`"), remedy(name)),
            None => refuse("a function of a shared library", AS_EXECUTABLE),
        }
    }

    /// Reports something that is accepted without its effect, because no program expects it to fail.
    pub(super) fn note_ignored(&mut self, what: &str) {
        self.note_difference(what, "ignored");
    }

    /// Reports an answer, which cannot change the run.
    #[cold]
    pub(super) fn note_difference(&mut self, what: &str, answer: &str) {
        if self.outside.is_replay() {
            return;
        }
        self.trace_remark(format_args!("not simulated: {what}"));
        let [program, what, answer] = [self.process().program(), what, answer].map(str::to_owned);
        self.observe(Observation::Gap { program, what, answer });
    }
}

/// The usual remedy for a missing C function is the real C library. That cannot supply a missing system call.
fn remedy(name: &str) -> &'static str {
    let is = |words: &[&str]| words.iter().any(|word| name.contains(word));
    if is(&["fanotify"]) {
        "use inotify"
    } else if is(&["timer_"]) {
        "use a `timerfd`, or a thread that sleeps"
    } else if is(&["io_uring", "aio_"]) {
        "choose the library's backend with epoll or ordinary files"
    } else if is(&["SSL_", "OPENSSL_", "EVP_", "CRYPTO_", "dlopen"]) || name.starts_with("_Z") {
        "run the program as an executable, or link this shared library statically, often with a feature `vendored`"
    } else if table::numbers().any(|it| table::level(it) == Level::Missing && table::name(it) == Some(name)) {
        "leave it out of the simulated program, behind a parameter or a feature"
    } else {
        AS_EXECUTABLE
    }
}
