//! The half of the layer for applications that runs on each node. The other half is [`scenario::application`].
//!
//! The [`Harness`] is the [`Observer`] of a node's Linux. It starts the scenario's commands, reads what programs print
//! and send, and decides whose fault a failure is. It reaches Linux only through a [`Control`].
//!
//! | question | answer in |
//! |---|---|
//! | Which command runs next, and has it succeeded? | `jobs`, with `attempt`, `repeats`, `health`, `replies` and `test_template` |
//! | Which step comes next, and what does it draw? | `steps` and `step_mix` |
//! | Has a part of a shell command failed? | `shell` and `missing_programs` |
//! | What has a program printed or reported? | `output`, `lines`, `facts` and `quotes` |
//! | Does this end the run, and who is to blame? | `endings`, `panics` and `blame`; `excuses` has the exceptions |
//! | Who talks to whom? | `contacts`; `service` answers in place of a program |

mod attempt;
mod blame;
mod contacts;
mod endings;
mod excuses;
mod facts;
mod health;
mod jobs;
mod lines;
mod missing_programs;
mod output;
mod panics;
mod quotes;
mod repeats;
mod replies;
mod service;
pub mod shell;
mod step_mix;
mod steps;
mod test_template;

use crate::abi::syscall::ObserverCall;
use crate::linux::call::Stop;
use crate::linux::{Control, Exit, Flow, Handle, Next, Observation, Observer, Response, SocketEvent, Transfer};
use crate::outside::Random;
use crate::setup::{Command, Setup};
use contract::machine::{Conditions, Notice};
use contract::program::Application;
use contract::{Fact, Time};
use scenario::{DiskUse, Report, Unsimulated};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Runs and judges the programs of one incarnation of a node.
pub(crate) struct Harness {
    common: Common,
    jobs: jobs::Jobs,
    facts: facts::Facts,
    lines: lines::Lines,
    excuses: excuses::Excuses,
    endings: endings::Endings,
    handovers: contacts::Handovers,
    /// `None` unless the node is an outside service.
    service: Option<Box<service::OutsideService>>,
    /// The shell that ends with each of these processes, because a part of its command has failed there.
    failed_shells: BTreeMap<u32, u32>,
    narrated_gaps: BTreeSet<String>,
}

/// The state that several parts of the harness use.
struct Common {
    setup: Arc<Setup>,
    output: output::Output,
    steps: steps::Steps,
    missing: missing_programs::MissingPrograms,
}

/// That state and Linux, during one call of the harness.
struct Context<'a> {
    linux: Control<'a>,
    setup: &'a Setup,
    output: &'a mut output::Output,
    steps: &'a mut steps::Steps,
    missing: &'a mut missing_programs::MissingPrograms,
}

impl Harness {
    pub fn new(setup: &Arc<Setup>, conditions: Conditions, random: Random) -> Harness {
        let steps = steps::Steps::new(Arc::clone(setup), conditions, random);
        let (output, missing) = Default::default();
        Harness {
            common: Common { setup: Arc::clone(setup), output, steps, missing },
            jobs: jobs::Jobs::default(),
            facts: facts::Facts::default(),
            lines: lines::Lines::default(),
            excuses: excuses::Excuses::default(),
            endings: endings::Endings::default(),
            handovers: contacts::Handovers::default(),
            service: service::OutsideService::of(setup),
            failed_shells: BTreeMap::new(),
            narrated_gaps: BTreeSet::new(),
        }
    }
}

impl Observer for Harness {
    fn observe(&mut self, linux: Control<'_>, observation: Observation) {
        let cx = &mut self.common.with(linux);
        match observation {
            Observation::Forked { child } => self.excuses.note_fork(cx, child),
            Observation::Exiting { process, parent, is_auxiliary, exit } => {
                self.lines.note_exit(cx, process, is_auxiliary, exit);
                self.excuses.note_exit(cx, process, parent, exit);
                if let Some(shell) = self.failed_shells.remove(&process).filter(|shell| *shell != process) {
                    cx.linux.end_process(shell, exit);
                }
                self.jobs.note_exit(process, exit);
            }
            Observation::Killed => self.excuses.note_kill(cx),
            Observation::ProgramExited { exit, has_unfinished_child } => match exit {
                Exit::Code(0) => endings::succeed(cx, has_unfinished_child),
                _ => self.endings.exit_with_error(cx, exit),
            },
            Observation::Ended => {
                self.jobs.note_end_of_program(cx);
                self.endings.fail_client(cx);
            }
            Observation::Problem(problem) => self.endings.decide(cx, &mut self.excuses, &self.jobs, problem),
            Observation::Error(error) => {
                self.jobs.note_error(cx, error);
                self.excuses.note_error(cx, error);
            }
            Observation::Wrote => contacts::note_disk(cx, DiskUse::Write),
            Observation::Synced => {
                self.excuses.note_sync(cx);
                contacts::note_disk(cx, DiskUse::Sync);
            }
            Observation::Socket(SocketEvent::Served { connection, is_closed }) => {
                if let Some(service) = &mut self.service {
                    service.finish_turn(cx, connection, is_closed);
                }
            }
            Observation::Socket(event) => {
                self.excuses.note_socket(cx, &event);
                self.jobs.note_socket(cx, &event);
                self.handovers.note_socket(cx, &event);
                contacts::note_socket(cx, &event);
            }
            Observation::FactsClosed { handle, dialect } => self.facts.close(cx, handle, dialect),
            Observation::Gap { program, what, answer } => {
                note_gap(cx, &mut self.narrated_gaps, Unsimulated::new(&program, &what, &answer));
            }
            Observation::Notice(Notice::FinalCheck) => match &self.service {
                Some(service) => service.report_requests(cx),
                None => self.jobs.schedule_final_check(cx),
            },
            Observation::Notice(Notice::ExtraStep) => self.jobs.begin_extra_steps(cx),
            Observation::Notice(Notice::Relieved) => match &mut self.service {
                Some(service) => service.release_replies(cx, Time::MAX),
                None => self.jobs.stop_backing_off(cx),
            },
            Observation::Notice(_) => {}
        }
    }

    fn observe_transfer(&mut self, linux: Control<'_>, transfer: Transfer<'_>) {
        let cx = &mut self.common.with(linux);
        self.jobs.note_transfer(cx, transfer);
        self.excuses.note_transfer(cx, transfer);
        match transfer {
            Transfer::Output { bytes, .. } => {
                cx.print(bytes);
                self.lines.hear(cx, &mut self.excuses, &self.jobs, bytes, false);
            }
            Transfer::ErrorStream { bytes, is_discarded } => {
                self.lines.hear(cx, &mut self.excuses, &self.jobs, bytes, is_discarded);
            }
            Transfer::Facts { handle, dialect, bytes } => self.facts.write(cx, handle, dialect, bytes),
            Transfer::Sent { flow, bytes } => self.handovers.note_sent(cx, flow, bytes),
            Transfer::Received { .. } | Transfer::SentLocally | Transfer::ReceivedLocally => {}
        }
    }

    fn bytes_wanted(&self, flow: &Flow) -> usize {
        if self.jobs.follows(flow) { usize::MAX } else { self.excuses.bytes_wanted(flow) }
    }

    fn wants(&self, notice: Notice) -> bool {
        match notice {
            Notice::FinalCheck | Notice::ExtraStep => self.jobs.is_idle(),
            Notice::Relieved => {
                self.jobs.is_backing_off() || self.service.as_ref().is_some_and(|it| it.due().is_some())
            }
            _ => false,
        }
    }

    fn boot(&mut self, linux: Control<'_>) -> Option<Command> {
        let cx = &mut self.common.with(linux);
        self.jobs.boot(cx).map(|command| facts::with_sdk_variables(cx.setup, command))
    }

    fn due(&self) -> Option<Time> {
        self.service.as_ref().map_or_else(|| self.jobs.due(), |service| service.due())
    }

    fn advance(&mut self, linux: Control<'_>) -> Option<Command> {
        let cx = &mut self.common.with(linux);
        if let Some(service) = &mut self.service {
            service.release_replies(cx, cx.now());
            return None;
        }
        self.jobs.advance(cx).map(|command| facts::with_sdk_variables(cx.setup, command))
    }

    fn answer(&mut self, mut linux: Control<'_>, call: ObserverCall<'_>) -> Next {
        self.common.steps.answer(&mut linux, call)
    }

    fn feed(&mut self, mut linux: Control<'_>) -> Result<Vec<u8>, Stop> {
        self.common.steps.next_line(&mut linux)
    }

    fn serve(&mut self, linux: Control<'_>, connection: u64, input: Vec<u8>) -> Response {
        let cx = &mut self.common.with(linux);
        self.service.as_mut().map_or_default(|service| service.answer(cx, connection, input))
    }

    fn takes_signal(&mut self, linux: Control<'_>, to: u32, signal: i32) -> bool {
        let is_from_guard = signal == shell::PART_FAILED && linux.process().command.is_guarded();
        self.failed_shells.extend(is_from_guard.then_some((linux.process().id, to)));
        is_from_guard
    }
}

fn note_gap(cx: &mut Context<'_>, narrated: &mut BTreeSet<String>, difference: Unsimulated) {
    // A program may repeat the call for each request, which would crowd out the rest of a story.
    if narrated.insert(difference.summary()) {
        cx.linux.outside().narrate(format_args!("not simulated: {}", difference.summary()));
    }
    cx.report(Report::Unsimulated(difference));
}

impl Common {
    fn with<'a>(&'a mut self, linux: Control<'a>) -> Context<'a> {
        let Common { setup, output, steps, missing } = self;
        Context { linux, setup, output, steps, missing }
    }
}

impl<'a> Context<'a> {
    fn application(&self) -> &'a Application {
        self.setup.application().expect("only executables have jobs")
    }

    fn now(&self) -> Time {
        self.linux.now()
    }

    fn mark(&mut self, fact: Fact) {
        self.linux.outside().mark(fact);
    }

    fn report(&mut self, report: Report<'_>) {
        self.linux.outside().report(report);
    }

    /// Adds to the node's output.
    fn print(&mut self, bytes: &[u8]) {
        self.output.print(&mut self.linux, self.setup, bytes);
    }

    /// Makes the first process of a job current. Returns its id and its standard output.
    fn spawn_job(&mut self) -> (u32, Handle) {
        self.missing.begin_job();
        self.linux.spawn()
    }
}
