//! The Linux of one node: its processes, descriptors, sockets, files, threads and clocks.
//!
//! It has no `unsafe` code, and reaches the program's memory only through the arguments that [`crate::abi`] has decoded.
//! It imports no back end: each one declares its [`capabilities`].
//! It judges nothing: an [`Observer`] hears what happens.

pub mod busy_wait;
pub mod call;
pub mod capabilities;
mod child_kills;
mod commands;
mod control;
mod credentials;
mod descriptors;
mod diagnostics;
mod endings;
mod files;
mod gaps;
mod ids;
mod job_control;
mod lifecycle;
pub mod net;
mod observer;
mod pace;
pub mod pauses;
mod pending;
mod poll;
mod prctl;
mod preemption;
mod privileges;
mod process;
mod shared_start;
mod sigio;
mod signalfd;
pub mod signals;
pub mod stacks;
mod strace;
mod system;
pub mod tasks;
mod termination;
pub mod threads;
mod time;
mod waiting;
mod wake_ups;

use crate::abi::private;
use crate::abi::syscall::{ObserverCall, Syscall};
use crate::outside::{Input, Outside, Random};
use crate::setup::Setup;
use call::{Call, Reply, Stop};
use contract::machine::DiskTiming;
use contract::{Duration, Time};
use descriptors::{Descriptors, Object};
use std::sync::Arc;
use threads::{ThreadId, Threads};

pub(crate) use control::Control;
pub(crate) use descriptors::Dialect;
pub use endings::End;
pub use files::{encoding, mapped, mounted, overlay, robust};
pub use ids::{Handle, SocketId};
pub(crate) use observer::{Flow, IoError, Observation, Observer, Problem, Response, SocketEvent, Transfer};
pub(crate) use process::{Arguments, Exit, Process};
pub(crate) use time::READING_NANOS;

/// This explanation gets a line of its own, because the first line of a failure is its signature in stored files.
pub const SPIN_LIMIT: &str = "this is a limit of the simulator, and the program may be correct: \
    a long computation cannot be told from an endless one";

/// How a thread goes on after an attempt at a call.
#[derive(Clone, Copy)]
pub enum Next {
    Return(isize),
    /// Return when it runs again.
    Yield(isize),
    /// Attempt the call again when it runs again.
    Retry,
    /// Run its signal handlers, and attempt the call again.
    Restart,
}

/// The subsystems of a node. Each owns its state, and the methods of `Os` are the operations that need several.
pub struct Os {
    pub setup: Arc<Setup>,
    pub outside: Outside,
    /// Set when the program ends, until the cell takes it.
    pub end: Option<End>,

    // What runs.
    processes: process::Processes,
    pub threads: Threads,
    termination: Option<termination::Termination>,

    // When it runs.
    clock: time::Clock,
    pub pace: pace::Pace,
    pub preemption: preemption::Preemption,
    pub pauses: pauses::Pauses,
    pub busy: busy_wait::BusyWaits,
    streak: wake_ups::Streak,
    quirks: waiting::Quirks,
    shared_start: Option<Box<shared_start::SharedStart>>,

    // Its input and output.
    descriptors: Descriptors,
    owners: sigio::Owners,
    net: net::Net,
    files: files::Files,
    /// Descriptions whose readiness may have grown, until they are announced. Any subsystem adds to them.
    changed: Vec<Handle>,
    /// The program's random bytes. A stream of its own, so that the choices of this Linux do not shift it.
    entropy: Random,

    // Who watches it.
    attached: observer::Attached,
    pub diagnostics: diagnostics::Diagnostics,
    pub deadlock: stacks::Deadlock,
    pub tasks: tasks::Tasks,
}

impl Os {
    /// `observer` gets a random stream of its own. A start that other runs share draws from `shared`.
    pub fn new(
        setup: &Arc<Setup>,
        mut outside: Outside,
        mut shared: Option<Random>,
        observer: impl FnOnce(Random) -> Box<dyn Observer>,
    ) -> Os {
        // These streams take nothing from the main one, so that one more draw here does not shift the schedule.
        let mut seeds = Random(!outside.random.0);
        let preemption = preemption::Preemption::new(Random(seeds.bits()), outside.conditions.preemptions, setup);
        let mut threads = Threads::default();
        threads.has_priorities = preemption.has_priorities();
        let quirks = waiting::Quirks::draw(Random(seeds.bits()));
        let first_id = process::draw_first_id(setup, shared.as_mut().unwrap_or(&mut seeds));
        threads.first_number = first_id;
        let pauses = if setup.capabilities.has_processes { outside.conditions.preemptions } else { 0 };
        let mut os = Os {
            setup: Arc::clone(setup),
            end: None,
            processes: process::Processes::new(setup, first_id),
            threads,
            pauses: pauses::Pauses::new(Random(seeds.bits()), pauses),
            attached: observer::Attached::new(observer(Random(seeds.bits()))),
            termination: None,
            clock: time::Clock::default(),
            pace: pace::Pace::draw(outside.random.clone()),
            preemption,
            busy: busy_wait::BusyWaits::default(),
            streak: wake_ups::Streak::default(),
            quirks,
            shared_start: None,
            entropy: Random(outside.random.bits()),
            descriptors: Descriptors::default(),
            owners: sigio::Owners::default(),
            net: net::Net::new(setup, &mut outside),
            files: files::Files::default(),
            changed: Vec::new(),
            diagnostics: diagnostics::Diagnostics::default(),
            deadlock: stacks::Deadlock::default(),
            tasks: tasks::Tasks::default(),
            outside,
        };
        if os.outside.conditions.has_quirks && os.quirks.has_slow_lookups {
            os.net.lookup_time = net::LookupTime::Slow;
        }
        os.open_standard_streams();
        if let Some(seeds) = shared {
            os.begin_shared_start(seeds);
        }
        os
    }

    fn open_standard_streams(&mut self) -> [Handle; 3] {
        self.descriptors.opens_inheritable = true;
        [Object::Null, Object::Output, Object::Output]
            .map(|object| self.open_object(object, libc::O_RDWR).expect("there is room").handle)
    }

    /// Begins a turn.
    #[inline]
    pub fn begin(&mut self, now: Time, input: Input) {
        self.outside.begin(now, &input);
        self.follow_shared_start(matches!(&input, Input::Packet { packet, .. } if packet.has_data()));
        self.net.begin_turn();
        if self.outside.layout.own_folder().is_some() {
            self.catch_up_with_disk();
        }
        self.diagnostics.is_traced = self.outside.is_traced(&self.setup.name);
        self.pace.begin_turn(now, matches!(input, Input::Packet { .. }), self.outside.is_simulated);
        match input {
            Input::Time => self.expire(),
            Input::Notice(notice) => self.take_notice(notice),
            Input::Packet { from, packet } => self.receive(from, packet),
        }
        self.signal_owners();
        self.announce();
    }

    /// Fires the timers of sockets, `timerfd`s and threads that are due.
    fn expire(&mut self) {
        let now = self.outside.now;
        self.expire_sockets();
        self.expire_timers();
        self.expire_alarm();
        self.expire_termination();
        self.threads.wake(|_, until| until.is_some_and(|until| until <= now));
    }

    /// When the process needs a turn even if no packet arrives.
    #[inline]
    pub fn due(&self) -> Option<Time> {
        let free = self.threads.is_any_ready().then_some(self.pace.busy_until());
        let (stop, observer) = (self.termination_due(), self.attached.get().and_then(Observer::due));
        [free, stop, self.threads.due(), self.net.due(), self.next_expiry(), self.next_alarm(), observer]
            .into_iter()
            .flatten()
            .min()
    }

    /// The thread to run; `None` ends the turn.
    #[inline]
    pub fn next_thread(&mut self) -> Option<ThreadId> {
        if self.end.is_some() || self.pace.is_busy() {
            return None;
        }
        let thread = loop {
            let thread = self.threads.next(&mut self.outside.random).or_else(|| self.examine_deadlock())?;
            self.processes.switch_to(self.threads[thread].process);
            if !self.process().is_stopped {
                break thread;
            }
            self.threads.suspend(call::Wait::Stopped, None);
        };
        if self.threads.count() > 1 {
            self.preemption.offer();
            self.threads.stir_spinners(self.outside.now);
        }
        Some(thread)
    }

    /// Draws the result of `RDRAND`.
    pub fn random_word(&mut self) -> u64 {
        self.entropy.bits()
    }

    /// Ends a turn. Returns whether the program has ended in it.
    #[inline]
    pub fn conclude(&mut self) -> bool {
        self.spend_readings();
        self.pace.end_turn(self.outside.now);
        if self.outside.layout.own_folder().is_some() {
            self.hand_disk_over();
        }
        if let Some(End::Succeeded | End::Failed(_)) = self.end {
            self.close_all();
            self.changed.clear();
        }
        if self.end.is_some() {
            self.end_all_threads();
            for process in self.processes.iter_mut() {
                process.signals.alarm = None;
            }
            self.files.forget_views();
        }
        self.end.is_some()
    }

    /// Reads the monotonic clock, unless the thread is due to back off. Half of all calls do that. It runs in guest mode,
    /// so it must not allocate, panic or use a thread-local variable.
    #[inline(always)]
    pub fn quick_clock(&mut self) -> Option<libc::timespec> {
        if !self.pace.count_quick_reading() {
            return None;
        }
        self.take_readings(1);
        Some(call::timespec(self.monotonic()))
    }

    /// Gives up a call that has waited, because its thread has ended or will begin it again.
    pub fn abandon(&mut self, call: Call) {
        if let Some(handle) = call.held {
            self.release(handle);
            self.announce();
        }
    }

    #[inline]
    pub fn attempt(&mut self, call: &mut Call, syscall: &Syscall<'_>) -> Next {
        self.spend_readings();
        if let Syscall::Library(operation) = *syscall {
            return Next::Return(self.library_call(operation));
        }
        if let Syscall::Waker(operation) = *syscall {
            self.tasks.see(operation);
            return Next::Return(0);
        }
        if self.deadlock.has_begun() {
            return self.show_stack();
        }
        match (syscall, call.number) {
            (_, private::SPIN) => self.note_overrun(),
            _ if self.busy.is_borderline => return self.fail_borderline(),
            (Syscall::Observer(operation), _) => return self.call_observer(*operation),
            (_, private::DISARM) => return Next::Return(0),
            (_, private::PREEMPT) => return self.preempt(),
            (_, private::PAUSE | private::CYCLE) => return self.spin(call.number == private::CYCLE),
            (_, private::BUSY_WAIT) => return self.sleep_in_loop(),
            _ => self.note_call(),
        }
        let before = self.outside.now;
        if !call.has_waited {
            call.began = before;
        }
        if self.disk_timing() == DiskTiming::Deferred && self.stalls_before(call, syscall) {
            return Next::Retry;
        }
        let result = match self.carry_out(call, syscall) {
            Ok(value) => value as isize,
            Err(Stop::Errno(libc::EPIPE)) => self.break_pipe(syscall),
            Err(Stop::Errno(number)) => -(number as isize),
            Err(Stop::Refused(refusal)) => return self.refuse(&refusal),
            Err(Stop::Gap(_)) => unreachable!("`carry_out` answers it"),
            Err(Stop::Wait { on, until }) => {
                if let Syscall::Descriptor { descriptor, .. } | Syscall::Socket { descriptor, .. } = *syscall {
                    self.hold(call, descriptor);
                }
                self.settle(before);
                // Any change of a descriptor wakes every `poll`, so waiting again is no sign of progress.
                if !call.has_waited {
                    self.pace.note_wait();
                }
                let thread = self.threads.running_mut();
                (thread.misses, thread.hits) = (0, 0);
                match self.wait_in(call, on, until) {
                    Some(Next::Return(result)) => result,
                    next => return next.unwrap_or(Next::Retry),
                }
            }
        };
        if result < 0 && self.setup.capabilities.has_loader {
            self.observe_error(call, syscall, -result as i32);
        }
        if let Some(handle) = call.held.take() {
            self.release(handle);
        }
        self.settle(before);
        self.threads.running_mut().was_stopped = false;
        if call.mask.is_some() && !self.has_signal() {
            self.restore_mask();
        }
        self.check_limits();
        // A reading of a clock is too short to let another thread in.
        let took_time = self.outside.now != before && !matches!(syscall, Syscall::Time(_));
        self.proceed(call, syscall, result, took_time)
    }

    #[cold]
    fn call_observer(&mut self, operation: ObserverCall<'_>) -> Next {
        self.with_observer(|observer, linux| observer.answer(linux, operation)).unwrap_or(Next::Retry)
    }

    /// Reports the error of a call, if a disk or the network has failed it.
    #[inline]
    fn observe_error(&mut self, call: &Call, syscall: &Syscall<'_>, number: i32) {
        use libc::{ECONNABORTED, ECONNREFUSED, ECONNRESET, EHOSTUNREACH, ENOTCONN, EPIPE, ETIMEDOUT};
        let is_timeout = number == libc::EAGAIN && call.has_waited;
        if matches!(number, libc::EIO | libc::EMFILE | libc::ENOSPC | libc::EROFS) {
            self.observe(Observation::Error(IoError::Disk));
        } else if (is_timeout
            || matches!(number, ECONNABORTED | ECONNREFUSED | ECONNRESET | EHOSTUNREACH | ENOTCONN | EPIPE | ETIMEDOUT))
            && let Syscall::Descriptor { descriptor, .. } | Syscall::Socket { descriptor, .. } = *syscall
            && let Ok(handle) = self.handle_for(call, descriptor)
            && let Object::Socket(id) = self.descriptors[handle].object
        {
            self.observe_socket_error(id);
        }
    }

    /// Decides how the running thread goes on after a finished call.
    #[inline]
    fn proceed(&mut self, call: &Call, syscall: &Syscall<'_>, result: isize, took_time: bool) -> Next {
        if self.end.is_some() || self.threads.has_ended(self.threads.current) {
            Next::Retry
        } else if let Some(pause) = self.extend_streak(call, syscall, result) {
            self.stall(pause);
            Next::Yield(result)
        } else if !self.is_quiet(call) && self.yields(call, result, took_time) {
            Next::Yield(result)
        } else {
            Next::Return(result)
        }
    }

    /// Ends the run if the process has recorded too much, or never pauses.
    #[inline]
    fn check_limits(&mut self) {
        if self.outside.is_overfull() {
            self.exceed_history();
        } else if self.pace.is_endless() {
            let millions = pace::ENDLESS_CALLS / 1_000_000;
            self.give_up(Problem::Limit(format!(
                "a process has made {millions} million system calls with hardly a pause: end the loop"
            )));
        }
    }

    /// Whether the call only changes signal state. Runtimes make many of these, so they give no other thread a turn.
    #[inline]
    fn is_quiet(&mut self, call: &Call) -> bool {
        use libc::{SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_sigaltstack, SYS_tkill};
        [SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_sigaltstack, SYS_tkill].contains(&call.number)
            && self.pace.count_quiet_call()
    }

    #[inline]
    fn disk_timing(&self) -> DiskTiming {
        let overlaps = self.outside.conditions.overlaps_disk_calls && self.threads.count() > 1;
        match overlaps {
            _ if self.is_in_shared_start() => DiskTiming::Prepaid,
            true => DiskTiming::Deferred,
            false => DiskTiming::Blocking,
        }
    }

    #[inline]
    fn carry_out(&mut self, call: &mut Call, syscall: &Syscall<'_>) -> Reply {
        if call.is_prepaid {
            self.outside.timing = DiskTiming::Prepaid;
        }
        self.descriptors.opens_inheritable = call.opens_inheritable;
        let sent = self.outside.sent;
        let reply = self.dispatch(call, syscall);
        self.follow_shared_start(self.outside.sent > sent);
        self.outside.timing = self.disk_timing();
        if self.outside.touched.is_some() {
            self.refresh_mapped();
        }
        self.answer_gap(reply)
    }

    /// Fires the timers that expired during a call, and wakes threads whose descriptors became ready.
    #[inline]
    fn settle(&mut self, before: Time) {
        if self.outside.now != before {
            self.expire();
        }
        self.signal_owners();
        if !self.changed.is_empty() {
            self.announce();
        }
    }

    #[inline]
    fn is_empty_poll(&self, call: &Call, result: isize) -> bool {
        result == 0 && self.setup.capabilities.polling_calls.contains(&call.number)
    }

    /// Decides whether the running thread lets others run after a call.
    #[inline]
    fn yields(&mut self, call: &Call, result: isize, took_time: bool) -> bool {
        let is_clock =
            matches!(call.number, libc::SYS_clock_gettime | libc::SYS_gettimeofday | libc::SYS_time | private::COUNTER);
        let is_miss = self.is_empty_poll(call, result) || result == -(libc::EAGAIN as isize);
        let is_idle = is_clock || is_miss;
        self.pace.count_call(is_idle);
        if !is_clock && self.threads.count() > 1 {
            self.preemption.offer();
        }
        let pause = if !self.outside.owed.is_zero() {
            std::mem::take(&mut self.outside.owed)
        } else if std::mem::take(&mut self.threads.running_mut().spins) > 0 && call.number == libc::SYS_futex {
            // It was stopped with a lock, and would take that again before the thread that it has just woken.
            pace::LONGEST_BACKOFF
        } else if let Some(pause) = self.pace.back_off() {
            pause
        } else if is_miss && let Some(pause) = pace::count_miss(&mut self.threads.running_mut().misses) {
            pause
        } else if result > 0
            && self.setup.capabilities.polling_calls.contains(&call.number)
            && let Some(pause) = pace::count_hit(&mut self.threads.running_mut().hits)
        {
            pause
        } else if took_time && self.threads.is_varied && self.threads.count() > 1 && self.outside.random.one_in(2) {
            // Lets the other threads see what has arrived during the disk call, before its result.
            Duration::from_nanos(1)
        } else if self.threads.is_any_ready()
            && (call.number == libc::SYS_sched_yield
                || !is_clock && self.threads.is_varied && self.outside.random.one_in(4))
        {
            if is_idle {
                self.threads.demote();
            }
            self.threads.requeue();
            return true;
        } else {
            return false;
        };
        self.stall(pause);
        true
    }

    #[inline(always)]
    fn dispatch(&mut self, call: &mut Call, syscall: &Syscall<'_>) -> Reply {
        match *syscall {
            Syscall::Descriptor { descriptor, operation } => self.descriptor_call(call, descriptor, operation),
            Syscall::Socket { descriptor, operation } => self.socket_call(call, descriptor, operation),
            Syscall::Library(_) => unreachable!("`attempt` answers it"),
            Syscall::NewSocket(operation) => self.new_socket(operation),
            Syscall::Poll { operation, mask } => {
                call.mask = mask?;
                self.poll_call(call, operation)
            }
            Syscall::Thread(operation) => self.thread_call(call, operation),
            Syscall::Time(operation) => self.time_call(call, operation),
            Syscall::Name(operation) => self.name_call(call, operation),
            Syscall::Data { descriptor, operation } => self.data_call(descriptor, operation),
            Syscall::Metadata { file, operation } => self.metadata_call(file, operation),
            Syscall::System(operation) => self.system_call(operation),
            Syscall::End(operation) => self.end_call(operation),
            Syscall::Fact(fact) => {
                self.outside.mark(fact.to_fact());
                Ok(0)
            }
            Syscall::Observer(_) | Syscall::Waker(_) => unreachable!("`attempt` answers it"),
            Syscall::Answered(result) => Ok(result?),
            Syscall::Signal(operation) => self.signal_call(call, operation),
            Syscall::Process(operation) => self.process_call(operation),
            Syscall::Privilege(operation) => self.privilege_call(operation),
            Syscall::Other if call.number == private::COUNTER => Ok(self.clock.counter(self.monotonic())),
            Syscall::Copy(ref copy) => self.copy_call(call, copy),
            Syscall::Watch(operation) => self.watch_call(operation),
            Syscall::WriteWithFlags { descriptor, from, offset, flags } => {
                self.write_with_flags(call, descriptor, from?, offset, flags)
            }
            Syscall::Other => self.answer_by_level(call.number),
        }
    }
}

impl Os {
    /// Formats the node for the debugger and for reports. The variables of the program cannot be shown.
    pub fn show(&self, waits: &[String], out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Os { threads, net, files, .. } = self;
        let mut shown = out.debug_struct("Hosted");
        shown.field("threads", threads).field("waits", &waits).field("sockets", net).field("files", files).finish()
    }
}
