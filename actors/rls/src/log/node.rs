//! A log's process on an `rls` node. It holds back [pages](crate::pages) while another node is too old to read them.
//!
//! The nodes are probed once a list outgrows its value. Older bookies never read the list, so they need no probe.

use super::TerritoryLog;
use crate::message::{Action, Batch, BookieRequest, Reply, Request};
use component::{Ctx, Service, To};
use consensus::rcs::message as rcs;
use contract::calls::Retry;
use contract::{Duration, Halt, mark};
use std::collections::BTreeSet;
use std::sync::Arc;

/// An empty append to a log that cannot exist. Older nodes reply `NoLog`, and those that read pages `NotOpen`.
const PROBE: Request = Request {
    log: u32::MAX,
    action: Action::Append { epoch: 0, batch: Batch { producer: 0, first: 0, payloads: Vec::new() } },
};
/// A node that is silent for this long counts as down. It must not stop the log, and does no harm if it returns
/// without an upgrade: it refuses to open a list in pages.
const RETRY: Retry = Retry {
    first: Duration::from_millis(250),
    longest: Duration::from_secs(1),
    deadline: Some(Duration::from_secs(5)),
};

component::config! {
    /// Configuration of the process.
    pub(crate) struct Config {
        log: Arc<super::Config> = part(),
        nodes: Vec<To<Request>> = at("rls", "log-0"),
    }
}

component::hears! {
    /// Messages that the process receives.
    pub(crate) enum Heard {
        /// From clients.
        Asked(component::Request<Request>),
        /// From the routing service.
        List(component::Reply<rcs::Ask>),
        /// From bookies.
        Bookie(component::Reply<BookieRequest>),
        /// From the other nodes.
        Probed(component::Reply<Request>),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct LogNode {
    log: TerritoryLog,
    /// The nodes that may be too old.
    unconfirmed: BTreeSet<To<Request>>,
    /// The nodes with an open probe.
    asked: BTreeSet<To<Request>>,
    /// The old nodes that were reported to the operator.
    reported: BTreeSet<To<Request>>,
}

impl Service for LogNode {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut log = TerritoryLog::boot(&config.log, &mut ctx.lend())?;
        let mut unconfirmed: BTreeSet<_> = config.nodes.iter().copied().collect();
        unconfirmed.retain(|node| !config.log.logs.contains(node));
        log.metadata.may_page = unconfirmed.is_empty();
        Ok(LogNode { log, unconfirmed, asked: BTreeSet::new(), reported: BTreeSet::new() })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let was_held_back = self.log.metadata.is_held_back();
        match heard {
            Heard::Asked(ask) if ask.question == PROBE => ask.call.reply(Reply::NotOpen, ctx),
            Heard::Asked(ask) => self.log.hear(ask.into(), &mut ctx.lend())?,
            Heard::List(reply) => self.log.hear(reply.into(), &mut ctx.lend())?,
            Heard::Bookie(reply) => self.log.hear(reply.into(), &mut ctx.lend())?,
            Heard::Probed(reply) => self.on_probed(&reply, ctx),
        }
        if !was_held_back {
            self.probe(ctx);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.log.wake((), &mut ctx.lend())?;
        self.probe(ctx);
        Ok(())
    }
}

impl LogNode {
    fn probe(&mut self, ctx: &mut Ctx<'_, Self>) {
        if !self.log.metadata.is_held_back() {
            return;
        }
        for &node in &self.unconfirmed {
            if self.asked.insert(node) {
                ctx.request(node, PROBE, RETRY);
            }
        }
    }

    fn on_probed(&mut self, reply: &component::Reply<Request>, ctx: &mut Ctx<'_, Self>) {
        self.asked.remove(&reply.to);
        if !matches!(reply.answer, Some(Reply::NoLog { .. })) {
            self.unconfirmed.remove(&reply.to);
        } else if self.reported.insert(reply.to) {
            let why = "the list of ledgers needs pages, which an older node cannot read: upgrade all rls nodes";
            ctx.mark(mark!("rls.list_refused", log = self.log.territory, why = why));
        }
        if self.unconfirmed.is_empty() {
            self.log.metadata.may_page = true;
            self.log.list.attempted_from = None;
            self.log.advance(&mut ctx.lend());
        }
    }
}
