//! Runs the commands `step`, `finally` and `health` as init would run a job, and reports their facts.
//!
//! A node has one job at a time. Its processes are unrelated to the node's own program, and end with its shell.
//! A server that takes steps keeps a bookmark, so that it goes on with the same step after a crash.

use super::health::Checks;
use super::ids::Handle;
use super::process::{Exit, State};
use super::replies::{Ends, Refusal, Replies};
use super::steps::Drawn;
use super::test_template::Scripts;
use super::{End, Os};
use crate::setup::Command;
use contract::history::{COMPLETE, INVOKE, Outcome};
use contract::plan::RoleKind;
use contract::program::{Application, FIRST_STEP_ID, Main};
use contract::{Duration, Fact, ProcessId, Time, Value};
use scenario::application::traceback::{error_lines, error_shape};
use scenario::template::fill_step;
use scenario::{CHECKED, Handover, NodeLog};
use std::collections::BTreeMap;

/// Most servers listen after this time, so that the first attempt is not wasted.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The pause before a later step is one of these, in milliseconds.
const PAUSES: [u64; 4] = [1, 50, 150, 300];
/// The waits after failed attempts, in milliseconds. The last one repeats.
const STEP_WAITS: [u64; 5] = [100, 200, 500, 1_000, 2_000];

#[derive(Default)]
pub(super) struct Jobs {
    phase: Phase,
    /// How many steps in a row have found a server unavailable.
    outages: usize,
    /// The scripts of a test template run beside each other, and so are no part of `phase`.
    pub scripts: Option<Box<Scripts>>,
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
    Step { id: u64, command: String, failures: usize },
    FinalCheck,
    Health(Checks),
}

struct Attempt {
    shell: u32,
    deadline: Time,
    exit: Option<Exit>,
    stdout: Handle,
    /// What the job has written to its standard output, and to both streams.
    printed: Vec<u8>,
    log: Vec<u8>,
    replies: Replies,
}

impl Jobs {
    pub fn is_idle(&self) -> bool {
        matches!(self.phase, Phase::Idle) && self.scripts.as_ref().is_none_or(|it| it.is_idle())
    }

    #[inline]
    pub fn due(&self) -> Option<Time> {
        match self.phase {
            Phase::Idle => self.scripts.as_ref()?.due(),
            Phase::Running(_, Attempt { exit: Some(_), .. }) => Some(Time::ZERO),
            Phase::Pause(at) | Phase::Waiting(_, at) | Phase::Running(_, Attempt { deadline: at, .. }) => Some(at),
        }
    }

    /// What the running attempt has been told.
    pub fn replies(&mut self) -> Option<&mut Replies> {
        if let Phase::Running(_, attempt) = &mut self.phase { Some(&mut attempt.replies) } else { None }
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

/// The wait before the next attempt at a step or a health check.
pub(super) fn wait_after(failures: usize) -> Duration {
    nth_wait(&STEP_WAITS, failures)
}

fn nth_wait(waits: &[u64], nth: usize) -> Duration {
    Duration::from_millis(waits[nth.min(waits.len() - 1)])
}

impl Os {
    pub(super) fn application(&self) -> &Application {
        self.setup.application().expect("only executables have jobs")
    }

    /// Returns the node's own program. Without one, its first process has no thread and stands for init.
    pub fn boot(&mut self) -> Option<Command> {
        let has_program = matches!(self.application().main, Main::Path | Main::Command(_));
        if self.is_awaited() {
            self.schedule_health_check(Some(Checks::default()));
        } else if self.application().takes_steps() {
            self.begin_work();
        } else if !has_program && self.setup.kind == RoleKind::Workload {
            self.outside.mark(Fact::new("workload.done"));
        }
        if has_program {
            return Some(self.setup.command());
        }
        self.threads.end(self.threads.current);
        None
    }

    /// Lets a node that is healthy take its steps.
    fn begin_work(&mut self) {
        if self.setup.is_set_up() {
            return;
        }
        if self.application().step.is_some() {
            self.resume_steps();
        } else if self.application().test_template.is_some() {
            self.jobs.scripts = Some(Scripts::new(self.outside.now));
        }
    }

    /// `checks` is `None` after the last one.
    fn schedule_health_check(&mut self, checks: Option<Checks>) {
        let Some(checks) = checks else { return self.begin_work() };
        self.jobs.phase = Phase::Waiting(Job::Health(checks), self.outside.now + self.wait_for_check(checks));
    }

    fn end_health_check(&mut self, checks: Checks, has_passed: bool) {
        let next = self.count_check(checks, has_passed);
        self.schedule_health_check(next);
    }

    /// Ends what the node's program has left. Steps and a final check may still run afterwards.
    pub(super) fn end_all_threads(&mut self) {
        self.jobs.phase = match std::mem::take(&mut self.jobs.phase) {
            _ if !matches!(self.end, Some(End::Succeeded)) => Phase::Idle,
            Phase::Running(Job::FinalCheck, _) | Phase::Waiting(Job::FinalCheck, _) => Phase::Idle,
            Phase::Running(Job::Health(_), _) | Phase::Waiting(Job::Health(_), _)
                if !self.application().takes_steps() =>
            {
                Phase::Idle
            }
            Phase::Running(step, _) => Phase::Waiting(step, self.outside.now + FIRST_PAUSE),
            phase => phase,
        };
        self.interrupt_scripts();
        if self.setup.application().is_none_or(|it| it.finally.is_none() && !it.takes_steps()) {
            return self.threads.end_all();
        }
        for thread in Vec::from_iter(self.threads.living()) {
            self.threads.end(thread);
        }
        let last = self.process().id;
        for process in self.processes.iter_mut().filter(|process| process.id != last) {
            process.state = State::Reaped;
        }
    }

    pub(super) fn schedule_final_check(&mut self) {
        if let Some(scripts) = &mut self.jobs.scripts {
            scripts.request_check();
        } else if self.application().outside.is_some() {
            self.report_requests();
        } else {
            self.jobs.phase = Phase::Waiting(Job::FinalCheck, self.outside.now);
        }
    }

    /// Goes on where the previous incarnation has ended, if there was one.
    fn resume_steps(&mut self) {
        let bookmark = self.outside.ask_machine_for_list(|machine| machine.bookmark().to_vec());
        let [begun, replaced, ref open @ ..] = bookmark[..] else { return self.schedule_step(FIRST_PAUSE) };
        (self.steps.begun, self.steps.replaced) = (begun, replaced);
        let [id, ref numbers @ ..] = *open else { return self.schedule_step(FIRST_PAUSE) };
        let draws = self.setup.draws().map(|(name, _)| name.clone()).zip(numbers.iter().copied()).collect();
        self.print(format!("stormproof: step {id} will be retried: its node has restarted\n").as_bytes());
        self.invoke_step(id);
        let job = Job::Step { id, command: self.step_command(id, draws), failures: 0 };
        self.jobs.phase = Phase::Waiting(job, self.outside.now + FIRST_PAUSE);
    }

    /// `open` has the id and the draws of a step that has yet to succeed.
    fn keep_place(&mut self, open: &[u64]) {
        if self.setup.kind == RoleKind::System {
            let numbers = [&[self.steps.begun, self.steps.replaced], open].concat();
            self.outside.tell_machine(|machine| machine.set_bookmark(&numbers));
        }
    }

    fn schedule_step(&mut self, pause: Duration) {
        match self.wait_for_step(pause) {
            // A listed step that is late still gets an event of its own.
            Some(wait) => self.jobs.phase = Phase::Pause(self.outside.now + wait.max(nth_wait(&PAUSES, 0))),
            None => self.outside.mark(Fact::new("workload.done")),
        }
    }

    pub fn is_job_due(&self) -> bool {
        self.end.is_none() && self.jobs.due().is_some_and(|due| due <= self.outside.now)
    }

    /// Does what is due. If that starts an attempt, the current thread must load the returned command.
    pub fn advance_job(&mut self) -> Option<Command> {
        let job = match std::mem::take(&mut self.jobs.phase) {
            Phase::Idle => return self.advance_scripts(),
            Phase::Pause(_) => self.begin_step_job(),
            Phase::Waiting(job, _) => job,
            Phase::Running(job, attempt) => {
                self.end_attempt(job, &attempt);
                return None;
            }
        };
        let text = match &job {
            Job::Step { command, .. } => command,
            Job::FinalCheck => &self.application().finally.as_ref()?.command,
            Job::Health(_) if let Some(command) = self.setup.health() => command,
            // Without a command, a server is healthy if it stays up.
            Job::Health(checks) => {
                self.end_health_check(*checks, true);
                return None;
            }
        };
        let command = self.setup.shell_command(text).expect("the scenario's reader has checked the command");
        let (shell, stdout) = self.spawn_job();
        let deadline = self.outside.now + self.application().timeout;
        let (printed, log, replies) = Default::default();
        self.jobs.phase = Phase::Running(job, Attempt { shell, deadline, exit: None, stdout, printed, log, replies });
        Some(command)
    }

    /// Makes the first process of a job current. Returns its id and its standard output.
    pub(super) fn spawn_job(&mut self) -> (u32, Handle) {
        let id = self.threads.first_number + self.threads.started;
        self.threads.current = self.threads.spawn(None, id);
        self.processes.add_job(&self.setup, id);
        let [_, stdout, _] = self.open_standard_streams();
        self.error_streams.begin_job();
        (id, stdout)
    }

    fn begin_step_job(&mut self) -> Job {
        let Drawn { step, id, draws } = self.draw_step();
        let id = FIRST_STEP_ID + id;
        self.keep_place(&Vec::from_iter([id].into_iter().chain(draws.values().copied())));
        let command = self.step_command(id, draws);
        self.outside.describe_step(step, &Vec::from_iter(command.split_whitespace()).join(" "));
        self.invoke_step(id);
        self.outside.mark(Fact::new("delivery.sent").with("message", id.to_string()));
        Job::Step { id, command, failures: 0 }
    }

    fn step_command(&self, id: u64, mut draws: BTreeMap<String, u64>) -> String {
        draws.insert("id".to_owned(), id);
        let text = self.application().step.as_ref().expect("only `step` schedules steps");
        fill_step(text, Some(&draws)).expect("the scenario's reader has checked the command")
    }

    fn invoke_step(&mut self, id: u64) {
        self.outside.mark(Fact::new(INVOKE).with("id", id).with("action", "step").with("input", id));
    }

    /// Keeps the output of a final check or a script.
    pub(super) fn capture(&mut self, stream: Handle, bytes: &[u8]) {
        let session = self.process().session;
        if let Some(scripts) = &mut self.jobs.scripts {
            scripts.capture(session, bytes);
        }
        if self.process().is_job
            && let Phase::Running(Job::FinalCheck, attempt) = &mut self.jobs.phase
        {
            attempt.log.extend(bytes);
            if stream == attempt.stdout {
                attempt.printed.extend(bytes);
            }
        }
    }

    /// Follows what a process sends over TCP.
    #[inline]
    pub(super) fn note_sent(&mut self, ends: Ends, bytes: &[u8]) {
        self.process_mut().awaits_reply = true;
        if self.process().is_job
            && let Some(replies) = self.jobs.replies()
        {
            replies.add_sent(ends, bytes);
        }
    }

    /// Follows what a process sends to another node.
    #[inline]
    pub(super) fn note_handover(&mut self, to: ProcessId, is_request: bool, bytes: &[u8]) {
        if self.process().is_job
            && let Some(replies) = self.jobs.replies()
        {
            replies.has_remote_peer = true;
        }
        if self.setup.application().is_some_and(|it| it.acknowledges) && !self.outside.is_replay() {
            let handover = Handover { to, at: self.outside.true_time(), is_request };
            NodeLog::update(self.setup.me, |log| log.handovers.note(bytes, handover));
        }
    }

    fn end_attempt(&mut self, job: Job, attempt: &Attempt) {
        for id in Vec::from_iter(self.processes.living().filter(|process| process.is_job).map(|process| process.id)) {
            self.within(id, |os| os.exit(Exit::Signal(libc::SIGKILL)));
        }
        self.end_output_line();
        let failure = match attempt.exit {
            Some(Exit::Code(0)) => None,
            Some(exit) if self.is_for_missing_program(exit, true) => return self.fail_for_missing_program(true),
            Some(exit) => Some(exit.to_string()),
            None => Some(format!("killed after its `timeout` of {:?}", self.application().timeout)),
        };
        match (job, failure) {
            (Job::FinalCheck, failure) => {
                // A check may well expect a rejection, but it has learnt nothing from a server that is unavailable.
                let outage = || attempt.replies.refusal().filter(|it| it.is_outage).map(|it| it.to_string());
                self.report_final_check(attempt, failure.or_else(outage));
            }
            (Job::Health(checks), failure) => self.end_health_check(checks, failure.is_none()),
            (Job::Step { id, command, .. }, None) => {
                let refusal = attempt.replies.refusal().or_else(|| attempt.replies.hidden_refusal(&command));
                self.complete_step(id, refusal.as_ref());
            }
            (Job::Step { id, command, failures }, Some(status)) => {
                self.print(format!("stormproof: step {id} will be retried: {status}\n").as_bytes());
                let at = self.outside.now + wait_after(failures);
                self.jobs.phase = Phase::Waiting(Job::Step { id, command, failures: failures + 1 }, at);
            }
        }
    }

    /// A refused step may have taken effect, and its command would not send it again. So it is not retried.
    fn complete_step(&mut self, id: u64, refusal: Option<&Refusal>) {
        let is_outage = refusal.is_some_and(|it| it.is_outage);
        self.steps.replaced += u64::from(is_outage);
        self.keep_place(&[]);
        if let Some(refusal) = refusal {
            self.print(format!("stormproof: step {id} is not acknowledged: {refusal}\n").as_bytes());
        } else if self.application().acknowledges {
            self.outside.mark(Fact::new("delivery.acked").with("message", id.to_string()));
        }
        NodeLog::update(self.setup.me, |log| log.note_step(refusal.map(Refusal::to_string)));
        let outcome = if refusal.is_some() { Outcome::Unknown } else { Outcome::Ok };
        let completed = Fact::new(COMPLETE).with("id", id).with("outcome", outcome.word());
        self.outside.mark(completed.with("output", Value::List(Vec::new())));
        let mut pause = nth_wait(&PAUSES, self.entropy.below(PAUSES.len()));
        // A new step takes its place, so that a server that never comes back stalls the run.
        if is_outage {
            pause = wait_after(self.jobs.outages);
            self.jobs.outages += 1;
        } else {
            self.jobs.outages = 0;
        }
        self.schedule_step(pause);
    }

    fn report_final_check(&mut self, attempt: &Attempt, failure: Option<String>) {
        let fact = if let Some(status) = failure {
            let log = String::from_utf8_lossy(&attempt.log);
            let why = [vec![status.clone()], error_lines(&log)].concat().join("; ");
            Fact::new(CHECKED).with("why", why).with("shape", error_shape(&log).unwrap_or(status))
        } else {
            let printed = String::from_utf8_lossy(&attempt.printed);
            let lines = printed.trim_start_matches('\u{feff}').lines().map(str::trim);
            let lines = lines.filter(|line| !line.is_empty() && !super::reports::is_sdk_greeting(line));
            let fact = Fact::new(CHECKED).with("lines", Value::List(lines.map(Value::from).collect()));
            if attempt.replies.has_remote_peer { fact.with("remote", true) } else { fact }
        };
        self.outside.mark(fact);
    }
}
