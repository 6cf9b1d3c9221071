//! The simulated `log append`, `log trim`, `log read` and `log status`. Each run draws a command and a log.
//!
//! Commands give up after some attempts, as the real ones do. Only `read` keeps trying, so that a run whose records are
//! lost does not converge.

use super::{COMMAND_RETRY, Servers, identify, payload};
use crate::admin::Guard;
use crate::message::{Action, Batch, Claim, Holder, Reply, Request, Status};
use crate::owners::Kind;
use crate::testing::oracles::operator::Event;
use crate::testing::oracles::territory_log::Fact;
use component::config::{Given, Place, Source};
use component::{Backoff, Ctx, Service};
use contract::plan::PlanError;
use contract::{Halt, mark};
use std::sync::Arc;

/// Failed requests after which a command gives up.
const ATTEMPTS: usize = 12;

component::config! {
    /// Configuration of the commands.
    pub struct Config {
        servers: Servers = at("rls", "log"),
        territories: Graph = count(2, 1..=64, "territories, as the role `manager` has; ignored without a graph"),
    }
}

/// The settings of a graph that the real commands read from the cluster file.
#[derive(Clone, Copy, Debug)]
pub struct Graph {
    logs: u32,
    has_egress: bool,
}

impl Given for Graph {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        let has = |role| place.site.directory.count(role) > 0;
        let logs = if has("manager") || has("territory") { u32::given(field, source, place)? } else { 0 };
        Ok(Graph { logs, has_egress: has("egress") })
    }
}

/// The remaining work. `None` stands for a value that the log has not told yet.
#[derive(Clone, Debug)]
enum Command {
    Append { batch: Batch, after: u64, epoch: Option<u64> },
    Trim { holders: Vec<Holder>, below: Option<u64> },
    Read { lsns: Option<std::ops::Range<u64>> },
    Status,
    Done,
}

/// One run of a command.
#[derive(Clone, Debug)]
pub struct Admin {
    config: Arc<Config>,
    log: u32,
    command: Command,
    /// Also selects the node that is asked.
    failures: usize,
    backoff: Backoff,
}

impl Service for Admin {
    type Config = Config;
    type Heard = component::Reply<Request>;
    /// Time for another attempt.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let log = ctx.random_below(u64::from(config.servers.logs)) as u32;
        let mut command = Command::draw(ctx);
        let guard = Guard::new(config.territories.logs, config.territories.has_egress);
        let allowed = match &command {
            Command::Append { .. } => guard.append(log),
            Command::Trim { holders, .. } => guard.trim(log, holders),
            Command::Read { .. } | Command::Status | Command::Done => Ok(()),
        };
        if let Err(protected) = allowed {
            ctx.mark(mark!("rls.command_refused", why = protected.to_string()));
            command = Command::Done;
        }
        let admin = Admin { config: Arc::clone(config), log, command, failures: 0, backoff: Backoff::default() };
        admin.step(ctx);
        Ok(admin)
    }

    fn hear(&mut self, answer: component::Reply<Request>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.backoff.observe(&answer, ctx.now());
        match answer.answer {
            None | Some(Reply::NotOpen | Reply::Status(Status { open: false, .. })) => {
                self.failures += 1;
                if self.failures >= ATTEMPTS && !matches!(self.command, Command::Read { .. }) {
                    self.command = Command::Done;
                }
                ctx.set_timer((), COMMAND_RETRY.first);
            }
            Some(reply) => {
                let facts = self.command.advance(self.log, reply, ctx);
                // The oracle cannot identify the records of a graph.
                if self.log >= self.config.territories.logs {
                    for fact in facts {
                        ctx.emit(fact);
                    }
                }
                self.step(ctx);
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        // No multiple of the number of nodes, so that each of them is asked to open the log some time.
        let is_closed = self.failures.is_multiple_of(2 * self.config.servers.nodes.len() + 1);
        match self.command {
            Command::Read { .. } | Command::Trim { .. } if is_closed => self.ask(Action::Open(Claim::Reader), ctx),
            _ => self.step(ctx),
        }
        Ok(())
    }
}

impl Admin {
    fn step(&self, ctx: &mut Ctx<'_, Self>) {
        match self.command.request() {
            Some(action) => self.ask(action, ctx),
            None => ctx.mark(mark!("workload.done", client = 0_u32)),
        }
    }

    fn ask(&self, action: Action, ctx: &mut Ctx<'_, Self>) {
        let nodes = &self.config.servers.nodes;
        let retry = self.backoff.retry(COMMAND_RETRY, ctx.now());
        ctx.request(nodes[self.failures % nodes.len()], Request { log: self.log, action }, retry);
    }
}

impl Command {
    fn draw(ctx: &mut Ctx<'_, Admin>) -> Command {
        match ctx.random_below(8) {
            0 | 1 => {
                let payloads = vec![payload(ctx.random(), 16)];
                let batch = Batch { producer: ctx.random().max(1), first: 1, payloads };
                Command::Append { batch, after: 0, epoch: None }
            }
            2 => Command::Trim { holders: Holder::ALL.to_vec(), below: None },
            3 => Command::Trim { holders: vec![Holder::ALL[ctx.random_below(3) as usize]], below: None },
            4 => Command::Status,
            _ => Command::Read { lsns: None },
        }
    }

    /// The next request; `None` at the end.
    fn request(&self) -> Option<Action> {
        match self {
            Command::Append { batch, after, epoch: None } => {
                Some(Action::Open(Claim::New { owner: Kind::Command.owner(batch.producer), after: *after }))
            }
            Command::Append { batch, epoch: Some(epoch), .. } => {
                Some(Action::Append { epoch: *epoch, batch: batch.clone() })
            }
            Command::Trim { holders, below: Some(below) } => {
                holders.last().map(|&holder| Action::Release { holder, below: *below, epoch: None })
            }
            Command::Read { lsns: Some(lsns) } => {
                (!lsns.is_empty()).then(|| Action::Read { from: lsns.start, limit: lsns.end - lsns.start })
            }
            Command::Trim { below: None, .. } | Command::Read { lsns: None } | Command::Status => Some(Action::Status),
            Command::Done => None,
        }
    }

    /// Takes a reply, and returns what the oracle should know of it.
    fn advance(&mut self, log: u32, reply: Reply, ctx: &mut Ctx<'_, Admin>) -> Vec<Fact> {
        let mut facts = Vec::new();
        match (&mut *self, reply) {
            (Command::Append { after, .. }, Reply::Replaced { epoch }) if epoch > *after => *after = epoch,
            (Command::Append { .. }, Reply::Replaced { .. }) => {
                ctx.mark(mark!("rls.command_refused", why = "the log belongs to a service"));
                *self = Command::Done;
            }
            (Command::Append { epoch: own, .. }, Reply::Opened { epoch, next }) => {
                *own = Some(epoch);
                facts.push(Fact::Opened { log, epoch, next, again: false });
            }
            (Command::Append { batch, epoch: Some(epoch), .. }, Reply::Appended { lsn, .. }) => {
                let records = batch.clone().records();
                facts.extend(records.map(|record| Fact::Acked { log, epoch: *epoch, lsn, record: identify(&record) }));
                *self = Command::Done;
            }
            (_, Reply::Opened { epoch, next }) => facts.push(Fact::Served { log, epoch, next }),
            (Command::Trim { below, .. }, Reply::Status(status)) => {
                let below = *below.insert(1 + ctx.random_below(status.next));
                ctx.emit(Event::TrimAsked { log, below });
            }
            (Command::Trim { holders, .. }, Reply::Released) => _ = holders.pop(),
            (Command::Read { lsns }, Reply::Status(status)) => {
                *lsns = Some(1..status.next);
                facts.push(Fact::Reading { log });
            }
            (Command::Read { lsns: Some(lsns) }, Reply::Trimmed { start }) => {
                lsns.start = start;
                facts.push(Fact::Skipped { log, start, holds: false });
            }
            (Command::Read { lsns: Some(lsns) }, Reply::Rows { from, records }) => {
                lsns.start += records.len() as u64;
                let rows = (from..).zip(&records);
                facts.extend(rows.map(|(lsn, record)| Fact::Shown { log, lsn, record: identify(record) }));
            }
            (Command::Status, Reply::Status(_)) => *self = Command::Done,
            (command, reply) => panic!("{command:?} got the reply {reply:?}"),
        }
        facts
    }
}
