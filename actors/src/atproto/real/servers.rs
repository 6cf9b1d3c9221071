//! The gateway to all servers of the network in a cluster: it holds a connection to each server that somebody follows.
//!
//! Whoever follows a server asks for its events, some at a time ([`Subscribe`]). Only then are they read from the connection, so a
//! slow reader slows the server down, and nothing piles up here.

use super::admission::{Pools, wall};
use super::batches::Batches;
use super::dial::{Dialer, Reach};
use super::downloads::Downloads;
use super::http::{Http, HttpError};
use super::upstream::{Backoff, DIALS, Server, Upstream, connect};
use atproto::audit::Introduction;
use atproto::identity::syntax::Datetime;
use atproto::message::Subscribe;
use atproto::repair::ChunkRequest;
use atproto::stream::outlet::ARCHIVE;
use atproto::stream::parts;
use atproto::stream::status::StatusRequest;
use component::{ReplyMessage, RequestMessage};
use contract::cell::{self, Blueprint};
use contract::{Actor, Addr, Context, Halt, mark, message};
use host::ProcessHandle;
use host::gateway::Requests;
use hyper::StatusCode;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::Semaphore;
use tokio::sync::mpsc::{Receiver, channel};
use tokio::time::{Instant, sleep_until};

/// Requests that wait. Further ones are dropped, and come again.
const OPEN_MAX: usize = 100_000;
/// Requests for the status of accounts that run at the same time, for each server.
const STATUSES: usize = 4;
/// The longest reply to one.
const STATUS_BYTES: usize = 16 * 1024;

/// Configuration of the gateway.
#[derive(Clone, Debug)]
pub struct Config {
    /// Where connections may lead.
    pub reach: Reach,
    /// Whether it may be a relay, which passes on what others say. Two that follow each other would do that for ever.
    pub may_be_relay: bool,
    /// Delivers the thread's results to the process.
    pub door: ProcessHandle,
}

/// The blueprint of the process.
pub fn blueprint(config: Config) -> Arc<dyn Blueprint> {
    cell::blueprint::<Gateway>(config)
}

/// A result that the thread passes to the process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Done {
    /// A request is answered.
    Answered(Addr<ReplyMessage<Subscribe>>, ReplyMessage<Subscribe>),
    /// There is a connection to a server.
    Connected(String),
    /// There is none any more, or it could not be made.
    Lost(String, String),
    /// No connection can ever be made.
    Failed(String),
}
message!(Done = "atproto.servers/1");

host::gateway! {
    thread servers: RequestMessage<Subscribe>, room OPEN_MAX, runs serve {
        /// A request.
        Asked(RequestMessage<Subscribe>),
    }
    reports {
        /// From its own thread.
        Done(Done) => on_done,
    }
}

/// Passes on what the thread has done.
pub(crate) fn on_done<A: Actor>(_: &mut A, done: Done, ctx: &mut Context<'_, A>) -> Result<(), Halt> {
    match done {
        Done::Answered(reply_to, answered) => ctx.send(reply_to, answered),
        Done::Connected(server) => ctx.mark(mark!("servers.connected", server = server)),
        Done::Lost(server, why) => ctx.mark(mark!("servers.lost", server = server, why = why)),
        Done::Failed(why) => return Err(Halt::new(why)),
    }
    Ok(())
}

async fn serve(config: Config, requests: Requests<RequestMessage<Subscribe>>) {
    match Dialer::new(config.reach) {
        Ok(dialer) => follow(config, dialer, None, requests).await,
        Err(why) => _ = config.door.put(Done::Failed(why)),
    }
}

/// Serves each request from the server that it names, or all from `only`.
pub(crate) async fn follow(
    Config { may_be_relay, door: mailbox, .. }: Config,
    dialer: Dialer,
    only: Option<String>,
    mut requests: Requests<RequestMessage<Subscribe>>,
) {
    let dials = Arc::new(Semaphore::new(DIALS));
    // Two readers, such as a relay and the mesh, each have a connection of their own.
    let mut readers = BTreeMap::new();
    let http = Http::new(dialer.clone());
    let pools = Pools::default();
    let mut downloads = Downloads::default();
    let mut introduction = only.as_deref().map(Introduction::of);
    while let Some(mut asked) = requests.recv().await {
        if let Some(answer) = introduction.as_mut().and_then(|it| it.reply(&asked.question)) {
            mailbox.put(Done::Answered(asked.reply_to, ReplyMessage { id: asked.id, answer }));
            continue;
        }
        let is_archive = asked.question.server == ARCHIVE;
        if let Some(only) = &only {
            asked.question.server.clone_from(only);
        }
        if ChunkRequest::of(&asked.question).is_some() {
            downloads.serve(asked, &http, &mailbox);
            continue;
        }
        if let Some(request) = StatusRequest::of(&asked.question) {
            let Some(place) = pools.enter(request.server, STATUSES, asked.id) else { continue };
            let http = http.clone();
            let mailbox = mailbox.clone();
            tokio::spawn(async move {
                if let Some(done) = status(&http, &asked).await {
                    mailbox.put(done);
                }
                drop(place);
            });
            continue;
        }
        let place = readers.len();
        let reader = readers.entry((asked.question.server.clone(), asked.reply_to.process())).or_insert_with(|| {
            let (sender, requests) = channel(4);
            let mailbox = mailbox.clone();
            let dialer = dialer.clone();
            let dials = Arc::clone(&dials);
            tokio::spawn(
                Reader {
                    mailbox,
                    may_be_relay,
                    is_archive,
                    dialer,
                    dials,
                    upstream: None,
                    backoff: Backoff::new(place),
                }
                .stay_connected(requests),
            );
            sender
        });
        drop(reader.try_send(asked));
    }
}

/// Asks a server whether an account is active. After a failure there is no reply, so the request is repeated.
async fn status(http: &Http, asked: &RequestMessage<Subscribe>) -> Option<Done> {
    let request = StatusRequest::of(&asked.question)?;
    let refusals = [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN, StatusCode::NOT_IMPLEMENTED];
    let lost = |why| Some(Done::Lost(request.server.to_owned(), why));
    let is_active = match http.get(&request.url(), STATUS_BYTES).await {
        Ok(Some(body)) => match serde_json::from_slice::<serde_json::Value>(&body) {
            Ok(json) => json["active"] == true,
            Err(_) => return lost("its reply to getRepoStatus is not JSON".to_owned()),
        },
        Ok(None) => false,
        Err(HttpError::Status { status, .. }) if refusals.contains(&status) => false,
        Err(error) => return lost(error.to_string()),
    };
    let time = Datetime::new(wall()).map_or_default(|now| now.to_string());
    Some(Done::Answered(asked.reply_to, ReplyMessage { id: asked.id, answer: request.reply(is_active, &time) }))
}

/// The connection of one process to one server.
struct Reader {
    mailbox: ProcessHandle,
    may_be_relay: bool,
    /// An archive must learn which other relay this is, and of each new connection.
    is_archive: bool,
    dialer: Dialer,
    dials: Arc<Semaphore>,
    upstream: Option<Batches>,
    backoff: Backoff,
}

impl Reader {
    async fn stay_connected(mut self, mut requests: Receiver<RequestMessage<Subscribe>>) {
        let mut next_dial = Instant::now();
        let mut has_resumed = false;
        while let Some(mut asked) = requests.recv().await {
            let cursor = |asked: &RequestMessage<Subscribe>| asked.question.cursor.unwrap_or(0);
            while !self.upstream.as_ref().is_some_and(|upstream| upstream.is_at(cursor(&asked))) {
                self.upstream = None;
                sleep_until(next_dial).await;
                let after = parts::plain(cursor(&asked));
                let server = Server { address: asked.question.server.clone(), cursor: Some(after) };
                self.upstream = self.dial(server).await.map(|upstream| Batches::new(upstream, after));
                has_resumed = after > 0 && (!self.may_be_relay || self.is_archive);
                // It has asked again meanwhile, perhaps with another cursor.
                while let Ok(later) = requests.try_recv() {
                    asked = later;
                }
                if self.upstream.is_none() {
                    break;
                }
            }
            let Some(upstream) = &mut self.upstream else {
                next_dial = Instant::now() + self.backoff.next(false);
                continue;
            };
            if let Some(mut batch) = upstream.next(cursor(&asked)).await {
                if self.is_archive {
                    batch.messages.insert(0, parts::source(&asked.question.server));
                }
                if std::mem::take(&mut has_resumed) {
                    batch.messages.insert(0, parts::reconnected());
                }
                if self.is_archive {
                    batch.messages.insert(0, parts::unverified());
                }
                self.mailbox.put(Done::Answered(asked.reply_to, ReplyMessage { id: asked.id, answer: batch }));
            }
            if let Some(why) = upstream.end() {
                self.mailbox.put(Done::Lost(asked.question.server, why));
                self.upstream = None;
                next_dial = Instant::now() + self.backoff.next(true);
            }
        }
    }

    async fn dial(&self, server: Server) -> Option<Upstream> {
        let why = match connect(&server, &self.dialer, &self.dials).await {
            Ok(upstream) if upstream.is_relay && !self.may_be_relay => "it is a relay".to_owned(),
            Ok(upstream) => {
                self.mailbox.put(Done::Connected(server.address));
                return Some(upstream);
            }
            Err(error) => error.to_string(),
        };
        self.mailbox.put(Done::Lost(server.address, why));
        None
    }
}
