//! The gateway's promises, on a scripted cluster.

mod brokers;

use super::{Cluster, Engine, Topic};
use brokers::{Brokers, Log};
use contract::Blob;
use host::gateway::Health;
use kafka_protocol::ResponseError;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// One start of a gateway, whose URL names only broker 0.
struct Gateway {
    cluster: Arc<Cluster>,
    health: Health,
    topic: Topic,
}

impl Gateway {
    fn start(brokers: &Brokers) -> Gateway {
        Gateway::with_options(brokers, "user=me&password=env:CARGO_PKG_NAME&mechanism=PLAIN")
    }

    fn with_options(brokers: &Brokers, options: &str) -> Gateway {
        let url = format!("kafka://127.0.0.1:{}/graph?{options}", brokers.state().ports[0]);
        let (cluster, health) = (Cluster::new(Engine::read(&url).unwrap()), Health::default());
        health.passed("test");
        Gateway { topic: Topic::new(&cluster, 0, &health), cluster, health }
    }

    /// Each letter is a record.
    async fn publish(&self, first: u64, letters: &str) -> Result<bool, String> {
        let records: Vec<Blob> = letters.as_bytes().chunks(1).map(Blob::from).collect();
        self.topic.publish(Some(first), &records).await.map(Option::unwrap).map_err(|why| why.to_string())
    }

    fn warnings(&self) -> usize {
        self.health.condition().unwrap().warnings
    }
}

/// A cluster whose topic has the record `a`.
async fn running(count: i32) -> (Brokers, Gateway) {
    let brokers = Brokers::start(count).await;
    let gateway = Gateway::start(&brokers);
    assert_eq!(gateway.publish(0, "a").await, Ok(true));
    gateway.topic.probe().await.unwrap();
    (brokers, gateway)
}

fn stored(brokers: &Brokers) -> String {
    let state = brokers.state();
    state.topics["graph-0"].batches.iter().flatten().map(|it| char::from(it.value.as_ref().unwrap()[0])).collect()
}

#[track_caller]
fn assert_replicas(brokers: &Brokers, replicas: i32, in_sync_min: usize) {
    let log = &brokers.state().topics["graph-0"];
    assert_eq!((log.replicas, log.in_sync_min), (replicas, in_sync_min));
}

#[tokio::test]
async fn a_new_topic_takes_no_batch_without_a_follower() {
    let (brokers, gateway) = running(3).await;
    brokers.state().down = [1, 2].into();
    assert!(gateway.publish(1, "b").await.unwrap_err().contains("NotEnoughReplicas"));
    brokers.state().down = [2].into();
    assert_eq!(gateway.publish(1, "b").await, Ok(true));
    assert_eq!(gateway.warnings(), 0);
}

#[tokio::test]
async fn an_old_topic_gets_a_warning_and_no_acknowledgement_without_a_follower() {
    let brokers = Brokers::start(3).await;
    brokers.state().topics.insert("graph-0".into(), Log { replicas: 3, in_sync_min: 1, ..Log::default() });
    brokers.state().down = [1, 2].into();
    let gateway = Gateway::start(&brokers);
    gateway.topic.probe().await.unwrap();
    assert!(gateway.publish(0, "a").await.unwrap_err().contains("in sync"));
    assert_eq!(gateway.warnings(), 1);
}

#[tokio::test]
async fn a_batch_that_became_readable_when_the_followers_dropped_out_does_not_count() {
    let (brokers, gateway) = running(3).await;
    brokers.state().is_stalled = true;
    gateway.publish(1, "b").await.unwrap_err();
    brokers.state().is_stalled = false;
    brokers.state().down = [1, 2].into();
    assert!(gateway.publish(1, "b").await.unwrap_err().contains("in sync"));
    assert!(gateway.topic.consume(None).await.is_err(), "a new egress would release the log up to this record");
    brokers.state().down.clear();
    assert_eq!(gateway.publish(1, "b").await, Ok(true));
    assert_eq!(stored(&brokers), "ab");
}

#[tokio::test]
async fn a_longer_batch_is_not_stored_behind_a_stalled_follower() {
    let (brokers, gateway) = running(3).await;
    brokers.state().is_stalled = true;
    for letters in ["b", "bc", "bc", "bc", "bc"] {
        gateway.publish(1, letters).await.unwrap_err();
    }
    assert_eq!(stored(&brokers), "ab");
    brokers.state().is_stalled = false;
    assert_eq!(gateway.publish(1, "bc").await, Ok(false));
    assert_eq!(gateway.publish(2, "c").await, Ok(true));
}

#[tokio::test]
async fn a_new_gateway_does_not_repeat_the_first_batch_behind_a_stalled_follower() {
    let brokers = Brokers::start(3).await;
    brokers.state().is_stalled = true;
    for _ in 0..2 {
        Gateway::start(&brokers).publish(0, "a").await.unwrap_err();
    }
    brokers.state().is_stalled = false;
    assert_eq!(Gateway::start(&brokers).publish(0, "a").await, Ok(true));
    assert_eq!(stored(&brokers), "a");
}

#[tokio::test]
async fn a_producer_that_the_broker_has_forgotten_or_miscounted_is_replaced() {
    for (count, error) in [(3, ResponseError::UnknownProducerId), (1, ResponseError::DuplicateSequenceNumber)] {
        let (brokers, gateway) = running(count).await;
        brokers.state().refused_producer = Some((1, error));
        gateway.publish(1, "b").await.unwrap_err();
        assert_eq!(gateway.publish(1, "b").await, Ok(true));
    }
}

#[tokio::test]
async fn the_brokers_that_the_cluster_names_replace_that_of_the_url() {
    let (brokers, gateway) = running(3).await;
    brokers.state().down = [0].into();
    brokers.state().leader = 1;
    gateway.cluster.probe().await.unwrap();
    assert_eq!(gateway.publish(1, "b").await, Ok(true));
    gateway.topic.probe().await.unwrap();
}

#[tokio::test]
async fn closed_connections_and_a_new_leader_are_no_failure() {
    let (brokers, gateway) = running(3).await;
    brokers.state().generation += 1;
    assert_eq!(gateway.publish(1, "b").await, Ok(true));
    gateway.topic.probe().await.unwrap();
    brokers.state().generation += 1;
    gateway.cluster.probe().await.unwrap();
    assert_eq!(gateway.publish(2, "c").await, Ok(true));
    brokers.state().leader = 2;
    assert_eq!(gateway.publish(3, "d").await, Ok(true));
    assert_eq!(gateway.topic.consume(Some(0)).await.unwrap().unwrap().records.len(), 4);
}

#[tokio::test]
async fn an_expired_session_is_no_failure() {
    let brokers = Brokers::start(3).await;
    brokers.state().session_ms = 500;
    let gateway = Gateway::start(&brokers);
    assert_eq!(gateway.publish(0, "a").await, Ok(true));
    brokers.state().session_ms = 0;
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(gateway.publish(1, "b").await, Ok(true));
}

#[tokio::test]
async fn a_topic_that_is_created_during_a_restart_has_three_replicas() {
    for is_kraft in [true, false] {
        let brokers = Brokers::start(3).await;
        brokers.state().is_kraft = is_kraft;
        brokers.state().down = [2].into();
        let gateway = Gateway::start(&brokers);
        if !is_kraft {
            brokers.state().topics.insert("other".into(), Log { replicas: 3, ..Log::default() });
            assert!(gateway.publish(0, "a").await.unwrap_err().contains("replicas=N"));
            brokers.state().down.clear();
        }
        assert_eq!(gateway.publish(0, "a").await, Ok(true));
        assert_replicas(&brokers, 3, 2);
    }
}

#[tokio::test]
async fn higher_defaults_of_the_cluster_are_kept() {
    let brokers = Brokers::start(5).await;
    brokers.state().defaults = [("default.replication.factor", 5), ("min.insync.replicas", 3)].into();
    assert_eq!(Gateway::start(&brokers).publish(0, "a").await, Ok(true));
    assert_replicas(&brokers, 5, 3);
}

#[tokio::test]
async fn a_server_without_a_login_that_describes_no_settings_can_be_used() {
    let brokers = Brokers::start(3).await;
    brokers.state().hides_settings = true;
    let gateway = Gateway::with_options(&brokers, "tls=false");
    assert_eq!(gateway.publish(0, "a").await, Ok(true));
    gateway.topic.probe().await.unwrap();
    assert_replicas(&brokers, 3, 2);
}

#[tokio::test]
async fn a_small_cluster_gets_fewer_replicas_and_a_warning() {
    for count in [1, 2] {
        let (brokers, gateway) = running(count).await;
        assert_replicas(&brokers, count, count as usize);
        assert_eq!(gateway.warnings(), 1);
    }
}

#[tokio::test]
async fn a_quota_delays_requests_and_is_no_failure() {
    let (brokers, gateway) = running(3).await;
    brokers.state().over_quota = 5;
    assert_eq!(gateway.publish(1, "b").await, Ok(true));
    assert_eq!(gateway.publish(2, "c").await, Ok(true));
    assert_eq!(gateway.topic.consume(Some(0)).await.unwrap().unwrap().records.len(), 3);
    assert_eq!(brokers.state().early, 0);
    assert_eq!(gateway.warnings(), 1);
}

#[tokio::test]
async fn all_topics_share_the_pause_after_a_failed_login() {
    let brokers = Brokers::start(3).await;
    brokers.state().refuses_logins = true;
    let (gateway, start) = (Gateway::start(&brokers), Instant::now());
    for number in 0..200 {
        let why = Topic::new(&gateway.cluster, number, &gateway.health).probe().await.unwrap_err();
        assert!(why.to_string().contains("cannot log in"), "{why}");
    }
    let logins = brokers.state().logins as u128;
    assert!(logins <= 1 + start.elapsed().as_millis() / 100, "{logins} logins");
    brokers.state().refuses_logins = false;
    tokio::time::sleep(Duration::from_secs(1)).await;
    gateway.topic.probe().await.unwrap();
}

#[tokio::test]
async fn a_refused_request_costs_no_login() {
    let (brokers, gateway) = running(3).await;
    brokers.state().refused_producer = Some((1, ResponseError::TopicAuthorizationFailed));
    for _ in 0..50 {
        gateway.publish(1, "b").await.unwrap_err();
    }
    let logins = brokers.state().logins;
    assert!(logins < 20, "{logins} logins");
}

#[tokio::test]
async fn a_name_that_scram_cannot_carry_is_reported_with_the_remedy() {
    let brokers = Brokers::start(1).await;
    brokers.state().refuses_logins = true;
    let why =
        Gateway::with_options(&brokers, "user=zo%C3%AB&password=env:CARGO_PKG_NAME").publish(0, "a").await.unwrap_err();
    assert!(why.contains("ASCII"), "{why}");
}
