//! Draws families as trees from the facts that they have stated, for reports and the debugger.

use super::Fact;
use crate::Facts;
use contract::plan::Plan;
use contract::{Observed, ProcessId};
use serde::Serialize;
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
    /// The latest ones, each as its event and a description with its supervisor's decision.
    failures: Vec<(u64, String)>,
}

/// A line of a tree.
#[derive(Clone, Debug, Serialize)]
pub struct OutlineLine {
    /// The line with its indentation.
    pub text: String,
    /// The number of the event, if the line reports a failure.
    pub failure: Option<u64>,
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
                let decision = decision.replace("later", "it and its later siblings").replace('_', " ");
                let text = format!("{}, event {}: {failure} → {decision}", seen.at, seen.event);
                member.failures.push((seen.event, text));
                member.failures.drain(..member.failures.len().saturating_sub(FAILURES));
            }
            Fact::Watched { .. } | Fact::Told { .. } => {}
        }
    }

    /// The trees of all processes, or of one.
    pub fn lines(&self, plan: &Plan, only: Option<ProcessId>) -> Vec<OutlineLine> {
        let plain = |text| OutlineLine { text, failure: None };
        let mut lines = Vec::new();
        for (process, members) in self.0.iter().filter(|(process, _)| only.is_none_or(|only| only == **process)) {
            for (names, member) in members.iter().take(MEMBERS) {
                let name = names.last().unwrap_or(&plan.processes[process.0 as usize].name);
                let (indent, state) =
                    ("│  ".repeat(names.len()), if member.state.is_empty() { "starting" } else { &member.state });
                let starts = if member.starts > 1 { format!(" ({} starts)", member.starts) } else { String::new() };
                lines.push(plain(format!("{indent}{name}: {state}{starts}")));
                for (event, text) in &member.failures {
                    lines.push(OutlineLine { text: format!("{indent}│  ! {text}"), failure: Some(*event) });
                }
            }
            lines.extend((members.len() > MEMBERS).then(|| plain(format!("and {} more", members.len() - MEMBERS))));
        }
        lines
    }
}
