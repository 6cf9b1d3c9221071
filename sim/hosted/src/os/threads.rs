//! Which thread runs next, and futexes. Threads change only at system calls, and the seed decides.

use super::call::{Call, Reply, Stop, Wait, duration, errno, refuse};
use super::ids::Handle;
use super::{Os, UNLISTED};
use crate::abi::syscall::{FutexWait, Start, ThreadCall};
use crate::outside::Random;
use contract::{Duration, Time};
use std::fmt;

/// The most threads of one process at a time.
const THREADS_MAX: usize = 1024;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ThreadId(usize);

impl ThreadId {
    pub fn index(self) -> usize {
        self.0
    }

    /// As `gettid` returns it. The main thread's is the process id.
    pub fn number(self) -> u32 {
        100 + self.0 as u32
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Runnable or running.
    Ready,
    Waiting {
        on: Wait,
        until: Option<Time>,
    },
    Ended,
}

struct Thread {
    state: State,
    name: String,
    /// The first function, until the thread runs.
    start: Option<Start>,
    /// Whether its wait on a futex was ended by another thread.
    is_woken: bool,
}

#[derive(Default)]
pub struct Threads {
    all: Vec<Thread>,
    ready: Vec<ThreadId>,
    pub current: ThreadId,
    /// Whether the seed picks when threads switch. Otherwise each runs until it waits, in the order in which they woke.
    pub is_varied: bool,
}

impl Threads {
    pub fn spawn(&mut self, start: Start) -> ThreadId {
        let thread = Thread { state: State::Ready, name: String::new(), start: Some(start), is_woken: false };
        let id = ThreadId(self.all.iter().position(|it| it.state == State::Ended).unwrap_or(self.all.len()));
        if id.0 == self.all.len() {
            self.all.push(thread);
        } else {
            self.all[id.0] = thread;
        }
        self.ready.push(id);
        id
    }

    #[inline]
    pub fn take_start(&mut self, thread: ThreadId) -> Option<Start> {
        self.all[thread.0].start.take()
    }

    #[inline]
    pub fn has_ended(&self, thread: ThreadId) -> bool {
        self.all[thread.0].state == State::Ended
    }

    pub fn count(&self) -> usize {
        self.all.iter().filter(|it| it.state != State::Ended).count()
    }

    #[inline]
    pub fn is_any_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    #[inline]
    pub fn next(&mut self, random: &mut Random) -> Option<ThreadId> {
        self.current = match self.ready.len() {
            0 | 1 => self.ready.pop()?,
            count if self.is_varied => self.ready.swap_remove(random.below(count)),
            _ => self.ready.remove(0),
        };
        Some(self.current)
    }

    /// The running thread lets others run.
    pub fn requeue(&mut self) {
        self.ready.push(self.current);
    }

    #[inline]
    pub fn suspend(&mut self, on: Wait, until: Option<Time>) {
        self.all[self.current.0].state = State::Waiting { on, until };
    }

    pub fn end_current(&mut self) {
        self.all[self.current.0].state = State::Ended;
    }

    pub fn end_all(&mut self) {
        *self = Threads::default();
    }

    pub fn name(&self, thread: ThreadId) -> String {
        match (thread.0, &*self.all[thread.0].name) {
            (0, _) => "the main thread".to_owned(),
            (number, "") => format!("thread {number}"),
            (number, name) => format!("thread {number} ({name})"),
        }
    }

    /// Makes the waiting threads ready that `wakes` selects.
    #[inline]
    pub fn wake(&mut self, wakes: impl Fn(Wait, Option<Time>) -> bool) {
        for (index, thread) in self.all.iter_mut().enumerate() {
            if matches!(thread.state, State::Waiting { on, until } if wakes(on, until)) {
                thread.state = State::Ready;
                self.ready.push(ThreadId(index));
            }
        }
    }

    #[inline]
    pub fn wake_for(&mut self, handle: Handle) {
        self.wake(|on, _| on == Wait::Description(handle) || on == Wait::Descriptions);
    }

    #[inline]
    pub fn due(&self) -> Option<Time> {
        self.all.iter().filter_map(|it| if let State::Waiting { until, .. } = it.state { until } else { None }).min()
    }

    /// Whether every thread waits for another one, without a limit.
    #[inline]
    pub fn is_deadlocked(&self) -> bool {
        let is_stuck = |it: &Thread| matches!(it.state, State::Waiting { on: Wait::Futex { .. }, until: None });
        self.all.iter().all(|it| is_stuck(it) || it.state == State::Ended) && self.all.iter().any(is_stuck)
    }

    /// A thread that can go on may first wait for a processor, while messages arrive and other threads run.
    fn release(&mut self, thread: ThreadId, now: Time, random: &mut Random) {
        let longest = match random.below(16) {
            _ if !self.is_varied => 0,
            0..8 => 0,
            8..15 => 200_000,
            _ => 5_000_000,
        };
        self.ready.retain(|other| *other != thread);
        self.all[thread.0].state = match random.below(longest) as u64 {
            0 => {
                self.ready.push(thread);
                State::Ready
            }
            delay => State::Waiting { on: Wait::Time, until: Some(now + Duration::from_nanos(delay)) },
        };
    }
}

impl fmt::Debug for Threads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = |thread: &Thread| match thread.state {
            State::Ready => Some("ready"),
            State::Waiting { on: Wait::Futex { .. }, .. } => Some("waits for another thread"),
            State::Waiting { on: Wait::Time, .. } => Some("sleeps"),
            State::Waiting { .. } => Some("waits for input or output"),
            State::Ended => None,
        };
        let living = self.all.iter().enumerate().filter_map(|(at, it)| Some((self.name(ThreadId(at)), state(it)?)));
        let mut list = f.debug_list();
        for (name, state) in living {
            list.entry(&format_args!("{name} {state}"));
        }
        list.finish()
    }
}

impl Os {
    pub(super) fn thread_call(&mut self, call: &Call, operation: ThreadCall<'_>) -> Reply {
        match operation {
            ThreadCall::Spawn(start) => self.spawn(start),
            ThreadCall::Rename { name } => {
                self.threads.all[self.threads.current.0].name = name.to_string_lossy()?;
                Ok(0)
            }
            ThreadCall::Wait(wait) => self.futex_wait(call, wait),
            ThreadCall::Wake { address, bits, most } => Ok(self.futex_wake(address, bits, most)),
            ThreadCall::OtherFutex { operation } => refuse(format!("the operation {operation} of `futex`"), UNLISTED),
        }
    }

    fn spawn(&mut self, start: Start) -> Reply {
        if self.threads.count() >= THREADS_MAX {
            return refuse(format!("a process with more than {THREADS_MAX} threads"), "start fewer");
        }
        let thread = self.threads.spawn(start);
        self.threads.release(thread, self.outside.now, &mut self.outside.random);
        Ok(0)
    }

    fn futex_wait(&mut self, call: &Call, wait: FutexWait<'_>) -> Reply {
        let FutexWait { address, word, expected, bits, timeout, clock } = wait;
        if call.has_waited {
            let is_woken = std::mem::take(&mut self.threads.all[self.threads.current.0].is_woken);
            // The wall clock may have been set back meanwhile.
            let is_early = match (clock, timeout.read_optional()) {
                (Some(libc::CLOCK_REALTIME), Some(until)) if !is_woken => {
                    self.clock(libc::CLOCK_REALTIME) < duration(until)?
                }
                _ => false,
            };
            // A wait may end without a cause, and its caller then waits again.
            return if is_woken || is_early { Ok(0) } else { errno(libc::ETIMEDOUT) };
        } else if word.read()? != expected {
            return errno(libc::EAGAIN);
        }
        let timeout = timeout.read_optional().map(duration).transpose()?;
        let until = timeout.map(|time| match clock {
            Some(clock) => self.when(clock, time),
            None => call.began + time,
        });
        Err(Stop::Wait { on: Wait::Futex { address, bits }, until })
    }

    fn futex_wake(&mut self, word: usize, wanted: u32, most: i32) -> usize {
        let waits = |at: &usize| match self.threads.all[*at].state {
            State::Waiting { on: Wait::Futex { address, bits }, .. } => address == word && bits & wanted != 0,
            _ => false,
        };
        let mut waiting: Vec<usize> = (0..self.threads.all.len()).filter(waits).collect();
        let count = waiting.len().min(most.max(1) as usize);
        for _ in 0..count {
            let drawn = waiting.swap_remove(self.outside.random.below(waiting.len()));
            self.threads.all[drawn].is_woken = true;
            self.threads.release(ThreadId(drawn), self.outside.now, &mut self.outside.random);
        }
        count
    }
}
