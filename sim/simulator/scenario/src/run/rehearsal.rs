//! Tries an application once without faults, so that a wrong command does not look like a thousand bugs.

use crate::application::watch_plan::AWAKE;
use crate::engine::{Alarm, End};
use crate::failure::exit::Exit;
use crate::file::{Scenario, ScenarioKind};
use crate::programs::node_logs::node_of;
use crate::registry::Registry;
use crate::run::Finished;
use crate::units::show_roughly;
use contract::history::{COMPLETE, INVOKE};
use contract::plan::PlanError;
use contract::{Duration, ProcessId, Time};

/// An id that leaves a list this soon was taken by the command that prints it.
const CONSUMED_WITHIN: Duration = Duration::from_secs(30);

/// The result of a run without faults. The lines say what went wrong.
pub enum Rehearsal {
    /// The run passes.
    Passed,
    /// It cannot be judged unless the scenario says more.
    Inconclusive(String),
    /// The application works, and has a bug that needs no fault.
    Failed(Vec<String>),
    /// The scenario does not get the application to work, so no seed would say anything about it.
    Broken(Vec<String>),
    /// This machine cannot run it.
    Impossible(Vec<String>),
}

impl Scenario {
    /// Runs the scenario without faults, and with nothing drawn that could be unusual.
    pub fn rehearse(&self, registry: &Registry, alarm: Option<Alarm>) -> Result<Rehearsal, PlanError> {
        let mut usual = self.clone();
        (usual.swarm.faults, usual.swarm.knobs, usual.swarm.capacities, usual.swarm.safety) =
            (false, false, false, false);
        let run = usual.control_run(registry, 0, alarm)?;
        if run.verdict.exit() == Exit::Infrastructure {
            return Ok(Rehearsal::Impossible(run.verdict.lines()));
        }
        let causes = causes(&run, self);
        if causes.is_empty() {
            return Ok(match &run.judge.risk.doubt {
                _ if run.verdict.failed() => Rehearsal::Failed(run.verdict.lines()),
                Some(doubt) => Rehearsal::Inconclusive(self.mask().applied_to(doubt.clone())),
                None => Rehearsal::Passed,
            });
        }
        let gaps = run.verdict.unsimulated.iter().map(|gap| format!("not simulated: {gap}")).collect();
        let (logs, plan) = (&run.judge.logs, run.world.plan());
        let mut lines = [causes, logs.missed_ports(plan), logs.last_lines(plan), gaps].concat();
        self.mask().apply(&mut lines);
        Ok(Rehearsal::Broken(lines))
    }
}

/// How much a run with faults has shown of what a run without them would.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Proof {
    /// No step has succeeded.
    None,
    /// The application starts, but its check may be wrong.
    Starts,
    /// Its steps take effect, and its check shows that.
    Works,
}

impl Finished {
    /// What this run has shown about an application.
    pub fn proof(&self, scenario: &Scenario) -> Proof {
        let Finished { verdict, world, judge, .. } = self;
        let has_lost_some = judge.violation().is_some_and(|it| it.loss)
            && judge.final_checks.has_passed_within(AWAKE)
            && !judge.final_checks.has_relapsed()
            && !world.decisions().is_empty();
        if judge.activity.first_success.is_none() && verdict.exit() != Exit::Passed {
            Proof::None
        } else if (has_lost_some || !verdict.failed())
            && judge.risk.doubt.is_none()
            && causes(self, scenario).is_empty()
        {
            Proof::Works
        } else {
            Proof::Starts
        }
    }
}

/// Names what has not started, or has never worked.
fn causes(Finished { verdict, world, judge, end }: &Finished, scenario: &Scenario) -> Vec<String> {
    let (liveness, has_test_template) = (scenario.limits.liveness, scenario.kind == ScenarioKind::TestTemplate);
    let name = |process: ProcessId| &node_of(world.plan(), process).name;
    let count = |kind: &str| verdict.coverage.get(kind).copied().unwrap_or(0);
    let missing = judge.logs.missing_files().map(|(process, file)| {
        format!(
            "{} misses a command or a library, `{file}`: install it on this machine or in the project",
            name(process)
        )
    });
    let refused = judge.logs.refused_clients().map(|(process, refusal)| {
        format!("no step of {} is acknowledged, although its command exits with 0: {refusal}", name(process))
    });
    let loops = world.restart_loops().into_iter().filter_map(|(process, _)| {
        let failure = judge.logs.failure(process)?;
        let state = if world.is_given_up(process) { "has failed and is not restarted" } else { "keeps failing" };
        Some(format!("{} {state}, with {}: {}", name(process), failure.status, failure.reasons.join("; ")))
    });
    let causes = Vec::from_iter(missing.chain(loops).chain(refused));
    let time = show_roughly(world.now().since(Time::ZERO));
    let checks = &judge.final_checks;
    let is_unlisted = *end == End::Converged && checks.listed().is_empty() && !checks.missing().is_empty();
    let hint = match (end, checks.complaint().filter(|_| checks.has_listed() || is_unlisted)) {
        _ if !causes.is_empty() => return causes,
        (End::Late, _) => {
            format!("the run took longer than `--run-limit` allows, and had got to {time} of virtual time")
        }
        (End::NotConverged, _) if count(INVOKE) > 0 && count(COMPLETE) == 0 => format!(
            "no step has succeeded in {time}; if a server needs longer to start or to reply, raise `limits.liveness` \
             or the step's `timeout`"
        ),
        (End::NotConverged, _) if count(oracles::convergence::BEGAN) == 0 && !checks.are_open() => {
            "nothing is tested: add a role with a `step`, and a `finally`".to_owned()
        }
        _ if checks.forgets_within(liveness.min(CONSUMED_WITHIN)) && checks.expiry().is_none() => {
            "`finally.received` prints an id, and not again: it runs several times, so it must not consume its list"
                .to_owned()
        }
        (_, Some(complaint)) if *end == End::Violated || is_unlisted => complaint,
        (End::Violated, _) if count(INVOKE) > 0 && count(COMPLETE) == 0 && has_test_template => {
            "the first script of the test template fails".to_owned()
        }
        _ => return causes,
    };
    [hint].into_iter().chain(judge.violation().map(|violation| violation.description.clone())).collect()
}
