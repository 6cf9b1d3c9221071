//! A Kafka in place of our own stream: the process that replaces the broker's in real runs. Each partition is a topic of its own,
//! because the number of territories may change.
//!
//! Only this process publishes to the topics, and a batch that comes twice is there once. If Kafka fails, a request is not
//! answered, and its sender repeats it.

mod address;
mod batches;
mod cluster;
mod connection;
mod dialler;
mod partition;
mod sasl;
mod settings;
#[cfg(test)]
mod tests;
mod topic;
mod writer;

pub use address::{Engine, Servers};

use cluster::Cluster;
use component::{ReplyMessage, RequestMessage};
use connection::Error;
use contract::cell::{self, Blueprint};
use contract::{Addr, Context, Halt, mark, message};
use host::ProcessHandle;
use host::gateway::{Health, Requests};
use sasl::Mechanism;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use territory::hubs::message::{Consume, Publish};
use tokio::sync::Semaphore;
use tokio::time::sleep;
use topic::Topic;

/// The role that is replaced.
pub const ROLE: &str = "stream";
/// Requests that wait for the thread, and open requests of each kind. Further ones are dropped, and come again.
const OPEN_MAX: usize = 4_096;
/// Topics in use. Each has two connections.
const TOPICS_MAX: usize = 1_024;
/// Time between two probes.
const PROBE_EVERY: Duration = Duration::from_secs(2);
/// The topics count as working again after so long without a failure.
const QUIET: Duration = Duration::from_secs(5);
/// The checks in [`Health`].
const CONNECTION: &str = "connection";
const TOPICS: &str = "topics";

/// The blueprint of the process, without TLS and credentials.
pub fn blueprint(servers: Servers, mailbox: &ProcessHandle) -> Arc<dyn Blueprint> {
    Engine::from(servers).blueprint(mailbox)
}

impl Engine {
    /// The blueprint of the process.
    pub fn blueprint(self, mailbox: &ProcessHandle) -> Arc<dyn Blueprint> {
        mailbox.health().require(CONNECTION);
        cell::blueprint::<Gateway>(Config { engine: Arc::new(self), mailbox: mailbox.clone() })
    }
}

/// Its configuration.
#[derive(Clone, Debug)]
pub struct Config {
    engine: Arc<Engine>,
    mailbox: ProcessHandle,
}

/// The results that the thread passes to the process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Done {
    /// Records were published.
    Published(Addr<ReplyMessage<Publish>>, ReplyMessage<Publish>),
    /// Records were read.
    Consumed(Addr<ReplyMessage<Consume>>, ReplyMessage<Consume>),
    /// Kafka could not be used.
    Failed(String),
}
message!(Done = "stream.done/1");

#[derive(Clone, Debug)]
enum Work {
    Publish(RequestMessage<Publish>),
    Consume(RequestMessage<Consume>),
}

host::gateway! {
    thread kafka: Work, room OPEN_MAX, runs serve {
        /// From an egress.
        Publish(RequestMessage<Publish>) => Work::Publish,
        /// From readers.
        Consume(RequestMessage<Consume>) => Work::Consume,
    }
    reports {
        /// From its own thread.
        Done(Done) => tell,
    }
}

/// Passes on what the thread has done.
fn tell(_: &mut Gateway, done: Done, ctx: &mut Context<'_, Gateway>) -> Result<(), Halt> {
    match done {
        Done::Published(reply_to, answered) => ctx.send(reply_to, answered),
        Done::Consumed(reply_to, answered) => ctx.send(reply_to, answered),
        Done::Failed(error) => ctx.mark(mark!("stream.refused", error = error)),
    }
    Ok(())
}

async fn serve(Config { engine, mailbox }: Config, mut waiting: Requests<Work>) {
    let cluster = Cluster::new(Engine::clone(&engine));
    tokio::spawn(monitor(Arc::clone(&cluster), mailbox.health().clone()));
    let mut topics = BTreeMap::new();
    // However many readers wait, the writer has room.
    let [writes, reads] = [OPEN_MAX; 2].map(|places| Arc::new(Semaphore::new(places)));
    while let Some(work) = waiting.recv().await {
        let (number, places) = match &work {
            Work::Publish(asked) => (asked.question.partition, &writes),
            Work::Consume(asked) => (asked.question.partition, &reads),
        };
        if topics.len() >= TOPICS_MAX && !topics.contains_key(&number) {
            mailbox
                .health()
                .failed(TOPICS, format!("a gateway serves at most {TOPICS_MAX} topics: use fewer territories"));
            continue;
        }
        let Ok(place) = Arc::clone(places).try_acquire_owned() else { continue };
        let topic = topics.entry(number).or_insert_with(|| {
            let topic = Arc::new(Topic::new(&cluster, number, mailbox.health()));
            tokio::spawn(monitor_topic(Arc::clone(&topic), mailbox.health().clone()));
            topic
        });
        let (topic, mailbox) = (Arc::clone(topic), mailbox.clone());
        tokio::spawn(async move {
            let done = serve_one(&topic, work).await.unwrap_or_else(|error| {
                let why = format!("topic {}: {error}", topic.name);
                mailbox.health().failed(TOPICS, &why);
                Some(Done::Failed(why))
            });
            _ = done.map(|done| mailbox.put(done));
            drop(place);
        });
    }
}

/// `None` if the sender must ask again.
async fn serve_one(topic: &Topic, work: Work) -> Result<Option<Done>, Error> {
    Ok(match work {
        Work::Publish(RequestMessage { id, reply_to, question }) => {
            let is_there = topic.publish(question.first, &question.records).await?;
            is_there.map(|answer| Done::Published(reply_to, ReplyMessage { id, answer }))
        }
        Work::Consume(RequestMessage { id, reply_to, question }) => {
            topic.consume(question.from).await?.map(|answer| Done::Consumed(reply_to, ReplyMessage { id, answer }))
        }
    })
}

/// Like [`monitor_topic`], it ends with the thread's runtime.
async fn monitor(cluster: Arc<Cluster>, health: Health) {
    let engine = cluster.engine();
    if engine.mechanism == Mechanism::Plain && engine.access.tls.is_none() {
        health.advise("`mechanism=PLAIN` sends the password as it is: add `tls=true`");
    }
    loop {
        health.report(CONNECTION, &cluster.probe().await);
        health.expire(TOPICS, QUIET);
        sleep(PROBE_EVERY).await;
    }
}

async fn monitor_topic(topic: Arc<Topic>, health: Health) {
    loop {
        if let Err(error) = topic.probe().await {
            health.failed(TOPICS, format!("topic {}: {error}", topic.name));
        }
        sleep(PROBE_EVERY).await;
    }
}
