//! The Linux of one process: its descriptors, sockets, files, threads and clocks.
//!
//! It has no `unsafe` code, and reaches the program's memory only through the arguments that [`crate::abi`] has decoded.

pub mod call;
mod descriptors;
mod failure;
mod files;
mod ids;
pub mod net;
mod poll;
mod steps;
mod system;
pub mod tasks;
pub mod threads;
mod time;

use crate::abi::syscall::Syscall;
use crate::outside::{Input, Outside, Random};
use crate::setup::Setup;
use call::{Call, Reply, Stop, Wait};
use contract::{Duration, Time};
use descriptors::{Descriptors, Object};
use ids::Handle;
use std::sync::Arc;
use threads::{ThreadId, Threads};

pub use failure::End;

const UNLISTED: &str = "leave it out of the simulated program, behind a parameter or a feature";
/// Computing takes no virtual time, so a thread is put to sleep after so many calls that only look or yield.
const IDLE_CALLS: u32 = 256;
const FIRST_BACKOFF: Duration = Duration::from_micros(10);
const LONGEST_BACKOFF: Duration = Duration::from_millis(10);
/// A thread also sleeps after so many calls of any kind in one turn.
const TURN_CALLS: u32 = 20_000;

/// Each process is busy for one of these times after its threads have run. It sees the packets that arrive meanwhile
/// together, and in an order that the seed chooses.
const BUSY_MICROS: [u64; 4] = [2, 10, 50, 200];

/// A thread's next step after an attempt at a call.
#[derive(Clone, Copy)]
pub enum Next {
    Return(isize),
    /// Return when it runs again.
    Yield(isize),
    /// Attempt the call again when it runs again.
    Retry,
}

pub struct Os {
    pub setup: Arc<Setup>,
    pub outside: Outside,
    pub threads: Threads,
    /// The names of the functions that are refused, by stub.
    pub refused: &'static [String],
    /// Set when the program ends, until the cell takes it.
    pub end: Option<End>,
    /// Where each thread waits, once they have shown their stacks.
    pub waits: Vec<String>,
    pub tasks: tasks::Tasks,
    descriptors: Descriptors,
    /// Descriptions whose readiness may have grown, until they are announced.
    changed: Vec<Handle>,
    timers: Vec<Handle>,
    net: net::Net,
    files: files::Files,
    /// The program's random bytes. A stream of its own, so that the choices of this Linux do not shift it.
    entropy: Random,
    limits: system::Limits,
    failure: failure::Evidence,
    steps_begun: u64,
    /// Random bits that follow from the latest step alone.
    step_label: Option<u64>,
    idle_calls: u32,
    turn_calls: u32,
    backoff: Duration,
    busy_for: Duration,
    busy_until: Time,
    /// Whether this turn only takes a packet in.
    is_busy: bool,
}

impl Os {
    pub fn new(setup: &Arc<Setup>, mut outside: Outside) -> Os {
        let mut descriptors = Descriptors::default();
        for object in [Object::Null, Object::Output, Object::Output] {
            descriptors.open(object, libc::O_RDWR).expect("there is room");
        }
        Os {
            setup: Arc::clone(setup),
            threads: Threads::default(),
            refused: &[],
            end: None,
            waits: Vec::new(),
            tasks: tasks::Tasks::default(),
            descriptors,
            changed: Vec::new(),
            timers: Vec::new(),
            busy_for: Duration::from_micros(BUSY_MICROS[outside.random.clone().below(BUSY_MICROS.len())]),
            busy_until: Time::ZERO,
            is_busy: false,
            entropy: Random(outside.random.bits()),
            net: net::Net::new(setup, &mut outside),
            files: files::Files::default(),
            limits: system::Limits::default(),
            failure: failure::Evidence::default(),
            steps_begun: 0,
            step_label: None,
            idle_calls: 0,
            turn_calls: 0,
            backoff: FIRST_BACKOFF,
            outside,
        }
    }

    /// Begins a turn.
    #[inline]
    pub fn begin(&mut self, now: Time, input: Input) {
        self.outside.begin(now, &input);
        self.turn_calls = 0;
        self.is_busy = now < self.busy_until && matches!(input, Input::Packet { .. });
        match input {
            Input::Time => self.expire(),
            Input::Packet { from, packet } => self.receive(from, packet),
        }
        self.announce();
    }

    /// Fires the timers of sockets, `timerfd`s and threads that are due.
    fn expire(&mut self) {
        let now = self.outside.now;
        self.expire_sockets();
        self.expire_timers();
        self.threads.wake(|_, until| until.is_some_and(|until| until <= now));
    }

    /// When the process needs a turn even if no packet arrives.
    #[inline]
    pub fn due(&self) -> Option<Time> {
        let free = self.threads.is_any_ready().then_some(self.busy_until);
        [free, self.threads.due(), self.net.due(), self.next_expiry()].into_iter().flatten().min()
    }

    /// The thread to run; `None` ends the turn.
    #[inline]
    pub fn next_thread(&mut self) -> Option<ThreadId> {
        if self.end.is_some() || self.is_busy {
            return None;
        }
        self.threads.next(&mut self.outside.random).or_else(|| self.examine_deadlock())
    }

    /// Ends a turn. Returns whether the program has ended in it.
    #[inline]
    pub fn conclude(&mut self) -> bool {
        if self.turn_calls > 0 {
            self.busy_until = self.outside.now + self.busy_for;
        }
        if let Some(End::Succeeded | End::Failed(_)) = self.end {
            self.close_all();
            self.changed.clear();
        }
        if self.end.is_some() {
            self.threads.end_all();
        }
        self.end.is_some()
    }

    /// Reads the monotonic clock, unless the thread is due to back off. Half of all calls do that. It runs in guest mode,
    /// so it must not allocate, panic or use a thread-local variable.
    #[inline(always)]
    pub fn quick_clock(&mut self) -> Option<libc::timespec> {
        if self.idle_calls >= IDLE_CALLS - 1 || self.turn_calls >= TURN_CALLS - 1 {
            return None;
        }
        (self.idle_calls, self.turn_calls) = (self.idle_calls + 1, self.turn_calls + 1);
        Some(call::timespec(self.monotonic()))
    }

    #[inline]
    pub fn attempt(&mut self, call: &mut Call, syscall: &Syscall<'_>) -> Next {
        if let Syscall::Library(operation) = *syscall {
            return Next::Return(self.library_call(operation));
        }
        if let Syscall::Waker(operation) = *syscall {
            self.tasks.see(operation);
            return Next::Return(0);
        }
        if self.failure.is_deadlocked {
            return self.show_stack();
        }
        if let Syscall::Step(operation) = *syscall {
            return self.step_call(operation);
        }
        let before = self.outside.now;
        if !call.has_waited {
            call.began = before;
        }
        let reply = self.dispatch(call, syscall);
        if !matches!(reply, Err(Stop::Wait { .. })) {
            if let Some(handle) = call.held.take() {
                self.release(handle);
            }
        } else if let Syscall::Descriptor { descriptor, .. } | Syscall::Socket { descriptor, .. } = *syscall {
            self.hold(call, descriptor);
        }
        if self.outside.now != before {
            self.expire();
        }
        self.announce();
        let result = match reply {
            Ok(value) => value as isize,
            Err(Stop::Errno(number)) => -(number as isize),
            Err(Stop::Wait { on, until }) => {
                call.has_waited = true;
                (self.idle_calls, self.backoff) = (0, FIRST_BACKOFF);
                if !self.threads.has_ended(self.threads.current) {
                    self.threads.suspend(on, until);
                }
                return Next::Retry;
            }
            Err(Stop::Refused(refusal)) => return self.refuse(&refusal),
        };
        if self.yields(call, result, self.outside.now != before) { Next::Yield(result) } else { Next::Return(result) }
    }

    /// Decides whether the running thread lets others run after a call.
    #[inline]
    fn yields(&mut self, call: &Call, result: isize, took_time: bool) -> bool {
        let is_clock = matches!(call.number, libc::SYS_clock_gettime | libc::SYS_gettimeofday | libc::SYS_time);
        let is_poll = matches!(call.number, libc::SYS_sched_yield | libc::SYS_epoll_wait | libc::SYS_poll);
        let is_idle = is_clock || is_poll && result == 0 || result == -(libc::EAGAIN as isize);
        self.idle_calls = if is_idle { self.idle_calls + 1 } else { 0 };
        self.turn_calls += 1;
        let pause = if self.idle_calls >= IDLE_CALLS || self.turn_calls >= TURN_CALLS {
            (self.idle_calls, self.backoff) = (0, LONGEST_BACKOFF.min(2 * self.backoff));
            self.backoff
        } else if took_time && self.threads.is_varied && self.threads.count() > 1 && self.outside.random.one_in(2) {
            // Lets the other threads see what has arrived during the disk call, before its result.
            Duration::from_nanos(1)
        } else if self.threads.is_any_ready()
            && (call.number == libc::SYS_sched_yield
                || !is_clock && self.threads.is_varied && self.outside.random.one_in(4))
        {
            self.threads.requeue();
            return true;
        } else {
            return false;
        };
        self.threads.suspend(Wait::Time, Some(self.outside.now + pause));
        true
    }

    #[inline]
    fn dispatch(&mut self, call: &mut Call, syscall: &Syscall<'_>) -> Reply {
        match *syscall {
            Syscall::Descriptor { descriptor, operation } => self.descriptor_call(call, descriptor, operation),
            Syscall::Socket { descriptor, operation } => self.socket_call(call, descriptor, operation),
            Syscall::Library(_) => unreachable!("`attempt` answers it"),
            Syscall::NewSocket(operation) => self.new_socket(operation),
            Syscall::Poll(operation) => self.poll_call(call, operation),
            Syscall::Thread(operation) => self.thread_call(call, operation),
            Syscall::Time(operation) => self.time_call(call, operation),
            Syscall::Name(operation) => self.name_call(operation),
            Syscall::Data { descriptor, operation } => self.data_call(descriptor, operation),
            Syscall::Metadata { file, operation } => self.metadata_call(file, operation),
            Syscall::System(operation) => self.system_call(operation),
            Syscall::End(operation) => self.end_call(operation),
            Syscall::Mark(mark) => {
                self.outside.mark(mark.to_mark());
                Ok(0)
            }
            Syscall::Step(_) | Syscall::Waker(_) => unreachable!("`attempt` answers it"),
            Syscall::Mapped(result) => Ok(result?),
            Syscall::Other => self.other_call(call.number),
        }
    }
}

impl Os {
    /// For the debugger and for reports. The variables of the program cannot be shown.
    pub fn show(&self, waits: &[String], out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Os { threads, net, files, .. } = self;
        let mut shown = out.debug_struct("Hosted");
        shown.field("threads", threads).field("waits", &waits).field("sockets", net).field("files", files).finish()
    }
}
