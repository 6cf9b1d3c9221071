//! Runs one seed of a scenario in the simulator.

mod conclusion;
mod confirmation;
mod control;
mod copies;
pub(crate) mod disk_diagnosis;
pub(crate) mod rehearsal;
pub(crate) mod transcripts;

use crate::application::schedule::FollowsWork;
use crate::draw::setup::Drawn;
use crate::engine::schedule::{FixedLimits, Schedule};
use crate::engine::{End, Ended, Engine};
use crate::file::{FaultEntry, Scenario};
use crate::finding::{Finding, FindingKind};
use crate::judge::Judge;
use crate::programs::node_logs::node_of;
use crate::registry::Registry;
use crate::units::{show_roughly, show_span};
use crate::verdict::{LIVE, Verdict};
use contract::history::INVOKE;
use contract::plan::{NodePlan, PlanError};
use contract::time::nanos;
use contract::{Duration, Time};
use kernel::{FaultKind, World};

pub use conclusion::{conclude, conclude_begun, conclude_observed};
pub use oracles::memoizing;

/// The entry of [`Verdict::coverage`] that counts the operations that were open while a fault was active.
pub const UNDER_FAULTS: &str = "system.operations_under_faults";

const NEVER_SERVED: &str = "no fault occurred, because `budget.after_first_success` waited in vain: \
    let a client report `history.complete` with the outcome `ok`, `log.acked` or `delivery.acked`";

/// How much a run keeps for its report. Never changes the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keep {
    /// How many events of the trace to keep.
    pub trace: usize,
    /// Whether to keep a text for each event.
    pub narrate: bool,
}

impl Keep {
    /// For sweeps: only what is cheap.
    pub const LITTLE: Keep = Keep { trace: 16, narrate: false };
    /// For a single run.
    pub const MUCH: Keep = Keep { trace: 1 << 16, narrate: false };
    /// For a single run whose trace is shown.
    pub const ALL: Keep = Keep { trace: 1 << 20, narrate: true };

    /// For a single run, whose trace may be shown.
    pub fn of(trace: bool) -> Keep {
        if trace { Keep::ALL } else { Keep::MUCH }
    }
}

/// A finished run.
pub struct Finished {
    /// The result.
    pub verdict: Verdict,
    /// The final state of the world.
    pub world: World,
    /// The oracles and what they have seen.
    pub judge: Judge,
    /// How it ended.
    pub end: End,
}

impl Scenario {
    /// Draws and runs one seed. Fails only if the scenario's own plan cannot be built.
    pub fn run(&self, registry: &Registry, seed: u64, keep: Keep) -> Result<Finished, PlanError> {
        let drawn = self.draw(seed, keep.trace, keep.narrate)?;
        Ok(self.run_drawn(registry, &drawn))
    }

    /// Runs drawn settings, with liveness checks.
    pub fn run_drawn(&self, registry: &Registry, drawn: &Drawn) -> Finished {
        self.finish(drawn.seed, conclude(self.checked_engine(registry, drawn)).ended())
    }

    /// A run that is about to start. It has no liveness checks.
    pub fn engine(&self, drawn: &Drawn, registry: &Registry) -> Engine {
        let sized = self.sized(drawn.seed).into_owned();
        let schedule: Box<dyn Schedule> =
            if self.kind.has_executables() { Box::new(FollowsWork::new(&sized, drawn)) } else { Box::new(FixedLimits) };
        Engine::new(sized, drawn, registry, schedule)
    }

    /// Prepares a run of drawn settings, with liveness checks.
    pub fn checked_engine(&self, registry: &Registry, drawn: &Drawn) -> Engine {
        let mut engine = self.engine(drawn, registry);
        engine.checks = self.draw_checks(drawn).into();
        engine
    }

    /// Builds the verdict of a run that has ended.
    pub fn finish(&self, seed: u64, ended: Ended) -> Finished {
        let Ended { world, mut judge, end, healed_at, findings, circumstances, watched_for, .. } = ended;
        judge.count_risk(self, &world);
        let measured = Verdict {
            virtual_time: world.now().0,
            time_under_faults: time_under_faults(&world, healed_at.unwrap_or(world.now())),
            events: world.events(),
            fingerprint: Some(world.fingerprint()),
            faults: world.fault_counts(),
            points: crate::verdict::Points::of(&world),
            ..Verdict::default()
        };
        let mut verdict = Verdict::judged(measured, self, seed, &end, &judge, &findings);
        // A crash may have undone the facts of some operations that the world has counted.
        let under_faults = world.operations_under_faults().min(verdict.coverage.get(INVOKE).copied().unwrap_or(0));
        // Readers of the coverage rely on every entry having been seen.
        if under_faults > 0 {
            verdict.coverage.insert(UNDER_FAULTS.into(), under_faults);
        }
        locate_failure(&mut verdict, &end, &world, &judge, watched_for);
        verdict.extend(circumstances);
        if end == End::NotConverged && !blame_restart_loops(&mut verdict, &world, &judge) {
            verdict.extend(time_limit(&world, healed_at, watched_for).map(Finding::detail));
        }
        if matches!(end, End::NotConverged | End::Exhausted | End::Late) {
            verdict.extend(judge.logs.missed_ports(world.plan()).into_iter().map(Finding::detail));
            verdict.extend(judge.logs.last_lines(world.plan()).into_iter().map(Finding::detail));
        } else {
            verdict.extend(Finding::each(FindingKind::Warning, judge.logs.notices()));
        }
        verdict.extend(why_unrepeatable(self, &world, &judge));
        if !verdict.failed() {
            // An excused loss ends a run early, and a fix may end that of a saved failure before its last fault.
            if !verdict.is_excused() && !self.is_saved_run(seed) {
                verdict.extend(Finding::each(FindingKind::MissedFault, missed_faults(self, seed, &world)));
            }
            verdict.idle_faults = idle_faults(self, &world);
        }
        verdict.hide(&self.mask());
        Finished { verdict, world, judge, end }
    }
}

/// Says in which event a handler has panicked, or how late in the watch a violation was seen.
fn locate_failure(verdict: &mut Verdict, end: &End, world: &World, judge: &Judge, watched_for: Option<Duration>) {
    if let End::Panicked(_) = end {
        // Events are recorded before their handlers run, so the last one belongs to the handler that panicked.
        for line in world.last_events(1) {
            if let Some(process) = world.plan().processes.iter().find(|process| *process.name == *line.process) {
                verdict.locate_failure(&world.plan().nodes[process.node.0 as usize].name, line.event);
            }
            verdict.extend([Finding::detail(format!("while {} handled event {}", line.process, line.event))]);
        }
    } else if let (End::Violated, Some(violation), Some(time)) = (end, judge.violation(), watched_for)
        && verdict.failed()
    {
        let time = show_roughly(time);
        verdict.extend([Finding::detail(match violation.loss && judge.final_checks.has_listed() {
            true => format!("{}, even {time} after the faults and the last step", judge.final_checks.absence()),
            false => format!("that was seen {time} after the faults"),
        })]);
    }
}

fn why_unrepeatable(scenario: &Scenario, world: &World, judge: &Judge) -> Option<Finding> {
    let is_declared = |role| {
        let program = scenario.groups.iter().find(|it| it.role.name == role).and_then(|it| it.program.as_ref());
        program.is_some_and(|it| it.options.busy_waits == Some(true))
    };
    let mut nodes = judge.logs.unproved_loops().map(|process| node_of(world.plan(), process));
    let NodePlan { name, role, .. } = nodes.find(|node| !is_declared(node.role))?;
    let message = format!(
        "this run may not repeat: a long loop of {name} was interrupted, and a faster machine might finish it; \
         call `sched_yield` in it, or set `program.{role}.busy_waits = true` if only another thread can end it"
    );
    Some(Finding::new(FindingKind::Unrepeatable, message).on(name))
}

/// Names a stall after a server that cannot start or stays down, and returns whether there is one.
fn blame_restart_loops(verdict: &mut Verdict, world: &World, judge: &Judge) -> bool {
    const REPAIR: &str = "if an operator would repair that, write the command as the role's `before_start`";
    let (mut findings, mut remedy) = (Vec::new(), None);
    // A liveness check leaves some nodes broken on purpose.
    for (process, count) in world.restart_loops().into_iter().filter(|(process, _)| !judge.excused.contains(process)) {
        let Some(failure) = judge.logs.failure(process) else { continue };
        let NodePlan { name, role, .. } = node_of(world.plan(), process);
        let (state, why) = match world.is_given_up(process) {
            true => ("stays down", "its restart policy does not start it again after a failure".to_owned()),
            false => ("cannot start", format!("it has failed {count} times in a row,")),
        };
        if let (Some(oracle), []) = (verdict.oracle(), &findings[..]) {
            verdict.name_failure(format!("{oracle}/{LIVE}: {role} {state}: {}", failure.shape()), Some(LIVE));
            remedy = match world.is_given_up(process) {
                true => {
                    Some(format!("if your platform would restart it, set `program.{role}.restart = \"on-failure\"`"))
                }
                false => (!verdict.is_undisturbed()).then(|| REPAIR.to_owned()),
            };
        }
        let message = format!("{name} {state}: {why} with {}", failure.status);
        findings.push(Finding { quote: failure.reasons.clone(), ..Finding::detail(message).on(name) });
    }
    let has_loop = !findings.is_empty();
    findings.extend(remedy.map(Finding::detail));
    verdict.lead_with(findings);
    has_loop
}

/// Names the scripted faults that missed, unless the counts of their kind show that already.
fn missed_faults(scenario: &Scenario, seed: u64, world: &World) -> Vec<String> {
    if scenario.holds_faults(seed) && world.is_bootstrapping() && !scenario.faults.is_empty() {
        return vec![NEVER_SERVED.to_owned()];
    }
    let missed = |(slot, kind): (usize, FaultKind)| {
        let count = world.slot_counts().get(slot).filter(|count| count.fired == 0)?;
        let fault = format!("fault {} at {}", kind.name(), show_span(scenario.faults[slot].every?));
        if count.asked == 0 {
            return Some(format!(
                "{fault} never occurred: make it earlier, or make the work and `limits.safety` longer"
            ));
        }
        let is_masked = world.fault_counts().iter().any(|(other, sum)| *other == kind && sum.fired > 0);
        is_masked.then(|| format!("{fault} never took effect: move it to a time at which its target is at work"))
    };
    scenario.scripted_faults().filter_map(missed).collect()
}

/// See [`Verdict::idle_faults`].
fn idle_faults(scenario: &Scenario, world: &World) -> Vec<usize> {
    let kinds = scenario.faults.iter().map(FaultEntry::fault_kind);
    let is_shared = |kind| kinds.clone().filter(|other| *other == Some(kind)).nth(1).is_some();
    let idle = kinds.clone().zip(world.slot_counts()).enumerate().filter(|(_, (_, count))| count.fired == 0);
    idle.filter(|(_, (kind, _))| kind.is_some_and(is_shared)).map(|(slot, _)| slot).collect()
}

/// Names the limit that ended a run of programs. Unlike a workload of actors, a program is not sized to fit into it.
fn time_limit(world: &World, healed_at: Option<Time>, watched_for: Option<Duration>) -> Option<String> {
    let time = show_roughly(world.now().since(healed_at?));
    let key = if watched_for.is_some() { "watch" } else { "liveness" };
    let sentence =
        format!("the run ended {time} after healing; if the programs only need longer, raise `limits.{key}`");
    (world.plan().has_programs() && !world.is_idle()).then_some(sentence)
}

/// For how many nanoseconds at least one fault was active. Healing ends them all.
fn time_under_faults(world: &World, healed_at: Time) -> u64 {
    let mut sum = 0;
    let mut until = 0;
    for occurrence in world.decisions().iter().filter(|decision| !decision.message) {
        let begin = until.max(occurrence.at);
        until = until.max(occurrence.at + nanos(world.lasting(occurrence))).min(healed_at.0);
        sum += until.saturating_sub(begin);
    }
    sum
}
