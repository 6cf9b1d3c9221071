//! What a hosted program did in an episode, and how much each part of that tells a reader.

use super::case::Case;
use super::unsynced;
use super::watch::{PRINTS, Sentence, is_warning};
use super::words::{self, Action, Weight};
use crate::model::{Deed, Effect, Event, matters};
use contract::machine::PREEMPTED;
use kernel::DiskNote;
use std::collections::BTreeSet;

/// The shortest run of zeros in a name that is abbreviated.
const PADDING: &str = "00000000";
/// How the kernel's name for an open file ends once it has no path.
const UNLINKED: &str = "(unlinked)";

/// The files that the failure is likely to be about: those that failed, those that the evidence changed, and those with
/// unsynced changes at a power loss. The contents of a file that nobody reads, such as a lock, cannot matter.
pub(super) fn suspect_files<'c>(case: &Case<'c>) -> BTreeSet<&'c str> {
    let mut files = BTreeSet::new();
    let mut read = BTreeSet::new();
    for effect in case.run.events.iter().flat_map(|event| &event.effects) {
        if let Deed::Disk(call) = &effect.deed
            && (call.call == "read" || call.call == "open" && call.detail == "Read")
        {
            read.insert(&*call.path);
        }
    }
    for (index, event) in case.run.events.iter().enumerate() {
        // The last event of the evidence is where the loss was seen, often at the end of a recovery.
        let is_promise = case.is_evidence(case.episodes.first(index)) && !case.is_last_evidence(index);
        for effect in event.effects.iter().filter(|effect| !words::is_routine(effect)) {
            if let Deed::Disk(call) = &effect.deed
                && (call.outcome.is_err() || is_promise && call.is_change())
            {
                files.insert(&*call.path);
            }
        }
        for (_, call) in unsynced::at(case.run, index) {
            if read.contains(&*call.path) || !matches!(call.call, "append" | "write" | "truncate") {
                files.insert(&*call.path);
            }
        }
    }
    files
}

/// The actions of the episode that begins with `first`, in order.
pub(super) fn actions(case: &Case<'_>, first: usize, suspects: &BTreeSet<&str>) -> Vec<Action> {
    let mut all = Actions::default();
    for &index in case.episodes.events(first) {
        let mut sentences = case.watched[index].sentences.iter().peekable();
        for (nth, effect) in case.run.events[index].effects.iter().enumerate() {
            while let Some(sentence) = sentences.next_if(|sentence| sentence.effects_before <= nth) {
                all.add_sentence(sentence, Some(effect));
            }
            if let Some(weight) = weight(case, index, effect, suspects) {
                all.add_effect(effect, Action { weight, ..words::action(case.run, &in_own_terms(effect)) });
            }
        }
        for sentence in sentences {
            all.add_sentence(sentence, None);
        }
    }
    all.list
}

/// A list in which a repeated call on one file stands once, and so do the packets of one long write.
#[derive(Default)]
struct Actions<'r> {
    list: Vec<Action>,
    /// The last action, if it is such a call, and how often it was made.
    repeated: Option<(&'r DiskNote, usize)>,
    /// The last action, if it sends data.
    sending: Option<Sending>,
}

struct Sending {
    /// Its text up to the data: the receiver and the ports.
    route: String,
    /// Its text for the first packet alone.
    first: String,
    packets: usize,
}

impl<'r> Actions<'r> {
    fn add_sentence(&mut self, sentence: &Sentence, next: Option<&Effect>) {
        self.repeated = None;
        self.sending = None;
        let Some(output) = sentence.text.strip_prefix(PRINTS) else {
            // A mark follows each preemption, and has its origin.
            let is_trouble = sentence.text.starts_with(PREEMPTED);
            let origin = next.filter(|_| is_trouble).map(|mark| mark.origin.clone()).unwrap_or_default();
            return self.list.push(Action {
                text: sentence.text.clone(),
                is_trouble,
                origin,
                weight: Weight::Essential,
            });
        };
        for line in output.lines() {
            let weight = if is_warning(line) { Weight::Essential } else { Weight::Routine };
            self.list.push(Action { weight, ..Action::plain(format!("prints {line:?}")) });
        }
    }

    fn add_effect(&mut self, effect: &'r Effect, action: Action) {
        let is_sent = matches!(effect.deed, Deed::Send { .. }) && !action.is_trouble;
        let route = action.text.split_once('"').map(|(route, _)| route).filter(|it| is_sent && it.contains(": TCP "));
        if let (Some(sending), Some(last)) = (&mut self.sending, self.list.last_mut())
            && route == Some(&sending.route)
        {
            sending.packets += 1;
            last.text = sending.first.replacen("sends to", &format!("sends {} packets to", sending.packets), 1);
            return;
        }
        self.sending = route.map(|route| Sending { route: route.to_owned(), first: action.text.clone(), packets: 1 });
        let call = match &effect.deed {
            Deed::Disk(call) if !action.is_trouble && call.call != "rename" => Some(call),
            _ => None,
        };
        if let (Some(call), Some((first, times)), Some(last)) = (call, &mut self.repeated, self.list.last_mut())
            && (call.call, &call.path) == (first.call, &first.path)
        {
            *times += 1;
            last.text = format!("{} {} ({times} times)", call.call, path(&call.path));
            return;
        }
        self.repeated = call.map(|call| (call, 1));
        self.list.push(action);
    }
}

/// `None` for an effect that tells nothing.
fn weight(case: &Case<'_>, index: usize, effect: &Effect, suspects: &BTreeSet<&str>) -> Option<Weight> {
    if words::is_routine(effect) {
        return None;
    }
    Some(match &effect.deed {
        Deed::Mark { text, .. } if case.is_cited(index, text) => Weight::Essential,
        Deed::Mark { .. } => Weight::Ordinary,
        Deed::Send { fate: Some(fate), .. } if is_handshake(&case.run.events[*fate]) => Weight::Routine,
        Deed::Send { .. } => Weight::Ordinary,
        Deed::Disk(call) if call.call == "read" && call.outcome.is_ok() => {
            // A loss shows in what was read.
            let weight = if suspects.contains(&*call.path) { Weight::Suspect } else { Weight::Routine };
            return case.is_last_evidence(index).then_some(weight);
        }
        Deed::Disk(_) if !matters(effect) => return None,
        Deed::Disk(call) if call.path.ends_with(UNLINKED) => Weight::Essential,
        Deed::Disk(call) if matches!(call.call, "rename" | "unlink") || call.outcome.is_err() => Weight::Suspect,
        Deed::Disk(call) if suspects.contains(&*call.path) => Weight::Suspect,
        Deed::Disk(call) if call.is_change() => Weight::Ordinary,
        Deed::Disk(_) => Weight::Routine,
    })
}

/// The effect with the paths that the program would use.
fn in_own_terms(effect: &Effect) -> Effect {
    let mut effect = effect.clone();
    if let Deed::Disk(call) = &mut effect.deed {
        *call = call_in_own_terms(call);
    }
    effect
}

pub(super) fn call_in_own_terms(call: &DiskNote) -> DiskNote {
    let detail = call.detail.strip_prefix("-> ").map_or_else(|| call.detail.clone(), |to| format!("-> {}", path(to)));
    DiskNote { path: path(&call.path), detail, ..call.clone() }
}

/// An absolute path, without the long runs of zeros that pad the numbers in many names.
fn path(relative: &str) -> String {
    if relative.ends_with(UNLINKED) {
        return "a file that has no name any more".to_owned();
    }
    let mut path = format!("/{relative}");
    while let Some(start) = path.find(PADDING) {
        let zeros = path[start..].bytes().take_while(|byte| *byte == b'0').count();
        path.replace_range(start..start + zeros, "0..0");
    }
    path
}

/// Whether a packet only keeps a connection going.
pub(super) fn is_handshake(packet: &Event) -> bool {
    let content = packet.text.split("; ").next().unwrap_or_default();
    matches!(content.split(' ').nth(4), Some("SYN" | "ACK" | "probe")) && content.starts_with("TCP ")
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
