//! One key's operations in the order of their invocations and returns, held back until results are known.
//!
//! The search is far cheaper if it knows what an operation will return, so an invocation waits
//! here until its operation has returned or never will. A violation may therefore be found some
//! time after the return that causes it: when the last operation that overlaps it has ended.

use super::backtrack::{self, NEVER, Span};
use super::register::{Action, Request};
use super::search::{Search, Step, Verdict};
use contract::history::Outcome;
use contract::{Observed, Time, Value};
use std::collections::{BTreeMap, VecDeque};

/// The operations on one key.
#[derive(Clone, Debug, Default)]
pub(super) struct Timeline {
    search: Search,
    waiting: VecDeque<Entry>,
    /// Operations whose invocation and return have not both gone to the search yet.
    operations: BTreeMap<u64, Operation>,
    /// Everything that has gone to the search, in case it gives up.
    history: Vec<Span>,
    /// The number of entries that have left `waiting`.
    position: u64,
    /// The operations that have returned since the search gave up, in that order.
    undecided: Vec<Operation>,
}

/// An operation, for the search and for the report.
#[derive(Clone, Debug)]
pub(super) struct Operation {
    pub(super) request: Request,
    pub(super) since: Time,
    pub(super) invoked: u64,
    pub(super) returned: Option<Return>,
    result: Option<Outcome>,
    /// The index in [`Timeline::history`], once the operation has gone to the search.
    span: usize,
}

#[derive(Clone, Debug)]
pub(super) struct Return {
    pub(super) at: Time,
    pub(super) event: u64,
    pub(super) output: Value,
}

#[derive(Clone, Copy, Debug)]
enum Entry {
    Begin(u64),
    End(u64),
}

/// The verdicts of one call to [`Timeline::advance`].
#[derive(Debug, Default)]
pub(super) struct Progress {
    pub(super) explained: u64,
    /// The operation whose return no order explains, and the values that the key may have had before it, if known.
    pub(super) impossible: Option<(Operation, Option<String>)>,
}

impl Timeline {
    pub(super) fn invoke(&mut self, serial: u64, request: Request, seen: &Observed) {
        let operation =
            Operation { request, since: seen.at, invoked: seen.event, returned: None, result: None, span: 0 };
        self.operations.insert(serial, operation);
        self.waiting.push_back(Entry::Begin(serial));
    }

    /// Records that the operation returned.
    pub(super) fn complete(&mut self, serial: u64, output: &Value, seen: &Observed) {
        let Some(operation) = self.operations.get_mut(&serial) else { unreachable!("it was invoked on this key") };
        operation.returned = Some(Return { at: seen.at, event: seen.event, output: output.clone() });
        operation.result = Some(Outcome::Ok);
        self.waiting.push_back(Entry::End(serial));
    }

    /// Records that the operation will never return, and what is known about it.
    pub(super) fn give_up(&mut self, serial: u64, result: Outcome) {
        assert!(result != Outcome::Ok, "what happened has returned");
        let Some(operation) = self.operations.get_mut(&serial) else { unreachable!("it was invoked on this key") };
        operation.result = Some(result);
    }

    /// Ends the history: the results of open operations stay unknown.
    pub(super) fn close(&mut self) {
        for operation in self.operations.values_mut() {
            operation.result.get_or_insert(Outcome::Unknown);
        }
    }

    /// Passes on to the search what is ready for it, up to the first return that no order explains.
    pub(super) fn advance(&mut self, steps_max: u64) -> Progress {
        let mut progress = Progress::default();
        while let Some(&entry) = self.waiting.front() {
            match entry {
                Entry::Begin(serial) => {
                    let known = self.operations.get(&serial).and_then(|operation| operation.result);
                    let Some(result) = known else { break };
                    self.begin(serial, result);
                }
                Entry::End(serial) => {
                    let Some(operation) = self.operations.remove(&serial) else { unreachable!("it began") };
                    self.history[operation.span].end = self.position;
                    match self.search.end(serial, steps_max) {
                        Verdict::Explained => progress.explained += 1,
                        Verdict::Undecided => self.undecided.push(operation),
                        Verdict::Impossible => {
                            progress.impossible = Some((operation, Some(self.search.states())));
                            break;
                        }
                    }
                }
            }
            self.waiting.pop_front();
            self.position += 1;
        }
        progress
    }

    /// The number of returns that are neither explained nor rejected.
    pub(super) fn undecided(&self) -> u64 {
        self.undecided.len() as u64
    }

    /// Decides the returns on which the search gave up, now that the whole history is known.
    pub(super) fn decide_rest(&mut self) -> Progress {
        let decide = |last: &Operation| backtrack::decide(&self.history, self.history[last.span].end);
        let mut progress = Progress::default();
        let Some((last, earlier)) = self.undecided.split_last() else { return progress };
        match decide(last) {
            Verdict::Undecided => return progress,
            Verdict::Explained => progress.explained = self.undecided(),
            Verdict::Impossible => {
                let first = earlier.partition_point(|operation| decide(operation) != Verdict::Impossible);
                progress.explained = first as u64;
                progress.impossible = Some((self.undecided.swap_remove(first), None));
            }
        }
        self.undecided.clear();
        progress
    }

    fn begin(&mut self, serial: u64, result: Outcome) {
        let step = self.step(serial, result);
        if let Some(step) = step {
            self.search.begin(serial, step, result == Outcome::Unknown);
            self.operations.entry(serial).and_modify(|operation| operation.span = self.history.len());
            self.history.push(Span { step, begin: self.position, end: NEVER });
        }
        if result != Outcome::Ok {
            self.operations.remove(&serial);
        }
    }

    /// The effect of the operation; `None` if it makes no difference.
    fn step(&mut self, serial: u64, result: Outcome) -> Option<Step> {
        let operation = &self.operations[&serial];
        let swapped = Value::Flag(true);
        let output = operation.returned.as_ref().map(|returned| &returned.output);
        match (&operation.request.action, output, result) {
            (_, _, Outcome::Failed) | (Action::Read, None, _) => None,
            (Action::Read, Some(value), _) => Some(Step::Sees(self.search.number(value))),
            (Action::Write(value), ..) => Some(Step::Write(self.search.number(value))),
            (Action::Cas { expected, new }, output, _) => {
                let expected = self.search.number(expected);
                let unswapped = output.is_some_and(|output| *output != swapped);
                let new = self.search.number(new);
                Some(if unswapped { Step::Differs(expected) } else { Step::Swap { expected, new } })
            }
        }
    }
}
