//! The client library against a real service of three members, some of which stop.

use client::rig::{Rig, in_system};
use contract::{Blob, Duration};
use std::assert_matches;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use stormproof_systems::consensus::real::{Change, Client, Cluster, Error, Keys, Row, Step, Transaction, blocking};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

fn three() -> Rig {
    Rig::start(&consensus::roles(), &[("rcs", 3)], &[])
}

fn blob(text: &str) -> Blob {
    text.as_bytes().into()
}

/// Waits for a leader and returns its place in the rig.
async fn leader(client: &Client) -> usize {
    loop {
        let members = client.status().await;
        let leads = |member: &stormproof_systems::consensus::real::status::Member| {
            member.state.as_ref().is_ok_and(|state| state.leader.as_ref() == Some(&member.node.name))
        };
        if let Some(leader) = members.iter().position(leads) {
            return leader;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[test]
fn keys_are_written_compared_listed_and_deleted() {
    in_system(async {
        let rig = three();
        let client = Client::new(&rig.cluster()).unwrap();
        let first = client.put("a/1", "one").await.unwrap();
        assert_eq!(client.swap("a/1", first, "two").await, Ok(Some(first + 1)));
        assert_eq!(client.swap("a/1", first, "three").await, Ok(None), "somebody has changed it");
        assert_eq!(client.swap("a/2", 0, "new").await, Ok(Some(first + 2)));
        let row = client.get("a/1").await.unwrap().unwrap();
        assert_eq!((&*row.value, row.version), (b"two".as_slice(), 2));

        // More than fits into one reply.
        for key in 0..60 {
            client.put(format!("b/{key:02}"), vec![key; 8_000]).await.unwrap();
        }
        let all = client.list(Keys::Prefix(blob("b/"))).await.unwrap();
        let keys: Vec<Blob> = all.rows.iter().map(|row| row.key.clone()).collect();
        assert_eq!(keys, (0..60).map(|key| blob(&format!("b/{key:02}"))).collect::<Vec<_>>());
        assert!(client.read(Keys::Prefix(blob("b/")), 0, 0).await.unwrap().more, "it takes several pages");

        assert_eq!(client.delete(Keys::Prefix(blob("b/"))).await, Ok(60));
        assert_eq!(client.get("b/01").await, Ok(None));
        let empty = client.put("", "value").await.unwrap_err();
        assert_matches!(empty, Error::Invalid(_), "{empty}");
    });
}

#[test]
fn while_a_member_is_down_only_that_one_may_lose_its_disk() {
    in_system(async {
        let mut rig = three();
        let client = Client::new(&rig.cluster()).unwrap();
        let allows = async |node| {
            while client.may_lose(node).await.is_err() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        allows("rcs-0").await;
        rig.stop_node(2).await;
        allows("rcs-2").await;
        assert!(client.may_lose("rcs-0").await.is_err());
    });
}

#[test]
fn only_the_leader_describes_leases() {
    use consensus::member::admin::{Answer, Ask};
    in_system(async {
        let rig = three();
        let (cluster, ttl) = (rig.cluster(), Duration::from_secs(60));
        let client = Client::new(&cluster).unwrap();
        let lease = client.lease(ttl).await.unwrap();
        let then = vec![Step::Put { key: blob("key"), value: blob("value"), lease: lease.number() }];
        client.transact(Transaction { then, ..Transaction::default() }).await.unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
        let leader = leader(&client).await;
        let ask = async |node: usize, ask: Ask| {
            let retry = contract::calls::Retry { first: ttl, longest: ttl, deadline: None };
            client::Client::new(&cluster.alone(&cluster.nodes()[node % 3])).ask(ask, retry).await.unwrap()
        };
        assert_matches!(ask(leader + 1, Ask::Leases).await, Answer::NotLeader { .. });
        assert_eq!(ask(leader, Ask::Leases).await, Answer::Leases(vec![lease.number()]));
        assert_eq!(ask(leader, Ask::Lease(lease.number() + 1)).await, Answer::Lease(None));
        let Answer::Lease(Some(status)) = ask(leader, Ask::Lease(lease.number())).await else { panic!("it runs") };
        assert!((30_000..=59_900).contains(&status.left_ms), "{status:?}");
        assert_eq!((status.ttl_ms, status.keys), (60_000, Some(vec![blob("key")])));
    });
}

#[test]
fn a_refused_change_has_a_typed_reason() {
    use consensus::member::admin::{Ask, Refusal};
    in_system(async {
        let rig = three();
        let cluster = rig.cluster();
        let client = Client::new(&cluster).unwrap();
        client.put("key", "value").await.unwrap();
        let leader = client::Client::new(&cluster.alone(&cluster.nodes()[leader(&client).await]));
        let stranger = consensus::raft::MemberId { slot: 9, disk: 9 };
        let wait = Duration::from_secs(60);
        let retry = contract::calls::Retry { first: wait, longest: wait, deadline: None };
        let reply = leader.ask(Ask::Transfer(stranger), retry).await.unwrap();
        assert_eq!(reply.refusal(), Some(Refusal::NotApplicable), "{reply:?}");
    });
}

/// Passes bytes on to a node. When `cut` is set, it swallows the next answer and breaks the connection.
async fn cutting_proxy(to: SocketAddr, cut: Arc<AtomicBool>) -> SocketAddr {
    /// Length of a heartbeat, which is no reply.
    const HEARTBEAT: usize = 32;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (mut near, _) = listener.accept().await.unwrap();
            let cut = Arc::clone(&cut);
            tokio::spawn(async move {
                let mut far = TcpStream::connect(to).await.unwrap();
                let (mut questions, mut answers) = (vec![0; 1 << 16], vec![0; 1 << 16]);
                loop {
                    tokio::select! {
                        read = near.read(&mut questions) => match read {
                            Ok(len @ 1..) => far.write_all(&questions[..len]).await.unwrap(),
                            _ => return,
                        },
                        read = far.read(&mut answers) => match read {
                            Ok(len) if len > HEARTBEAT && cut.swap(false, Ordering::Relaxed) => return,
                            Ok(len @ 1..) => near.write_all(&answers[..len]).await.unwrap(),
                            _ => return,
                        },
                    }
                }
            });
        }
    });
    address
}

#[test]
fn a_write_whose_answer_is_lost_is_repeated_and_done_once() {
    in_system(async {
        let rig = three();
        let direct = Client::new(&rig.cluster()).unwrap();
        let node = &rig.cluster().nodes()[leader(&direct).await].clone();
        let cut = Arc::new(AtomicBool::new(false));
        let proxy = cutting_proxy(node.address, Arc::clone(&cut)).await;
        let client = Client::new(&Cluster::new(rig.cluster().name(), [(node.name.clone(), proxy)])).unwrap();
        client.put("counter", "0").await.unwrap();
        for round in 1..=10 {
            cut.store(true, Ordering::Relaxed);
            let revision = client.put("counter", round.to_string()).await.unwrap();
            assert!(!cut.load(Ordering::Relaxed), "an answer was lost");
            let Row { version, modified, .. } = direct.get("counter").await.unwrap().unwrap();
            assert_eq!((version, modified), (round + 1, revision), "written once, and its own revision is returned");
        }
    });
}

#[test]
fn a_leader_that_only_this_client_cannot_reach_is_asked_through_others() {
    in_system(async {
        let rig = three();
        let leader = leader(&Client::new(&rig.cluster()).unwrap()).await;
        // Connections to it are accepted, but nobody reads them.
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let cluster = rig.cluster();
        let nodes = cluster.nodes().iter().enumerate().map(|(index, node)| {
            (node.name.clone(), if index == leader { silent.local_addr().unwrap() } else { node.address })
        });
        let client = Client::new(&Cluster::new(cluster.name(), nodes)).unwrap();
        let began = Instant::now();
        for number in 1..=20 {
            client.put("key", number.to_string()).await.unwrap();
        }
        assert_eq!(client.get("key").await.unwrap().unwrap().version, 20);
        assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
    });
}

#[test]
fn writers_and_watchers_go_on_when_the_leader_stops() {
    in_system(async {
        let mut rig = three();
        let client = Client::new(&rig.cluster()).unwrap();
        let start = client.put("log", "0").await.unwrap();
        let mut watch = client.watch(Keys::Prefix(blob("log")), start + 1);
        let watcher = tokio::spawn(async move {
            let mut seen = Vec::new();
            while seen.last() != Some(&b"300".to_vec()) {
                for change in watch.next().await.unwrap() {
                    let Change::Put(row) = change else { panic!("nothing is deleted: {change:?}") };
                    seen.push(row.value.to_vec());
                }
            }
            seen
        });
        let mut longest = Duration::ZERO;
        for number in 1..=300 {
            if number % 100 == 50 {
                let leader = leader(&client).await;
                rig.stop_node(leader).await;
                let began = Instant::now();
                client.put("log", number.to_string()).await.unwrap();
                longest = longest.max(began.elapsed());
                rig.start_node(leader);
            } else {
                client.put("log", number.to_string()).await.unwrap();
            }
        }
        let expected: Vec<Vec<u8>> = (1..=300).map(|number: u32| number.to_string().into_bytes()).collect();
        assert_eq!(watcher.await.unwrap(), expected, "each change once, in order");
        println!("longest write over a leader's stop: {longest:?}");
        assert!(longest < Duration::from_secs(5), "{longest:?}");
    });
}

#[test]
fn without_a_majority_requests_end_at_their_deadline() {
    in_system(async {
        let mut rig = three();
        let client = Client::new(&rig.cluster()).unwrap();
        client.put("key", "old").await.unwrap();
        rig.stop_node(0).await;
        rig.stop_node(1).await;
        let client = client.with_deadline(Duration::from_millis(800));
        let began = Instant::now();
        let write = client.put("key", "new").await.unwrap_err();
        assert_matches!(write, Error::Unknown(_), "{write}");
        let read = client.get("key").await.unwrap_err();
        assert_matches!(read, Error::Unavailable(_), "{read}");
        assert!(read.to_string().contains("nothing listens there"), "{read}");
        assert!((1_600..3_000).contains(&began.elapsed().as_millis()), "{:?}", began.elapsed());
        rig.start_node(0);
        let client = client.with_deadline(Duration::from_secs(20));
        client.put("key", "newer").await.unwrap();
        let row = client.get("key").await.unwrap().unwrap();
        assert_eq!(&*row.value, b"newer", "the write that was given up does not come later");
    });
}

#[test]
fn a_lock_has_one_holder_and_rising_tokens() {
    in_system(async {
        let mut rig = three();
        let client = Client::new(&rig.cluster()).unwrap();
        let ttl = Duration::from_secs(2);
        let first = client.lock("report", "first", ttl).await.unwrap();
        let other = Client::new(&rig.cluster()).unwrap();
        let waiting = tokio::spawn(async move { other.lock("report", "second", ttl).await.unwrap() });
        tokio::time::sleep(2 * ttl).await;
        assert!(first.is_held() && !waiting.is_finished(), "the lease is renewed, and the other one waits");
        let token = first.token();
        let put = |value| {
            let put = Step::Put { key: blob("guarded"), value: blob(value), lease: 0 };
            Transaction { then: vec![put], ..Transaction::default() }
        };
        let guarded = first.guard(put("by the first")).unwrap();
        assert!(client.transact(guarded.clone()).await.unwrap().held);
        // Dropping it is enough.
        drop(first);
        let second = waiting.await.unwrap();
        assert!(second.token() > token);
        assert!(!client.transact(guarded).await.unwrap().held, "the former holder changes nothing");
        assert!(second.is_held());

        rig.stop_node(0).await;
        rig.stop_node(1).await;
        let began = Instant::now();
        second.lost().await;
        assert!(!second.is_held() && began.elapsed() < ttl, "without the service, the holder stops in time");
        rig.start_node(0);
        rig.start_node(1);
        drop(second);
        client.lock("report", "third", ttl).await.unwrap().release().await.unwrap();
    });
}

#[test]
fn threads_without_a_runtime_have_the_same_client() {
    in_system(async {
        let rig = three();
        let cluster = rig.cluster();
        let done = std::thread::spawn(move || {
            let client = blocking::Client::new(&cluster, Duration::from_secs(20)).unwrap();
            let revision = client.put("key", "value").unwrap();
            let lock = client.lock("name", "thread", Duration::from_secs(5)).unwrap();
            assert!(lock.is_held() && lock.token() > revision);
            lock.release().unwrap();
            client.watch(Keys::One(blob("key")), revision).next().unwrap().unwrap().len()
        });
        while !done.is_finished() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(done.join().unwrap(), 1);
    });
}

#[test]
fn a_delete_may_exceed_the_limit_of_a_transaction() {
    in_system(async {
        let rig = three();
        let client = Client::new(&rig.cluster()).unwrap();
        let mut revision = 0;
        for batch in 0..40 {
            let put = |key| Step::Put { key: blob(&format!("old/{batch}/{key}")), value: blob(""), lease: 0 };
            let transaction = Transaction { then: (0..125).map(put).collect(), ..Transaction::default() };
            revision = client.transact(transaction).await.unwrap().revision;
        }
        let keys = Keys::Prefix(blob("old/"));
        assert_eq!(client.delete(keys.clone()).await, Ok(5_000));
        let changes = client.watch(keys, revision + 1).next().await.unwrap();
        assert!(changes.len() == 5_000 && changes.iter().all(|change| change.revision() == revision + 1));
    });
}

/// One member, and a node whose role has this name.
fn beside(name: &'static str, is_guarded: bool) -> Rig {
    let mut roles = consensus::roles();
    roles.iter_mut().find(|role| role.name == "rcs_resource").unwrap().name = name;
    Rig::start(&roles, &[("rcs", 1), (name, 1)], &[("etcd_guard", is_guarded.into())])
}

#[test]
fn own_roles_and_clusters_that_allow_it_are_not_guarded() {
    in_system(async {
        for rig in [beside("manager", true), beside("dss_store", false)] {
            let client = Client::new(&rig.cluster()).unwrap();
            for key in ["latest/a", "posts/1", "elections/manager", "names/a/b/state"] {
                client.put(key, "").await.unwrap();
            }
            assert_eq!(client.delete(Keys::Prefix(blob(""))).await, Ok(4));
        }
    });
}

#[test]
fn a_client_guards_components_that_its_file_omits() {
    in_system(async {
        let rig = beside("dss_store", true);
        Client::unguarded(&rig.cluster()).unwrap().put("latest/a", "").await.unwrap();
        let client = Client::new(&rig.cluster().role("rcs").unwrap()).unwrap();
        for key in ["snapshots", "posts/1", "logs/1", "names/a"] {
            client.put(key, "").await.unwrap();
        }
        for keys in [Keys::One(blob("latest/a")), Keys::Prefix(blob("")), Keys::Between(blob("s"), blob("t"))] {
            assert!(client.delete(keys).await.unwrap_err().to_string().contains("the snapshot store"));
        }
        assert_eq!(client.delete(Keys::Between(blob("latest0"), blob("readers/"))).await, Ok(3));
    });
}

#[test]
fn a_lock_waits_for_an_older_client_of_etcd() {
    in_system(async {
        let rig = three();
        let (client, ttl) = (Client::new(&rig.cluster()).unwrap(), Duration::from_secs(60));
        let lease = client.lease(ttl).await.unwrap();
        let key = blob(&format!("job/{:x}", lease.number()));
        let then = vec![Step::Put { key: key.clone(), value: blob(""), lease: lease.number() }];
        client.transact(Transaction { then, ..Transaction::default() }).await.unwrap();
        client.put("job/settings", "an ordinary key").await.unwrap();
        let take = async {
            let _lock = client.lock("job", "test", ttl).await.unwrap();
            assert_eq!(client.get(&*key).await, Ok(None));
        };
        let release = async {
            client.watch(Keys::One(blob("elections/job")), 1).next().await.unwrap();
            for _ in 0..10 {
                client.put("delay", "").await.unwrap();
            }
            lease.end().await.unwrap();
        };
        tokio::join!(take, release);
    });
}

#[test]
fn a_watch_notices_that_the_store_went_back() {
    in_system(async {
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().join("nodes");
        let mut rig = Rig::plan(&consensus::roles(), &[("rcs", 1)], &[("poll", 100_000_000)], dir.clone());
        rig.start_node(0);
        let client = Client::new(&rig.cluster()).unwrap();
        let mut watch = client.watch(Keys::One(blob("key")), client.put("key", "").await.unwrap());
        watch.next().await.unwrap();
        rig.stop_node(0).await;
        std::fs::remove_dir_all(dir).unwrap();
        rig.start_node(0);
        assert_eq!(watch.next().await, Err(Error::Compacted(1)));
    });
}

#[test]
fn a_revision_beyond_one_message_is_watched_whole() {
    in_system(async {
        let rig = Rig::start(&consensus::roles(), &[("rcs", 1)], &[]);
        let client = Client::new(&rig.cluster()).unwrap();
        let keys: Vec<Blob> = (0..1_500).map(|n| blob(&format!("old/{n:01000}"))).collect();
        let mut revision = 0;
        for batch in keys.chunks(100) {
            let then = batch.iter().map(|key| Step::Put { key: key.clone(), value: blob(""), lease: 0 }).collect();
            revision = client.transact(Transaction { then, ..Transaction::default() }).await.unwrap().revision + 1;
        }
        client.delete(Keys::Prefix(blob("old/"))).await.unwrap();
        client.put("old/next", "").await.unwrap();
        let mut watch = client.watch(Keys::Prefix(blob("old/")), revision);
        let deleted: Vec<Change> = keys.into_iter().map(|key| Change::Deleted { key, revision }).collect();
        assert!(watch.next().await.unwrap() == deleted);
        assert_eq!(watch.next().await.unwrap().len(), 1);
    });
}
