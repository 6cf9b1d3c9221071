//! Answers what is not simulated, and reports each answer that may differ from that of Linux.

use super::call::{Gap, Reply, Stop, decline, errno, lack, refuse};
use super::{Os, UNLISTED};
use crate::abi::flags::{self, Missing};
use crate::abi::table::{self, Level};
use crate::abi::{Errno, Registers, names};
use scenario::internal::{Unsimulated, is_strict, report_unsimulated};

const WITHOUT_STRICT: &str = "remove `strict` from [program.ROLE], so that the program gets an error instead";

impl Os {
    /// Checks the flags of a call before it has any effect.
    #[inline]
    pub fn check_flags(&mut self, registers: &Registers) -> Result<(), Errno> {
        if let Some(error) = flags::rejection(registers) {
            return Err(Errno(error));
        } else if self.is_minimal {
            return Ok(());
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
            return lack(libc::ENOSYS, format!("the system call with the number {number}"), UNLISTED);
        };
        let what = format!("the system call `{name}`");
        match self.setup.capabilities.level(number) {
            Level::Ignored => Ok(0),
            // Linux gives this answer too, because no process is privileged.
            Level::Fails(libc::EPERM) => errno(libc::EPERM),
            Level::Privileged if !self.is_minimal => errno(libc::EPERM),
            // glibc tries these in every program, and its fallback has the same effect.
            Level::Fails(_) | Level::Probe if matches!(number, libc::SYS_rseq | libc::SYS_clone3) => {
                errno(libc::ENOSYS)
            }
            Level::Fails(error) => decline(error, what),
            Level::Probe | Level::Optional => decline(libc::ENOSYS, what),
            _ => lack(libc::ENOSYS, what, (self.setup.capabilities.remedy)(name)),
        }
    }

    /// Replaces a gap with the error that the program gets, or with the refusal that ends the run.
    #[inline]
    pub fn answer_gap(&mut self, reply: Reply) -> Reply {
        if let Err(Stop::Gap(gap)) = reply { self.fail_or_refuse(*gap) } else { reply }
    }

    #[cold]
    fn fail_or_refuse(&mut self, Gap { what, error, remedy }: Gap) -> Reply {
        let role = self.setup.role;
        match remedy {
            Some(remedy) if self.is_minimal => refuse(what, remedy),
            Some(_) if self.outside.recorded(|| is_strict(role).into()) != 0 => refuse(what, WITHOUT_STRICT),
            _ => {
                self.note_difference(&what, &names::error(error));
                errno(error)
            }
        }
    }

    /// Fails a call that needs privileges. That is no gap, but the minimal Linux refuses it.
    pub(super) fn deny<T>(&self, what: &str, remedy: &'static str) -> Result<T, Stop> {
        if self.is_minimal { refuse(what, remedy) } else { errno(libc::EPERM) }
    }

    /// Reports something that is accepted without its effect, because no program expects it to fail.
    pub(super) fn note_ignored(&mut self, what: &str) {
        self.note_difference(what, "ignored");
    }

    /// Adds an answer to the verdict, the story and the trace. None of them can change the run.
    #[cold]
    pub(super) fn note_difference(&mut self, what: &str, answer: &str) {
        if self.outside.is_replay() {
            return;
        }
        let difference = Unsimulated::new(self.process().program(), what, answer);
        self.trace_remark(format_args!("not simulated: {what}"));
        // A program may repeat the call for each request, which would crowd out the rest of a story.
        if self.narrated_gaps.insert(difference.summary()) {
            self.outside.narrate(format_args!("not simulated: {}", difference.summary()));
        }
        report_unsimulated(difference);
    }
}
