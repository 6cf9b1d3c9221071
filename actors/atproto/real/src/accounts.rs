//! The process that stands for the directory of accounts in a cluster: it asks the public one.
//!
//! What cannot be answered stays without an answer, and whoever has asked repeats it.

use crate::admission::Pools;
use crate::dial::{Dialer, Reach};
use crate::directory::Directory;
use crate::http::is_status;
use atproto::message::{Export, Exported, Operations, Resolve};
use atproto::stream::parts::fitting;
use component::{Answered, Asked, Question};
use contract::cell::{self, Blueprint};
use contract::{Actor, Addr, Blob, Context, Duration, Halt, ProcessId, Time, inbox, mark, message};
use host::{Door, work_beside};
use hyper::StatusCode;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::sync::Arc;
use tokio::sync::Semaphore;
use tokio::sync::mpsc::{Receiver, Sender};

/// Questions that wait. Further ones are dropped, and come again.
const OPEN_MAX: usize = 10_000;
/// Requests of one kind that run at the same time.
const AT_ONCE: usize = 64;
/// The same for the sites of `did:web` accounts. Dead ones keep their places until they time out.
const SITES_AT_ONCE: usize = 256;
/// The shortest time between two failures in the log.
const LOG_EVERY: Duration = Duration::from_secs(1);

/// Its configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// The address of the directory, as `https://plc.directory`.
    pub address: String,
    /// Where connections may lead.
    pub reach: Reach,
    /// The way back into the process.
    pub door: Door,
}

/// The blueprint of the process.
pub fn blueprint(config: Config) -> Arc<dyn Blueprint> {
    cell::blueprint::<Gateway>(config)
}

/// What the thread passes to the process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Done {
    /// An account was looked up.
    Resolved(Addr<Answered<Resolve>>, Answered<Resolve>),
    /// An account's operations.
    Operations(Addr<Answered<Operations>>, Answered<Operations>),
    /// A page of all operations.
    Exported(Addr<Answered<Export>>, Answered<Export>),
    /// The directory could not be asked.
    Failed(String),
    /// It can never be asked.
    Wrong(String),
}
message!(Done = "atproto.accounts/1");

inbox! {
    /// All messages to the process.
    pub enum Inbox {
        /// Who is this account?
        Resolve(Asked<Resolve>),
        /// What was it before?
        Operations(Asked<Operations>),
        /// What has happened to all accounts?
        Export(Asked<Export>),
        /// From its own thread.
        Done(Done),
    }
}

/// A question for the thread.
#[derive(Clone, Debug)]
pub enum Waiting {
    /// See [`Inbox`].
    Resolve(Asked<Resolve>),
    /// See [`Inbox`].
    Operations(Asked<Operations>),
    /// See [`Inbox`].
    Export(Asked<Export>),
}

/// The process.
#[derive(Clone, Debug)]
pub struct Gateway {
    questions: Sender<Waiting>,
    quiet_until: Time,
}

impl Actor for Gateway {
    type Config = Config;
    type Inbox = Inbox;
    type Timer = ();

    fn boot(config: &Config, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let (config, bytes_max) = (config.clone(), ctx.message_bytes_max());
        let questions = work_beside("accounts", OPEN_MAX, move |questions| serve(config, bytes_max, questions))?;
        Ok(Gateway { questions, quiet_until: Time::ZERO })
    }

    fn on_message(&mut self, from: ProcessId, message: Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        match message {
            Inbox::Resolve(asked) => drop(self.questions.try_send(Waiting::Resolve(asked))),
            Inbox::Operations(asked) => drop(self.questions.try_send(Waiting::Operations(asked))),
            Inbox::Export(asked) => drop(self.questions.try_send(Waiting::Export(asked))),
            // Any process could send such a message.
            Inbox::Done(_) if from != ctx.me() => {}
            Inbox::Done(Done::Resolved(reply_to, answered)) => ctx.send(reply_to, answered),
            Inbox::Done(Done::Operations(reply_to, answered)) => ctx.send(reply_to, answered),
            Inbox::Done(Done::Exported(reply_to, answered)) => ctx.send(reply_to, answered),
            Inbox::Done(Done::Failed(_)) if ctx.now() < self.quiet_until => {}
            Inbox::Done(Done::Failed(why)) => {
                self.quiet_until = ctx.now() + LOG_EVERY;
                ctx.mark(mark!("accounts.failed", why = why));
            }
            Inbox::Done(Done::Wrong(why)) => return Err(Halt::new(why)),
        }
        Ok(())
    }

    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        unreachable!("it sets no timer")
    }
}

async fn serve(Config { address, reach, door }: Config, bytes_max: usize, mut questions: Receiver<Waiting>) {
    let directory = match Dialer::new(reach).and_then(|dialer| Directory::new(&address, dialer)) {
        Ok(directory) => directory,
        Err(why) => {
            door.put(Done::Wrong(why));
            return;
        }
    };
    let pools = Pools::default();
    let [sites, lookups, histories, pages] =
        [SITES_AT_ONCE, AT_ONCE, AT_ONCE, AT_ONCE].map(|it| Arc::new(Semaphore::new(it)));
    while let Some(waiting) = questions.recv().await {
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
        let (directory, door, turns) = (directory.clone(), door.clone(), Arc::clone(turns));
        tokio::spawn(async move {
            let _turn = turns.acquire().await;
            door.put(answer(&directory, waiting, bytes_max).await.unwrap_or_else(Done::Failed));
            drop(place);
        });
    }
}

async fn answer(directory: &Directory, waiting: Waiting, bytes_max: usize) -> Result<Done, String> {
    fn answered<Q: Question>(id: u64, answer: Q::Answer) -> Answered<Q> {
        Answered { id, answer }
    }
    Ok(match waiting {
        Waiting::Resolve(Asked { id, reply_to, question }) => {
            let document = directory.document(&question.did).await?;
            Done::Resolved(reply_to, answered(id, document.map(|json| Blob::from(json.to_vec()))))
        }
        // Other accounts have no history.
        Waiting::Operations(Asked { id, reply_to, question }) => {
            let path = question.did.starts_with("did:plc:").then(|| format!("/{}/log", question.did));
            let json = if let Some(path) = path { directory.at(&path).await? } else { None };
            let operations: Vec<&RawValue> = match &json {
                Some(json) => serde_json::from_slice(json).map_err(|error| error.to_string())?,
                None => Vec::new(),
            };
            let operations = operations.iter().map(|operation| Blob::from(operation.get().as_bytes().to_vec()));
            Done::Operations(reply_to, answered(id, question.reply(operations.collect(), bytes_max)))
        }
        Waiting::Export(Asked { id, reply_to, question: Export { after, count } }) => {
            let answer = match directory.at(&format!("/export?after={after}&count={count}")).await {
                Ok(lines) => {
                    let lines = lines.unwrap_or_default();
                    let lines = lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
                    // No valid line is cut. The crawler reports the others, and skips them.
                    let lines = lines.map(|line| Blob::from(&line[..line.len().min(bytes_max / 2)]));
                    Exported::Lines(fitting(lines, bytes_max))
                }
                Err(why) if is_status(&why, StatusCode::TOO_MANY_REQUESTS) => Exported::TooMany,
                Err(why) => return Err(why),
            };
            Done::Exported(reply_to, answered(id, answer))
        }
    })
}
