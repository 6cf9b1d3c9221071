//! The process that stands for a relay which somebody else runs: the audit finds out what that one leaves out.
//!
//! The relay's stream says what it passes on, and its answers about a server and an account say why something is missing. When the relay
//! has dealt with an event, that event is on its stream before anything that comes from then on. So each answer is followed by a look at
//! what comes next.

use crate::admission::Pools;
use crate::dial::{Dialer, Reach};
use crate::directory::Directory;
use crate::servers;
use crate::upstream::{Server, connect};
use atproto::message::{Ask, Host, Hosts, Standing, Subscribe};
use atproto::stream::parts::fitting;
use atproto::wire::Frame;
use component::{Answered, Asked};
use contract::cell::{self, Blueprint};
use contract::{Actor, Addr, Context, Halt, ProcessId, inbox, mark, message};
use host::{Door, work_beside};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::sync::mpsc::{Receiver, Sender};
use tokio::time::timeout;

/// Questions that wait. Further ones are dropped, and come again.
const OPEN_MAX: usize = 256;
/// How long to wait for the relay's next event.
const PATIENCE: Duration = Duration::from_secs(30);
/// What is said of accounts that the relay does not know. Nobody can tell why.
const UNKNOWN: &str = "unknown";

/// Its configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// The address of the relay, as `https://bsky.network`.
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
    /// How the relay stands to an account.
    Answered(Addr<Answered<Ask>>, Answered<Ask>),
    /// The servers that it follows.
    Hosts(Addr<Answered<Hosts>>, Answered<Hosts>),
    /// It has not said.
    Failed(String),
}
message!(Done = "atproto.relays/1");

inbox! {
    /// All messages to the process.
    pub enum Inbox {
        /// What does it pass on?
        Subscribe(Asked<Subscribe>),
        /// Why does it not pass something on?
        Ask(Asked<Ask>),
        /// Which servers does it follow?
        Hosts(Asked<Hosts>),
        /// From the thread that reads the stream.
        Stream(servers::Done),
        /// From the thread that asks the relay.
        Done(Done),
    }
}

/// A question about the relay.
#[derive(Clone, Debug)]
pub enum Question {
    /// See [`Inbox`].
    Ask(Asked<Ask>),
    /// See [`Inbox`].
    Hosts(Asked<Hosts>),
}

/// The process.
#[derive(Clone, Debug)]
pub struct Gateway {
    address: String,
    stream: Sender<Asked<Subscribe>>,
    questions: Sender<Question>,
}

impl Actor for Gateway {
    type Config = Config;
    type Inbox = Inbox;
    type Timer = ();

    fn boot(config: &Config, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        // The role's readiness is about a relay of our own.
        ctx.mark(contract::mark!("intake.following"));
        let stream = servers::Config { reach: config.reach, may_be_relay: true, door: config.door.clone() };
        let (config, address) = (config.clone(), config.address.clone());
        Ok(Gateway {
            address,
            stream: work_beside("stream", OPEN_MAX, |questions| servers::serve(stream, questions))?,
            questions: work_beside("questions", OPEN_MAX, |questions| serve(config, questions))?,
        })
    }

    fn on_message(&mut self, from: ProcessId, message: Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        match message {
            Inbox::Subscribe(mut asked) => {
                asked.question.server.clone_from(&self.address);
                drop(self.stream.try_send(asked));
            }
            Inbox::Ask(asked) => drop(self.questions.try_send(Question::Ask(asked))),
            Inbox::Hosts(asked) => drop(self.questions.try_send(Question::Hosts(asked))),
            // Any process could send such a message.
            Inbox::Stream(_) | Inbox::Done(_) if from != ctx.me() => {}
            Inbox::Stream(done) => servers::tell(done, ctx)?,
            Inbox::Done(Done::Answered(reply_to, answered)) => ctx.send(reply_to, answered),
            Inbox::Done(Done::Hosts(reply_to, Answered { id, answer })) => {
                ctx.send(reply_to, Answered { id, answer: fitting(answer, ctx.message_bytes_max()) });
            }
            Inbox::Done(Done::Failed(why)) => ctx.mark(mark!("relays.failed", why = why)),
        }
        Ok(())
    }

    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        unreachable!("it sets no timer")
    }
}

async fn serve(Config { address, reach, door }: Config, mut questions: Receiver<Question>) {
    let made = Dialer::new(reach).and_then(|dialer| Ok((Directory::new(&address, dialer.clone())?, dialer)));
    // Without one, the other thread says why.
    let Ok((relay, dialer)) = made else { return };
    let pools = Pools::default();
    while let Some(question) = questions.recv().await {
        let (Question::Ask(Asked { id, .. }) | Question::Hosts(Asked { id, .. })) = &question;
        let Some(place) = pools.enter("relay", OPEN_MAX, *id) else { continue };
        let (relay, dialer, door, address) = (relay.clone(), dialer.clone(), door.clone(), address.clone());
        tokio::spawn(async move {
            let done = match question {
                Question::Ask(Asked { id, reply_to, question }) => standing(&relay, &dialer, address, &question)
                    .await
                    .map(|answer| Done::Answered(reply_to, Answered { id, answer })),
                Question::Hosts(Asked { id, reply_to, question }) => {
                    hosts(&relay, &question).await.map(|answer| Done::Hosts(reply_to, Answered { id, answer }))
                }
            };
            door.put(done.unwrap_or_else(Done::Failed));
            drop(place);
        });
    }
}

/// The servers that the relay follows. There is one page: other relays number their pages in their own ways.
async fn hosts(relay: &Directory, Hosts { from, .. }: &Hosts) -> Result<Vec<Host>, String> {
    let page = if from.is_empty() { relay.at("/xrpc/com.atproto.sync.listHosts?limit=999").await? } else { None };
    let page =
        page.map(|json| serde_json::from_slice::<Value>(&json)).transpose().map_err(|error| error.to_string())?;
    let hosts = page.as_ref().and_then(|page| page["hosts"].as_array()).into_iter().flatten();
    let host = |host: &Value| {
        let name = host["hostname"].as_str()?;
        Some(Host {
            // Only tests have servers with a port, and no TLS.
            address: format!("{}://{name}", if name.contains(':') { "http" } else { "https" }),
            seq: host["seq"].as_u64().unwrap_or(0),
            accounts: host["accountCount"].as_u64().unwrap_or(0),
            refused: 0,
            is_connected: host["status"] == "active",
            is_slowed: host["status"] == "throttled",
        })
    };
    Ok(hosts.filter_map(host).collect())
}

async fn standing(relay: &Directory, dialer: &Dialer, address: String, question: &Ask) -> Result<Standing, String> {
    let name = question.server.split_once("://").map_or(&*question.server, |(_, name)| name);
    let host = relay.at(&format!("/xrpc/com.atproto.sync.getHostStatus?hostname={name}")).await?;
    let repo = relay.at(&format!("/xrpc/com.atproto.sync.getRepoStatus?did={}", question.did)).await?;
    let read = |json: Option<hyper::body::Bytes>| json.map(|json| serde_json::from_slice::<Value>(&json)).transpose();
    let (host, repo) = (read(host).map_err(|error| error.to_string())?, read(repo).map_err(|error| error.to_string())?);
    let status = match repo {
        None => Some(UNKNOWN.to_owned()),
        Some(repo) if repo["active"] == true => None,
        Some(repo) => Some(repo["status"].as_str().unwrap_or(UNKNOWN).to_owned()),
    };
    let host = host.unwrap_or_default();
    let server_seq = host["seq"].as_u64().unwrap_or(0);
    if server_seq == 0 {
        // It does not follow the server, so there is nothing to wait for on its stream.
        return Ok(Standing { server_seq, is_slowed: false, seq: 0, status });
    }
    let next = timeout(PATIENCE, next_event(dialer, address)).await;
    Ok(Standing {
        server_seq,
        is_slowed: host["status"] == "throttled",
        seq: next.map_err(|_| "the relay is silent".to_owned())??,
        status,
    })
}

/// The number of an event that comes from now on.
async fn next_event(dialer: &Dialer, address: String) -> Result<u64, String> {
    let mut stream = connect(&Server { address, cursor: None }, dialer, &Semaphore::new(1)).await?;
    loop {
        if let Some(seq) = Frame::decode(&stream.next().await?).ok().and_then(|frame| frame.seq()) {
            return Ok(seq);
        }
    }
}
