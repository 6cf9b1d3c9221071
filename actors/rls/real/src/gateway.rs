//! The process that replaces a log's own one in real runs: it passes requests on to [`Streams`]. If they fail, the request is
//! not answered, and its sender repeats it.

use crate::streams::Streams;
use component::{Answered, Asked};
use contract::cell::{self, Blueprint};
use contract::{Actor, Addr, Context, Halt, ProcessId, inbox, mark, message};
use host::{Door, work_beside};
use rls::message::Request;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{Receiver, Sender};

/// Requests that wait. Further ones are dropped, and come again.
const OPEN_MAX: usize = 256;
/// Wait before S2 is dialled again.
const PAUSE: Duration = Duration::from_millis(200);

/// Its configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// The address, as [`Streams::connect`] takes it.
    pub url: String,
    /// The number of logs.
    pub logs: u32,
    /// The way back into the process.
    pub door: Door,
}

/// The blueprint of the process.
pub fn blueprint(config: Config) -> Arc<dyn Blueprint> {
    cell::blueprint::<Gateway>(config)
}

/// What the thread passes to the process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Done {
    /// A request was served.
    Served(Addr<Answered<Request>>, Answered<Request>),
    /// S2 could not be used, or is set to delete records.
    Failed(String),
}
message!(Done = "rls.done/1");

inbox! {
    /// All messages to the process.
    pub enum Inbox {
        /// A request.
        Asked(Asked<Request>),
        /// From its own thread.
        Done(Done),
    }
}

/// The process.
#[derive(Clone, Debug)]
pub struct Gateway {
    requests: Sender<Asked<Request>>,
}

impl Actor for Gateway {
    type Config = Config;
    type Inbox = Inbox;
    type Timer = ();

    fn boot(config: &Config, _: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let config = config.clone();
        Ok(Gateway { requests: work_beside("streams", OPEN_MAX, |waiting| serve(config, waiting))? })
    }

    fn on_message(&mut self, from: ProcessId, message: Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        match message {
            Inbox::Asked(asked) => drop(self.requests.try_send(asked)),
            // Any process could send such a message.
            Inbox::Done(_) if from != ctx.me() => {}
            Inbox::Done(Done::Served(reply_to, answered)) => ctx.send(reply_to, answered),
            Inbox::Done(Done::Failed(error)) => ctx.mark(mark!("rls.stream_failed", error = error)),
        }
        Ok(())
    }

    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        unreachable!("it sets no timer")
    }
}

async fn serve(Config { url, logs, door }: Config, mut waiting: Receiver<Asked<Request>>) {
    let streams = loop {
        match Streams::connect(&url, logs).await {
            Ok(streams) => break streams,
            Err(error) => _ = door.put(Done::Failed(error)),
        }
        tokio::time::sleep(PAUSE).await;
    };
    for warning in streams.retention_warnings().await {
        _ = door.put(Done::Failed(warning));
    }
    while let Some(Asked { id, reply_to, question }) = waiting.recv().await {
        let (streams, door) = (streams.clone(), door.clone());
        tokio::spawn(async move {
            match streams.serve(id, question).await {
                Ok(None) => {}
                Ok(Some(answer)) => _ = door.put(Done::Served(reply_to, Answered { id, answer })),
                Err(error) => _ = door.put(Done::Failed(error)),
            }
        });
    }
}
