//! One connection to one node, from the first attempt to connect until it ends.

use crate::Cluster;
use crate::open::Open;
use net::stats::End;
use net::{Caller, Limits, Outbox};
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// A connection. Dropping it closes it.
#[derive(Debug)]
pub(crate) struct Link {
    stage: watch::Receiver<Stage>,
    task: JoinHandle<()>,
}

#[derive(Clone, Debug)]
pub(crate) enum Stage {
    Connecting,
    /// Questions can be sent.
    Open(Outbox),
    /// It will not work again. The text says why.
    Ended(&'static str),
}

impl Link {
    /// Starts to connect to a node of `cluster`. Answers go to `open`.
    pub(crate) fn open(cluster: &Cluster, random: u32, limits: Limits, node: usize, open: &Arc<Open>) -> Link {
        let (stages, stage) = watch::channel(Stage::Connecting);
        let open = Arc::clone(open);
        let (to, credentials, cluster) = (cluster.nodes()[node].clone(), cluster.credentials.clone(), cluster.number());
        let task = tokio::spawn(async move {
            let tls = credentials.as_ref().map(|credentials| (credentials, &*to.name));
            let why = match Caller::connect_as(tls, to.address, cluster, random, limits).await {
                Ok(caller) => {
                    stages.send_replace(Stage::Open(caller.outbox().clone()));
                    lost(caller.run(|protocol, body| open.hear(node, protocol, &body)).await)
                }
                Err(End::Closed) if tls.is_some() => {
                    "it refused the connection: this certificate may not ask its role, or it is full"
                }
                Err(end) => unreachable(end),
            };
            stages.send_replace(Stage::Ended(why));
        });
        Link { stage, task }
    }

    /// Its stages: read them with [`look`], and wait for the next one.
    pub(crate) fn stages(&self) -> watch::Receiver<Stage> {
        self.stage.clone()
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(look(&mut self.stages()), Stage::Ended(_))
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The current stage.
pub(crate) fn look(stages: &mut watch::Receiver<Stage>) -> Stage {
    let task_is_gone = stages.has_changed().is_err();
    match stages.borrow_and_update().clone() {
        Stage::Connecting | Stage::Open(_) if task_is_gone => {
            Stage::Ended("the tokio runtime that served it has ended")
        }
        stage => stage,
    }
}

/// Why a node could not be connected to.
fn unreachable(end: End) -> &'static str {
    match end {
        End::System => "nothing listens there, or it cannot be reached",
        End::HandshakeTimeout => "it did not answer the connection in time",
        End::Closed | End::Cluster => "it refused the connection: it is of another cluster, or has too many clients",
        End::Tls => "TLS failed: it has none, or its certificate or ours is not valid for this cluster",
        End::Version => "it runs another version of the program",
        _ => "what listens there is not a node of this cluster, or needs `tls` in the cluster file",
    }
}

/// Why a connection ended that worked before.
fn lost(end: End) -> &'static str {
    match end {
        End::IdleTimeout | End::WriteTimeout => "it stopped sending heartbeats or reading",
        End::Closed => "it closed the connection: it stopped, or none of its processes handles this request",
        End::System | End::Torn => "the connection broke",
        _ => "it sent what is not a valid message",
    }
}
