//! Prepares an edge for the loss of its disk.

use super::Client;
use contract::Duration;
use contract::calls::Retry;
use edge::message::{Cordon, CordonControl, Cordoned};

const RETRY: Retry =
    Retry { first: Duration::from_secs(1), longest: Duration::from_secs(2), deadline: Some(Duration::from_secs(5)) };
/// This deadline is short, because a caller waits that long for every edge that is down.
const CONTROL_DEADLINE: Duration = Duration::from_secs(2);

/// Why a request for a cordon has no reply.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CordonError {
    /// The cluster file has no such edge.
    #[error("the cluster has no edge named {0}")]
    UnknownEdge(String),
    /// The edge did not reply in time.
    #[error("{}", .0.of_one_node())]
    NoReply(client::AskError),
}

impl Client {
    /// Makes the edge named `node` confirm only records that the primary has. Repeat the call until it returns
    /// [`Cordoned::Empty`]. Then the edge's disk may go, and the cordon holds until it is lifted; before, for `cordon_for`.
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

    /// Asks about the cordon of the edge named `node`, or ends it early. Returns how long it still lasts, which is
    /// [`Duration::MAX`] once it is promised.
    ///
    /// # Errors
    /// See [`CordonError`].
    pub async fn control_cordon(&self, node: &str, control: CordonControl) -> Result<Option<Duration>, CordonError> {
        let retry = Retry { deadline: Some(CONTROL_DEADLINE), ..RETRY };
        self.edge_named(node).await?.ask(control, retry).await.map_err(CordonError::NoReply)
    }

    async fn ask_cordon(&self, node: &str, cordon: Cordon) -> Result<Cordoned, CordonError> {
        self.edge_named(node).await?.ask(cordon, RETRY).await.map_err(CordonError::NoReply)
    }

    async fn edge_named(&self, node: &str) -> Result<client::Client, CordonError> {
        let found = self.each_edge().await.into_iter().find(|(edge, _)| edge.name == node);
        found.map(|(_, client)| client).ok_or_else(|| CordonError::UnknownEdge(node.to_owned()))
    }
}
