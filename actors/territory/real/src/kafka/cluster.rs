//! What concerns no single partition: finding a broker, creating a topic, and checking its settings.

use super::Engine;
use super::connection::{Connection, Error, PATIENCE, broken, check};
use host::gateway::Health;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{BrokerId, CreateTopicsRequest, DescribeConfigsRequest};
use kafka_protocol::messages::{MetadataRequest, MetadataResponse, TopicName};
use std::time::Duration;
use tokio::task::JoinSet;

/// The replicas of a new topic, if there are that many brokers.
const REPLICAS: usize = 3;
/// A retention below this is reported, in milliseconds.
const RETENTION_MS_MIN: i64 = 3_600_000;
/// The type of resource whose settings are described.
const TOPIC: i8 = 2;

impl Engine {
    /// Checks that a server answers, and takes the credentials. Blocks.
    ///
    /// # Errors
    /// Why none does.
    pub fn reach(&self) -> Result<(), String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let probe = async { metadata(&mut self.any_broker().await?, None).await };
        runtime.map_err(|why| why.to_string())?.block_on(probe).map(drop).map_err(|why| why.to_string())
    }

    /// The first of the URL's servers that answers. One that hangs must not delay the others.
    pub(super) async fn any_broker(&self) -> Result<Connection, Error> {
        let mut dials = JoinSet::new();
        for address in self.servers.addresses.clone() {
            let engine = self.clone();
            dials.spawn(async move { Connection::open(&engine, &address).await });
        }
        let mut failures = Vec::new();
        while let Some(dialled) = dials.join_next().await {
            match dialled.map_err(broken)? {
                Ok(connection) => return connection.check_versions().map(|()| connection),
                Err(why) => failures.push(why.to_string()),
            }
        }
        Err(broken(failures.join("; ")))
    }

    /// A connection to the leader of the topic's partition 0. Creates the topic if it is missing.
    pub(super) async fn leader(&self, name: &TopicName, health: &Health) -> Result<Connection, Error> {
        let mut broker = self.any_broker().await?;
        let mut known = metadata(&mut broker, Some(name)).await?;
        if known.topics.iter().all(|topic| topic.error_code == ResponseError::UnknownTopicOrPartition.code()) {
            self.create(name, &known).await?;
            // Brokers learn of a new topic a little later.
            tokio::time::sleep(Duration::from_millis(100)).await;
            known = metadata(&mut broker, Some(name)).await?;
        }
        let topic = known.topics.first().ok_or_else(|| broken("Kafka does not describe the topic"))?;
        check(topic.error_code, None)?;
        let partition = topic.partitions.iter().find(|partition| partition.partition_index == 0);
        let partition = partition.ok_or_else(|| broken("the topic has no partition"))?;
        if partition.replica_nodes.len() == 1 && known.brokers.len() > 1 && self.replicas != Some(1) {
            health.advise(format!("topic {} has one replica, so a broker's failure stops it: add replicas", name.0));
        }
        Connection::open(self, &address(&known, partition.leader_id)?).await
    }

    async fn create(&self, name: &TopicName, known: &MetadataResponse) -> Result<(), Error> {
        let replicas = self.replicas.unwrap_or(known.brokers.len().clamp(1, REPLICAS) as i16);
        let topic = CreatableTopic::default().with_name(name.clone()).with_num_partitions(1);
        let request = CreateTopicsRequest::default().with_topics(vec![topic.with_replication_factor(replicas)]);
        let mut controller = Connection::open(self, &address(known, known.controller_id)?).await?;
        let created = controller.ask(&request.with_timeout_ms(PATIENCE.as_millis() as i32 / 2)).await?;
        match created.topics.iter().try_for_each(|topic| check(topic.error_code, topic.error_message.as_ref())) {
            Ok(()) | Err(Error::Refused(ResponseError::TopicAlreadyExists, _)) => Ok(()),
            Err(why) => Err(broken(format!("it cannot be created: {why}; create it with one partition"))),
        }
    }
}

pub(super) async fn metadata(broker: &mut Connection, topic: Option<&TopicName>) -> Result<MetadataResponse, Error> {
    let topics = topic.map(|name| MetadataRequestTopic::default().with_name(Some(name.clone())));
    let request = MetadataRequest::default().with_topics(Some(Vec::from_iter(topics)));
    let response = broker.ask(&request.with_allow_auto_topic_creation(false)).await;
    // A broker that demands a login closes the connection at the first other request.
    response.map_err(|why| broken(format!("{why}; is Kafka running, and does it need `user` and `password`?")))
}

fn address(known: &MetadataResponse, id: BrokerId) -> Result<String, Error> {
    let broker = known.brokers.iter().find(|broker| broker.node_id == id);
    let broker = broker.ok_or(Error::Refused(ResponseError::LeaderNotAvailable, String::new()))?;
    let (host, port) = (broker.host.as_str(), broker.port);
    Ok(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
}

/// Reports the settings of a topic that lose or refuse records. It changes none, and a user may lack the right to see them.
pub(super) async fn advise(broker: &mut Connection, name: &TopicName, health: &Health) -> Result<(), Error> {
    let resource = DescribeConfigsResource::default().with_resource_type(TOPIC).with_resource_name(name.0.clone());
    let request = DescribeConfigsRequest::default().with_resources(vec![resource.with_configuration_keys(None)]);
    for setting in broker.ask(&request).await?.results.iter().flat_map(|result| &result.configs) {
        let value = setting.value.as_deref().unwrap_or_default();
        let advice = match setting.name.as_str() {
            "cleanup.policy" if value.contains("compact") => "it refuses records without a key: make it `delete`",
            "unclean.leader.election.enable" if value == "true" => "it may lose records: make it `false`",
            "retention.ms" if value.parse().is_ok_and(|ms| (0..RETENTION_MS_MIN).contains(&ms)) => {
                "a reader that pauses misses records: keep them for an hour or more"
            }
            _ => continue,
        };
        health.advise(format!("topic {} has {}={}, so {advice}", name.0, setting.name, value.escape_debug()));
    }
    Ok(())
}
