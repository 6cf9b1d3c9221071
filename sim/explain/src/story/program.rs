//! What a hosted program did in an episode, and how much each part of that tells a reader.

use super::case::{Case, TypedEffect};
use super::events::is_warning;
use super::words::{self, Action, Topic, Weight};
use crate::model::{Deed, Effect};
use contract::Open;
use contract::internal::{PacketKind, ProcessEvent};
use kernel::DiskNote;
use kernel::internal::{DiskCall, Operation, Target};
use std::collections::BTreeSet;

/// The shortest run of zeros in a name that is abbreviated.
const PADDING: &str = "00000000";

/// The files that the failure is likely to be about: those that failed, those that the evidence changed, and those that
/// lost changes in a power loss. The contents of a file that nobody reads, such as a lock, cannot matter.
pub(super) fn suspect_files<'c>(case: &Case<'c>) -> BTreeSet<&'c Target> {
    let calls = case.watched.iter().flat_map(|watched| watched.typed.calls.values());
    let reads = calls.filter(|call| matches!(call.operation, Operation::Read(_) | Operation::Open(Open::Read)));
    let read: BTreeSet<&Target> = reads.map(|call| &call.target).collect();
    let mut files = BTreeSet::new();
    for (index, watched) in case.watched.iter().enumerate() {
        // The last event of the evidence is where the loss was seen, often at the end of a recovery.
        let is_promise = case.is_evidence(case.episodes.first(index)) && !case.is_last_evidence(index);
        for call in case.effects(index).filter(|it| !it.is_routine()).filter_map(|it| it.call) {
            if call.outcome.is_err() || is_promise && call.operation.is_change() {
                files.insert(&call.target);
            }
        }
        for call in watched.typed.lost.iter().map(|lost| &lost.call) {
            if read.contains(&call.target) || !matches!(call.operation, Operation::Write(_) | Operation::Truncate(_)) {
                files.insert(&call.target);
            }
        }
    }
    files
}

/// The actions of the episode that begins with `first`, in order.
pub(super) fn actions(case: &Case<'_>, first: usize, suspects: &BTreeSet<&Target>) -> Vec<Action> {
    let mut all = Actions::default();
    for &index in case.episodes.events(first) {
        let mut inner = case.watched[index].typed.inner.iter().peekable();
        for (nth, it) in case.effects(index).enumerate() {
            while let Some((_, event)) = inner.next_if(|(effects_before, _)| *effects_before <= nth) {
                all.add_event(event, Some(it.effect));
            }
            if let Some(weight) = weight(case, index, it, suspects) {
                all.add_effect(case, index, it, weight);
            }
        }
        for (_, event) in inner {
            all.add_event(event, None);
        }
    }
    all.list
}

/// A list in which a repeated call on one file stands once, and so do the packets of one long write.
#[derive(Default)]
struct Actions<'r> {
    list: Vec<Action>,
    /// The first of the effects that the last action stands for, and their number.
    series: Option<(TypedEffect<'r>, usize)>,
}

impl<'r> Actions<'r> {
    fn add_event(&mut self, event: &ProcessEvent, next: Option<&Effect>) {
        self.series = None;
        let essential = || Action { weight: Weight::Essential, ..Action::plain(event.to_string()) };
        match event {
            ProcessEvent::Output(bytes) => {
                for line in String::from_utf8_lossy(bytes).lines() {
                    let weight = if is_warning(line) { Weight::Essential } else { Weight::Routine };
                    self.list.push(Action { weight, ..Action::plain(format!("prints {line:?}")) });
                }
            }
            ProcessEvent::Step { .. } => self.list.push(Action { topic: Topic::Step, ..essential() }),
            ProcessEvent::Preempted(_) => {
                // A mark follows each preemption, and has its origin.
                let origin = next.map(|mark| mark.origin.clone()).unwrap_or_default();
                self.list.push(Action { is_trouble: true, origin, ..essential() });
            }
            _ => self.list.push(essential()),
        }
    }

    fn add_effect(&mut self, case: &Case<'_>, event: usize, it: TypedEffect<'r>, weight: Weight) {
        let action = Action { weight, ..words::action(case, event, it, 1) };
        match (&mut self.series, self.list.last_mut()) {
            (Some((first, count)), Some(last)) if !action.is_trouble && is_repetition(case, *first, it) => {
                *count += 1;
                last.text = match it.call.map(in_own_terms) {
                    Some(DiskNote { call, path, .. }) => format!("{call} {path} ({count} times)"),
                    None => words::action(case, event, *first, *count).text,
                };
            }
            _ => {
                self.series = (!action.is_trouble).then_some((it, 1));
                self.list.push(action);
            }
        }
    }
}

/// Whether two effects are the same call on one file, or send data of one stream.
fn is_repetition(case: &Case<'_>, first: TypedEffect<'_>, next: TypedEffect<'_>) -> bool {
    if let Some((first, next)) = first.call.zip(next.call) {
        let is_same = first.operation.name() == next.operation.name() && first.target == next.target;
        return is_same && next.operation.new_name().is_none();
    }
    let stream = |effect: &Effect| {
        let Deed::Send { to, fate, .. } = effect.deed else { return None };
        to.zip(case.watched[fate?].typed.packet.filter(|kind| matches!(kind, PacketKind::Stream { .. })))
    };
    stream(first.effect).is_some_and(|first| Some(first) == stream(next.effect))
}

/// `None` for an effect that tells nothing.
fn weight(case: &Case<'_>, index: usize, it: TypedEffect<'_>, suspects: &BTreeSet<&Target>) -> Option<Weight> {
    let Some(call) = it.call else {
        return it.is_notable().then(|| match &it.effect.deed {
            Deed::Mark { text, .. } if case.is_cited(index, text) => Weight::Essential,
            Deed::Send { fate: Some(fate), .. } if case.watched[*fate].typed.is_handshake() => Weight::Routine,
            _ => Weight::Ordinary,
        });
    };
    let is_suspect = suspects.contains(&call.target) || call.outcome.is_err();
    Some(match call.operation {
        // A loss shows in what was read.
        Operation::Read(_) if call.outcome.is_ok() && case.is_last_evidence(index) => {
            if is_suspect {
                Weight::Suspect
            } else {
                Weight::Routine
            }
        }
        _ if !it.is_notable() => return None,
        _ if matches!(call.target, Target::Unlinked(_)) => Weight::Essential,
        Operation::Rename(_) | Operation::Unlink => Weight::Suspect,
        _ if is_suspect => Weight::Suspect,
        _ if call.operation.is_change() => Weight::Ordinary,
        _ => Weight::Routine,
    })
}

/// The call with the paths that the program would use.
pub(super) fn in_own_terms(call: &DiskCall) -> DiskNote {
    match call.target {
        Target::Unlinked(_) => DiskNote { path: "a file that has no name any more".to_owned(), ..call.to_note(path) },
        _ => call.to_note(path),
    }
}

/// An absolute path, without the long runs of zeros that pad the numbers in many names.
fn path(relative: &str) -> String {
    let mut path = format!("/{relative}");
    while let Some(start) = path.find(PADDING) {
        let zeros = path[start..].bytes().take_while(|byte| *byte == b'0').count();
        path.replace_range(start..start + zeros, "0..0");
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn padding_is_abbreviated_and_levels_are_recognised() {
        assert_eq!(path("wal/00000000000000000012.wal"), "/wal/0..012.wal");
        assert_eq!(path("key0001"), "/key0001");
        assert!(is_warning("2026-01-01T00:00:00Z  WARN db: slow") && is_warning("Error: no space"));
        assert!(!is_warning("INFO db: 0 errors"));
    }
}
