//! A territory for those who do not serve it: they read its newest snapshot, and then its log.

use crate::entry::Entry;
use crate::event::Event;
use crate::loading::{Loaded, Loading};
use crate::planted::Planted;
use crate::state::State;
use component::Ctx;
use consensus::rcs::message::Ask;
use contract::Halt;
use dss::access::{self, Access, Reply, Transfer, User};
use dss::objects;
use rls::client::{self, Owner};
use rls::message::{Holder, Request};
use rls::tail::Tail;
use std::sync::Arc;

component::config! {
    /// Configuration of a follower.
    pub struct Config {
        log: Arc<client::Config> = part(),
        access: Arc<access::Config> = part(),
        transfer: Arc<Transfer> = part(),
    }
}

/// A service that follows a territory.
pub trait Follows: User + Owner {}
impl<S: User + Owner> Follows for S {}

/// A territory as far as it has been read.
#[derive(Clone, Debug)]
pub struct Follower {
    config: Arc<Config>,
    territory: u32,
    access: Access,
    phase: Phase,
    /// The log node that the last tail asked. The next one starts there, since the first node may be gone.
    log_node: usize,
    /// The fold of the entries so far. Whoever has this follower applies the next ones.
    pub state: State,
}

#[derive(Clone, Debug)]
enum Phase {
    /// Nothing has been asked.
    Idle,
    /// The snapshot is being read.
    Loading(Loading),
    /// The log after it is being read.
    Following(Tail),
}

impl Follower {
    /// Reads nothing until [`Follower::start`].
    pub fn new<S: Follows>(config: &Arc<Config>, territory: u32, ctx: &mut Ctx<'_, S>) -> Self {
        let access = Access::new(&config.access, ctx);
        Follower {
            config: Arc::clone(config),
            territory,
            access,
            phase: Phase::Idle,
            log_node: 0,
            state: State::default(),
        }
    }

    /// Reads the newest snapshot, and then the log.
    pub fn start<S: Follows>(&mut self, ctx: &mut Ctx<'_, S>) {
        let loading = Loading::begin(&self.config.transfer, self.territory, &mut self.access, ctx);
        self.phase = Phase::Loading(loading);
    }

    /// Stops following the log, and starts again from the newest snapshot.
    pub(crate) fn restart<S: Follows>(&mut self, ctx: &mut Ctx<'_, S>) {
        if let Phase::Following(tail) = &self.phase {
            tail.close(ctx);
            self.start(ctx);
        }
    }

    /// Starts a reader of the territory's log at this entry.
    pub(crate) fn tail_from<S: Follows>(&self, lsn: u64, ctx: &mut Ctx<'_, S>) -> Tail {
        Tail::follow_at(self.log_node, &self.config.log, self.territory, lsn, ctx)
    }

    /// Handles a reply of the routing service: see [`Follower::hear_objects`].
    pub fn hear_service<S: Follows>(
        &mut self,
        answer: component::Reply<Ask>,
        ctx: &mut Ctx<'_, S>,
    ) -> Result<Option<Loaded>, Halt> {
        let reply = self.access.hear_service(answer, ctx);
        self.on_reply(reply, ctx)
    }

    /// Handles a reply of the object store. Returns how the reading of the snapshot ended, if it did. Then the log comes, or
    /// it needs another [`Follower::start`].
    pub fn hear_objects<S: Follows>(
        &mut self,
        answer: component::Reply<objects::Ask>,
        ctx: &mut Ctx<'_, S>,
    ) -> Result<Option<Loaded>, Halt> {
        let reply = self.access.hear_objects(answer);
        self.on_reply(reply, ctx)
    }

    fn on_reply<S: Follows>(&mut self, reply: Option<Reply>, ctx: &mut Ctx<'_, S>) -> Result<Option<Loaded>, Halt> {
        let (Phase::Loading(loading), Some(reply)) = (&mut self.phase, reply) else { return Ok(None) };
        let loaded = loading.hear(reply, &mut self.state, &mut self.access, ctx)?;
        match loaded {
            None => {}
            Some(Loaded::Failed) => self.phase = Phase::Idle,
            Some(Loaded::Until(lsn)) => {
                // If the log after it is trimmed meanwhile, there is a newer snapshot.
                loading.release(&mut self.access, ctx);
                self.phase = Phase::Following(self.tail_from(lsn + 1, ctx));
            }
        }
        Ok(loaded)
    }

    /// Handles a reply of the log, and returns the next entries. Begins anew if they were trimmed.
    ///
    /// # Errors
    /// If an entry is not one of a territory.
    pub fn hear_entries<S: Follows>(
        &mut self,
        answer: component::Reply<Request>,
        ctx: &mut Ctx<'_, S>,
    ) -> Result<Vec<(u64, Entry)>, Halt> {
        let Phase::Following(tail) = &mut self.phase else { return Ok(Vec::new()) };
        if !tail.asked(answer.id) {
            return Ok(Vec::new());
        }
        let heard = tail.hear(answer, ctx);
        self.log_node = tail.node();
        let Ok(records) = heard else {
            self.start(ctx);
            return Ok(Vec::new());
        };
        records.into_iter().map(|(lsn, payload)| Ok((lsn, Entry::decode(lsn, &payload)?))).collect()
    }

    /// Like [`Follower::hear_entries`], for callers of [`State::apply`]. An event says all only in version 1, so an entry of
    /// a later version is already part of [`Follower::state`] when it is returned; applying it then only advances the LSN.
    ///
    /// # Errors
    /// If an entry is not one of a territory.
    pub fn hear_log<S: Follows>(
        &mut self,
        answer: component::Reply<Request>,
        ctx: &mut Ctx<'_, S>,
    ) -> Result<Vec<(u64, Event)>, Halt> {
        let mut events = Vec::new();
        for (lsn, entry) in self.hear_entries(answer, ctx)? {
            if !entry.is_bare() {
                if let (Phase::Following(tail), false) = (&mut self.phase, events.is_empty()) {
                    // The caller must apply the earlier events first, so this one is read again.
                    tail.close(ctx);
                    *tail = Tail::follow_at(self.log_node, &self.config.log, self.territory, lsn, ctx);
                    break;
                }
                apply_early(&mut self.state, lsn, &entry);
            }
            events.push((lsn, entry.event));
        }
        Ok(events)
    }

    /// Says that the egress no longer needs the entries before this one.
    pub fn release<S: Follows>(&self, below: u64, ctx: &mut Ctx<'_, S>) {
        if let Phase::Following(tail) = &self.phase {
            tail.release(Holder::Egress, below, ctx);
        }
    }
}

/// Applies an entry without advancing the LSN.
pub(crate) fn apply_early(state: &mut State, lsn: u64, entry: &Entry) {
    let before = state.lsn;
    state.apply_entry(lsn, entry.clone(), Planted::default());
    state.lsn = before;
}
