//! Compares two states of an actor, entry by entry.

use crate::debug_text::{Bracket, Compound, DEPTH_MAX, entry};
use std::collections::{BTreeMap, BTreeSet};

/// The most changes that are kept of one event.
const CHANGES_MAX: usize = 200;

/// One difference between two states.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Change {
    /// Such as `core.peers[2].matched`.
    pub path: String,
    /// `None` if the value is new.
    pub before: Option<String>,
    /// `None` if the value is gone.
    pub after: Option<String>,
}

impl Change {
    /// The path without keys and indexes.
    pub fn field(&self) -> String {
        let mut field = String::new();
        let mut depth = 0_usize;
        for c in self.path.chars() {
            depth += usize::from(c == '[');
            if depth == 0 {
                field.push(c);
            }
            depth = depth.saturating_sub(usize::from(c == ']'));
        }
        field
    }

    /// The field of the actor that it lies in.
    pub fn top_field(&self) -> &str {
        self.path.split(['.', '[']).next().unwrap_or_default()
    }

    /// The change in words; `show` formats a value.
    pub fn words(&self, show: impl Fn(&str) -> String) -> String {
        let path = if self.path.is_empty() { "state".to_owned() } else { show(&self.path) };
        match (self.before.as_deref().map(&show), self.after.as_deref().map(&show)) {
            (Some(before), Some(after)) => format!("{path}: {before} -> {after}"),
            (None, Some(after)) if self.path.ends_with(']') => format!("{path}: none -> {after}"),
            (Some(before), None) if self.path.ends_with(']') => format!("{path}: {before} -> none"),
            (None, Some(after)) => format!("{path} gains {after}"),
            (before, None) => format!("{path} loses {}", before.unwrap_or_default()),
        }
    }
}

/// The differences between two `Debug` texts.
pub(super) fn changes(before: &str, after: &str) -> Vec<Change> {
    let mut found = Found(Vec::new());
    found.compare("", before, after, DEPTH_MAX);
    found.0
}

struct Found(Vec<Change>);

impl Found {
    fn push(&mut self, path: &str, before: Option<&str>, after: Option<&str>) {
        if self.0.len() < CHANGES_MAX {
            let path = path.trim_start_matches('.').to_owned();
            self.0.push(Change { path, before: before.map(str::to_owned), after: after.map(str::to_owned) });
        }
    }

    fn compare(&mut self, path: &str, before: &str, after: &str, depth: usize) {
        if before == after {
            return;
        }
        let both = Compound::of(before).zip(Compound::of(after));
        let Some((old, new)) =
            both.filter(|(old, new)| old.name == new.name && old.bracket == new.bracket && depth > 0)
        else {
            return self.push(path, Some(before), Some(after));
        };
        match old.bracket {
            Bracket::Curly => self.compare_entries(path, &old, &new, depth - 1),
            Bracket::Round if old.items.len() == 1 && new.items.len() == 1 && old.name == "Some" => {
                self.compare(path, old.items[0], new.items[0], depth - 1);
            }
            Bracket::Round if old.items.len() != new.items.len() || is_plain(before) && is_plain(after) => {
                self.push(path, Some(before), Some(after));
            }
            Bracket::Round => {
                for (index, (before, after)) in old.items.iter().zip(&new.items).enumerate() {
                    let path = if old.items.len() == 1 { path.to_owned() } else { format!("{path}.{index}") };
                    self.compare(&path, before, after, depth - 1);
                }
            }
            Bracket::Square if is_bytes(&old.items) || is_bytes(&new.items) => {
                self.push(path, Some(before), Some(after));
            }
            Bracket::Square => self.compare_lists(path, &old.items, &new.items, depth - 1),
        }
    }

    /// Compares two structs, maps or sets.
    fn compare_entries(&mut self, path: &str, old: &Compound<'_>, new: &Compound<'_>, depth: usize) {
        let inner = |key: &str| if old.name.is_empty() { format!("{path}[{key}]") } else { format!("{path}.{key}") };
        let (_, old_items, new_items) = without_common_ends(&old.items, &new.items);
        // Different keys may look the same, as those of type `Blob` do.
        if has_equal_keys(old_items) || has_equal_keys(new_items) {
            return self.compare_lists(path, old_items, new_items, 0);
        }
        let mut gone: BTreeMap<&str, Option<&str>> = old_items.iter().map(|item| key_and_value(item)).collect();
        for item in new_items {
            let (key, after) = key_and_value(item);
            match (gone.remove(key), after) {
                (Some(Some(before)), Some(after)) => self.compare(&inner(key), before, after, depth),
                (_, Some(after)) => self.push(&inner(key), None, Some(after)),
                (None, None) => self.push(path, None, Some(key)),
                (Some(_), None) => {}
            }
        }
        for (key, before) in gone {
            match before {
                Some(before) => self.push(&inner(key), Some(before), None),
                None => self.push(path, Some(key), None),
            }
        }
    }

    fn compare_lists(&mut self, path: &str, old: &[&str], new: &[&str], depth: usize) {
        let (start, old, new) = without_common_ends(old, new);
        let is_shifted = old.len() > 1 && new.len() == old.len() && old[1..] == new[..new.len() - 1];
        if old.len() == new.len() && !is_shifted {
            for (index, (before, after)) in old.iter().zip(new).enumerate() {
                self.compare(&format!("{path}[{}]", start + index), before, after, depth);
            }
            return;
        }
        let [in_old, in_new] = [old, new].map(|items| items.iter().collect::<BTreeSet<_>>());
        for item in new.iter().filter(|item| !in_old.contains(item)) {
            self.push(path, None, Some(item));
        }
        for item in old.iter().filter(|item| !in_new.contains(item)) {
            self.push(path, Some(item), None);
        }
    }
}

fn key_and_value(item: &str) -> (&str, Option<&str>) {
    entry(item).map_or((item, None), |(key, value)| (key, Some(value)))
}

fn has_equal_keys(items: &[&str]) -> bool {
    let mut keys = BTreeSet::new();
    items.iter().any(|item| !keys.insert(key_and_value(item).0))
}

/// The length of the common beginning, and the parts between that and the common end.
fn without_common_ends<'i, 't>(old: &'i [&'t str], new: &'i [&'t str]) -> (usize, &'i [&'t str], &'i [&'t str]) {
    let start = old.iter().zip(new).take_while(|(old, new)| old == new).count();
    let end = old[start..].iter().rev().zip(new[start..].iter().rev()).take_while(|(old, new)| old == new).count();
    (start, &old[start..old.len() - end], &new[start..new.len() - end])
}

/// Whether a tuple reads better whole, as `Time(5)` and `ProcessId(2)` do.
fn is_plain(tuple: &str) -> bool {
    tuple.matches(['(', '[', '{']).count() == 1
}

fn is_bytes(items: &[&str]) -> bool {
    items.len() >= 16 && items.iter().all(|item| item.parse::<u8>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(before: &str, after: &str) -> Vec<String> {
        changes(before, after).iter().map(|change| change.words(str::to_owned)).collect()
    }

    #[test]
    fn entries_are_named_by_their_keys() {
        let before = "A { map: {1: B { n: 1 }, 2: B { n: 2 }}, set: {7}, role: Idle, due: Some(Time(3)) }";
        let after = "A { map: {2: B { n: 5 }, 3: B { n: 3 }}, set: {8}, role: Busy(1), due: Some(Time(4)) }";
        let expected = [
            "map[2].n: 2 -> 5",
            "map[3]: none -> B { n: 3 }",
            "map[1]: B { n: 1 } -> none",
            "set gains 8",
            "set loses 7",
            "role: Idle -> Busy(1)",
            "due: Time(3) -> Time(4)",
        ];
        assert_eq!(lines(before, after), expected);
        assert_eq!(changes(before, after)[0].field(), "map.n");
    }

    #[test]
    fn a_queue_that_moves_on_has_two_changes() {
        assert_eq!(lines("A { q: [1, 2, 3] }", "A { q: [2, 3, 4] }"), ["q gains 4", "q loses 1"]);
        assert_eq!(lines("A { q: [1, 2, 3] }", "A { q: [1, 9, 3] }"), ["q[1]: 2 -> 9"]);
        assert_eq!(lines("A { q: [5] }", "A { q: [5, 5] }"), ["q gains 5"]);
    }

    #[test]
    fn entries_whose_keys_look_the_same_are_not_mixed_up() {
        let after = "A { map: {1 bytes: 7, 2 bytes: 4, 2 bytes: 2, 3 bytes: 8} }";
        let expected = ["map gains 1 bytes: 7", "map gains 3 bytes: 8"];
        assert_eq!(lines("A { map: {2 bytes: 4, 2 bytes: 2} }", after), expected);
    }

    #[test]
    fn no_text_makes_it_panic() {
        let pieces = ["(", ")", "[", "]", "{", "}", "\"", "'", "\\", ", ", ": ", "é", "A", "1", "Some", "{\n", ",\n"];
        let mut bits = 1_u64;
        let mut text = || {
            bits = bits.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let inside: String = (2..12).map(|nth| pieces[(bits >> (5 * nth)) as usize % pieces.len()]).collect();
            format!("A {{ {inside} }}")
        };
        for _ in 0..20_000 {
            let before = text();
            assert_eq!(changes(&before, &before), []);
            assert!(changes(&before, &text()).len() <= CHANGES_MAX);
            assert_eq!(crate::changes::between(&before, &before), [""; 0]);
            assert!(crate::debug_text::indented(&before, 4).starts_with('A'));
        }
    }
}
