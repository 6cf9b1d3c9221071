//! Decides what a night changes. A pure function: once its changes are made, it finds no more.
//!
//! | issue | the night saw its cause | the night showed that it is gone | neither |
//! |---|---|---|---|
//! | none | file | | |
//! | open | update | close | |
//! | closed | reopen | | |
//! | muted | | | |

use crate::{Cause, Issue, Night, Record, State};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// More new causes than this in one night are probably variants of one. The rest share an issue.
const NEW_MAX: usize = 20;
const FLOOD: &str = "flood";

/// One write to the tracker.
#[derive(Clone, Debug)]
pub struct Change {
    /// The kind of change.
    pub action: Action,
    /// The issue afterwards.
    pub issue: Issue,
}

/// What happens to an issue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    /// Its cause is new.
    File,
    /// Its cause is still there.
    Update,
    /// Its cause is back.
    Reopen,
    /// Its cause is gone.
    Close,
    /// An older issue has the same cause: two jobs filed it at the same time.
    Merge,
}

/// The writes that bring `issues` up to date with the night.
pub fn changes(night: &Night, mut issues: Vec<Issue>) -> Vec<Change> {
    let mut changes = Vec::new();
    let mut known = BTreeMap::new();
    issues.sort_by_key(|issue| issue.number);
    for issue in issues {
        match known.entry(issue.record.key.clone()) {
            Entry::Vacant(place) => _ = place.insert(issue),
            Entry::Occupied(older) if issue.state == State::Open => {
                let details = format!("Duplicate of #{}", older.get().number.unwrap_or_default());
                changes.push(Change { action: Action::Merge, issue: Issue { state: State::Muted, details, ..issue } });
            }
            Entry::Occupied(_) => {}
        }
    }
    for (key, cause) in capped(night, &known) {
        changes.extend(seen(&night.name, &key, cause, known.remove(&key)));
    }
    for (key, mut issue) in known {
        if issue.state == State::Open && night.is_gone(&key) && is_news(&night.name, &issue.record) {
            (issue.state, issue.record.gone) = (State::Closed, Some(night.name.clone()));
            changes.push(Change { action: Action::Close, issue });
        }
    }
    changes
}

/// Whether the night is later than all that the record knows of. If not, its job is being repeated.
fn is_news(night: &str, record: &Record) -> bool {
    night > record.gone.as_ref().unwrap_or(&record.last).as_str()
}

fn seen(night: &str, key: &str, cause: Cause, known: Option<Issue>) -> Option<Change> {
    let details = cause.details();
    let Cause { title, scenario, .. } = cause;
    let Some(known) = known else {
        let record = Record { key: key.into(), first: night.into(), last: night.into(), nights: 1, gone: None };
        let issue = Issue { number: None, title, state: State::Open, record, details, scenario };
        return Some(Change { action: Action::File, issue });
    };
    // A sweep that is repeated may find what the same night's first attempt has closed.
    let is_news = is_news(night, &known.record) || known.record.gone.as_deref() == Some(night);
    let action = match known.state {
        State::Open if is_news => Action::Update,
        State::Closed if is_news => Action::Reopen,
        _ => return None,
    };
    let record =
        Record { last: night.into(), nights: known.record.nights.saturating_add(1), gone: None, ..known.record };
    let scenario = scenario.or(known.scenario);
    Some(Change { action, issue: Issue { state: State::Open, record, details, scenario, ..known } })
}

/// The night's causes, with the rarest new ones folded into one if there are too many.
fn capped(night: &Night, known: &BTreeMap<String, Issue>) -> Vec<(String, Cause)> {
    let is_old = |key: &String| known.get(key).is_some_and(|issue| issue.record.first != night.name);
    let (mut causes, mut new): (Vec<_>, Vec<_>) = night.causes.clone().into_iter().partition(|(key, _)| is_old(key));
    new.sort_by_key(|(_, cause)| std::cmp::Reverse(cause.runs));
    let rest = new.split_off(NEW_MAX.min(new.len()));
    causes.extend(new);
    if !rest.is_empty() {
        let lines = rest.iter().flat_map(|(_, cause)| [Some(&cause.title), cause.replay.as_ref()]).flatten();
        let title = format!("More than {NEW_MAX} new kinds of failure in one night");
        causes.push((FLOOD.to_owned(), Cause { title, lines: lines.cloned().collect(), ..Cause::default() }));
    }
    causes
}
