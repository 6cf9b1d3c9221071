//! The settings of topics: those that a new one gets, and advice on those of an existing one.

use super::connection::{Connection, Error, REQUEST_TIMEOUT, check};
use host::gateway::Health;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::{BrokerId, CreateTopicsRequest, DescribeConfigsRequest, TopicName};

/// The replicas of a new topic, if the cluster has that many brokers and no higher default.
pub(super) const REPLICAS: i16 = 3;
/// So many replicas have an acknowledged batch, unless the topic has only one.
pub(super) const IN_SYNC_MIN: i16 = 2;
/// A retention below this is reported, in milliseconds.
const RETENTION_MS_MIN: i64 = 3_600_000;
const REPLICAS_KEY: &str = "default.replication.factor";
const IN_SYNC_KEY: &str = "min.insync.replicas";
/// The types of resource whose settings are described.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

#[derive(Clone, Copy)]
pub(super) struct Replication {
    pub(super) replicas: i16,
    in_sync_min: i16,
}

impl Replication {
    pub(super) const DEFAULT: Replication = Replication { replicas: REPLICAS, in_sync_min: IN_SYNC_MIN };
}

/// Our defaults, or the broker's if they are higher and the user may see them. Kafka's own are both 1.
pub(super) async fn replication(broker: &mut Connection, id: BrokerId) -> Result<Replication, Error> {
    let resource = DescribeConfigsResource::default().with_resource_type(BROKER);
    let resource = resource.with_resource_name(id.0.to_string().into());
    let resource = resource.with_configuration_keys(Some(vec![REPLICAS_KEY.into(), IN_SYNC_KEY.into()]));
    let described = broker.ask(&DescribeConfigsRequest::default().with_resources(vec![resource])).await?;
    let mut wanted = Replication::DEFAULT;
    for setting in described.results.iter().flat_map(|result| &result.configs) {
        let Ok(value) = setting.value.as_deref().unwrap_or_default().parse() else { continue };
        match setting.name.as_str() {
            REPLICAS_KEY => wanted.replicas = REPLICAS.max(value),
            IN_SYNC_KEY => wanted.in_sync_min = IN_SYNC_MIN.max(value),
            _ => {}
        }
    }
    Ok(wanted)
}

pub(super) async fn create(controller: &mut Connection, name: &TopicName, wanted: Replication) -> Result<(), Error> {
    let in_sync = wanted.in_sync_min.min(wanted.replicas).to_string();
    let in_sync = CreatableTopicConfig::default().with_name(IN_SYNC_KEY.into()).with_value(Some(in_sync.into()));
    let topic = CreatableTopic::default().with_name(name.clone()).with_num_partitions(1).with_configs(vec![in_sync]);
    let request = CreateTopicsRequest::default().with_topics(vec![topic.with_replication_factor(wanted.replicas)]);
    let created = controller.ask(&request.with_timeout_ms(REQUEST_TIMEOUT.as_millis() as i32 / 2)).await?;
    created.topics.iter().try_for_each(|topic| check(topic.error_code, topic.error_message.as_ref()))
}

/// Reports the settings of a topic that lose or refuse records. It changes none, and a user may lack the right to see them.
pub(super) async fn advise(
    broker: &mut Connection,
    name: &TopicName,
    has_followers: bool,
    health: &Health,
) -> Result<(), Error> {
    let resource = DescribeConfigsResource::default().with_resource_type(TOPIC).with_resource_name(name.0.clone());
    let request = DescribeConfigsRequest::default().with_resources(vec![resource.with_configuration_keys(None)]);
    for setting in broker.ask(&request).await?.results.iter().flat_map(|result| &result.configs) {
        let value = setting.value.as_deref().unwrap_or_default();
        let advice = match setting.name.as_str() {
            "cleanup.policy" if value.contains("compact") => "it refuses records without a key: make it `delete`",
            "unclean.leader.election.enable" if value == "true" => "it may lose records: make it `false`",
            IN_SYNC_KEY if has_followers && value == "1" => "Kafka acknowledges what only one broker has: make it 2",
            "retention.ms" if value.parse().is_ok_and(|ms| (0..RETENTION_MS_MIN).contains(&ms)) => {
                "a reader that pauses misses records: keep them for an hour or more"
            }
            _ => continue,
        };
        health.advise(format!("topic {} has {}={}, so {advice}", name.0, setting.name, value.escape_debug()));
    }
    Ok(())
}
