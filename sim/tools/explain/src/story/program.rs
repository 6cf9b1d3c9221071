//! What a hosted program did in an episode, and how much each part of that tells a reader.

use super::case::{Case, WatchedEffect};
use super::watched::PacketText;
use super::words::{self, Action, Topic, Weight};
use crate::model::{Deed, Effect};
use contract::Open;
use contract::report::{PacketKind, ProcessEvent};
use kernel::{CallWords, DiskCall, Operation, Target};
use scenario::Mask;
use scenario::application_readers::traceback::{is_detail, is_warning, raised_at};
use std::collections::BTreeSet;

/// The shortest run of zeros in a name that is abbreviated.
const PADDING: &str = "00000000";

/// The files that the failure is likely to be about: those that failed, those that the evidence changed, and those that
/// lost changes in a power loss. The contents of a file that nobody reads, such as a lock, cannot matter.
pub(super) fn suspect_files<'c>(case: &Case<'c>) -> BTreeSet<&'c Target> {
    let calls = case.run.events.iter().flat_map(|event| &event.effects).filter_map(Effect::call);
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
        files.extend(case.effects(index).filter(|it| it.writes_subject).filter_map(|it| Some(&it.call?.target)));
        for call in watched.lost.iter().map(|lost| &lost.call) {
            if read.contains(&call.target) || !matches!(call.operation, Operation::Write(_) | Operation::Truncate(_)) {
                files.insert(&call.target);
            }
        }
    }
    files
}

/// The actions of the episode that begins with `first`, in order.
pub(super) fn actions(case: &Case<'_>, first: usize, suspects: &BTreeSet<&Target>) -> Vec<Action> {
    let mut all = Actions { is_application: case.is_application, mask: case.run.mask.clone(), ..Actions::default() };
    for &index in case.episodes.events(first) {
        if let Some(reply) = case.watched[index].heard.as_ref().filter(|said| index != first && !said.text.is_empty()) {
            all.add_reply(&reply.text);
        }
        let mut inner = case.watched[index].inner.iter().peekable();
        for (nth, it) in case.effects(index).enumerate() {
            while let Some((_, event)) = inner.next_if(|(effects_before, _)| *effects_before <= nth) {
                all.add_event(event, Some(it.effect));
            }
            if let Some(weight) = weight(case, index, it, suspects) {
                all.add_effect(case, index, it, weight);
            }
            all.is_cut |= it.effect.taken_back;
        }
        for (_, event) in inner {
            all.add_event(event, None);
        }
    }
    all.flush_output();
    all.list
}

/// A list in which a repeated call on one file stands once, and so do the packets of one long write.
#[derive(Default)]
struct Actions<'r> {
    list: Vec<Action>,
    /// The first of the effects that the last action stands for, and their number.
    series: Option<(WatchedEffect<'r>, usize)>,
    /// The output since the last action. A traceback takes many writes.
    output: Vec<u8>,
    /// Whether a crash has undone the rest of the episode.
    is_cut: bool,
    is_application: bool,
    mask: Mask,
}

impl<'r> Actions<'r> {
    fn add_event(&mut self, event: &ProcessEvent, next: Option<&Effect>) {
        self.series = None;
        if let ProcessEvent::Output(bytes) = event {
            return self.output.extend(bytes.iter().filter(|_| !self.is_cut));
        }
        self.flush_output();
        let essential = Action { weight: Weight::Essential, ..Action::plain(event.to_string()) };
        self.list.push(match event {
            ProcessEvent::Step { .. } => Action { topic: Topic::Step, ..essential },
            // Each start of a large runtime has many of these, and the story ends with the gaps among them.
            ProcessEvent::Executed(_) | ProcessEvent::Remark(_) if self.is_application => {
                Action { weight: Weight::Detail, ..essential }
            }
            // A fact follows each preemption, and has its origin.
            ProcessEvent::Preempted(_) => {
                Action { is_trouble: true, origin: next.map_or_default(|fact| fact.origin.clone()), ..essential }
            }
            _ => essential,
        });
    }

    fn flush_output(&mut self) {
        let text = self.mask.applied_to(String::from_utf8_lossy(&std::mem::take(&mut self.output)).into_owned());
        let lines = Vec::from_iter(text.lines());
        for (at, line) in lines.iter().enumerate() {
            let (text, weight) = match (!is_detail(line)).then(|| raised_at(&lines, at)) {
                None => (format!("prints {line:?}"), Weight::Detail),
                Some(Some(place)) => (format!("raises at {place}: {line}"), Weight::Essential),
                Some(None) => {
                    (format!("prints {line:?}"), if is_warning(line) { Weight::Essential } else { Weight::Routine })
                }
            };
            self.list.push(Action { weight, ..Action::plain(text) });
        }
    }

    /// Puts a reply behind its request, if nothing has come between them.
    fn add_reply(&mut self, reply: &str) {
        self.flush_output();
        match (self.series.take(), self.list.last_mut()) {
            (Some((WatchedEffect { said: Some(PacketText { is_reply: false, .. }), .. }, _)), Some(request)) => {
                request.text += &format!(" => {reply}");
            }
            _ => self.list.push(Action {
                weight: Weight::Essential,
                topic: Topic::Reply,
                ..Action::plain(format!("gets the reply {reply}"))
            }),
        }
    }

    fn add_effect(&mut self, case: &Case<'_>, event: usize, it: WatchedEffect<'r>, weight: Weight) {
        self.flush_output();
        let action = Action { weight, ..words::action(case, event, it, 1) };
        match (&mut self.series, self.list.last_mut()) {
            (Some((first, count)), Some(last))
                if (!action.is_trouble || first.effect.taken_back) && is_repetition(case, *first, it) =>
            {
                *count += 1;
                first.writes_subject |= it.writes_subject;
                let cut = if first.effect.taken_back { words::CUT_OFF } else { "" };
                last.text = match it.call.map(in_own_terms) {
                    Some(CallWords { call, path, .. }) => {
                        words::with_subject(case, format!("{cut}{call} {path} ({count} times)"), first.writes_subject)
                    }
                    None => words::action(case, event, *first, *count).text,
                };
            }
            _ => {
                self.series = (!action.is_trouble || it.effect.taken_back).then_some((it, 1));
                self.list.push(action);
            }
        }
    }
}

/// Whether two effects are the same call on one file, or send data of one stream.
fn is_repetition(case: &Case<'_>, first: WatchedEffect<'_>, next: WatchedEffect<'_>) -> bool {
    if let Some((first, next)) = first.call.zip(next.call) {
        let is_same = first.operation.name() == next.operation.name() && first.target == next.target;
        return is_same && next.operation.new_name().is_none();
    }
    let stream = |effect: &Effect| {
        let Deed::Send { to, fate, .. } = effect.deed else { return None };
        to.zip(case.watched[fate?].packet.filter(|kind| matches!(kind, PacketKind::Stream { .. })))
    };
    first.said.or(next.said).is_none() && stream(first.effect).is_some_and(|first| Some(first) == stream(next.effect))
}

/// `None` for an effect that tells nothing.
fn weight(case: &Case<'_>, index: usize, it: WatchedEffect<'_>, suspects: &BTreeSet<&Target>) -> Option<Weight> {
    let Some(call) = it.call else {
        return it.is_notable().then(|| match &it.effect.deed {
            Deed::Fact { kind, .. } if is_bookkeeping(case, kind) => Weight::Detail,
            Deed::Fact { kind, .. } if kind == scenario::CHECKED => Weight::Essential,
            Deed::Send { .. } if it.said.is_some_and(|said| said.is_repeated) => Weight::Suspect,
            Deed::Send { .. } if it.said.is_some() => Weight::Essential,
            Deed::Fact { fields, .. } if case.is_cited(index, fields) => Weight::Essential,
            Deed::Send { fate: Some(fate), .. } if case.watched[*fate].is_handshake() => Weight::Detail,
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

/// Whether a fact only repeats that a step has begun or ended, in a failure that is not about such facts.
fn is_bookkeeping(case: &Case<'_>, kind: &str) -> bool {
    let is_about_effects = matches!(case.run.verdict.oracle(), Some("delivery" | "at_least_once" | "assertions"));
    is_about_effects && (kind == "delivery.sent" || kind.starts_with("history.") || kind.starts_with("workload."))
}

/// The call with the paths that the program would use.
pub(super) fn in_own_terms(call: &DiskCall) -> CallWords {
    match call.target {
        Target::Unlinked(_) => CallWords { path: "a file that has no name any more".to_owned(), ..call.words(path) },
        _ => call.words(path),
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
    fn padding_is_abbreviated() {
        assert_eq!(path("wal/00000000000000000012.wal"), "/wal/0..012.wal");
        assert_eq!(path("key0001"), "/key0001");
    }
}
