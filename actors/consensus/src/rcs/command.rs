//! The store's commands, as log entries contain them.

use super::message::{Keys, Operation, OperationId, Step};
use contract::Blob;
use contract::codec::{self, CodecError};
use serde::{Deserialize, Serialize};
use std::fmt;

/// One entry for the store. It decides everything: the store reads no clock and draws no random numbers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// A client's operation.
    Client {
        /// Identifies the operation.
        id: OperationId,
        /// The change to make.
        operation: Operation,
    },
    /// The leader found that this lease has run out.
    Expire {
        /// The lease.
        lease: u64,
        /// The number of renewals that the leader saw. If the lease was renewed since, it goes on.
        renewals: u64,
    },
}

impl Command {
    /// Encodes the entry.
    ///
    /// # Errors
    /// If it is longer than an entry can be; never for what [`super::Limits::check`] accepts.
    pub fn encode(&self) -> Result<Blob, CodecError> {
        Ok(codec::encode(self)?.into())
    }

    /// Decodes an entry; never panics, whatever the bytes.
    ///
    /// # Errors
    /// If `bytes` are not an encoded command.
    pub fn decode(bytes: &[u8]) -> Result<Command, CodecError> {
        codec::decode(bytes)
    }
}

/// A short description of the command, for reports.
impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operation = match self {
            Command::Client { operation, .. } => operation,
            Command::Expire { lease, .. } => return write!(f, "Expire lease {lease}"),
        };
        match operation {
            Operation::OpenSession => f.write_str("OpenSession"),
            Operation::Grant { .. } => f.write_str("Grant"),
            Operation::Renew { lease } => write!(f, "Renew lease {lease}"),
            Operation::Revoke { lease } => write!(f, "Revoke lease {lease}"),
            Operation::Compact { revision } => write!(f, "Compact up to {revision}"),
            Operation::Transact(transaction) => {
                for (nth, it) in transaction.then.iter().enumerate() {
                    f.write_str(if nth == 0 { "" } else { ", " })?;
                    step(it, f)?;
                }
                f.write_str(if transaction.compare.is_empty() { "" } else { " with a condition" })
            }
        }
    }
}

fn step(step: &Step, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let (verb, key): (_, &[u8]) = match step {
        Step::Put { key, .. } => ("Put ", key),
        Step::Delete(Keys::One(key)) => ("Delete ", key),
        Step::Delete(Keys::Prefix(_) | Keys::Between(..)) => ("Delete several keys", &[]),
        Step::Range { .. } => ("Read", &[]),
    };
    f.write_str(verb)?;
    f.write_str(&String::from_utf8_lossy(key))
}
