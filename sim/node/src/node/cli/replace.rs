//! `stormproof cluster replace`: gives nodes new disks on purpose.

use super::check::{Guard, Removal};
use crate::node::backup::undelivered_bytes;
use crate::node::cluster::Node;
use crate::node::edges::is_edge;
use crate::node::identity;
use anyhow::{Result, anyhow};
use clap::Args;
use textio::output;

#[derive(Args)]
pub(super) struct ReplaceArgs {
    /// Declares the data in the folder to be the node's current data. An outdated replica can lose acknowledged writes.
    #[arg(long)]
    keep_data: bool,
    /// Also replaces a replica that its peers cannot refill.
    #[arg(long)]
    force: bool,
}

pub(super) fn replace(guard: &Guard<'_>, nodes: &[&Node], args: &ReplaceArgs) -> Result<()> {
    let cluster = guard.cluster;
    for Node { name, .. } in nodes {
        let index = cluster.index_of(name)?;
        if !args.force && !args.keep_data {
            let allowed = (guard.check)(cluster, index, Removal::Replace);
            allowed.map_err(|why| anyhow!("{name} was not replaced: {why}\n  --force replaces it anyway"))?;
        }
        if let Some(kept) = identity::replace(cluster, index, args.keep_data)? {
            output::say(format_args!("the previous data of {name} is in {}", kept.display()));
            if cluster.store_of(name).carry.is_some() {
                eprintln!(
                    "warning: no other node has that data: to use it, move the files in its `disk` back before {name} \
                     starts, and repeat this command with --keep-data"
                );
            }
            if is_edge(cluster, name)
                && let Ok(bytes @ 1..) = undelivered_bytes(&kept.join("disk"))
            {
                eprintln!(
                    "warning: that data has undelivered records ({bytes} bytes): to deliver them, move the files in its \
                     `disk` back before {name} starts, and repeat this command with --keep-data"
                );
            }
        }
        let disk = if args.keep_data { "the data in its folder" } else { "an empty disk" };
        output::say(format_args!("{name} can now start with {disk}"));
    }
    Ok(())
}
