//! Finds out why edges do not confirm a record.
//!
//! An edge that cannot take a record stays silent, but still says where records are. It handles the requests of one
//! connection in order, so if it has not stored a record that it was just offered, it is cordoned or has no room.

use super::{Client, Place};
use contract::Duration;
use contract::calls::Retry;
use edge::message::{CordonControl, Ingest, Ingested, Locate, Located};
use tokio::task::JoinSet;

/// The result of offering a record to one edge.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    Stored,
    /// The cause and the remedy.
    Refused(String),
}

impl Client {
    /// Offers the record to every edge, and returns the findings of those that reply `within` this time.
    pub(crate) async fn probe(&self, ingest: &Ingest, within: Duration) -> Vec<Finding> {
        let within = within.max(Duration::from_millis(4));
        let once = |timeout| Retry { first: timeout, longest: timeout, deadline: Some(timeout) };
        let offer = once(within / 4);
        let locate = once(within / 2);
        let mut probes = JoinSet::new();
        for (node, edge) in self.each_edge().await {
            let id = ingest.0.id;
            let ingest = ingest.clone();
            probes.spawn(async move {
                match edge.ask(ingest, offer).await {
                    Ok(Ingested::Accepted) => Some(Finding::Stored),
                    Err(client::AskError::Unanswered(_)) => {
                        let (located, cordon) =
                            tokio::join!(edge.ask(Locate(vec![id]), locate), edge.ask(CordonControl::Query, locate));
                        finding(&node.name, &located.ok()?, cordon.ok().flatten())
                    }
                    _ => None,
                }
            });
        }
        probes.join_all().await.into_iter().flatten().collect()
    }

    pub(crate) async fn each_edge(&self) -> Vec<(client::Node, client::Client)> {
        if let Some(edges) = self.each_edge.get() {
            return edges.clone();
        }
        let edges = self.edges.each(std::future::ready).await;
        self.each_edge.get_or_init(|| edges).clone()
    }
}

fn finding(node: &str, located: &Located, cordon: Option<Duration>) -> Option<Finding> {
    if located.records.first()?.is_some_and(|place| place != Place::Memory) {
        return Some(Finding::Stored);
    }
    if let Some(left) = cordon {
        return Some(Finding::Refused(format!(
            "{node} is cordoned by `cluster check` for another {} s, and confirms only what the primary has: \
             check the primary, or end the cordon with `cluster up {node}`",
            left.as_secs()
        )));
    }
    if located.held.iter().any(|&(place, count)| place == Place::Memory && count > 0) {
        return Some(Finding::Refused(format!("{node} cannot write to its disk: free space or replace the disk")));
    }
    let held = located.total();
    let remedy = "check the primary, or raise `records_max`";
    (held > 0).then(|| Finding::Refused(format!("{node} is full, with {held} undelivered records: {remedy}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_edge_a_full_one_and_a_failing_disk_are_told_apart() {
        let found = |record, staged, memory| {
            let held = vec![(Place::Staged, staged), (Place::Memory, memory)];
            finding("edge-0", &Located { held, records: vec![record] }, None)
        };
        let says = |found, cause: &str| matches!(found, Some(Finding::Refused(why)) if why.contains(cause));
        assert_eq!(found(Some(Place::Staged), 9, 1), Some(Finding::Stored));
        assert!(says(found(None, 9, 0), "is full, with 9"));
        assert!(says(found(Some(Place::Memory), 9, 1), "cannot write"));
        assert!(says(found(Some(Place::Memory), 9, 0), "is full, with 9"));
        assert!(says(found(None, 0, 256), "cannot write"));
        assert_eq!(found(None, 0, 0), None);
    }
}
