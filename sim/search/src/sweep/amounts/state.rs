//! Measures an actor's state from the text that the debugger shows, so that an actor needs no code for it.

use std::collections::BTreeMap;

/// What `component` calls a service's open requests, which it prints after the service.
const REQUESTS_TYPE: &str = "Asking {";
/// The path of those requests.
pub(super) const REQUESTS: &str = "(requests).open";

/// A value whose parts are on the following lines.
struct Parent {
    indent: usize,
    /// The names of the fields that lead to it. Entries of a collection share the collection's path.
    path: String,
    shape: Shape,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    Struct,
    Tuple,
    /// A list, a set or a map.
    Collection,
}

/// The number of entries in each collection, and of bytes in each string or blob, by path. `text` is what `{:#?}`
/// prints. Other text gives fewer sizes or none.
pub(super) fn sizes(text: &str) -> BTreeMap<String, u64> {
    let mut sizes = BTreeMap::<String, u64>::new();
    let mut parents: Vec<Parent> = Vec::new();
    for whole in text.lines() {
        let line = whole.trim_start();
        let indent = whole.len() - line.len();
        while parents.pop_if(|parent| parent.indent >= indent).is_some() {}
        let mut path = parents.last().map_or("", |parent| &parent.path);
        let shape = parents.last().map(|parent| parent.shape);
        // A line that closes a map's key may also open its value. The entry was counted with its key.
        if shape == Some(Shape::Collection) && !line.starts_with(['}', ']', ')']) {
            add(&mut sizes, path, 1);
        }
        let mut value = line;
        let nested;
        if let Some((name, rest)) = line.split_once(": ").filter(|_| shape == Some(Shape::Struct)) {
            nested = joined(path, name);
            path = &nested;
            value = rest;
            add(&mut sizes, path, bytes_of(value));
        }
        if let Some(shape) = opened_by(value) {
            let path = if value == REQUESTS_TYPE { joined(path, "(requests)") } else { path.to_owned() };
            parents.push(Parent { indent, path, shape });
        }
    }
    sizes
}

fn add(sizes: &mut BTreeMap<String, u64>, path: &str, amount: u64) {
    if let Some(size) = sizes.get_mut(path) {
        *size = size.saturating_add(amount);
    } else if amount > 0 {
        sizes.insert(path.to_owned(), amount);
    }
}

fn joined(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}

/// The shape of the value that begins at the end of the line, if one does.
fn opened_by(value: &str) -> Option<Shape> {
    if value.ends_with('[') || value == "{" || value.ends_with(": {") {
        Some(Shape::Collection)
    } else if value.ends_with('{') {
        Some(Shape::Struct)
    } else {
        value.ends_with('(').then_some(Shape::Tuple)
    }
}

/// The length of a string or a blob; zero for other values.
fn bytes_of(value: &str) -> u64 {
    if let Some(text) = value.strip_prefix('"').and_then(|rest| rest.strip_suffix("\",")) {
        return text.len() as u64;
    }
    value.strip_suffix(" bytes,").and_then(|bytes| bytes.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
#[expect(dead_code, reason = "the fields are only printed")]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
    struct Key {
        id: u64,
    }

    #[derive(Debug)]
    struct Session {
        replies: Vec<Option<u8>>,
    }

    #[derive(Debug)]
    struct Store {
        count: u64,
        note: &'static str,
        image: contract::Blob,
        seen: Option<BTreeSet<&'static str>>,
        sessions: BTreeMap<Key, Session>,
        empty: Vec<u8>,
    }

    #[derive(Debug)]
    struct Asking {
        open: BTreeMap<u8, u8>,
    }

    #[test]
    fn collections_and_strings_are_measured_by_their_paths() {
        let session = |id| (Key { id }, Session { replies: vec![Some(1), None] });
        let store = Store {
            count: 1_000,
            note: "a: {",
            image: vec![0; 7].into(),
            seen: Some(["}", "b: [", "\n"].into()),
            sessions: [session(1), session(2)].into(),
            empty: Vec::new(),
        };
        let text = format!("{store:#?}\n{:#?}", Asking { open: [(1, 2)].into() });
        let expected =
            [("note", 4), ("image", 7), ("seen", 3), ("sessions", 2), ("sessions.replies", 4), (REQUESTS, 1)];
        assert_eq!(sizes(&text), expected.map(|(path, size)| (path.to_owned(), size)).into());
    }

    proptest::proptest! {
        #[test]
        fn no_text_has_more_entries_than_bytes(text in "[ a:\\[\\](){}\",ä\n]*") {
            assert!(sizes(&text).values().sum::<u64>() <= text.len() as u64);
        }
    }
}
