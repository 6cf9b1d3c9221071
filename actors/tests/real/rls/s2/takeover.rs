//! A takeover of a long epoch, which starts at a checkpoint.

use super::server::{Server, Stream};
use super::{OWNER, ask, connect, reopen};
use rls::message::{Action, Batch, Claim, Reply};
use stormproof_systems::rls::real::streams::Streams;

/// A producer that writes only the first record.
const QUIET: u64 = 8;

async fn append(streams: &Streams, epoch: u64, producer: u64, first: u64, count: usize) -> Reply {
    let batch = Batch { producer, first, payloads: vec![vec![0].into(); count] };
    ask(streams, Action::Append { epoch, batch }).await
}

async fn begin(server: &Server) -> Streams {
    let streams = connect(server).await;
    ask(&streams, Action::Open(Claim::New { owner: OWNER, after: 0 })).await;
    streams
}

/// Writes epoch 1: a record of [`QUIET`], and then so many of the owner.
async fn fill(server: &Server, records: u64) {
    let streams = begin(server).await;
    append(&streams, 1, QUIET, 1, 1).await;
    append_many(&streams, records).await;
}

async fn append_many(streams: &Streams, records: u64) {
    for first in (1..=records).step_by(1_000) {
        append(streams, 1, OWNER, first, 1_000).await;
    }
}

async fn take_over(server: &Server, next: u64) -> Streams {
    let streams = connect(server).await;
    assert_eq!(reopen(&streams, OWNER, 1).await, Ok(Some(Reply::Opened { epoch: 2, next })));
    streams
}

#[tokio::test]
async fn a_takeover_reads_few_pages_and_recognises_every_repeat() {
    for records in [5_000, 24_000] {
        let server = Server::start().await;
        fill(&server, records).await;
        let streams = take_over(&server, records + 2).await;
        let reads = server.state().log.reads;
        assert!(reads <= 12, "{reads} reads for {records} records");
        assert_eq!(append(&streams, 2, QUIET, 1, 1).await, Reply::Appended { number: 1, lsn: 1 });
        assert_eq!(append(&streams, 2, OWNER, records, 1).await, Reply::Appended { number: records, lsn: records + 1 });
    }
}

#[tokio::test]
async fn a_checkpoint_whose_successors_have_expired_lets_no_repeat_through() {
    let server = Server::start().await;
    fill(&server, 6_000).await;
    server.state().log.records.clear();
    let streams = take_over(&server, 6_002).await;
    assert_eq!(append(&streams, 2, OWNER, 5_001, 1).await, Reply::Trimmed { start: 6_002 });
}

#[tokio::test]
async fn a_checkpoint_of_a_deleted_stream_is_ignored() {
    let server = Server::start().await;
    fill(&server, 5_000).await;
    server.state().log = Stream::default();
    let checkpoints = server.state().epochs.tail;
    append_many(&begin(&server).await, 6_000).await;
    // As if a release without checkpoints had written the new stream.
    server.state().epochs.records.retain(|place, _| *place <= checkpoints);
    let streams = take_over(&server, 6_001).await;
    assert_eq!(append(&streams, 2, QUIET, 1, 1).await, Reply::Appended { number: 1, lsn: 6_001 });
}
