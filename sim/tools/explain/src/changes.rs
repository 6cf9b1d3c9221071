//! Finds what an event changed in an actor by comparing its state before and after, value by value.
//!
//! The state is the actor's `{:#?}` output. Each part becomes a path with a value, such as `core.commit = 5`, and the
//! two lists are compared.

use crate::debug_text::{Bracket, Compound, PRETTY_DEPTH_MAX, entry};
use crate::model::shortened;
use scenario::units::counted;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of changes reported for one event.
const SHOWN_MAX: usize = 12;
/// If there are more, how many are kept of a collection's entries, so that a large map does not hide the other fields.
const SIBLINGS_MAX: usize = 3;
/// Characters kept of a reported value.
const VALUE_MAX: usize = 60;

/// The differences, as in `core.commit: 5 -> 6`. For a part that appeared, disappeared or changed its length, only that
/// is reported. Empty if the actor started or ended, because it has no state to compare with.
pub fn between(before: &str, after: &str) -> Vec<String> {
    abridged(by_path(before, after))
}

/// Each difference in words, by its path.
pub(crate) fn by_path(before: &str, after: &str) -> BTreeMap<String, String> {
    if before.is_empty() || after.is_empty() {
        return BTreeMap::new();
    }
    let old = values(before);
    let new = values(after);
    let paths: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let mut lines = BTreeMap::new();
    let mut last: Option<&String> = None;
    for path in paths {
        let inside =
            last.and_then(|last| path.strip_prefix(last.as_str())).is_some_and(|rest| rest.starts_with(['[', '.']));
        let was = old.get(path);
        let is = new.get(path);
        if was == is || inside {
            continue;
        }
        last = Some(path);
        let side = |value: Option<&String>| value.map_or("nothing".to_owned(), |value| shortened(value, VALUE_MAX));
        lines.insert(path.clone(), format!("{path}: {} -> {}", side(was), side(is)));
    }
    lines
}

/// As many differences as a report shows, and the number of the others.
pub(crate) fn abridged(mut changes: BTreeMap<String, String>) -> Vec<String> {
    let all = changes.len();
    let mut siblings = BTreeMap::new();
    changes.retain(|path, _| {
        let collection = path.trim_end_matches(|c: char| c.is_ascii_digit() || c == ']');
        let count = siblings.entry(collection.to_owned()).or_insert(0);
        *count += 1;
        all <= SHOWN_MAX || *count <= SIBLINGS_MAX
    });
    let mut lines: Vec<String> = changes.into_values().take(SHOWN_MAX).collect();
    if lines.len() < all {
        lines.push(format!("and {} more", all - lines.len()));
    }
    lines
}

/// The values of a state by path.
fn values(state: &str) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    let whole = flatten("", state.trim(), PRETTY_DEPTH_MAX, &mut found);
    found.insert(String::new(), whole);
    found
}

/// Adds the members of a value to `found`. Returns what stands for the value itself: its text, type or length.
fn flatten(path: &str, text: &str, depth: usize, found: &mut BTreeMap<String, String>) -> String {
    let Some(Compound { name, bracket, items }) = Compound::of_pretty(text).filter(|_| depth > 0) else {
        return if matches!(text, "[]" | "{}") { "0 items" } else { text.lines().next().unwrap_or_default() }
            .to_owned();
    };
    if bracket == Bracket::Round && !name.is_empty() {
        let inside = items.iter().map(|item| flatten(path, item, depth - 1, found)).collect::<Vec<_>>().join(", ");
        return if name == "Some" { inside } else { format!("{name}({inside})") };
    }
    // The members of a family are named by their paths.
    let is_field = |key: &str| key.starts_with('/') || key.chars().all(|c| c.is_alphanumeric() || c == '_');
    let mut elements = 0;
    for item in items {
        let (path, parts) = match entry(item) {
            Some((key, value)) if is_field(key) && path.is_empty() => (key.to_owned(), vec![value]),
            Some((key, value)) if is_field(key) => (format!("{path}.{key}"), vec![value]),
            other => {
                elements += 1;
                (format!("{path}[{}]", elements - 1), other.map_or(vec![item], |(key, value)| vec![key, value]))
            }
        };
        let parts: Vec<String> = parts.iter().map(|part| flatten(&path, part, depth - 1, found)).collect();
        found.insert(path, parts.join(": "));
    }
    if name.is_empty() { counted(elements, "item") } else { name.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::between;
    use std::collections::BTreeMap;

    #[derive(Clone, Debug)]
    #[allow(dead_code)] // read by its `Debug`
    struct Member {
        commit: u64,
        peers: Vec<u32>,
        leader: Option<u32>,
        pass: Option<Pass>,
        state: State,
    }

    #[derive(Clone, Debug)]
    #[allow(dead_code)] // read by its `Debug`
    struct Pass {
        number: u64,
        name: &'static str,
    }

    #[derive(Clone, Debug)]
    #[allow(dead_code)] // read by its `Debug`
    enum State {
        Idle,
        Busy(Pass),
    }

    fn changes(before: &Member, after: &Member) -> Vec<String> {
        between(&format!("{before:#?}"), &format!("{after:#?}"))
    }

    #[test]
    fn values_are_named_by_their_paths_and_whole_parts_once() {
        let pass = Pass { number: 7, name: "a: b" };
        let before =
            Member { commit: 5, peers: vec![1, 2], leader: None, pass: Some(pass.clone()), state: State::Idle };
        let mut after = before.clone();
        assert!(changes(&before, &after).is_empty());
        after.commit = 6;
        after.leader = Some(4);
        after.pass = None;
        after.state = State::Busy(pass);
        after.peers.push(3);
        let expected = [
            "commit: 5 -> 6",
            "leader: None -> 4",
            "pass: Pass -> None",
            "peers: 2 items -> 3 items",
            "state: Idle -> Busy(Pass)",
        ];
        assert_eq!(changes(&before, &after), expected);
        let mut later = after.clone();
        later.state = State::Busy(Pass { number: 8, name: "" });
        assert_eq!(changes(&after, &later), ["state.name: \"a: b\" -> \"\"", "state.number: 7 -> 8"]);
    }

    #[test]
    fn a_large_collection_does_not_hide_the_fields_after_it() {
        let state = |value: u8| format!("{:#?}", ([value; 20], value));
        assert_eq!(between(&state(0), &state(1))[3..], ["[1]: 0 -> 1", "and 17 more"]);
    }

    #[test]
    fn the_open_requests_of_a_service_are_not_taken_for_its_fields() {
        let after = "Host {\n    open: 2,\n}\nAsking {\n    open: {\n        1: 1,\n    },\n    last_id: 1,\n}";
        assert_eq!(between("Host {\n    open: 1,\n}", after), ["open: 1 -> 2"]);
    }

    #[test]
    fn a_key_of_several_lines_does_not_end_its_map() {
        let state = |number: u64, last: u64| {
            let pass = Pass { number, name: "" };
            format!("{:#?}", (BTreeMap::from([((1, 2), pass.clone()), ((3, 4), pass)]), last))
        };
        assert_eq!(between(&state(5, 1), &state(5, 2)), ["[1]: 1 -> 2"]);
        assert_eq!(between(&state(5, 1), &state(6, 1)), ["[0][0].number: 5 -> 6", "[0][1].number: 5 -> 6"]);
    }
}
