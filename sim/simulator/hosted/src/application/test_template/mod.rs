//! Runs the scripts of a test template as Antithesis would: `first_`, then drivers and `anytime_`, then a last check.
//!
//! Each start of a driver or of `anytime_` is a step, so a shrunk file lists only those that a failure needs. A script is
//! a job, but what it leaves in the background stays, as after `docker exec`.

mod plan;

use super::steps::{self, Drawn};
use super::{Context, blame, missing_programs, quotes};
use crate::linux::Exit;
use crate::setup::Command;
use contract::history::{COMPLETE, INVOKE, Outcome};
use contract::machine::Claim;
use contract::program::{FIRST_STEP_ID, Script, ScriptKind, TestTemplate, WORKING};
use contract::{Duration, Fact, Time, Value};
use oracles::{Assertion, Facts};
use plan::Plan;
use scenario::application_readers::traceback::{error_lines, error_shape};
use scenario::{Blame, CHECKED, Mask, Report, Tail};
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
    log: Tail,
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

    pub fn capture(&mut self, session: u32, bytes: &[u8], mask: &Mask) {
        if let Some(Running { log, .. }) = self.running.iter_mut().find(|it| it.process == session) {
            log.push(bytes, LOG_BYTES, mask);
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

    /// Does one thing that is due. If that starts a script, the current thread must load the returned command.
    pub fn advance(&mut self, cx: &mut Context<'_>) -> Option<Command> {
        let now = cx.now();
        if self.plan.is_none() {
            self.list_scripts(cx);
        } else if let Some(at) = self.running.iter().position(|it| it.exit.is_some() || it.deadline <= now) {
            let running = self.running.remove(at);
            self.end_script(cx, &running);
        } else if self.queued.as_ref().is_some_and(|(_, script)| self.has_room_for(script)) {
            let (id, script) = self.queued.take()?;
            self.schedule_script(cx);
            return self.start_script(cx, script, Some(id));
        } else if let Some((_, gap)) = self.tick.take_if(|(at, _)| *at <= now) {
            self.tick(cx, gap);
        } else if self.next.take_if(|next| *next <= now).is_some() {
            return match self.stage {
                Stage::Starting => self.start_first(cx),
                Stage::Prepared => self.start_drivers(cx),
                Stage::Driving => self.begin_script_step(cx),
                Stage::Done | Stage::Checked => self.start_last(cx),
            };
        }
        None
    }

    /// Also goes on from the bookmark of an earlier incarnation.
    fn list_scripts(&mut self, cx: &mut Context<'_>) {
        let folder = cx.application().test_template.as_ref().map_or_default(|it| it.folder.clone());
        let templates = TestTemplate::find(&folder, |path| cx.linux.names_in(path));
        let Some(plan) = Plan::draw(templates, cx.linux.outside().conditions.seed) else {
            let (name, remedy) = (&cx.setup.name, TestTemplate::REMEDY);
            return blame::fail_here(
                &mut cx.linux,
                cx.setup,
                Blame::Machine,
                format!("{name} has no test template in {folder}: {remedy}"),
            );
        };
        let has_singleton = plan.singleton.is_some();
        self.plan = Some(plan);
        let bookmark = cx.linux.outside().ask_machine_for_list(|machine| machine.bookmark().to_vec());
        let [stage, begun, is_unfinished] = bookmark[..] else { return };
        let stage = STAGES[stage as usize];
        (self.stage, self.is_unfinished) = (stage, is_unfinished != 0 || has_singleton && stage == Stage::Driving);
        cx.steps.begun = begun;
        if stage == Stage::Driving {
            self.schedule_script(cx);
            self.finish_drivers(cx);
        } else if stage >= Stage::Done {
            self.next = None;
            cx.mark(Fact::new("workload.done"));
        }
    }

    fn enter(&mut self, cx: &mut Context<'_>, stage: Stage) {
        self.stage = stage;
        // New steps take the place of those that a crash cuts off.
        let open = self.running.iter().filter(|it| it.id > Some(SINGLETON_ID)).count() + self.queued.iter().len();
        let numbers = [stage as u64, cx.steps.begun - open as u64, self.is_unfinished.into()];
        cx.linux.outside().tell_machine(|machine| machine.set_bookmark(&numbers));
    }

    /// The node's own program has exited with 0, and the scripts with it. Returns the state that goes on.
    pub fn interrupt(&self, cx: &mut Context<'_>) -> Box<Scripts> {
        for id in self.running.iter().filter_map(|it| it.id) {
            complete_script(cx, id, Outcome::Unknown);
        }
        Scripts::new(cx.now())
    }

    fn start_first(&mut self, cx: &mut Context<'_>) -> Option<Command> {
        let now = cx.now();
        let wait = if cx.linux.has_threads() { SETUP_WAIT_WITH_PROGRAM } else { SETUP_WAIT };
        let is_alone = cx.setup.processes.len() == 1 && !cx.linux.has_threads();
        if !is_alone && now < self.began + wait && cx.linux.outside().claimants(Claim::SetupComplete).is_empty() {
            self.next = Some(now + SETUP_LOOK);
            return None;
        }
        if let Some(script) = self.plan().first.clone() {
            return self.start_script(cx, script, Some(FIRST_ID));
        }
        // The faults wait for a first success.
        invoke_script(cx, FIRST_ID, "setup_complete");
        self.end_first(cx);
        None
    }

    fn end_first(&mut self, cx: &mut Context<'_>) {
        // Antithesis loses no unsynced data, so no template syncs what it prepares.
        cx.linux.sync_disk();
        self.enter(cx, Stage::Prepared);
        complete_script(cx, FIRST_ID, Outcome::Ok);
        self.next = Some(cx.now() + OWN_EVENT);
    }

    fn start_drivers(&mut self, cx: &mut Context<'_>) -> Option<Command> {
        self.enter(cx, Stage::Driving);
        let command = self.plan().singleton.clone().and_then(|it| self.start_script(cx, it, Some(SINGLETON_ID)));
        self.schedule_script(cx);
        self.finish_drivers(cx);
        command
    }

    /// Sets the time of the next step, if one is left.
    fn schedule_script(&mut self, cx: &mut Context<'_>) {
        let has_singleton = self.plan().singleton.is_some();
        let is_over = self.is_unfinished || self.plan().steps.is_empty();
        let pauses: &[u64] = if has_singleton { &PAUSES_BESIDE_SINGLETON } else { &PAUSES };
        let pause = Duration::from_millis(pauses[cx.linux.entropy().below(pauses.len())]);
        let wait = if is_over { None } else { cx.steps.wait_for_step(&mut cx.linux, pause) };
        self.next = wait.map(|wait| cx.now() + wait);
    }

    fn begin_script_step(&mut self, cx: &mut Context<'_>) -> Option<Command> {
        let Drawn { step, id, .. } = cx.steps.draw_step(&mut cx.linux);
        let count = self.plan().steps.len();
        let drawn = cx.linux.entropy().below(count) as u64;
        let nth = steps::draw(&mut cx.linux, drawn, count as u64) as usize;
        let script = self.plan().steps[nth].clone();
        cx.linux.outside().describe_step(step, script.name());
        // A check that watches the system for a long time needs no second copy.
        if script.kind == ScriptKind::Anytime && self.running.iter().any(|it| it.script == script) {
            self.schedule_script(cx);
        } else {
            self.queued = Some((FIRST_STEP_ID + id, script));
        }
        self.enter(cx, Stage::Driving);
        None
    }

    /// Ends the node's work, if no script runs and no step is left.
    fn finish_drivers(&mut self, cx: &mut Context<'_>) {
        let is_quiet = self.running.is_empty() && self.queued.is_none() && self.next.is_none();
        if self.stage == Stage::Driving && is_quiet {
            self.enter(cx, Stage::Done);
            cx.mark(Fact::new("workload.done"));
        }
    }

    /// Such a script may destroy what it checks, so a run has only one, and does not repeat it.
    fn start_last(&mut self, cx: &mut Context<'_>) -> Option<Command> {
        let [usual, script] = [false, self.is_unfinished].map(|it| self.plan().last[usize::from(it)].clone());
        match (script, usual) {
            _ if self.stage == Stage::Checked => {}
            (Some(script), _) => return self.start_script(cx, script, None),
            (None, Some(usual)) => {
                cx.report(Report::Warning(format!("`{}` did not run, because a driver was cut off", usual.name())));
            }
            (None, None) => {}
        }
        self.end_last(cx);
        None
    }

    fn end_last(&mut self, cx: &mut Context<'_>) {
        self.enter(cx, Stage::Checked);
        cx.mark(Fact::new(CHECKED).with("lines", Value::List(Vec::new())));
    }

    fn start_script(&mut self, cx: &mut Context<'_>, script: Script, id: Option<u64>) -> Option<Command> {
        let words = match script.path.rsplit_once('.').map(|(_, extension)| extension) {
            _ if !cx.linux.lacks_interpreter(&script.path) => vec![&*script.path],
            Some("py") => vec!["/usr/bin/env", "python3", &script.path],
            Some("sh") => vec![scenario::SHELL, &script.path],
            _ => {
                let remedy = "compile it, add such a line, or begin its name with `helper_`";
                blame::fail_here(
                    &mut cx.linux,
                    cx.setup,
                    Blame::Machine,
                    format!("{} is no program, and has no `#!` line: {remedy}", script.path),
                );
                return None;
            }
        };
        let args = words.iter().flat_map(|word| CString::new(*word)).collect();
        let command = Command { path: words[0].to_owned(), args, env: cx.setup.env.clone() };
        cx.print(format!("stormproof: {} starts\n", script.name()).as_bytes());
        if let Some(id) = id {
            invoke_script(cx, id, script.name());
        }
        let (now, (process, _)) = (cx.now(), cx.spawn_job());
        let deadline = now + cx.application().timeout;
        if script.kind.is_driver() {
            let gap = if script.kind == ScriptKind::SingletonDriver { FIRST_TICK_OF_SINGLETON } else { TICK };
            self.tick = Some((now + gap, gap));
        }
        self.running.push(Running { script, id, process, deadline, exit: None, log: Tail::default() });
        Some(command)
    }

    /// Lets faults keep pace with a driver that runs for long, which would otherwise count as one operation.
    fn tick(&mut self, cx: &mut Context<'_>, gap: Duration) {
        if self.drivers().next().is_some() && cx.linux.outside().ask_machine(|it| it.is_healed().into()) == 0 {
            cx.mark(Fact::new(WORKING));
            let gap = TICK.min(2 * gap);
            self.tick = Some((cx.now() + gap, gap));
        }
    }

    fn end_script(&mut self, cx: &mut Context<'_>, running: &Running) {
        let Running { script, id, exit, .. } = running;
        let is_step = script.kind.is_driver() || script.kind == ScriptKind::Anytime;
        match (*exit, *id) {
            (Some(exit), _) if cx.missing.explains(exit, true) => missing_programs::fail(cx, true),
            (Some(Exit::Code(0)), id) => {
                assert_success(cx, running, None);
                match id {
                    None => self.end_last(cx),
                    Some(id) if is_step => self.end_step(cx, script, id, Outcome::Ok),
                    Some(_) => self.end_first(cx),
                }
            }
            (Some(exit), _) => assert_success(cx, running, Some(exit.to_string())),
            (None, id) => {
                cx.linux.kill(|process| process.session == running.process);
                let status = format!("killed after its `timeout` of {:?}", cx.application().timeout);
                let Some(id) = id.filter(|_| is_step) else { return assert_success(cx, running, Some(status)) };
                // Antithesis also kills drivers, before `eventually_`.
                cx.report(Report::Warning(format!("`{}` was {status}", script.name())));
                self.end_step(cx, script, id, Outcome::Unknown);
            }
        }
    }

    fn end_step(&mut self, cx: &mut Context<'_>, script: &Script, id: u64, outcome: Outcome) {
        self.is_unfinished |= script.kind.is_driver() && outcome != Outcome::Ok;
        if self.is_unfinished || script.kind == ScriptKind::SingletonDriver {
            (self.next, self.queued) = (None, None);
        }
        self.enter(cx, Stage::Driving);
        complete_script(cx, id, outcome);
        self.finish_drivers(cx);
    }
}

fn invoke_script(cx: &mut Context<'_>, id: u64, name: &str) {
    cx.mark(Fact::new(INVOKE).with("id", id).with("action", "step").with("input", name));
}

fn complete_script(cx: &mut Context<'_>, id: u64, outcome: Outcome) {
    let completed = Fact::new(COMPLETE).with("id", id).with("outcome", outcome.word());
    cx.mark(completed.with("output", Value::List(Vec::new())));
}

/// Antithesis holds each script to this property, also under faults.
fn assert_success(cx: &mut Context<'_>, Running { script, log, .. }: &Running, failure: Option<String>) {
    let message = format!("`{}` exits with 0", script.name());
    let mut fact = Assertion::Always { message, condition: failure.is_none() }.into_fact();
    if let Some(status) = failure {
        let (mask, log) = (&cx.setup.mask, log.bytes());
        let why = [vec![status.clone()], error_lines(&quotes::masked(mask, log))].concat().join("; ");
        let shape = format!("`{}` fails: {}", script.name(), quotes::shape(mask, log, error_shape).unwrap_or(status));
        fact = fact.with("details", why).with("shape", shape);
    }
    cx.mark(fact);
}
