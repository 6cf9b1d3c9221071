//! Writes a shrunk scenario as its differences from the user's scenario. `origin` reads such a file.

use super::settings::{
    BudgetOptions, DiskOptions, HostOptions, LimitsOptions, MachinesOptions, NetworkOptions, TopOptions,
};
use super::value::{Row, numbers, quoted};
use super::write::{self, Comments, table};
use super::{NodeGroup, Scenario, fork, knob, origin};
use crate::units::Bounds;
use contract::plan::RoleKind;

impl Scenario {
    /// The text of a shrunk file, with a comment above each of the listed steps. It refers to the user's scenario, and is
    /// a whole scenario only if that has no file, or if the program has changed it in a way that no file can state.
    pub fn shrunk_text(&self, comments: &Comments, step_comments: &[Vec<String>]) -> String {
        let changes = self.origin.as_deref().and_then(|origin| self.changes(origin, comments, step_comments));
        changes.unwrap_or_else(|| self.commented_text(comments, step_comments) + &self.programs_text(true))
    }

    fn changes(&self, origin: &Scenario, comments: &Comments, step_comments: &[Vec<String>]) -> Option<String> {
        if !self.can_refer_to(origin) {
            return None;
        }
        let changed = |rows: fn(&Scenario) -> Vec<Row>| self.changed_rows(origin, rows);
        let groups = |kind| self.groups.iter().zip(&origin.groups).filter(move |(group, _)| group.role.kind == kind);
        let resized = groups(RoleKind::System).filter(|(mine, theirs)| mine.counts() != theirs.counts());
        let forks = fork::show(&self.forks);
        let mut rows = vec![
            (origin::KEY, Some(quoted(&origin::name(&origin.path)?))),
            ("title", (self.title != origin.title).then(|| quoted(&self.title))),
            ("seed", self.seed.map(|seed| seed.to_string())),
            ("forks", (!forks.is_empty()).then(|| quoted(&forks))),
            ("behaviour", self.options.top.behaviour.map(|stamp| stamp.to_string())),
        ];
        rows.extend(changed(TopOptions::rows)?.into_iter().filter(|(key, _)| *key != "behaviour"));
        rows.push(("nodes", write::counts(resized.map(|(group, _)| (group.role.name, group.counts())))));
        let mut text = String::new();
        write::comment(&mut text, &comments.head);
        table(&mut text, "", rows);
        write::step_list(&mut text, self, step_comments);
        table(&mut text, "[limits]", changed(limit_rows)?);
        table(&mut text, "[machines]", changed(MachinesOptions::rows)?);
        table(&mut text, "[network]", changed(NetworkOptions::rows)?);
        table(&mut text, "[disk]", changed(DiskOptions::rows)?);
        table(&mut text, "[host]", changed(HostOptions::rows)?);
        for (group, stated) in groups(RoleKind::System) {
            table(&mut text, &format!("[knobs.{}]", group.role.name), changed_knobs(group, stated));
        }
        for (group, stated) in groups(RoleKind::Workload) {
            let knobs = changed_knobs(group, stated);
            if group.count != stated.count || !knobs.is_empty() {
                let rows = [("name", Some(quoted(group.role.name))), ("count", Some(group.count.to_string()))];
                table(&mut text, "[[workload]]", rows.into_iter().chain(knobs));
            }
        }
        self.write_faults(&mut text, comments);
        let damage = self.groups.iter().zip(&self.budget.damage).zip(&origin.budget.damage);
        let damage = damage.filter(|((_, mine), theirs)| mine != theirs);
        let damage = write::counts(damage.map(|((group, count), _)| (group.role.name, Bounds::exactly(*count as u64))));
        table(&mut text, "[budget]", [("damage", damage)].into_iter().chain(changed(BudgetOptions::rows)?));
        table(&mut text, "[swarm]", write::swarm_rows(self));
        let is_own = |(key, _): &Row| matches!(*key, "reached" | "signature");
        table(&mut text, "[expect]", write::expect_rows(self).into_iter().filter(is_own));
        Some(text)
    }

    /// Whether all that a shrunk file takes from its scenario is unchanged.
    fn can_refer_to(&self, origin: &Scenario) -> bool {
        let inherited = |it: &Scenario| {
            let groups = Vec::from_iter(it.groups.iter().map(|group| (group.role.name, group.options.clone())));
            let expect = &it.expect;
            let checks =
                (expect.oracles.clone(), expect.defect, expect.partner, expect.caught_by, expect.panic.clone());
            (groups, checks, it.options.top.project.clone(), it.programs_text(false))
        };
        inherited(self) == inherited(origin)
            && (self.steps.is_some() || origin.steps.is_none())
            && self.clone().keep_within(origin).is_empty()
    }

    /// The rows that differ. `None` if one is left out here that the origin states, since no file can say that.
    fn changed_rows(&self, origin: &Scenario, rows: fn(&Scenario) -> Vec<Row>) -> Option<Vec<Row>> {
        // The default of such a key may depend on whether it is stated.
        let is_newly_stated = |key: &str| self.hardware.said.contains(key) && !origin.hardware.said.contains(key);
        let pairs = rows(self).into_iter().zip(rows(origin));
        let changed = pairs.filter(|(mine, theirs)| mine != theirs || is_newly_stated(mine.0));
        changed.map(|(mine, _)| mine.1.is_some().then_some(mine)).collect()
    }
}

fn limit_rows(scenario: &Scenario) -> Vec<Row> {
    let mut rows = LimitsOptions::rows(scenario);
    rows[0] = ("requests", Some(numbers(scenario.requests())));
    rows
}

/// A knob that is back at its default is written too, if the scenario gives it another value or a range.
fn changed_knobs(group: &NodeGroup, stated: &NodeGroup) -> Vec<Row> {
    let mut rows = Vec::new();
    for knob in group.role.knobs {
        let value = |group: &NodeGroup| group.set.get(knob.name).copied().unwrap_or(Bounds::exactly(knob.default));
        if value(group) != value(stated) {
            rows.push((knob.name, Some(knob::show_set(knob, value(group)))));
        }
    }
    rows
}
