//! How a service reaches the routing service and the object store: one request at a time.

use crate::objects;
use crate::planted::Planted;
use component::{Ctx, Service, To};
use consensus::rcs::client::{self, Asker, Client, Outcome};
use consensus::rcs::message::{Ask, Operation, Read};
use contract::calls::Retry;
use contract::{Duration, Time};
use std::sync::Arc;

component::config! {
    /// Where the stores are.
    pub struct Config {
        service: Arc<client::Config> = part(),
        store: To<objects::Ask> = at("dss_store", "store"),
    }
}

component::config! {
    /// How snapshots are uploaded and read.
    pub struct Transfer {
        read_bytes: u64 = bytes(65_536, 16..=262_144, "bytes that are read from the object store at a time"),
        renew_every: Duration =
            millis(1_000, 50..=60_000, "time between renewals of an upload's record or a reader's lease"),
        ttl: Duration = millis(10_000, 500..=600_000, "the lease time of a reader; a dead one delays collection this long"),
        planted: Planted = planted(),
    }
}

impl Transfer {
    /// Whether something that was renewed at `last` has to be renewed now.
    pub fn is_due<S: Service>(&self, last: Time, ctx: &Ctx<'_, S>) -> bool {
        ctx.now().since(last) >= self.renew_every
    }
}

/// A service that receives the replies of both stores.
pub trait User: Asker + Service<Heard: From<component::Reply<objects::Ask>>> {}
impl<S: Asker + Service<Heard: From<component::Reply<objects::Ask>>>> User for S {}

/// The stores, and the request whose answer is awaited.
#[derive(Clone, Debug)]
pub struct Access {
    config: Arc<Config>,
    service: Client,
    awaited: u64,
}

/// The reply to the last request.
#[derive(Clone, Debug)]
pub enum Reply {
    /// Of the routing service.
    Service(Outcome),
    /// Of the object store.
    Objects(objects::Answer),
}

impl Access {
    /// Nothing has been asked yet.
    pub fn new<S: Service>(config: &Arc<Config>, ctx: &mut Ctx<'_, S>) -> Self {
        let service = Client::with_backoff(Arc::clone(&config.service), ctx);
        Access { config: Arc::clone(config), service, awaited: 0 }
    }

    /// Asks the routing service for a write.
    pub fn write<S: User>(&mut self, operation: Operation, ctx: &mut Ctx<'_, S>) {
        self.awaited = self.service.write(operation, 0, ctx);
    }

    /// Asks the routing service for a write, and does not wait for it.
    pub fn write_aside<S: User>(&mut self, operation: Operation, ctx: &mut Ctx<'_, S>) {
        self.service.write(operation, 0, ctx);
    }

    /// Asks the routing service for a read.
    pub fn read<S: User>(&mut self, read: Read, ctx: &mut Ctx<'_, S>) {
        self.awaited = self.service.read(read, ctx);
    }

    /// Asks the object store, until it answers.
    pub fn ask<S: User>(&mut self, question: objects::Ask, ctx: &mut Ctx<'_, S>) {
        let retry = Retry { deadline: None, ..self.config.service.retry };
        self.awaited = ctx.request(self.config.store, question, retry);
    }

    /// Whether this id is that of the awaited read or object request. It tells the replies for several `Access`es apart.
    pub fn awaits(&self, id: u64) -> bool {
        self.awaited == id
    }

    /// Cancels the awaited read or object request, so that its reply reaches no other `Access`.
    pub fn close<S: User>(self, ctx: &mut Ctx<'_, S>) {
        ctx.forget::<Ask>(self.awaited);
        ctx.forget::<objects::Ask>(self.awaited);
    }

    /// Handles a reply of the routing service; returns it if it is the awaited one.
    pub fn hear_service<S: User>(&mut self, heard: component::Reply<Ask>, ctx: &mut Ctx<'_, S>) -> Option<Reply> {
        let ended = self.service.hear(heard, ctx)?;
        (ended.ticket == self.awaited).then_some(Reply::Service(ended.outcome))
    }

    /// Handles a reply of the object store; returns it if it is the awaited one.
    pub fn hear_objects(&mut self, heard: component::Reply<objects::Ask>) -> Option<Reply> {
        heard.answer.filter(|_| heard.id == self.awaited).map(Reply::Objects)
    }
}
