//! Returns nodes to service that `cluster check` has cordoned.

use crate::node::backup::files;
use crate::node::cluster::{Cluster, Node};
use crate::node::folder;
use crate::node::identity::permit;
use crate::node::obstacles::Obstacles;
use anyhow::{Result, bail};
use std::time::{Duration, Instant};
use textio::output;

/// A node keeps this file on its disk after a yes.
const MARKER: &str = "cordoned";
/// It keeps this file instead for a cordon that any `cluster up` ends.
const PROVISIONAL_MARKER: &str = "cordoned-until-up";
/// How long a node may take to show in its status that a cordon has ended.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_EVERY: Duration = Duration::from_millis(20);

/// Which cordon is to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Lift {
    /// Only one that no operator relies on.
    Unpromised,
    /// Also that of a check that said yes.
    Any,
}

/// Asks the node with this index to end its cordon. Returns for how long it stays cordoned, which is
/// [`Duration::MAX`] for a cordon that was promised.
pub type Uncordon = fn(&Cluster, usize, Lift) -> Outcome;

type Outcome = Result<Option<Duration>, Box<dyn std::error::Error>>;

/// Ends the cordon of a check that has said no, and warns if one remains.
pub(super) fn withdraw(cluster: &Cluster, node: &Node, uncordon: Uncordon) {
    let name = &node.name;
    match request(cluster, node, uncordon, Lift::Unpromised) {
        Ok(None) => {}
        Ok(Some(Duration::MAX)) => eprintln!("warning: {name} stays cordoned until `cluster up {name}`"),
        Ok(Some(left)) => {
            eprintln!("warning: {name} stays cordoned for {} s, or until `cluster up {name}`", left.as_secs());
        }
        Err(why) => eprintln!("warning: {name} may stay cordoned until it restarts: {why}"),
    }
}

/// Ends the cordon of a node for `cluster up`.
///
/// Somebody may be about to remove the disk of a node that got a yes. So that cordon ends only if the command can have no
/// other purpose: it names the node, which is already running.
pub(super) fn lift(cluster: &Cluster, node: &Node, is_named: bool, uncordon: Option<Uncordon>) -> Result<()> {
    let name = &node.name;
    let path = cluster.folder(node);
    let marker = path.join("disk").join(MARKER);
    let mut is_lifted = std::fs::remove_file(path.join("disk").join(PROVISIONAL_MARKER)).is_ok();
    let is_running = folder::holder(&path).is_some();
    let is_cordoned = marker.exists() || Obstacles::read(&path).is_cordoned;
    match uncordon {
        Some(uncordon) if is_running && is_named && is_cordoned => {
            permit::take(cluster, node);
            files::remove(&marker)?;
            if let Err(why) = request(cluster, node, uncordon, Lift::Any) {
                bail!("{name} stays cordoned until it restarts: {why}");
            }
            is_lifted = true;
        }
        // The node notices the missing file at its next request, whichever that is.
        Some(uncordon) if is_running && is_lifted => drop(request(cluster, node, uncordon, Lift::Unpromised)),
        Some(_) if marker.exists() => {
            eprintln!("warning: {name} is cordoned: to end that, run `cluster up {name}` while it is running");
        }
        _ => {}
    }
    if is_lifted {
        output::say(format_args!("{name} may store new data again: check it again before you take it away"));
    }
    Ok(())
}

fn request(cluster: &Cluster, node: &Node, uncordon: Uncordon, lift: Lift) -> Outcome {
    let left = uncordon(cluster, cluster.index_of(&node.name)?, lift)?;
    // A script may run `cluster status` next.
    let began = Instant::now();
    while left.is_none() && Obstacles::read(&cluster.folder(node)).is_cordoned && began.elapsed() < STATUS_TIMEOUT {
        std::thread::sleep(POLL_EVERY);
    }
    Ok(left)
}
