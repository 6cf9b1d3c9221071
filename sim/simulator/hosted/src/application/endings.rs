//! Decides what follows when a program exits, or Linux cannot go on: a restart, or the end of the run with its blame.

use super::blame::{fail, fail_here, here};
use super::excuses::{Excuses, Failing};
use super::jobs::Jobs;
use super::{Context, health, missing_programs, panics, quotes};
use crate::abi::HEAP_BYTES;
use crate::linux::{End, Exit, Problem, stacks};
use contract::plan::RoleKind;
use contract::{Halt, HaltCause};
use scenario::application_readers::traceback::{cause_shape, error_lines, error_shape, fatal_error};
use scenario::panics::Caught;
use scenario::{Blame, Failure, Report, places};

const CLIENT_FAILED: &str = "a client failed";

#[derive(Default)]
pub(super) struct Endings {
    /// Panics that the scenario expects, and that have yet to unwind.
    expected_panics: u32,
    /// The failure of a client, until Linux has closed its descriptors. That may report a last fact.
    client_failure: Option<Caught>,
}

/// Ends a node whose program has exited with 0.
pub(super) fn succeed(cx: &mut Context<'_>, has_unfinished_child: bool) {
    let setup = cx.setup;
    match setup.kind {
        RoleKind::Workload if has_unfinished_child => cx.report(Report::UnfinishedChild),
        RoleKind::System if setup.always_restarts() => {
            return cx.linux.end(End::Failed(Halt::new("exit code 0").caused_by(HaltCause::CleanExit)));
        }
        // Nothing restarts such a server, which is right for a migration and a surprise for a worker.
        RoleKind::System if setup.capabilities.has_loader && !cx.linux.is_terminating() => {
            cx.report(Report::CleanExit { node: &setup.name });
        }
        _ => {}
    }
    // Nothing should wait for a server that has ended for good.
    health::report(cx);
    cx.linux.end(End::Succeeded);
}

impl Endings {
    pub fn decide(&mut self, cx: &mut Context<'_>, excuses: &mut Excuses, jobs: &Jobs, problem: Problem) {
        let (linux, setup) = (&mut cx.linux, cx.setup);
        match problem {
            Problem::Unsupported(text) => fail_here(linux, setup, Blame::Simulator, text),
            Problem::Limit(text) => fail_here(linux, setup, Blame::Limit, text),
            Problem::Overrun(text) => fail(linux, Blame::Limit, Caught::new(text, setup.command().path)),
            Problem::EndlessLoop => {
                let message = "a thread loops without a system call, and nothing ends that loop";
                fail_here(linux, setup, Blame::Program, message.to_owned());
            }
            Problem::Deadlock { waits, place } => {
                let message = format!("deadlock: every thread waits for another one\n{}", waits.join("\n"));
                fail(linux, Blame::Program, Caught::new(message, place.unwrap_or_else(|| "a library".to_owned())));
            }
            Problem::Panic { message, .. } if linux.outside().expects_panic(&message) => self.expected_panics += 1,
            Problem::Panic { message, place } => {
                let file = place.rsplit_once(':').map_or_default(|(file, _)| file);
                let caller =
                    if places::is_own(file.as_ref()) { None } else { linux.own_lines().first().map(stacks::shown) };
                let caught = Caught::new(message, stacks::portable(&place).to_owned());
                fail(linux, Blame::Program, Caught { caller, ..caught });
            }
            Problem::Unwinding if self.expected_panics > 0 => self.expected_panics -= 1,
            Problem::Unwinding => {
                let caught = with_output(cx, "a panic went to the program's own hook".to_owned());
                fail(&mut cx.linux, Blame::Program, caught);
            }
            Problem::Abort { process } => abort(cx, excuses, jobs, process),
            Problem::Crash { process, signal, cause } => {
                let (thread, lines) = (linux.thread_name(), linux.own_lines());
                let stack = if lines.is_empty() { "a library".to_owned() } else { stacks::call_chain(&lines) };
                let caught = with_output(cx, format!("the program crashed with {cause}\n{thread} was in {stack}"));
                die(cx, process, signal, Blame::Program, caught);
            }
            Problem::MainFailed(error) => self.end_with_error(cx, &error),
            // A fault of the node's disk, after which it starts again.
            Problem::CannotLoad { path, error: libc::EIO | libc::EMFILE } => {
                self.end_with_error(cx, &format!("cannot read {path}"));
            }
            Problem::CannotLoad { path, error } => {
                let error = std::io::Error::from_raw_os_error(error);
                let (blame, remedy) = match setup.container() {
                    Some(_) => (Blame::Program, "add it to the image or to `mounts`, or name another program"),
                    None => (Blame::Machine, "install it, or add its folder to `mounts`"),
                };
                fail_here(linux, setup, blame, format!("the program needs {path:?}: {error}; {remedy}"));
            }
        }
    }

    /// Ends the node because its main process has failed.
    pub fn exit_with_error(&mut self, cx: &mut Context<'_>, exit: Exit) {
        if cx.missing.explains(exit, false) {
            return missing_programs::fail(cx, false);
        }
        let (status, mask, output) = (exit.to_string(), &cx.setup.mask, cx.output.latest().to_vec());
        report_exit(cx, &status, &output);
        let has_code = matches!(exit, Exit::Code(_));
        if cx.setup.kind == RoleKind::Workload {
            let caught = Caught::new(format!("{CLIENT_FAILED}: {status}"), cx.setup.role.to_owned());
            let caught = Caught { quote: cx.output.quote(mask), ..caught };
            self.client_failure = Some(if has_code { with_error(cx, caught) } else { caught });
        }
        cx.linux.end(End::Failed(match has_code {
            true => Halt::new(cx.output.appended_to(&status, mask)).caused_by(HaltCause::ErrorExit),
            false => Halt::new(status),
        }));
    }

    /// Ends the node with an error that has no exit code.
    fn end_with_error(&mut self, cx: &mut Context<'_>, error: &str) {
        report_exit(cx, "error", error.as_bytes());
        let error = cx.setup.mask.applied_to(error.to_owned());
        if cx.setup.kind == RoleKind::Workload {
            self.client_failure = Some(Caught {
                error: error.lines().next().map(str::to_owned),
                quote: error.lines().map(str::to_owned).collect(),
                shape: Some(format!("{CLIENT_FAILED}: {error}")),
                ..Caught::new(CLIENT_FAILED.to_owned(), cx.setup.role.to_owned())
            });
        }
        cx.linux.end(End::Failed(Halt::new(error)));
    }

    /// A server that has exited with an error is restarted. A client fails the run, unless it was asked to stop.
    pub fn fail_client(&mut self, cx: &mut Context<'_>) {
        if let Some(caught) = self.client_failure.take()
            && matches!(cx.linux.ending(), Some(End::Failed(_)))
            && !cx.linux.is_terminating()
        {
            fail(&mut cx.linux, Blame::Program, caught);
        }
    }
}

fn abort(cx: &mut Context<'_>, excuses: &mut Excuses, jobs: &Jobs, process: u32) {
    // PostgreSQL, for one, aborts on purpose if it cannot write its log, and then recovers.
    if cx.setup.capabilities.delivers_faults && panics::is_excused(cx, excuses, jobs, Failing::Abort) {
        return cx.linux.end_process(process, Exit::Signal(libc::SIGABRT));
    }
    let mut caught = with_error(cx, with_output(cx, "the program aborted".to_owned()));
    let blame = blame_for_death(cx, excuses, &mut caught);
    die(cx, process, libc::SIGABRT, blame, caught);
}

/// No fault takes memory away, so a program that dies for lack of it has reached a limit. Adds that to the message.
pub(super) fn blame_for_death(cx: &Context<'_>, excuses: &Excuses, caught: &mut Caught) -> Blame {
    if !excuses.lacks_memory(cx) {
        return Blame::Program;
    }
    caught.message += &format!("\na process may use {} GiB of heap, and as much in mappings", HEAP_BYTES >> 30);
    Blame::Limit
}

/// Fails the run, unless the scenario expects this death and the back end can end a single process.
fn die(cx: &mut Context<'_>, process: u32, signal: i32, blame: Blame, caught: Caught) {
    let text = cx.output.appended_to(caught.shape.as_ref().unwrap_or(&caught.message), &cx.setup.mask);
    if cx.setup.capabilities.delivers_faults && cx.linux.outside().expects_panic(&text) {
        cx.linux.end_process(process, Exit::Signal(signal));
    } else {
        fail(&mut cx.linux, blame, caught);
    }
}

/// A failure at the innermost line of the program, which quotes the end of the output.
pub(super) fn with_output(cx: &Context<'_>, message: String) -> Caught {
    Caught { quote: cx.output.quote(&cx.setup.mask), ..Caught::new(message, here(&cx.linux, cx.setup)) }
}

/// Adds the last error that an executable has printed, so that different errors have different signatures.
fn with_error(cx: &Context<'_>, caught: Caught) -> Caught {
    let (mask, output) = (&cx.setup.mask, cx.output.latest());
    if !cx.setup.capabilities.has_loader {
        return caught;
    }
    let error = fatal_error(&quotes::masked(mask, output)).map(|error| quotes::line(&error));
    let shape = quotes::shape(mask, output, error_shape).map(|shape| format!("{}: {shape}", caught.message));
    Caught { error, shape, ..caught }
}

/// Reports an error exit, unless the program was asked to stop. That of a client fails the run, and is not listed.
fn report_exit(cx: &mut Context<'_>, status: &str, output: &[u8]) {
    if cx.linux.is_terminating() {
        return;
    }
    let setup = cx.setup;
    let reasons = error_lines(&quotes::masked(&setup.mask, output));
    let cause = quotes::shape(&setup.mask, output, |text| cause_shape(&error_lines(text)));
    let failure = Failure { status: status.to_owned(), reasons, cause };
    cx.report(Report::Failed { failure, server: (setup.kind == RoleKind::System).then_some(setup.role) });
}
