//! One request: repeated, moved from node to node, and given up at its deadline.
//!
//! ```text
//!           +--- an answer ----------------------------------------> next() returns it
//!           |
//!   asked --+--- the connection fails --> the next node, at once --> asked
//!           |                             after a round of all nodes, a pause
//!           +--- a refusal -------------> the same, until all nodes have refused
//!           +--- silence ---------------> the next node -----------> asked
//! ```

use crate::error::{AskError, Tried};
use crate::link::{self, Link, Stage};
use crate::open::{Heard, Key, Outcome};
use crate::{SILENCE, Shared, reply_to};
use component::{Question, RequestMessage};
use contract::calls::Retry;
use contract::message::Description;
use contract::{Duration, Message, codec};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::OwnedSemaphorePermit;
use tokio::sync::mpsc::Receiver;
use tokio::time::{Instant, sleep_until, timeout_at};

/// So many pauses are short before they are doubled.
const PAUSES: u32 = 4;

/// A request that waits for replies. Dropping it stops the waiting.
///
/// Most callers want [`Client::ask`](crate::Client::ask), which takes the first reply. This is for requests that a
/// node may turn away, for example because another one leads: look at each reply, and call [`Asking::elsewhere`].
#[derive(Debug)]
pub struct Asking<Q: Question> {
    client: Arc<Shared>,
    id: u64,
    key: Key,
    question: Q,
    retry: Retry,
    extra_wait: Duration,
    began: Instant,
    expires: Option<Instant>,
    answers: Receiver<Heard>,
    /// The node that is asked now. An earlier one may still answer.
    node: usize,
    /// Who sent the last reply.
    from: usize,
    /// The connections over which it was asked, by node, so that late replies can arrive.
    links: BTreeMap<usize, Arc<Link>>,
    state: State,
    /// When to ask the next node.
    next: Instant,
    attempts: u32,
    /// How many attempts were refused, and by which nodes. Any other attempt may have been acted on.
    refusals: (u32, BTreeSet<usize>),
    pauses: u32,
    /// Nodes that were asked at once since the last pause.
    hops: usize,
    /// The last node that was silent, and until when it is left alone. Others may still name it, although it is stopped or
    /// this client cannot reach it.
    silent: Option<(usize, Instant)>,
    tried: BTreeMap<usize, &'static str>,
    _place: Option<OwnedSemaphorePermit>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The node is to be asked as soon as there is a connection.
    Unsent,
    /// It was asked.
    Sent,
    /// Nobody is asked until `next`.
    Paused,
}

impl<Q: Question> Asking<Q> {
    pub(crate) async fn begin(client: Arc<Shared>, id: u64, question: Q, retry: Retry) -> Result<Self, AskError> {
        let node = client.first();
        let began = Instant::now();
        let expires = retry.deadline.and_then(|deadline| began.checked_add(deadline));
        let (key, answers) = client.open.add::<Q>(id);
        let mut asking = Asking {
            extra_wait: Duration::ZERO,
            answers,
            from: node,
            links: BTreeMap::new(),
            state: State::Paused,
            next: began,
            attempts: 0,
            refusals: (0, BTreeSet::new()),
            pauses: 0,
            hops: 0,
            silent: None,
            tried: BTreeMap::new(),
            _place: None,
            client,
            id,
            key,
            question,
            retry,
            began,
            expires,
            node,
        };
        let place = Arc::clone(&asking.client.places).acquire_owned();
        let place = match expires {
            Some(expires) => timeout_at(expires, place).await.ok().and_then(Result::ok),
            None => place.await.ok(),
        };
        if place.is_none() || asking.client.cluster.nodes().is_empty() {
            return Err(asking.over());
        }
        asking._place = place;
        asking.turn_to(node);
        Ok(asking)
    }

    /// Waits `extra_wait` longer before a silent node is given up: for requests that a node answers only when there is
    /// news. A dead node is noticed earlier, by its missing heartbeats.
    #[must_use]
    pub fn patient(mut self, extra_wait: Duration) -> Self {
        self.extra_wait = extra_wait;
        self.next += extra_wait;
        self
    }

    /// How often the request was sent.
    pub fn attempts(&self) -> u32 {
        self.attempts
    }

    /// The next reply. The request goes on being repeated as long as this is called. Cancel safe.
    ///
    /// # Errors
    /// See [`AskError`].
    pub async fn next(&mut self) -> Result<Q::Answer, AskError> {
        loop {
            let mut stages = self.links.get(&self.node).map(|link| link.stages());
            match (self.state, stages.as_mut().map(link::look)) {
                (State::Unsent, Some(Stage::Open(outbox))) => self.send(&outbox)?,
                (State::Unsent | State::Sent, Some(Stage::Ended(why))) => {
                    self.failed(why);
                    continue;
                }
                _ => {}
            }
            let changed = async {
                match &mut stages {
                    // An error means that the connection has ended, too.
                    Some(stages) => _ = stages.changed().await,
                    None => std::future::pending().await,
                }
            };
            let wake = self.expires.map_or(self.next, |expires| expires.min(self.next));
            tokio::select! {
                biased;
                heard = self.answers.recv() => {
                    let Some(heard) = heard else { unreachable!("an open question is registered") };
                    if let Some(answer) = self.hear(heard)? {
                        return Ok(answer);
                    }
                }
                () = changed, if self.state != State::Paused => {}
                () = sleep_until(wake) => {
                    if self.expires.is_some_and(|expires| expires <= Instant::now()) {
                        return Err(self.over());
                    }
                    self.move_on();
                }
            }
        }
    }

    /// The last reply said that its node cannot serve the request. Asks the node `named` at once if that may help,
    /// otherwise the next one after a pause. A reply of the first node is still taken if it comes.
    pub fn elsewhere(&mut self, named: Option<&str>) {
        if self.from != self.node {
            // Another node has the request by now.
            self.client.prefer(self.node);
            return;
        }
        self.tried.insert(self.node, "it cannot handle this request now");
        let nodes = self.client.cluster.nodes();
        let named = named.and_then(|named| nodes.iter().position(|node| node.name == named));
        // Nodes that name one another could send the request in circles.
        let worth = |node: &usize| *node != self.node && !self.is_silent(*node) && self.hops < nodes.len();
        if let Some(node) = named.filter(worth) {
            self.hops += 1;
            self.client.prefer(node);
            self.turn_to(node);
        } else {
            self.client.avoid(self.node);
            self.pause();
        }
    }

    /// Returns the answer, if that is what a node has sent.
    fn hear(&mut self, Heard { node, outcome }: Heard) -> Result<Option<Q::Answer>, AskError> {
        match outcome {
            Outcome::Answer(answer) => {
                self.from = node;
                self.client.prefer(node);
                Ok(answer.downcast().ok().map(|answer| *answer))
            }
            Outcome::Unreadable(refused) => {
                // During a rolling upgrade, the next node may run the caller's build.
                self.client.avoid(node);
                Err(AskError::Unreadable(refused.to_string()))
            }
            Outcome::Refused(why) => {
                let (count, refusers) = &mut self.refusals;
                *count = count.saturating_add(1);
                refusers.insert(node);
                let nodes = self.client.cluster.nodes();
                if refusers.len() == nodes.len() && *count >= self.attempts {
                    return Err(AskError::Refused(format!("{}: {why}", nodes[node].name)));
                }
                self.tried.insert(node, "it refused the request, and its log says why");
                if node == self.node && self.state == State::Sent {
                    self.try_next();
                }
                Ok(None)
            }
        }
    }

    /// Asks `node` from now on.
    fn turn_to(&mut self, node: usize) {
        (self.node, self.state) = (node, State::Unsent);
        self.note_late_failure(node);
        self.links.insert(node, self.client.link(node));
        let wait = self.retry.wait(self.attempts + 1, self.client.random());
        self.next = Instant::now() + wait + self.extra_wait;
    }

    /// A slow lookup or handshake can fail after the request has moved on to another node.
    fn note_late_failure(&mut self, node: usize) {
        if let Some(Stage::Ended(why)) = self.links.get(&node).map(|link| link::look(&mut link.stages()))
            && self.attempts == 0
        {
            self.tried.insert(node, why);
        }
    }

    /// Asks nobody for a while. Pauses grow slowly: most often the nodes will have a leader in a moment.
    fn pause(&mut self) {
        self.state = State::Paused;
        self.next = Instant::now() + self.retry.wait(1 + self.pauses / PAUSES, self.client.random());
        self.pauses = self.pauses.saturating_add(1);
    }

    fn send(&mut self, outbox: &net::Outbox) -> Result<(), AskError> {
        let asked = RequestMessage { id: self.id, reply_to: reply_to(outbox.id()), question: self.question.clone() };
        let body = codec::encode(&asked).map_err(|error| AskError::Unsendable(error.to_string()))?;
        outbox.announce(Description::of::<RequestMessage<Q>>());
        outbox
            .send(RequestMessage::<Q>::PROTOCOL, body, self.client.cluster.trace())
            .map_err(|error| AskError::Unsendable(error.0))?;
        self.attempts = self.attempts.saturating_add(1);
        self.state = State::Sent;
        Ok(())
    }

    /// The connection to the node has failed.
    fn failed(&mut self, why: &'static str) {
        self.tried.insert(self.node, why);
        self.links.remove(&self.node);
        self.try_next();
    }

    /// Asks the next node at once, or pauses after a round of all nodes.
    fn try_next(&mut self) {
        self.client.avoid(self.node);
        self.hops += 1;
        if self.hops < self.client.cluster.nodes().len() {
            self.turn_to(self.client.first());
        } else {
            self.pause();
        }
    }

    /// The wait for a reply, or a pause, is over.
    fn move_on(&mut self) {
        if let Some(why) = self.silence() {
            // A connection that is still being made says less than the failure of the one before.
            if self.state == State::Sent || !self.tried.contains_key(&self.node) {
                self.tried.insert(self.node, why);
            }
            self.silent = Some((self.node, Instant::now() + SILENCE));
            self.client.avoid(self.node);
        } else if self.is_silent(self.client.first()) {
            self.client.avoid(self.client.first());
        }
        self.hops = 0;
        self.turn_to(self.client.first());
    }

    /// Why the node that is asked now has given no reply; `None` if nobody is asked.
    fn silence(&self) -> Option<&'static str> {
        match self.state {
            State::Sent => Some("it did not reply"),
            State::Unsent => Some("connecting to it timed out"),
            State::Paused => None,
        }
    }

    fn is_silent(&self, node: usize) -> bool {
        self.silent.is_some_and(|(silent, until)| silent == node && Instant::now() < until)
    }

    /// The deadline has passed.
    fn over(&mut self) -> AskError {
        if let Some(why) = self.silence() {
            self.tried.entry(self.node).or_insert(why);
            // Otherwise requests with short deadlines would all go to a node that is down.
            self.client.avoid(self.node);
        }
        let nodes = self.client.cluster.nodes();
        let tried = self.tried.iter().map(|(&node, &why)| (nodes[node].name.clone(), nodes[node].address, why));
        let tried = Tried { question: Q::ASKED, during: self.began.elapsed(), nodes: tried.collect() };
        if self.attempts <= self.refusals.0 { AskError::Unreached(tried) } else { AskError::Unanswered(tried) }
    }
}

impl<Q: Question> Drop for Asking<Q> {
    fn drop(&mut self) {
        self.client.open.remove(self.key);
    }
}
