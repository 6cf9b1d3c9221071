//! A hosted program as a process of a plan.

use crate::application::Harness;
use crate::backend::{Backend, executable, function};
use crate::furnishing::furnish;
use crate::linux::net::Orphans;
use crate::linux::tasks::Tasks;
use crate::linux::{End, Os};
use crate::outside::{DIVERGED, Input, Outside, Random, Tape, diverge, report_to};
use crate::packet::Packet;
use crate::setup::{Code, Setup};
use contract::cell::{self, Blueprint, Cell, Stop};
use contract::machine::{Conditions, Notice};
use contract::plan::RoleKind;
use contract::program::Application;
use contract::report::{PacketKind, TcpSegment, Wait};
use contract::timer::Alarm;
use contract::{Duration, Fact, Halt, Host, Inbox as _, Payload, ProcessId, Protocol, Time};
use scenario::{Blame, Contact, Interruption, Report, Unwound};
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// An alarm that is this late was held up by a leap of the clocks, and may take seconds yet.
const OVERDUE: Duration = Duration::from_secs(60);

contract::inbox! { enum Inbox { Packet(Packet) } }

fn packet_in(message: Box<dyn Payload>) -> Option<Packet> {
    Inbox::from_payload(message).ok().map(|Inbox::Packet(packet)| packet)
}

pub struct Program(pub Arc<Setup>);

impl Blueprint for Program {
    fn boot(&self, host: &mut dyn Host) -> Result<Box<dyn Cell>, Halt> {
        self.0.install_files(host)?;
        let container = host.machine().and_then(|machine| machine.container(self.0.me));
        let setup = match container.map_or(0, |it| it.generation) {
            0 => Arc::clone(&self.0),
            generation => Arc::new(self.0.recreated(generation)),
        };
        if let Some(container) = container {
            let furnished = furnish(&setup, host, container.is_recreated);
            furnished.map_err(|error| Halt::new(format!("cannot make its container: {error}")))?;
        }
        report_to(host, Report::Started);
        let conditions = host.machine().map(|machine| machine.conditions());
        let shared_at =
            host.machine().and_then(|machine| machine.true_time().filter(|_| machine.conditions().shares_start));
        let boot = Boot {
            setup,
            seed: host.random(),
            message_bytes: host.message_bytes_max(),
            varies_threads: host.varies_threads(),
            conditions,
            shared_seed: shared_at.map(|at| xxh3_64_with_seed(self.0.name.as_bytes(), at.0)),
        };
        let state = RefCell::new(State::Recorded(Tape::default()));
        let mut hosted =
            Hosted { boot, state, generation: 0, armed: None, due: None, awaits_healing: false, awaits_relief: false };
        if self.0.kind == RoleKind::Workload || self.0.application().is_some_and(Application::takes_steps) {
            host.mark(Fact::new(oracles::convergence::BEGAN));
        }
        hosted.turn(Input::Time, host)?;
        Ok(Box::new(hosted))
    }

    fn accepts(&self, protocol: Protocol) -> bool {
        Inbox::accepts(protocol)
    }

    fn initial_files(&self) -> Option<&contract::program::InitialFiles> {
        static NONE: contract::program::InitialFiles = contract::program::InitialFiles::new();
        // `furnish` gives each user of a shared disk its own.
        Some(if self.0.layout.own_folder().is_some() { &NONE } else { &self.0.files })
    }

    fn packet_kind(&self, message: &dyn Payload) -> Option<PacketKind> {
        packet_in(message.clone_box())?.kind()
    }

    fn tcp_segment(&self, message: &dyn Payload) -> Option<TcpSegment> {
        packet_in(message.clone_box())?.tcp_segment()
    }

    fn without_cut_secret(&self, message: &dyn Payload) -> Option<Box<dyn Payload>> {
        let mask = Some(&self.0.mask).filter(|mask| mask.longest() > 0)?;
        Some(Box::new(packet_in(message.clone_box())?.without_cut_secret(mask)?))
    }

    fn answer_while_down(&self, message: Box<dyn Payload>) -> Option<Box<dyn Payload>> {
        Some(Box::new(packet_in(message)?.refusal()?))
    }
}

/// The parameters that, with the tape, determine an incarnation.
#[derive(Clone)]
struct Boot {
    setup: Arc<Setup>,
    seed: u64,
    message_bytes: usize,
    varies_threads: bool,
    /// `None` on a real host.
    conditions: Option<Conditions>,
    /// The seed of a start that other runs share.
    shared_seed: Option<u64>,
}

impl Boot {
    /// A Linux that is about to replay `tape`.
    fn os(&self, tape: Tape) -> Os {
        let mut outside = Outside::new(self.seed, self.message_bytes, tape);
        outside.conditions = self.conditions.unwrap_or_default();
        outside.is_simulated = self.conditions.is_some();
        outside.has_tmpfs = outside.is_simulated && self.setup.capabilities.has_tmpfs;
        outside.layout = Arc::clone(&self.setup.layout);
        let conditions = outside.conditions;
        let harness = |random| Box::new(Harness::new(&self.setup, conditions, random)) as _;
        let mut os = Os::new(&self.setup, outside, self.shared_seed.map(Random), harness);
        os.threads.is_varied = self.varies_threads;
        os
    }

    fn process(&self, tape: Tape) -> Box<dyn Backend> {
        match self.setup.code {
            Code::Function(main) => Box::new(function::Process::new(&self.setup, main, self.os(tape))),
            Code::Executable(_) => Box::new(executable::Node::new(self.os(tape))),
        }
    }
}

enum State {
    /// A clone that has not been used yet. Most never are.
    Recorded(Tape),
    Running(Box<dyn Backend>),
}

impl State {
    #[inline]
    fn process(&mut self, boot: &Boot) -> &mut dyn Backend {
        if let State::Recorded(tape) = self {
            let mut process = boot.process(tape.clone());
            replay(&mut *process, tape);
            *self = State::Running(process);
        }
        let State::Running(process) = self else { unreachable!("it has just been replayed") };
        &mut **process
    }

    /// Replaces a process that has overrun with one that replays its tape, and then finishes the turn for `host`.
    #[cold]
    fn rewind(&mut self, boot: &Boot, host: &mut dyn Host) {
        let tape = self.process(boot).os().outside.tape.clone();
        let digest = tape.digest;
        *self = State::Running(boot.process(tape));
        let process = self.process(boot);
        process.os().outside.begin_rewind(digest);
        while process.os().outside.is_rewinding() && process.os().end.is_none() {
            let Some((now, input)) = process.os().outside.next_turn() else { break };
            process.turn(now, input, Some(host));
        }
        if process.os().outside.is_rewinding() && !matches!(process.os().end, Some(End::Unwound(_))) {
            diverge();
        }
    }
}

#[inline(never)]
fn replay(process: &mut dyn Backend, tape: &Tape) {
    while let Some((now, input)) = process.os().outside.next_turn() {
        process.turn(now, input, None);
        if let Some(End::Unwound(payload)) = process.os().end.take() {
            resume_unwind(payload);
        }
    }
    if process.os().outside.tape.digest != tape.digest {
        diverge();
    }
}

/// Where each thread and each task waits. They must run to show their stacks, so this uses copies of the process.
fn waits(boot: &Boot, tape: &Tape) -> Vec<Wait> {
    let Code::Function(main) = boot.setup.code else { return Vec::new() };
    let watched = |tasks: Tasks| {
        let mut process = function::Process::new(&boot.setup, main, boot.os(tape.clone()));
        process.watch_tasks(tasks);
        replay(&mut process, tape);
        process
    };
    let mut process = watched(Tasks::default());
    let waiting = process.waiting_tasks();
    process.os().ask_for_stacks();
    let now = process.os().outside.now;
    process.turn(now, Input::Time, None);
    let mut waits = process.os().deadlock.take_waits();
    // A stack is costly, and only now is it known which ones are needed.
    if !waiting.is_empty() {
        waits.extend(Tasks::describe(&watched(Tasks::with_stacks_of(&waiting)).waiting_tasks()));
    }
    waits
}

struct Hosted {
    boot: Boot,
    /// In a cell, so that looking at a clone can replay it.
    state: RefCell<State>,
    /// The generation of the latest alarm. Earlier alarms are ignored.
    generation: u32,
    armed: Option<Time>,
    /// When it needs its next turn. An alarm for an earlier time stays armed.
    due: Option<Time>,
    /// Every clone is asked about these, and must not be replayed for them.
    awaits_healing: bool,
    awaits_relief: bool,
}

impl Hosted {
    /// A program's failures all state their reason, so any other panic is a failed assertion of the simulator.
    fn turn(&mut self, input: Input, host: &mut dyn Host) -> Result<(), Halt> {
        Interruption::Failed(Blame::Simulator).unless_stated(|| self.run_turn(input, host))
    }

    fn run_turn(&mut self, input: Input, host: &mut dyn Host) -> Result<(), Halt> {
        let state = self.state.get_mut();
        let began = host.now();
        #[allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "only a command's progress shows it")]
        let stopwatch = self.boot.setup.capabilities.has_loader.then(std::time::Instant::now);
        state.process(&self.boot).turn(began, input, Some(host));
        while state.process(&self.boot).os().busy.wants_rewind {
            state.rewind(&self.boot, host);
        }
        let os = state.process(&self.boot).os();
        if os.busy.has_unproved_loop {
            report_to(host, Report::UnprovedLoop);
        }
        if let Some(stopwatch) = stopwatch {
            report_to(host, Report::Cost { system_calls: os.pace.calls(), real_time: stopwatch.elapsed() });
        }
        self.awaits_healing = os.wants(Notice::Healed);
        self.awaits_relief = os.setup.capabilities.has_loader && os.wants(Notice::Relieved);
        let mut due = os.due();
        if let Some(end) = os.end.take() {
            ended(end, os, host)?;
            // After disk calls its last facts lie in the future, and a world without events would stop before them.
            due = due.or(Some(os.outside.now).filter(|now| *now > began));
        }
        self.due = due;
        // An alarm that rings too early does no harm, and saves setting one in each turn.
        if let Some(due) = due.filter(|due| self.armed.is_none_or(|armed| *due < armed || armed + OVERDUE < began)) {
            (self.armed, self.generation) = (Some(due), self.generation.wrapping_add(1));
            // A drifting clock rounds, and the process must not spin on the rest.
            let after = due.since(os.outside.now).max(Duration::from_micros(1));
            host.arm(Alarm { slot: 0, generation: self.generation }, after);
        }
        Ok(())
    }

    /// Panics if the program acts differently in the replay that this needs.
    fn find_waits(&self) -> Vec<Wait> {
        let mut state = self.state.borrow_mut();
        let process = state.process(&self.boot);
        process.waits().unwrap_or_else(|| waits(&self.boot, &process.os().outside.tape))
    }

    fn receive(&mut self, from: ProcessId, Inbox::Packet(packet): Inbox, host: &mut dyn Host) -> Result<(), Stop> {
        if self.boot.setup.capabilities.has_loader && from != self.boot.setup.me && packet.has_data() {
            report_to(host, Report::Contact(Contact::Receives));
        }
        Ok(self.turn(Input::Packet { from, packet }, host)?)
    }
}

/// After a successful end the machine stays up, and delivers what the program has written.
#[cold]
fn ended(end: End, os: &Os, host: &mut dyn Host) -> Result<(), Halt> {
    match (end, os.setup.kind) {
        (End::Unwound(payload), _) if !host.in_production() => resume_unwind(payload),
        // A real process reports through its error output.
        (End::Unwound(payload), _) => match payload.downcast::<Unwound>() {
            Ok(unwound) => panic!("{}", unwound.caught),
            Err(payload) => resume_unwind(payload),
        },
        (End::Succeeded | End::Failed(_), _) if os.is_terminating() => {
            return halt(Halt::new("stopped by SIGTERM"), os, host);
        }
        (End::Succeeded, RoleKind::System) => {}
        (End::Succeeded, RoleKind::Workload) => host.mark(Fact::new("workload.done")),
        (End::Failed(why), _) => return halt(why, os, host),
    }
    Ok(())
}

fn halt(why: Halt, os: &Os, host: &mut dyn Host) -> Result<(), Halt> {
    // A real host carries no connections on, so their peers must not wait for the rest.
    if !os.outside.is_simulated {
        for (to, packet) in os.orphans(0).map_or_default(Orphans::reset_unfinished) {
            host.send(to, Box::new(packet));
        }
    }
    Err(why)
}

impl Cell for Hosted {
    fn deliver(&mut self, from: ProcessId, payload: Box<dyn Payload>, host: &mut dyn Host) -> Result<(), Stop> {
        self.receive(from, Inbox::from_payload(payload).map_err(Stop::Refused)?, host)
    }

    fn deliver_bytes(&mut self, from: ProcessId, tag: Protocol, bytes: &[u8], host: &mut dyn Host) -> Result<(), Stop> {
        self.receive(from, Inbox::from_bytes(tag, bytes).map_err(Stop::Refused)?, host)
    }

    fn fire(&mut self, alarm: Alarm, host: &mut dyn Host) -> Result<bool, Stop> {
        if !self.is_live(alarm) {
            return Ok(false);
        }
        self.armed = None;
        self.turn(Input::Time, host)?;
        Ok(true)
    }

    fn is_live(&self, alarm: Alarm) -> bool {
        self.armed.is_some() && alarm == Alarm { slot: 0, generation: self.generation }
    }

    fn clone_cell(&self) -> Box<dyn Cell> {
        let tape = match &mut *self.state.borrow_mut() {
            State::Recorded(tape) => tape.clone(),
            State::Running(process) => process.os().outside.tape.clone(),
        };
        Box::new(Hosted { boot: self.boot.clone(), state: RefCell::new(State::Recorded(tape)), ..*self })
    }

    fn inspect(&self) -> String {
        let shown = || {
            let waits: Vec<String> = self.find_waits().iter().map(Wait::to_string).collect();
            let mut state = self.state.borrow_mut();
            let os = state.process(&self.boot).os();
            format!("{:#?}", std::fmt::from_fn(|out| os.show(&waits, out)))
        };
        catch_unwind(AssertUnwindSafe(shown)).unwrap_or_else(|_| DIVERGED.to_owned())
    }

    fn waits(&self) -> Vec<Wait> {
        catch_unwind(AssertUnwindSafe(|| self.find_waits())).unwrap_or_default()
    }

    fn timers(&self) -> Vec<(u64, Time)> {
        self.state.borrow_mut().process(&self.boot).os().timers()
    }

    fn due(&self) -> Option<Time> {
        self.due
    }

    fn wants(&self, notice: Notice) -> bool {
        match notice {
            Notice::Healed => self.awaits_healing,
            Notice::Relieved => self.awaits_relief,
            _ => self.state.borrow_mut().process(&self.boot).os().wants(notice),
        }
    }

    fn notify(&mut self, notice: Notice, host: &mut dyn Host) -> Result<(), Stop> {
        Ok(self.turn(Input::Notice(notice), host)?)
    }

    fn take_orphans(&mut self, undone: usize) -> Option<Box<dyn cell::Orphans>> {
        Some(Box::new(self.state.get_mut().process(&self.boot).os().orphans(undone)?))
    }
}

impl cell::Orphans for Orphans {
    fn owns(&self, from: ProcessId, message: &dyn Payload) -> bool {
        packet_in(message.clone_box()).is_some_and(|packet| self.has_connection_for(from, &packet))
    }

    fn run(&mut self, elapsed: Duration, arrived: Option<Box<dyn Payload>>) -> Vec<(ProcessId, Box<dyn Payload>)> {
        let packets = self.advance(elapsed, arrived.and_then(packet_in));
        packets.into_iter().map(|(to, packet)| (to, Box::new(packet) as Box<dyn Payload>)).collect()
    }

    fn next_timer(&self) -> Option<Duration> {
        self.time_to_timer()
    }

    fn clone_orphans(&self) -> Box<dyn cell::Orphans> {
        Box::new(self.clone())
    }
}
