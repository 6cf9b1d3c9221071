//! Requests to the leader of a topic's only partition. After a failure the leader is looked up again.

use super::Engine;
use super::batches::{self, Producer};
use super::cluster;
use super::connection::{Connection, Error, PATIENCE, broken, check};
use contract::Blob;
use host::gateway::Health;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{FetchRequest, InitProducerIdRequest, ListOffsetsRequest, ProduceRequest, TopicName};
use kafka_protocol::protocol::{Request, StrBytes};
use kafka_protocol::records::Record;
use std::sync::Arc;
use std::time::SystemTime;

/// Bytes of an answer, about.
const FETCH_BYTES: i32 = 200_000;
/// How long a broker may wait for records, in milliseconds. They are fetched only when they are there, but some brokers
/// look at nothing without a wait.
const FETCH_WAIT_MS: i32 = 100;
/// The beginning of a batch is sought up to 2^16 records back, in answers of this many bytes.
const LOOK_BACK_BITS: u32 = 16;
const LOOK_BACK_BYTES: i32 = 4 << 20;
/// The times that stand for the ends of a partition.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;
/// A write is acknowledged when all replicas that are in sync have it.
const ALL_REPLICAS: i16 = -1;

pub(super) struct Partition {
    engine: Arc<Engine>,
    topic: TopicName,
    health: Health,
    leader: Option<Connection>,
}

impl Partition {
    pub(super) fn new(engine: Arc<Engine>, topic: &str, health: Health) -> Partition {
        Partition { engine, topic: TopicName(topic.to_owned().into()), health, leader: None }
    }

    async fn ask<R: Request>(&mut self, request: &R) -> Result<R::Response, Error> {
        // Taken out, so that a request that fails or is cancelled leaves no half-used connection.
        let mut leader = match self.leader.take() {
            Some(leader) => leader,
            None => self.engine.leader(&self.topic, &self.health).await?,
        };
        let response = leader.ask(request).await?;
        self.leader = Some(leader);
        Ok(response)
    }

    /// Any error may mean that another broker leads now.
    fn check(&mut self, code: i16, text: Option<&StrBytes>) -> Result<(), Error> {
        check(code, text).inspect_err(|_| self.leader = None)
    }

    pub(super) async fn advise(&mut self) {
        if let Some(mut leader) = self.leader.take()
            && cluster::advise(&mut leader, &self.topic, &self.health).await.is_ok()
        {
            self.leader = Some(leader);
        }
    }

    /// The offset of the oldest record.
    pub(super) async fn start(&mut self) -> Result<u64, Error> {
        self.listed(EARLIEST).await
    }

    /// The offset of the next record. tansu lists one that is too low, but its high watermark is right. Kafka, for its part,
    /// refuses the listing while a new leader's high watermark is behind.
    pub(super) async fn end(&mut self) -> Result<u64, Error> {
        let listed = self.listed(LATEST).await?;
        Ok(listed.max(self.fetch_raw(listed, 1, 0).await?.high_watermark.try_into().unwrap_or(0)))
    }

    async fn listed(&mut self, at: i64) -> Result<u64, Error> {
        let partitions = vec![ListOffsetsPartition::default().with_timestamp(at)];
        let topic = ListOffsetsTopic::default().with_name(self.topic.clone()).with_partitions(partitions);
        let request = ListOffsetsRequest::default().with_replica_id((-1).into()).with_topics(vec![topic]);
        let found = only(self.ask(&request).await?.topics.into_iter().flat_map(|topic| topic.partitions))?;
        self.check(found.error_code, None)?;
        u64::try_from(found.offset).map_err(|_| broken("Kafka knows no offset of the topic"))
    }

    /// Some consecutive records from `offset` on; from the oldest, if the partition has no such offset.
    pub(super) async fn fetch(&mut self, offset: u64) -> Result<Vec<Record>, Error> {
        match self.fetch_at(offset).await {
            Err(Error::Refused(ResponseError::OffsetOutOfRange, _)) => {
                let oldest = self.start().await?;
                self.fetch_at(oldest).await
            }
            fetched => fetched,
        }
    }

    async fn fetch_at(&mut self, offset: u64) -> Result<Vec<Record>, Error> {
        let wanted = i64::try_from(offset).unwrap_or(i64::MAX);
        let decode = |found: PartitionData| {
            batches::decode(found.records.unwrap_or_default(), wanted, FETCH_BYTES as usize).map_err(broken)
        };
        let begins_right = |records: &[Record]| records.first().is_some_and(|first| first.offset == wanted);
        let found = self.fetch_raw(offset, FETCH_BYTES, FETCH_WAIT_MS).await?;
        let is_at_end = wanted >= found.high_watermark;
        let records = decode(found)?;
        if is_at_end || begins_right(&records) {
            return Ok(records);
        }
        // tansu leaves out a batch that begins before the offset, so look for its beginning.
        let oldest = self.start().await?;
        let mut earlier = offset;
        for back in (0..=LOOK_BACK_BITS).map(|bit| 1 << bit) {
            if earlier <= oldest {
                break;
            }
            earlier = offset.saturating_sub(back).max(oldest);
            let whole = decode(self.fetch_raw(earlier, LOOK_BACK_BYTES, FETCH_WAIT_MS).await?)?;
            if begins_right(&whole) {
                return Ok(whole);
            }
        }
        Ok(records)
    }

    async fn fetch_raw(&mut self, offset: u64, bytes: i32, wait_ms: i32) -> Result<PartitionData, Error> {
        let offset = i64::try_from(offset).unwrap_or(i64::MAX);
        let partition = FetchPartition::default().with_fetch_offset(offset).with_partition_max_bytes(bytes);
        let topic = FetchTopic::default().with_topic(self.topic.clone()).with_partitions(vec![partition]);
        let request = FetchRequest::default().with_max_wait_ms(wait_ms).with_min_bytes(1);
        let response = self.ask(&request.with_max_bytes(bytes).with_topics(vec![topic])).await?;
        self.check(response.error_code, None)?;
        // A client that is over its quota gets an empty answer.
        if response.throttle_time_ms > 0 && response.responses.is_empty() {
            return Err(Error::Refused(ResponseError::ThrottlingQuotaExceeded, String::new()));
        }
        let found = only(response.responses.into_iter().flat_map(|topic| topic.partitions))?;
        self.check(found.error_code, None).map(|()| found)
    }

    pub(super) async fn new_producer(&mut self) -> Result<Producer, Error> {
        let request = InitProducerIdRequest::default().with_transactional_id(None);
        let response = self.ask(&request.with_transaction_timeout_ms(i32::MAX)).await?;
        self.check(response.error_code, None)?;
        Ok(Producer { id: response.producer_id.0, epoch: response.producer_epoch, sequence: 0 })
    }

    /// Appends one batch, and returns its offset.
    pub(super) async fn produce(&mut self, producer: Producer, records: &[Blob]) -> Result<i64, Error> {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_millis() as i64;
        let values: Vec<&[u8]> = records.iter().map(|record| &**record).collect();
        let batch = batches::encode(producer, now, &values).map_err(broken)?;
        let partitions = vec![PartitionProduceData::default().with_records(Some(batch))];
        let topic = TopicProduceData::default().with_name(self.topic.clone()).with_partition_data(partitions);
        let request = ProduceRequest::default().with_acks(ALL_REPLICAS).with_topic_data(vec![topic]);
        let response = self.ask(&request.with_timeout_ms(PATIENCE.as_millis() as i32 / 2)).await?;
        let found = only(response.responses.into_iter().flat_map(|topic| topic.partition_responses))?;
        self.check(found.error_code, found.error_message.as_ref()).map(|()| found.base_offset)
    }
}

fn only<T>(mut partitions: impl Iterator<Item = T>) -> Result<T, Error> {
    partitions.next().ok_or_else(|| broken("Kafka's answer leaves out the partition"))
}
