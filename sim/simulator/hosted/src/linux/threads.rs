//! Which thread runs next, and futexes. The seed decides.

use super::Os;
use super::call::{Call, Reply, Stop, Wait, errno, exceed, lack};
use super::ids::Handle;
use super::pending::ThreadSignals;
use crate::abi::syscall::{FutexWait, Start, ThreadCall};
use crate::abi::{THREADS_MAX, names};
use crate::outside::Random;
use contract::{Duration, Time};
use std::fmt;

/// How long after another thread has run a thread looks whether its loop can end.
const FIRST_LOOK: Duration = Duration::from_micros(400);
/// A new thread draws its scheduling priority below this bound.
const PRIORITIES: usize = 1 << 20;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ThreadId(usize);

impl ThreadId {
    pub fn index(self) -> usize {
        self.0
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

/// What `busy_wait` knows about a thread since its last system call.
#[derive(Default)]
pub(crate) struct BusyThread {
    /// The stack pointer at that call, within its page. Threads that run the same code have the same one.
    pub origin: Option<usize>,
    pub sleeps: u32,
}

pub struct Thread {
    /// `gettid` returns this number. A main thread has the id of its process.
    pub number: u32,
    pub process: u32,
    state: State,
    name: String,
    /// The first function, until the thread runs.
    start: Option<Start>,
    /// Whether its wait on a futex was ended by another thread.
    is_woken: bool,
    /// The highest runs first, if priorities count.
    priority: i64,
    /// Whether the process was stopped and continued during its wait.
    pub was_stopped: bool,
    /// How often it has waited in a loop since its last call.
    pub spins: u32,
    /// The calls that have found nothing to do since it last blocked.
    pub(super) misses: u32,
    /// The polls that have found something since then.
    pub(super) hits: u32,
    pub(crate) busy: BusyThread,
    /// The thread has reached this many atomic instructions in a burst. It repeats one at which it was preempted.
    pub atomics: u64,
    pub repeats_atomic: bool,
    pub(crate) signals: ThreadSignals,
    /// The program sets and reads these two, but the seed alone schedules threads.
    pub niceness: i32,
    pub policy: i32,
}

#[derive(Default)]
pub struct Threads {
    all: Vec<Thread>,
    ready: Vec<ThreadId>,
    pub current: ThreadId,
    /// The number of the first thread, which is also the id of the first process.
    pub first_number: u32,
    pub started: u32,
    /// How many have ended so far.
    pub ended: u64,
    /// Whether the seed picks when threads switch. Otherwise each runs until it waits, in the order in which they woke.
    pub is_varied: bool,
    pub has_priorities: bool,
    lowest_priority: i64,
    count: usize,
    /// Whether any thread has ever waited in a loop.
    has_spinners: bool,
}

impl std::ops::Index<ThreadId> for Threads {
    type Output = Thread;
    #[inline]
    fn index(&self, thread: ThreadId) -> &Thread {
        &self.all[thread.0]
    }
}

impl std::ops::IndexMut<ThreadId> for Threads {
    fn index_mut(&mut self, thread: ThreadId) -> &mut Thread {
        &mut self.all[thread.0]
    }
}

impl Threads {
    /// Only the thread of a function has a `start`. Its number is used again, unlike those that may name a process.
    pub fn spawn(&mut self, start: Option<Start>, process: u32) -> ThreadId {
        let id = ThreadId(self.all.iter().position(|it| it.state == State::Ended).unwrap_or(self.all.len()));
        let thread = Thread {
            number: self.first_number + if start.is_some() { id.0 as u32 } else { self.started },
            process,
            state: State::Ready,
            name: String::new(),
            start,
            is_woken: false,
            priority: PRIORITIES as i64 / 2,
            was_stopped: false,
            spins: 0,
            misses: 0,
            hits: 0,
            busy: BusyThread::default(),
            atomics: 0,
            repeats_atomic: false,
            signals: ThreadSignals::default(),
            niceness: 0,
            policy: libc::SCHED_OTHER,
        };
        self.count += 1;
        self.started += 1;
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

    #[inline]
    pub fn count(&self) -> usize {
        self.count
    }

    pub fn is_ready(&self, thread: ThreadId) -> bool {
        self[thread].state == State::Ready
    }

    /// What a thread waits for, if it waits.
    pub fn wait_of(&self, thread: ThreadId) -> Option<Wait> {
        if let State::Waiting { on, .. } = self[thread].state { Some(on) } else { None }
    }

    /// When the wait of a thread ends by itself.
    pub fn until(&self, thread: ThreadId) -> Option<Time> {
        if let State::Waiting { until, .. } = self[thread].state { until } else { None }
    }

    pub fn living(&self) -> impl Iterator<Item = ThreadId> {
        (0..self.all.len()).map(ThreadId).filter(|thread| !self.has_ended(*thread))
    }

    /// Finds a thread as a system call does: 0 is the caller, and an unknown number gives `ESRCH`.
    pub fn find(&self, number: u32) -> Result<ThreadId, Stop> {
        let found = if number == 0 { Some(self.current) } else { self.living().find(|it| self[*it].number == number) };
        found.ok_or(Stop::Errno(libc::ESRCH))
    }

    pub fn of(&self, process: u32) -> impl Iterator<Item = ThreadId> {
        self.living().filter(move |thread| self[*thread].process == process)
    }

    #[inline]
    pub fn running_mut(&mut self) -> &mut Thread {
        &mut self.all[self.current.0]
    }

    /// Gives the running thread the lowest priority.
    pub fn demote(&mut self) {
        self.lowest_priority -= 1;
        self.running_mut().priority = self.lowest_priority;
    }

    pub fn draw_priorities(&mut self, mut random: Random) {
        for thread in &mut self.all {
            thread.priority = random.below(PRIORITIES) as i64;
        }
    }

    /// Lets a thread that waits in a call attempt it again.
    pub fn interrupt(&mut self, thread: ThreadId) {
        if matches!(self[thread].state, State::Waiting { on, .. } if !matches!(on, Wait::Stall | Wait::Vfork(_))) {
            self[thread].state = State::Ready;
            self.ready.push(thread);
        }
    }

    /// Ends the stall that would last until this time. The thread may have ended, and its id may be another's.
    pub fn end_stall(&mut self, thread: ThreadId, until: Time) {
        if self[thread].state == (State::Waiting { on: Wait::Stall, until: Some(until) }) {
            self[thread].state = State::Ready;
            self.ready.push(thread);
        }
    }

    /// As after `SIGSTOP` and `SIGCONT`.
    pub fn continue_all(&mut self) {
        for thread in (0..self.all.len()).map(ThreadId) {
            if matches!(self[thread].state, State::Waiting { on: Wait::Description(_) | Wait::Signal, .. }) {
                self[thread].was_stopped = true;
                self.interrupt(thread);
            }
        }
    }

    /// The running thread may change what others spin for, so they look again. That is slow, so they do it ever later.
    #[inline]
    pub fn stir_spinners(&mut self, now: Time) {
        if !self.has_spinners {
            return;
        }
        for thread in &mut self.all {
            if let State::Waiting { on: Wait::Spin, until } = &mut thread.state {
                until.get_or_insert(now + FIRST_LOOK * 4_u32.pow(thread.spins.clamp(1, 4) - 1));
            }
        }
    }

    #[inline]
    pub fn is_any_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    #[inline]
    pub fn next(&mut self, random: &mut Random) -> Option<ThreadId> {
        self.current = match self.ready.len() {
            0 | 1 => self.ready.pop()?,
            count if self.has_priorities => {
                let highest = (0..count).max_by_key(|nth| self[self.ready[*nth]].priority)?;
                self.ready.swap_remove(highest)
            }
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
        self.has_spinners |= matches!(on, Wait::Spin);
        self.all[self.current.0].state = State::Waiting { on, until };
    }

    pub fn end(&mut self, thread: ThreadId) {
        self[thread].state = State::Ended;
        self.ready.retain(|other| *other != thread);
        self.count -= 1;
        self.ended += 1;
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
            delay => State::Waiting { on: Wait::Stall, until: Some(now + Duration::from_nanos(delay)) },
        };
    }
}

impl fmt::Debug for Threads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = |thread: &Thread| match thread.state {
            State::Ready => Some("ready"),
            State::Waiting { on: Wait::Futex { .. } | Wait::Spin, .. } => Some("waits for another thread"),
            State::Waiting { on: Wait::Stall, .. } => Some("waits for the disk or a processor"),
            State::Waiting { on: Wait::Signal, .. } => Some("waits for a signal"),
            State::Waiting { on: Wait::Child | Wait::Vfork(_), .. } => Some("waits for a child process"),
            State::Waiting { on: Wait::Lock, .. } => Some("waits for a lock on a file"),
            State::Waiting { on: Wait::Time, .. } => Some("sleeps"),
            State::Waiting { on: Wait::Stopped, .. } => Some("is stopped by a signal"),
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
    pub(super) fn thread_call(&mut self, call: &mut Call, operation: ThreadCall<'_>) -> Reply {
        match operation {
            ThreadCall::Id => Ok(self.threads.running_mut().number as usize),
            ThreadCall::Spawn(start) => self.spawn(Some(start)).map(|thread| self.threads[thread].number as usize),
            ThreadCall::Rename { name } => {
                self.threads.all[self.threads.current.0].name = name.to_string_lossy()?;
                Ok(0)
            }
            ThreadCall::Wait(wait) => self.futex_wait(call, wait),
            ThreadCall::Wake { address, bits, most } => Ok(self.futex_wake(address, bits, most)),
            ThreadCall::OtherFutex { operation } => {
                lack(libc::ENOSYS, format!("the operation {} of `futex`", names::futex_operation(operation)))
            }
        }
    }

    /// The name that a thread has given itself, or else that of its program.
    pub(super) fn thread_name(&self, thread: ThreadId) -> String {
        match (&*self.threads[thread].name, self.processes.find(self.threads[thread].process)) {
            ("", Ok(process)) => process.program().chars().take(15).collect(),
            (name, _) => name.to_owned(),
        }
    }

    pub fn spawn(&mut self, start: Option<Start>) -> Result<ThreadId, Stop> {
        if self.threads.count() >= THREADS_MAX {
            return exceed(format!("a node with more than {THREADS_MAX} threads and processes"), "start fewer");
        }
        let thread = self.threads.spawn(start, self.process().id);
        self.threads[thread].niceness = self.threads.running_mut().niceness;
        self.threads[thread].policy = self.threads.running_mut().policy;
        self.threads[thread].signals.blocked = self.threads.running_mut().signals.blocked;
        if self.threads.has_priorities {
            self.threads[thread].priority = self.outside.random.below(PRIORITIES) as i64;
        }
        self.threads.release(thread, self.outside.now, &mut self.outside.random);
        Ok(thread)
    }

    fn futex_wait(&mut self, call: &mut Call, wait: FutexWait<'_>) -> Reply {
        let FutexWait { address, word, expected, bits, timeout, clock } = wait;
        if std::mem::take(&mut self.threads.running_mut().is_woken) {
            return Ok(0);
        } else if !call.has_waited && word.read()? != expected {
            return errno(libc::EAGAIN);
        }
        let timeout = call.timeout(timeout)?;
        let until = timeout.map(|time| match clock {
            Some(clock) => self.when(clock, time),
            None => call.began + time,
        });
        if call.has_waited && until.is_some_and(|until| until <= self.outside.now) {
            return errno(libc::ETIMEDOUT);
        } else if call.has_waited && word.read()? != expected {
            // The wake came while it was about to attempt the call again.
            return Ok(0);
        } else if call.spurious_at.is_some_and(|at| at <= self.outside.now) {
            self.outside.narrate(format_args!("a wait on a futex ends without a cause"));
            return Ok(0);
        }
        Err(Stop::Wait { on: Wait::Futex { address, bits }, until })
    }

    pub fn futex_wake(&mut self, word: usize, wanted: u32, most: i32) -> usize {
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
