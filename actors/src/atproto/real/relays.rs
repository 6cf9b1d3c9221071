//! The gateway to a relay which somebody else runs: the audit finds out what that one leaves out.
//!
//! The relay's stream says what it passes on, and its replies about a server and an account say why something is missing. When the relay
//! has processed an event, that event is on its stream before anything that comes from then on. So each reply about an account is
//! followed by a look at what comes next. That takes a new subscription, which all waiting replies share.

use super::admission::Pools;
use super::dial::Reach;
use super::hosts::HostList;
use super::listing::Listing;
use super::servers;
use super::service::{Client, Service, probe};
use super::upstream::{Server, UpstreamError, connect};
use anyhow::Error;
use atproto::message::{Ask, Hosts, Repos, Standing, Subscribe};
use atproto::stream::parts::fitting;
use atproto::wire::Frame;
use component::{ReplyMessage, RequestMessage};
use contract::cell::{self, Blueprint};
use contract::{Addr, Context, Halt, mark, message};
use host::ProcessHandle;
use host::gateway::Requests;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep_until, timeout};

/// Requests that wait. Further ones are dropped, and come again.
const OPEN_MAX: usize = 256;
/// How long to wait for the relay's next event.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The shortest time between two subscriptions that only look for the end of the stream.
const LOOK_EVERY: Duration = Duration::from_millis(2_500);
/// For this long, a server's status also serves the requests about its accounts.
const HOST_STATUS_AGE: Duration = Duration::from_secs(10);
/// The status of accounts that the relay does not know. Nobody can tell why.
const UNKNOWN: &str = "unknown";
/// A relay whose clock is further behind ours may have refused commits as postdated that the audit takes for timely.
const CLOCK_LAG_MAX: Duration = Duration::from_secs(60);

/// Configuration of the gateway.
#[derive(Clone, Debug)]
pub struct Config {
    /// The address of the relay, as `https://bsky.network`, perhaps with options for TLS.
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
    /// The status of a server and an account.
    Answered(Addr<ReplyMessage<Ask>>, ReplyMessage<Ask>),
    /// The servers that it follows.
    Hosts(Addr<ReplyMessage<Hosts>>, ReplyMessage<Hosts>),
    /// A request to the relay has failed.
    Failed(String),
    /// Its accounts.
    Repos(Addr<ReplyMessage<Repos>>, ReplyMessage<Repos>),
}
message!(Done = "atproto.relays/1");

/// A request about the relay.
#[derive(Clone, Debug)]
pub enum Question {
    /// See [`Inbox`].
    Ask(RequestMessage<Ask>),
    /// See [`Inbox`].
    Hosts(RequestMessage<Hosts>),
    /// See [`Inbox`].
    Repos(RequestMessage<Repos>),
}

host::gateway! {
    thread stream: RequestMessage<Subscribe>, room OPEN_MAX, runs follow {
        /// Reads the relay's stream.
        Subscribe(RequestMessage<Subscribe>),
    }
    thread questions: Question, room OPEN_MAX, runs serve {
        /// Fetches the status of a server and an account.
        Ask(RequestMessage<Ask>) => Question::Ask,
        /// Lists the relay's servers.
        Hosts(RequestMessage<Hosts>) => Question::Hosts,
        /// Lists the relay's accounts.
        Repos(RequestMessage<Repos>) => Question::Repos,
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
        Done::Hosts(reply_to, ReplyMessage { id, answer }) => {
            ctx.send(reply_to, ReplyMessage { id, answer: fitting(answer, ctx.message_bytes_max()) });
        }
        Done::Repos(reply_to, answered) => ctx.send(reply_to, answered),
        Done::Failed(why) => ctx.mark(mark!("relays.failed", why = why)),
    }
    Ok(())
}

async fn follow(Config { address, reach, door: mailbox }: Config, requests: Requests<RequestMessage<Subscribe>>) {
    match Service::open(&address, reach) {
        Ok(Client { address, dialer, .. }) => {
            let config = servers::Config { reach, may_be_relay: true, door: mailbox };
            servers::follow(config, dialer, Some(address), requests).await;
        }
        Err(error) => _ = mailbox.put(servers::Done::Failed(format!("{error:#}"))),
    }
}

async fn serve(Config { address, reach, door: mailbox }: Config, mut requests: Requests<Question>) {
    // If this fails, the other thread reports it.
    let Ok(relay) = Service::open(&address, reach) else { return };
    tokio::spawn(probe(relay.http.clone(), "/xrpc/_health", mailbox.health().clone()));
    let shared = Arc::new(Shared::default());
    let pools = Pools::default();
    let bytes_max = requests.message_bytes_max;
    while let Some(question) = requests.recv().await {
        let (Question::Ask(RequestMessage { id, .. })
        | Question::Hosts(RequestMessage { id, .. })
        | Question::Repos(RequestMessage { id, .. })) = &question;
        let Some(place) = pools.enter("relay", OPEN_MAX, *id) else { continue };
        let relay = relay.clone();
        let shared = Arc::clone(&shared);
        let mailbox = mailbox.clone();
        tokio::spawn(async move {
            let done = match question {
                Question::Ask(RequestMessage { id, reply_to, question }) => shared
                    .standing(&relay, &question)
                    .await
                    .map(|answer| Done::Answered(reply_to, ReplyMessage { id, answer })),
                Question::Hosts(RequestMessage { id, reply_to, question }) => {
                    let hosts = shared.host_list.page(&relay.http, &question).await;
                    hosts.map(|answer| Done::Hosts(reply_to, ReplyMessage { id, answer }))
                }
                Question::Repos(RequestMessage { id, reply_to, question }) => {
                    let repos = shared.listing.repos(&relay.http, &question, bytes_max).await;
                    repos.map(|answer| Done::Repos(reply_to, ReplyMessage { id, answer }))
                }
            };
            mailbox.put(done.unwrap_or_else(|error| Done::Failed(format!("{error:#}"))));
            drop(place);
        });
    }
}

/// The replies of the relay that several requests use.
#[derive(Default)]
struct Shared {
    /// The recent replies to `getHostStatus`, by server, each with the time at which it came.
    hosts: Mutex<BTreeMap<String, (Instant, Standing)>>,
    /// When the last look at the end of the stream began, and its result.
    head: Mutex<Option<(Instant, Result<u64, String>)>>,
    host_list: HostList,
    listing: Listing,
}

impl Shared {
    async fn standing(&self, relay: &Client, Ask { did, server }: &Ask) -> anyhow::Result<Standing> {
        if server.is_empty() {
            return Ok(Standing { server_seq: 0, is_slowed: false, seq: self.head(relay).await?, status: None });
        }
        // A fragment names a commit, about which the protocol cannot ask.
        let did = did.split_once('#').map_or(&**did, |(did, _)| did);
        if did.is_empty() {
            return self.host_status(relay, server).await;
        }
        let recent = self.hosts.lock().await.get(server).filter(|(at, _)| at.elapsed() < HOST_STATUS_AGE).cloned();
        let host = match recent {
            Some((_, host)) => host,
            None => self.host_status(relay, server).await?,
        };
        let repo = relay.http.json(&format!("/xrpc/com.atproto.sync.getRepoStatus?did={did}")).await?;
        let status = (repo["active"] != true).then(|| repo["status"].as_str().unwrap_or(UNKNOWN).to_owned());
        let status = status.or_else(|| (relay.http.clock_lag() > CLOCK_LAG_MAX).then(|| UNKNOWN.to_owned()));
        // If the relay does not follow the server, there is nothing to wait for on its stream.
        let seq = if host.server_seq == 0 { 0 } else { self.head(relay).await? };
        Ok(Standing { seq, status, ..host })
    }

    async fn host_status(&self, relay: &Client, server: &str) -> anyhow::Result<Standing> {
        let name = server.split_once("://").map_or(server, |(_, name)| name);
        let reply = relay.http.json(&format!("/xrpc/com.atproto.sync.getHostStatus?hostname={name}")).await?;
        let server_seq = reply["seq"].as_u64().unwrap_or(0);
        let is_slowed = server_seq > 0 && reply["status"] == "throttled";
        let host = Standing { server_seq, is_slowed, seq: 0, status: None };
        let mut hosts = self.hosts.lock().await;
        hosts.retain(|_, (at, _)| at.elapsed() < HOST_STATUS_AGE);
        hosts.insert(server.to_owned(), (Instant::now(), host.clone()));
        Ok(host)
    }

    /// The number of an event that comes from now on. A subscription that began earlier may lag, and so cannot tell.
    async fn head(&self, relay: &Client) -> anyhow::Result<u64> {
        let asked = Instant::now();
        let mut last = self.head.lock().await;
        match &*last {
            Some((began, result)) if *began > asked => return result.clone().map_err(Error::msg),
            Some((began, _)) => sleep_until(*began + LOOK_EVERY).await,
            None => {}
        }
        let began = Instant::now();
        let result = match timeout(TIMEOUT, next_event(relay)).await {
            Ok(next) => next.map_err(|error| error.to_string()),
            Err(_) => Err("the relay is silent".to_owned()),
        };
        *last = Some((began, result.clone()));
        result.map_err(Error::msg)
    }
}

/// Subscribes without a cursor, and returns the number of the first event.
async fn next_event(relay: &Client) -> Result<u64, UpstreamError> {
    let server = Server { address: relay.address.clone(), cursor: None };
    let mut stream = connect(&server, &relay.dialer, &Semaphore::new(1)).await?;
    loop {
        if let Some(seq) = Frame::decode(&stream.next().await?).ok().and_then(|frame| frame.seq()) {
            return Ok(seq);
        }
    }
}
