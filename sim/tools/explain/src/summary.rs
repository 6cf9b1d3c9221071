//! The head of a report, which the terminal, the page and the JSON output share: the deciding event, and the changes of
//! state that it and the last event behind the verdict made.

use crate::difference::phrase;
use crate::model::Run;
use crate::report::Report;
use crate::sites::Site;
use contract::Time;
use kernel::What;
use serde_json::{Value, json};

/// A key event and what it changed.
pub(crate) struct StateChange<'r> {
    pub site: &'r Site,
    /// Introduces the changes, or says why there are none.
    pub what: String,
}

/// The deciding event and its evidence, or why there is none. Empty if the run passed.
pub(crate) fn deciding(report: &Report) -> Vec<String> {
    match &report.curve {
        Some(curve) => curve.words(&report.failing).into(),
        None if report.failing.verdict.failed() => {
            vec!["The deciding event was not searched for. If the run is long, shrink it first.".to_owned()]
        }
        None => Vec::new(),
    }
}

/// Those of the deciding event and of the last event behind the verdict.
pub(crate) fn state_changes(report: &Report) -> Vec<StateChange<'_>> {
    let run = &report.failing;
    let deciding = report.curve.as_ref().and_then(|curve| curve.deciding(run)).map(|(event, ..)| event);
    let first = report.sites.iter().find(|site| Some(site.event) == deciding);
    let last = report.sites.first().filter(|site| Some(site.event) != deciding);
    let mut all = Vec::from_iter(first.map(|site| StateChange { site, what: introduction(report, site) }));
    if let Some(site) = last {
        let event = &run.events[site.event];
        let number = event.number;
        let at = Time(event.at);
        let process = run.place(event);
        let shows = format!("Event {number} shows the failure, at {at}: {process} {}", phrase(run, event));
        // A crash and the restart after it have the same changes.
        all.retain(|it| it.site.changes != site.changes || site.changes.is_empty());
        all.push(StateChange { site, what: format!("{shows} ({:.100}). {}", site.deed, introduction(report, site)) });
    }
    all
}

fn introduction(report: &Report, site: &Site) -> String {
    let event = &report.failing.events[site.event];
    let process = report.failing.place(event);
    match event.what {
        _ if site.changes.is_empty() => format!("No change of state was seen in {process}."),
        What::Boot | What::Crash | What::Halt | What::Strike => {
            format!("Across the restart, the state of {process} changed:")
        }
        _ => format!("It changed the state of {process}:"),
    }
}

/// The changes of state as JSON.
pub fn json(report: &Report) -> Value {
    let one = |StateChange { site, what }| json!({"event": report.failing.events[site.event].number, "what": what, "changes": site.changes});
    state_changes(report).into_iter().map(one).collect()
}

/// What the events at the end of the causal chains are.
pub(crate) fn evidence(run: &Run) -> &'static str {
    if run.has_evidence() { "evidence for the verdict" } else { "the last recorded event of its process" }
}
