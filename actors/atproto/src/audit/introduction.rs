//! Tells the audit which relay it reads. Its cursors and findings mean nothing for another one.
//!
//! The name is the first reply on each of the audit's connections, so no event of a new relay can precede it.

use crate::identity::document::{address, without_default_port};
use crate::message::{Batch, Subscribe};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The view of the stream that begins with the relay's name.
pub(super) const VIEW: &str = "#audit";
/// Precedes the name. No CBOR value starts with this byte, so a gateway never passes such a message on from outside.
const MAGIC: &[u8] = b"\xffrelay/1";

/// The URL of a relay under `[engines]`. It is empty for the cluster's own relay.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RelayName(String);

impl RelayName {
    /// `None` if the batch has events instead.
    pub(super) fn of(batch: &Batch) -> Option<RelayName> {
        let name = batch.messages.first()?.strip_prefix(MAGIC)?;
        Some(RelayName(String::from_utf8_lossy(name).into_owned()))
    }

    /// Whether somebody else runs the relay.
    pub(super) fn is_foreign(&self) -> bool {
        !self.0.is_empty()
    }
}

impl fmt::Display for RelayName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_empty() { "the cluster's own relay" } else { &self.0 })
    }
}

/// Sends a relay's name to the audit. The default is for the cluster's own relay.
#[derive(Clone, Debug, Default)]
pub struct Introduction {
    name: RelayName,
    /// The last connection that got the name. If that reply is lost, the audit opens another connection.
    connection: Option<u64>,
}

impl Introduction {
    /// For the relay at this URL.
    pub fn of(url: &str) -> Introduction {
        Introduction { name: RelayName(without_default_port(&address(url)).to_owned()), connection: None }
    }

    /// The reply, if this is the audit's first request on a connection.
    pub fn reply(&mut self, request: &Subscribe) -> Option<Batch> {
        if request.server != VIEW || self.connection.replace(request.connection) == Some(request.connection) {
            return None;
        }
        let message = [MAGIC, self.name.0.as_bytes()].concat();
        Some(Batch { messages: vec![message.into()], cursor: request.cursor.unwrap_or(0) })
    }
}
