//! The S2 adapter, with S2's client library, against a stand-in whose records expire on demand.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "uses real sockets, and fails by panicking"
)]

mod server;

use logbook::streams::Streams;
use rls::message::{Action, Batch, Claim, Reply, Request};
use serde_json::json;
use server::Server;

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
    assert_eq!(server.state().configs["streams"]["retention_policy"], json!({ "infinite": {} }));

    let chosen = json!({ "retention_policy": { "age": 60 } });
    server.state().configs.values_mut().for_each(|config| config.clone_from(&chosen));
    let streams = connect(&server).await;
    assert_eq!(Vec::from_iter(server.state().configs.values()), [&chosen, &chosen]);
    assert!(streams.retention_warnings().await[0].contains("log-0 deletes records after 60 s"));
}

#[tokio::test]
async fn reads_of_expired_records_say_where_the_log_begins() {
    let server = Server::start().await;
    let streams = filled(&server).await;
    for kept in 0..=9 {
        server.state().records.retain(|place, _| *place >= kept);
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
async fn a_read_ends_at_a_gap() {
    let server = Server::start().await;
    let streams = filled(&server).await;
    server.state().records.remove(&PLACES[4]);
    assert!(
        matches!(ask(&streams, Action::Read { from: 4, limit: 10 }).await, Reply::Rows { records, .. } if records.len() == 1)
    );
    assert_eq!(ask(&streams, Action::Read { from: 5, limit: 10 }).await, Reply::Trimmed { start: 6 });
}

#[tokio::test]
async fn the_owner_outlasts_the_item_that_names_it() {
    let server = Server::start().await;
    filled(&server).await;
    server.state().records.retain(|place, _| *place >= PLACES[4]);
    let streams = connect(&server).await;
    assert_eq!(reopen(&streams, OWNER + 1, 2).await, Ok(Some(Reply::Replaced { epoch: 3 })));
    assert_eq!(reopen(&streams, OWNER, 3).await, Ok(Some(Reply::Opened { epoch: 4, next: 7 })));
    append_three(&streams, 4, 7).await;
}

#[tokio::test]
async fn only_a_process_that_remembers_it_opens_a_log_without_items() {
    let server = Server::start().await;
    let streams = filled(&server).await;
    server.state().records.clear();
    assert!(reopen(&connect(&server).await, OWNER, 3).await.unwrap_err().contains("has expired"));
    assert_eq!(reopen(&streams, OWNER, 3).await, Ok(Some(Reply::Opened { epoch: 4, next: 7 })));
}
