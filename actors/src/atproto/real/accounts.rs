//! The gateway to the directory of accounts in a cluster: it asks the public one.
//!
//! A request that fails gets no reply, so its sender repeats it.

use super::admission::Pools;
use super::dial::Reach;
use super::directory::Directory;
use super::http::HttpError;
use super::service::{Service, probe};
use anyhow::{Error, ensure};
use atproto::message::{Export, Exported, Operations, Resolve};
use atproto::stream::parts::fitting;
use component::{ReplyMessage, RequestMessage};
use contract::cell::{self, Blueprint};
use contract::{Addr, Blob, Context, Duration, Halt, Time, mark, message};
use host::ProcessHandle;
use host::gateway::Requests;
use hyper::StatusCode;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Requests that wait. Further ones are dropped, and come again.
const OPEN_MAX: usize = 10_000;
/// Requests of one kind that run at the same time.
const AT_ONCE: usize = 64;
/// The same for the sites of `did:web` accounts. Dead ones keep their places until they time out.
const SITES_AT_ONCE: usize = 256;
/// The shortest time between two failures in the log.
const LOG_EVERY: Duration = Duration::from_secs(1);

/// Configuration of the gateway.
#[derive(Clone, Debug)]
pub struct Config {
    /// The address of the directory, as `https://plc.directory`, perhaps with options for TLS.
    pub address: String,
    /// Where connections may lead.
    pub reach: Reach,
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
    /// An account was looked up.
    Resolved(Addr<ReplyMessage<Resolve>>, ReplyMessage<Resolve>),
    /// An account's operations.
    Operations(Addr<ReplyMessage<Operations>>, ReplyMessage<Operations>),
    /// A page of all operations.
    Exported(Addr<ReplyMessage<Export>>, ReplyMessage<Export>),
    /// The directory could not be asked.
    Failed(String),
    /// The configuration is unusable, so the process halts.
    Wrong(String),
}
message!(Done = "atproto.accounts/1");

/// A request for the thread.
#[derive(Clone, Debug)]
pub enum Waiting {
    /// See [`Inbox`].
    Resolve(RequestMessage<Resolve>),
    /// See [`Inbox`].
    Operations(RequestMessage<Operations>),
    /// See [`Inbox`].
    Export(RequestMessage<Export>),
}

host::gateway! {
    thread accounts: Waiting, room OPEN_MAX, runs serve {
        /// Looks up an account's document.
        Resolve(RequestMessage<Resolve>) => Waiting::Resolve,
        /// Fetches an account's history.
        Operations(RequestMessage<Operations>) => Waiting::Operations,
        /// Fetches a page of the export.
        Export(RequestMessage<Export>) => Waiting::Export,
    }
    reports {
        /// From its own thread.
        Done(Done) => on_done,
    }
    state quiet_until: Time = Time::ZERO;
}

/// Passes on what the thread has done.
fn on_done(gateway: &mut Gateway, done: Done, ctx: &mut Context<'_, Gateway>) -> Result<(), Halt> {
    match done {
        Done::Resolved(reply_to, answered) => ctx.send(reply_to, answered),
        Done::Operations(reply_to, answered) => ctx.send(reply_to, answered),
        Done::Exported(reply_to, answered) => ctx.send(reply_to, answered),
        Done::Failed(_) if ctx.now() < gateway.quiet_until => {}
        Done::Failed(why) => {
            gateway.quiet_until = ctx.now() + LOG_EVERY;
            ctx.mark(mark!("accounts.failed", why = why));
        }
        Done::Wrong(why) => return Err(Halt::new(why)),
    }
    Ok(())
}

async fn serve(Config { address, reach, door: mailbox }: Config, mut requests: Requests<Waiting>) {
    let directory = match Service::open(&address, reach) {
        Ok(client) => client.http,
        Err(why) => {
            mailbox.put(Done::Wrong(format!("{why:#}")));
            return;
        }
    };
    tokio::spawn(probe(directory.clone(), "/_health", mailbox.health().clone()));
    let pools = Pools::default();
    let bytes_max = requests.message_bytes_max;
    let [sites, lookups, histories, pages] =
        [SITES_AT_ONCE, AT_ONCE, AT_ONCE, AT_ONCE].map(|it| Arc::new(Semaphore::new(it)));
    while let Some(waiting) = requests.recv().await {
        let (place, turns) = match &waiting {
            Waiting::Resolve(asked) if asked.question.did.starts_with("did:web:") => {
                (pools.enter("sites", OPEN_MAX, asked.id), &sites)
            }
            Waiting::Resolve(asked) => (pools.enter("lookups", OPEN_MAX, asked.id), &lookups),
            // These are repeated under new ids, so a queue would fill with requests that nobody waits for.
            Waiting::Operations(asked) => (pools.enter("histories", AT_ONCE, asked.id), &histories),
            Waiting::Export(asked) => (pools.enter("pages", AT_ONCE, asked.id), &pages),
        };
        let Some(place) = place else { continue };
        let directory = directory.clone();
        let mailbox = mailbox.clone();
        let turns = Arc::clone(turns);
        tokio::spawn(async move {
            let _turn = turns.acquire().await;
            let done = answer(&directory, waiting, bytes_max).await;
            mailbox.put(done.unwrap_or_else(|error| Done::Failed(format!("{error:#}"))));
            drop(place);
        });
    }
}

async fn answer(directory: &Directory, waiting: Waiting, bytes_max: usize) -> anyhow::Result<Done> {
    Ok(match waiting {
        Waiting::Resolve(RequestMessage { id, reply_to, question }) => {
            let document = directory.document(&question.did).await.map_err(Error::msg)?;
            // A relay of an earlier release would take it for proof that there is no such account.
            ensure!(
                document.as_ref().is_none_or(|reply| question.is_answered_by(reply)),
                "{}: the reply is not its DID document; check the directory's address and proxy",
                question.did
            );
            Done::Resolved(reply_to, ReplyMessage { id, answer: document.map(|json| Blob::from(json.to_vec())) })
        }
        // Other accounts have no history.
        Waiting::Operations(RequestMessage { id, reply_to, question }) => {
            let path = question.did.starts_with("did:plc:").then(|| format!("/{}/log", question.did));
            let json = if let Some(path) = path { directory.get(&path).await? } else { None };
            let operations: Vec<&RawValue> = match &json {
                Some(json) => serde_json::from_slice(json)?,
                None => Vec::new(),
            };
            let operations = operations.iter().map(|operation| Blob::from(operation.get().as_bytes().to_vec()));
            Done::Operations(reply_to, ReplyMessage { id, answer: question.reply(operations.collect(), bytes_max) })
        }
        Waiting::Export(RequestMessage { id, reply_to, question: Export { after, count } }) => {
            let answer = match directory.get(&format!("/export?after={after}&count={count}")).await {
                Ok(lines) => {
                    let lines = lines.unwrap_or_default();
                    let lines = lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
                    // No valid line is cut. The crawler reports the others, and skips them.
                    let lines = lines.map(|line| Blob::from(&line[..line.len().min(bytes_max / 2)]));
                    Exported::Lines(fitting(lines, bytes_max))
                }
                Err(HttpError::Status { status: StatusCode::TOO_MANY_REQUESTS, .. }) => Exported::TooMany,
                Err(error) => return Err(error.into()),
            };
            Done::Exported(reply_to, ReplyMessage { id, answer })
        }
    })
}
