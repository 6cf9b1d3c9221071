//! Lets nodes check each other's identity before they exchange messages.
//!
//! Each side sends its cookie as the body of its first heartbeat. A side without a gate sends an empty
//! body, and ignores the cookie that it gets.

use crate::dial::{Dial, Dialled};
use crate::limits::Limits;
use crate::names::Names;
use crate::security::Security;
use crate::stats::End;
use crate::wire::{self, FrameReader, Greeting, ReadHalf};
use contract::ProcessId;
use std::fmt::Debug;
use tokio::io::AsyncWriteExt;

/// Decides which peers a node talks to. It runs on the network's thread, and must not block.
pub trait Gate: Debug + Send + Sync {
    /// The cookie that this node presents to its peers.
    fn cookie(&self) -> Vec<u8>;
    /// The cookie that it presents to clients.
    fn cookie_for_clients(&self) -> Vec<u8>;
    /// Checks the cookie of a new connection. It is empty if the peer has no gate.
    fn admit(&self, peer: ProcessId, cookie: &[u8]) -> bool;
    /// Whether the peer's latest cookie was rejected, which also ends its earlier connections.
    fn is_rejected(&self, peer: ProcessId) -> bool;
}

/// Exchanges cookies with peers, without sending them messages.
#[derive(Clone, Debug)]
pub struct Prober {
    cluster: u64,
    from: ProcessId,
    security: Security,
}

impl Prober {
    /// Connects as the process `from` of `cluster`.
    pub fn new(cluster: u64, from: ProcessId, security: Security) -> Prober {
        Prober { cluster, from, security }
    }

    /// Returns the cookie of the node of `to`. With `ours`, it also waits until that node has checked this cookie.
    ///
    /// # Errors
    /// Why the node did not answer.
    pub async fn exchange(&self, to: ProcessId, names: &Names, ours: Option<Vec<u8>>) -> Result<Vec<u8>, End> {
        let limits = Limits::default();
        let greeting = Greeting { cluster: self.cluster, incarnation: 0 };
        let dial = Dial {
            address: names.address(to),
            expected: self.security.towards(to),
            names: Some(names),
            from: self.from,
            to,
            greeting,
            limits: &limits,
        };
        let Dialled { mut reader, mut writer, from, to, .. } = dial.run().await.map_err(|failure| failure.end)?;
        let theirs = read_cookie(&mut reader, to, &limits).await?;
        if let Some(ours) = ours {
            wire::write(&mut writer, &wire::cookie(from, to, ours), limits.write_timeout).await?;
        }
        // Closing with unread heartbeats would reset the connection, and could discard our cookie.
        if writer.shutdown().await.is_ok() {
            while wire::receive(&mut reader, limits.idle_timeout).await.is_ok() {}
        }
        Ok(theirs)
    }
}

/// Reads the first heartbeat of the listening side.
pub(crate) async fn read_cookie(
    reader: &mut FrameReader<ReadHalf>,
    peer: ProcessId,
    limits: &Limits,
) -> Result<Vec<u8>, End> {
    let frame = wire::receive(reader, limits.idle_timeout).await?;
    if frame.from == peer && frame.protocol == wire::HEARTBEAT { Ok(frame.body) } else { Err(End::Sender) }
}
