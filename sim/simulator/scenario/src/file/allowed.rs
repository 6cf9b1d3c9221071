//! Keeps a shrunk run within what the user's scenario allows today.
//!
//! A failure may be fixed by stating a knob or a disk, or by no longer asking for a fault. The stored run must then not go
//! on failing with its own values.

use super::Scenario;
use super::knob::show_set;
use crate::units::Bounds;
use contract::plan::RoleKind;
use kernel::{FaultKind, Span};

impl Scenario {
    /// Replaces each value that `origin` rules out by the one that it states. Returns what has changed, for the user.
    pub(super) fn keep_within(&mut self, origin: &Scenario) -> Vec<String> {
        let mut changes = Vec::new();
        for (group, stated) in self.groups.iter_mut().zip(&origin.groups) {
            for knob in group.role.knobs {
                let (Some(set), Some(allowed)) = (group.set.get_mut(knob.name), stated.set.get(knob.name)) else {
                    continue;
                };
                if !includes(*allowed, *set) {
                    *set = *allowed;
                    changes.push(format!("states `{}` = {} for {}", knob.name, show_set(knob, *set), group.role.name));
                }
            }
        }
        let hardware = self.keep_hardware_of(origin).into_iter();
        changes.extend(hardware.map(|key| format!("states another `{key}`")));
        changes.extend(self.keep_faults_of(origin));
        changes.extend(self.keep_servers_of(origin));
        changes
    }

    /// Returns the keys that it has replaced.
    fn keep_hardware_of(&mut self, origin: &Scenario) -> Vec<&'static str> {
        let is_as_strong = self.profile().is_at_least(origin.profile());
        let (mine, theirs) = (&mut self.hardware, &origin.hardware);
        let mut replaced = Vec::new();
        macro_rules! keep {
            ($($key:literal: $($field:ident).+ if $allows:expr;)*) => {$(
                if theirs.said.contains($key) && !$allows(theirs.$($field).+, mine.$($field).+) {
                    mine.$($field).+ = theirs.$($field).+;
                    replaced.push($key);
                }
            )*};
        }
        keep! {
            "latency": network.latency if covers;
            "local": network.local if covers;
            "buffer": network.buffer if equals;
            "read": disk.read if covers;
            "write": disk.write if covers;
            "sync": disk.sync if covers;
            "profile": disk.profile if (|_, _| is_as_strong);
            "dir_sync": disk.dir_sync if equals;
            "capacity": capacity if includes;
            "inodes": inodes if includes;
            "zones": zones if equals;
            "pid_max": pid_max if equals;
        }
        replaced
    }

    fn keep_faults_of(&mut self, origin: &Scenario) -> Vec<String> {
        let (names, original_names) = (self.node_names(), origin.node_names());
        let mut changes = Vec::new();
        self.faults.retain_mut(|fault| {
            // The strategy `pct` adds these to any scenario.
            let is_delay = fault.is(|kind| matches!(kind, FaultKind::DelayTail | FaultKind::SlowReceiver));
            if is_delay || fault.is_disabled() || fault.targets.is_empty() {
                return true;
            }
            let (kind, variant) = (fault.name(), fault.variant());
            let sources = origin.faults.iter().filter(|it| it.name() == kind && it.allows_variant(variant));
            let sources = sources.filter(|it| !it.is_disabled());
            let allowed = Vec::from_iter(sources.flat_map(|it| &it.targets).map(|it| &original_names[it.0 as usize]));
            fault.targets.retain(|node| {
                let name = &names[node.0 as usize];
                let is_allowed = allowed.contains(&name);
                changes.extend((!is_allowed).then(|| format!("has no {kind} for {name}")));
                is_allowed
            });
            !fault.targets.is_empty()
        });
        changes.sort();
        changes.dedup();
        changes
    }

    fn keep_servers_of(&mut self, origin: &Scenario) -> Vec<String> {
        let before = self.clone();
        let mut changes = Vec::new();
        for (group, stated) in self.groups.iter_mut().zip(&origin.groups) {
            if group.role.kind == RoleKind::System && !includes(stated.counts(), group.counts()) {
                let Bounds { least, most } = stated.counts();
                group.set_counts(Bounds::exactly(group.counts().most.clamp(least, most)));
                changes.push(format!("states another number of nodes for {}", group.role.name));
            }
        }
        self.renumber_nodes(&before);
        changes
    }
}

fn covers(outer: Span, inner: Span) -> bool {
    outer.least <= inner.least && inner.most <= outer.most
}

fn includes(outer: Bounds, inner: Bounds) -> bool {
    outer.least <= inner.least && inner.most <= outer.most
}

fn equals<T: PartialEq + Copy>(one: T, other: T) -> bool {
    one == other
}
