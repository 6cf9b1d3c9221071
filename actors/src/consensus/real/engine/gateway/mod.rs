//! The Routing Coordination Service on a real etcd: a gateway process that serves the same protocol and stores
//! everything in etcd.
//!
//! | our protocol | etcd |
//! |---|---|
//! | key `x` | key `NAME/k/x` |
//! | session | key `NAME/s/NUMBER` with the last operation's number and outcome, under a lease of one hour |
//! | transaction | one transaction that also compares and writes the session's key: [`sessions`] |
//! | lease | a lease with a number chosen here, so that a retried grant finds it; whole seconds |
//! | watch | a long poll, answered from one background watch of `NAME/`: [`feed`] |
//! | read | a read, linearizable unless requested otherwise: [`rows`] |
//! | progress of watches | key `NAME/progress`, written when other programs have created revisions: [`progress`] |
//! | bounded history | key `NAME/compacted` with the last revision that a gateway chose: [`compactor`] |
//!
//! Writing a session's key creates a revision in etcd. Revisions therefore grow with every operation of a session, even
//! where our own store's would not. Sessions expire after an hour without an operation; their number is not limited.
//! Requests run on threads, which return answers through the process's [`ProcessHandle`].

mod compactor;
mod feed;
mod monitor;
mod nesting;
mod operations;
mod options;
mod pending;
mod progress;
mod retell;
mod rows;
mod sessions;
mod space;
#[cfg(test)]
mod tests;

pub(super) use options::Options;

use super::Servers;
use component::{ReplyMessage, RequestMessage};
use consensus::rcs::message::{Answer, Ask};
use consensus::wal;
use contract::cell::{self, Blueprint};
use contract::{Actor, Addr, Context, Halt, ProcessId, inbox, message};
use feed::Feed;
use host::ProcessHandle;
use host::gateway::etcd::Etcd;
use monitor::Monitor;
use operations::Service;
use pending::{Pending, Permit};
use serde::{Deserialize, Serialize};
use space::Space;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};

/// Requests to etcd in flight at a time.
const WORKERS: usize = 64;
/// Requests that may wait for a worker. Beyond that, clients are told to retry.
const WAITING: usize = 1_024;

/// The blueprint that replaces the process of that name on node `index` of the role.
///
/// # Errors
/// If the role has no such process.
pub fn blueprint(
    servers: &Servers,
    process: &str,
    index: usize,
    mailbox: &ProcessHandle,
) -> Result<Arc<dyn Blueprint>, String> {
    let config = Config { servers: servers.clone(), index, mailbox: mailbox.clone() };
    match process {
        "member" => {
            mailbox.health().require(monitor::CHECK);
            Ok(cell::blueprint::<Gateway>(config))
        }
        "log" => Ok(cell::blueprint::<Idle>(())),
        other => Err(format!("etcd cannot replace process `{other}` of role rcs")),
    }
}

/// Checks that one of the servers would take a write from this user.
///
/// # Errors
/// Why none does, and the remedy.
pub fn reach(servers: &Servers) -> Result<(), String> {
    servers.options.access.verify()?;
    let etcd = Etcd::connect_as(&servers.addresses, 0, &servers.options.access)?;
    etcd.probe(&monitor::probe(&Space::of(&servers.name))).map(drop)
}

/// The configuration of a gateway.
#[derive(Clone, Debug)]
pub struct Config {
    servers: Servers,
    /// The gateway's index, which selects the server that it tries first.
    index: usize,
    mailbox: ProcessHandle,
}

/// A reply that a worker thread passes to the process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Finished {
    reply_to: Addr<ReplyMessage<Ask>>,
    answered: ReplyMessage<Ask>,
}
message!(Finished = "engine.finished/2");

inbox! {
    /// All messages to a gateway.
    pub enum Inbox {
        /// A client's request.
        Client(RequestMessage<Ask>),
        /// A reply from one of its own threads.
        Finished(Finished),
    }
}

/// The process that replaces a member.
#[derive(Clone, Debug)]
pub struct Gateway {
    jobs: SyncSender<Job>,
    pending: Pending,
}

/// A client's request, with a random number drawn by the process.
#[derive(Debug)]
struct Job {
    asked: RequestMessage<Ask>,
    /// Used for new session and lease numbers.
    random: u64,
    permit: Permit,
}

impl Actor for Gateway {
    type Config = Config;
    type Inbox = Inbox;
    type Timer = ();

    fn boot(config: &Config, _: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let Servers { addresses, name, options } = &config.servers;
        let etcd = Etcd::connect_as(addresses, config.index, &options.access).map_err(Halt::new)?;
        let space = Space::of(name);
        let feed = Feed::start(Arc::clone(&etcd), space.clone(), config.mailbox.clone())
            .map_err(|error| Halt::new(format!("cannot start the thread that watches etcd: {error}")))?;
        let health = config.mailbox.health().clone();
        let monitor = Monitor::new(Arc::clone(&etcd), space.clone(), feed.clone(), health, options);
        let service = Arc::new(Service::new(etcd, space));
        let served = Arc::downgrade(&service);
        let started = std::thread::Builder::new().name("etcd-monitor".to_owned()).spawn(move || monitor.run(&served));
        started.map_err(|error| Halt::new(format!("no thread to monitor etcd: {error}")))?;
        let (jobs, waiting) = sync_channel(WAITING);
        let waiting = Arc::new(Mutex::new(waiting));
        for number in 0..WORKERS {
            let (service, feed, mailbox) = (Arc::clone(&service), feed.clone(), config.mailbox.clone());
            let waiting = Arc::clone(&waiting);
            let worker = std::thread::Builder::new().name(format!("etcd-{number}"));
            let started = worker.spawn(move || work(&waiting, &service, &feed, &mailbox));
            started.map_err(|error| Halt::new(format!("no thread for requests to etcd: {error}")))?;
        }
        Ok(Gateway { jobs, pending: Pending::default() })
    }

    fn on_message(&mut self, from: ProcessId, message: Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        match message {
            Inbox::Client(asked) => {
                let (reply_to, id, random) = (asked.reply_to, asked.id, ctx.random());
                let Some(permit) = self.pending.admit(reply_to, id) else { return Ok(()) };
                if self.jobs.try_send(Job { asked, random, permit }).is_err() {
                    ctx.send(reply_to, ReplyMessage { id, answer: Answer::Retry { leader: None } });
                }
            }
            // Any process could send this message. Accept it only from our own threads.
            Inbox::Finished(done) if from == ctx.me() => ctx.send(done.reply_to, done.answered),
            Inbox::Finished(_) => {}
        }
        Ok(())
    }

    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        unreachable!("a gateway sets no timer")
    }
}

/// Serves requests one by one until the process ends.
fn work(waiting: &Mutex<Receiver<Job>>, service: &Service, feed: &Feed, mailbox: &ProcessHandle) {
    loop {
        // No thread panics while it holds the lock.
        let job = waiting.lock().unwrap_or_else(PoisonError::into_inner).recv();
        let Ok(Job { asked: RequestMessage { id: call, reply_to, question }, random, permit }) = job else { return };
        let answer = match question {
            Ask::Do { id, operation } => service.operate(id, &operation, random),
            Ask::Read(read) => {
                let answer = service.read(&read);
                feed.note_read(&read.keys, &answer);
                answer
            }
            Ask::Watch(watch) => match feed.ask(watch, call, reply_to) {
                Some(answer) => answer,
                // The feed answers once there is something to report.
                None => continue,
            },
        };
        drop(permit);
        // If the reply is lost, the client retries.
        mailbox.put(Finished { reply_to, answered: ReplyMessage { id: call, answer } });
    }
}

/// The process that replaces an append process. It does nothing.
#[derive(Clone, Debug)]
struct Idle;

inbox! {
    /// Requests to an append process, which this one never answers.
    enum Unanswered {
        Log(RequestMessage<wal::message::Request>),
    }
}

impl Actor for Idle {
    type Config = ();
    type Inbox = Unanswered;
    type Timer = ();

    fn boot((): &(), _: &mut Context<'_, Self>) -> Result<Self, Halt> {
        Ok(Idle)
    }
    fn on_message(&mut self, _: ProcessId, _: Unanswered, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        unreachable!("an idle process sets no timer")
    }
}
