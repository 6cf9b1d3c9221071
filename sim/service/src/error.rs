//! Why nodes do not start. Errors in the cluster file itself are [`FileError`](crate::FileError)s.

use host::ExitStatus;
use std::fmt;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};

/// The cluster file has no node of that name.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnknownNode {
    /// The name that was asked for.
    pub name: String,
    /// The file, and the name that was probably meant.
    pub(crate) help: String,
}

impl fmt::Display for UnknownNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "no node `{}` in {}", self.name, self.help)
    }
}

impl std::error::Error for UnknownNode {}

/// Why nodes did not start, by what to do next. Each text names the cause and the remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StartError {
    /// Correct the node's name.
    UnknownNode(UnknownNode),
    /// Another process has the node's folder or one of its ports. Stop it, or try again once it has ended.
    InUse(String),
    /// An address, a certificate, an environment variable or the folder's content does not suit this node. Correct it first.
    Invalid(String),
    /// The disk or the operating system failed. Repair the machine.
    System(String),
    /// Nodes ran, but did not become ready in time. Start their peers, and try again.
    NotReady(String),
    /// A node ended before all were ready, because its actors kept failing. Read the log.
    Ended(ExitStatus),
}

impl StartError {
    /// Classifies the failure of a server that reports only a text, by trying its address again.
    pub(crate) fn of_server(address: SocketAddr, why: String, otherwise: fn(String) -> StartError) -> StartError {
        match TcpListener::bind(address) {
            Ok(_) => otherwise(why),
            Err(error) => StartError::of_listener(error.kind(), why),
        }
    }

    pub(crate) fn of_listener(kind: ErrorKind, why: String) -> StartError {
        match kind {
            ErrorKind::AddrInUse => StartError::InUse(why),
            ErrorKind::AddrNotAvailable | ErrorKind::PermissionDenied | ErrorKind::InvalidInput => {
                StartError::Invalid(why)
            }
            _ => StartError::System(why),
        }
    }
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartError::UnknownNode(error) => error.fmt(f),
            StartError::InUse(why) | StartError::Invalid(why) | StartError::System(why) | StartError::NotReady(why) => {
                f.write_str(why)
            }
            StartError::Ended(status) => status.fmt(f),
        }
    }
}

impl std::error::Error for StartError {}

impl From<UnknownNode> for StartError {
    fn from(error: UnknownNode) -> Self {
        StartError::UnknownNode(error)
    }
}

impl From<StartError> for ExitStatus {
    fn from(error: StartError) -> Self {
        match error {
            StartError::Ended(status) => status,
            other => ExitStatus::CouldNotStart(other.to_string()),
        }
    }
}
