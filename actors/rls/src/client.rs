//! A log for actors: whoever keeps its state in a log owns this plain data, and applies the records that it returns.
//!
//! ```text
//!            opened           everything read, Event::Ready
//!   Opening --------> Reading -----------------------------> Ready: sends what is appended
//!      ^                                                       |
//!      +-------- the log's process has failed ---------------+
//! ```
//!
//! An actor with snapshots first takes the log over ([`Client::take_over`]), then looks for its snapshot, and then reads the
//! records after it.
//!
//! Each record comes back exactly once and in order, those of earlier runs first. Those that this actor appends come when
//! they are durable. So an actor changes its state in one place only, and its next start finds the same state.

use crate::limits::{fitting, record_bytes_max};
use crate::message::{Action, BATCH_MAX, Batch, Claim, Holder, Reply, Request};
use crate::owners::Kind;
use component::{Backoff, Ctx, Service, To};
use contract::calls::Retry;
use contract::{Blob, Duration, Time, limit};
use std::collections::VecDeque;
use std::sync::Arc;

/// The most time that a node gets to open a log after others have failed, unless a deadline is longer.
const LONGEST: Duration = Duration::from_secs(15);

component::config! {
    /// Configuration of a client.
    pub struct Config {
        nodes: Vec<To<Request>> = at("rls", "log-0"),
        log: u32 = index(),
        retry: Retry = part(),
        pause: Duration = millis(200, 10..=10_000, "wait before another node is asked to serve the log"),
        look_every: Duration = millis(1_000, 100..=600_000, "time between two checks that an idle log is still open"),
    }
}

/// A service that receives the replies of logs.
pub trait Owner: Service<Heard: From<component::Reply<Request>>> {}
impl<S: Service<Heard: From<component::Reply<Request>>>> Owner for S {}

/// The log of one actor. At most one request is open at a time.
#[derive(Clone, Debug)]
pub struct Client {
    config: Arc<Config>,
    log: u32,
    /// The id by which the log knows this actor, as its owner and as a producer.
    id: u64,
    node: usize,
    /// How often in a row no node has opened the log in time. Each gets longer than the last one: asking another node stops
    /// what this one has begun.
    failures: u32,
    /// Outlasts a successful open, unlike `failures`: the read or append after it may be what takes too long.
    backoff: Backoff,
    /// When a node last did what it was asked.
    heard: Time,
    state: State,
    /// The id of the open request.
    request: u64,
    /// The last epoch in which this actor had the log.
    last_epoch: Option<u64>,
    /// The last epoch that it knows of.
    known_epoch: u64,
    /// The actor knows that it has all records.
    is_told: bool,
    /// The LSN of the next record that is returned; 0 until the actor has said where to begin.
    next: u64,
    /// The appended records that have not been returned as committed.
    queue: VecDeque<Blob>,
    /// The number of the first record in `queue`.
    number: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// No process serves the log for this actor.
    Opening,
    /// Nobody else can append. The actor has not said where to begin.
    Held { epoch: u64, until: u64 },
    /// The records before `until` are being read.
    Reading { epoch: u64, until: u64 },
    /// All records were returned.
    Ready { epoch: u64 },
    /// A batch is on its way.
    Sending { epoch: u64 },
    /// The log's process is asked whether it still has the log.
    Looking { epoch: u64 },
    /// The client does nothing more.
    Ended,
}

/// An event of the log, for its actor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The log was taken over, and its next record gets this LSN.
    Held {
        /// The LSN.
        next: u64,
    },
    /// The next record of the log.
    Record {
        /// Its LSN.
        lsn: u64,
        /// Its content.
        payload: Blob,
    },
    /// All records that others have appended were returned.
    Ready,
    /// Another process has opened the log. This actor's state may be out of date: start again, or end.
    Replaced,
    /// The records before this LSN are gone. Start from a snapshot that contains them.
    Trimmed(u64),
    /// This record is longer than `record_bytes` of the role `rls`. It was not appended, and never will be.
    TooLong(Blob),
    /// There is no such log. Another start does not help, but another configuration does.
    Refused(Reply),
}

impl Client {
    /// Takes the log over, and returns its records from LSN `from` on: 1, or the one after a snapshot.
    pub fn open<S: Owner>(config: Arc<Config>, from: u64, ctx: &mut Ctx<'_, S>) -> Self {
        assert!(from > 0, "LSNs begin with 1");
        let log = config.log;
        Client { next: from, ..Client::take_over(config, log, ctx) }
    }

    /// Takes a log over. After [`Event::Held`], say where to begin: see [`Client::read_from`].
    pub fn take_over<S: Owner>(config: Arc<Config>, log: u32, ctx: &mut Ctx<'_, S>) -> Self {
        assert!(!config.nodes.is_empty(), "there is a node to ask");
        let id = ctx.random().max(1);
        let node = ctx.random_below(config.nodes.len() as u64) as usize;
        let mut client = Client {
            config,
            log,
            id,
            node,
            failures: 0,
            backoff: Backoff::default(),
            heard: ctx.now(),
            state: State::Opening,
            request: 0,
            last_epoch: None,
            known_epoch: 0,
            is_told: false,
            next: 0,
            queue: VecDeque::new(),
            number: 1,
        };
        client.claim(ctx);
        client
    }

    /// Whether the log is out of reach for longer than it takes to find a process that serves it.
    pub fn is_lost(&self, now: Time) -> bool {
        now.since(self.heard) > 2 * LONGEST.max(self.config.look_every)
    }

    /// Returns the records from LSN `from` on, as those of [`Client::hear`].
    pub fn read_from<S: Owner>(&mut self, from: u64, ctx: &mut Ctx<'_, S>) -> Vec<Event> {
        assert!(self.next == 0 && from > 0, "it says so once, and LSNs begin with 1");
        let mut events = Vec::new();
        self.next = from;
        if let State::Held { epoch, until } = self.state {
            self.state = State::Reading { epoch, until };
            self.read_on(&mut events, ctx);
        }
        events
    }

    /// Says that these holders no longer need the records before LSN `below`. Nobody answers, so repeat it now and then.
    pub fn release<S: Owner>(&self, holders: &[Holder], below: u64, ctx: &mut Ctx<'_, S>) {
        for &holder in holders {
            let action = Action::Release { holder, below, epoch: self.last_epoch };
            let id = ctx.request(self.config.nodes[self.node], Request { log: self.log, action }, self.config.retry);
            ctx.forget::<Request>(id);
        }
    }

    /// Whether the request with this id is this one's.
    pub fn asked(&self, id: u64) -> bool {
        self.request == id
    }

    /// Ends the client. The log stays open until somebody else takes it over.
    pub fn close<S: Owner>(&self, ctx: &mut Ctx<'_, S>) {
        ctx.forget::<Request>(self.request);
    }

    /// Appends a record, which may have `record_bytes` of the role `rls`. It comes back as an [`Event::Record`] when it is
    /// durable.
    pub fn append<S: Owner>(&mut self, payload: impl Into<Blob>, ctx: &mut Ctx<'_, S>) {
        self.queue.push_back(payload.into());
        if let State::Ready { epoch } = self.state {
            self.send(epoch, ctx);
        }
    }

    /// Handles a reply, and returns what the actor must know, in order.
    pub fn hear<S: Owner>(&mut self, answer: component::Reply<Request>, ctx: &mut Ctx<'_, S>) -> Vec<Event> {
        let mut events = Vec::new();
        if !matches!(answer.answer, None | Some(Reply::NotOpen)) {
            self.heard = ctx.now();
        }
        match (answer.question.action, answer.answer, self.state) {
            // The end of a pause.
            (Action::Status, None, State::Opening) => self.claim(ctx),
            (Action::Status, None, State::Sending { epoch }) => {
                events = self.give_back(record_bytes_max(ctx.message_bytes_max()));
                self.send(epoch, ctx);
            }
            (Action::Status, None, State::Ready { epoch }) => {
                self.state = State::Looking { epoch };
                self.ask(Action::Status, ctx);
            }
            (Action::Status, Some(Reply::Status(status)), State::Looking { epoch }) => {
                if status.open && status.epoch == epoch { self.send(epoch, ctx) } else { self.claim(ctx) }
            }
            (Action::Open(_), Some(Reply::Opened { epoch, next: until }), State::Opening) => {
                self.on_opened(epoch, until, &mut events, ctx);
            }
            (Action::Read { .. }, Some(Reply::Rows { from, records }), State::Reading { .. }) if from == self.next => {
                for record in records {
                    // Appended before the log moved to another process.
                    let is_own = (record.producer, record.number) == (self.id, self.number);
                    self.take(record.payload, is_own, &mut events);
                }
                self.read_on(&mut events, ctx);
            }
            (Action::Append { .. }, Some(Reply::Appended { number, lsn }), State::Sending { epoch }) => {
                assert!(lsn + self.number == self.next + number, "nobody else appends");
                while let Some(payload) = self.queue.front().filter(|_| self.number <= number).cloned() {
                    self.take(payload, true, &mut events);
                }
                self.send(epoch, ctx);
            }
            (Action::Open(Claim::New { .. }), Some(Reply::Replaced { epoch }), State::Opening)
                if epoch > self.known_epoch =>
            {
                self.known_epoch = epoch;
                self.claim(ctx);
            }
            (_, Some(Reply::Replaced { .. }), _) => return self.end(Event::Replaced),
            (_, Some(Reply::Trimmed { start }), _) => {
                return self.end(Event::Trimmed(start));
            }
            (_, Some(Reply::TooLong { most }), State::Sending { epoch }) => {
                events = self.give_back(most);
                self.send(epoch, ctx);
            }
            (_, Some(refused @ Reply::NoLog { .. }), _) => {
                return self.end(Event::Refused(refused));
            }
            (_, reply @ (None | Some(Reply::NotOpen)), _) => {
                if reply.is_none() {
                    self.backoff.timed_out(ctx.now());
                }
                self.node = (self.node + 1) % self.config.nodes.len();
                self.failures += 1;
                self.state = State::Opening;
                self.pause(self.config.pause, ctx);
            }
            (action, answer, state) => panic!("{state:?}: asked {action:?}, and got {answer:?}"),
        }
        events
    }

    /// Stops for good, with one last event.
    fn end(&mut self, event: Event) -> Vec<Event> {
        self.state = State::Ended;
        vec![event]
    }

    fn on_opened<S: Owner>(&mut self, epoch: u64, until: u64, events: &mut Vec<Event>, ctx: &mut Ctx<'_, S>) {
        self.last_epoch = Some(epoch);
        self.failures = 0;
        if self.next == 0 {
            self.state = State::Held { epoch, until };
            events.push(Event::Held { next: until });
        } else {
            self.state = State::Reading { epoch, until };
            self.read_on(events, ctx);
        }
    }

    /// Records are too long. None of their batch was appended, and nothing after them ever was, so the others move up.
    fn give_back(&mut self, most: usize) -> Vec<Event> {
        let (rest, long) = self.queue.drain(..).partition(|payload| payload.len() <= most);
        self.queue = rest;
        assert!(!long.is_empty(), "a record is too long");
        long.into_iter().map(Event::TooLong).collect()
    }

    fn take(&mut self, payload: Blob, is_own: bool, events: &mut Vec<Event>) {
        if is_own {
            self.queue.pop_front();
            self.number += 1;
        }
        events.push(Event::Record { lsn: self.next, payload });
        self.next += 1;
    }

    /// Asks for the next records, or says that there are no more.
    fn read_on<S: Owner>(&mut self, events: &mut Vec<Event>, ctx: &mut Ctx<'_, S>) {
        let State::Reading { epoch, until } = self.state else { unreachable!("it reads") };
        if self.next < until {
            return self.ask(Action::Read { from: self.next, limit: until - self.next }, ctx);
        }
        if !std::mem::replace(&mut self.is_told, true) {
            events.push(Event::Ready);
        }
        self.send(epoch, ctx);
    }

    /// Sends what is waiting. If there is nothing, looks after the log from time to time, so that it is open for
    /// the next append.
    fn send<S: Owner>(&mut self, epoch: u64, ctx: &mut Ctx<'_, S>) {
        if self.queue.is_empty() {
            self.state = State::Ready { epoch };
            return self.pause(self.config.look_every, ctx);
        }
        self.state = State::Sending { epoch };
        if self.queue[0].len() > record_bytes_max(ctx.message_bytes_max()) {
            // It may not even reach the log. Only `hear` returns events, so the refusal follows an empty pause.
            ctx.forget::<Request>(self.request);
            return self.pause(Duration::ZERO, ctx);
        }
        let lengths = self.queue.iter().take(limit!(ctx, BATCH_MAX, 2)).map(|payload| payload.len());
        let count = fitting(ctx.message_bytes_max(), lengths);
        let payloads = self.queue.iter().take(count).cloned().collect();
        self.ask(Action::Append { epoch, batch: Batch { producer: self.id, first: self.number, payloads } }, ctx);
    }

    /// Opens the log.
    fn claim<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) {
        self.state = State::Opening;
        let owner = Kind::Service.owner(self.id);
        let again = |epoch| Claim::Again { owner, epoch };
        let new = Claim::New { owner, after: self.known_epoch };
        self.ask(Action::Open(self.last_epoch.map_or(new, again)), ctx);
    }

    fn ask<S: Owner>(&mut self, action: Action, ctx: &mut Ctx<'_, S>) {
        ctx.forget::<Request>(self.request);
        let Retry { deadline, .. } = self.config.retry;
        let longer = |deadline: Duration| deadline.max(LONGEST.min(deadline * (1 << self.failures.min(8))));
        let deadline = deadline.map(|deadline| longer(deadline).max(self.backoff.timeout(deadline, ctx.now())));
        let request = Request { log: self.log, action };
        self.request = ctx.request(self.config.nodes[self.node], request, Retry { deadline, ..self.config.retry });
    }

    /// A request that is not sent, and so ends with the pause.
    fn pause<S: Owner>(&mut self, pause: Duration, ctx: &mut Ctx<'_, S>) {
        self.request = ctx.random();
        let status = Request { log: self.log, action: Action::Status };
        ctx.wait_on(self.request, self.config.nodes[self.node], status, pause);
    }
}
