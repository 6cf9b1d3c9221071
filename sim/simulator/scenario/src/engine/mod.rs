//! One simulated run, in two phases:
//!
//! 1. **Safety** ([`Phase::Storm`]): faults occur, until the time is up or the workloads are done.
//! 2. **Liveness** ([`Phase::Calm`]): the system is healed, and must converge before a deadline.
//!
//! For executables, `storm` and `deadline` fit both phases to the work, and `watch` follows an application for hours.
//!
//! The oracles check every fact in both. [`Engine::advance`] runs one slice of virtual time, and an engine can be
//! cloned between slices. So a run can report progress, be compared with another in lock-step, and be forked.

mod copies;
mod deadline;
mod excuses;
mod firings;
mod overtime;
mod patience;
mod rounds;
mod second_opinion;
mod servers;
pub mod stalls;
mod steps;
mod storm;
mod watch;
mod watch_plan;

use crate::draw::liveness::{AT_THE_END, Check};
use crate::draw::setup::Drawn;
use crate::failure::panics;
use crate::failure::panics::Interruption;
use crate::file::{Fork, Scenario};
use crate::judge::Judge;
use crate::programs::monitor::Records;
use crate::registry::Registry;
use crate::{draw, operator};
use contract::time::Duration;
use contract::{NodeId, Observed, ProcessId, Time};
use copies::CopyOracles;
use excuses::Suspect;
use firings::Firings;
use kernel::{Progress, World};
use oracles::Panel;
use patience::Patience;
use rounds::Round;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use storm::Storm;
use watch::Watch;

pub use crate::programs::monitor::Alarm;
pub use firings::Firing;

/// Virtual time between two passes of the oracles over the new facts.
const SLICE: Duration = Duration::from_millis(100);
/// For how long a run beyond its budget may wait for the same things before it is given up.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A run in progress.
#[derive(Clone)]
pub struct Engine {
    scenario: Arc<Scenario>,
    seed: u64,
    world: World,
    /// The oracles and what they have seen.
    pub judge: Judge,
    phase: Phase,
    /// The end of the current slice, if single steps have begun it.
    slice: Option<Time>,
    /// A reused buffer for the facts that the oracles have yet to see.
    facts: Vec<Observed>,
    /// All facts so far, if they are recorded.
    history: Option<Vec<Observed>>,
    firings: Option<Box<Firings>>,
    /// Liveness checks still to come, in time order.
    pub checks: VecDeque<Check>,
    /// Forks still to come, in time order.
    forks: VecDeque<Fork>,
    /// Copies made for liveness checks, which still have to run.
    copies: Vec<Engine>,
    /// The oracles of the last copy, while this run's facts can stand in for its own.
    copy_oracles: Option<CopyOracles>,
    /// The liveness check that this engine was copied for, if any.
    pub check: Option<Check>,
    /// The check whose copy [`Engine::step`] changes over to when it is made.
    follows: Option<Check>,
    /// The world right after it was healed, to explain why it did not converge.
    healed: Option<Box<World>>,
    /// The world shortly before the deadline, so that the explanation need not repeat the whole liveness phase.
    checkpoint: Option<Box<World>>,
    /// Whether to explain why the run did not converge. That repeats its end, so searches leave it out.
    pub explains: bool,
    /// The signature of the failure that a search has started from.
    pub(crate) known_failure: Option<String>,
    /// Only runs of executables have one.
    storm: Option<Storm>,
    round: Option<Round>,
    watch: Option<Box<Watch>>,
    /// If there is a `finally`: the run before its first event, from which a control run starts.
    start: Option<Box<Engine>>,
    stall: StallCheck,
    patience: Option<Patience>,
    /// The oracles at a moment of rest in overtime, and the number of clients that were at work then.
    rested: Option<(Panel, usize)>,
    /// The knob that the seed has set to a far end of its range, if any.
    suspect: Option<Suspect>,
    warnings: Vec<String>,
    /// Ends the run when it returns true.
    pub alarm: Option<Alarm>,
    /// Called by [`Engine::step`] with the next event's number before its handler, and with `None` before the oracles.
    pub around_steps: fn(Option<u64>),
}

/// Detects that a run beyond its budget has stopped making progress.
#[derive(Clone)]
struct StallCheck {
    /// The oracles that were waiting at the last check, with their reasons.
    pending: Vec<(&'static str, String)>,
    due: Time,
}

/// The phase of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The safety phase: faults occur until then.
    Storm(Time),
    /// The liveness phase: the system, or a core of it, is healed and must converge by then.
    Calm(Time),
    /// The run is over.
    Over(End),
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// The healed system converged, and no invariant was broken.
    Converged,
    /// It did not converge, and need not: see [`Scenario::hopeless`]. Or a knob was at a far end of its range.
    Hopeless,
    /// An invariant was broken: see [`Judge::violation`].
    Violated,
    /// Time ran out while some oracle was still waiting.
    NotConverged,
    /// The run used up its events; some actor probably loops.
    Exhausted,
    /// The alarm ended the run.
    Late,
    /// An actor panicked.
    Panicked(panics::Caught),
}

/// A finished run.
pub struct Ended {
    /// The final state of the world.
    pub world: World,
    /// The oracles and what they have seen.
    pub judge: Judge,
    /// How it ended.
    pub end: End,
    /// If a copy decided the result: which core was healed, and when.
    pub setting: Option<String>,
    /// When the system was healed, if it was.
    pub healed_at: Option<Time>,
    /// Which processes wait for which, if the run did not converge.
    pub waits: Vec<String>,
    /// Warnings, which do not make the run fail.
    pub warnings: Vec<String>,
    /// All facts, if they were recorded.
    pub history: Vec<Observed>,
}

impl Engine {
    /// A run that is about to start. It has no liveness checks on copies.
    pub(crate) fn of(scenario: &Scenario, drawn: &Drawn, registry: &Registry) -> Engine {
        let scenario = Arc::new(scenario.sized(drawn.seed).into_owned());
        let mut world = drawn.world();
        world.set_limits(draw::host_limits(&scenario, drawn.seed));
        if scenario.lowers_limits(drawn.seed) {
            world.lower_limits();
        }
        if scenario.reseeds_steps() {
            world.reseed_steps();
        }
        if scenario.options.swarm.threads == Some(false) {
            world.simplify_threads();
        }
        world.detect_real_calls(crate::isolation::detector());
        world.set_conditions(scenario.conditions());
        if let Some(date) = scenario.date() {
            world.set_date(date);
        }
        if scenario.protects_bootstrap(drawn.seed) {
            world.protect_bootstrap(scenario.bootstrap_clients());
        }
        if let Some(steps) = scenario.steps() {
            world.list_steps(steps);
        }
        operator::install(&mut world, &scenario, drawn);
        let far_knob = draw::far_knob(&scenario, drawn);
        let mut engine = Engine {
            world,
            judge: scenario.judge(&drawn.plan, registry),
            forks: scenario.forks.iter().copied().collect(),
            suspect: None,
            storm: scenario.has_executables().then(|| Storm::new(&scenario, drawn)),
            known_failure: scenario.expect.signature.clone(),
            round: None,
            watch: None,
            start: None,
            scenario,
            seed: drawn.seed,
            phase: Phase::Storm(Time::ZERO + drawn.safety),
            slice: None,
            facts: Vec::new(),
            history: None,
            firings: None,
            checks: VecDeque::new(),
            copies: Vec::new(),
            copy_oracles: None,
            check: None,
            follows: None,
            healed: None,
            checkpoint: None,
            explains: true,
            rested: None,
            stall: StallCheck { pending: Vec::new(), due: Time::ZERO },
            patience: None,
            warnings: Vec::new(),
            alarm: None,
            around_steps: |_| {},
        };
        engine.prepare_servers(drawn);
        engine.start = engine.judge.final_checks.are_open().then(|| Box::new(engine.clone()));
        engine.suspect = far_knob.map(|knob| Suspect::new(knob, &engine, drawn.seed));
        engine
    }

    /// Makes the run record all facts from here on.
    pub fn recording(mut self) -> Engine {
        self.history = Some(Vec::new());
        self
    }

    /// Runs until it is over.
    pub fn run_out(&mut self) {
        while !self.is_over() {
            let was_safety_phase = self.is_in_safety_phase();
            self.advance();
            // The copy's oracles can follow this run only in this loop, where no caller changes the world.
            if was_safety_phase && self.is_in_liveness_phase() {
                self.copy_oracles = self.copies.last().and_then(|copy| copy.oracles_to_follow(&self.world));
            }
        }
        self.confirm_watch();
    }

    /// Runs to the end and returns the result.
    pub fn run(mut self) -> Ended {
        self.run_out();
        let setting = self.setting();
        let core = self.core();
        let healed_at = self.healed_at();
        let Engine { world, judge, phase, healed, checkpoint, explains, warnings, history, watch, .. } = self;
        let Phase::Over(end) = phase else { unreachable!("the run is over") };
        // A world that falls idle ends before its deadline, and then the checkpoint may be too late.
        let checkpoint = checkpoint.filter(|it| it.now() + stalls::LOOK_BACK <= world.now());
        let waits = match (&end, checkpoint.or(healed)) {
            // The world alone cannot repeat what the watch has done to it.
            (End::NotConverged, _) if watch.is_some() => stalls::not_running(&world),
            (End::NotConverged, Some(earlier)) if explains => {
                // The handlers run again, and so do the panics that the scenario expects of children.
                panics::caught(|| stalls::explain(*earlier, &world, &core)).unwrap_or_default()
            }
            _ => Vec::new(),
        };
        Ended { world, judge, end, setting, healed_at, waits, warnings, history: history.unwrap_or_default() }
    }

    /// Runs one slice. Does nothing once the run is over.
    pub fn advance(&mut self) {
        let Some(limit) = self.slice_end() else { return };
        if self.is_out_of_real_time() {
            self.phase = Phase::Over(End::Late);
            return;
        }
        // First the forks and liveness checks that are due in this slice.
        while self.perform_next_stop(limit) {}
        let Some(progress) = self.run_to(limit) else { return };
        if self.is_checkpoint_due() {
            self.checkpoint = Some(Box::new(self.world.clone()));
        }
        self.end_slice(progress);
    }

    /// Whether the next slice enters the time that the explanation of a missed deadline analyses.
    fn is_checkpoint_due(&self) -> bool {
        let Phase::Calm(deadline) = self.phase else { return false };
        let horizon = self.world.now() + stalls::LOOK_BACK;
        self.explains && self.watch.is_none() && (horizon..horizon + SLICE).contains(&deadline)
    }

    /// Runs to `limit` within the current phase, for callers that inject faults themselves. `None` once it is over.
    pub fn run_to(&mut self, limit: Time) -> Option<Progress> {
        if self.is_over() {
            return None;
        }
        let mut firings = self.firings.take();
        let ran = self.run_handlers(|world| match &mut firings {
            Some(firings) => firings.run_until(world, limit),
            None => world.run_until(limit),
        });
        self.firings = firings;
        self.check_facts(ran)
    }

    /// Takes the facts recorded since the last call. Empty unless the engine is [`Engine::recording`].
    pub fn take_history(&mut self) -> Vec<Observed> {
        self.history.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Lets the world run handlers. If one of them is unwound, returns how that ends the run.
    fn run_handlers<T>(&mut self, body: impl FnOnce(&mut World) -> T) -> Result<T, End> {
        let Judge { logs, calls, error_exits, .. } = &mut self.judge;
        let ran = Records { logs, calls, error_exits }.collect(&mut self.world, self.alarm.clone(), body);
        ran.map_err(|unwound| {
            self.judge.interruption = Some(unwound.reason);
            if unwound.reason == Interruption::Late { End::Late } else { End::Panicked(unwound.caught) }
        })
    }

    /// Passes the new facts to the oracles. Returns what `ran` holds, or `None` if the run is over.
    fn check_facts<T>(&mut self, ran: Result<T, End>) -> Option<T> {
        self.world.take_facts(&mut self.facts);
        self.judge.note_faults(&self.world);
        if let Some(copy_oracles) = &mut self.copy_oracles {
            copy_oracles.observe(&self.facts);
        }
        let is_valid = self.facts.iter().all(|fact| self.judge.observe(fact));
        if let Some(history) = &mut self.history {
            history.append(&mut self.facts);
        }
        self.facts.clear();
        match self.refuse_calls_to_actors().and(ran) {
            // The facts precede any panic, so their violation is reported instead.
            _ if !is_valid => self.phase = Phase::Over(self.end_after_violation()),
            Err(end) => self.phase = Phase::Over(end),
            Ok(ran) => return Some(ran),
        }
        None
    }

    /// How a run with a broken invariant ends. If faults destroyed more data than the budget allows, a loss of data is
    /// not a violation: the run is unrecoverable.
    fn end_after_violation(&mut self) -> End {
        let loss = self.judge.violation().filter(|violation| violation.loss);
        match loss {
            Some(loss) if self.is_beyond_budget() => {
                let damaged = self.scenario.hopeless(self.world.damaged(), &self.core());
                let why = damaged.unwrap_or_default();
                self.warnings.push(format!("hopeless: {}, {why}", loss.signature()));
                End::Hopeless
            }
            _ => End::Violated,
        }
    }

    /// The current phase.
    pub fn phase(&self) -> &Phase {
        &self.phase
    }

    /// When the system was healed, if it was. If a copy decided the result, when that copy was healed.
    pub fn healed_at(&self) -> Option<Time> {
        self.healed.as_ref().map(|world| world.now())
    }

    /// The world right after it was healed, if it was.
    pub fn healed(&self) -> Option<&World> {
        self.healed.as_deref()
    }

    /// The simulated world.
    pub fn world(&self) -> &World {
        &self.world
    }

    /// The world, for injecting faults.
    pub fn world_mut(&mut self) -> &mut World {
        &mut self.world
    }

    /// The end of the current slice; `None` once the run is over.
    fn slice_end(&self) -> Option<Time> {
        let (Phase::Storm(deadline) | Phase::Calm(deadline)) = self.phase else { return None };
        Some(self.slice.unwrap_or((self.world.now() + SLICE).min(deadline)))
    }

    fn is_in_safety_phase(&self) -> bool {
        matches!(self.phase, Phase::Storm(_))
    }

    fn is_in_liveness_phase(&self) -> bool {
        matches!(self.phase, Phase::Calm(_))
    }

    fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Over(_))
    }

    fn is_out_of_real_time(&self) -> bool {
        self.alarm.as_ref().is_some_and(|alarm| alarm(1))
    }

    /// An alarm that grants the time of one more run.
    fn later_alarm(&self) -> Option<Alarm> {
        let alarm = self.alarm.clone()?;
        Some(Arc::new(move |runs| alarm(runs + 1)))
    }

    fn is_beyond_budget(&self) -> bool {
        self.scenario.is_beyond_budget(self.world.damaged())
    }

    /// Decides whether the phase is over.
    fn end_slice(&mut self, progress: Progress) {
        self.slice = None;
        // The copy's oracles are set aside, so that they do not see the run's lists of files in `is_at_rest`.
        let copy_oracles = self.take_undecided_copy_oracles();
        let is_up = |deadline: Time| self.world.now() >= deadline || progress == Progress::Idle;
        match self.phase {
            _ if progress == Progress::Exhausted => {
                self.phase = self.end_overtime().unwrap_or(Phase::Over(End::Exhausted));
            }
            Phase::Storm(deadline) => {
                let is_over = match self.storm {
                    Some(_) => self.is_storm_over(),
                    // An operator also works on an idle system, so a run with one uses all of its time.
                    None => is_up(deadline) || (self.world.operator().is_none() && self.judge.is_quiescent()),
                };
                if is_over {
                    self.end_safety_phase();
                }
            }
            Phase::Calm(deadline) => self.end_liveness_slice(is_up(deadline)),
            Phase::Over(_) => {}
        }
        match self.phase {
            Phase::Over(End::Converged | End::Hopeless) => self.run_copies(),
            _ => self.copy_oracles = copy_oracles,
        }
    }

    fn end_safety_phase(&mut self) {
        // The copy comes first, because it must keep the faults outside its core.
        if let Some(check) = self.checks.pop_back().filter(|check| check.at == AT_THE_END) {
            self.copy_for(&check);
        }
        self.checks.clear();
        self.heal();
    }

    fn end_liveness_slice(&mut self, is_time_up: bool) {
        if self.keeps_watching() {
            return;
        }
        let is_time_up = self.watch.is_some() || (is_time_up && !self.extend_deadline());
        // `is_at_rest` ends the run if the lists of files break an invariant.
        if !self.judge.final_checks.are_open() && self.is_at_rest() && !self.needs_overtime() {
            self.phase = self.finish();
        } else if !self.is_over() && (is_time_up || self.is_stalled_beyond_budget() || self.is_out_of_patience()) {
            self.phase = self.end_overtime().unwrap_or_else(|| self.give_up());
        }
    }

    /// Whether the run is beyond its budget and has stopped making progress. Such a run need not converge, and would
    /// spend the rest of its time restarting a process that has lost its data.
    fn is_stalled_beyond_budget(&mut self) -> bool {
        if self.world.now() < self.stall.due || !self.is_beyond_budget() {
            return false;
        }
        let pending = self.judge.panel.pending();
        let is_stalled = !pending.is_empty() && pending == self.stall.pending;
        self.stall = StallCheck { pending, due: self.world.now() + STALL_TIMEOUT };
        is_stalled
    }

    /// Whether no oracle is waiting any more after healing. Lists the system's files first if an oracle needs them.
    fn is_at_rest(&mut self) -> bool {
        if !self.judge.is_settled() {
            return false;
        }
        if self.judge.panel.wants_files() {
            let core = self.core();
            self.facts.extend(core.into_iter().filter_map(|node| self.world.listing(node)));
            if self.check_facts(Ok(())).is_none() {
                return false;
            }
        }
        self.judge.converged()
    }

    /// When the next fork or liveness check is due.
    fn next_stop(&self) -> Option<Time> {
        let stops = [self.forks.front().map(|fork| fork.at), self.checks.front().map(|check| check.at)];
        stops.into_iter().flatten().min().filter(|_| self.is_in_safety_phase())
    }

    /// Runs to the next fork or liveness check up to `limit` and performs it; `false` if there is none. If
    /// both are due at the same moment, the fork comes first.
    fn perform_next_stop(&mut self, limit: Time) -> bool {
        if !self.is_in_safety_phase() {
            return false;
        }
        let check = self.checks.front().map_or(AT_THE_END, |check| check.at);
        if let Some(fork) = self.forks.pop_front_if(|fork| fork.at <= check && fork.at <= limit) {
            if self.run_to(fork.at).is_some() {
                self.world.reseed(fork.seed);
            }
            return true;
        }
        let Some(check) = self.checks.pop_front_if(|check| check.at <= limit) else { return false };
        if self.run_to(check.at).is_some() {
            self.copy_for(&check);
        }
        true
    }

    /// Continues under another seed. Drops the copies made so far, which belong to the original run.
    pub fn fork(&mut self, seed: u64) {
        self.copies.clear();
        self.world.reseed(seed);
    }

    /// Ends the safety phase now and continues under another seed. Heals the core of `check`, or everything.
    pub fn calm(&mut self, seed: u64, check: Option<&Check>) {
        self.fork(seed);
        if let Phase::Storm(until) = self.phase {
            self.check = check.cloned();
            self.slice = None;
            // The fork shows the harm that is done already, so a crash that has yet to happen must not.
            self.world.cancel_pending_crashes();
            self.heal();
            // The fork has more work left than the run had, so it also gets the unused time.
            if let Phase::Calm(deadline) = &mut self.phase {
                *deadline = until + self.scenario.limits.liveness;
            }
        }
        self.world.loosen();
    }

    /// The nodes that are healed at the end: the check's core on a copy, otherwise all.
    pub fn core(&self) -> BTreeSet<NodeId> {
        self.check.as_ref().map_or_else(|| self.scenario.all_nodes(), |check| check.core.clone())
    }

    fn heal(&mut self) {
        let core: Vec<NodeId> = self.core().into_iter().collect();
        if let Err(end) = self.run_handlers(|world| world.heal_core(&core)) {
            self.phase = Phase::Over(end);
            return;
        }
        if self.check.is_some() {
            // A node that stays broken may have the data that they need.
            self.judge.final_checks = Default::default();
        }
        // Oracles must not wait for processes that stay broken.
        for (index, process) in self.world.plan().processes.iter().enumerate() {
            if !core.contains(&process.node) {
                self.judge.excuse(ProcessId(index as u32));
            }
        }
        for process in self.world.lost() {
            self.judge.excuse(process);
        }
        self.round = None;
        self.judge.note_healing(self.world.now());
        self.healed = Some(Box::new(self.world.clone()));
        self.phase = Phase::Calm(self.world.now() + self.scenario.limits.liveness);
    }

    fn finish(&mut self) -> Phase {
        // If the damage exceeds the budget, only the invariants that were checked during the run apply.
        if !self.is_beyond_budget() {
            self.judge.finish();
        }
        Phase::Over(if self.judge.violation().is_some() { End::Violated } else { End::Converged })
    }
}

impl Scenario {
    /// A run that is about to start. It has no liveness checks on copies.
    pub fn engine(&self, drawn: &Drawn, registry: &Registry) -> Engine {
        Engine::of(self, drawn, registry)
    }
}
