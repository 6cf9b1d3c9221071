//! One topic, with a connection for its writer and one that all its readers share.
//!
//! A broker serves one request of a connection at a time, so no reader waits there. This process is the only writer and
//! knows when there is news; until then readers wait here, and cost Kafka nothing.

use super::cluster::Cluster;
use super::connection::{Error, retried};
use super::partition::Partition;
use super::writer::Writer;
use contract::Blob;
use host::gateway::Health;
use std::sync::Arc;
use std::time::Duration;
use territory::hubs::message::Batch;
use tokio::sync::{Mutex, watch};
use tokio::time::timeout;

/// How long a request waits for news, or for its turn. Then it is dropped, and its sender repeats it.
const WAIT: Duration = Duration::from_secs(1);

pub(super) struct Topic {
    pub(super) name: String,
    writer: Mutex<Writer>,
    reader: Mutex<Reader>,
    /// Where it ended when that was last seen.
    end: watch::Sender<Option<u64>>,
}

struct Reader {
    partition: Partition,
    /// The records that were fetched last. Most readers want the same.
    fetched: Option<Batch>,
    has_advised: bool,
}

impl Topic {
    pub(super) fn new(cluster: &Arc<Cluster>, number: u32, health: &Health) -> Topic {
        let name = format!("{}-{number}", cluster.engine().servers.name);
        let partition = || Partition::new(Arc::clone(cluster), &name, health.clone());
        let reader = Mutex::new(Reader { partition: partition(), fetched: None, has_advised: false });
        Topic { writer: Mutex::new(Writer::new(partition())), reader, end: watch::Sender::new(None), name }
    }

    /// Whether the records are there; `None` if it was not their turn.
    pub(super) async fn publish(&self, first: Option<u64>, records: &[Blob]) -> Result<Option<bool>, Error> {
        retried(|| self.publish_once(first, records)).await
    }

    async fn publish_once(&self, first: Option<u64>, records: &[Blob]) -> Result<Option<bool>, Error> {
        let Ok(mut writer) = timeout(WAIT, self.writer.lock()).await else { return Ok(None) };
        let published = writer.publish(first, records).await?;
        self.end.send_replace(Some(published.end));
        Ok(Some(published.is_there))
    }

    /// Returns `None` if there is nothing new for a while.
    pub(super) async fn consume(&self, from: Option<u64>) -> Result<Option<Batch>, Error> {
        let mut end = self.end.subscribe();
        if from.is_some() && timeout(WAIT, end.wait_for(|end| *end != from)).await.is_err() {
            return Ok(None);
        }
        retried(|| self.consume_once(from)).await
    }

    async fn consume_once(&self, from: Option<u64>) -> Result<Option<Batch>, Error> {
        let Ok(mut reader) = timeout(WAIT, self.reader.lock()).await else { return Ok(None) };
        let offset = match from {
            Some(from) if reader.fetched.as_ref().is_some_and(|batch| batch.from == from) => {
                return Ok(reader.fetched.clone());
            }
            Some(from) => from,
            None => match (reader.partition.start().await?, reader.partition.end().await?) {
                (first, next) if first >= next => return Ok(Some(Batch { from: next, records: Vec::new() })),
                (_, next) => next - 1,
            },
        };
        let found = reader.partition.fetch(offset).await?;
        // An egress that starts takes the last record for acknowledged.
        if from.is_none() {
            reader.partition.check_replicated().await?;
        }
        reader.fetched = found.first().map(|first| Batch {
            from: first.offset.unsigned_abs(),
            records: found.iter().map(|record| record.value.as_deref().unwrap_or_default().into()).collect(),
        });
        Ok(reader.fetched.clone())
    }

    /// Checks that its leader answers, and notices if somebody else has written or deleted records.
    pub(super) async fn probe(&self) -> Result<(), Error> {
        retried(|| self.probe_once()).await
    }

    async fn probe_once(&self) -> Result<(), Error> {
        let mut reader = self.reader.lock().await;
        reader.fetched = None;
        let before = *self.end.borrow();
        let end = reader.partition.end().await?;
        // What the writer has seen meanwhile is newer.
        self.end.send_modify(|known| *known = if *known == before { Some(end) } else { *known });
        if !std::mem::replace(&mut reader.has_advised, true) {
            reader.partition.advise().await;
        }
        Ok(())
    }
}
