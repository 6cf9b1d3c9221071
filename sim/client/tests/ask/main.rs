//! Questions to a small actor on real nodes that are silent, stopped or strange.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "a test of the real world uses it, and fails by panicking"
)]

mod versions;

use client::rig::{Rig, in_system};
use client::{AskError, Client, Cluster, QUESTIONS_MAX, blocking};
use component::{Ctx, Request, Service};
use contract::calls::Retry;
use contract::{Duration, Halt};
use serde::{Deserialize, Serialize};
use std::assert_matches;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

/// Asks an echo for this number.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Shout(u64);
component::request!(Shout => Echoed = "test.shout/1");

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Echoed {
    number: u64,
    /// The echo that answers.
    by: u32,
    /// How often it has heard the question under this id.
    heard: u64,
}

component::config! {
    /// Configuration of an echo.
    pub struct Config {
        index: u32 = index(),
        deaf: u64 = count(0, 0..=1_000_000, "repetitions of a question that get no answer"),
        deaf_nodes: u32 = count(0, 0..=16, "nodes that never answer, from the first"),
    }
}

/// Answers a question once it has been asked often enough.
#[derive(Clone, Debug)]
struct Echo {
    config: Arc<Config>,
    heard: BTreeMap<u64, u64>,
}

impl Service for Echo {
    type Config = Config;
    type Heard = Request<Shout>;
    type Timer = !;

    fn boot(config: &Arc<Config>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Echo { config: Arc::clone(config), heard: BTreeMap::new() })
    }

    fn hear(
        &mut self,
        Request { call, question: Shout(number) }: Request<Shout>,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Halt> {
        let heard = self.heard.entry(call.id).or_default();
        *heard += 1;
        if self.config.index >= self.config.deaf_nodes && *heard > self.config.deaf {
            call.reply(Echoed { number, by: self.config.index, heard: *heard }, ctx);
        }
        Ok(())
    }
}

component::roles! {
    system "echo": "repeats numbers" { "echo" => Echo }
}

fn retry(first_ms: u64, deadline_ms: u64) -> Retry {
    let first = Duration::from_millis(first_ms);
    Retry { first, longest: first, deadline: Some(Duration::from_millis(deadline_ms)) }
}

#[test]
fn an_unanswered_question_is_repeated_under_its_id() {
    in_system(async {
        let rig = Rig::start(&roles(), &[("echo", 1)], &[("deaf", 2)]);
        let answer = Client::new(&rig.cluster()).ask(Shout(7), retry(50, 10_000)).await;
        assert_eq!(answer, Ok(Echoed { number: 7, by: 0, heard: 3 }));
    });
}

#[test]
fn callers_who_choose_one_id_send_one_request() {
    in_system(async {
        let rig = Rig::start(&roles(), &[("echo", 1)], &[("deaf", 1)]);
        let (client, cluster) = (Client::new(&rig.cluster()), rig.cluster());
        // The echo answers only the second copy, and neither call sends two.
        let ask = || client.ask_with_id(42, Shout(7), retry(20_000, 10_000));
        let second = Ok(Echoed { number: 7, by: 0, heard: 2 });
        assert_eq!(tokio::join!(ask(), ask()), (second.clone(), second));
        let restarted =
            move || blocking::Client::new(&cluster).unwrap().ask_with_id(42, Shout(7), retry(20_000, 10_000));
        assert_eq!(tokio::task::spawn_blocking(restarted).await.unwrap().unwrap().heard, 3);
    });
}

#[test]
fn silent_and_stopped_nodes_are_left_for_others() {
    in_system(async {
        let mut rig = Rig::start(&roles(), &[("echo", 3)], &[("deaf_nodes", 1)]);
        let client = Client::new(&rig.cluster());
        let by = async || client.ask(Shout(1), retry(100, 10_000)).await.unwrap().by;
        let first = by().await;
        assert_ne!(first, 0);
        assert_eq!(by().await, first, "it stays with the node that answered");
        rig.stop_node(first as usize).await;
        let began = Instant::now();
        let second = by().await;
        assert_eq!(first + second, 3, "the other node that hears");
        assert!(began.elapsed() < Duration::from_secs(2), "a closed connection is noticed at once");
        rig.start_node(first as usize);
        rig.stop_node(second as usize).await;
        assert_eq!(by().await, first, "a node that is back is asked again");
    });
}

#[test]
fn a_silent_node_is_left_even_if_no_question_waits_for_long() {
    in_system(async {
        let rig = Rig::start(&roles(), &[("echo", 2)], &[("deaf_nodes", 1)]);
        // Each client begins with a random node.
        for _ in 0..8 {
            let client = Client::new(&rig.cluster());
            let first = client.ask(Shout(1), retry(5_000, 200)).await;
            let second = client.ask(Shout(1), retry(5_000, 2_000)).await;
            assert!(second.is_ok(), "{first:?}, then {second:?}");
        }
    });
}

#[test]
fn more_questions_than_may_be_open_are_all_answered() {
    in_system(async {
        let rig = Rig::start(&roles(), &[("echo", 2)], &[]);
        let client = Client::new(&rig.cluster());
        // Dropped questions give up their places.
        for _ in 0..2 * QUESTIONS_MAX {
            drop(client.open(Shout(0), retry(1_000, 10_000)).await.unwrap());
        }
        let mut asked = tokio::task::JoinSet::new();
        for number in 0..3 * QUESTIONS_MAX as u64 {
            let client = client.clone();
            asked.spawn(async move { client.ask(Shout(number), retry(5_000, 30_000)).await.unwrap().number });
        }
        let mut numbers = asked.join_all().await;
        numbers.sort_unstable();
        assert!(numbers.into_iter().eq(0..3 * QUESTIONS_MAX as u64));
    });
}

#[test]
fn after_the_deadline_the_error_says_what_was_tried() {
    in_system(async {
        let mut rig = Rig::start(&roles(), &[("echo", 2)], &[("deaf_nodes", 2)]);
        let began = Instant::now();
        let client = Client::new(&rig.cluster());
        let silent = client.ask(Shout(1), retry(100, 500)).await.unwrap_err();
        assert!((500..1_500).contains(&began.elapsed().as_millis()), "{:?}", began.elapsed());
        assert_matches!(&silent, AskError::Unanswered(tried) if tried.nodes.len() == 2, "{silent}");
        assert!(silent.to_string().contains("it did not reply"), "{silent}");

        let stranger =
            Cluster::new("other", rig.cluster().nodes().iter().map(|node| (node.name.clone(), node.address)));
        let refused = Client::new(&stranger).ask(Shout(1), retry(100, 300)).await.unwrap_err();
        assert_matches!(refused, AskError::Unreached(_), "{refused}");
        assert!(refused.to_string().contains("another cluster"), "{refused}");

        rig.stop_node(0).await;
        rig.stop_node(1).await;
        let stopped = client.ask(Shout(1), retry(100, 300)).await.unwrap_err();
        assert_matches!(&stopped, AskError::Unreached(tried) if tried.nodes.len() == 2, "{stopped}");
        assert!(stopped.to_string().contains("nothing listens there"), "{stopped}");
    });
}

#[test]
fn a_slow_refusal_is_not_reported_as_a_timeout() {
    in_system(async {
        let slow = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let nodes = [("echo-0", slow.local_addr().unwrap()), ("echo-1", silent.local_addr().unwrap())];
        let client = Client::new(&Cluster::new("test", nodes));
        let refuse = async {
            let connections = (slow.accept().await, silent.accept().await);
            drop(connections.0);
            connections.1
        };
        let (asked, _open) =
            tokio::join!(client.ask(Shout(1), retry(20, 800)), tokio::time::timeout(Duration::from_secs(5), refuse));
        let Err(AskError::Unreached(tried)) = asked else { panic!("no node has answered the greeting") };
        assert!(!tried.nodes[0].2.contains("timed out") && tried.nodes[1].2.contains("timed out"), "{tried}");
    });
}

#[test]
fn a_client_outlives_the_runtime_that_served_it() {
    in_system(async {
        let rig = Rig::start(&roles(), &[("echo", 1)], &[]);
        let client = Client::new(&rig.cluster());
        let asked = std::thread::spawn(move || {
            for number in 0..2 {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
                let answer = runtime.block_on(client.ask(Shout(number), retry(100, 10_000)));
                assert_eq!(answer.unwrap().number, number);
            }
        });
        while !asked.is_finished() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        asked.join().unwrap();
    });
}

#[test]
fn threads_without_a_runtime_can_ask() {
    in_system(async {
        let rig = Rig::start(&roles(), &[("echo", 1)], &[]);
        let cluster = rig.cluster();
        let asked = std::thread::spawn(move || {
            let client = blocking::Client::new(&cluster).unwrap();
            client.ask(Shout(3), retry(100, 10_000)).unwrap().number
        });
        while !asked.is_finished() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(asked.join().unwrap(), 3);
    });
}
