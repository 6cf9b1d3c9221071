//! Prepares an edge for the loss of its disk.

use crate::Client;
use contract::Duration;
use contract::calls::Retry;
use edge::message::{Cordon, Cordoned};

const RETRY: Retry =
    Retry { first: Duration::from_secs(1), longest: Duration::from_secs(2), deadline: Some(Duration::from_secs(5)) };

/// Why a request for a cordon has no reply.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CordonError {
    /// The cluster file has no such edge.
    #[error("the cluster has no edge named {0}")]
    UnknownEdge(String),
    /// The edge did not reply in time. An edge of 0.1.0 never does.
    #[error("{}", .0.of_one_node())]
    NoReply(client::AskError),
}

impl Client {
    /// Makes the edge named `node` confirm only records that the primary has, for the time of its setting `cordon_for`.
    /// Repeat the call until it returns [`Cordoned::Empty`]; then the edge's disk may go.
    ///
    /// # Errors
    /// See [`CordonError`].
    pub async fn cordon(&self, node: &str) -> Result<Cordoned, CordonError> {
        self.ask_cordon(node, Cordon::default()).await
    }

    /// Like [`Client::cordon`], but only if the edge is empty, and at most until the next `cluster up` of that node.
    ///
    /// # Errors
    /// See [`Client::cordon`].
    pub async fn cordon_provisionally(&self, node: &str) -> Result<Cordoned, CordonError> {
        self.ask_cordon(node, Cordon::PROVISIONAL).await
    }

    async fn ask_cordon(&self, node: &str, cordon: Cordon) -> Result<Cordoned, CordonError> {
        for (edge, client) in self.each_edge().await {
            if edge.name == node {
                return client.ask(cordon, RETRY).await.map_err(CordonError::NoReply);
            }
        }
        Err(CordonError::UnknownEdge(node.to_owned()))
    }
}
