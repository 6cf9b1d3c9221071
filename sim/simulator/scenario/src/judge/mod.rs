//! Judges one run: passes facts to the oracles, counts coverage, and tracks which clients are done.
//!
//! Simulated and real runs use the same judge.

pub(crate) mod activity;
pub(crate) mod causes;
mod choice;
mod findings;
mod losses;
mod risk;
pub(crate) mod setup_warnings;
pub(crate) mod tested;
pub mod work;

use crate::application_checks::custody::{Account, Custody};
use crate::application_checks::final_checks::FinalChecks;
use crate::file::Scenario;
use crate::judge::activity::{Activity, Sign};
use crate::judge::causes::Causes;
use crate::judge::choice::{Asked, Choice, DELIVERY};
use crate::judge::setup_warnings::SetupWarnings;
use crate::judge::tested::{Caveat, Exposure, Goals, OtherBuilds, Risk, Tested, unread};
use crate::judge::work::Work;
use crate::mask::Mask;
use crate::operator;
use crate::programs::error_exits::ErrorExit;
use crate::programs::host_files;
use crate::programs::host_files::HostFiles;
use crate::programs::node_logs::NodeLogs;
use crate::programs::system_calls::CallLog;
use crate::registry::Registry;
use contract::fact::Name;
use contract::history::INVOKE;
use contract::plan::{Plan, ProcessPlan, RoleKind};
use contract::{Observed, ProcessId, Time};
use kernel::World;
use oracles::alarms::Alarms;
use oracles::convergence::BEGAN;
use oracles::skipped::{self, Skipped};
use oracles::{Assertion, DynOracle, Facts, Panel, ProcessName, ProcessNames, Violation};
use oracles::{announce_healing, check_spelling, outstanding, with_names};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The fact that a workload's process emits when it is done.
pub(crate) const DONE: &str = "workload.done";
/// The fact that a host emits when a process starts.
const BOOT: &str = "system.boot";

const ONLY_CONVERGENCE: &str = "no oracle tested a promise, so only crashes and stalls could fail: report the facts of \
    an oracle, or set `expect.oracles = [\"convergence\"]` if the programs check themselves";
const CLIENT_AT_WORK: &str = "a client was not done within `limits.liveness` and `limits.events`: raise them, \
    or add \"convergence\" to `expect.oracles` to make that a failure";
const CLIENT_SILENT: &str = "a client reported nothing within `limits.liveness` and `limits.events`: raise them, \
    or let it report `workload.done` if it has nothing to do";

/// The oracles of one run and what they have seen.
#[derive(Clone)]
pub struct Judge {
    /// The oracles.
    pub panel: Panel,
    /// It stands outside the panel, because it also hears of faults and may warn.
    alarms: Alarms,
    causes: Causes,
    pub(crate) custody: Custody,
    /// What the messages of a step say about the violation.
    account: Option<Account>,
    exposure: Exposure,
    work: Work,
    goals: Goals,
    other_builds: OtherBuilds,
    pub(crate) final_checks: FinalChecks,
    pub(crate) activity: Activity,
    /// What only the engine can count.
    pub(crate) risk: Risk,
    has_programs: bool,
    /// Only for a scenario with executables.
    setup: Option<SetupWarnings>,
    /// What its executables have read.
    pub host_files: HostFiles,
    pub(crate) calls: CallLog,
    /// The distinct error exits of its servers.
    pub(crate) error_exits: Vec<ErrorExit>,
    /// The last output of its programs.
    pub(crate) logs: NodeLogs,
    /// Oracles and verdicts make signatures of a program's text, so secrets must be gone before that.
    pub(crate) mask: Mask,
    asked: Asked,
    /// The processes that stay broken for good.
    pub(crate) excused: BTreeSet<ProcessId>,
    clients: BTreeSet<ProcessId>,
    done: BTreeSet<ProcessId>,
    /// The clients that have begun work and are not done. Others only watch, and may never say that they are done.
    working: BTreeSet<ProcessId>,
    /// The clients that have reported nothing yet, and so may still begin.
    silent: BTreeSet<ProcessId>,
    /// Frequent kinds move to the front. A search there is faster than one in a map, which compares texts.
    kinds: Vec<Kind>,
    violation: Option<Violation>,
    /// The process whose fact has shown the violation.
    violator: Option<ProcessId>,
    names: ProcessNames,
    /// The node of each process.
    nodes: Arc<[String]>,
    /// The role of each process, unless it is a program.
    actor_roles: Arc<[Option<&'static str>]>,
    /// Whether an oracle was waiting when they were last asked, and has heard nothing since.
    still_waits: bool,
}

/// A kind of fact that the run has seen.
#[derive(Clone)]
struct Kind {
    name: Name,
    count: u64,
    /// See [`Panel::readers`].
    readers: Arc<[usize]>,
    is_history: bool,
    is_assertion: bool,
    sign: Sign,
    /// Whether it shows that a client has work to finish.
    is_work: bool,
    /// Whether the host emits it, and not the process.
    is_from_host: bool,
    /// See [`Alarms::reads_undeclared`].
    concerns_alarms: bool,
}

impl Judge {
    pub(crate) fn of(scenario: &Scenario, plan: &Plan, registry: &Registry) -> Judge {
        let has_programs = plan.has_programs();
        let Choice { kinds, asked } = Choice::of(scenario, registry, has_programs);
        let commands = scenario.commands();
        let stepping = scenario.nodes_where(|group, _| group.takes_steps());
        let is_client = |ProcessPlan { node, .. }: &ProcessPlan| {
            (plan.nodes[node.0 as usize].kind == RoleKind::Workload || stepping.contains(node))
                && !commands.contains(node)
        };
        let processes = plan.processes.iter().enumerate();
        let clients: BTreeSet<_> =
            processes.filter(|(_, process)| is_client(process)).map(|(id, _)| ProcessId(id as u32)).collect();
        Judge {
            panel: Panel::new(&kinds),
            alarms: Alarms::default(),
            causes: Causes::new(scenario),
            custody: Custody::new(scenario, plan),
            account: None,
            exposure: Exposure::new(scenario),
            work: Work::default(),
            goals: Goals::default(),
            other_builds: OtherBuilds::default(),
            final_checks: FinalChecks::new(scenario, plan, kinds.iter().all(|kind| kind.name != DELIVERY)),
            activity: Activity::new(plan.processes.len()),
            risk: Risk::default(),
            has_programs,
            setup: scenario.kind.has_executables().then(|| SetupWarnings::new(scenario, plan)),
            host_files: HostFiles::default(),
            calls: CallLog::new(scenario.strict_roles()),
            error_exits: Vec::new(),
            logs: NodeLogs::default(),
            mask: scenario.mask(),
            asked,
            excused: BTreeSet::new(),
            silent: clients.clone(),
            clients,
            done: BTreeSet::new(),
            working: BTreeSet::new(),
            kinds: Vec::new(),
            violation: None,
            violator: None,
            names: process_names(plan),
            nodes: plan.processes.iter().map(|process| plan.nodes[process.node.0 as usize].name.clone()).collect(),
            actor_roles: plan
                .processes
                .iter()
                .map(|it| (!it.is_program()).then(|| plan.nodes[it.node.0 as usize].role))
                .collect(),
            still_waits: false,
        }
    }

    /// Learns which faults have begun in a simulated world. Call it before passing on that world's new facts.
    pub(crate) fn note_faults(&mut self, world: &World) {
        self.causes.tell(world, &mut self.alarms);
        self.exposure.follow(world);
        self.other_builds.follow(world);
        self.custody.follow(world);
        if let Some(setup) = &mut self.setup {
            setup.follow(world);
        }
    }

    /// Processes the next fact; `false` once an invariant is broken. Later facts are ignored.
    pub fn observe(&mut self, seen: &Observed) -> bool {
        self.observe_all(std::slice::from_ref(seen))
    }

    /// Like [`Judge::observe`], for several facts.
    pub(crate) fn observe_all(&mut self, facts: &[Observed]) -> bool {
        facts.is_empty() || with_names(&Arc::clone(&self.names), || facts.iter().all(|seen| self.see(seen)))
    }

    fn see(&mut self, seen: &Observed) -> bool {
        if self.violation.is_some() {
            return false;
        }
        self.still_waits = false;
        let kind = self.count(&seen.mark.kind);
        if seen.mark.kind == DONE {
            self.done.insert(seen.process);
            self.working.remove(&seen.process);
            if self.working.is_empty() {
                self.exposure.note_clients_done(seen.at);
            }
        } else if seen.mark.kind == BOOT || (self.setup.is_some() && seen.mark.kind == BEGAN) {
            self.done.remove(&seen.process);
        } else if seen.mark.kind == host_files::KIND {
            self.host_files.see(&seen.mark);
        }
        if let Some(setup) = &mut self.setup {
            setup.see(seen);
            self.final_checks.see(seen);
            self.custody.see(seen);
        }
        self.exposure.see(seen, &self.panel);
        let kind = &self.kinds[kind];
        let masked = kind.is_assertion.then(|| self.mask.applied_to_fact(seen));
        let seen = masked.as_deref().unwrap_or(seen);
        self.activity.see(seen, kind.sign);
        if kind.is_work && self.clients.contains(&seen.process) && !self.done.contains(&seen.process) {
            self.working.insert(seen.process);
        }
        if !kind.is_from_host && !self.silent.is_empty() {
            self.silent.remove(&seen.process);
        }
        if kind.is_history {
            self.work.see(&seen.mark, seen.process);
        } else if kind.is_assertion {
            self.goals.see(&seen.mark);
        } else if kind.concerns_alarms || seen.mark.meaning().is_some() {
            if let Some(why) =
                seen.mark.text("why").filter(|_| kind.is_from_host && seen.mark.text("reason") == Some("halt"))
                && let Some(Some(role)) = self.actor_roles.get(seen.process.0 as usize)
            {
                ErrorExit::new(role, "halted", vec![why.to_owned()]).add_to(&mut self.error_exits);
                if !self.excused.contains(&seen.process) {
                    self.alarms.see_halt(seen, why);
                }
            }
            self.alarms.see(seen);
        }
        self.violation = self.panel.observe_with(&kind.readers, seen).err();
        if kind.count == 1 && self.violation.is_none() {
            self.violation = check_spelling(&self.panel, seen).err();
        }
        if self.violation.is_some() {
            self.violator = Some(seen.process).filter(|process| (process.0 as usize) < self.nodes.len());
        }
        self.violation.is_none()
    }

    /// Takes over what the programs of a liveness check have met, on which this run's result depends.
    pub(crate) fn inherit_from_copy(&mut self, copy: &Judge) {
        self.calls.add_copy(&copy.calls);
        for exit in &copy.error_exits {
            exit.clone().add_to(&mut self.error_exits);
        }
        self.logs.inherit(&copy.logs);
    }

    /// Counts a fact, and returns the place of its kind.
    fn count(&mut self, name: &Name) -> usize {
        let found = self.kinds.iter().position(|known| std::ptr::eq::<str>(&*known.name, &**name));
        let Some(at) = found.or_else(|| self.kinds.iter().position(|known| known.name == *name)) else {
            self.kinds.push(Kind {
                name: name.clone(),
                count: 1,
                readers: self.panel.readers(name).into(),
                is_history: Work::reads(name),
                is_assertion: Assertion::may_have_kind(name),
                sign: Sign::of(name),
                is_work: matches!(&**name, BEGAN | INVOKE | "log.acked" | "delivery.acked"),
                is_from_host: name.starts_with("system."),
                concerns_alarms: Alarms::reads_undeclared(name),
            });
            return self.kinds.len() - 1;
        };
        self.kinds[at].count += 1;
        if at > 0 && self.kinds[at].count > self.kinds[at - 1].count {
            self.kinds.swap(at, at - 1);
            return at - 1;
        }
        at
    }

    /// Tells the oracles that the faults have ended, so that they can demand what was promised before.
    pub(crate) fn note_healing(&mut self, at: Time) {
        self.causes.tell_healing(&mut self.alarms);
        if self.violation.is_none() {
            self.still_waits = false;
            self.violation = with_names(&self.names, || announce_healing(&mut self.panel, at)).err();
        }
    }

    /// Excuses a process that stays broken for good: nothing waits for it any more.
    pub fn excuse(&mut self, process: ProcessId) {
        self.excused.insert(process);
        self.clients.remove(&process);
        self.working.remove(&process);
        self.silent.remove(&process);
        self.panel.excuse(process);
        self.final_checks.excuse(process);
        self.still_waits = false;
    }

    /// Whether every workload is done and no oracle is waiting.
    pub fn is_quiescent(&self) -> bool {
        self.clients.is_subset(&self.done) && !self.clients.is_empty() && self.converged()
    }

    /// Whether every workload is done.
    pub fn are_clients_done(&self) -> bool {
        self.clients.is_subset(&self.done)
    }

    /// The clients that have not reported that they are done.
    pub fn unfinished_clients(&self) -> impl Iterator<Item = ProcessId> {
        self.clients.difference(&self.done).copied()
    }

    /// Whether some client is done, and the others have reported something, but no work.
    pub fn are_only_watchers_left(&self) -> bool {
        !self.clients.is_disjoint(&self.done) && self.working.is_empty() && self.silent.is_empty()
    }

    /// Whether no oracle is waiting, except those that need the list of files first.
    pub fn is_settled(&mut self) -> bool {
        self.still_waits = self.still_waits || !self.panel.is_settled();
        !self.still_waits
    }

    /// Whether no oracle is waiting.
    pub fn converged(&self) -> bool {
        !self.panel.is_waiting()
    }

    pub(crate) fn working_clients(&self) -> usize {
        self.working.len()
    }

    /// What a healed run should still wait for, although no oracle demands it.
    pub fn outstanding(&self) -> Option<String> {
        if !self.working.is_empty() {
            return Some(CLIENT_AT_WORK.to_owned());
        }
        // If no client ever says that it is done, silence does not show that one is late.
        let is_one_late = !self.silent.is_empty() && !self.done.is_empty();
        outstanding(&self.panel).or_else(|| is_one_late.then(|| CLIENT_SILENT.to_owned()))
    }

    /// What the oracles have tested, and their own warnings.
    pub(crate) fn tested(&self) -> (Tested, Vec<String>) {
        let (mut tested, mut warnings) = Tested::of(&self.panel, &self.asked, &self.exposure);
        warnings.extend(self.setup.as_ref().and_then(|setup| setup.sameness.warning()));
        tested.goals.clone_from(&self.goals);
        tested.other_builds.clone_from(&self.other_builds);
        warnings.extend(self.logs.warning().into_iter().chain(self.final_checks.early_failures()));
        warnings.extend(self.final_checks.exemptions());
        tested.risk.clone_from(&self.risk);
        let has_executables = self.setup.is_some();
        let caveat = |is_gap: bool, text: String| if is_gap { Caveat::Gap(text) } else { Caveat::Warning(text) };
        if !self.asked.has_names {
            // Assertions and exit codes are checks too. But an executable reports operations to have them checked.
            let is_gap = has_executables && self.work.actions().next().is_some();
            tested.note_if_idle(caveat(is_gap, ONLY_CONVERGENCE.to_owned()));
        }
        let ignored = self.kinds.iter().filter(|kind| kind.readers.is_empty());
        for complaint in ignored.clone().filter_map(|kind| unread::kind(&kind.name, self.has_programs)) {
            tested.note_unread(caveat(self.has_programs, complaint));
        }
        let reported = ignored.filter(|kind| !kind.is_from_host).map(|kind| &*kind.name);
        for complaint in unread::omitted(&self.asked.omitted, reported) {
            tested.note_unread(Caveat::Gap(complaint));
        }
        let actions = self.work.actions().filter(|_| self.has_programs);
        for complaint in actions.filter_map(|action| unread::action(action, &self.panel.names())) {
            // Another oracle may check the same operations by other facts.
            tested.note_unread(caveat(tested.is_idle(), complaint));
        }
        if let Some(skipped) = self.skipped() {
            tested.note_unread(Caveat::Gap(skipped.to_string()));
        }
        (tested, warnings)
    }

    /// The operations that no oracle knows.
    fn skipped(&self) -> Option<Skipped> {
        if self.has_programs {
            return Skipped::among(&self.work.actions_on_data(), &self.panel, self.asked.has_model);
        }
        // Other actors, such as an operator, invoke an operation only to have `convergence` wait for them.
        Skipped::among(&self.work.actions_beside(skipped::is_known), &self.panel, false)
    }

    /// Takes a fact of the set-up. An assertion that held there tests nothing about this run.
    pub(crate) fn inherit_fact(&mut self, seen: &Observed) {
        match Assertion::read(&seen.mark) {
            Some(Ok(Assertion::Always { condition: false, .. })) | None => _ = self.observe(seen),
            Some(_) => self.goals.see(&seen.mark),
        }
    }

    /// Checks what must hold at quiescence. Call it once, when the system has converged.
    pub fn finish(&mut self) {
        if self.violation.is_none() {
            self.violation = with_names(&self.names, || self.panel.finish().and_then(|()| self.alarms.finish())).err();
        }
    }

    /// The broken invariant, if there is one.
    pub fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// The oracles that judged nothing, if the scenario names its oracles or if none of them judged anything.
    pub fn idle_oracles(&self) -> Vec<&'static str> {
        let mut judged = self.panel.judged();
        // No scenario has to ask for these, and a sound run may give them nothing to judge.
        judged.retain(|(name, _)| ![oracles::limits::kind().name, operator::oracle::KIND.name].contains(name));
        judged.retain(|(name, count)| *count > 0 || !self.asked.added.contains(name));
        let idle: Vec<&str> = judged.iter().filter(|(_, count)| *count == 0).map(|(name, _)| *name).collect();
        if self.asked.has_names || idle.len() == judged.len() { idle } else { Vec::new() }
    }

    /// A mistake in the set-up, or an alarm without a cause, that does not fail the run.
    pub(crate) fn warning(&self) -> Option<&str> {
        self.setup.as_ref().and_then(SetupWarnings::warning).or_else(|| self.alarms.warning())
    }

    /// Names an action or a field that an oracle has ignored, which may look like a violation.
    pub(crate) fn misnamed(&self) -> Option<&str> {
        self.setup.as_ref()?.misnamed.as_deref()
    }

    /// The operations of the clients.
    pub fn work(&self) -> &Work {
        &self.work
    }

    /// How often each kind of fact was seen.
    pub fn coverage(&self) -> BTreeMap<Name, u64> {
        self.kinds.iter().map(|kind| (kind.name.clone(), kind.count)).collect()
    }
}

fn process_names(plan: &Plan) -> ProcessNames {
    let name = |(number, process): (usize, &ProcessPlan)| ProcessName {
        process: process.name.clone(),
        // A program is the only process of its node.
        client: if process.is_program() {
            plan.nodes[process.node.0 as usize].name.clone()
        } else {
            number.to_string()
        },
    };
    plan.processes.iter().enumerate().map(name).collect()
}

impl Scenario {
    /// The oracles for one run of this scenario.
    pub fn judge(&self, plan: &Plan, registry: &Registry) -> Judge {
        Judge::of(self, plan, registry)
    }
}
