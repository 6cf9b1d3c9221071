//! The simulator's end of one address space: it takes the orders for a [child](super::child), and returns its answers.
//!
//! With checkpoints, a link answers from the [history](super::history) for as long as its orders are those of an earlier run. It gets a
//! real child only when they depart from that, and then adds its own steps.

use super::child::{Calls, Child, Measure};
use super::context::Context;
use super::history::{Cursor, Histories, lock};
use super::step::{Start, Step, Stop};
use super::stepping::{Event, TimeSlice};
use crate::abi::Errno;
use crate::abi::remote::{Remote, RemoteMemory};
use crate::linux::busy_wait::BusyWaits;
use contract::program::Checkpoints;
use scenario::checkpoint_store;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, TryLockError, Weak};

pub(super) struct Link {
    pub memory: Remote,
    state: Arc<Mutex<State>>,
}

/// It has a child, a cursor, or both. With both, the child is at the cursor's place.
struct State {
    child: Option<Child>,
    cursor: Option<Cursor>,
    /// Holds the cursor while the child runs, which ticks may interrupt.
    running: Option<Running>,
}

struct Running {
    cursor: Cursor,
    start: Start,
    ticks: u32,
}

impl Link {
    /// An empty address space, and the registers with which it starts.
    pub fn spawn(checkpoints: &Checkpoints, is_shared_start: bool) -> io::Result<(Link, Context)> {
        let is_wanted = is_shared_start || !checkpoints.is_for_starts;
        if is_wanted && let Some(histories) = checkpoint_store::<Histories>(checkpoints) {
            let cursor = histories.start(checkpoints.is_for_starts)?;
            let context = cursor.context().clone();
            return Ok((Link::new(None, Some(cursor)), context));
        }
        let child = Child::spawn()?;
        let context = child.context();
        Ok((Link::new(Some(child), None), context))
    }

    fn new(child: Option<Child>, cursor: Option<Cursor>) -> Link {
        let state = Arc::new(Mutex::new(State { child, cursor, running: None }));
        Link { memory: Remote::new(state.clone()), state }
    }

    /// Its memory, for as long as the address space lasts.
    pub fn weak_memory(&self) -> Weak<dyn RemoteMemory> {
        Arc::<Mutex<State>>::downgrade(&self.state)
    }

    /// A fork has the same past as its parent, and so continues from the same place.
    pub fn fork(&mut self) -> io::Result<Link> {
        let mut state = self.state();
        let child = state.child.as_mut().map(Child::fork).transpose()?;
        Ok(Link::new(child, state.cursor.clone()))
    }

    /// From now on the child depends on more than its orders, or a copy of it would differ from it.
    pub fn leave_history(&mut self) {
        self.state().leave_history();
    }

    /// Learns that the node's shared start is over.
    pub fn end_start(&mut self) {
        let mut state = self.state();
        if state.cursor.as_ref().is_some_and(Cursor::is_for_starts) {
            state.leave_history();
        }
    }

    /// Has the child make these real system calls. Returns the first error, or else the last result.
    pub fn make(&mut self, calls: impl Into<Calls>) -> Result<usize, Errno> {
        let calls = calls.into();
        if calls.is_empty() {
            return Ok(0);
        }
        let mut state = self.state();
        if let Some(result) = state.follow(|step| step.result_of_calls(&calls)) {
            return result;
        }
        let result = state.child().make_for_program(&calls);
        state.record(0, || Step::Calls { calls, result });
        result
    }

    /// Runs a thread up to its next event.
    pub fn run(&mut self, slice: &mut TimeSlice, context: &mut Context, busy: &mut BusyWaits) -> Event {
        let mut state = self.state();
        if let Some(cursor) = &state.cursor {
            let Some(start) = Start::new(slice, context, cursor.context()) else {
                state.leave_history();
                return slice.run(state.child(), context, busy);
            };
            if let Some(event) = state.follow(|step| Some(step.stop_after(&start)?.apply(slice, context, busy))) {
                return event;
            }
            state.child();
            state.running = state.cursor.take().map(|cursor| Running { cursor, start, ticks: 0 });
        }
        let event = match &mut *state {
            State { child: Some(child), running: Some(running), .. } => {
                running.cursor.time(|| slice.run(child, context, busy))
            }
            state => slice.run(state.child(), context, busy),
        };
        state.end_run(event, slice, context);
        event
    }

    /// The real memory that the child uses, apart from files of this machine.
    pub fn resident_bytes(&self, measure: Measure) -> usize {
        self.state().child.as_ref().map_or(0, |child| child.resident_bytes(measure))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}

impl State {
    fn child(&mut self) -> &mut Child {
        self.child.get_or_insert_with(|| self.cursor.as_mut().expect("a link has a child or a cursor").restore())
    }

    fn leave_history(&mut self) {
        self.child();
        self.cursor = None;
    }

    /// Moves on by the first recorded step for which `answer` returns something.
    fn follow<T>(&mut self, answer: impl FnMut(&Step) -> Option<T>) -> Option<T> {
        self.cursor.as_mut()?.follow(self.child.as_mut(), answer)
    }

    /// Adds a step that the child has just taken, and that copies `bytes` of the program's data.
    fn record(&mut self, bytes: usize, step: impl FnOnce() -> Step) {
        let State { child: Some(child), cursor, .. } = self else { unreachable!("only a real child takes new steps") };
        cursor.take_if(|cursor| !cursor.has_room(bytes));
        if let Some(cursor) = cursor {
            cursor.append(child, step());
        }
    }

    fn end_run(&mut self, event: Event, slice: &TimeSlice, context: &Context) {
        let Some(Running { cursor, start, ticks }) = self.running.take() else { return };
        match event {
            Event::Tick => self.running = Some(Running { cursor, start, ticks: ticks + 1 }),
            Event::Call | Event::Fault(_) | Event::Preempted => {
                let stop = Stop::new(event, slice, context, &start.context_after(cursor.context()), ticks);
                self.cursor = Some(cursor);
                self.record(0, || Step::Run { start, stop });
            }
            // Real time has had a part in these, so they cannot be repeated.
            Event::Pause(_) | Event::Cycle(_) | Event::BusyWait | Event::Silent => {}
        }
    }
}

impl RemoteMemory for Mutex<State> {
    fn read(&self, from: usize, into: &mut [u8]) -> usize {
        let mut state = match self.try_lock() {
            Ok(state) => state,
            Err(TryLockError::Poisoned(state)) => state.into_inner(),
            // This thread holds the lock: an order has failed, and the report of that asks for the program's stack.
            Err(TryLockError::WouldBlock) => return 0,
        };
        if let Some(count) = state.cursor.as_mut().and_then(|cursor| cursor.recall(from, into)) {
            return count;
        }
        let count = state.child().memory.read(from, into);
        state.cursor.take_if(|cursor| !cursor.has_room(count));
        if let Some(cursor) = &mut state.cursor {
            cursor.remember(from, into.len(), &into[..count]);
        }
        count
    }

    fn write(&self, to: usize, bytes: &[u8]) -> usize {
        let mut state = lock(self);
        if let Some(count) = state.follow(|step| step.result_of_write(to, bytes)) {
            return count;
        }
        let count = state.child().memory.write(to, bytes);
        state.record(bytes.len(), || Step::Write { to, bytes: bytes.into(), count });
        count
    }
}
