//! One order to a child, with its answer.

use super::child::{Calls, Child, Counters};
use super::context::{Change, Context};
use super::stepping::{self, Event, TimeSlice};
use crate::abi::Errno;
use crate::abi::remote::RemoteMemory;
use crate::linux::busy_wait::BusyWaits;
use libc::{REG_RIP, REG_RSP};
use std::sync::Arc;

pub(super) enum Step {
    Calls {
        calls: Calls,
        result: Result<usize, Errno>,
    },
    /// `count` of the bytes were stored.
    Write {
        to: usize,
        bytes: Arc<[u8]>,
        count: usize,
    },
    Run {
        start: Start,
        stop: Stop,
    },
}

/// How a thread was started.
pub(super) struct Start {
    /// Relative to the registers at the previous stop.
    context: Change,
    counters: Counters,
    is_counting: bool,
}

/// How it stopped.
pub(super) struct Stop {
    event: Event,
    /// Relative to the registers at its start.
    context: Change,
    counters: Counters,
    ticks: u32,
}

impl Step {
    pub fn result_of_calls(&self, asked: &Calls) -> Option<Result<usize, Errno>> {
        match self {
            Step::Calls { calls, result } if calls == asked => Some(*result),
            _ => None,
        }
    }

    pub fn result_of_write(&self, address: usize, asked: &[u8]) -> Option<usize> {
        match self {
            Step::Write { to, bytes, count } if *to == address && **bytes == *asked => Some(*count),
            _ => None,
        }
    }

    /// Where a thread stops that is started like this, if this step knows.
    pub fn stop_after(&self, asked: &Start) -> Option<Stop> {
        let Step::Run { start, stop } = self else { return None };
        // The vDSO counts each reading, so a thread that has left the count alone would do the same at any other time.
        let has_read_clock = stop.counters.readings != start.counters.readings;
        let (recorded, counters) = if has_read_clock {
            (start.counters, stop.counters)
        } else {
            let with_steps = |steps| Counters { steps, ..asked.counters };
            (with_steps(start.counters.steps), with_steps(stop.counters.steps))
        };
        let is_same =
            recorded == asked.counters && start.is_counting == asked.is_counting && start.context == asked.context;
        is_same.then(|| Stop { context: stop.context.clone(), counters, ..*stop })
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        size_of::<Step>()
            + match self {
                Step::Calls { calls, .. } => calls.bytes(),
                Step::Write { bytes, .. } => bytes.len(),
                Step::Run { start, stop } => start.context.bytes() + stop.context.bytes(),
            }
    }

    /// Moves `context` from the previous stop to that of this step, and has `child` take the step again, if there is
    /// one. Returns whether the child has done what the first one did.
    pub fn repeat(&self, context: &mut Context, child: Option<&mut Child>) -> bool {
        match self {
            Step::Calls { calls, result } => child.is_none_or(|child| child.make_for_program(calls) == *result),
            Step::Write { to, bytes, count } => child.is_none_or(|child| child.memory.write(*to, bytes) == *count),
            Step::Run { start, stop } => {
                context.apply(&start.context);
                let again = child.map(|child| stepping::repeat(child, context, start.counters, start.is_counting));
                context.apply(&stop.context);
                // Other registers may hold padding, whose value depends on the ticks.
                let place = |context: &Context| (context[REG_RIP], context[REG_RSP], context.cause().signal);
                again.is_none_or(|again| place(&again) == place(context))
            }
        }
    }
}

impl Start {
    /// `None` if the simulator watches the slice, and so does more than start it.
    pub fn new(slice: &TimeSlice, context: &Context, previous: &Context) -> Option<Start> {
        (slice.is_free() || slice.is_counting()).then(|| Start {
            context: context.change_from(previous),
            counters: slice.counters,
            is_counting: slice.is_counting(),
        })
    }

    pub fn context_after(&self, previous: &Context) -> Context {
        let mut context = previous.clone();
        context.apply(&self.context);
        context
    }
}

impl Stop {
    pub fn new(event: Event, slice: &TimeSlice, context: &Context, at_start: &Context, ticks: u32) -> Stop {
        Stop { event, context: context.change_from(at_start), counters: slice.counters, ticks }
    }

    /// Leaves everything as if the thread had just run.
    pub fn apply(&self, slice: &mut TimeSlice, context: &mut Context, busy: &mut BusyWaits) -> Event {
        context.apply(&self.context);
        slice.counters = self.counters;
        for _ in 0..self.ticks {
            busy.tick();
        }
        self.event
    }
}
