//! What keeps a running node from storing new data, or from talking to a peer.
//!
//! `cluster status` does not call such a node ready. `/readyz` and `cluster up` do, because it still serves the reads,
//! deletes and deliveries that make room. A refused edge still takes records, and must not hold up the restart of
//! the peer that refuses it.

use super::damage::Findings;
use super::expiry::Expiry;
use super::folder::{self, Status};
use component::metrics::{Meter, Reading};
use host::Problem;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Obstacles {
    /// The free bytes that a refused write needed.
    needed_bytes: Option<u64>,
    pub(crate) is_cordoned: bool,
    /// Whether an edge holds `records_max` records, even if it has refused none since its start.
    is_full: bool,
    /// The descriptions of the gauges `*_refuses_writes` that are above 0.
    refusals: Vec<String>,
    /// Connections to these nodes keep failing.
    links: BTreeMap<String, Problem>,
    /// Damage that the node could not record, such as on a full disk.
    pub(crate) unsaved_damage: Findings,
}

/// The content of `status.json`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct StatusFile {
    #[serde(flatten)]
    pub(crate) status: Status,
    #[serde(default)]
    pub(crate) obstacles: Obstacles,
    /// Of the certificate that the node read when it started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) expiry: Option<Expiry>,
}

impl StatusFile {
    /// What the node in the folder `path` has last reported.
    pub(crate) fn read(path: &Path) -> StatusFile {
        serde_json::from_slice(&std::fs::read(path.join("status.json")).unwrap_or_default()).unwrap_or_default()
    }
}

impl Obstacles {
    pub(crate) fn new(
        meter: &Meter,
        records_max: Option<u64>,
        needed_bytes: Option<u64>,
        links: BTreeMap<String, Problem>,
    ) -> Obstacles {
        let mut obstacles = Obstacles { needed_bytes, links, ..Obstacles::default() };
        for (metric, reading) in meter.readings() {
            let Reading::Gauge(value @ 1..) = reading else { continue };
            obstacles.is_full |= metric.name == "edge_records" && records_max.is_some_and(|most| value >= most);
            obstacles.is_cordoned |= metric.name == "edge_cordoned";
            if metric.name.ends_with("_refuses_writes") {
                obstacles.refusals.push(metric.about.to_owned());
            }
        }
        obstacles
    }

    /// What the node in the folder `path` has last reported.
    pub(crate) fn read(path: &Path) -> Obstacles {
        StatusFile::read(path).obstacles
    }

    /// The cause and the remedy of each obstacle of `node`, whose folder is `path`.
    pub(crate) fn explain(&self, path: &Path, node: &str) -> Vec<String> {
        let mut reasons = Vec::new();
        let disk = path.join("disk");
        // The disk is measured again, because an idle node does not notice that space was freed.
        if let Some((needed, free)) = self.needed_bytes.zip(folder::free_bytes(&disk))
            && free < needed
        {
            let lacking = (needed - free).div_ceil(1 << 20);
            reasons.push(format!("its disk is full: add at least {lacking} MiB of free space for {}", disk.display()));
        }
        if self.is_cordoned {
            reasons.push(format!("it is cordoned by `cluster check`: if it is to stay, run `cluster up {node}`"));
        }
        if self.is_full {
            reasons.push("it is full of undelivered records: check the primary, or raise `records_max`".to_owned());
        }
        reasons.extend(self.refusals.iter().map(|why| format!("{why}: see `cluster logs {node}`")));
        let expired = StatusFile::read(path).expiry.filter(|expiry| expiry.has_passed());
        reasons.extend(expired.and_then(Expiry::warning).map(|warning| format!("its certificate {warning}")));
        reasons.extend(self.explain_links(node));
        reasons
    }

    /// Returns the cause and the remedy for each peer that refuses `node`.
    pub(crate) fn explain_links(&self, node: &str) -> Vec<String> {
        let explain = |(peer, problem): (&String, &Problem)| {
            let why = match problem {
                // Such a peer is out of reach, which is no fault of this node.
                Problem::Unresolved | Problem::Dropped => return None,
                Problem::UnknownSender => format!(
                    "because its cluster file lacks {node} or has other settings: update that file, and restart {peer}"
                ),
                Problem::OtherCluster => {
                    format!("because it is in another cluster: check `name` in both files, and the address of {peer}")
                }
                Problem::UnknownReceiver => {
                    format!("because another node answers there, or its settings differ: check the address of {peer}")
                }
                Problem::Tls => {
                    format!("because TLS fails: check `tls` and ca.pem on both nodes, and the address of {peer}")
                }
                Problem::NotOwner => format!(
                    "because {node} cannot read that node's folder: run both as one user, or set `tls` in the cluster file"
                ),
                Problem::Impostor => {
                    return Some(format!(
                        "a program of another user listens at the address of {peer}: stop it, or choose another port"
                    ));
                }
                Problem::Identity => format!("because one of them has the wrong disk: see `cluster logs {node}`"),
                _ => format!("without a reason: check `tls`, and the address and the log of {peer}"),
            };
            Some(format!("{peer} refuses its connections {why}"))
        };
        self.links.iter().filter_map(explain).collect()
    }
}
