//! A Kafka in place of our own stream: the process that replaces the broker's in real runs. Each partition is a topic of its own,
//! because the number of territories may change.
//!
//! Only this process publishes to the topics, one batch after the other. So it can look at the end of a topic before it appends, and
//! a batch that comes twice is there once. If Kafka fails, a request is not answered, and its sender repeats it.

use component::{Answered, Asked, Question};
use contract::cell::{self, Blueprint};
use contract::{Addr, Context, Halt, mark, message};
use host::Door;
use host::gateway::Requests;
use rskafka::chrono::DateTime;
use rskafka::client::error::{Error, ProtocolError};
use rskafka::client::partition::{Compression, OffsetAt, PartitionClient, UnknownTopicHandling};
use rskafka::client::{Client, ClientBuilder};
use rskafka::record::Record;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use territory::hubs::message::{Batch, Consume, Publish};
use tokio::sync::{Mutex, OnceCell};

/// The role that is replaced.
pub const ROLE: &str = "stream";
/// Requests that wait or are being served. Further ones are dropped, and come again.
const OPEN_MAX: usize = 256;
/// Wait before Kafka is dialled again.
const PAUSE: Duration = Duration::from_millis(200);
/// How long Kafka lets a reader wait for the next record, in milliseconds.
const WAIT_MS: i32 = 1_000;
/// Bytes of an answer, about.
const FETCH_BYTES: i32 = 200_000;

/// Where a Kafka is: `kafka://HOST:PORT[,HOST:PORT...]/NAME`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Servers {
    /// Each `HOST:PORT`.
    pub addresses: Vec<String>,
    /// What the names of the topics begin with.
    pub name: String,
}

impl Servers {
    /// Reads a URL.
    ///
    /// # Errors
    /// Says how to write it.
    pub fn read(url: &str) -> Result<Servers, String> {
        let found = url.strip_prefix("kafka://").and_then(|rest| rest.split_once('/'));
        let is_plain =
            |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        let (addresses, name) = found
            .filter(|(_, name)| is_plain(name))
            .ok_or("write kafka://HOST:PORT/NAME; the topics are NAME-0, NAME-1 ...")?;
        Ok(Servers { addresses: addresses.split(',').map(str::to_owned).collect(), name: name.to_owned() })
    }

    async fn dial(&self) -> Result<Client, Error> {
        ClientBuilder::new(self.addresses.clone()).client_id("stormproof").build().await
    }

    /// Checks that a server answers.
    ///
    /// # Errors
    /// Why none does.
    pub fn reach(&self) -> Result<(), String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let dial = async { tokio::time::timeout(Duration::from_secs(5), self.dial()).await };
        match runtime.map_err(|why| why.to_string())?.block_on(dial) {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(why)) => Err(format!("{why} (is it running?)")),
            Err(_) => Err(format!("{} does not answer (is it running?)", self.addresses.join(", "))),
        }
    }
}

/// The blueprint of the process.
pub fn blueprint(servers: Servers, door: &Door) -> Arc<dyn Blueprint> {
    cell::blueprint::<Gateway>(Config { servers, door: door.clone() })
}

/// Its configuration.
#[derive(Clone, Debug)]
pub struct Config {
    servers: Servers,
    door: Door,
}

/// What the thread passes to the process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Done {
    /// Records were published.
    Published(Addr<Answered<Publish>>, Answered<Publish>),
    /// Records were read.
    Consumed(Addr<Answered<Consume>>, Answered<Consume>),
    /// Kafka could not be used.
    Failed(String),
}
message!(Done = "stream.done/1");

#[derive(Clone, Debug)]
enum Work {
    Publish(Asked<Publish>),
    Consume(Asked<Consume>),
}

host::gateway! {
    thread kafka: Work, room OPEN_MAX, runs serve {
        /// From an egress.
        Publish(Asked<Publish>) => Work::Publish,
        /// From readers.
        Consume(Asked<Consume>) => Work::Consume,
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

async fn serve(Config { servers, door }: Config, mut waiting: Requests<Work>) {
    let client = loop {
        match servers.dial().await {
            Ok(client) => break client,
            Err(error) => _ = door.put(Done::Failed(error.to_string())),
        }
        tokio::time::sleep(PAUSE).await;
    };
    let kafka = Arc::new(Kafka { client, name: servers.name, topics: Mutex::default() });
    while let Some(work) = waiting.recv().await {
        let (kafka, door) = (Arc::clone(&kafka), door.clone());
        tokio::spawn(async move {
            let done = match work {
                Work::Publish(Asked { id, reply_to, question }) => kafka
                    .publish(question)
                    .await
                    .map(|is_there| Some(Done::Published(reply_to, answered(id, is_there)))),
                Work::Consume(Asked { id, reply_to, question }) => {
                    let batch = kafka.consume(question).await;
                    batch.map(|batch| batch.map(|batch| Done::Consumed(reply_to, answered(id, batch))))
                }
            };
            match done {
                // Whoever waits for more asks again.
                Ok(None) => {}
                Ok(Some(done)) => _ = door.put(done),
                Err(error) => _ = door.put(Done::Failed(error.to_string())),
            }
        });
    }
}

fn answered<Q: Question>(id: u64, answer: Q::Answer) -> Answered<Q> {
    Answered { id, answer }
}

struct Kafka {
    client: Client,
    name: String,
    topics: Mutex<BTreeMap<u32, Arc<OnceCell<Topic>>>>,
}

struct Topic {
    partition: PartitionClient,
    /// Held from the look at its end until the append.
    end: Mutex<()>,
}

impl Kafka {
    async fn topic(&self, partition: u32) -> Result<Arc<OnceCell<Topic>>, Error> {
        let cell = Arc::clone(self.topics.lock().await.entry(partition).or_default());
        let open = || async {
            let name = format!("{}-{partition}", self.name);
            // It may be there. If this fails for another reason, the next line does too.
            let _ = self.client.controller_client()?.create_topic(&*name, 1, 1, WAIT_MS).await;
            let partition = self.client.partition_client(&*name, 0, UnknownTopicHandling::Retry).await?;
            Ok::<Topic, Error>(Topic { partition, end: Mutex::default() })
        };
        cell.get_or_try_init(open).await?;
        Ok(cell)
    }

    async fn publish(&self, Publish { partition, first, records }: Publish) -> Result<bool, Error> {
        let cell = self.topic(partition).await?;
        let Some(Topic { partition: topic, end }) = cell.get() else { unreachable!("it was opened") };
        let _held = end.lock().await;
        let next = topic.get_offset(OffsetAt::Latest).await?.unsigned_abs();
        if let Some(first) = first.filter(|first| *first != next) {
            let (mut there, mut from) = (Vec::new(), first);
            while there.len() < records.len() && from < next {
                let Some(batch) = self.consume(Consume { partition, from: Some(from) }).await? else { break };
                if batch.from != from {
                    break;
                }
                from = batch.next();
                there.extend(batch.records);
            }
            return Ok(there.starts_with(&records));
        }
        let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let now = DateTime::from_timestamp_millis(since_1970.as_millis() as i64).unwrap_or_default();
        let record = |value: contract::Blob| Record {
            key: None,
            value: Some(value.to_vec()),
            headers: BTreeMap::new(),
            timestamp: now,
        };
        topic.produce(records.into_iter().map(record).collect(), Compression::NoCompression).await?;
        Ok(true)
    }

    /// Returns `None` if there is nothing new for a while.
    async fn consume(&self, Consume { partition, from }: Consume) -> Result<Option<Batch>, Error> {
        let cell = self.topic(partition).await?;
        let Some(Topic { partition, .. }) = cell.get() else { unreachable!("it was opened") };
        let offset = match from {
            Some(from) => i64::try_from(from).unwrap_or(i64::MAX),
            None => {
                let [first, next] = [OffsetAt::Earliest, OffsetAt::Latest].map(|at| partition.get_offset(at));
                let (first, next) = (first.await?, next.await?);
                if first == next {
                    return Ok(Some(Batch { from: next.unsigned_abs(), records: Vec::new() }));
                }
                next - 1
            }
        };
        let found = match partition.fetch_records(offset, 1..FETCH_BYTES, WAIT_MS).await {
            // The oldest records are gone.
            Err(Error::ServerError { protocol_error: ProtocolError::OffsetOutOfRange, .. }) => {
                let first = partition.get_offset(OffsetAt::Earliest).await?;
                partition.fetch_records(first, 1..FETCH_BYTES, WAIT_MS).await?
            }
            found => found?,
        };
        let Some(from) = found.0.first().map(|first| first.offset) else { return Ok(None) };
        let in_order = found.0.into_iter().zip(from..).take_while(|(record, offset)| record.offset == *offset);
        let records = in_order.map(|(it, _)| it.record.value.unwrap_or_default().into()).collect();
        Ok(Some(Batch { from: from.unsigned_abs(), records }))
    }
}

#[cfg(test)]
mod tests {
    use super::Servers;

    #[test]
    fn a_url_names_the_servers_and_the_topics() {
        let servers = Servers::read("kafka://a:1,b:2/graph").unwrap();
        assert_eq!((servers.addresses, &*servers.name), (vec!["a:1".to_owned(), "b:2".to_owned()], "graph"));
        for wrong in ["a:1/graph", "kafka://a:1", "kafka://a:1/", "kafka://a:1/a b"] {
            assert!(Servers::read(wrong).unwrap_err().starts_with("write kafka://"), "{wrong}");
        }
    }
}
