//! The process that replaces `dss_store` in real runs: it serves the same requests from a [`Bucket`].
//!
//! Requests run on a thread of their own, which returns answers through the process's [`ProcessHandle`]. If the bucket fails, the
//! request is not answered, and its sender repeats it. Nothing is written before the store has shown that it never overwrites.

mod index;
mod watch;

use super::bucket::{Bucket, explain};
use component::{Facts, ReplyMessage, RequestMessage};
use contract::cell::{self, Blueprint};
use contract::{Addr, Context, Halt, mark, message};
use dss::fact::Fact;
use dss::objects::Ask;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use host::ProcessHandle;
use host::gateway::Requests;
use index::Index;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use watch::Watch;

/// Requests that are being served, and requests that wait. Further ones are dropped, and come again.
const OPEN_MAX: usize = 64;
/// Writes that hang on a full store leave room for reads and deletions.
const OPEN_PUTS_MAX: usize = 48;
/// The largest size of a reply without its keys or bytes.
const ENVELOPE_BYTES: usize = 64;

/// The blueprint of the process.
pub fn blueprint(bucket: Bucket, mailbox: &ProcessHandle) -> Arc<dyn Blueprint> {
    for check in [watch::CONNECTION, watch::WRITES, index::LISTING] {
        mailbox.health().require(check);
    }
    cell::blueprint::<Gateway>(Config { bucket, mailbox: mailbox.clone() })
}

/// Its configuration.
#[derive(Clone, Debug)]
pub struct Config {
    bucket: Bucket,
    mailbox: ProcessHandle,
}

/// A result that the thread passes to the process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Done {
    /// These objects were found in the store.
    Found(Vec<String>),
    /// A request was served.
    Served {
        /// The sender of the request.
        reply_to: Addr<ReplyMessage<Ask>>,
        /// The reply.
        answered: ReplyMessage<Ask>,
        /// The key that was stored, for the oracles.
        stored: Option<String>,
        /// The keys that were deleted, for the oracles.
        deleted: Vec<String>,
    },
    /// The bucket could not be used.
    Failed(String),
}
message!(Done = "objects.done/1");

host::gateway! {
    thread objects: RequestMessage<Ask>, room OPEN_MAX, runs serve {
        /// A request.
        Asked(RequestMessage<Ask>),
    }
    reports {
        /// From its own thread.
        Done(Done) => tell,
    }
    at boot Fact::Began {}.into_fact();
}

/// Passes on what the thread has done.
fn tell(_: &mut Gateway, done: Done, ctx: &mut Context<'_, Gateway>) -> Result<(), Halt> {
    match done {
        Done::Found(keys) => {
            for key in keys {
                ctx.mark(Fact::Stored { key }.into_fact());
            }
        }
        Done::Failed(error) => ctx.mark(mark!("objects.failed", error = error)),
        Done::Served { reply_to, answered, stored, deleted } => {
            if let Some(key) = stored {
                ctx.mark(Fact::Stored { key }.into_fact());
            }
            if !deleted.is_empty() {
                ctx.mark(Fact::Deleted { keys: deleted }.into_fact());
            }
            ctx.send(reply_to, answered);
        }
    }
    Ok(())
}

/// The state that all open requests share.
struct Server {
    bucket: Bucket,
    mailbox: ProcessHandle,
    index: Index,
    watch: Watch,
    /// Room for keys or bytes in a reply.
    payload_bytes: usize,
}

/// Serves requests and watches the store until the process ends.
async fn serve(Config { bucket, mailbox }: Config, waiting: Requests<RequestMessage<Ask>>) {
    let payload_bytes = waiting.message_bytes_max.saturating_sub(ENVELOPE_BYTES).max(1);
    let server = Server { bucket, mailbox, index: Index::default(), watch: Watch::default(), payload_bytes };
    let Server { bucket, mailbox, index, watch, .. } = &server;
    let found = |keys| {
        mailbox.put(Done::Found(keys));
    };
    tokio::select! {
        () = server.run(waiting) => {}
        () = index.follow(bucket, mailbox.health(), found) => {}
        () = watch.run(bucket, mailbox.health()) => {}
    }
}

impl Server {
    async fn run(&self, mut waiting: Requests<RequestMessage<Ask>>) {
        let (mut open, mut running) = (BTreeSet::new(), FuturesUnordered::new());
        loop {
            tokio::select! {
                asked = waiting.recv() => {
                    let Some(asked) = asked else { return };
                    let room = if matches!(asked.question, Ask::Put { .. }) { OPEN_PUTS_MAX } else { OPEN_MAX };
                    // A sender repeats a slow request. Each copy would be billed, and two writes of one key conflict.
                    let call = (asked.reply_to, asked.id);
                    if open.len() < room && open.insert(call) {
                        running.push(self.answer(asked).map(move |()| call));
                    }
                }
                Some(call) = running.next() => {
                    open.remove(&call);
                }
            }
        }
    }

    async fn answer(&self, RequestMessage { id, reply_to, question }: RequestMessage<Ask>) {
        let (mut stored, mut deleted) = (None, Vec::new());
        let served = match question {
            Ask::List { after } => match self.index.page(&self.bucket, &after, self.payload_bytes) {
                Some(page) => Ok(page),
                None => return,
            },
            Ask::Get { key, from, len } => {
                self.bucket.serve(Ask::Get { key, from, len: len.min(self.payload_bytes as u64) }).await
            }
            Ask::Put { bytes, .. } if !self.watch.allows_writes() => return self.watch.suspect(bytes.len()),
            Ask::Put { key, bytes } => {
                let length = bytes.len();
                let served = self.bucket.serve(Ask::Put { key: key.clone(), bytes }).await;
                // Even a write that failed may have created the object.
                self.index.add(&key);
                stored = Some(key);
                served.inspect_err(|_| self.watch.suspect(length))
            }
            Ask::Delete { keys } => {
                let served = self.bucket.serve(Ask::Delete { keys: keys.clone() }).await;
                deleted = keys;
                served.inspect(|_| self.index.remove(&deleted)).inspect_err(|_| self.watch.suspect(0))
            }
        };
        self.mailbox.put(match served {
            Ok(answer) => Done::Served { reply_to, answered: ReplyMessage { id, answer }, stored, deleted },
            Err(error) => Done::Failed(explain(&error)),
        });
    }
}
