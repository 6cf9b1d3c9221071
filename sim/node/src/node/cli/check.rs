//! `stormproof cluster check`: whether a node can be taken away now.

use super::cordon::{self, Uncordon};
use super::machine::{self, State};
use crate::node::cluster::{Cluster, Node};
use crate::node::identity::permit;
use anyhow::{anyhow, ensure};
use clap::Args;
use std::time::{Duration, Instant};
use textio::output;

/// The pause between two checks.
const PAUSE: Duration = Duration::from_millis(500);
/// How long `restart` and `down` wait for a node to become dispensable.
const TIMEOUT: Duration = Duration::from_secs(30);

/// How a node is taken away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Removal {
    /// It loses its memory. Only lost data counts, not an outage.
    Restart,
    /// It loses its memory, and stays away for a while.
    Stop,
    /// It also loses its disk.
    Wipe,
    /// It has stopped, and the operator gives up its disk. Only harm to the data of other nodes counts.
    Replace,
}

/// Says why the node with this index can be taken away now, or why not and what to do.
pub type RemovalCheck = fn(&Cluster, usize, Removal) -> Result<String, String>;

/// Why the operator asks. A check may prepare a node for its removal only if the operator means that node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Intent {
    /// Any other question, such as the overview of all nodes.
    Look,
    /// `cluster check NODE`.
    Named,
    /// `cluster check NODE --wait`.
    Waiting,
}

/// The check of a program that has none of its own.
pub(super) fn unknown(_: &Cluster, _: usize, removal: Removal) -> Result<String, String> {
    match removal {
        Removal::Restart | Removal::Stop => Ok("it keeps its disk".to_owned()),
        Removal::Replace => Ok("the operator gives up its data".to_owned()),
        Removal::Wipe => Err("this program cannot tell whether its data has other copies".to_owned()),
    }
}

#[derive(Args)]
pub(super) struct CheckArgs {
    /// Checks for a temporary stop, after which the node returns with its disk.
    #[arg(long)]
    keep_disk: bool,
    /// Waits until the answer is yes, at most until the deadline.
    #[arg(long)]
    wait: bool,
    /// How long to wait, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 600, requires = "wait")]
    deadline: u32,
}

impl CheckArgs {
    pub(super) fn intent(&self, names_nodes: bool) -> Intent {
        match (names_nodes, self.wait) {
            (false, _) => Intent::Look,
            (true, false) => Intent::Named,
            (true, true) => Intent::Waiting,
        }
    }
}

/// A cluster and its check.
pub(super) struct Guard<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) check: RemovalCheck,
}

impl Guard<'_> {
    /// Prints the answers. `uncordon` is given if the check may cordon a node.
    pub(super) fn report(&self, nodes: &[&Node], args: &CheckArgs, uncordon: Option<Uncordon>) -> anyhow::Result<()> {
        let removal = if args.keep_disk { Removal::Stop } else { Removal::Wipe };
        let until = Instant::now() + Duration::from_secs(if args.wait { args.deadline.into() } else { 0 });
        let mut needed = Vec::new();
        for node in nodes {
            match self.ask(node, removal, until) {
                Ok(why) => output::say(format_args!("{:<16} yes  {why}", node.name)),
                Err(why) => {
                    output::say(format_args!("{:<16} no   {why}", node.name));
                    needed.push(&*node.name);
                    if let Some(uncordon) = uncordon {
                        cordon::withdraw(self.cluster, node, uncordon);
                    }
                }
            }
        }
        if let ([node], Removal::Wipe) = (nodes, removal) {
            permit::set(self.cluster, (args.wait && needed.is_empty()).then_some(*node));
        }
        if nodes.len() > 1 {
            output::say("each answer is for that node alone: check again after taking one away");
        }
        ensure!(needed.is_empty(), "do not take away: {}", needed.join(", "));
        Ok(())
    }

    /// Fails if the node's memory is still the only copy of some data after a while.
    pub(super) fn may_stop(&self, node: &Node) -> anyhow::Result<()> {
        if matches!(machine::state_of(self.cluster, node), State::Down) {
            return Ok(());
        }
        let answer = self.ask(node, Removal::Restart, Instant::now() + TIMEOUT);
        answer.map(drop).map_err(|why| anyhow!("{} was not stopped: {why}\n  --force stops it anyway", node.name))
    }

    fn ask(&self, node: &Node, removal: Removal, until: Instant) -> anyhow::Result<String> {
        let index = self.cluster.index_of(&node.name)?;
        let mut announced = false;
        loop {
            match (self.check)(self.cluster, index, removal) {
                Err(why) if Instant::now() < until => {
                    if !std::mem::replace(&mut announced, true) {
                        eprintln!("waiting for {}: {why}", node.name);
                    }
                    std::thread::sleep(PAUSE);
                }
                answer => return answer.map_err(anyhow::Error::msg),
            }
        }
    }
}
