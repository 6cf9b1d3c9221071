//! An administrator who migrates a workspace, takes, restores and removes snapshots, and damages and salvages the ledger.
//!
//! These operations hold every lock, so one process runs them. The workspace starts in format 1.

mod commands;

use crate::lock::{Limits, Locker};
use crate::paths::Paths;
use crate::planted::Planted;
use crate::{Error, Turn, lock};
use component::shared::{Journal, Over, Pace, Stop};
use component::{Ctx, Reply, Request, Service, To};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::{Duration, Halt, Value, mark};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub(super) use commands::{LOST, OLD_EVENTS};

const RETRY: Retry = Retry { first: Duration::from_millis(10), longest: Duration::from_millis(50), deadline: None };

component::roles! {
    system "workspace_shell": "a machine that runs administrative commands on a workspace" {
        "shell" => Shell,
    }
    client "workspace_admin": "a client that has a workspace migrated, backed up, restored, damaged and salvaged" {
        "client" => Administrator,
    }
}

/// Asks for an inspection of the workspace, which a random change may follow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Command {
    changes: bool,
}

component::request!(Command => () = "workspace.administer/1");

mod config {
    use super::{Command, Limits, Paths, Planted, To};

    component::config! {
        /// Configuration of a shell.
        pub(crate) struct Shell {
            paths: Paths = node(),
            limits: Limits = part(),
            planted: Planted = planted(),
        }
    }

    component::config! {
        /// Configuration of an administrator.
        pub(crate) struct Administrator {
            index: u32 = index(),
            number: u32 = client(),
            shell: To<Command> = near("workspace_shell", "shell"),
            requests: u32 = share(),
        }
    }
}

/// Runs one command at a time.
#[derive(Clone, Debug)]
struct Shell {
    config: Arc<config::Shell>,
    locker: Option<Locker>,
    running: Option<Request<Command>>,
    journal: Journal,
}

impl Service for Shell {
    type Config = config::Shell;
    type Heard = Request<Command>;
    type Timer = ();

    fn boot(config: &Arc<config::Shell>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Shell { config: Arc::clone(config), locker: None, running: None, journal: Journal::default() })
    }

    fn hear(&mut self, request: Request<Command>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.running.is_none() {
            self.running = Some(request);
            ctx.set_timer((), Duration::ZERO);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(request) = self.running.take() else { return Ok(()) };
        let config::Shell { paths, limits, planted } = &*self.config;
        let mut turn = Turn::once(ctx.parts().0, &mut self.journal, *planted);
        // Short turns let a fault begin at any change, also late in a long command.
        turn.pace = Pace::OneChange;
        let step = match &self.locker {
            Some(locker) => commands::run(&mut turn, locker, request.question.changes).map(|()| None),
            None => paths.prepare(&mut turn).and_then(|()| lock::locker(&mut turn, paths, *limits)).map(Some),
        };
        if !matches!(step, Err(Stop::Over(_))) {
            self.journal.clear();
        }
        match step {
            Ok(None) => request.call.reply((), ctx),
            Ok(Some(locker)) => {
                self.locker = Some(Locker { alone: true, ..locker });
                return self.hear(request, ctx);
            }
            Err(Stop::Over(Over(after))) => {
                self.running = Some(request);
                ctx.set_timer((), after);
            }
            // Like a real command, the process exits after an error, which frees any lock that it could not release.
            Err(Stop::Failed(error)) => {
                if !is_temporary(&error) {
                    ctx.mark(mark!("admin.refused", why = error.to_string()));
                }
                return Err(Halt::new(error.to_string()));
            }
        }
        Ok(())
    }
}

/// Whether a failed disk call explains the error.
fn is_temporary(error: &Error) -> bool {
    match error {
        Error::Stuck(cause) | Error::Unsettled(cause) => is_temporary(cause),
        _ => matches!(error, Error::Disk(_) | Error::Unsafe(_) | Error::Contention(..)),
    }
}

/// Repeats each command until it succeeds. The last one only inspects.
#[derive(Clone, Debug)]
struct Administrator {
    config: Arc<config::Administrator>,
    issued: u32,
}

impl Administrator {
    fn send_next(&mut self, ctx: &mut Ctx<'_, Self>) {
        let id = (u64::from(self.config.number) << 32) | u64::from(self.issued);
        let changes = self.issued < self.config.requests;
        self.issued += 1;
        ctx.invoke(Op { id, action: "administer", input: Value::from(changes) });
        ctx.request_with_id(id, self.config.shell, Command { changes }, RETRY);
    }
}

impl Service for Administrator {
    type Config = config::Administrator;
    type Heard = Reply<Command>;
    type Timer = ();

    fn boot(config: &Arc<config::Administrator>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut administrator = Administrator { config: Arc::clone(config), issued: 0 };
        administrator.send_next(ctx);
        Ok(administrator)
    }

    fn hear(&mut self, reply: Reply<Command>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.complete(Done { id: reply.id, outcome: Outcome::Ok, output: Value::from(0_u64) });
        if reply.question.changes {
            self.send_next(ctx);
        } else {
            ctx.mark(mark!("workload.done", client = self.config.index));
        }
        Ok(())
    }
}
