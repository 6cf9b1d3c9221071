//! Requests to the leader of a topic's only partition. After a failure the leader is looked up again.

use super::batches::{self, Producer};
use super::cluster::{Cluster, Placement, metadata_of};
use super::connection::{Connection, Error, REQUEST_TIMEOUT, Throttled, broken, check};
use super::settings::{self, IN_SYNC_MIN};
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
use std::time::{Duration, Instant, SystemTime};

/// Bytes of a reply, about.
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
/// Replica ids. A consumer is told the high watermark, and a debugging client the end of the leader's log.
const CONSUMER: i32 = -1;
const DEBUGGING: i32 = -2;
/// A quota that lets no read through for so long is a failure.
const STARVED_MAX: Duration = Duration::from_secs(30);
/// How long it is remembered that the partition has one replica.
const SINGLE_FOR: Duration = Duration::from_secs(2);

pub(super) struct Partition {
    cluster: Arc<Cluster>,
    topic: TopicName,
    health: Health,
    leader: Option<Connection>,
    /// Whether the leader must be looked up before its connection is used again.
    may_have_moved: bool,
    /// When it was last seen with one replica.
    single_at: Option<Instant>,
}

impl Partition {
    pub(super) fn new(cluster: Arc<Cluster>, topic: &str, health: Health) -> Partition {
        let topic = TopicName(topic.to_owned().into());
        Partition { cluster, topic, health, leader: None, may_have_moved: false, single_at: None }
    }

    /// Takes the connection out, so that a request that fails or is cancelled leaves no half-used one.
    async fn take_leader(&mut self) -> Result<Connection, Error> {
        self.leader.take_if(|leader| !leader.is_logged_in());
        if let Some(leader) = self.leader.take_if(|_| !self.may_have_moved) {
            return Ok(leader);
        }
        let address = self.cluster.leader(&self.topic, &self.health).await?;
        self.may_have_moved = false;
        match self.leader.take() {
            Some(leader) if leader.address == address => Ok(leader),
            _ => self.cluster.dialler.open(&address).await,
        }
    }

    async fn ask<R: Request<Response: Throttled>>(&mut self, request: &R) -> Result<R::Response, Error> {
        let mut leader = self.take_leader().await?;
        let response = leader.ask(request).await?;
        self.leader = Some(leader);
        if !response.throttle().is_zero() {
            self.health
                .advise("a quota of Kafka delays the stream: raise it for this user, or for the client `stormproof`");
        }
        Ok(response)
    }

    /// Any error may mean that another broker leads now.
    fn check(&mut self, code: i16, text: Option<&StrBytes>) -> Result<(), Error> {
        check(code, text).inspect_err(|_| self.may_have_moved = true)
    }

    pub(super) async fn advise(&mut self) {
        if let Ok(has_followers) = self.has_followers().await
            && let Some(mut leader) = self.leader.take()
            && settings::advise(&mut leader, &self.topic, has_followers, &self.health).await.is_ok()
        {
            self.leader = Some(leader);
        }
    }

    /// How many replicas are in sync, according to the leader; `None` if the partition has only one.
    async fn in_sync(&mut self) -> Result<Option<usize>, Error> {
        if self.single_at.is_some_and(|at| at.elapsed() < SINGLE_FOR) {
            return Ok(None);
        }
        let known = self.ask(&metadata_of(Some(&self.topic))).await?;
        let placement = Placement::of(&known).inspect_err(|_| self.may_have_moved = true)?;
        self.single_at = (placement.replicas <= 1).then(Instant::now);
        Ok((placement.replicas > 1).then_some(placement.in_sync))
    }

    pub(super) async fn has_followers(&mut self) -> Result<bool, Error> {
        Ok(self.in_sync().await?.is_some())
    }

    /// Checks that a follower has all readable records. Kafka may make a batch readable when the last follower drops out, even if
    /// `min.insync.replicas` has made it refuse that batch.
    pub(super) async fn check_replicated(&mut self) -> Result<(), Error> {
        if self.in_sync().await?.is_some_and(|in_sync| in_sync < IN_SYNC_MIN as usize) {
            return Err(broken("no follower is in sync, so nothing is acknowledged: start the brokers that are down"));
        }
        Ok(())
    }

    /// The offset of the oldest record.
    pub(super) async fn start(&mut self) -> Result<u64, Error> {
        self.listed(EARLIEST, CONSUMER).await
    }

    /// The offset of the next record. tansu lists one that is too low, but its high watermark is right. Kafka, for its part,
    /// refuses the listing while a new leader's high watermark is behind.
    pub(super) async fn end(&mut self) -> Result<u64, Error> {
        let listed = self.listed(LATEST, CONSUMER).await?;
        Ok(listed.max(self.fetch_raw(listed, 1, 0).await?.high_watermark.try_into().unwrap_or(0)))
    }

    async fn listed(&mut self, at: i64, replica: i32) -> Result<u64, Error> {
        let partitions = vec![ListOffsetsPartition::default().with_timestamp(at)];
        let topic = ListOffsetsTopic::default().with_name(self.topic.clone()).with_partitions(partitions);
        let request = ListOffsetsRequest::default().with_replica_id(replica.into()).with_topics(vec![topic]);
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
        let request = request.with_max_bytes(bytes).with_topics(vec![topic]);
        let mut response = self.ask(&request).await?;
        let since = Instant::now();
        // A client that is over its quota gets an empty answer.
        while response.error_code == 0 && response.throttle_time_ms > 0 && response.responses.is_empty() {
            if since.elapsed() > STARVED_MAX {
                return Err(Error::Refused(ResponseError::ThrottlingQuotaExceeded, "raise the quota".to_owned()));
            }
            response = self.ask(&request).await?;
        }
        self.check(response.error_code, None)?;
        let found = only(response.responses.into_iter().flat_map(|topic| topic.partitions))?;
        self.check(found.error_code, None).map(|()| found)
    }

    /// A producer that is to append at `end`. Kafka would store its batch after any that still waits there for a follower.
    pub(super) async fn new_producer(&mut self, end: u64) -> Result<Producer, Error> {
        if self.has_followers().await? && self.listed(LATEST, DEBUGGING).await? > end {
            return Err(broken("an earlier batch is not yet replicated: check the followers, if this lasts"));
        }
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
        let response = self.ask(&request.with_timeout_ms(REQUEST_TIMEOUT.as_millis() as i32 / 2)).await?;
        let found = only(response.responses.into_iter().flat_map(|topic| topic.partition_responses))?;
        self.check(found.error_code, found.error_message.as_ref()).map(|()| found.base_offset)
    }
}

fn only<T>(mut partitions: impl Iterator<Item = T>) -> Result<T, Error> {
    partitions.next().ok_or_else(|| broken("Kafka's answer leaves out the partition"))
}
