//! Call stacks in words, and where the threads of a deadlock wait.

use super::threads::ThreadId;
use super::{Next, Os, Problem};
use contract::report::{self, Waiter};
use kernel::Origin;
use scenario::places::{self, Place, Symbols};
use std::cell::RefCell;

/// The stack frames shown for a thread.
const FRAMES_SHOWN: usize = 4;

/// The examination of a deadlock.
#[derive(Default)]
pub struct Deadlock {
    has_begun: bool,
    stacks: Vec<(ThreadId, Origin)>,
    /// Where each thread waits, once they have shown their stacks.
    waits: Vec<report::Wait>,
}

impl Deadlock {
    #[inline]
    pub(super) fn has_begun(&self) -> bool {
        self.has_begun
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

pub fn shown(place: &Place) -> String {
    format!("{}:{}", portable(&place.file), place.line)
}

pub fn call_chain(lines: &[Place]) -> String {
    lines.iter().take(FRAMES_SHOWN).map(shown).collect::<Vec<_>>().join(", called from ")
}

/// A file from a registry begins with its package, so that a signature is the same on every machine.
pub fn portable(file: &str) -> &str {
    file.split_once("/registry/src/").and_then(|(_, rest)| rest.split_once('/')).map_or(file, |(_, rest)| rest)
}

impl Os {
    /// Where a thread waits.
    pub fn describe_wait(&self, thread: ThreadId, origin: &Origin) -> report::Wait {
        let lines = lines(origin);
        let call_chain = (!lines.is_empty()).then(|| call_chain(&lines));
        report::Wait { waiter: Waiter::Thread(self.threads.name(thread).to_string()), call_chain }
    }

    /// Called when no thread is ready. In a deadlock each runs once more, to show its stack.
    #[inline]
    pub(super) fn examine_deadlock(&mut self) -> Option<ThreadId> {
        if self.deadlock.has_begun {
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
        self.deadlock.has_begun = true;
        self.threads.wake(|_, _| true);
    }

    #[cold]
    pub(super) fn show_stack(&mut self) -> Next {
        self.deadlock.stacks.push((self.threads.current, places::here()));
        Next::Retry
    }

    #[cold]
    fn report_deadlock(&mut self) {
        let mut stacks = std::mem::take(&mut self.deadlock).stacks;
        stacks.sort_by_key(|(thread, _)| thread.index());
        let mut place = None;
        for (thread, origin) in stacks {
            place = place.or(lines(&origin).first().map(shown));
            self.deadlock.waits.push(self.describe_wait(thread, &origin));
        }
        let waits = self.deadlock.waits.iter().map(ToString::to_string).collect();
        self.give_up(Problem::Deadlock { waits, place });
    }
}
