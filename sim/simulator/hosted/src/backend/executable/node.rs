//! One incarnation of a node that runs an executable: its threads, and what happens when one of them stops.

use super::accesses::Accesses;
use super::affinity::Turn;
use super::child::{Counters, Measure};
use super::context::{Cause, Context, NOT_ALLOWED};
use super::segments::Segments;
use super::signals::Interrupted;
use super::space::Space;
use super::stack::Stack;
use super::stepping::{Cycle, Event, TimeSlice};
use super::{cpuid, loader, patches};
use crate::abi::syscall::Syscall;
use crate::abi::{HEAP_BYTES, PAGE, SPIN_SECONDS, STACK, private};
use crate::backend::Backend;
use crate::backend::x86::{self, TRAP};
use crate::linux::call::{Call, Stop};
use crate::linux::signals::Delivery;
use crate::linux::threads::ThreadId;
use crate::linux::{Next, Os, Problem, READING_NANOS, SPIN_LIMIT};
use crate::setup::Command;
use contract::Time;
use contract::time::nanos;
use libc::{REG_EFL, REG_RAX, REG_RBX, REG_RCX, REG_RDX, REG_RIP, REG_RSP};
use scenario::foreign::Caller;
use std::collections::{BTreeMap, BTreeSet};

/// Measuring the memory in use is slow, so this many ticks pass between measurements.
const COUNT_EVERY: u32 = 16;
/// With many processes, a measurement is also that much rarer.
const SPACES_PER_COUNT: usize = 32;

pub(crate) struct Node {
    pub(super) os: Os,
    /// All but the running one, by their indices.
    pub(super) threads: BTreeMap<usize, Thread>,
    /// After `vfork`, two processes have the same one.
    pub(super) spaces: BTreeMap<usize, Space>,
    pub(super) segments: Segments,
    has_started: bool,
    /// Whether its address spaces have yet to learn that a shared start is over.
    is_sharing: bool,
    /// How many threads had ended at the last clean-up.
    pub(super) ended: Option<u64>,
    ticks: u32,
    /// The last reading of the wall clock in this turn.
    wall: Option<(Time, u64)>,
}

#[derive(Clone, Default)]
pub(super) struct Thread {
    pub id: ThreadId,
    pub space: usize,
    pub context: Context,
    /// The call that it has yet to finish.
    pub call: Option<Call>,
    /// The address of the word that is cleared when it exits, or 0.
    pub exit_word: usize,
    /// The address of the head of its list of robust mutexes, or 0.
    pub robust_list: usize,
    pub interrupted: Interrupted,
    pub cycle: Option<Cycle>,
}

impl Backend for Node {
    fn os(&mut self) -> &mut Os {
        &mut self.os
    }

    fn run_threads(&mut self) {
        let _turn = Turn::begin();
        self.wall = None;
        if !std::mem::replace(&mut self.has_started, true)
            && let Some(command) = self.os.boot()
        {
            self.start(command);
        }
        self.run_ready_threads();
        while self.os.is_observer_due() {
            let spawned = {
                let _caller = Caller::new(Box::new(kernel::Origin::default));
                self.os.advance_observer()
            };
            if let Some(command) = spawned {
                self.start(command);
            }
            // Scripts that are due together must all be loaded first, or each would end before the next begins.
            if self.os.is_observer_due() { self.clean_up() } else { self.run_ready_threads() }
        }
    }

    fn release(&mut self) {
        self.threads.clear();
        self.spaces.clear();
    }

    fn waits(&mut self) -> Option<Vec<contract::report::Wait>> {
        Some(self.threads.values().map(|it| self.os.describe_wait(it.id, &self.stack(it).walk())).collect())
    }
}

impl Node {
    pub fn new(mut os: Os) -> Node {
        os.threads.spawn(None, os.process().id);
        Node {
            is_sharing: os.is_in_shared_start(),
            os,
            threads: BTreeMap::new(),
            spaces: BTreeMap::new(),
            segments: Segments::default(),
            has_started: false,
            ended: None,
            ticks: 0,
            wall: None,
        }
    }

    fn run_ready_threads(&mut self) {
        self.clean_up();
        while let Some(id) = self.os.next_thread() {
            let mut thread = self.threads.remove(&id.index()).expect("a thread that has ended is not run");
            let is_ready = loop {
                let goes_on = self.advance(&mut thread) && self.is_alive(&thread);
                if !goes_on || self.os.process().is_stopped || self.ended != Some(self.os.threads.ended) {
                    break goes_on;
                }
            };
            if is_ready {
                self.os.threads.requeue();
            }
            self.threads.insert(id.index(), thread);
            self.clean_up();
        }
    }

    /// Loads a program into the current process, which is a child of init.
    fn start(&mut self, mut command: Command) {
        let _caller = Caller::new(Box::new(kernel::Origin::default));
        self.os.search_program(&mut command);
        match loader::load(&mut self.os, &mut command) {
            Ok(loaded) => {
                let thread = self.adopt(loaded);
                self.threads.insert(thread.id.index(), thread);
            }
            Err(Stop::Refused(refusal)) => _ = self.os.refuse(&refusal),
            Err(stop) => {
                let error = if let Stop::Errno(number) = stop { number } else { 0 };
                self.os.give_up(Problem::CannotLoad { path: command.path, error });
            }
        }
    }

    /// Lets the running thread go on as this program.
    pub(super) fn adopt(&mut self, loaded: loader::Loaded) -> Thread {
        let loader::Loaded { space, context, command, name, arguments } = loaded;
        self.os.replace_program(command, &name, arguments);
        // Its old space may now be unused.
        self.ended = None;
        Thread { id: self.os.threads.current, space: self.add_space(space), context, ..Thread::default() }
    }

    pub(super) fn add_space(&mut self, space: Space) -> usize {
        let number = (0..=self.spaces.len()).find(|number| !self.spaces.contains_key(number)).expect("one is free");
        self.spaces.insert(number, space);
        number
    }

    pub(super) fn space(&mut self, thread: &Thread) -> &mut Space {
        self.spaces.get_mut(&thread.space).expect("a space lasts as long as its threads")
    }

    /// Drops the threads that have ended, before their places are used again, and the spaces that only they had.
    fn clean_up(&mut self) {
        if self.ended.replace(self.os.threads.ended) == self.ended {
            return;
        }
        let ended: Vec<_> = self.threads.extract_if(.., |_, thread| self.os.threads.has_ended(thread.id)).collect();
        for (_, thread) in ended {
            self.abandon_mutexes(&thread);
            if let Some(call) = thread.call {
                self.os.abandon(call);
            }
        }
        let used = BTreeSet::from_iter(self.threads.values().map(|thread| thread.space));
        self.spaces.retain(|number, _| used.contains(number));
        self.os.release_views();
        self.os.announce();
    }

    fn is_alive(&self, thread: &Thread) -> bool {
        self.os.end.is_none() && !self.os.threads.has_ended(thread.id)
    }

    fn stack(&self, thread: &Thread) -> Stack {
        let space = &self.spaces[&thread.space];
        Stack::new(&thread.context, &space.link.memory, &space.code)
    }

    /// Attributes what happens from now on to the lines at which this thread is.
    fn caller(&self, thread: &Thread) -> Caller {
        let stack = self.stack(thread);
        Caller::new(Box::new(move || stack.walk()))
    }

    /// Attempts the thread's call, enters a handler, or runs it to its next event. Returns whether it keeps its turn.
    fn advance(&mut self, thread: &mut Thread) -> bool {
        if self.is_sharing && !self.os.is_in_shared_start() {
            self.is_sharing = false;
            self.spaces.values_mut().for_each(|space| space.link.end_start());
        }
        if let Some(call) = thread.call.take() {
            let _caller = self.caller(thread);
            return self.attempt(thread, call);
        } else if self.os.has_signal() {
            let _caller = self.caller(thread);
            if let Some(delivery) = self.os.take_signal() {
                self.enter_handler(thread, &delivery, delivery.info.words());
            }
            return true;
        }
        let event = self.run(thread);
        let _caller = self.caller(thread);
        self.os.spend_readings();
        // Real time has decided what an overrun has stored, so that must not reach the disk.
        if matches!(event, Event::Silent) {
            self.os.note_overrun();
        } else if !self.write_back(thread) {
            return false;
        }
        match event {
            Event::Call => return self.attempt(thread, Call::of(&thread.context.system_call())),
            Event::Fault(cause) => return self.take_fault(thread, cause),
            Event::Preempted => _ = self.os.attempt(&mut Call::new(private::PREEMPT), &Syscall::Other),
            Event::Pause(pause) => self.os.pause(pause),
            Event::BusyWait => _ = self.os.attempt(&mut Call::new(private::BUSY_WAIT), &Syscall::Other),
            Event::Cycle(cycle) => {
                thread.cycle = Some(cycle);
                self.os.attempt(&mut Call::new(private::CYCLE), &Syscall::Other);
            }
            Event::Silent => self.os.give_up(Problem::Overrun(format!(
                "a thread computed for {SPIN_SECONDS} s without a system call: \
                 end the loop, or call `sched_yield` in it\n{SPIN_LIMIT}"
            ))),
            Event::Tick => self.os.give_up(Problem::Overrun(format!(
                "a node uses more than {} GiB of memory: configure smaller caches, or look for a leak",
                HEAP_BYTES >> 30
            ))),
        }
        false
    }

    /// Returns whether the program goes on.
    pub(super) fn write_back(&mut self, thread: &Thread) -> bool {
        let dirty = self.space(thread).take_dirty();
        if dirty.is_empty() {
            return true;
        }
        self.record_mutexes(thread);
        self.os.write_back(dirty)
    }

    /// Returns a tick only if the node uses too much memory.
    fn run(&mut self, thread: &mut Thread) -> Event {
        let now = self.os.outside.now;
        let wall = self.wall.filter(|(at, _)| *at == now).map(|(_, wall)| wall);
        let wall = wall.unwrap_or_else(|| nanos(self.os.clock(libc::CLOCK_REALTIME)));
        let readings = self.os.pace.free_readings();
        let countdown = self.take_countdown(thread);
        let [monotonic, last_wall] = [nanos(self.os.clock(libc::CLOCK_MONOTONIC)), wall]
            .map(|clock| clock.saturating_add(u64::from(readings) * READING_NANOS) as usize);
        let clocks = Counters { monotonic, wall: last_wall, readings: readings as usize, steps: 0 };
        self.os.note_running();
        let mut slice = TimeSlice::new(clocks, countdown, thread.cycle.take());
        self.os.begin_slice(thread.context[REG_RSP]);
        if self.os.busy.is_stepping() {
            slice = TimeSlice::stepped(clocks);
        }
        let mut accesses = if slice.is_free() { self.plan_pause(thread) } else { None };
        let event = loop {
            let space = self.spaces.get_mut(&thread.space).expect("a space lasts as long as its threads");
            let mut event = space.link.run(&mut slice, &mut thread.context, &mut self.os.busy);
            if matches!(event, Event::Tick) {
                self.os.outside.check_alarm();
            }
            if let Some(accesses) = &mut accesses {
                let Some(other) = accesses.filter(event, space, &mut slice) else { continue };
                event = other;
            }
            match event {
                Event::Fault(cause) if is_routine(&mut self.os, space, &mut thread.context, cause) => {}
                Event::Tick if self.has_memory_left() => {}
                event => break event,
            }
        };
        if let Some(accesses) = accesses {
            accesses.finish(self.space(thread));
        }
        let used = readings - (slice.counters.readings as isize).clamp(0, readings as isize) as u32;
        self.os.pace.count_readings(used);
        self.os.take_readings(used);
        self.wall = Some((self.os.outside.now, wall + u64::from(used) * READING_NANOS));
        event
    }

    /// Single steps are slow. A process with one thread meets others only in shared memory, where pauses do better.
    /// The incarnations without pauses still let a signal arrive at any instruction.
    fn take_countdown(&mut self, thread: &Thread) -> u32 {
        let countdown = self.os.preemption.take_countdown();
        let has_siblings = || self.threads.values().any(|other| other.space == thread.space);
        if countdown > 0 && self.os.pauses.are_drawn() && !has_siblings() { 0 } else { countdown }
    }

    fn plan_pause(&mut self, thread: &Thread) -> Option<Accesses> {
        if !self.os.pauses.are_possible() || self.spaces.len() < 2 || !self.space(thread).has_shared() {
            return None;
        }
        let pause = self.os.pauses.plan(self.os.outside.now)?;
        Some(Accesses::count(pause, self.space(thread)))
    }

    fn has_memory_left(&mut self) -> bool {
        self.ticks += 1;
        let fits =
            |measure| self.spaces.values().map(|it| it.link.resident_bytes(measure)).sum::<usize>() <= HEAP_BYTES;
        !self.ticks.is_multiple_of(COUNT_EVERY * self.spaces.len().div_ceil(SPACES_PER_COUNT) as u32)
            || fits(Measure::Whole)
            // Forked workers share most of their pages, and those of PostgreSQL all its buffers.
            || self.spaces.len() > 1 && fits(Measure::Share)
    }

    fn take_fault(&mut self, thread: &mut Thread, cause: Cause) -> bool {
        let instruction = forbidden_instruction(&self.spaces[&thread.space], &thread.context, cause);
        let Some(counter_len) = patches::trapped_counter(instruction) else {
            match self.os.take_fault(cause.signal) {
                Some(delivery) => self.enter_handler(thread, &delivery, cause.words()),
                None => self.crash(cause),
            }
            return true;
        };
        if counter_len == 3 {
            // `RDTSCP` also names the core.
            thread.context[REG_RCX] = 0;
        }
        let next = self.os.attempt(&mut Call::new(private::COUNTER), &Syscall::Other);
        if let Next::Return(counter) | Next::Yield(counter) = next {
            thread.context[REG_RAX] = counter as u32 as usize;
            thread.context[REG_RDX] = counter as usize >> 32;
            thread.context[REG_RIP] += counter_len;
        }
        matches!(next, Next::Return(_))
    }

    fn enter_handler(&mut self, thread: &mut Thread, delivery: &Delivery, info: [usize; 4]) {
        let memory = &self.spaces[&thread.space].link.memory;
        let stack = self.os.threads[thread.id].signals.stack;
        thread.cycle = None;
        if thread.interrupted.enter(&mut thread.context, memory, delivery, info, stack).is_err() {
            self.os.crash_by(libc::SIGSEGV, true, false);
        }
    }

    fn crash(&mut self, Cause { signal, code, address }: Cause) {
        let is_access = signal == libc::SIGSEGV && code != libc::SI_KERNEL;
        let is_overflow = STACK.start.wrapping_sub(address) < STACK.len();
        self.os.crash_by(signal, is_access && is_overflow, is_access && address < PAGE);
    }
}

/// The first bytes of the instruction, if the processor has refused it. Otherwise zeros.
fn forbidden_instruction(space: &Space, context: &Context, cause: Cause) -> [u8; 5] {
    let mut bytes = [0; 5];
    if (cause.signal, cause.code) == (libc::SIGSEGV, libc::SI_KERNEL) {
        // A shorter one may end with its page.
        let _ = space.link.memory.read(context[REG_RIP], &mut bytes);
    }
    bytes
}

/// Deals with a fault that the program must not notice. Returns whether it was one.
fn is_routine(os: &mut Os, space: &mut Space, context: &mut Context, cause: Cause) -> bool {
    let instruction = forbidden_instruction(space, context, cause);
    if let Some((register, len)) = patches::trapped_random(instruction) {
        let name = x86::name(register.number);
        context[name] = register.after_write(context[name], os.random_word() as usize);
        context[REG_EFL] = context[REG_EFL] & !x86::ARITHMETIC | x86::CARRY;
        context[REG_RIP] += len;
        return true;
    }
    if let [0x0f | TRAP, 0xa2, ..] = instruction {
        let answer = cpuid::answer(context[REG_RAX] as u32, context[REG_RCX] as u32);
        for (register, value) in
            [(REG_RAX, answer.eax), (REG_RBX, answer.ebx), (REG_RCX, answer.ecx), (REG_RDX, answer.edx)]
        {
            context[register] = value as usize;
        }
        context[REG_RIP] += 2;
        return true;
    }
    let may_be_store = (cause.signal, cause.code) == (libc::SIGSEGV, NOT_ALLOWED) && cause.address != context[REG_RIP];
    may_be_store && space.allow_stores(cause.address, 1)
}
