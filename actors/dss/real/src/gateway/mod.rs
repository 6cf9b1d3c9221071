//! The process that replaces `dss_store` in real runs: it serves the same requests from a [`Bucket`].
//!
//! Requests run on a thread of their own, which returns answers through the process's [`Door`]. If the bucket fails, the
//! request is not answered, and its sender repeats it.

use crate::bucket::Bucket;
use component::{Answered, Asked, Facts};
use contract::cell::{self, Blueprint};
use contract::{Addr, Context, Halt, mark, message};
use dss::fact::Fact;
use dss::objects::{Answer, Ask};
use host::Door;
use host::gateway::Requests;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Requests that wait or are being served. Further ones are dropped, and come again.
const OPEN_MAX: usize = 64;
/// Wait before the objects are listed again.
const PAUSE: Duration = Duration::from_millis(200);

/// The blueprint of the process.
pub fn blueprint(bucket: Bucket, door: &Door) -> Arc<dyn Blueprint> {
    cell::blueprint::<Gateway>(Config { bucket, door: door.clone() })
}

/// Its configuration.
#[derive(Clone, Debug)]
pub struct Config {
    bucket: Bucket,
    door: Door,
}

/// What the thread passes to the process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Done {
    /// These objects were there at the start.
    Found(Vec<String>),
    /// A request was served.
    Served {
        /// Who asked.
        reply_to: Addr<Answered<Ask>>,
        /// The answer.
        answered: Answered<Ask>,
        /// What the judges have to know.
        stored: Option<String>,
        /// The same.
        deleted: Vec<String>,
    },
    /// The bucket could not be used.
    Failed(String),
}
message!(Done = "objects.done/1");

host::gateway! {
    thread objects: Asked<Ask>, room OPEN_MAX, runs serve {
        /// A request.
        Asked(Asked<Ask>),
    }
    reports {
        /// From its own thread.
        Done(Done) => tell,
    }
    at boot Fact::Began {}.into_mark();
}

/// Passes on what the thread has done.
fn tell(_: &mut Gateway, done: Done, ctx: &mut Context<'_, Gateway>) -> Result<(), Halt> {
    match done {
        Done::Found(keys) => {
            keys.into_iter().for_each(|key| ctx.mark(Fact::Stored { key }.into_mark()));
        }
        Done::Failed(error) => ctx.mark(mark!("objects.failed", error = error)),
        Done::Served { reply_to, answered, stored, deleted } => {
            stored.into_iter().for_each(|key| ctx.mark(Fact::Stored { key }.into_mark()));
            if !deleted.is_empty() {
                ctx.mark(Fact::Deleted { keys: deleted }.into_mark());
            }
            ctx.send(reply_to, answered);
        }
    }
    Ok(())
}

/// Lists what is there, then serves requests until the process ends.
async fn serve(Config { bucket, door }: Config, mut waiting: Requests<Asked<Ask>>) {
    let mut after = String::new();
    loop {
        match bucket.serve(Ask::List { after: after.clone() }).await {
            Ok(Answer::Keys { keys, more }) => {
                after = keys.last().cloned().unwrap_or(after);
                door.put(Done::Found(keys));
                if !more {
                    break;
                }
            }
            Ok(_) => break,
            Err(error) => {
                door.put(Done::Failed(error.to_string()));
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
    while let Some(asked) = waiting.recv().await {
        let (bucket, door) = (bucket.clone(), door.clone());
        tokio::spawn(async move { door.put(answer(&bucket, asked).await) });
    }
}

async fn answer(bucket: &Bucket, Asked { id, reply_to, question }: Asked<Ask>) -> Done {
    let (key, keys) = match &question {
        Ask::Put { key, .. } => (Some(key.clone()), Vec::new()),
        Ask::Delete { keys } => (None, keys.clone()),
        Ask::Get { .. } | Ask::List { .. } => (None, Vec::new()),
    };
    match bucket.serve(question).await {
        Ok(answer) => {
            let stored = key.filter(|_| answer == Answer::Stored);
            Done::Served { reply_to, answered: Answered { id, answer }, stored, deleted: keys }
        }
        Err(error) => Done::Failed(error.to_string()),
    }
}
