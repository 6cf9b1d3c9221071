//! Runs the scripts of a test template as Antithesis would: `first_`, then drivers and `anytime_`, then a last check.
//!
//! Each start of a driver or of `anytime_` is a step, so a shrunk file lists only those that a failure needs. A script is
//! a job, but what it leaves in the background stays, as after `docker exec`.

mod plan;

use super::process::Exit;
use super::steps::Drawn;
use super::{End, Os};
use crate::setup::Command;
use contract::history::{COMPLETE, INVOKE, Outcome};
use contract::machine::Claim;
use contract::program::{FIRST_STEP_ID, Script, ScriptKind, TestTemplate, WORKING};
use contract::{Duration, Fact, Time, Value};
use oracles::{Assertion, Facts};
use plan::Plan;
use scenario::application::traceback::{error_lines, error_shape};
use scenario::{Blame, CHECKED, NodeLog};
use std::ffi::CString;

/// Not every system reports `setup_complete`. Mostly the node's own program does, so one is given more time.
const SETUP_WAIT: Duration = Duration::from_secs(5);
const SETUP_WAIT_WITH_PROGRAM: Duration = Duration::from_secs(30);
const SETUP_LOOK: Duration = Duration::from_millis(250);
/// The drivers begin in an event of their own.
const OWN_EVENT: Duration = Duration::from_millis(1);
/// The most drivers that run at once.
const DRIVERS_MAX: usize = 4;
/// The time from one step to the next is one of these, in milliseconds. Many are zero, so that scripts overlap.
const PAUSES: [u64; 6] = [0, 0, 0, 10, 100, 300];
const PAUSES_BESIDE_SINGLETON: [u64; 4] = [10, 100, 500, 2_000];
/// A driver says this often that it is at work. A singleton may be over sooner, so its first gaps are shorter.
const TICK: Duration = Duration::from_secs(1);
const FIRST_TICK_OF_SINGLETON: Duration = Duration::from_millis(1);
/// A script's error is looked for in this many of its last bytes.
const LOG_BYTES: usize = 4_096;
/// The ids of the two operations that are no steps.
const FIRST_ID: u64 = FIRST_STEP_ID;
const SINGLETON_ID: u64 = FIRST_STEP_ID + 1;

/// How far the run has come. The bookmark keeps it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// The system starts, and then `first_` runs.
    Starting,
    Prepared,
    /// The singleton has been started, if the run has one.
    Driving,
    Done,
    Checked,
}

const STAGES: [Stage; 5] = [Stage::Starting, Stage::Prepared, Stage::Driving, Stage::Done, Stage::Checked];

pub(super) struct Scripts {
    /// `None` until the folder has been listed.
    plan: Option<Plan>,
    stage: Stage,
    /// Whether a driver will never finish, so that `finally_` must not run.
    is_unfinished: bool,
    began: Time,
    /// When to look for the end of the set-up, to begin a step, or to run the last script.
    next: Option<Time>,
    /// A step that has begun, and waits for other scripts.
    queued: Option<(u64, Script)>,
    running: Vec<Running>,
    /// The next fact that a driver is at work, and the gap before it.
    tick: Option<(Time, Duration)>,
}

struct Running {
    script: Script,
    /// The id of its operation. The last script is none.
    id: Option<u64>,
    /// Its first process, which leads its session.
    process: u32,
    deadline: Time,
    exit: Option<Exit>,
    log: Vec<u8>,
}

impl Scripts {
    pub fn new(now: Time) -> Box<Scripts> {
        let (plan, queued, running, tick) = Default::default();
        let stage = Stage::Starting;
        Box::new(Scripts { plan, stage, is_unfinished: false, began: now, next: Some(now), queued, running, tick })
    }

    pub fn is_idle(&self) -> bool {
        self.stage >= Stage::Done && self.next.is_none() && self.running.is_empty()
    }

    pub fn due(&self) -> Option<Time> {
        let ends = self.running.iter().map(|it| if it.exit.is_some() { Time::ZERO } else { it.deadline });
        let start = self.queued.as_ref().filter(|(_, script)| self.has_room_for(script)).map(|_| Time::ZERO);
        ends.chain(start).chain(self.next).chain(self.tick.map(|(at, _)| at)).min()
    }

    pub fn request_check(&mut self) {
        self.next = Some(Time::ZERO);
    }

    pub fn note_exit(&mut self, process: u32, exit: Exit) {
        if let Some(running) = self.running.iter_mut().find(|it| it.process == process) {
            running.exit = Some(exit);
        }
    }

    pub fn capture(&mut self, session: u32, bytes: &[u8]) {
        if let Some(Running { log, .. }) = self.running.iter_mut().find(|it| it.process == session) {
            log.extend(&bytes[bytes.len().saturating_sub(LOG_BYTES)..]);
            log.drain(..log.len().saturating_sub(LOG_BYTES));
        }
    }

    fn plan(&self) -> &Plan {
        self.plan.as_ref().expect("the folder is listed first")
    }

    fn drivers(&self) -> impl Iterator<Item = ScriptKind> {
        self.running.iter().map(|it| it.script.kind).filter(|kind| kind.is_driver())
    }

    fn has_room_for(&self, script: &Script) -> bool {
        match script.kind {
            ScriptKind::ParallelDriver => {
                self.drivers().all(|kind| kind == script.kind) && self.drivers().count() < DRIVERS_MAX
            }
            ScriptKind::SerialDriver => self.drivers().next().is_none(),
            _ => true,
        }
    }
}

impl Os {
    fn scripts(&mut self) -> &mut Scripts {
        self.jobs.scripts.as_mut().expect("the node has a test template")
    }

    /// Does one thing that is due. If that starts a script, the current thread must load the returned command.
    pub(super) fn advance_scripts(&mut self) -> Option<Command> {
        let (now, scripts) = (self.outside.now, self.jobs.scripts.as_mut()?);
        if scripts.plan.is_none() {
            self.list_scripts();
        } else if let Some(at) = scripts.running.iter().position(|it| it.exit.is_some() || it.deadline <= now) {
            let running = scripts.running.remove(at);
            self.end_script(&running);
        } else if scripts.queued.as_ref().is_some_and(|(_, script)| scripts.has_room_for(script)) {
            let (id, script) = scripts.queued.take()?;
            self.schedule_script();
            return self.start_script(script, Some(id));
        } else if let Some((_, gap)) = scripts.tick.take_if(|(at, _)| *at <= now) {
            self.tick(gap);
        } else if scripts.next.take_if(|next| *next <= now).is_some() {
            return match scripts.stage {
                Stage::Starting => self.start_first(),
                Stage::Prepared => self.start_drivers(),
                Stage::Driving => self.begin_script_step(),
                Stage::Done | Stage::Checked => self.start_last(),
            };
        }
        None
    }

    /// Also goes on from the bookmark of an earlier incarnation.
    fn list_scripts(&mut self) {
        let folder = self.application().test_template.as_ref().map(|it| it.folder.clone()).unwrap_or_default();
        let templates = TestTemplate::find(&folder, |path| self.names_in(path));
        let Some(plan) = Plan::draw(templates, self.outside.conditions.seed) else {
            let (name, remedy) = (&self.setup.name, TestTemplate::REMEDY);
            return self.fail_as(Blame::Machine, format!("{name} has no test template in {folder}: {remedy}"));
        };
        let has_singleton = plan.singleton.is_some();
        self.scripts().plan = Some(plan);
        let bookmark = self.outside.ask_machine_for_list(|machine| machine.bookmark().to_vec());
        let [stage, begun, is_unfinished] = bookmark[..] else { return };
        let (stage, scripts) = (STAGES[stage as usize], self.scripts());
        (scripts.stage, scripts.is_unfinished) =
            (stage, is_unfinished != 0 || has_singleton && stage == Stage::Driving);
        self.steps.begun = begun;
        if stage == Stage::Driving {
            self.schedule_script();
            self.finish_drivers();
        } else if stage >= Stage::Done {
            self.scripts().next = None;
            self.outside.mark(Fact::new("workload.done"));
        }
    }

    fn enter(&mut self, stage: Stage) {
        let scripts = self.scripts();
        scripts.stage = stage;
        // New steps take the place of those that a crash cuts off.
        let open = scripts.running.iter().filter(|it| it.id > Some(SINGLETON_ID)).count() + scripts.queued.iter().len();
        let numbers = [stage as u64, self.steps.begun - open as u64, self.scripts().is_unfinished.into()];
        self.outside.tell_machine(|machine| machine.set_bookmark(&numbers));
    }

    /// The node's own program has exited with 0, which ends all processes of its container.
    pub(super) fn interrupt_scripts(&mut self) {
        let Some(scripts) = self.jobs.scripts.take().filter(|_| matches!(self.end, Some(End::Succeeded))) else {
            return;
        };
        for id in scripts.running.iter().filter_map(|it| it.id) {
            self.complete_script(id, Outcome::Unknown);
        }
        self.jobs.scripts = Some(Scripts::new(self.outside.now));
    }

    fn start_first(&mut self) -> Option<Command> {
        let now = self.outside.now;
        let wait = if self.threads.count() > 0 { SETUP_WAIT_WITH_PROGRAM } else { SETUP_WAIT };
        let is_alone = self.setup.processes.len() == 1 && self.threads.count() == 0;
        if !is_alone && now < self.scripts().began + wait && self.claimants(Claim::SetupComplete).is_empty() {
            self.scripts().next = Some(now + SETUP_LOOK);
            return None;
        }
        if let Some(script) = self.scripts().plan().first.clone() {
            return self.start_script(script, Some(FIRST_ID));
        }
        // The faults wait for a first success.
        self.invoke_script(FIRST_ID, "setup_complete");
        self.end_first();
        None
    }

    fn end_first(&mut self) {
        // Antithesis loses no unsynced data, so no template syncs what it prepares.
        _ = self.sync_disk();
        self.enter(Stage::Prepared);
        self.complete_script(FIRST_ID, Outcome::Ok);
        self.scripts().next = Some(self.outside.now + OWN_EVENT);
    }

    fn start_drivers(&mut self) -> Option<Command> {
        self.enter(Stage::Driving);
        let command = self.scripts().plan().singleton.clone().and_then(|it| self.start_script(it, Some(SINGLETON_ID)));
        self.schedule_script();
        self.finish_drivers();
        command
    }

    /// Sets the time of the next step, if one is left.
    fn schedule_script(&mut self) {
        let scripts = self.scripts();
        let has_singleton = scripts.plan().singleton.is_some();
        let is_over = scripts.is_unfinished || scripts.plan().steps.is_empty();
        let pauses: &[u64] = if has_singleton { &PAUSES_BESIDE_SINGLETON } else { &PAUSES };
        let pause = Duration::from_millis(pauses[self.entropy.below(pauses.len())]);
        let wait = if is_over { None } else { self.wait_for_step(pause) };
        self.scripts().next = wait.map(|wait| self.outside.now + wait);
    }

    fn begin_script_step(&mut self) -> Option<Command> {
        let Drawn { step, id, .. } = self.draw_step();
        let count = self.scripts().plan().steps.len();
        let drawn = self.entropy.below(count) as u64;
        let nth = self.draw(drawn, count as u64) as usize;
        let script = self.scripts().plan().steps[nth].clone();
        self.outside.describe_step(step, script.name());
        // A check that watches the system for a long time needs no second copy.
        if script.kind == ScriptKind::Anytime && self.scripts().running.iter().any(|it| it.script == script) {
            self.schedule_script();
        } else {
            self.scripts().queued = Some((FIRST_STEP_ID + id, script));
        }
        self.enter(Stage::Driving);
        None
    }

    /// Ends the node's work, if no script runs and no step is left.
    fn finish_drivers(&mut self) {
        let scripts = self.scripts();
        let is_quiet = scripts.running.is_empty() && scripts.queued.is_none() && scripts.next.is_none();
        if scripts.stage == Stage::Driving && is_quiet {
            self.enter(Stage::Done);
            self.outside.mark(Fact::new("workload.done"));
        }
    }

    /// Such a script may destroy what it checks, so a run has only one, and does not repeat it.
    fn start_last(&mut self) -> Option<Command> {
        let scripts = self.scripts();
        let [usual, script] = [false, scripts.is_unfinished].map(|it| scripts.plan().last[usize::from(it)].clone());
        match (script, usual) {
            _ if scripts.stage == Stage::Checked => {}
            (Some(script), _) => return self.start_script(script, None),
            (None, Some(usual)) => self.warn(format!("`{}` did not run, because a driver was cut off", usual.name())),
            (None, None) => {}
        }
        self.end_last();
        None
    }

    fn end_last(&mut self) {
        self.enter(Stage::Checked);
        self.outside.mark(Fact::new(CHECKED).with("lines", Value::List(Vec::new())));
    }

    fn warn(&self, sentence: String) {
        NodeLog::update(self.setup.me, |log| log.warn(sentence));
    }

    fn start_script(&mut self, script: Script, id: Option<u64>) -> Option<Command> {
        let words = match script.path.rsplit_once('.').map(|(_, extension)| extension) {
            _ if !self.lacks_interpreter(&script.path) => vec![&*script.path],
            Some("py") => vec!["/usr/bin/env", "python3", &script.path],
            Some("sh") => vec![scenario::SHELL, &script.path],
            _ => {
                let remedy = "compile it, add such a line, or begin its name with `helper_`";
                self.fail_as(Blame::Machine, format!("{} is no program, and has no `#!` line: {remedy}", script.path));
                return None;
            }
        };
        let args = words.iter().flat_map(|word| CString::new(*word)).collect();
        let command = Command { path: words[0].to_owned(), args, env: self.setup.env.clone() };
        self.print(format!("stormproof: {} starts\n", script.name()).as_bytes());
        if let Some(id) = id {
            self.invoke_script(id, script.name());
        }
        let (now, (process, _)) = (self.outside.now, self.spawn_job());
        let deadline = now + self.application().timeout;
        if script.kind.is_driver() {
            let gap = if script.kind == ScriptKind::SingletonDriver { FIRST_TICK_OF_SINGLETON } else { TICK };
            self.scripts().tick = Some((now + gap, gap));
        }
        self.scripts().running.push(Running { script, id, process, deadline, exit: None, log: Vec::new() });
        Some(command)
    }

    /// Lets faults keep pace with a driver that runs for long, which would otherwise count as one operation.
    fn tick(&mut self, gap: Duration) {
        if self.scripts().drivers().next().is_some() && self.outside.ask_machine(|it| it.is_healed().into()) == 0 {
            self.outside.mark(Fact::new(WORKING));
            let gap = TICK.min(2 * gap);
            self.scripts().tick = Some((self.outside.now + gap, gap));
        }
    }

    fn invoke_script(&mut self, id: u64, name: &str) {
        self.outside.mark(Fact::new(INVOKE).with("id", id).with("action", "step").with("input", name));
    }

    fn complete_script(&mut self, id: u64, outcome: Outcome) {
        let completed = Fact::new(COMPLETE).with("id", id).with("outcome", outcome.word());
        self.outside.mark(completed.with("output", Value::List(Vec::new())));
    }

    fn end_script(&mut self, running: &Running) {
        let Running { script, id, exit, .. } = running;
        let is_step = script.kind.is_driver() || script.kind == ScriptKind::Anytime;
        match (*exit, *id) {
            (Some(exit), _) if self.is_for_missing_program(exit, true) => self.fail_for_missing_program(true),
            (Some(Exit::Code(0)), id) => {
                self.assert_success(running, None);
                match id {
                    None => self.end_last(),
                    Some(id) if is_step => self.end_step(script, id, Outcome::Ok),
                    Some(_) => self.end_first(),
                }
            }
            (Some(exit), _) => self.assert_success(running, Some(exit.to_string())),
            (None, id) => {
                let session = self.processes.living().filter(|it| it.session == running.process).map(|it| it.id);
                for process in Vec::from_iter(session) {
                    self.within(process, |os| os.exit(Exit::Signal(libc::SIGKILL)));
                }
                let status = format!("killed after its `timeout` of {:?}", self.application().timeout);
                let Some(id) = id.filter(|_| is_step) else { return self.assert_success(running, Some(status)) };
                // Antithesis also kills drivers, before `eventually_`.
                self.warn(format!("`{}` was {status}", script.name()));
                self.end_step(script, id, Outcome::Unknown);
            }
        }
    }

    fn end_step(&mut self, script: &Script, id: u64, outcome: Outcome) {
        let scripts = self.scripts();
        scripts.is_unfinished |= script.kind.is_driver() && outcome != Outcome::Ok;
        if scripts.is_unfinished || script.kind == ScriptKind::SingletonDriver {
            (scripts.next, scripts.queued) = (None, None);
        }
        self.enter(Stage::Driving);
        self.complete_script(id, outcome);
        self.finish_drivers();
    }

    /// Antithesis holds each script to this property, also under faults.
    fn assert_success(&mut self, Running { script, log, .. }: &Running, failure: Option<String>) {
        let message = format!("`{}` exits with 0", script.name());
        let mut mark = Assertion::Always { message, condition: failure.is_none() }.into_fact();
        if let Some(status) = failure {
            let log = String::from_utf8_lossy(log);
            let why = [vec![status.clone()], error_lines(&log)].concat().join("; ");
            let shape = format!("`{}` fails: {}", script.name(), error_shape(&log).unwrap_or(status));
            mark = mark.with("details", why).with("shape", shape);
        }
        self.outside.mark(mark);
    }
}
