//! Measures an actor's state from the text that the debugger shows, so that an actor needs no code for it.

use explain::{Bracket, Compound, PRETTY_DEPTH_MAX, entry};
use std::collections::BTreeMap;

/// The number of entries in each collection, and of bytes in each string or blob, by path. `text` is what `{:#?}`
/// prints. Other text gives fewer sizes or none.
pub(super) fn sizes(text: &str) -> BTreeMap<String, u64> {
    let mut sizes = BTreeMap::new();
    measure("", text, PRETTY_DEPTH_MAX, &mut sizes);
    sizes
}

/// A path has the names of the fields that lead to a value. The entries of a collection share the collection's path.
fn measure(path: &str, text: &str, depth: usize, sizes: &mut BTreeMap<String, u64>) {
    let Some(Compound { name, bracket, items }) = Compound::of_pretty(text).filter(|_| depth > 0) else { return };
    let is_struct = bracket == Bracket::Curly && !name.is_empty();
    if !is_struct && bracket != Bracket::Round {
        add(sizes, path, items.len() as u64);
    }
    for item in items {
        match (bracket == Bracket::Curly).then(|| entry(item)).flatten() {
            Some((field, value)) if is_struct => {
                let path = if path.is_empty() { field.to_owned() } else { format!("{path}.{field}") };
                add(sizes, &path, bytes_of(value));
                measure(&path, value, depth - 1, sizes);
            }
            Some((key, value)) => {
                measure(path, key, depth - 1, sizes);
                measure(path, value, depth - 1, sizes);
            }
            None => measure(path, item, depth - 1, sizes),
        }
    }
}

fn add(sizes: &mut BTreeMap<String, u64>, path: &str, amount: u64) {
    if let Some(size) = sizes.get_mut(path) {
        *size = size.saturating_add(amount);
    } else if amount > 0 {
        sizes.insert(path.to_owned(), amount);
    }
}

/// The length of a string or a blob; zero for other values.
fn bytes_of(value: &str) -> u64 {
    if let Some(text) = value.strip_circumfix('"', '"') {
        return text.len() as u64;
    }
    value.strip_suffix(" bytes").and_then(|bytes| bytes.parse().ok()).unwrap_or(0)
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
        let text = format!("{store:#?}");
        let expected = [("note", 4), ("image", 7), ("seen", 3), ("sessions", 2), ("sessions.replies", 4)];
        assert_eq!(sizes(&text), expected.map(|(path, size)| (path.to_owned(), size)).into());
        let of_a_map = sizes(&format!("{:#?}", store.sessions));
        assert_eq!(of_a_map, [(String::new(), 2), ("replies".to_owned(), 4)].into(), "open requests are such a map");
    }

    proptest::proptest! {
        #[test]
        fn no_text_has_more_entries_than_bytes(text in "[ a:\\[\\](){}\",ä\n]*") {
            assert!(sizes(&text).values().sum::<u64>() <= text.len() as u64);
        }
    }
}
