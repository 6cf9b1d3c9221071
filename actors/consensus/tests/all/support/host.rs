//! A client on its own: a test receives what it sends, answers it, and moves its clock.

use component::service::Due;
use component::{Ctx, ReplyMessage, RequestMessage, Service, Serving};
use consensus::rcs::client::{Client, Config, Ended};
use consensus::rcs::message::{Answer, Ask, Operation, Read, Watch};
use contract::plan::Directory;
use contract::timer::Timers;
use contract::{Actor, Context, Duration, Halt, Inbox, Message, ProcessId, message};
use kit::FakeHost;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// What a test tells the client to do.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Order {
    Write(Operation),
    Read(Read),
    Watch(Watch),
}
message!(Order = "test.order/1");

component::hears! {
    /// Messages that the asker receives.
    pub enum Heard {
        /// From the test.
        Order(Order),
        /// From members.
        Answer(component::Reply<Ask>),
    }
}

/// A service that only sends requests.
#[derive(Clone, Debug)]
pub struct Asker {
    client: Client,
    /// The ticket of the last order.
    ticket: u64,
    ended: Vec<Ended>,
}

impl Service for Asker {
    type Config = Arc<Config>;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Arc<Config>>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Asker { client: Client::new(Arc::clone(config), ctx), ticket: 0, ended: Vec::new() })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Order(Order::Write(operation)) => self.ticket = self.client.write(operation, 0, ctx),
            Heard::Order(Order::Read(read)) => self.ticket = self.client.read(read, ctx),
            Heard::Order(Order::Watch(watch)) => self.ticket = self.client.watch(watch, ctx),
            Heard::Answer(answer) => self.ended.extend(self.client.hear(answer, ctx)),
        }
        Ok(())
    }
}

/// The asker and its environment. Members are the processes from 0 on.
pub struct Bench {
    asker: Serving<Asker>,
    timers: Timers<Due<()>>,
    pub host: FakeHost,
}

impl Bench {
    /// A bench with three members.
    pub fn new(draws: u64, retry: contract::calls::Retry, poll_patience: Duration) -> Bench {
        let members = (0..3).map(|member| Directory::known(ProcessId(member))).collect();
        let config = Arc::new(Arc::new(Config { members, retry, poll_patience }));
        let (mut host, mut timers) = (FakeHost { me: 99, draws, ..FakeHost::default() }, Timers::default());
        let asker = Actor::boot(&config, &mut Context::new(&mut host, &mut timers)).unwrap();
        Bench { asker, timers, host }
    }

    fn deliver(&mut self, from: u32, message: impl Message) {
        let message = Inbox::from_payload(Box::new(message)).unwrap();
        let ctx = &mut Context::new(&mut self.host, &mut self.timers);
        self.asker.on_message(ProcessId(from), message, ctx).unwrap();
    }

    /// Makes the client send a request; returns its ticket.
    pub fn order(&mut self, order: Order) -> u64 {
        self.deliver(99, order);
        self.asker.service.ticket
    }

    /// Delivers a member's reply; returns the request that this ended, if any.
    pub fn reply(&mut self, from: u32, id: u64, answer: Answer) -> Option<Ended> {
        self.deliver(from, ReplyMessage::<Ask> { id, answer });
        self.asker.service.ended.pop()
    }

    /// Lets time pass until the client does something; returns the requests that ended.
    pub fn wait(&mut self) -> Vec<Ended> {
        let sent = self.host.sent.len();
        while self.host.sent.len() == sent && self.asker.service.ended.is_empty() {
            let timers = &self.timers;
            self.host.alarms.retain(|(_, alarm)| timers.is_live(*alarm));
            let Some(&(at, alarm)) = self.host.alarms.iter().min() else { break };
            self.host.now = at.max(self.host.now);
            let timer = self.timers.fire(alarm).unwrap();
            self.asker.on_timer(timer, &mut Context::new(&mut self.host, &mut self.timers)).unwrap();
        }
        std::mem::take(&mut self.asker.service.ended)
    }

    /// The requests that were sent since the last call, each with its member.
    pub fn all_sent(&mut self) -> Vec<(u32, RequestMessage<Ask>)> {
        self.host.take().into_iter().map(|(to, asked)| (to.0, asked)).collect()
    }
}
