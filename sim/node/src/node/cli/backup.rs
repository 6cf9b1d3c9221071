//! `stormproof cluster backup` and `restore`.

use crate::node::backup::{self, Carried, Undelivered};
use crate::node::cluster::{Cluster, Node};
use crate::node::edges::is_edge;
use anyhow::{Context, Result, bail};
use clap::Args;
use contract::Wall;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use textio::output;

/// How far `--at` may be from this machine's clock. Counters are derived from it, so a typing error would last.
const AT_TOLERANCE: Duration = Duration::from_secs(86_400);
/// The start of the year 2200. Later restores need room above the recorded time.
const AT_MAX: Duration = Duration::from_secs(7_258_118_400);

#[derive(Args)]
pub(super) struct RestoreArgs {
    /// A folder that `backup` wrote, or a copy of the stopped cluster's data directory.
    folder: PathBuf,
    /// The time of the restore, from `date +%s`. With several machines, give the same on each.
    #[arg(long, value_name = "SECONDS")]
    at: Option<u64>,
    /// Accepts an `--at` that is far from the clock, after a restore whose clock was ahead.
    #[arg(long, requires = "at")]
    ignore_clock: bool,
    /// Confirms that the services under `[engines]` that store the cluster's data were restored to the same moment.
    #[arg(long)]
    engines_restored: bool,
    /// Accepts damaged data or a copy of nodes that had not stopped cleanly, or replaces another cluster of the same name.
    #[arg(long)]
    force: bool,
    /// Lets the cluster start without these nodes of a lost or unreachable machine.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    without: Vec<String>,
}

pub(super) fn back_up(cluster: &Cluster, nodes: &[&Node], folder: &Path) -> Result<()> {
    let torn = backup::back_up(cluster, nodes, folder)?;
    output::say(format_args!("{} has {} of {} nodes", folder.display(), nodes.len(), cluster.nodes.len()));
    for file in torn {
        eprintln!("note: {file} ends with an incomplete or damaged last write, which the next start cuts off");
    }
    let absent = cluster.nodes.iter().filter(|node| !nodes.contains(node)).map(|node| &*node.name);
    let (edges, others): (Vec<&str>, Vec<&str>) = absent.partition(|name| is_edge(cluster, name));
    if !others.is_empty() {
        eprintln!(
            "warning: the backup lacks {}: back them up on their machines before any node starts",
            others.join(", ")
        );
    }
    for edge in edges {
        eprintln!(
            "warning: the backup lacks the records that wait at {edge}. Once they are delivered, only the primary's disk \
             has them\n  to include them, stop {edge} and back it up on its machine before the primary starts"
        );
    }
    for role in stored_outside(cluster) {
        eprintln!("warning: the backup lacks the data of the engine for `{role}`: back it up before any node starts");
    }
    Ok(())
}

pub(super) fn restore(cluster: &Cluster, nodes: &[&Node], args: &RestoreArgs) -> Result<()> {
    if let Some(role) = stored_outside(cluster).next().filter(|_| !args.engines_restored) {
        let mut remedy = "restore it to the same moment, then add --engines-restored".to_owned();
        if cluster.engines.values().any(|url| url.starts_with("etcd:")) {
            remedy += "\n  restore etcd with --bump-revision and --mark-compacted, or fencing tokens will repeat";
        }
        bail!("the backup lacks the data of the engine for `{role}`: {remedy}");
    }
    if nodes.len() < cluster.nodes.len() && args.at.is_none() {
        let remedy = "name no nodes, or run this on each machine with the same --at; --without leaves out remote edges";
        bail!("all nodes must be restored together: {remedy}");
    }
    for name in &args.without {
        let absent = &cluster.nodes[cluster.index_of(name)?];
        if nodes.contains(&absent) {
            bail!("{name} would be restored here, but --without names it: name the nodes to restore");
        }
    }
    let restored = backup::restore(cluster, nodes, &args.folder, time(args)?, args.force, &args.without)?;
    if !restored.verified {
        eprintln!(
            "warning: {} is a plain copy, so a file that was lost from it may go unnoticed",
            args.folder.display()
        );
    }
    output::say(format_args!("restored {} of {} nodes", nodes.len(), cluster.nodes.len()));
    if let Some(kept) = restored.kept {
        output::say(format_args!("their previous data is in {}/*/{kept}", cluster.data.display()));
    }
    for (edge, records) in restored.undelivered {
        report_records(&edge, records);
    }
    for (node, carried) in restored.carried {
        report_carried(cluster, &node, carried);
    }
    for node in &args.without {
        report_left_out(cluster, node, &args.folder);
    }
    Ok(())
}

fn report_carried(cluster: &Cluster, node: &str, carried: Carried) {
    let Some((items, _)) = cluster.store_of(node).carry else { return };
    match carried {
        Carried::Kept(count, loss) => {
            if count > 0 {
                output::say(format_args!("{node} keeps the {items}: {count}"));
            }
            if let Some(loss) = loss {
                eprintln!("warning: {node}: {loss}. `cluster status` fails until you accept that");
            }
        }
        Carried::Lost => eprintln!("warning: {node} had no data of this cluster, so it cannot keep any {items}"),
    }
}

fn report_left_out(cluster: &Cluster, node: &str, backup: &Path) {
    if cluster.store_of(node).carry.is_some() {
        output::say(format_args!(
            "{node} may have the only copy of its data: admit it with `cluster replace {node} --keep-data`"
        ));
    }
    if !is_edge(cluster, node) {
        return;
    }
    output::say(format_args!("{node} keeps its undelivered records, and delivers them when it reaches the primary"));
    if backup.join(node).exists() {
        output::say(format_args!(
            "  to add those in the backup, stop it after that, and restore it with the same --at"
        ));
    } else {
        eprintln!(
            "warning: {} lacks the records that waited at {node}. If they were delivered to a ledger that is lost, only \
             their senders or a backup on its own machine have them",
            backup.display()
        );
    }
}

fn report_records(edge: &str, records: Undelivered) {
    match records {
        Undelivered::Kept(0) | Undelivered::Foreign(0) => {}
        Undelivered::Kept(bytes) => {
            output::say(format_args!("{edge} keeps its undelivered records ({bytes} bytes), and will deliver them"));
        }
        Undelivered::Foreign(bytes) => eprintln!(
            "warning: {edge} will not deliver the records in its previous data ({bytes} bytes), \
             because they are from another cluster"
        ),
        Undelivered::Added(bytes) => output::say(format_args!(
            "{edge} had joined this restore already: it keeps its records, and gets those of the backup ({bytes} bytes)"
        )),
    }
}

/// The roles whose data is in an engine, and so not in a backup.
fn stored_outside(cluster: &Cluster) -> impl Iterator<Item = &'static str> {
    cluster.engines.keys().copied().filter(|role| cluster.stand_ins.is_none_or(|engines| engines.stores_data(role)))
}

fn time(args: &RestoreArgs) -> Result<Wall> {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let at = args.at.map_or(now, Duration::from_secs);
    if at.abs_diff(now) > AT_TOLERANCE && !args.ignore_clock {
        bail!("--at must be within a day of the present time, {}", now.as_secs());
    }
    let nanos = i64::try_from(at.as_nanos()).ok().filter(|_| !at.is_zero() && at < AT_MAX);
    nanos.map(Wall).context("the time is not between 1970 and 2200: correct the clock or --at")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::folder::Folder;
    use host::engine::{Engines, Replaced, StandIn};

    struct Services;

    impl Engines for Services {
        fn check(&self, _: &str, _: &str) -> Result<(), String> {
            Ok(())
        }

        fn stand_in(&self, _: &str, _: &Replaced<'_>) -> Result<StandIn, String> {
            unreachable!("no node runs")
        }

        fn stores_data(&self, role: &str) -> bool {
            role == "store"
        }
    }

    #[test]
    fn only_an_engine_with_data_needs_a_confirmation() {
        for (role, engines_restored) in [("gate", false), ("gate", true), ("store", false), ("store", true)] {
            let root = tempfile::TempDir::new().unwrap();
            let port = host::ReservedPort::on_loopback().unwrap();
            let text = format!("name = 'n'\n[nodes]\nstore-0 = '{}'", port.address());
            let mut cluster = crate::node::cluster::tests::parse(&text).unwrap();
            cluster.data = root.path().join("data");
            cluster.stand_ins = Some(&Services);
            cluster.engines.insert(role, String::new());
            let nodes = [&cluster.nodes[0]];
            let path = cluster.folder(nodes[0]);
            Folder::claim(&path, "n", "store-0").unwrap().begin().unwrap();
            std::fs::create_dir_all(path.join("disk")).unwrap();
            let folder = root.path().join("backup");
            back_up(&cluster, &nodes, &folder).unwrap();

            let args = RestoreArgs {
                folder,
                at: None,
                ignore_clock: false,
                engines_restored,
                force: false,
                without: Vec::new(),
            };
            let restored = restore(&cluster, &nodes, &args);
            assert_eq!(restored.is_ok(), role == "gate" || engines_restored, "{role}: {restored:?}");
        }
    }
}
