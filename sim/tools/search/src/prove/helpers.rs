//! Finds the changes of Rust files that can weaken an oracle from outside its own file.
//!
//! It follows names and resolves no paths. So an oracle counts as using every item with a name that it mentions, and
//! every `impl` of such a type.

use std::collections::{BTreeMap, BTreeSet};

/// The word after one of these is the name of an item.
const DEFINING: [&str; 7] = ["fn", "const", "static", "struct", "enum", "trait", "type"];
/// Words that report a fact or check one.
const CHECKING: [&str; 8] = ["emit", "mark", "report", "fact", "assert", "assert_eq", "assert_ne", "debug_assert"];

/// The names that oracles use, directly or through other items.
pub(super) struct Helpers<'s> {
    used: BTreeSet<&'s str>,
}

/// An item of a module, with its attributes.
#[derive(PartialEq)]
struct Item<'s> {
    names: Vec<&'s str>,
    tokens: Vec<&'s str>,
}

impl<'s> Helpers<'s> {
    pub(super) fn of(sources: impl Iterator<Item = &'s str>) -> Helpers<'s> {
        let items: Vec<Item<'s>> = sources.flat_map(items).collect();
        let mut unvisited = BTreeMap::<&str, Vec<&Item<'s>>>::new();
        for item in &items {
            for name in &item.names {
                unvisited.entry(name).or_default().push(item);
            }
        }
        let mut open: Vec<&Item<'s>> = items.iter().filter(|item| item.is_oracle()).collect();
        let mut used = BTreeSet::new();
        while let Some(item) = open.pop() {
            for token in &item.tokens {
                if let Some(named) = unvisited.remove(token) {
                    used.insert(*token);
                    open.extend(named);
                }
            }
        }
        Helpers { used }
    }

    /// Whether a file's change touches a helper, or removes a fact or an assertion.
    pub(super) fn may_weaken(&self, before: &str, after: &str) -> bool {
        let kept = items(after);
        let is_helper = |item: &Item<'_>| item.names.iter().any(|name| self.used.contains(name));
        let checks = |text| tokens(text).iter().filter(|token| CHECKING.contains(token)).count();
        items(before).iter().any(|item| is_helper(item) && !kept.contains(item)) || checks(after) < checks(before)
    }
}

impl Item<'_> {
    fn is_oracle(&self) -> bool {
        self.tokens.windows(2).any(|pair| matches!(pair, ["Oracle" | "DynOracle", "for"]))
    }
}

fn items(text: &str) -> Vec<Item<'_>> {
    let tokens = tokens(text);
    let mut items = Vec::new();
    let mut start = 0;
    let mut depth = 0_usize;
    for (at, token) in tokens.iter().enumerate() {
        match tokens[start..=at] {
            // The items of an inline module count one by one.
            [.., "mod", _, "{"] if depth == 0 => start = at + 1,
            [.., "(" | "[" | "{"] => depth += 1,
            [.., ")" | "]" | "}"] => depth = depth.saturating_sub(1),
            _ => {}
        }
        // The value of a constant may continue after a block.
        let ends_block = *token == "}" && tokens.get(at + 1).is_none_or(|next| can_follow_item(next));
        if depth == 0 && (*token == ";" || ends_block) {
            items.push(Item { names: names(&tokens[start..=at]), tokens: tokens[start..=at].to_vec() });
            start = at + 1;
        }
    }
    items
}

fn can_follow_item(token: &str) -> bool {
    matches!(token, "#" | "}") || is_name(token) && !matches!(token, "else" | "as")
}

/// The names by which other code reaches an item. The call of a macro may define several.
fn names<'s>(item: &[&'s str]) -> Vec<&'s str> {
    let header = item.split(|token| matches!(*token, "{" | "where")).next().unwrap_or_default();
    let keyword = header.iter().position(|token| DEFINING.contains(token) || matches!(*token, "impl" | "use"));
    let keyword = keyword.map(|at| header[at]);
    if keyword == Some("impl") {
        return implemented_type(header).into_iter().collect();
    }
    let mut names = Vec::new();
    for end in 0..item.len() {
        match item[..=end] {
            [.., "'", "static", _] => {}
            [.., "macro_rules", "!", name] => names.push(name),
            [.., "as", name] if keyword == Some("use") => names.push(name),
            [.., word, name] if DEFINING.contains(&word) => names.push(name),
            _ => {}
        }
    }
    names.retain(|name| is_name(name) && !matches!(*name, "_" | "fn" | "mut"));
    // The items inside a function are local. A trait is used through the types that implement it.
    if keyword.is_some_and(|word| word != "use") {
        names.truncate(1);
    }
    names
}

/// The last name of an `impl` header that is outside angle brackets.
fn implemented_type<'s>(header: &[&'s str]) -> Option<&'s str> {
    let mut depth = 0;
    for token in header.iter().rev() {
        match *token {
            ">" => depth += 1,
            "<" => depth -= 1,
            name if depth == 0 && is_name(name) => return Some(name),
            _ => {}
        }
    }
    None
}

fn is_name(token: &str) -> bool {
    token.chars().all(is_letter)
}

fn is_letter(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// The words, literals and punctuation marks, without comments.
fn tokens(text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_length(rest).unwrap_or(rest.len()));
        if !token.starts_with("//") && !token.starts_with("/*") {
            tokens.push(token);
        }
        rest = after.trim_start();
    }
    tokens
}

/// `None` if the first token or comment lasts to the end.
fn token_length(text: &str) -> Option<usize> {
    let through = |from: usize, end: &str| Some(from + text.get(from..)?.find(end)? + end.len());
    if let Some(raw) = text.trim_prefix(['b', 'c']).strip_prefix('r')
        && let Some(inside) = raw.trim_start_matches('#').strip_prefix('"')
    {
        let hashes = &raw[..raw.len() - inside.len() - 1];
        return through(text.len() - inside.len(), &format!("\"{hashes}"));
    }
    let mut letters = text.chars();
    match (letters.next()?, letters.next(), letters.next()) {
        ('/', Some('/'), _) => through(2, "\n"),
        ('/', Some('*'), _) => through(2, "*/"),
        ('-', Some('>'), _) => Some(2),
        ('\'', Some('\\'), _) => through(3, "'"),
        ('\'', _, Some('\'')) => through(1, "'"),
        ('"', ..) => string_length(text),
        (first, ..) if is_letter(first) => text.find(|letter| !is_letter(letter)),
        (first, ..) => Some(first.len_utf8()),
    }
}

fn string_length(text: &str) -> Option<usize> {
    let mut is_escaped = false;
    for (at, byte) in text.bytes().enumerate().skip(1) {
        if byte == b'"' && !is_escaped {
            return Some(at + 1);
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORACLE: &str = "use crate::is_fair as fair; impl Oracle for Once { fn see(&self) { fair(Sums::new()) } }";
    const OTHER: &str = r##"
        // A comment {
        fn noise<'é>(_: &'é str) { ('{', '\'', "\"{", r#""{"#, /* { */ 10) }
        pub const fn is_fair(sums: impl Sized) -> bool { close!(11) }
        macro_rules! close { ($it:expr) => { $it + 12 < SLACK } }
        mod inner {
            const SLACK: u64 = if true { 0 } else { 13 };
            fn unused() { 14 }
        }
        impl<T> Sums<T> where T: Copy { fn new() -> Fact { 15 } }
        facts! { pub enum Fact { Added = "16" } }
        impl Service for Counter { fn new() { ctx.emit(17); } }"##;

    fn may_weaken(old: &str, new: &str) -> bool {
        Helpers::of([ORACLE, OTHER].into_iter()).may_weaken(OTHER, &OTHER.replace(old, new))
    }

    #[test]
    fn only_changes_of_what_an_oracle_uses_count() {
        let counted: Vec<u32> = (10..=17).filter(|number| may_weaken(&number.to_string(), "99")).collect();
        assert_eq!(counted, [11, 12, 13, 15, 16]);
        assert!(!may_weaken("close!(11)", "// Why.\n close!( 11 )"));
    }

    #[test]
    fn a_removed_fact_counts() {
        assert!(may_weaken("ctx.emit(17);", "/* ctx.emit(17); */"));
    }

    #[test]
    fn broken_code_causes_no_panic() {
        for (at, _) in OTHER.char_indices() {
            items(&OTHER[..at]);
            items(&OTHER[at..]);
        }
    }
}
