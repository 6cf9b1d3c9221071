//! The audit's memory beside another relay, on whose stream every account commits once.
//!
//! No mesh runs, so no commit is ever matched. For a given number of accounts, that leaves the audit with the most to remember.

use crate::network::listen;
use crate::nodes::{AUDIT, Nodes, RELAY};
use crate::usage::SURPRISE;
use crate::{POLL, RETRY, TIMEOUT};
use atproto::message::Findings;
use atproto::wire::frame::{CommitEvent, NoBlobs};
use atproto::wire::{Cid, Frame};
use futures_util::{SinkExt, StreamExt};
use std::path::Path;
use std::time::Instant;
use tokio::net::TcpStream;
use tokio_websockets::{Message, ServerBuilder};

/// Returns the audit's peak heap in MiB, over the whole stream and a restart.
pub async fn peak_heap(program: &Path, accounts: u64) -> f64 {
    let mut nodes = Nodes::for_audit(program, &listen(move |stream| serve(stream, accounts)).await);
    nodes.start(RELAY);
    for _ in 0..2 {
        nodes.start(AUDIT);
        let (audit, mut read, mut since) = (nodes.client("audit"), 0, Instant::now());
        while read < accounts {
            assert!(since.elapsed() < TIMEOUT, "the audit has read {read} of {accounts} events");
            tokio::time::sleep(POLL).await;
            let found = audit.ask(Findings { after: 0 }, RETRY).await.expect(SURPRISE);
            nodes.sample_heap();
            if found.relayed > read {
                (read, since) = (found.relayed, Instant::now());
            }
        }
        nodes.kill(AUDIT);
    }
    println!("  peak heap of an audit that has read a commit of each: {:.0} MiB", nodes.heap[AUDIT]);
    nodes.heap[AUDIT]
}

async fn serve(stream: TcpStream, accounts: u64) -> Option<()> {
    let (request, mut socket) = ServerBuilder::new().accept(stream).await.ok()?;
    let cursor: u64 = request.uri().query()?.strip_prefix("cursor=")?.parse().ok()?;
    for seq in cursor + 1..=accounts {
        let event = CommitEvent {
            seq,
            repo: &format!("did:web:{seq}.example.com"),
            rev: "3kabcdefghi22",
            since: None,
            commit: Cid::of_cbor(&seq.to_le_bytes()),
            blocks: &[],
            ops: Vec::new(),
            prev_data: None,
            time: "2023-11-14T22:13:20.000Z",
            too_big: false,
            rebase: false,
            blobs: NoBlobs,
        };
        socket.feed(Message::binary(Frame::Commit(event).encode())).await.ok()?;
    }
    socket.flush().await.ok()?;
    loop {
        socket.next().await?.ok()?;
    }
}
