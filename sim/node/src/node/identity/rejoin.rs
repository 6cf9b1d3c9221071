//! Lets an [edge](crate::node::edges) that missed a restore join the restored cluster with its disk as it is.
//!
//! An edge follows only the primary that its own cluster file names, and never a node that merely connects to it.
//! Otherwise a restored clone of the cluster could take it over.

use crate::node::Cluster;
use crate::node::edges::{is_edge, is_primary};
use contract::admission::{Cookie, Roster};

/// Makes an edge adopt a later restore of its primary, and returns the `peers` that decide whether the node may run.
pub(super) fn reconcile(cluster: &Cluster, cookie: &mut Cookie, peers: &[Cookie]) -> Vec<Cookie> {
    let primary = peers.iter().find(|peer| is_primary(cluster, &peer.node));
    let is_own_edge = is_edge(cluster, &cookie.node);
    if is_own_edge && let Some(joined) = primary.and_then(|primary| rejoined(cookie, primary)) {
        let remedy = "if the backup includes this edge, stop it and run `cluster restore` for it";
        tracing::warn!(node = cookie.node, "this edge missed a restore, and joins it with all its records: {remedy}");
        *cookie = joined;
    }
    let mut voters = peers.to_vec();
    // Edges that have yet to rejoin must not outvote the restored nodes.
    let is_late = |edge: &Cookie| has_missed(edge, cookie) || primary.is_some_and(|it| rejoined(edge, it).is_some());
    voters.retain(|peer| !(is_late(peer) && is_edge(cluster, &peer.node)));
    if is_own_edge {
        // An edge keeps accepting records until it reaches the primary.
        voters.retain(|peer| !has_missed(cookie, peer) || is_primary(cluster, &peer.node));
    }
    voters
}

/// Whether `peer` knows of a later restore, and refuses `node`.
fn has_missed(node: &Cookie, peer: &Cookie) -> bool {
    node.roster.restored_at() < peer.roster.restored_at() && node.mismatch(&peer.roster).is_some()
}

/// The cookie with which `edge` joins the restore of `primary`. `None` if it need not, or if it has the wrong disk.
fn rejoined(edge: &Cookie, primary: &Cookie) -> Option<Cookie> {
    if !has_missed(edge, primary) || edge.own_mismatch().is_some() {
        return None;
    }
    // A blank cookie learns what the primary knows of the cluster, but not the history of the primary's own stamp.
    let mut learned = Cookie::new("", None, Roster::default());
    learned.meet(primary).ok()?;
    let is_listed = Cookie::new(&edge.node, None, learned.roster.clone()).own_mismatch().is_some();
    let mut joined = Cookie::new(&edge.node, edge.stamp.clone(), learned.roster);
    let fits = joined.own_mismatch().is_none();
    // A node without data in the backup gets another first disk. The edge's stamp then shows that the cluster is the same.
    let is_same_cluster = edge.roster.disputed(&primary.roster).is_empty() || (is_listed && fits);
    if !fits {
        // A disk that was replaced since the backup joins like any new one. The primary's roster rejects all others.
        joined = Cookie::new(&edge.node, edge.stamp.clone(), Roster::default());
    }
    joined.meet(primary).ok()?;
    joined.roster.go_on_without(&edge.node);
    is_same_cluster.then_some(joined)
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::Wall;
    use contract::admission::Stamp;

    /// An edge and a primary that have met. Their disks have the ids `id` and `id + 1`.
    fn cluster(id: u64) -> [Cookie; 2] {
        let [mut edge, mut primary] = ["edge", "primary"].map(|name| Cookie::new(name, None, Roster::default()));
        edge.renew(id, Wall(0));
        primary.renew(id + 1, Wall(0));
        edge.meet(&primary).unwrap();
        primary.meet(&edge).unwrap();
        [edge, primary]
    }

    fn restored(mut primary: Cookie, at: i64) -> Cookie {
        primary.restore(Wall(at), None, ["edge", "primary"].map(str::to_owned).into());
        primary
    }

    #[test]
    fn an_edge_rejoins_after_many_starts_with_a_replaced_disk_and_after_a_second_restore() {
        let [mut edge, saved] = cluster(1);
        let mut replaced = Cookie::new("edge", Some(Stamp::replacement("edge", 9, Wall(0), &[])), Roster::default());
        replaced.meet(&saved).unwrap();
        for _ in 0..40 {
            edge.renew(0, Wall(0));
        }
        for mut edge in [edge, replaced] {
            for at in [5, 6] {
                let mut primary = restored(saved.clone(), at);
                edge = rejoined(&edge, &primary).unwrap();
                assert_eq!(primary.meet(&edge), Ok(()));
                assert!(primary.roster.awaited().is_empty());
            }
            assert_eq!(rejoined(&edge, &restored(saved.clone(), 5)), None, "an edge never goes back");
        }
    }

    #[test]
    fn a_foreign_missing_or_outdated_disk_does_not_rejoin() {
        let [mut edge, mut primary] = cluster(1);
        let [foreign, _] = cluster(7);
        let missing = Cookie::new("edge", None, edge.roster.clone());
        let outdated = edge.clone();
        edge.renew(0, Wall(0));
        primary.meet(&edge).unwrap();
        for wrong in [foreign, missing, outdated] {
            assert_eq!(rejoined(&wrong, &restored(primary.clone(), 5)), None);
        }
    }
}
