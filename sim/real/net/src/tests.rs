//! Networks with different lists of processes talk to each other on loopback.

use crate::address::tests::{loopback, resolved_by};
use crate::names::{NOBODY, Names};
use crate::problems::Problem;
use crate::stats::End;
use crate::wire::{self, Greeting, NamedAnswer, NamedGreeting};
use crate::{Address, Content, Delivery, Limits, Mailbox, Network, Trace};
use contract::codec::Frame;
use contract::message::ForChild;
use contract::plan::Directory;
use contract::{Addr, Duration, Payload, ProcessId, Protocol, codec};
use serde::{Deserialize, Serialize};
use std::assert_matches;
use std::pin::Pin;
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Letter {
    reply_to: Addr<Letter>,
    number: u32,
    mentions: Vec<ProcessId>,
}
contract::message!(Letter = "test.letter/1");

fn letter(reply_to: u32, mentions: &[u32]) -> Box<dyn Payload> {
    let reply_to = Directory::known(ProcessId(reply_to)).of_child(u64::MAX);
    let letter = Letter { reply_to, number: 1, mentions: mentions.iter().copied().map(ProcessId).collect() };
    Box::new(ForChild { child: 1, message: Box::new(letter) })
}

#[derive(Default)]
struct Inbox(Mutex<Vec<Delivery>>);

impl Mailbox for Inbox {
    fn accepts(&self, _: Protocol) -> bool {
        true
    }
    fn offer(&self, delivery: Delivery) -> bool {
        self.0.lock().unwrap().push(delivery);
        true
    }
    fn deliver(&self, delivery: Delivery) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        Box::pin(std::future::ready(self.offer(delivery)))
    }
}

struct Node {
    me: ProcessId,
    network: Network,
    inbox: Arc<Inbox>,
}

impl Node {
    /// Starts the process `me`, whose peers all listen at `peer`.
    fn start(me: u32, names: &[&str], listener: TcpListener, peer: &Address) -> Node {
        let me = ProcessId(me);
        let peers = (0..names.len() as u32).map(|id| (ProcessId(id), peer.ip_or_placeholder()));
        let mut network = Network::new(7, [(me, 1)], peers.collect(), Limits::default());
        let processes = names.iter().map(|name| ((*name).to_owned(), peer.clone()));
        network.use_names(Arc::new(Names::new(processes.collect(), Vec::new())));
        let inbox = Arc::new(Inbox::default());
        network.open([(me, Arc::clone(&inbox) as Arc<dyn Mailbox>)].into());
        network.serve(listener);
        Node { me, network, inbox }
    }

    fn send(&self, to: u32, message: Box<dyn Payload>) {
        self.network.router().send(self.me, ProcessId(to), message, Some(Trace(1))).unwrap();
    }

    async fn expect(&self, from: u32, message: Box<dyn Payload>) {
        let delivery = until(|| self.inbox.0.lock().unwrap().pop()).await;
        let mut expected = Vec::new();
        message.encode(&mut expected).unwrap();
        assert_eq!((delivery.from, delivery.trace), (ProcessId(from), Some(Trace(1))));
        assert_matches!(&delivery.content, Content::Bytes { body, .. } if *body == expected, "{delivery:?}");
    }

    async fn problem(&self) -> Problem {
        until(|| self.network.problems().into_values().next()).await
    }
}

async fn until<T>(found: impl Fn() -> Option<T>) -> T {
    for _ in 0..5_000 {
        if let Some(found) = found() {
            return found;
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    panic!("the condition never held");
}

async fn listen() -> (TcpListener, Address) {
    let listener = TcpListener::bind(loopback(0)).await.unwrap();
    let address = listener.local_addr().unwrap().into();
    (listener, address)
}

async fn pair(a: u32, a_names: &[&str], b: u32, b_names: &[&str]) -> (Node, Node) {
    let ((a_listener, a_address), (b_listener, b_address)) = (listen().await, listen().await);
    (Node::start(a, a_names, a_listener, &b_address), Node::start(b, b_names, b_listener, &a_address))
}

#[tokio::test]
async fn ids_in_headers_and_bodies_arrive_in_the_numbers_of_the_receiver() {
    // Numbers above 250 take more bytes, so the body grows in one direction and shrinks in the other.
    let longer = [&["added"; 300][..], &["a", "b"]].concat();
    let (a, b) = pair(0, &["a", "removed", "b"], 301, &longer).await;
    let client = 1 << 31;
    a.send(2, letter(0, &[2, 1, client]));
    b.expect(300, letter(300, &[301, NOBODY.0, client])).await;
    b.send(300, letter(301, &[300, NOBODY.0]));
    a.expect(2, letter(2, &[0, NOBODY.0])).await;
}

#[tokio::test]
async fn a_peer_that_knows_names_is_not_trusted_with_numbers() {
    let (listener, address) = listen().await;
    let mut peer = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let b = Node::start(1, &["other", "b", "a"], listener, &address);
    let (from, to) = (ProcessId(0), ProcessId(1));
    let mut bytes = wire::greeting(from, to, Greeting { cluster: 7, incarnation: 1 });
    Frame { from, to, protocol: wire::HEARTBEAT, body: wire::KNOWS_NAMES.to_vec() }.write(&mut bytes).unwrap();
    Frame { from, to, protocol: Protocol::of("test.letter/1"), body: Vec::new() }.write(&mut bytes).unwrap();
    peer.write_all(&bytes).await.unwrap();
    until(|| (b.network.stats().ended(End::Greeting) > 0).then_some(())).await;
    assert!(b.inbox.0.lock().unwrap().is_empty());
}

#[tokio::test]
async fn a_refused_node_learns_the_reason() {
    for (names, problem) in [(["other", "b"], Problem::UnknownSender), (["b", "a"], Problem::UnknownReceiver)] {
        let (a, b) = pair(0, &["a", "b"], 1, &names).await;
        a.send(1, letter(0, &[]));
        assert_eq!(a.problem().await, problem);
        assert!(b.inbox.0.lock().unwrap().is_empty() && b.network.problems().is_empty());
    }
}

#[tokio::test]
async fn a_proxy_without_a_backend_does_not_count_as_a_refusal() {
    let (proxy, proxy_address) = listen().await;
    tokio::spawn(async move { while proxy.accept().await.is_ok() {} });
    let behind_proxy = Node::start(0, &["a", "b"], listen().await.0, &proxy_address);
    behind_proxy.send(1, letter(0, &[]));
    assert_eq!(behind_proxy.problem().await, Problem::Dropped);
}

#[tokio::test]
async fn a_link_waits_for_its_host_name_while_the_node_serves_others() {
    static PORT: AtomicU16 = AtomicU16::new(0);
    let name = resolved_by(|_, _| match PORT.load(Ordering::Relaxed) {
        0 => Ok(Vec::new()),
        port => Ok(vec![loopback(port)]),
    });
    let ((a_listener, a_address), (b_listener, b_address)) = (listen().await, listen().await);
    let (a, b) = (Node::start(0, &["a", "b"], a_listener, &name), Node::start(1, &["a", "b"], b_listener, &a_address));
    a.send(1, letter(0, &[]));
    assert_eq!(a.problem().await, Problem::Unresolved);
    b.send(0, letter(1, &[]));
    a.expect(1, letter(1, &[])).await;
    PORT.store(b_address.port(), Ordering::Relaxed);
    b.expect(0, letter(0, &[])).await;
    assert!(a.network.problems().is_empty());
}

#[test]
fn named_greetings_keep_their_bytes_and_no_damage_makes_their_decoders_panic() {
    let greeting = NamedGreeting { cluster: 7, from: "a".to_owned(), to: "b".to_owned(), digest: 9 };
    let answers = [NamedAnswer::OtherNumbers(vec!["a".to_owned()]), NamedAnswer::Refused(Problem::Tls)];
    let bytes = codec::encode(&(greeting, answers)).unwrap();
    assert_eq!(bytes, [7, 1, b'a', 1, b'b', 9, 1, 1, 1, b'a', 2, 3]);
    for (index, value) in (0..bytes.len()).flat_map(|index| (0..=u8::MAX).map(move |value| (index, value))) {
        let mut damaged = bytes.clone();
        damaged[index] = value;
        let _ = codec::decode::<(NamedGreeting, [NamedAnswer; 2])>(&damaged);
    }
}
