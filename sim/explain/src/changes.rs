//! Finds what an event changed in an actor by comparing its state before and after, value by value.
//!
//! The state is the actor's `Debug` output. Each line becomes a path with a value, such as `core.commit = 5`, and the
//! two lists are compared.

use scenario::units::counted;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of changes reported for one event.
const TOLD_MAX: usize = 12;
/// If there are more, how many are kept of a collection's entries, so that a large map does not hide the other fields.
const SIBLINGS_MAX: usize = 3;
/// Characters kept of a reported value.
const VALUE_MAX: usize = 60;

/// The differences, as in `core.commit: 5 -> 6`. For a part that appeared, disappeared or changed its length, only that
/// is reported. Empty if the actor started or ended, because it has no state to compare with.
pub fn between(before: &str, after: &str) -> Vec<String> {
    if before.is_empty() || after.is_empty() {
        return Vec::new();
    }
    let old = values(before);
    let new = values(after);
    let paths: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let mut told: Vec<String> = Vec::new();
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
        told.push(format!("{path}: {} -> {}", side(was), side(is)));
    }
    if told.len() > TOLD_MAX {
        let all = told.len();
        let mut siblings = BTreeMap::new();
        told.retain(|change| {
            let path = change.split(": ").next().unwrap_or_default();
            let count =
                siblings.entry(path.trim_end_matches(|c: char| c.is_ascii_digit() || c == ']').to_owned()).or_insert(0);
            *count += 1;
            *count <= SIBLINGS_MAX
        });
        told.truncate(TOLD_MAX);
        told.push(format!("and {} more", all - told.len()));
    }
    told
}

/// A nested value whose lines are being read.
struct Open {
    /// The prefix of its members' paths.
    path: String,
    /// Elements so far, if they have no names.
    elements: Option<usize>,
    /// The variant around a value, as in `Delivering(Pass)`; empty for `Some`.
    wrapper: String,
}

/// The trimmed lines of a state, without the table of open requests that the framework prints after each service. Its
/// fields would be taken for the service's own.
pub(crate) fn own_lines(state: &str) -> Vec<&str> {
    let mut own = Vec::<&str>::new();
    let mut lines = state.lines();
    while let Some(line) = lines.next() {
        let follows_value = own.last().is_some_and(|last| !last.ends_with([',', '{', '[', '(']));
        match line.strip_suffix("Asking {").filter(|_| follows_value) {
            Some(indent) => _ = lines.find(|line| line.strip_prefix(indent).is_some_and(|rest| rest.starts_with('}'))),
            None => own.push(line.trim()),
        }
    }
    own
}

/// The values of a state by path. A value with members is represented by its type or its length.
fn values(state: &str) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    let mut open = vec![Open { path: String::new(), elements: None, wrapper: String::new() }];
    for line in own_lines(state) {
        // A map key may span several lines. Its value then starts on the key's closing line and has the same path.
        let entry = line.strip_prefix(['}', ')', ']']).and_then(|rest| rest.strip_prefix(": "));
        let (path, value) = if line.starts_with(['}', ']', ')']) && open.len() > 1 {
            let part = open.pop();
            let path = part.as_ref().map(|part| part.path.clone()).unwrap_or_default();
            close(part, &mut found);
            let Some(value) = entry else { continue };
            (path, value)
        } else {
            let Some(within) = open.last_mut() else { return found };
            placed(line, within)
        };
        let begins = value.strip_suffix(['{', '[', '(']).map(str::trim_end);
        match begins {
            Some("") => open.push(Open { path, elements: Some(0), wrapper: String::new() }),
            Some(variant) if value.ends_with('(') => {
                let wrapper = if variant == "Some" { String::new() } else { variant.to_owned() };
                open.push(Open { path, elements: None, wrapper });
            }
            Some(name) => {
                found.insert(path.clone(), name.to_owned());
                open.push(Open { path, elements: None, wrapper: String::new() });
            }
            None => {
                let value = value.trim_end_matches(',');
                found.insert(path, if matches!(value, "[]" | "{}") { "0 items" } else { value }.to_owned());
            }
        }
    }
    found
}

/// The path and value of a line inside `within`.
fn placed<'l>(line: &'l str, within: &mut Open) -> (String, &'l str) {
    // The members of a family are named by their paths.
    let is_field = |name: &str| name.starts_with('/') || name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let (name, value) = match line.split_once(": ").filter(|(name, _)| is_field(name)) {
        Some((name, value)) => (Some(name), value),
        None => (None, line),
    };
    let path = match (name, &mut within.elements) {
        (Some(name), _) if within.path.is_empty() => name.to_owned(),
        (Some(name), _) => format!("{}.{name}", within.path),
        (None, Some(count)) => {
            *count += 1;
            format!("{}[{}]", within.path, *count - 1)
        }
        (None, None) => within.path.clone(),
    };
    (path, value)
}

/// Closes a nested value. Only now is its length known, or what its variant contains.
fn close(part: Option<Open>, found: &mut BTreeMap<String, String>) {
    let Some(Open { path, elements, wrapper }) = part else { return };
    if let Some(count) = elements {
        found.insert(path, counted(count, "item"));
    } else if !wrapper.is_empty() {
        let inside = found.get(&path).cloned().unwrap_or_default();
        found.insert(path, format!("{wrapper}({inside})"));
    }
}

/// Cuts a text after this many characters.
pub(crate) fn shortened(value: &str, chars_max: usize) -> String {
    match value.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}...", &value[..end]),
        None => value.to_owned(),
    }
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

    fn told(before: &Member, after: &Member) -> Vec<String> {
        between(&format!("{before:#?}"), &format!("{after:#?}"))
    }

    #[test]
    fn values_are_told_by_their_paths_and_whole_parts_once() {
        let pass = Pass { number: 7, name: "a: b" };
        let before =
            Member { commit: 5, peers: vec![1, 2], leader: None, pass: Some(pass.clone()), state: State::Idle };
        let mut after = before.clone();
        assert!(told(&before, &after).is_empty());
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
        assert_eq!(told(&before, &after), expected);
        let mut later = after.clone();
        later.state = State::Busy(Pass { number: 8, name: "" });
        assert_eq!(told(&after, &later), ["state.name: \"a: b\" -> \"\"", "state.number: 7 -> 8"]);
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
