//! The client library against real bookies and logs, whose nodes are stopped under it.

use client::rig::{Rig, in_system};
use contract::Duration;
use contract::calls::Retry;
use rls::message::{Action, Claim, Reply, Request};
use std::assert_matches;
use std::sync::Arc;
use stormproof_systems::rls::real::{Entry, Error, Holder, Log, Owner, blocking};

/// How a request is repeated that goes past the library.
const RETRY: Retry = Retry { first: Duration::from_secs(1), longest: Duration::from_secs(1), deadline: None };
/// The places of the two nodes that serve logs, after the member of the routing service and three bookies.
const SERVERS: [usize; 2] = [4, 5];

fn system(knobs: &[(&str, u64)]) -> Rig {
    let roles = [consensus::roles(), rls::roles()].concat();
    Rig::start(&roles, &[("rcs", 1), ("bookie", 3), ("rls", 2)], knobs)
}

/// The whole log as text, after checking that LSNs have no gaps.
async fn all(log: &Log) -> Vec<String> {
    let (mut entries, until) = (Vec::<Entry>::new(), log.status().await.unwrap().next);
    while entries.len() as u64 + 1 < until {
        entries.extend(log.read(entries.len() as u64 + 1, 1_000).await.unwrap());
    }
    assert!((1..).zip(&entries).all(|(lsn, entry)| entry.lsn == lsn), "LSNs are dense");
    entries.iter().map(|entry| String::from_utf8(entry.payload.to_vec()).unwrap()).collect()
}

/// The place of the node that has the log.
async fn server(log: &Log) -> usize {
    let nodes = log.nodes().await;
    let open = |(_, status): &(_, Result<stormproof_systems::rls::real::Status, String>)| {
        status.as_ref().is_ok_and(|status| status.open)
    };
    SERVERS[nodes.iter().position(open).expect("a node has the log")]
}

#[test]
fn records_of_many_tasks_are_appended_once_and_in_order() {
    in_system(async {
        let rig = system(&[("logs", 2)]);
        // Only the first log process of a node can be reached from outside.
        let log = Log::new(&rig.cluster(), 1).unwrap();
        let owner = Arc::new(log.open().await.unwrap());
        assert_eq!(owner.next(), 1);
        let mut tail = log.tail(1);
        let tasks: Vec<_> = (0..20)
            .map(|task| {
                let owner = Arc::clone(&owner);
                tokio::spawn(async move {
                    let mut lsns = Vec::new();
                    for number in 0..20 {
                        lsns.push((
                            owner.append(format!("{task} {number}")).await.unwrap(),
                            format!("{task} {number}"),
                        ));
                    }
                    lsns
                })
            })
            .collect();
        let mut told = Vec::new();
        for task in tasks {
            told.extend(task.await.unwrap());
        }
        told.sort();
        let records: Vec<String> = told.into_iter().map(|(_, record)| record).collect();
        assert_eq!(all(&log).await, records, "each is where its writer was told");
        let mut followed = Vec::new();
        while followed.len() < 400 {
            followed.extend(tail.next().await.unwrap().into_iter().map(|entry| entry.lsn));
        }
        assert_eq!(followed, (1..=400).collect::<Vec<u64>>());
        assert!(all(&Log::new(&rig.cluster(), 0).unwrap()).await.is_empty(), "the other log is empty");
    });
}

/// A record of 4,000 bytes. 500 of them do not fit into one message.
fn long(number: u32) -> String {
    format!("{number:04000}")
}

async fn submit_all(owner: &Owner, numbers: std::ops::Range<u32>) {
    let mut submitted = Vec::new();
    for number in numbers {
        submitted.push(owner.submit(long(number)).await);
    }
    for done in submitted {
        done.await.unwrap();
    }
}

#[test]
fn an_owner_goes_on_when_the_logs_process_or_a_bookie_stops() {
    in_system(async {
        let mut rig = system(&[]);
        let log = Log::new(&rig.cluster(), 0).unwrap();
        let owner = log.open().await.unwrap();
        submit_all(&owner, 0..500).await;
        for (round, also) in [None, Some(1), None].into_iter().enumerate() {
            let server = server(&log).await;
            rig.stop_node(server).await;
            if let Some(bookie) = also {
                rig.stop_node(bookie).await;
            }
            let first = 500 * (round as u32 + 1);
            submit_all(&owner, first..first + 500).await;
            rig.start_node(server);
            if let Some(bookie) = also {
                rig.start_node(bookie);
            }
        }
        assert_eq!(all(&log).await, (0..2_000).map(long).collect::<Vec<_>>());
    });
}

#[test]
fn one_program_owns_a_log_and_readers_leave_it_alone() {
    in_system(async {
        let mut rig = system(&[]);
        let log = Log::new(&rig.cluster(), 0).unwrap();
        let first = log.open().await.unwrap();
        first.append("first").await.unwrap();
        // Nobody has the log after this, and a reader opens it.
        for server in SERVERS {
            rig.stop_node(server).await;
            rig.start_node(server);
        }
        assert_eq!(all(&log).await, ["first"]);
        first.append("still first").await.unwrap();
        let second = log.open().await.unwrap();
        assert_eq!(second.next(), 3);
        assert_eq!(first.append("too late").await, Err(Error::Replaced));
        assert_eq!(first.append("too late").await, Err(Error::Replaced));
        second.append("second").await.unwrap();
        // The first owner's request to open the log, which waited in a queue all the time.
        let late = Request { log: 0, action: Action::Open(Claim::New { owner: 1, after: 0 }) };
        let reply = client::Client::new(&rig.cluster().role("rls").unwrap()).ask(late, RETRY).await.unwrap();
        assert_matches!(reply, Reply::Replaced { .. });
        second.append("still second").await.unwrap();
        assert_eq!(all(&log).await, ["first", "still first", "second", "still second"]);
    });
}

#[test]
fn released_records_are_removed_and_readers_are_told() {
    in_system(async {
        let rig = system(&[("ledger_records", 10)]);
        let log = Log::new(&rig.cluster(), 0).unwrap();
        let owner = log.open().await.unwrap();
        for number in 0..100 {
            owner.append(number.to_string()).await.unwrap();
        }
        log.release(Holder::Snapshot, 50).await.unwrap();
        log.release(Holder::Egress, 90).await.unwrap();
        assert_eq!(log.read(1, 1).await.unwrap()[0].lsn, 1, "proxies may still need it");
        log.release(Holder::Proxies, 60).await.unwrap();
        let start = loop {
            match log.read(1, 1).await {
                Err(Error::Trimmed(start)) => break start,
                read => assert_eq!(read.unwrap()[0].lsn, 1),
            }
        };
        assert!((40..=50).contains(&start), "{start}");
        assert_eq!(&*log.read(start, 1).await.unwrap()[0].payload, (start - 1).to_string().as_bytes());
        assert_eq!(log.tail(1).next().await, Err(Error::Trimmed(start)));
    });
}

#[test]
fn errors_say_what_to_do() {
    in_system(async {
        let mut rig = system(&[]);
        let log = Log::new(&rig.cluster(), 0).unwrap();
        let owner = log.open().await.unwrap();
        let [short, long, last] = [10, 70_000, 20].map(|bytes| owner.append(vec![b'x'; bytes]));
        let (short, long, last) = tokio::join!(short, long, last);
        assert_eq!((short, long, last), (Ok(1), Err(Error::TooLong(65_536)), Ok(2)));
        let none = Log::new(&rig.cluster(), 7).unwrap().open().await.unwrap_err();
        assert_matches!(&none, Error::Invalid(why) if why.contains("number 0"), "{none}");

        let hasty = log.clone().with_deadline(Duration::from_millis(500)).open().await.unwrap();
        for bookie in 1..4 {
            rig.stop_node(bookie).await;
        }
        let error = hasty.append("nobody keeps it").await.unwrap_err();
        assert_matches!(error, Error::Unknown(_), "{error}");
        for server in SERVERS {
            rig.stop_node(server).await;
        }
        let error = log.with_deadline(Duration::from_millis(500)).read(1, 1).await.unwrap_err();
        assert_matches!(error, Error::Unavailable(_), "{error}");
    });
}

#[test]
fn threads_without_a_runtime_have_the_same_client() {
    in_system(async {
        let rig = system(&[]);
        let cluster = rig.cluster();
        let done = std::thread::spawn(move || {
            let log = blocking::Log::new(&cluster, 0, Duration::from_secs(20)).unwrap();
            let owner = log.open().unwrap();
            let lsn = owner.append("hello").unwrap();
            log.release(Holder::Egress, lsn).unwrap();
            assert_eq!(log.read(lsn, 10).unwrap().len(), 1);
            log.tail(owner.next()).next().unwrap().unwrap()
        });
        while !done.is_finished() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(&*done.join().unwrap()[0].payload, b"hello");
    });
}

#[test]
fn trimming_beyond_the_end_spares_later_records() {
    in_system(async {
        let rig = system(&[("ledger_records", 4)]);
        let log = Log::new(&rig.cluster(), 0).unwrap();
        let owner = log.open().await.unwrap();
        for holder in Holder::ALL {
            log.release(holder, 1_000_000).await.unwrap();
        }
        for _ in 0..14 {
            owner.append("needed").await.unwrap();
        }
        assert_eq!(all(&log).await.len(), 14);
    });
}

#[test]
fn reads_fail_after_a_restore_until_the_program_starts_over() {
    in_system(async {
        let roles = [consensus::roles(), rls::roles()].concat();
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().join("cluster");
        let mut rig = Rig::plan(&roles, &[("rcs", 1), ("bookie", 3), ("rls", 1)], &[], dir.clone());
        for node in 0..=SERVERS[0] {
            rig.start_node(node);
        }
        let log = Log::new(&rig.cluster(), 0).unwrap();
        log.open().await.unwrap().append("first").await.unwrap();
        assert_eq!(all(&log).await, ["first"]);
        rig.stop_node(SERVERS[0]).await;
        let record = component::operator::restore_record(contract::Wall(1 << 60));
        std::fs::write(dir.join("rls-0/log-0").join(component::operator::RESTORED), record).unwrap();
        rig.start_node(SERVERS[0]);
        assert_eq!(log.read(1, 1).await, Err(Error::Replaced));
        assert_eq!(log.clone().read(1, 1).await, Err(Error::Replaced));
        assert_eq!(all(&Log::new(&rig.cluster(), 0).unwrap()).await, ["first"]);
        log.open().await.unwrap();
        assert_eq!(all(&log).await, ["first"]);

        // A position that a reader has stored may be from before the restore.
        let restarted = Log::new(&rig.cluster(), 0).unwrap();
        let owner = restarted.open().await.unwrap();
        assert_matches!(restarted.read(3, 1).await, Err(Error::Invalid(_)));
        let lsn = owner.append("second").await.unwrap();
        let mut own = restarted.tail(lsn);
        assert_eq!(own.next().await.unwrap()[0].lsn, lsn);
        let stranger = Log::new(&rig.cluster(), 0).unwrap();
        assert_matches!(stranger.tail(lsn).next().await, Err(Error::Invalid(why)) if why.contains("`Tail::since`"));
        assert_eq!(stranger.tail(lsn).since(own.epoch().unwrap()).next().await.unwrap()[0].lsn, lsn);
    });
}

mod full {
    use component::{Ctx, Service};
    use contract::Halt;
    use rls::message::{BookieReply, BookieRequest, Sealed};
    use rls::producers::Producers;

    /// An empty bookie without space.
    #[derive(Clone, Debug)]
    struct Bookie;

    impl Service for Bookie {
        type Config = ();
        type Heard = component::Request<BookieRequest>;
        type Timer = ();

        fn boot(_: &std::sync::Arc<()>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
            Ok(Bookie)
        }

        fn hear(&mut self, ask: component::Request<BookieRequest>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
            let empty =
                Sealed { confirmed: 0, tail: Vec::new(), producers: Producers::default(), sure: true, more: false };
            match ask.question {
                BookieRequest::Seal { .. } => ask.call.reply(BookieReply::Sealed(empty), ctx),
                _ => ask.call.reply(BookieReply::Lacks(Some(1)), ctx),
            }
            Ok(())
        }
    }

    component::roles! { system "bookie": "a full bookie" { "bookie" => Bookie } }
}

#[test]
fn an_append_that_times_out_names_the_full_bookies() {
    in_system(async {
        let roles = [full::roles(), consensus::roles(), rls::roles()].concat();
        let rig = Rig::start(&roles, &[("rcs", 1), ("bookie", 2), ("rls", 1)], &[]);
        let log = Log::new(&rig.cluster(), 0).unwrap();
        log.status().await.unwrap();
        let owner = log.with_deadline(Duration::from_secs(2)).open().await.unwrap();
        let error = owner.append("no room").await.unwrap_err();
        assert!(error.to_string().contains("the disk is full on bookie-0, bookie-1"), "{error}");
    });
}
