//! The process that stands for a relay which somebody else runs: the audit finds out what that one leaves out.
//!
//! The relay's stream says what it passes on, and its answers about a server and an account say why something is missing. When the relay
//! has dealt with an event, that event is on its stream before anything that comes from then on. So each answer is followed by a look at
//! what comes next.

use crate::admission::Pools;
use crate::dial::{Dialer, Reach};
use crate::directory::Directory;
use crate::servers;
use crate::service::{Service, probe};
use crate::upstream::{Server, connect};
use atproto::message::{Ask, Host, Hosts, Standing, Subscribe};
use atproto::stream::parts::fitting;
use atproto::wire::Frame;
use component::{Answered, Asked};
use contract::cell::{self, Blueprint};
use contract::{Addr, Context, Halt, mark, message};
use host::Door;
use host::gateway::Requests;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Questions that wait. Further ones are dropped, and come again.
const OPEN_MAX: usize = 256;
/// How long to wait for the relay's next event.
const TIMEOUT: Duration = Duration::from_secs(30);
/// What is said of accounts that the relay does not know. Nobody can tell why.
const UNKNOWN: &str = "unknown";

/// Its configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// The address of the relay, as `https://bsky.network`, perhaps with options for TLS.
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

/// A question about the relay.
#[derive(Clone, Debug)]
pub enum Question {
    /// See [`Inbox`].
    Ask(Asked<Ask>),
    /// See [`Inbox`].
    Hosts(Asked<Hosts>),
}

host::gateway! {
    thread stream: Asked<Subscribe>, room OPEN_MAX, runs follow {
        /// What does it pass on?
        Subscribe(Asked<Subscribe>),
    }
    thread questions: Question, room OPEN_MAX, runs serve {
        /// Why does it not pass something on?
        Ask(Asked<Ask>) => Question::Ask,
        /// Which servers does it follow?
        Hosts(Asked<Hosts>) => Question::Hosts,
    }
    reports {
        /// From the thread that reads the stream.
        Stream(servers::Done) => servers::on_done,
        /// From the thread that asks the relay.
        Done(Done) => on_done,
    }
    // The role's readiness is about a relay of our own.
    at boot mark!("intake.following");
}

/// Passes on what the thread has done.
fn on_done(_: &mut Gateway, done: Done, ctx: &mut Context<'_, Gateway>) -> Result<(), Halt> {
    match done {
        Done::Answered(reply_to, answered) => ctx.send(reply_to, answered),
        Done::Hosts(reply_to, Answered { id, answer }) => {
            ctx.send(reply_to, Answered { id, answer: fitting(answer, ctx.message_bytes_max()) });
        }
        Done::Failed(why) => ctx.mark(mark!("relays.failed", why = why)),
    }
    Ok(())
}

async fn follow(Config { address, reach, door: mailbox }: Config, requests: Requests<Asked<Subscribe>>) {
    let service = Service::parse(&address);
    let dialer = service.as_ref().map_err(String::clone).and_then(|service| service.dialer(reach));
    let only = service.ok().map(|service| service.address);
    servers::follow(servers::Config { reach, may_be_relay: true, door: mailbox }, dialer, only, requests).await;
}

async fn serve(Config { address, reach, door: mailbox }: Config, mut requests: Requests<Question>) {
    // If these fail, the other thread says why.
    let Ok(service) = Service::parse(&address) else { return };
    let (Ok(dialer), address) = (service.dialer(reach), service.address) else { return };
    let Ok(relay) = Directory::new(&address, dialer.clone()) else { return };
    tokio::spawn(probe(relay.clone(), "/xrpc/_health", mailbox.health().clone()));
    let pools = Pools::default();
    while let Some(question) = requests.recv().await {
        let (Question::Ask(Asked { id, .. }) | Question::Hosts(Asked { id, .. })) = &question;
        let Some(place) = pools.enter("relay", OPEN_MAX, *id) else { continue };
        let (relay, dialer, mailbox, address) = (relay.clone(), dialer.clone(), mailbox.clone(), address.clone());
        tokio::spawn(async move {
            let done = match question {
                Question::Ask(Asked { id, reply_to, question }) => standing(&relay, &dialer, address, &question)
                    .await
                    .map(|answer| Done::Answered(reply_to, Answered { id, answer })),
                Question::Hosts(Asked { id, reply_to, question }) => {
                    hosts(&relay, &question).await.map(|answer| Done::Hosts(reply_to, Answered { id, answer }))
                }
            };
            mailbox.put(done.unwrap_or_else(Done::Failed));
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
    // A fragment names a commit, about which the protocol cannot ask.
    let did = question.did.split_once('#').map_or(&*question.did, |(did, _)| did);
    let host = relay.at(&format!("/xrpc/com.atproto.sync.getHostStatus?hostname={name}")).await?;
    let repo = relay.at(&format!("/xrpc/com.atproto.sync.getRepoStatus?did={did}")).await?;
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
    let next = timeout(TIMEOUT, next_event(dialer, address)).await;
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
