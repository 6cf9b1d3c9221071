//! A scripted cluster on loopback, which follows Kafka's rules for replication, idempotent producers, sessions and quotas.
//!
//! One broker leads all topics. A request that Kafka would hold until its timeout fails at once.

use bytes::{Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::create_topics_response::CreatableTopicResult;
use kafka_protocol::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult};
use kafka_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use kafka_protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::{self as api, ApiKey, BrokerId, RequestHeader, ResponseHeader, TopicName};
use kafka_protocol::protocol::{Encodable, HeaderVersion, Request, decode_request_header_from_buffer};
use kafka_protocol::records::{Compression, Record, RecordBatchDecoder, RecordBatchEncoder, RecordEncodeOptions};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const THROTTLE_MS: i32 = 30;

#[derive(Clone, Default)]
pub(super) struct Brokers(Arc<Mutex<State>>);

/// What a test sets, and what it looks at.
#[derive(Default)]
pub(super) struct State {
    pub(super) ports: Vec<u16>,
    pub(super) leader: i32,
    pub(super) down: BTreeSet<i32>,
    /// A follower counts as in sync, but fetches nothing.
    pub(super) is_stalled: bool,
    /// KRaft places replicas on brokers that are down; ZooKeeper's controller does not.
    pub(super) is_kraft: bool,
    pub(super) defaults: BTreeMap<&'static str, usize>,
    pub(super) topics: BTreeMap<String, Log>,
    /// Raising it closes all connections.
    pub(super) generation: u32,
    pub(super) session_ms: i64,
    pub(super) refuses_logins: bool,
    pub(super) hides_settings: bool,
    /// Every batch of this producer is refused with this error.
    pub(super) refused_producer: Option<(i64, ResponseError)>,
    /// So many of the next reads and writes exceed a quota.
    pub(super) over_quota: u32,
    pub(super) logins: usize,
    /// Requests that came during a throttle time.
    pub(super) early: usize,
    producers: i64,
}

#[derive(Default)]
pub(super) struct Log {
    pub(super) replicas: i32,
    pub(super) in_sync_min: usize,
    pub(super) batches: Vec<Vec<Record>>,
    pub(super) high_watermark: i64,
}

impl Log {
    fn end(&self) -> i64 {
        self.batches.iter().flatten().count() as i64
    }

    fn append(&mut self, mut batch: Vec<Record>) -> Result<i64, ResponseError> {
        let own = || self.batches.iter().rev().filter(|it| it[0].producer_id == batch[0].producer_id);
        if let Some(same) = own().take(5).find(|it| it[0].sequence == batch[0].sequence && it.len() == batch.len()) {
            return Ok(same[0].offset);
        }
        if own().next().is_some_and(|last| last[0].sequence + last.len() as i32 != batch[0].sequence) {
            return Err(ResponseError::OutOfOrderSequenceNumber);
        }
        let first = self.end();
        for record in &mut batch {
            record.offset += first;
        }
        self.batches.push(batch);
        Ok(first)
    }
}

struct Session {
    broker: i32,
    generation: u32,
    muted_until: Instant,
    expires: Option<Instant>,
}

impl Brokers {
    pub(super) async fn start(count: i32) -> Brokers {
        let brokers = Brokers::default();
        for id in 0..count {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            brokers.state().ports.push(listener.local_addr().unwrap().port());
            let brokers = brokers.clone();
            tokio::spawn(async move {
                while let Ok((socket, _)) = listener.accept().await {
                    tokio::spawn(brokers.clone().serve(id, socket));
                }
            });
        }
        brokers
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    async fn serve(self, broker: i32, mut socket: TcpStream) -> Option<()> {
        let generation = self.state().generation;
        let mut session = Session { broker, generation, muted_until: Instant::now(), expires: None };
        loop {
            let mut frame = vec![0; socket.read_u32().await.ok()? as usize];
            socket.read_exact(&mut frame).await.ok()?;
            let response = self.state().serve(&mut session, frame.into())?;
            socket.write_all(&[&(response.len() as u32).to_be_bytes(), &response[..]].concat()).await.ok()?;
        }
    }
}

fn answer<R: Request>(header: &RequestHeader, mut body: Bytes, serve: impl FnOnce(&R) -> R::Response) -> BytesMut {
    let (version, mut frame) = (header.request_api_version, BytesMut::new());
    let header = ResponseHeader::default().with_correlation_id(header.correlation_id);
    header.encode(&mut frame, R::Response::header_version(version)).unwrap();
    serve(&R::decode(&mut body, version).unwrap()).encode(&mut frame, version).unwrap();
    frame
}

impl State {
    /// `None` closes the connection.
    fn serve(&mut self, session: &mut Session, mut body: Bytes) -> Option<BytesMut> {
        let is_expired = session.expires.is_some_and(|at| at < Instant::now());
        if self.down.contains(&session.broker) || session.generation != self.generation || is_expired {
            return None;
        }
        self.early += usize::from(Instant::now() < session.muted_until);
        for log in self.topics.values_mut() {
            if !self.is_stalled {
                log.high_watermark = log.end();
            }
        }
        let header = &decode_request_header_from_buffer(&mut body).unwrap();
        Some(match ApiKey::try_from(header.request_api_key).unwrap() {
            ApiKey::ApiVersions => answer(header, body, |_: &api::ApiVersionsRequest| {
                let served = (0..40).map(|key| ApiVersion::default().with_api_key(key).with_max_version(11));
                api::ApiVersionsResponse::default().with_api_keys(served.collect())
            }),
            ApiKey::SaslHandshake => answer(header, body, |_: &api::SaslHandshakeRequest| Default::default()),
            ApiKey::SaslAuthenticate => answer(header, body, |_: &api::SaslAuthenticateRequest| self.log_in(session)),
            ApiKey::InitProducerId => answer(header, body, |_: &api::InitProducerIdRequest| {
                self.producers += 1;
                api::InitProducerIdResponse::default().with_producer_id(self.producers.into())
            }),
            ApiKey::Metadata => answer(header, body, |request| self.metadata(request)),
            ApiKey::CreateTopics => answer(header, body, |request| self.create(request)),
            ApiKey::DescribeConfigs if self.hides_settings => return None,
            ApiKey::DescribeConfigs => answer(header, body, |request| self.settings(request)),
            ApiKey::ListOffsets => answer(header, body, |request| self.list(session, request)),
            ApiKey::Fetch => answer(header, body, |request| self.fetch(session, request)),
            ApiKey::Produce => answer(header, body, |request| self.produce(session, request)),
            other => panic!("{other:?} is not scripted"),
        })
    }

    fn log_in(&mut self, session: &mut Session) -> api::SaslAuthenticateResponse {
        self.logins += 1;
        session.expires = (self.session_ms > 0).then(|| Instant::now() + Duration::from_millis(self.session_ms as u64));
        let code = if self.refuses_logins { ResponseError::SaslAuthenticationFailed.code() } else { 0 };
        api::SaslAuthenticateResponse::default().with_error_code(code).with_session_lifetime_ms(self.session_ms)
    }

    /// The live ones among the first `count` brokers.
    fn live(&self, count: i32) -> Vec<BrokerId> {
        (0..count).filter(|id| !self.down.contains(id)).map(BrokerId).collect()
    }

    fn metadata(&self, request: &api::MetadataRequest) -> api::MetadataResponse {
        let mut response = api::MetadataResponse::default().with_controller_id(self.leader.into());
        for id in self.live(self.ports.len() as i32) {
            let broker = MetadataResponseBroker::default().with_node_id(id).with_host("127.0.0.1".into());
            response.brokers.push(broker.with_port(self.ports[id.0 as usize].into()));
        }
        let names: Vec<TopicName> = match &request.topics {
            Some(topics) => topics.iter().filter_map(|topic| topic.name.clone()).collect(),
            None => self.topics.keys().map(|name| TopicName(name.clone().into())).collect(),
        };
        for name in names {
            let mut topic = MetadataResponseTopic::default();
            if let Some(log) = self.topics.get(name.as_str()) {
                let partition = MetadataResponsePartition::default().with_leader_id(self.leader.into());
                let partition = partition.with_replica_nodes((0..log.replicas).map(BrokerId).collect());
                topic.partitions.push(partition.with_isr_nodes(self.live(log.replicas)));
            } else {
                topic.error_code = ResponseError::UnknownTopicOrPartition.code();
            }
            response.topics.push(topic.with_name(Some(name)));
        }
        response
    }

    fn create(&mut self, request: &api::CreateTopicsRequest) -> api::CreateTopicsResponse {
        let (topic, mut result) = (&request.topics[0], CreatableTopicResult::default());
        let usable = self.ports.len() - if self.is_kraft { 0 } else { self.down.len() };
        if self.topics.contains_key(topic.name.as_str()) {
            result.error_code = ResponseError::TopicAlreadyExists.code();
        } else if topic.replication_factor as usize > usable {
            result.error_code = ResponseError::InvalidReplicationFactor.code();
        } else {
            let in_sync_min = match topic.configs.iter().find(|it| it.name.as_str() == "min.insync.replicas") {
                Some(setting) => setting.value.as_ref().unwrap().parse().unwrap(),
                None => self.defaults.get("min.insync.replicas").copied().unwrap_or(1),
            };
            let log = Log { replicas: topic.replication_factor.into(), in_sync_min, ..Log::default() };
            self.topics.insert(topic.name.to_string(), log);
        }
        api::CreateTopicsResponse::default().with_topics(vec![result])
    }

    fn settings(&self, request: &api::DescribeConfigsRequest) -> api::DescribeConfigsResponse {
        let settings = match self.topics.get(request.resources[0].resource_name.as_str()) {
            Some(log) => [("min.insync.replicas", log.in_sync_min)].into(),
            None => self.defaults.clone(),
        };
        let mut result = DescribeConfigsResult::default();
        for (name, value) in settings {
            let setting = DescribeConfigsResourceResult::default().with_name(name.into());
            result.configs.push(setting.with_value(Some(value.to_string().into())));
        }
        api::DescribeConfigsResponse::default().with_results(vec![result])
    }

    fn leadership_code(&self, session: &Session) -> i16 {
        if session.broker == self.leader { 0 } else { ResponseError::NotLeaderOrFollower.code() }
    }

    fn throttle(&mut self, session: &mut Session) -> i32 {
        let Some(left) = self.over_quota.checked_sub(1) else { return 0 };
        self.over_quota = left;
        session.muted_until = Instant::now() + Duration::from_millis(THROTTLE_MS as u64);
        THROTTLE_MS
    }

    fn list(&self, session: &Session, request: &api::ListOffsetsRequest) -> api::ListOffsetsResponse {
        let log = &self.topics[request.topics[0].name.as_str()];
        let offset = match request.topics[0].partitions[0].timestamp {
            -2 => 0,
            _ if request.replica_id.0 == -1 => log.high_watermark,
            _ => log.end(),
        };
        let found = ListOffsetsPartitionResponse::default().with_error_code(self.leadership_code(session));
        let topic = ListOffsetsTopicResponse::default().with_partitions(vec![found.with_offset(offset)]);
        api::ListOffsetsResponse::default().with_topics(vec![topic])
    }

    fn fetch(&mut self, session: &mut Session, request: &api::FetchRequest) -> api::FetchResponse {
        let response = api::FetchResponse::default().with_throttle_time_ms(self.throttle(session));
        if response.throttle_time_ms > 0 {
            return response;
        }
        let log = &self.topics[request.topics[0].topic.as_str()];
        let wanted = request.topics[0].partitions[0].fetch_offset..log.high_watermark;
        let (options, mut bytes) =
            (RecordEncodeOptions { version: 2, compression: Compression::None }, BytesMut::new());
        for batch in log.batches.iter().filter(|batch| wanted.contains(&batch[batch.len() - 1].offset)) {
            RecordBatchEncoder::encode(&mut bytes, batch, &options).unwrap();
        }
        let found = PartitionData::default().with_error_code(self.leadership_code(session));
        let found = found.with_high_watermark(log.high_watermark).with_records(Some(bytes.freeze()));
        response.with_responses(vec![FetchableTopicResponse::default().with_partitions(vec![found])])
    }

    fn produce(&mut self, session: &mut Session, request: &api::ProduceRequest) -> api::ProduceResponse {
        assert_eq!(request.acks, -1);
        let topic = &request.topic_data[0];
        let batch = RecordBatchDecoder::decode(&mut topic.partition_data[0].records.clone().unwrap()).unwrap();
        let mut found = PartitionProduceResponse::default().with_error_code(self.leadership_code(session));
        if found.error_code == 0 {
            match self.append(&topic.name, batch.records) {
                Ok(offset) => found.base_offset = offset,
                Err(error) => found.error_code = error.code(),
            }
        }
        let topic = TopicProduceResponse::default().with_partition_responses(vec![found]);
        api::ProduceResponse::default().with_responses(vec![topic]).with_throttle_time_ms(self.throttle(session))
    }

    fn append(&mut self, name: &str, batch: Vec<Record>) -> Result<i64, ResponseError> {
        if let Some((_, error)) = self.refused_producer.filter(|(id, _)| *id == batch[0].producer_id) {
            return Err(error);
        }
        if self.live(self.topics[name].replicas).len() < self.topics[name].in_sync_min {
            return Err(ResponseError::NotEnoughReplicas);
        }
        let offset = self.topics.get_mut(name).unwrap().append(batch)?;
        if self.is_stalled { Err(ResponseError::RequestTimedOut) } else { Ok(offset) }
    }
}
