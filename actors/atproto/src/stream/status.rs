//! Asks a server whether an account is active (`com.atproto.sync.getRepoStatus`).
//!
//! The request is a [`Subscribe`] that names the URL in place of the server. The reply has the `#account` event that the server
//! would send now, or nothing if it does not say. So whoever can follow a server can also ask it.

use crate::message::{Batch, Subscribe};
use crate::wire::Frame;
use crate::wire::frame::AccountEvent;

/// The status of an account that its own server no longer knows.
pub(crate) const DESYNCHRONIZED: &str = "desynchronized";
const PATH: &str = "/xrpc/com.atproto.sync.getRepoStatus?did=";

/// A request for the status of an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatusRequest<'a> {
    /// The address of the server.
    pub server: &'a str,
    /// The account.
    pub did: &'a str,
}

impl<'a> StatusRequest<'a> {
    /// `None` if `request` is for a stream.
    pub fn of(request: &'a Subscribe) -> Option<Self> {
        let (server, did) = request.server.rsplit_once(PATH).filter(|_| request.cursor.is_none())?;
        Some(StatusRequest { server, did })
    }

    /// Where a real server is asked.
    pub fn url(self) -> String {
        format!("{}{PATH}{}", self.server, self.did.replace('%', "%25"))
    }

    /// The message that asks.
    pub fn request(self) -> Subscribe {
        Subscribe { server: format!("{}{PATH}{}", self.server, self.did), connection: 0, cursor: None }
    }

    /// The reply of a server at `time`. Only an active account gets an event.
    pub fn reply(self, is_active: bool, time: &str) -> Batch {
        let event = Frame::Account(AccountEvent { seq: 1, did: self.did, time, active: true, status: None });
        Batch { messages: is_active.then(|| event.encode().into()).into_iter().collect(), cursor: 0 }
    }

    /// Whether the server has said that the account is active.
    pub fn is_active(self, reply: &Batch) -> bool {
        let ([message], 0) = (&reply.messages[..], reply.cursor) else { return false };
        matches!(Frame::decode(message), Ok(Frame::Account(event)) if event.active && event.did == self.did)
    }
}
