//! The state that all topics share: the known brokers, one connection for metadata, and one to the controller.

use super::Engine;
use super::connection::{Connection, Error, broken, check, retried};
use super::dialler::Dialler;
use super::settings::{self, REPLICAS, Replication};
use host::gateway::Health;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{BrokerId, MetadataRequest, MetadataResponse, TopicName};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// Metadata lists only live brokers. One that it has left out for so long is forgotten.
const REMEMBERED_FOR: Duration = Duration::from_secs(3_600);
/// A broker that is cut off from its cluster names outdated leaders, so searches move to the next broker after so long.
const ROTATE_AFTER: Duration = Duration::from_secs(5);

pub(super) struct Cluster {
    pub(super) dialler: Arc<Dialler>,
    directory: Mutex<Directory>,
    controller: Mutex<Option<Controller>>,
}

#[derive(Default)]
struct Directory {
    connection: Option<Connection>,
    brokers: BTreeMap<BrokerId, Broker>,
    dials: usize,
}

struct Broker {
    address: String,
    listed_at: Instant,
}

struct Controller {
    connection: Connection,
    defaults: Replication,
}

/// Where a topic's partition 0 is.
pub(super) struct Placement {
    leader: BrokerId,
    pub(super) replicas: usize,
    pub(super) in_sync: usize,
}

impl Placement {
    pub(super) fn of(known: &MetadataResponse) -> Result<Placement, Error> {
        let topic = known.topics.first().ok_or_else(|| broken("Kafka does not describe the topic"))?;
        check(topic.error_code, None)?;
        let partition = topic.partitions.iter().find(|partition| partition.partition_index == 0);
        let partition = partition.ok_or_else(|| broken("the topic has no partition"))?;
        // tansu lists its only broker once for each replica.
        let count = |brokers: &[BrokerId]| BTreeSet::from_iter(brokers).len();
        Ok(Placement {
            leader: partition.leader_id,
            replicas: count(&partition.replica_nodes),
            in_sync: count(&partition.isr_nodes),
        })
    }
}

impl Engine {
    /// Checks that a server answers, and takes the credentials. Blocks.
    ///
    /// # Errors
    /// Why none does.
    pub fn reach(&self) -> Result<(), String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let cluster = Cluster::new(self.clone());
        runtime.map_err(|why| why.to_string())?.block_on(cluster.probe()).map_err(|why| why.to_string())
    }
}

impl Cluster {
    pub(super) fn new(engine: Engine) -> Arc<Cluster> {
        let dialler = Arc::new(Dialler::new(engine));
        Arc::new(Cluster { dialler, directory: Mutex::default(), controller: Mutex::default() })
    }

    pub(super) fn engine(&self) -> &Engine {
        &self.dialler.engine
    }

    /// Checks that a broker answers, and learns of the others.
    pub(super) async fn probe(&self) -> Result<(), Error> {
        self.describe(&metadata_of(None)).await.map(drop)
    }

    async fn describe(&self, request: &MetadataRequest) -> Result<MetadataResponse, Error> {
        // Not `Closed`, so that the caller does not multiply the retries.
        retried(|| self.describe_once(request)).await.map_err(broken)
    }

    async fn describe_once(&self, request: &MetadataRequest) -> Result<MetadataResponse, Error> {
        let mut directory = self.directory.lock().await;
        let mut connection = match directory.connection.take().filter(Connection::is_logged_in) {
            Some(connection) => connection,
            None => self.dialler.open_any(directory.next_addresses(self.engine())).await?,
        };
        let known = connection.ask(request).await?;
        directory.connection = Some(connection);
        for broker in &known.brokers {
            let address = address(&known, broker.node_id)?;
            directory.brokers.insert(broker.node_id, Broker { address, listed_at: Instant::now() });
        }
        directory.brokers.retain(|_, broker| broker.listed_at.elapsed() < REMEMBERED_FOR);
        Ok(known)
    }

    /// The address of the leader of the topic's partition 0. Creates the topic if it is missing.
    pub(super) async fn leader(&self, name: &TopicName, health: &Health) -> Result<String, Error> {
        self.directory.lock().await.connection.take_if(|connection| connection.opened_at.elapsed() > ROTATE_AFTER);
        let request = metadata_of(Some(name));
        let mut known = self.describe(&request).await?;
        if known.topics.iter().all(|topic| topic.error_code == ResponseError::UnknownTopicOrPartition.code()) {
            self.create(name, &known).await?;
            // Brokers learn of a new topic a little later.
            tokio::time::sleep(Duration::from_millis(100)).await;
            known = self.describe(&request).await?;
        }
        let Placement { leader, replicas, .. } = Placement::of(&known)?;
        if replicas < self.engine().replicas.unwrap_or(REPLICAS).min(REPLICAS) as usize {
            health.advise(format!(
                "topic {} has fewer than three replicas, so one broker's failure stops it: \
                 add replicas, or accept that with `replicas={replicas}`",
                name.0
            ));
        }
        address(&known, leader)
    }

    async fn create(&self, name: &TopicName, known: &MetadataResponse) -> Result<(), Error> {
        let mut kept = self.controller.lock().await;
        let mut controller = match kept.take().filter(|controller| controller.connection.is_logged_in()) {
            Some(controller) => controller,
            None => self.open_controller(known).await?,
        };
        let created = match self.create_at(&mut controller, name).await {
            Ok(()) | Err(Error::Refused(ResponseError::TopicAlreadyExists, _)) => Ok(()),
            Err(why @ (Error::Broken(_) | Error::Closed(_) | Error::Refused(ResponseError::NotController, _))) => {
                return Err(why);
            }
            Err(why @ Error::Refused(ResponseError::InvalidReplicationFactor, _)) => {
                Err(format!("{why}; start the brokers that are down, or ask for fewer with `replicas=N`"))
            }
            Err(why) => Err(format!("{why}; create it with one partition")),
        };
        *kept = Some(controller);
        created.map_err(|why| broken(format!("it cannot be created: {why}")))
    }

    async fn open_controller(&self, known: &MetadataResponse) -> Result<Controller, Error> {
        let address = address(known, known.controller_id)?;
        let mut connection = self.dialler.open(&address).await?;
        Ok(match settings::replication(&mut connection, known.controller_id).await {
            Ok(defaults) => Controller { connection, defaults },
            // Not every server of Kafka's protocol describes its settings.
            Err(_) => Controller { connection: self.dialler.open(&address).await?, defaults: Replication::DEFAULT },
        })
    }

    /// Only the controller knows the brokers that are down, so it is asked for all replicas first.
    async fn create_at(&self, controller: &mut Controller, name: &TopicName) -> Result<(), Error> {
        let mut wanted = controller.defaults;
        wanted.replicas = self.engine().replicas.unwrap_or(wanted.replicas);
        let created = settings::create(&mut controller.connection, name, wanted).await;
        if self.engine().replicas.is_none()
            && matches!(created, Err(Error::Refused(ResponseError::InvalidReplicationFactor, _)))
        {
            let size = self.size().await?;
            if size < wanted.replicas as usize {
                wanted.replicas = size as i16;
                return settings::create(&mut controller.connection, name, wanted).await;
            }
        }
        created
    }

    /// Counts the brokers that were listed lately or have a replica of any topic.
    async fn size(&self) -> Result<usize, Error> {
        let all = self.describe(&metadata_of(None).with_topics(None)).await?;
        let mut brokers: BTreeSet<BrokerId> = self.directory.lock().await.brokers.keys().copied().collect();
        for partition in all.topics.iter().flat_map(|topic| &topic.partitions) {
            brokers.extend(&partition.replica_nodes);
        }
        Ok(brokers.len())
    }
}

impl Directory {
    /// The brokers of the URL, and those that the cluster has named. Each call starts with another one.
    fn next_addresses(&mut self, engine: &Engine) -> Vec<String> {
        let mut addresses = engine.servers.addresses.clone();
        for broker in self.brokers.values() {
            if !addresses.contains(&broker.address) {
                addresses.push(broker.address.clone());
            }
        }
        let first = self.dials % addresses.len().max(1);
        addresses.rotate_left(first);
        self.dials = self.dials.wrapping_add(1);
        addresses
    }
}

/// Asks for the live brokers, and perhaps one topic.
pub(super) fn metadata_of(topic: Option<&TopicName>) -> MetadataRequest {
    let topics = topic.map(|name| MetadataRequestTopic::default().with_name(Some(name.clone())));
    MetadataRequest::default().with_topics(Some(Vec::from_iter(topics))).with_allow_auto_topic_creation(false)
}

fn address(known: &MetadataResponse, id: BrokerId) -> Result<String, Error> {
    let broker = known.brokers.iter().find(|broker| broker.node_id == id);
    let broker = broker.ok_or(Error::Refused(ResponseError::LeaderNotAvailable, String::new()))?;
    let (host, port) = (broker.host.as_str(), broker.port);
    Ok(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
}
