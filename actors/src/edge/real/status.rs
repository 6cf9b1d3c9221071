//! Where records are on their way from an edge to the primary.

use super::{Client, Place, ROLE};
use client::{AskError, Node};
use contract::Duration;
use contract::calls::Retry;
use edge::message::{Locate, Located};

/// The role of the node with the ledger.
pub(crate) const PRIMARY: &str = "primary";
/// How long one node is asked.
const DEADLINE: Duration = Duration::from_secs(1);
/// Record ids in one request.
const IDS_MAX: usize = 10_000;

/// The edges and the primary, and where some records are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The record counts of each node.
    pub nodes: Vec<Holder>,
    /// For each record that was asked about: its node and place. `None` if no node that answered has it.
    pub records: Vec<Option<(String, Place)>>,
}

/// One edge, or the primary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// Its name and address in the cluster file.
    pub node: Node,
    /// How many records it has in each place; the text says why it did not answer.
    pub held: Result<Vec<(Place, u64)>, String>,
}

impl Client {
    /// Asks the edges and the primary how many records they hold, and where `ids` are. Takes about a second if a node is
    /// down.
    pub async fn status(&self, ids: &[u64]) -> Status {
        let mut status = Status { nodes: Vec::new(), records: vec![None; ids.len()] };
        // An edge gives a record up only once the primary has it. So a record that the edges no longer have when they are
        // asked is in the ledger when the primary is asked after them.
        for role in [ROLE, PRIMARY] {
            let Ok(nodes) = self.cluster.role(role) else { continue };
            for (node, located) in client::Client::new(&nodes).each(|node| locate(node, ids.to_vec())).await {
                for (record, place) in
                    status.records.iter_mut().zip(located.iter().flat_map(|located| &located.records))
                {
                    let further = |place: &Place| record.as_ref().is_none_or(|(_, known)| known < place);
                    if let Some(place) = place.filter(further) {
                        *record = Some((node.name.clone(), place));
                    }
                }
                let held = located.map(|located| located.held).map_err(|error| error.of_one_node());
                status.nodes.push(Holder { node, held });
            }
        }
        status
    }
}

async fn locate(node: client::Client, ids: Vec<u64>) -> Result<Located, AskError> {
    let retry = Retry { first: DEADLINE / 2, longest: DEADLINE / 2, deadline: Some(DEADLINE) };
    let mut all = Located { held: Vec::new(), records: Vec::new() };
    // Without ids, one request still brings the sizes.
    let (first, rest) = ids.split_at(ids.len().min(IDS_MAX));
    for page in std::iter::once(first).chain(rest.chunks(IDS_MAX)) {
        let answer = node.ask(Locate(page.to_vec()), retry).await?;
        all.held = answer.held;
        all.records.extend(answer.records);
    }
    Ok(all)
}
