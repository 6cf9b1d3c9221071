//! Draws families as trees from the facts that they have stated, for reports and the debugger.

use super::Fact;
use crate::Facts;
use contract::plan::Plan;
use contract::{Observed, ProcessId};
use std::collections::BTreeMap;

/// The most members that are drawn for one process.
const MEMBERS: usize = 200;
/// The most failures that are drawn for one member.
const FAILURES: usize = 5;

/// All members that the processes of a run have had, by the names in their paths.
#[derive(Clone, Debug, Default)]
pub struct Outline(BTreeMap<ProcessId, BTreeMap<Vec<String>, Member>>);

#[derive(Clone, Debug, Default)]
struct Member {
    starts: u64,
    state: String,
    is_gone: bool,
    /// The latest ones, each with its supervisor's decision.
    failures: Vec<String>,
}

impl Outline {
    /// Takes the next fact of a run.
    pub fn see(&mut self, seen: &Observed) {
        if let ("system.exit", Some(members)) = (&*seen.mark.kind, self.0.get_mut(&seen.process)) {
            for member in members.values_mut().filter(|member| !member.is_gone) {
                (member.state, member.is_gone) = ("ended with its process".to_owned(), true);
            }
        }
        let (Some(Ok(fact)), Some(path)) = (Fact::read(&seen.mark), seen.mark.text("path")) else { return };
        let names = path.split_terminator('/').skip(1).map(str::to_owned).collect();
        let member = self.0.entry(seen.process).or_default().entry(names).or_default();
        match fact {
            Fact::Started { .. } => {
                (member.starts, member.state, member.is_gone) = (member.starts + 1, "running".to_owned(), false);
            }
            Fact::Stopping { .. } => member.state = "stopping".to_owned(),
            Fact::Ended { why, restarts, .. } => (member.state, member.is_gone) = (why, !restarts),
            Fact::Decided { decision, .. } => {
                let failure = std::mem::replace(&mut member.state, "failed".to_owned());
                member.failures.push(format!(
                    "{}, event {}: {failure} → {}",
                    seen.at,
                    seen.event,
                    decision.replace("later", "it and its later siblings").replace('_', " ")
                ));
                member.failures.drain(..member.failures.len().saturating_sub(FAILURES));
            }
            Fact::Watched { .. } | Fact::Told { .. } => {}
        }
    }

    /// The trees of all processes, or of one.
    pub fn lines(&self, plan: &Plan, only: Option<ProcessId>) -> Vec<String> {
        let mut lines = Vec::new();
        for (process, members) in self.0.iter().filter(|(process, _)| only.is_none_or(|only| only == **process)) {
            for (names, member) in members.iter().take(MEMBERS) {
                let name = names.last().unwrap_or(&plan.processes[process.0 as usize].name);
                let (indent, state) =
                    ("│  ".repeat(names.len()), if member.state.is_empty() { "starting" } else { &member.state });
                let starts = if member.starts > 1 { format!(" ({} starts)", member.starts) } else { String::new() };
                lines.push(format!("{indent}{name}: {state}{starts}"));
                lines.extend(member.failures.iter().map(|failure| format!("{indent}│  ! {failure}")));
            }
            lines.extend((members.len() > MEMBERS).then(|| format!("and {} more", members.len() - MEMBERS)));
        }
        lines
    }
}
