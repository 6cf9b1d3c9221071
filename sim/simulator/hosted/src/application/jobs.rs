//! Runs the commands `step`, `finally` and `health` as init would run a job, and reports their facts.
//!
//! A node has one job at a time. Its processes are unrelated to the node's own program, and end with its shell.
//! A server that takes steps keeps a bookmark, so that it goes on with the same step after a crash.

use super::attempt::{Attempt, nth_wait, wait_after};
use super::health::{self, Checks};
use super::repeats::Attempts;
use super::replies::Refusal;
use super::steps::Drawn;
use super::test_template::Scripts;
use super::{Context, facts, missing_programs, quotes};
use crate::linux::{End, Exit, Flow, IoError, SocketEvent, Transfer};
use crate::setup::{Author, Command};
use contract::history::{COMPLETE, INVOKE, Outcome};
use contract::plan::RoleKind;
use contract::program::{FIRST_STEP_ID, Main};
use contract::time::nanos;
use contract::{Duration, Fact, Time, Value};
use scenario::application_readers::traceback::{error_lines, error_shape};
use scenario::template::fill_step;
use scenario::{CHECKED, Failure, Report};
use std::collections::BTreeMap;

/// Most servers listen after this time, so that the first attempt is not wasted.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The pause before a later step is one of these, in milliseconds.
const PAUSES: [u64; 4] = [1, 50, 150, 300];
/// During a long outage, the wait is this part of the time for which the steps have failed, because attempts are costly.
const BACKOFF_PART: u32 = 3;
/// At other times it is this part, because `limits.liveness` may be hours.
const LEAST_PART: u32 = 64;
/// A limit on the rate may count refused requests too, so the waits after this status double up to this time.
const THROTTLED: (&str, Duration) = ("429", Duration::from_secs(128));

#[derive(Default)]
pub(super) struct Jobs {
    phase: Phase,
    /// How many steps in a row have found a server unavailable.
    outages: usize,
    /// Since when no attempt at a step has succeeded.
    failing_since: Option<Time>,
    /// Whether the next attempt waits longer than usual, for the end of a long outage.
    is_backing_off: bool,
    /// What the run must say if the next step succeeds, because that has replaced one that could not be repeated.
    doubt: Option<String>,
    /// When the running attempt is killed.
    deadline: Time,
    /// The scripts of a test template run beside each other, and so are no part of `phase`.
    scripts: Option<Box<Scripts>>,
}

#[derive(Default)]
enum Phase {
    #[default]
    Idle,
    /// A new step begins at this time.
    Pause(Time),
    Waiting(Job, Time),
    Running(Job, Attempt),
}

enum Job {
    Step { id: u64, command: String, attempts: Attempts },
    FinalCheck,
    Health(Checks),
}

impl Jobs {
    pub fn is_idle(&self) -> bool {
        matches!(self.phase, Phase::Idle) && self.scripts.as_ref().is_none_or(|it| it.is_idle())
    }

    pub fn is_backing_off(&self) -> bool {
        self.is_backing_off
    }

    #[inline]
    pub fn due(&self) -> Option<Time> {
        match self.phase {
            Phase::Idle => self.scripts.as_ref()?.due(),
            Phase::Running(_, Attempt { exit: Some(_), .. }) => Some(Time::ZERO),
            Phase::Running(..) => Some(self.deadline),
            Phase::Pause(at) | Phase::Waiting(_, at) => Some(at),
        }
    }

    /// Whether the running attempt's replies come over this connection.
    pub fn follows(&self, flow: &Flow) -> bool {
        matches!(&self.phase, Phase::Running(_, attempt) if flow.is_outgoing && attempt.replies.follows(flow.ends))
    }

    /// Keeps the output of an attempt or a script, and what an attempt says over TCP.
    pub fn note_transfer(&mut self, cx: &Context<'_>, transfer: Transfer<'_>) {
        let process = cx.linux.process();
        if let (Some(scripts), Transfer::Output { bytes, .. }) = (&mut self.scripts, transfer) {
            scripts.capture(process.session, bytes, &cx.setup.mask);
        }
        if let Phase::Running(job, attempt) = &mut self.phase {
            attempt.note_transfer(cx, transfer, !matches!(job, Job::Health(_)));
        }
    }

    pub fn note_socket(&mut self, cx: &Context<'_>, event: &SocketEvent) {
        if let Phase::Running(_, attempt) = &mut self.phase {
            attempt.note_socket(cx, event);
        }
    }

    pub fn note_error(&mut self, cx: &Context<'_>, error: IoError) {
        if let Phase::Running(_, attempt) = &mut self.phase
            && cx.linux.process().is_auxiliary
        {
            attempt.note_error(error);
        }
    }

    /// The running attempt at a step, and whether an earlier one may have taken effect.
    pub fn attempt_at_step(&self) -> Option<(&Attempt, bool)> {
        let Phase::Running(Job::Step { attempts, .. }, attempt) = &self.phase else { return None };
        Some((attempt, attempts.is_repeated))
    }

    pub fn note_exit(&mut self, process: u32, exit: Exit) {
        if let Phase::Running(_, attempt) = &mut self.phase
            && attempt.shell == process
        {
            attempt.exit = Some(exit);
        } else if let Some(scripts) = &mut self.scripts {
            scripts.note_exit(process, exit);
        }
    }
}

impl Jobs {
    /// Returns the node's own program, if it has one.
    pub fn boot(&mut self, cx: &mut Context<'_>) -> Option<Command> {
        let is_finished = cx.setup.container().and_then(|_| cx.linux.outside().container(cx.setup.me));
        let is_finished = is_finished.is_some_and(|it| it.is_finished);
        let has_program = matches!(cx.application().main, Main::Path | Main::Command(_)) && !is_finished;
        if health::is_awaited(cx) {
            self.schedule_health_check(cx, Some(Checks::default()));
        } else if cx.application().takes_steps() {
            self.begin_work(cx);
        } else if !has_program && cx.setup.kind == RoleKind::Workload {
            cx.mark(Fact::new("workload.done"));
        }
        has_program.then(|| cx.setup.command())
    }

    /// Lets a node that is healthy take its steps.
    fn begin_work(&mut self, cx: &mut Context<'_>) {
        if cx.setup.is_set_up() {
            return;
        }
        if cx.application().step.is_some() {
            self.resume_steps(cx);
        } else if cx.application().test_template.is_some() {
            self.scripts = Some(Scripts::new(cx.now()));
        }
    }

    /// `checks` is `None` after the last one.
    fn schedule_health_check(&mut self, cx: &mut Context<'_>, checks: Option<Checks>) {
        let Some(checks) = checks else { return self.begin_work(cx) };
        self.phase = Phase::Waiting(Job::Health(checks), cx.now() + checks.wait(cx));
    }

    fn end_health_check(&mut self, cx: &mut Context<'_>, checks: Checks, has_passed: bool) {
        let next = checks.count(cx, has_passed);
        self.schedule_health_check(cx, next);
    }

    /// Ends the jobs of a node whose program has ended. Steps and a final check may still run afterwards.
    pub fn note_end_of_program(&mut self, cx: &mut Context<'_>) {
        let has_succeeded = matches!(cx.linux.ending(), Some(End::Succeeded));
        self.phase = match std::mem::take(&mut self.phase) {
            _ if !has_succeeded => Phase::Idle,
            Phase::Running(Job::FinalCheck, _) | Phase::Waiting(Job::FinalCheck, _) => Phase::Idle,
            Phase::Running(Job::Health(_), _) | Phase::Waiting(Job::Health(_), _)
                if !cx.application().takes_steps() =>
            {
                Phase::Idle
            }
            Phase::Running(Job::Step { id, command, attempts }, _) => {
                Phase::Waiting(Job::Step { id, command, attempts: attempts.cut_off() }, cx.now() + FIRST_PAUSE)
            }
            Phase::Running(check, _) => Phase::Waiting(check, cx.now() + FIRST_PAUSE),
            phase => phase,
        };
        cx.steps.is_attempting = false;
        // That ends all processes of a container.
        if let Some(scripts) = self.scripts.take().filter(|_| has_succeeded) {
            self.scripts = Some(scripts.interrupt(cx));
        }
    }

    pub fn schedule_final_check(&mut self, cx: &mut Context<'_>) {
        if let Some(scripts) = &mut self.scripts {
            scripts.request_check();
        } else {
            self.phase = Phase::Waiting(Job::FinalCheck, cx.now());
        }
    }

    /// Takes the steps that the run has asked for since the node was done.
    pub fn begin_extra_steps(&mut self, cx: &mut Context<'_>) {
        cx.mark(Fact::new(oracles::convergence::BEGAN));
        self.schedule_step(cx, Duration::ZERO);
    }

    pub fn stop_backing_off(&mut self, cx: &Context<'_>) {
        if let Phase::Pause(at) | Phase::Waiting(_, at) = &mut self.phase {
            *at = (*at).min(cx.now() + FIRST_PAUSE);
        }
        self.is_backing_off = false;
    }

    /// The wait after this many earlier failures.
    fn back_off(&mut self, cx: &mut Context<'_>, failures: usize, refusal: Option<&Refusal>) -> Duration {
        let (now, usual) = (cx.now(), wait_after(failures));
        let failing = now.since(*self.failing_since.get_or_insert(now));
        if is_throttled(refusal) {
            return failing.clamp(usual, THROTTLED.1);
        }
        let grown = failing / BACKOFF_PART;
        let left = Duration::from_nanos(cx.linux.outside().ask_machine(|machine| nanos(machine.outage_left())));
        self.is_backing_off = grown.min(left) > usual;
        grown.min(left).max(usual).max(failing / LEAST_PART)
    }

    /// Goes on where the previous incarnation has ended, if there was one.
    fn resume_steps(&mut self, cx: &mut Context<'_>) {
        let bookmark = cx.linux.outside().ask_machine_for_list(|machine| machine.bookmark().to_vec());
        let [begun, replaced, ref open @ ..] = bookmark[..] else { return self.schedule_step(cx, FIRST_PAUSE) };
        (cx.steps.begun, cx.steps.replaced) = (begun, replaced);
        let [id, ref numbers @ ..] = *open else { return self.schedule_step(cx, FIRST_PAUSE) };
        let draws = cx.setup.draws().map(|(name, _)| name.clone()).zip(numbers.iter().copied()).collect();
        cx.print(format!("stormproof: step {id} will be retried: its node has restarted\n").as_bytes());
        invoke_step(cx, id);
        let job = Job::Step { id, command: step_command(cx, id, draws), attempts: Attempts::default().cut_off() };
        self.phase = Phase::Waiting(job, cx.now() + FIRST_PAUSE);
    }

    fn schedule_step(&mut self, cx: &mut Context<'_>, pause: Duration) {
        match cx.steps.wait_for_step(&mut cx.linux, pause) {
            // A listed step that is late still gets an event of its own.
            Some(wait) => self.phase = Phase::Pause(cx.now() + wait.max(nth_wait(&PAUSES, 0))),
            None => {
                self.is_backing_off = false;
                cx.mark(Fact::new("workload.done"));
            }
        }
    }

    /// Does what is due. If that starts an attempt, the current thread must load the returned command.
    pub fn advance(&mut self, cx: &mut Context<'_>) -> Option<Command> {
        self.is_backing_off = false;
        let job = match std::mem::take(&mut self.phase) {
            Phase::Idle => return self.scripts.as_mut()?.advance(cx),
            Phase::Pause(_) => begin_step_job(cx),
            Phase::Waiting(job, _) => job,
            Phase::Running(job, attempt) => {
                self.end_attempt(cx, job, &attempt);
                return None;
            }
        };
        let text = match &job {
            Job::Step { command, .. } => command,
            Job::FinalCheck => &cx.application().finally.as_ref()?.command,
            Job::Health(_) if let Some(command) = cx.setup.health() => command,
            // Without a command, a server is healthy if it stays up.
            Job::Health(checks) => {
                self.end_health_check(cx, *checks, true);
                return None;
            }
        };
        let author = if matches!(job, Job::Health(_)) { Author::System } else { Author::Test };
        let command = cx.setup.shell_command(text, author).expect("the scenario's reader has checked the command");
        cx.steps.is_attempting = matches!(job, Job::Step { .. });
        (self.phase, self.deadline) = (Phase::Running(job, Attempt::begin(cx)), cx.now() + cx.application().timeout);
        Some(command)
    }

    fn end_attempt(&mut self, cx: &mut Context<'_>, job: Job, attempt: &Attempt) {
        cx.linux.kill(|process| process.is_auxiliary);
        cx.steps.is_attempting = false;
        if cx.output.is_in_line() {
            cx.print(b"\n");
        }
        let failure = match attempt.exit {
            Some(Exit::Code(0)) => None,
            Some(exit) if cx.missing.explains(exit, true) => return missing_programs::fail(cx, true),
            Some(exit) => Some(exit.to_string()),
            None => Some(format!("killed after its `timeout` of {:?}", cx.application().timeout)),
        };
        match (job, failure) {
            (Job::FinalCheck, failure) => {
                // A check may well expect a rejection, but it has learnt nothing from a server that is unavailable.
                let outage = || attempt.refusal(cx).filter(|it| it.is_outage).map(|it| it.to_string());
                let failure = failure.or_else(outage);
                report_final_check(cx, attempt, failure);
            }
            (Job::Health(checks), failure) => self.end_health_check(cx, checks, failure.is_none()),
            (Job::Step { id, command, attempts }, failure) => {
                let accepted = cx.application().already_accepted.as_deref().unwrap_or_default();
                let failure = failure.filter(|_| !attempt.replies.is_already_accepted(accepted));
                let refusal = attempt.refusal(cx);
                cx.report(Report::Attempted { is_throttled: is_throttled(refusal.as_ref()) });
                let Some(status) = failure else {
                    let refusal = refusal.or_else(|| attempt.replies.hidden_refusal(&command, cx.setup.me));
                    return self.complete_step(cx, id, refusal.as_ref());
                };
                let is_cut_off = attempt.exit.is_none() || attempt.has_met_outage(cx);
                let (failures, attempts) = (attempts.failures, attempts.count(cx, attempt, is_cut_off));
                if let Some(doubt) = attempts.doubt(cx, attempt) {
                    return self.replace_step(cx, id, doubt);
                } else if !is_cut_off && !attempts.is_repeated {
                    list_failure(cx, attempt, &status);
                }
                cx.print(format!("stormproof: step {id} will be retried: {status}\n").as_bytes());
                let at = cx.now() + self.back_off(cx, failures, refusal.as_ref());
                self.phase = Phase::Waiting(Job::Step { id, command, attempts }, at);
            }
        }
    }

    fn replace_step(&mut self, cx: &mut Context<'_>, id: u64, doubt: String) {
        (self.doubt, cx.steps.replaced) = (Some(doubt), cx.steps.replaced + 1);
        keep_place(cx, &[]);
        cx.print(format!("stormproof: step {id} is given up: it may have taken effect before\n").as_bytes());
        end_step(cx, id, Outcome::Unknown);
        self.schedule_step(cx, Duration::ZERO);
    }

    /// A refused step may have taken effect, and its command would not send it again. So it is not retried.
    fn complete_step(&mut self, cx: &mut Context<'_>, id: u64, refusal: Option<&Refusal>) {
        let is_outage = refusal.is_some_and(|it| it.is_outage);
        cx.steps.replaced += u64::from(is_outage);
        keep_place(cx, &[]);
        if let Some(refusal) = refusal {
            cx.print(format!("stormproof: step {id} is not acknowledged: {refusal}\n").as_bytes());
        } else if cx.application().acknowledges {
            cx.mark(Fact::new("delivery.acked").with("message", id.to_string()));
        }
        cx.report(Report::StepEnded { refusal: refusal.map(Refusal::to_string) });
        end_step(cx, id, if refusal.is_some() { Outcome::Unknown } else { Outcome::Ok });
        let mut pause = nth_wait(&PAUSES, cx.linux.entropy().below(PAUSES.len()));
        // A new step takes its place, so that a server that never comes back stalls the run.
        if is_outage {
            pause = self.back_off(cx, self.outages, refusal);
            self.outages += 1;
        } else {
            (self.outages, self.failing_since) = (0, None);
            if let Some(doubt) = self.doubt.take() {
                cx.report(Report::Doubt(doubt));
            }
            // Extra steps come in a burst.
            pause = if cx.steps.beyond_share().is_some() { Duration::ZERO } else { pause };
        }
        self.schedule_step(cx, pause);
    }
}

/// `open` has the id and the draws of a step that has yet to succeed.
fn keep_place(cx: &mut Context<'_>, open: &[u64]) {
    if cx.setup.kind == RoleKind::System {
        let numbers = [&[cx.steps.begun, cx.steps.replaced], open].concat();
        cx.linux.outside().tell_machine(|machine| machine.set_bookmark(&numbers));
    }
}

fn begin_step_job(cx: &mut Context<'_>) -> Job {
    let Drawn { step, id, draws } = cx.steps.draw_step(&mut cx.linux);
    let id = FIRST_STEP_ID + id;
    keep_place(cx, &Vec::from_iter([id].into_iter().chain(draws.values().copied())));
    let command = step_command(cx, id, draws);
    let shown = cx.setup.mask.applied_to(command.clone());
    cx.linux.outside().describe_step(step, &Vec::from_iter(shown.split_whitespace()).join(" "));
    invoke_step(cx, id);
    cx.mark(Fact::new("delivery.sent").with("message", id.to_string()));
    Job::Step { id, command, attempts: Attempts::default() }
}

fn step_command(cx: &Context<'_>, id: u64, mut draws: BTreeMap<String, u64>) -> String {
    draws.insert("id".to_owned(), id);
    let text = cx.application().step.as_ref().expect("only `step` schedules steps");
    fill_step(text, Some(&draws)).expect("the scenario's reader has checked the command")
}

fn invoke_step(cx: &mut Context<'_>, id: u64) {
    cx.mark(Fact::new(INVOKE).with("id", id).with("action", "step").with("input", id));
}

fn end_step(cx: &mut Context<'_>, id: u64, outcome: Outcome) {
    let completed = Fact::new(COMPLETE).with("id", id).with("outcome", outcome.word());
    cx.mark(completed.with("output", Value::List(Vec::new())));
}

fn is_throttled(refusal: Option<&Refusal>) -> bool {
    refusal.is_some_and(|it| it.status.as_deref() == Some(THROTTLED.0))
}

/// A retry must not hide a failure for which no outage accounts.
fn list_failure(cx: &mut Context<'_>, attempt: &Attempt, status: &str) {
    let reasons = error_lines(&quotes::masked(&cx.setup.mask, &attempt.log));
    let failure = Failure { status: format!("a step has failed with {status}"), reasons, cause: None };
    cx.report(Report::StepFailed { role: cx.setup.role, failure });
}

fn report_final_check(cx: &mut Context<'_>, attempt: &Attempt, failure: Option<String>) {
    let fact = if let Some(status) = failure {
        let log = quotes::masked(&cx.setup.mask, &attempt.log);
        let why = [vec![status.clone()], error_lines(&log)].concat().join("; ");
        Fact::new(CHECKED)
            .with("why", why)
            .with("shape", quotes::shape(&cx.setup.mask, &attempt.log, error_shape).unwrap_or(status))
    } else {
        let printed = String::from_utf8_lossy(&attempt.printed);
        let lines = printed.trim_prefix('\u{feff}').lines().map(str::trim);
        let lines = lines.filter(|line| !line.is_empty() && !facts::is_sdk_greeting(line));
        let fact = Fact::new(CHECKED).with("lines", Value::List(lines.map(Value::from).collect()));
        if attempt.replies.peers().any(|peer| peer != cx.setup.me) { fact.with("remote", true) } else { fact }
    };
    cx.mark(fact);
}
