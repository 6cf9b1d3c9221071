//! Takes backups and restores them.

use super::identities::{Identities, true_date};
use super::{Job, Operator};
use contract::{DiskError, NodeId, Protocol, Wall, mark};
use kernel::World;
use kernel::operator::Files;
use oracles::{RESTORED, restore_record};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The files of an edge's undelivered records begin with these names. `cluster restore` has the same list.
const RECORD_FILES: &[&str] = &["active.log-", "quarantine.log-", "staging.log-", "backlog1.log-"];

/// The disks of some nodes at one moment.
#[derive(Default)]
pub(super) struct Backup {
    pub disks: BTreeMap<NodeId, Files>,
    pub identities: Identities,
}

impl Backup {
    pub fn of(nodes: &[NodeId], world: &World, identities: &Identities) -> Arc<Backup> {
        let disks = nodes.iter().map(|node| (*node, world.copy_disk(*node))).collect();
        Arc::new(Backup { disks, identities: identities.clone() })
    }

    pub fn restored_disk(&self, node: NodeId, now: Wall) -> Files {
        let mut files = self.disks[&node].clone();
        files.insert(RESTORED.to_owned(), Some(restore_record(now)));
        files
    }
}

impl Operator {
    /// What a real node writes to a new disk before its actors boot: the restore that its peers report.
    pub(super) fn files_from_peers(&self, node: NodeId) -> Files {
        Files::from_iter(self.restored.get(&node).map(|at| (RESTORED.to_owned(), Some(restore_record(*at)))))
    }

    pub(super) fn back_up(&self, job: &Job, world: &mut World) -> Arc<Backup> {
        job.report_each(world, &job.task.nodes, &mark!("operator.backed_up"));
        Backup::of(&job.task.nodes, world, &self.identities)
    }

    pub(super) fn restore(&mut self, job: &Job, world: &mut World) {
        let nodes = &job.task.nodes;
        let is_covered = nodes.iter().all(|node| self.backup.disks.contains_key(node));
        // A backup that is taken only for this restore is not kept, so that the next one loses nothing either.
        let backup = if is_covered { Arc::clone(&self.backup) } else { self.back_up(job, world) };
        let now = true_date(world);
        for node in nodes {
            let mut files = backup.restored_disk(*node, now);
            if is_edge(*node, world) {
                keep_records(world.copy_disk(*node), &mut files);
                job.report_each(world, &[*node], &mark!("operator.kept_records"));
            }
            must_fit(world.replace_disk(*node, &files));
            if nodes.len() > 1 {
                self.restored.insert(*node, now);
            }
        }
        self.identities.restore(nodes, &backup.identities, now);
        world.disconnect(nodes);
        job.report_each(world, nodes, &mark!("operator.restored"));
    }
}

/// An edge is recognised by its protocol, because another program may have a role of its own named `edge`.
fn is_edge(node: NodeId, world: &World) -> bool {
    let mut processes = world.plan().processes.iter().filter(|process| process.node == node);
    processes.any(|process| process.blueprint.accepts(Protocol::of("edge.drain/1")))
}

/// Adds an edge's present record files to its backup, as `cluster restore` does. The longer of two versions wins.
fn keep_records(present: Files, restored: &mut Files) {
    for (name, bytes) in present {
        let mut suffixes = RECORD_FILES.iter().filter_map(|prefix| name.strip_prefix(prefix));
        let has_records = suffixes.any(|suffix| suffix.chars().all(|it| it == '-' || it.is_ascii_hexdigit()));
        if has_records && bytes.as_ref().map(Vec::len) > restored.get(&name).and_then(Option::as_ref).map(Vec::len) {
            restored.insert(name, bytes);
        }
    }
}

pub(super) fn must_fit(installed: Result<(), DiskError>) {
    if let Err(error) = installed {
        panic!("a backup does not fit on a new disk: {error}; raise `disk.inodes`");
    }
}
