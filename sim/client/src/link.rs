//! One connection to one node, from the first attempt to connect until it ends.

use crate::Shared;
use crate::cluster::Access;
use contract::admission::{Cookie, Roster};
use contract::codec;
use net::Problem;
use net::stats::End;
use net::{Caller, Expected, Outbox};
use std::sync::{Arc, Mutex, PoisonError};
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
    /// Requests can be sent.
    Open(Outbox),
    /// It will not work again. The text says why.
    Ended(&'static str),
}

impl Link {
    /// Starts to connect to a node of the client's cluster.
    pub(crate) fn open(client: &Shared, node: usize) -> Link {
        let (stages, stage) = watch::channel(Stage::Connecting);
        let open = Arc::clone(&client.open);
        let known = Arc::clone(&client.known);
        let cluster = &client.cluster;
        let random = client.random() as u32;
        let limits = client.limits;
        let to = cluster.nodes()[node].clone();
        let address = cluster.address_of(&to);
        let access = cluster.access.clone();
        let cluster = cluster.number();
        let task = tokio::spawn(async move {
            let folder;
            let expected = match &access {
                Access::Open => Expected::Anyone,
                Access::Owner(data) => {
                    folder = data.as_ref().map(|data| data.join(&to.name));
                    Expected::Owner(folder.as_deref())
                }
                Access::Tls(credentials) => Expected::Tls(credentials, &to.name),
            };
            let why = match Caller::connect_to(expected, &address, cluster, random, limits).await {
                Ok(mut caller) => match recognise(&mut caller, &known).await {
                    Err(why) => why,
                    Ok(()) => {
                        stages.send_replace(Stage::Open(caller.outbox().clone()));
                        lost(caller.run(|protocol, body, layout| open.hear(node, protocol, &body, layout)).await)
                    }
                },
                Err((_, Some(Problem::Unresolved))) => "its host name does not resolve",
                Err((_, Some(Problem::NotOwner))) => {
                    "permission denied, because it admits only those who can read its data folder: run this as the \
                     folder's owner, and check `data` in the cluster file"
                }
                Err((_, Some(Problem::Impostor))) => {
                    "a program of another user listens there: stop it, or check the address and `data` in the cluster file"
                }
                Err((End::Closed | End::System, Some(Problem::Dropped))) => {
                    "it closed the connection: the node belongs to another cluster, has too many clients, waits for its \
                     peers, or is down behind a proxy"
                }
                Err((_, Some(Problem::Dropped))) => {
                    "it closed the connection: the node does not use TLS, or is down behind a proxy"
                }
                Err((End::Closed, _)) if matches!(access, Access::Tls(_)) => {
                    "it refused the connection: our certificate lacks its role, or it is full or waits for its peers"
                }
                Err((end, _)) => unreachable(end),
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

/// Checks that the node belongs to the cluster that the client knows.
async fn recognise(caller: &mut Caller, known: &Mutex<Roster>) -> Result<(), &'static str> {
    // Nodes of earlier releases present no cookie.
    let Ok(cookie) = codec::decode::<Cookie>(&caller.cookie().await.map_err(lost)?) else { return Ok(()) };
    let recognised = known.lock().unwrap_or_else(PoisonError::into_inner).recognise(&cookie);
    recognised.map_err(|_| "it is not the cluster that this client first met: check its volumes, or restart the client")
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
        End::HandshakeTimeout => "the connection or handshake timed out",
        End::Closed | End::Cluster => {
            "it refused the connection: it belongs to another cluster, has too many clients, or waits for its peers"
        }
        End::Tls => "TLS failed: the node does not use TLS, or its certificate or ours is not valid for this cluster",
        End::Version => "it runs another version of the program",
        _ => "the program at that address is not a node of this cluster, or needs `tls` in the cluster file",
    }
}

/// Why a connection ended that worked before.
fn lost(end: End) -> &'static str {
    match end {
        End::IdleTimeout | End::WriteTimeout => "it stopped sending heartbeats or reading",
        End::Closed => "it closed the connection: it stopped, or none of its processes handles this request",
        End::System | End::Torn => "the connection broke",
        _ => "it sent a malformed message",
    }
}
