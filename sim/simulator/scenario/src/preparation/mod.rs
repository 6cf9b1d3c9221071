//! Runs the set-up of a scenario: its set-up commands, and the first start of servers that start in order. See decision 0098.
//!
//! The commands run in the simulator, and see nothing that a seed draws except the numbers of nodes. So every process
//! makes the same disks, and a [cache] can stand in for them.

pub(crate) mod cache;
mod stage;
mod stages;

use crate::file::{NodeGroup, Scenario};
use crate::programs::host_inputs::SharedInputs;
use crate::programs::prepared::{GroupKey, Key, Prepared};
use crate::programs::template;
use crate::programs::template::Node;
use contract::knobs::Knobs;
use contract::plan::{PlanError, RoleKind};
use contract::program::{Contents, ProgramSpec};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

impl Scenario {
    /// The result of the set-up commands, if there are any. The scenario must be [sized](Scenario::sized).
    pub(crate) fn prepare(&self, knobs: &[Knobs]) -> Result<Option<Arc<Prepared>>, PlanError> {
        if self.groups.iter().all(|group| group.setup().is_none()) && !self.has_ordered_start() {
            return Ok(None);
        }
        let groups = self.groups_in_setup();
        let keys = groups.iter().zip(knobs).map(|(group, knobs)| GroupKey {
            role: group.role.name,
            nodes: group.count,
            processes: (group.role.processes)(knobs),
            program: group.program.as_ref().map(|program| Arc::clone(&program.spec)),
        });
        let key = Key { groups: keys.collect(), date: self.date() };
        let entry = self.prepared.entry(&key);
        let result = entry.get_or_init(|| {
            let cluster =
                Scenario { groups: groups.to_vec(), kind: crate::file::ScenarioKind::of(groups), ..self.clone() };
            let slot = cache::Slot::of(&cluster, &key);
            if let Some(prepared) = slot.as_ref().and_then(cache::Slot::load) {
                return Ok(Arc::new(prepared));
            }
            let (prepared, inputs) = SharedInputs::record(|| stages::run_all(&cluster, &knobs[..groups.len()]));
            let prepared = Prepared { inputs, ..prepared? };
            if let Some(slot) = slot {
                slot.store(&prepared);
            }
            Ok(Arc::new(prepared))
        });
        result.clone().map(Some)
    }

    /// The indices of the groups with a set-up command, each after those that it needs. Those in a cycle are missing.
    pub(crate) fn setup_order(&self) -> Vec<usize> {
        let mut waiting = Vec::from_iter(self.groups.iter().enumerate().filter(|(_, group)| group.setup().is_some()));
        let mut order = Vec::new();
        while let Some(next) = waiting.iter().position(|(_, group)| {
            let needed = self.needed_for_setup(group);
            waiting.iter().all(|(index, _)| !needed.contains(index))
        }) {
            order.push(waiting.remove(next).0);
        }
        order
    }

    /// The indices of the groups that run during the set-up command of this one.
    fn needed_for_setup(&self, group: &NodeGroup) -> BTreeSet<usize> {
        self.with_dependencies(group.setup_needs().iter().chain(group.dependencies()))
    }

    /// Leaves out the clients unless a placeholder names them, so that `shrink` can remove some without a new set-up.
    fn groups_in_setup(&self) -> &[NodeGroup] {
        let last =
            self.groups.iter().rposition(|it| it.role.kind == RoleKind::System || it.setup().is_some() || it.is_once());
        let groups = &self.groups[..last.map_or(0, |last| last + 1)];
        let nodes = Vec::from_iter(groups.iter().map(|group| Node::new(group.role.name, 0, Ipv4Addr::UNSPECIFIED)));
        let is_closed = |group: &NodeGroup| {
            let Some(program) = &group.program else { return false };
            let ProgramSpec { args, env, files, .. } = &*program.spec;
            let files =
                files.values().filter_map(|it| if let Contents::Template(text) = it { Some(text) } else { None });
            let texts = args
                .iter()
                .chain(env.values())
                .chain(files)
                .chain(&program.options.setup)
                .chain(&program.options.health);
            let commands = group.executable().into_iter().flat_map(|it| it.application.commands());
            texts.map(String::as_str).chain(commands).all(|text| template::fill(text, &nodes[0], &nodes).is_ok())
        };
        if groups.iter().all(is_closed) { groups } else { &self.groups }
    }
}
