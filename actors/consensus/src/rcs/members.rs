//! Chooses which member to ask: any of them answers, or names the leader.
//!
//! - Requests go to the member that answered last. After a timeout (exponential, with jitter) they go to the next one,
//!   and at once to a leader that a member names.
//! - A watch is a long poll: it is retried only when the member should have answered by now.

use super::message::{Answer, Ask, Refusal};
use component::{Ctx, Service, To, once};
use contract::calls::Retry;
use contract::{Duration, Time, codec};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Room for the id that is sent with a request or a reply.
pub(crate) const HEADER_BYTES: usize = 32;

component::config! {
    /// Configuration of a client.
    pub struct Config {
        /// By slot.
        members: Vec<To<Ask>> = at("rcs", "member"),
        /// Retries of a write or a read.
        retry: Retry = part(),
        /// Must be longer than a member lets a watch wait.
        poll_patience: Duration = millis(4_000, 200..=60_000, "timeout after which a watcher asks another member"),
    }
}

/// A service that receives the members' answers.
pub trait Asker: Service<Heard: From<component::Reply<Ask>>> {}
impl<S: Service<Heard: From<component::Reply<Ask>>>> Asker for S {}

/// The members, and the open requests to them.
#[derive(Clone, Debug)]
pub struct Members {
    config: Arc<Config>,
    /// The slot of the member to ask first.
    first: usize,
    open: BTreeMap<u64, Open>,
}

/// How a request ended.
#[derive(Clone, Debug)]
pub struct Ended {
    /// The id given to [`Members::ask`].
    pub id: u64,
    /// The request.
    pub question: Ask,
    /// When it was first sent.
    pub sent: Time,
    /// The reply, never [`Answer::Retry`]; `None` if there was none in time.
    pub answer: Option<Answer>,
}

#[derive(Clone, Debug)]
struct Open {
    sent: Time,
    expires: Option<Time>,
    /// The slot of the member that was asked last.
    to: usize,
    attempts: u32,
    /// How often members have named another one since the last wait.
    hops: usize,
    /// The last member that did not answer. Others that can reach it may keep naming it, although this client cannot.
    silent: Option<usize>,
    /// The member that was asked last has refused to serve the request.
    turned_away: bool,
    /// When to ask the next member.
    next: Time,
    /// The request does not fit into a message, so it was not sent.
    too_large: bool,
}

impl Members {
    /// No requests are open yet.
    pub fn new<S: Service>(config: Arc<Config>, ctx: &mut Ctx<'_, S>) -> Self {
        assert!(!config.members.is_empty(), "there is a member to ask");
        let first = ctx.random_below(config.members.len() as u64) as usize;
        Members { config, first, open: BTreeMap::new() }
    }

    /// The deadline of a request that starts now.
    pub fn deadline<S: Service>(&self, ctx: &Ctx<'_, S>) -> Option<Time> {
        self.config.retry.deadline.map(|deadline| ctx.now() + deadline)
    }

    /// Asks until a member answers or the deadline passes. `id` is random and identifies the request.
    pub fn ask<S: Asker>(&mut self, id: u64, question: Ask, expires: Option<Time>, ctx: &mut Ctx<'_, S>) {
        let sent = ctx.now();
        let to = self.first;
        let next = ctx.now();
        let too_large = !codec::encode(&question).is_ok_and(|it| it.len() + HEADER_BYTES <= ctx.message_bytes_max());
        let open = Open { sent, expires, to, attempts: 0, hops: 0, silent: None, turned_away: false, next, too_large };
        if too_large {
            // Times out at once, so the caller gets the refusal like any other.
            self.wait(id, question, open, ctx);
        } else {
            self.send(id, question, open, ctx);
        }
    }

    /// Handles a reply or a timeout; returns how the request ended, if it did.
    pub fn hear<S: Asker>(&mut self, heard: component::Reply<Ask>, ctx: &mut Ctx<'_, S>) -> Option<Ended> {
        let component::Reply { id, question, from, answer, .. } = heard;
        let Some(mut open) = self.open.remove(&id) else { unreachable!("every question is asked here") };
        let from = self.config.members.iter().position(|member| member.process() == from).unwrap_or(open.to);
        match answer {
            None if open.too_large => {
                let why = format!("the request does not fit into a message of {} bytes", ctx.message_bytes_max());
                return Some(Ended {
                    id,
                    question,
                    sent: open.sent,
                    answer: Some(Answer::Refused(Refusal::Invalid(why))),
                });
            }
            None if open.expires.is_none_or(|expires| ctx.now() < expires) => {
                open.hops = 0;
                open.silent = if open.turned_away { open.silent } else { Some(open.to) };
                self.avoid(open.to);
                self.send(id, question, open, ctx);
            }
            // A late refusal from a member that was asked earlier: another one has the request now.
            Some(Answer::Retry { .. }) if from != open.to => self.wait(id, question, open, ctx),
            Some(Answer::Retry { leader }) => match leader.and_then(|leader| self.worth(leader as usize, &open)) {
                Some(leader) => {
                    self.first = leader;
                    open.hops += 1;
                    self.send(id, question, open, ctx);
                }
                None => {
                    self.avoid(open.to);
                    open.turned_away = true;
                    open.next = ctx.now() + self.config.retry.wait(open.attempts, ctx.random());
                    self.wait(id, question, open, ctx);
                }
            },
            answer => {
                if answer.is_some() {
                    self.first = from;
                } else {
                    // If requests expire before they are retried, the next one must not wait for the same member.
                    self.avoid(open.to);
                }
                return Some(Ended { id, question, sent: open.sent, answer });
            }
        }
        None
    }

    /// Sends the next request to another member.
    pub fn elsewhere(&mut self) {
        self.avoid(self.first);
    }

    /// The named leader, if it should be asked at once. Members that name one another could send the client in circles,
    /// so it waits after as many hops as there are members.
    fn worth(&self, leader: usize, open: &Open) -> Option<usize> {
        let members = self.config.members.len();
        let worth = leader < members && open.hops < members && leader != open.to && Some(leader) != open.silent;
        worth.then_some(leader)
    }

    /// If new requests go to this member, sends them to the next one.
    fn avoid(&mut self, slot: usize) {
        if self.first == slot {
            self.first = (slot + 1) % self.config.members.len();
        }
    }

    /// Sends the request to the member that is to be asked first.
    fn send<S: Asker>(&mut self, id: u64, question: Ask, mut open: Open, ctx: &mut Ctx<'_, S>) {
        open.to = self.first;
        open.turned_away = false;
        open.attempts = open.attempts.saturating_add(1);
        let polls = matches!(question, Ask::Watch(_));
        let poll_time = if polls { self.config.poll_patience } else { Duration::ZERO };
        open.next = ctx.now() + poll_time + self.config.retry.wait(open.attempts, ctx.random());
        ctx.forget::<Ask>(id);
        ctx.request_with_id(id, self.config.members[open.to], question, once(open.timeout(ctx.now())));
        self.open.insert(id, open);
    }

    fn wait<S: Asker>(&mut self, id: u64, question: Ask, open: Open, ctx: &mut Ctx<'_, S>) {
        ctx.wait_on(id, self.config.members[open.to], question, open.timeout(ctx.now()));
        self.open.insert(id, open);
    }
}

impl Open {
    fn timeout(&self, now: Time) -> Duration {
        self.expires.map_or(self.next, |expires| expires.min(self.next)).since(now)
    }
}
