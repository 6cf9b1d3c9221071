//! The S2 adapter, with S2's client library, against a stand-in whose records expire on demand.

mod server;
mod takeover;

use contract::codec;
use rls::message::{Action, Batch, Claim, Reply, Request};
use rls::producers::{Last, Producers};
use serde_json::json;
use server::{Server, Stream};
use stormproof_systems::rls::real::streams::Streams;

const OWNER: u64 = 7;
/// The sequence numbers of the records of [`filled`], by LSN from 1. The other items begin epochs.
const PLACES: [u64; 6] = [1, 2, 3, 6, 7, 8];

async fn connect(server: &Server) -> Streams {
    Streams::connect(&server.url, 1).await.unwrap()
}

async fn ask(streams: &Streams, action: Action) -> Reply {
    streams.serve(0, Request { log: 0, action }).await.unwrap().unwrap()
}

async fn reopen(streams: &Streams, owner: u64, epoch: u64) -> Result<Option<Reply>, String> {
    streams.serve(epoch, Request { log: 0, action: Action::Open(Claim::Again { owner, epoch }) }).await
}

async fn append_three(streams: &Streams, epoch: u64, first: u64) {
    let batch = Batch { producer: OWNER, first, payloads: vec![vec![0].into(); 3] };
    assert_eq!(
        ask(streams, Action::Append { epoch, batch }).await,
        Reply::Appended { number: first + 2, lsn: first + 2 }
    );
}

/// A log with three records each in epochs 1 and 3. Their numbers are their LSNs.
async fn filled(server: &Server) -> Streams {
    let streams = connect(server).await;
    ask(&streams, Action::Open(Claim::New { owner: OWNER, after: 0 })).await;
    append_three(&streams, 1, 1).await;
    reopen(&streams, OWNER, 1).await.unwrap();
    reopen(&streams, OWNER, 2).await.unwrap();
    append_three(&streams, 3, 4).await;
    streams
}

#[tokio::test]
async fn new_streams_keep_their_records_and_existing_ones_their_retention() {
    let server = Server::start().await;
    assert!(connect(&server).await.retention_warnings().await.is_empty());
    assert_eq!(server.state().configs["log-0"]["retention_policy"], json!({ "infinite": {} }));

    let chosen = json!({ "retention_policy": { "age": 60 } });
    for config in server.state().configs.values_mut() {
        config.clone_from(&chosen);
    }
    let streams = connect(&server).await;
    assert_eq!(Vec::from_iter(server.state().configs.values()), [&chosen; 3]);
    assert!(streams.retention_warnings().await[0].contains("log-0 deletes records after 60 s"));
}

#[tokio::test]
async fn streams_of_the_first_release_stop_expiring() {
    for default in [json!({}), json!({ "retention_policy": { "age": 604_800 } })] {
        let server = Server::start().await;
        server.state().configs.insert("log-0".to_owned(), default);
        assert!(connect(&server).await.retention_warnings().await.is_empty());
    }
}

#[tokio::test]
async fn streams_on_the_free_tier_get_its_longest_retention_and_a_warning() {
    let server = Server::start().await;
    server.state().is_free_tier = true;
    server.state().configs.insert("log-0-epochs".to_owned(), json!({}));
    filled(&server).await;
    let warnings = connect(&server).await.retention_warnings().await;
    assert_eq!(warnings.iter().filter(|it| it.contains("after 2419200 s")).count(), 2, "{warnings:?}");
}

#[tokio::test]
async fn reads_of_expired_records_say_where_the_log_begins() {
    let server = Server::start().await;
    let streams = filled(&server).await;
    for kept in 0..=9 {
        server.state().log.records.retain(|place, _| *place >= kept);
        let start = 1 + PLACES.iter().filter(|place| **place < kept).count() as u64;
        assert!(matches!(ask(&streams, Action::Status).await, Reply::Status(status) if status.start == start));
        for from in 1..=6 {
            match ask(&streams, Action::Read { from, limit: 10 }).await {
                Reply::Rows { records, .. } => {
                    assert!(records.iter().map(|record| record.number).eq(from..=6), "{from}: {records:?}");
                }
                reply => assert!(from < start && reply == Reply::Trimmed { start }, "{from}: {reply:?}"),
            }
        }
    }
}

#[tokio::test]
async fn an_append_of_an_earlier_epoch_leaves_the_log_open() {
    let server = Server::start().await;
    let streams = filled(&server).await;
    let batch = Batch { producer: OWNER, first: 7, payloads: vec![vec![0].into()] };
    assert_eq!(ask(&streams, Action::Append { epoch: 2, batch }).await, Reply::NotOpen);
    append_three(&streams, 3, 7).await;
}

#[tokio::test]
async fn batches_that_come_too_early_share_a_read() {
    let server = Server::start().await;
    let streams = filled(&server).await;
    server.state().log.reads = 0;
    for first in 10..110 {
        let batch = Batch { producer: OWNER, first, payloads: vec![vec![0].into()] };
        assert_eq!(streams.serve(0, Request { log: 0, action: Action::Append { epoch: 3, batch } }).await, Ok(None));
    }
    assert!(server.state().log.reads < 10);
}

#[tokio::test]
async fn a_read_ends_at_a_gap() {
    let server = Server::start().await;
    let streams = filled(&server).await;
    server.state().log.records.remove(&PLACES[4]);
    assert!(
        matches!(ask(&streams, Action::Read { from: 4, limit: 10 }).await, Reply::Rows { records, .. } if records.len() == 1)
    );
    assert_eq!(ask(&streams, Action::Read { from: 5, limit: 10 }).await, Reply::Trimmed { start: 6 });
}

#[tokio::test]
async fn the_owner_outlasts_the_item_that_names_it() {
    let server = Server::start().await;
    filled(&server).await;
    server.state().log.records.retain(|place, _| *place >= PLACES[4]);
    // As 0.1.0 left it.
    server.state().epochs = Default::default();
    let streams = connect(&server).await;
    assert_eq!(reopen(&streams, OWNER + 1, 2).await, Ok(Some(Reply::Replaced { epoch: 3 })));
    assert_eq!(reopen(&streams, OWNER, 3).await, Ok(Some(Reply::Opened { epoch: 4, next: 7 })));
    append_three(&streams, 4, 7).await;
}

#[tokio::test]
async fn only_a_process_that_remembers_it_opens_a_log_of_the_first_release_without_items() {
    let server = Server::start().await;
    let streams = filled(&server).await;
    server.state().log.records.clear();
    server.state().epochs = Default::default();
    assert!(reopen(&connect(&server).await, OWNER, 3).await.unwrap_err().contains("has expired"));
    assert_eq!(reopen(&streams, OWNER, 3).await, Ok(Some(Reply::Opened { epoch: 4, next: 7 })));
}

#[tokio::test]
async fn a_log_without_items_keeps_its_owner_and_its_next_lsn() {
    let server = Server::start().await;
    filled(&server).await;
    server.state().log.records.clear();
    let streams = connect(&server).await;
    assert_eq!(reopen(&streams, OWNER + 1, 3).await, Ok(Some(Reply::Replaced { epoch: 3 })));
    assert_eq!(reopen(&streams, OWNER, 3).await, Ok(Some(Reply::Opened { epoch: 4, next: 7 })));
    let batch =
        |producer, first| Action::Append { epoch: 4, batch: Batch { producer, first, payloads: vec![vec![0].into()] } };
    assert_eq!(ask(&streams, batch(OWNER, 7)).await, Reply::Trimmed { start: 7 }, "its numbers have expired");
    assert_eq!(ask(&streams, batch(OWNER + 1, 1)).await, Reply::Appended { number: 1, lsn: 7 });
}

#[tokio::test]
async fn a_table_of_producers_that_exceeds_a_page_is_read_and_cut_down() {
    let (server, mut producers) = (Server::start().await, Producers::default());
    for nth in 1..=60_000 {
        producers.note_last(u64::MAX - nth, Last { number: 1, lsn: nth });
    }
    // Epoch 1, begun at 0, `Opened` by its owner since epoch 1.
    let item = codec::encode(&(1_u64, 0_u64, 0_u32, OWNER, 1_u64, producers)).unwrap();
    assert!(item.len() > 512 << 10);
    server.state().log = Stream { records: [(0, item)].into(), tail: 1, reads: 0 };
    assert_eq!(reopen(&connect(&server).await, OWNER, 1).await, Ok(Some(Reply::Opened { epoch: 2, next: 1 })));
    assert!(server.state().log.records[&1].len() < 32 << 10);
}

#[test]
fn a_wrong_url_is_refused_with_its_remedy_and_without_its_secret() {
    for (url, remedy) in [
        ("s2://me:hunter2@host:1/some-basin", "write s2://HOST:PORT/BASIN"),
        ("s2://host:1/some-basin?token=hunter2", "token=file:PATH"),
        ("s2://s2.dev/some-basin", "needs TLS and a token"),
        ("s2://host:1/some-basin?ca=/nowhere.pem", "/nowhere.pem"),
    ] {
        let why = stormproof_systems::rls::real::streams::address(url).unwrap_err();
        assert!(why.contains(remedy) && !why.contains("hunter2"), "{url}: {why}");
    }
}
