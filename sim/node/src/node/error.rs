//! Why nodes do not start. Errors in the cluster file itself are [`FileError`](super::FileError)s.

use host::ExitStatus;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};

/// The cluster file has no node of that name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no node `{name}` in {help}")]
#[non_exhaustive]
pub struct UnknownNode {
    /// The name that was asked for.
    pub name: String,
    /// The file, and the name that was probably meant.
    pub(crate) help: String,
}

/// Why nodes did not start, by what to do next. Each text names the cause and the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// Correct the node's name.
    #[error(transparent)]
    UnknownNode(#[from] UnknownNode),
    /// Another process has the node's folder or one of its ports. Stop it, or try again once it has ended.
    #[error("{0}")]
    InUse(String),
    /// An address, a certificate, an environment variable or the folder's content does not suit this node. Correct it first.
    #[error("{0}")]
    Invalid(String),
    /// The disk or the operating system failed. Repair the machine.
    #[error("{0}")]
    System(String),
    /// Nodes ran, but did not become ready in time. Start their peers, and try again.
    #[error("{0}")]
    NotReady(String),
    /// A node ended before all were ready, because its actors kept failing. Read the log.
    #[error("{0}")]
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

impl From<StartError> for ExitStatus {
    fn from(error: StartError) -> Self {
        match error {
            StartError::Ended(status) => status,
            other => ExitStatus::CouldNotStart(other.to_string()),
        }
    }
}
