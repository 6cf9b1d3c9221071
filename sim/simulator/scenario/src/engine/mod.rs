//! One simulated run, in two phases:
//!
//! 1. **Safety** ([`Phase::Storm`]): faults occur, until the time is up or the workloads are done.
//! 2. **Liveness** ([`Phase::Calm`]): the system is healed, and must converge before a deadline.
//!
//! The run's `schedule` decides when each phase ends, and the oracles check every fact in both. [`Engine::advance`] runs
//! one slice of virtual time, and an engine can be cloned between slices. So a run can report progress, be compared with
//! another in lock-step, and be forked.
//!
//! An engine is exactly one run. A verdict may need several, which [`conclude`](crate::run::conclude) makes.

mod checks;
mod firings;
mod giving_up;
mod onlooker;
mod overtime;
mod patience;
mod phase;
pub(crate) mod route;
pub(crate) mod schedule;
mod servers;
pub mod stalls;
mod steps;

use crate::draw::liveness::{AT_THE_END, Check};
use crate::draw::setup::Drawn;
use crate::failure::panics;
use crate::failure::panics::{Interruption, Unwound};
use crate::file::{Fork, Scenario};
use crate::finding::{Finding, FindingKind};
use crate::judge::Judge;
use crate::programs::monitor::Records;
use crate::programs::node_logs::is_output_shown;
use crate::programs::system_calls::trace;
use crate::registry::Registry;
use crate::{draw, operator};
use contract::time::Duration;
use contract::{NodeId, Observed, ProcessId, Time};
use firings::Firings;
use kernel::{Progress, World};
use oracles::Panel;
use patience::Patience;
use schedule::{Remaining, Schedule};
use std::collections::VecDeque;
use std::sync::Arc;

pub use crate::programs::monitor::Alarm;
pub use firings::Firing;
pub use onlooker::Onlooker;
pub use phase::{End, Ended, Phase};
pub use route::Route;
pub(crate) use schedule::Milestone;

/// Virtual time between two passes of the oracles over the new facts.
pub(crate) const SLICE: Duration = Duration::from_millis(100);
/// For how long a run beyond its budget may wait for the same things before it is given up.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A run in progress.
#[derive(Clone)]
pub struct Engine {
    pub(crate) scenario: Arc<Scenario>,
    pub(crate) seed: u64,
    pub(crate) world: World,
    /// The oracles and what they have seen.
    pub judge: Judge,
    pub(crate) phase: Phase,
    pub(crate) schedule: Box<dyn Schedule>,
    pub(crate) route: Route,
    /// What the run itself has found, besides its oracles.
    pub(crate) findings: Vec<Finding>,
    /// The end of the current slice, if single steps have begun it.
    pub(crate) slice: Option<Time>,
    /// A reused buffer for the facts that the oracles have yet to see.
    facts: Vec<Observed>,
    /// All facts so far, if they are recorded.
    history: Option<Vec<Observed>>,
    firings: Option<Box<Firings>>,
    /// Liveness checks still to come, in time order.
    pub checks: VecDeque<Check>,
    /// Forks still to come, in time order.
    forks: VecDeque<Fork>,
    /// The liveness check that this run has turned into, if any.
    pub check: Option<Check>,
    /// The world right after it was healed, to explain why it did not converge.
    healed: Option<Box<World>>,
    /// The world shortly before the deadline, so that the explanation need not repeat the whole liveness phase.
    checkpoint: Option<Box<World>>,
    /// Whether to explain why the run did not converge. That repeats its end, so searches leave it out.
    pub explains: bool,
    /// The signature of the failure that a search has started from.
    pub(crate) known_failure: Option<String>,
    /// How long the watch took, once it has ended.
    pub(crate) watched_for: Option<Duration>,
    stall: StallCheck,
    patience: Option<Patience>,
    /// The oracles at a moment of rest in overtime, and the number of clients that were at work then.
    rested: Option<(Panel, usize)>,
    /// The knob that the seed has set to a far end of its range, if any.
    pub(crate) far_knob: Option<draw::FarKnob>,
    /// Ends the run when it returns true.
    pub alarm: Option<Alarm>,
    /// Sees the run before each slice, and so do the further runs of its seed.
    pub onlooker: Option<Onlooker>,
    /// Called by [`Engine::step`] with the next event's number before its handler, and with `None` before the oracles.
    pub around_steps: fn(Option<u64>),
}

/// Hears of what the caller of an engine needs for further runs.
pub(crate) trait Observer {
    /// The processes have reported these facts.
    fn see(&mut self, _facts: &[Observed]) {}

    /// `run` could now turn into this liveness check, and goes on without it.
    fn reach_check(&mut self, _run: &Engine, _check: Check) {}
}

impl Observer for () {}

/// Detects that a run beyond its budget has stopped making progress.
#[derive(Clone)]
struct StallCheck {
    /// The oracles that were waiting at the last check, with their reasons.
    pending: Vec<(&'static str, String)>,
    due: Time,
}

impl Engine {
    /// A run that is about to start, of a scenario that is sized for its seed. It has no liveness checks.
    pub(crate) fn new(scenario: Scenario, drawn: &Drawn, registry: &Registry, schedule: Box<dyn Schedule>) -> Engine {
        let scenario = Arc::new(scenario);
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
        let mut engine = Engine {
            world,
            judge: scenario.judge(&drawn.plan, registry),
            forks: scenario.forks.iter().copied().collect(),
            far_knob: draw::far_knob(&scenario, drawn),
            schedule,
            route: Route::default(),
            findings: Vec::new(),
            known_failure: scenario.expect.signature.clone(),
            watched_for: None,
            scenario,
            seed: drawn.seed,
            phase: Phase::Storm(Time::ZERO + drawn.safety),
            slice: None,
            facts: Vec::new(),
            history: None,
            firings: None,
            checks: VecDeque::new(),
            check: None,
            healed: None,
            checkpoint: None,
            explains: true,
            rested: None,
            stall: StallCheck { pending: Vec::new(), due: Time::ZERO },
            patience: None,
            alarm: None,
            onlooker: None,
            around_steps: |_| {},
        };
        engine.prepare_servers(drawn);
        engine
    }

    /// Makes the run record all facts from here on.
    pub fn recording(mut self) -> Engine {
        self.history = Some(Vec::new());
        self
    }

    /// Keeps nothing for a report from here on.
    pub(crate) fn forget_recording(&mut self) {
        (self.history, self.firings, self.judge.calls.traced_node) = (None, None, None);
    }

    /// Makes a run that has not begun repeat the one that had this route.
    pub fn along(self, route: &Route) -> Engine {
        Engine { route: route.clone(), ..self }
    }

    /// Spares a run that has not begun the further runs that would only confirm this violation, which others have done.
    pub fn expect_violation(&mut self, signature: &str) {
        (self.known_failure, self.explains) = (Some(signature.to_owned()), false);
    }

    /// The way to this run from the start of its seed.
    pub fn route(&self) -> &Route {
        &self.route
    }

    /// Runs until it is over.
    pub fn run_out(&mut self) {
        while !self.is_over() {
            self.advance();
        }
    }

    /// The result of this one run, which first runs to its end if it is not over.
    pub fn ended(mut self) -> Ended {
        self.run_out();
        let (setting, core, healed_at) = (self.setting(), self.core(), self.healed_at());
        let Engine { world, judge, phase, healed, checkpoint, explains, findings, history, watched_for, .. } = self;
        let Phase::Over(end) = phase else { unreachable!("the run is over") };
        // A world that falls idle ends before its deadline, and then the checkpoint may be too late.
        let checkpoint = checkpoint.filter(|it| it.now() + stalls::LOOK_BACK <= world.now());
        let waits = match (&end, checkpoint.or(healed)) {
            // The world alone cannot repeat what the watch has done to it.
            (End::NotConverged, _) if self.schedule.watch().is_some() => stalls::not_running(&world),
            (End::NotConverged, Some(earlier)) if explains => {
                // The handlers run again, and so do the panics that the scenario expects of children.
                panics::caught(|| stalls::explain(*earlier, &world, &core)).unwrap_or_default()
            }
            _ => Vec::new(),
        };
        let circumstances = setting.into_iter().chain(waits).map(Finding::detail).collect();
        let history = history.unwrap_or_default();
        Ended { world, judge, end, healed_at, findings, circumstances, watched_for, history }
    }

    /// Runs one slice. Does nothing once the run is over.
    pub fn advance(&mut self) {
        self.advance_for(&mut ());
    }

    pub(crate) fn advance_for(&mut self, observer: &mut dyn Observer) {
        let Some(limit) = self.slice_end() else { return };
        if self.is_out_of_real_time() {
            self.phase = Phase::Over(End::Late);
            return;
        }
        if let Some(onlooker) = &self.onlooker {
            onlooker(self);
        }
        // First the forks and liveness checks that are due in this slice.
        let was_storm = self.is_in_safety_phase();
        while self.perform_next_stop(limit, observer) {}
        if was_storm && !self.is_in_safety_phase() {
            // The run has turned into a liveness check, whose slices count from now.
            return;
        }
        let Some(progress) = self.run_for(limit, observer) else { return };
        if self.is_checkpoint_due() {
            self.checkpoint = Some(Box::new(self.world.clone()));
        }
        self.end_slice(progress, observer);
    }

    /// Whether the next slice enters the time that the explanation of a missed deadline analyses.
    fn is_checkpoint_due(&self) -> bool {
        let Phase::Calm(deadline) = self.phase else { return false };
        let horizon = self.world.now() + stalls::LOOK_BACK;
        self.explains && (horizon..horizon + SLICE).contains(&deadline) && self.schedule.watch().is_none()
    }

    /// Runs to `limit` within the current phase, for callers that inject faults themselves. `None` once it is over.
    pub fn run_to(&mut self, limit: Time) -> Option<Progress> {
        self.run_for(limit, &mut ())
    }

    fn run_for(&mut self, limit: Time, observer: &mut dyn Observer) -> Option<Progress> {
        if self.is_over() {
            return None;
        }
        let mut firings = self.firings.take();
        let ran = self.run_handlers(|world| match &mut firings {
            Some(firings) => firings.run_until(world, limit),
            None => world.run_until(limit),
        });
        self.firings = firings;
        self.check_facts(ran, observer)
    }

    /// Takes the facts recorded since the last call. Empty unless the engine is [`Engine::recording`].
    pub fn take_history(&mut self) -> Vec<Observed> {
        self.history.as_mut().map_or_default(std::mem::take)
    }

    /// Lets the world run handlers. Fails if one of them is unwound.
    fn run_handlers<T>(&mut self, body: impl FnOnce(&mut World) -> T) -> Result<T, Box<Unwound>> {
        let Judge { logs, calls, error_exits, .. } = &mut self.judge;
        Records { logs, calls, error_exits }.collect(&mut self.world, self.alarm.clone(), body)
    }

    fn end_unwound(&mut self, Unwound { reason, caught }: Unwound) {
        if reason == Interruption::Late {
            self.phase = Phase::Over(End::Late);
        } else {
            self.findings.push(Finding::of_interruption(reason, &caught));
            self.phase = Phase::Over(End::Panicked(caught));
        }
    }

    /// Passes facts that no process has reported to the oracles. They may end the run.
    pub(crate) fn add_facts(&mut self, facts: Vec<Observed>) {
        self.facts.extend(facts);
        self.check_facts(Ok(()), &mut ());
    }

    /// Passes the new facts to the oracles. Returns what `ran` holds, or `None` if the run is over.
    fn check_facts<T>(&mut self, ran: Result<T, Box<Unwound>>, observer: &mut dyn Observer) -> Option<T> {
        self.world.take_facts(&mut self.facts);
        self.judge.note_faults(&self.world);
        observer.see(&self.facts);
        let is_valid = self.judge.observe_all(&self.facts);
        if let Some(history) = &mut self.history {
            history.append(&mut self.facts);
        }
        self.facts.clear();
        match self.refuse_calls_to_actors().and(ran) {
            // The facts precede any panic, so their violation is reported instead.
            _ if !is_valid => self.phase = Phase::Over(self.end_after_violation()),
            Err(unwound) => self.end_unwound(*unwound),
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
                self.findings.push(Finding::new(FindingKind::Excuse, format!("hopeless: {}, {why}", loss.signature())));
                End::Hopeless
            }
            _ => End::Violated,
        }
    }

    /// The current phase.
    pub fn phase(&self) -> &Phase {
        &self.phase
    }

    /// How the run has ended, once it has.
    pub fn end(&self) -> Option<&End> {
        if let Phase::Over(end) = &self.phase { Some(end) } else { None }
    }

    /// When the system, or the core of a liveness check, was healed.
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

    pub(crate) fn is_in_safety_phase(&self) -> bool {
        matches!(self.phase, Phase::Storm(_))
    }

    pub(crate) fn is_in_liveness_phase(&self) -> bool {
        matches!(self.phase, Phase::Calm(_))
    }

    pub(crate) fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Over(_))
    }

    fn is_out_of_real_time(&self) -> bool {
        self.alarm.as_ref().is_some_and(|alarm| alarm(1))
    }

    /// An alarm that grants the time of one more run.
    pub(crate) fn later_alarm(&self) -> Option<Alarm> {
        let alarm = self.alarm.clone()?;
        Some(Arc::new(move |runs| alarm(runs + 1)))
    }

    pub(crate) fn is_beyond_budget(&self) -> bool {
        self.scenario.is_beyond_budget(self.world.damaged())
    }

    /// Says where another run begins, if output or system calls are shown.
    pub(crate) fn announce(&self, what: &str) {
        if self.judge.calls.traced_node.is_some() || is_output_shown() {
            trace(format_args!("--- {what}"));
        }
    }

    /// Decides whether the phase is over.
    fn end_slice(&mut self, progress: Progress, observer: &mut dyn Observer) {
        self.slice = None;
        let (Phase::Storm(deadline) | Phase::Calm(deadline)) = self.phase else { return };
        let is_time_up = self.world.now() >= deadline || progress == Progress::Idle;
        if progress == Progress::Exhausted {
            self.phase = self.end_overtime().unwrap_or(Phase::Over(End::Exhausted));
        } else if self.is_in_liveness_phase() {
            let remaining = self.ask_schedule(|schedule, run| schedule.after_healing(run, is_time_up));
            self.end_liveness_slice(remaining);
        } else if self.ask_schedule(|schedule, run| schedule.is_storm_over(run, is_time_up)) {
            self.end_safety_phase(observer);
        }
    }

    fn ask_schedule<T>(&mut self, ask: impl FnOnce(&mut dyn Schedule, &mut Engine) -> T) -> T {
        // The stand-in has no size, so its box costs nothing.
        let mut schedule = std::mem::replace(&mut self.schedule, Box::new(schedule::FixedLimits));
        let answer = ask(&mut *schedule, self);
        self.schedule = schedule;
        answer
    }

    fn end_safety_phase(&mut self, observer: &mut dyn Observer) {
        // The check comes first, because it must keep the faults outside its core.
        let check = self.checks.pop_back().filter(|check| check.at == AT_THE_END);
        if !check.is_some_and(|check| self.reach_check(&check, observer)) {
            self.checks.clear();
            self.heal();
        }
    }

    fn end_liveness_slice(&mut self, remaining: Remaining) {
        if remaining == Remaining::Busy {
            return;
        }
        // `is_at_rest` ends the run if the lists of files break an invariant.
        if !self.judge.final_checks.are_open() && self.is_at_rest() && !self.needs_overtime() {
            self.phase = self.finish();
        } else if !self.is_over()
            && (remaining != Remaining::Some || self.is_stalled_beyond_budget() || self.is_out_of_patience())
        {
            let kind = if remaining == Remaining::TooLittle { FindingKind::SlowProgress } else { FindingKind::Stall };
            match self.end_overtime() {
                Ok(phase) => self.phase = phase,
                Err(cause) => self.give_up(kind, cause),
            }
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
            self.add_facts(core.into_iter().filter_map(|node| self.world.listing(node)).collect());
            if self.is_over() {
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
    fn perform_next_stop(&mut self, limit: Time, observer: &mut dyn Observer) -> bool {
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
            self.reach_check(&check, observer);
        }
        true
    }

    /// Continues under another seed.
    pub fn fork(&mut self, seed: u64) {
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

    fn heal(&mut self) {
        let core: Vec<NodeId> = self.core().into_iter().collect();
        self.act_on_world(|world| world.heal_core(&core));
        if self.is_over() {
            return;
        } else if self.check.is_some() {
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
        self.schedule.note_healing();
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
