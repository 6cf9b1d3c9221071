//! Why a request has no reply.

use contract::Duration;
use net::Address;
use std::fmt;
use std::net::SocketAddr;

/// Why a request has no reply, by what the caller can do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AskError {
    /// No node that takes the request was reached before the deadline, so nothing was done. Ask again once the cluster can be reached.
    Unreached(Tried),
    /// The request was sent, but not answered before the deadline. It may have been acted on, or may still be: ask again
    /// [under the same id](crate::Client::ask_with_id), or find out first.
    Unanswered(Tried),
    /// The request cannot be sent: it is too long. The text says so.
    Unsendable(String),
    /// Every node has refused the request, so nothing was done. They define it differently, or do not handle it. Asking again
    /// helps only after one side is upgraded. The text says what differs.
    Refused(String),
    /// A node has replied, so the request may have been acted on, but the node defines the reply differently. The text says how.
    Unreadable(String),
}

/// The attempts until the deadline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tried {
    /// The protocol of the request.
    pub question: &'static str,
    /// How long it was tried.
    pub during: Duration,
    /// The nodes that were tried, and what became of the last attempt. A host name appears as [`Address::PLACEHOLDER`].
    pub nodes: Vec<(String, SocketAddr, &'static str)>,
}

impl AskError {
    /// The outcome of a request to a single node, without naming the node: for tables.
    pub fn of_one_node(&self) -> String {
        match self {
            AskError::Unreached(tried) | AskError::Unanswered(tried) if tried.nodes.len() == 1 => {
                tried.nodes[0].2.to_owned()
            }
            other => other.to_string(),
        }
    }
}

impl fmt::Display for AskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AskError::Unreached(tried) => write!(f, "no node could be reached for {tried}"),
            AskError::Unanswered(tried) => write!(f, "no reply to {tried}"),
            AskError::Unsendable(why) => write!(f, "the request cannot be sent: {why}"),
            AskError::Refused(why) => write!(f, "the request was refused by {why}"),
            AskError::Unreadable(why) => write!(f, "the reply cannot be read: {why}"),
        }
    }
}

impl std::error::Error for AskError {}

impl fmt::Display for Tried {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} within {:.1?}", self.question, self.during)?;
        for (index, (name, address, why)) in self.nodes.iter().enumerate() {
            let address = if *address == Address::PLACEHOLDER { String::new() } else { format!(" ({address})") };
            write!(f, "{} {name}{address}: {why}", if index == 0 { ":" } else { ";" })?;
        }
        if self.nodes.is_empty() {
            f.write_str(": there is no node to ask, or too many requests are pending")
        } else {
            Ok(())
        }
    }
}
