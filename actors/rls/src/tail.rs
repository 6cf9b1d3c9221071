//! Follows a log that another actor owns. A reader leaves the owner alone, unless no process has the log.
//!
//! A tail cannot outlive a restore: that stops all nodes, and the others refuse a node that missed it.

use crate::client::{Config, Owner};
use crate::message::{Action, Claim, Holder, Reply, Request};
use component::{Backoff, Ctx};
use contract::calls::Retry;
use contract::{Blob, Duration, Time, limit};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The most records of a reply.
const LIMIT: u64 = 256;
/// How far the timeout grows: its length with default knobs.
const TIMEOUT_MAX: Duration = Duration::from_secs(2);

/// A log that is being followed.
#[derive(Clone, Debug)]
pub struct Tail {
    config: Arc<Config>,
    log: u32,
    node: usize,
    /// How often in a row no process had the log.
    refusals: usize,
    /// The nodes whose last refusal was a timeout.
    silent: BTreeSet<usize>,
    /// The id of the open request.
    question: u64,
    /// The read that got no reply in time, while its process is asked whether it still has the log.
    overdue: Option<u64>,
    /// The LSN of the next record.
    next: u64,
    backoff: Backoff,
}

impl Tail {
    /// Returns the records of a log from LSN `from` on.
    pub fn follow<S: Owner>(config: &Arc<Config>, log: u32, from: u64, ctx: &mut Ctx<'_, S>) -> Self {
        Tail::follow_at(0, config, log, from, ctx)
    }

    /// Like [`Tail::follow`], but asks this node first. A node that is gone costs two timeouts, so pass the [`Tail::node`] of
    /// an earlier tail.
    pub fn follow_at<S: Owner>(node: usize, config: &Arc<Config>, log: u32, from: u64, ctx: &mut Ctx<'_, S>) -> Self {
        assert!(from > 0, "LSNs begin with 1");
        assert!(node < config.nodes.len(), "it asks one of the nodes");
        let mut tail = Tail {
            config: Arc::clone(config),
            log,
            node,
            refusals: 0,
            silent: BTreeSet::new(),
            question: 0,
            overdue: None,
            next: from,
            backoff: Backoff::up_to(TIMEOUT_MAX),
        };
        tail.read(ctx);
        tail
    }

    /// The index of the node that it asks.
    pub fn node(&self) -> usize {
        self.node
    }

    /// Whether the request with this id is this one's.
    pub fn asked(&self, id: u64) -> bool {
        self.question == id
    }

    /// Handles a reply. Returns the next records with their LSNs.
    ///
    /// # Errors
    /// The first LSN that the log still has, if the next record was trimmed. The tail has ended then.
    pub fn hear<S: Owner>(
        &mut self,
        answer: component::Reply<Request>,
        ctx: &mut Ctx<'_, S>,
    ) -> Result<Vec<(u64, Blob)>, u64> {
        let mut found = Vec::new();
        let overdue = self.overdue.take();
        match (answer.question.action, answer.answer) {
            (Action::Read { .. }, Some(Reply::Rows { from, records })) if from == self.next => {
                self.refusals = 0;
                found.extend((from..).zip(records.into_iter().map(|record| record.payload)));
                self.next += found.len() as u64;
                self.read(ctx);
            }
            (_, Some(Reply::Trimmed { start })) => return Err(start),
            // A read of an idle log may wait for longer than we do. Taking the log over then would fence its owner.
            (Action::Read { .. }, None) => {
                self.backoff.timed_out(ctx.now());
                self.overdue = Some(answer.id);
                self.ask(Action::Status, ctx);
            }
            // Under its old id, so that the reply to the read that still waits there counts.
            (Action::Status, Some(Reply::Status(status))) if status.open => {
                self.question = overdue.unwrap_or(answer.id);
                let request = Request { log: self.log, action: self.next_read(ctx) };
                ctx.request_with_id(self.question, self.config.nodes[self.node], request, self.retry(ctx.now()));
            }
            // It was opened, or a pause has ended.
            (Action::Open(_), Some(Reply::Opened { .. })) | (Action::Status, _) if overdue.is_none() => self.read(ctx),
            (_, reply) => {
                if reply.is_none() {
                    self.silent.insert(self.node);
                } else {
                    self.silent.remove(&self.node);
                }
                self.refusals += 1;
                let nodes = self.config.nodes.len();
                self.node = (self.node + 1) % nodes;
                // No multiple of the number of nodes, so that each of them is asked some time.
                if self.refusals.is_multiple_of(2 * nodes + 1) {
                    // Asking a silent node would waste this turn, and the next one is two rounds of timeouts away.
                    while self.silent.contains(&self.node) && self.silent.len() < nodes {
                        self.node = (self.node + 1) % nodes;
                    }
                    self.ask(Action::Open(Claim::Reader), ctx);
                } else if !self.refusals.is_multiple_of(nodes) {
                    self.read(ctx);
                } else {
                    self.question = ctx.random();
                    let status = Request { log: self.log, action: Action::Status };
                    ctx.wait_on(self.question, self.config.nodes[self.node], status, self.config.pause);
                }
            }
        }
        Ok(found)
    }

    /// Says that this holder no longer needs the records before LSN `below`. Nobody answers, so repeat it now and then.
    pub fn release<S: Owner>(&self, holder: Holder, below: u64, ctx: &mut Ctx<'_, S>) {
        let request = Request { log: self.log, action: Action::Release { holder, below, epoch: None } };
        let id = ctx.request(self.config.nodes[self.node], request, self.config.retry);
        ctx.forget::<Request>(id);
    }

    /// Ends the tail.
    pub fn close<S: Owner>(&self, ctx: &mut Ctx<'_, S>) {
        ctx.forget::<Request>(self.question);
    }

    fn read<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) {
        self.ask(self.next_read(ctx), ctx);
    }

    fn next_read<S: Owner>(&self, ctx: &mut Ctx<'_, S>) -> Action {
        Action::Read { from: self.next, limit: limit!(ctx, LIMIT, 2) }
    }

    fn ask<S: Owner>(&mut self, action: Action, ctx: &mut Ctx<'_, S>) {
        let request = Request { log: self.log, action };
        self.question = ctx.request(self.config.nodes[self.node], request, self.retry(ctx.now()));
    }

    /// Gives up soon enough to try another node if this one is gone.
    fn retry(&self, now: Time) -> Retry {
        Retry { deadline: Some(self.backoff.timeout(2 * self.config.retry.longest, now)), ..self.config.retry }
    }
}
