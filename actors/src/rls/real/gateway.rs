//! The process that replaces a log's own one in real runs: it passes requests on to [`Streams`]. If they fail, the request is
//! not answered, and its sender repeats it.

use super::streams::{Failure, Streams};
use component::{ReplyMessage, RequestMessage};
use contract::cell::{self, Blueprint};
use contract::{Addr, Context, Halt, mark, message};
use host::ProcessHandle;
use host::gateway::{Health, Requests};
use rls::message::Request;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

/// Requests that wait. Further ones are dropped, and come again.
const OPEN_MAX: usize = 256;
/// Wait before S2 is dialled again.
const PAUSE: Duration = Duration::from_millis(200);

/// Time between two probes, and between two looks at the retention of the streams.
const PROBE_EVERY: Duration = Duration::from_secs(2);
const ADVISE_EVERY: Duration = Duration::from_secs(600);
/// Requests count as working again after so long without a failure.
const QUIET: Duration = Duration::from_secs(5);
/// The checks in [`Health`].
const CONNECTION: &str = "connection";
const REQUESTS: &str = "requests";

/// Its configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// The address, as [`Streams::connect`] takes it.
    pub url: String,
    /// The number of logs.
    pub logs: u32,
    /// The way back into the process.
    pub door: ProcessHandle,
}

/// The blueprint of the process.
pub fn blueprint(config: Config) -> Arc<dyn Blueprint> {
    config.door.health().require(CONNECTION);
    cell::blueprint::<Gateway>(config)
}

/// The results that the thread passes to the process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Done {
    /// A request was served.
    Served(Addr<ReplyMessage<Request>>, ReplyMessage<Request>),
    /// S2 could not be used.
    Failed(String),
}
message!(Done = "rls.done/1");

host::gateway! {
    thread streams: RequestMessage<Request>, room OPEN_MAX, runs serve {
        /// A request.
        Asked(RequestMessage<Request>),
    }
    reports {
        /// From its own thread.
        Done(Done) => tell,
    }
}

/// Passes on what the thread has done.
fn tell(_: &mut Gateway, done: Done, ctx: &mut Context<'_, Gateway>) -> Result<(), Halt> {
    match done {
        Done::Served(reply_to, answered) => ctx.send(reply_to, answered),
        Done::Failed(error) => ctx.mark(mark!("rls.stream_failed", error = error)),
    }
    Ok(())
}

async fn serve(Config { url, logs, door: mailbox }: Config, mut waiting: Requests<RequestMessage<Request>>) {
    let streams = loop {
        match Streams::connect(&url, logs).await {
            Ok(streams) => break streams,
            Err(error) => mailbox.health().failed(CONNECTION, error),
        }
        sleep(PAUSE).await;
    };
    tokio::spawn(monitor(streams.clone(), mailbox.health().clone()));
    let pending = Arc::new(Mutex::new(BTreeSet::new()));
    while let Some(RequestMessage { id, reply_to, question }) = waiting.recv().await {
        // One answer serves a request and its retries, which would multiply the load on a slow server.
        if !pending.lock().await.insert((reply_to, id)) {
            continue;
        }
        let pending = Arc::clone(&pending);
        let (streams, mailbox, log) = (streams.clone(), mailbox.clone(), question.log);
        tokio::spawn(async move {
            let served = streams.execute(id, question).await;
            pending.lock().await.remove(&(reply_to, id));
            match served {
                Ok(None) => {}
                Ok(Some(answer)) => _ = mailbox.put(Done::Served(reply_to, ReplyMessage { id, answer })),
                Err(error) => {
                    if !matches!(error, Failure::Fenced) {
                        mailbox.health().failed(REQUESTS, format!("log {log}: {error}"));
                    }
                    _ = mailbox.put(Done::Failed(error.to_string()));
                }
            }
        });
    }
}

/// Ends with the thread's runtime.
async fn monitor(streams: Streams, health: Health) {
    let mut advise_at = Instant::now();
    loop {
        let probed = streams.probe().await;
        if probed.is_ok() && Instant::now() >= advise_at {
            for warning in &streams.retention_warnings().await {
                health.advise(warning);
            }
            advise_at = Instant::now() + ADVISE_EVERY;
        }
        health.report(CONNECTION, &probed);
        health.expire(REQUESTS, QUIET);
        sleep(PROBE_EVERY).await;
    }
}
