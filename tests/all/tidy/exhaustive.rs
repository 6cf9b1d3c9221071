//! Demands `#[non_exhaustive]` on new public enums and structs, so that a later release can add variants and fields.
//!
//! `exhaustive.txt` lists the types that were released without it. They must stay as they are.

use super::source::Source;
use super::tree::{self, TextFile};
use super::{demand, manifests};
use std::collections::BTreeMap;

const RELEASED: &str = include_str!("exhaustive.txt");

/// A public type that other crates can construct or match exhaustively.
struct Exhaustive {
    name: String,
    line: usize,
}

/// A word, a punctuation mark, or an opening bracket with all that it encloses.
struct Token {
    text: String,
    line: usize,
    inside: Vec<Token>,
}

/// The code of a file, without comments and the contents of strings.
fn tokens(file: &TextFile) -> Vec<Token> {
    let source = Source::read(&file.text);
    let mut flat = Vec::new();
    for (index, line) in source.code.iter().enumerate() {
        let mut rest = line.trim();
        while let Some(first) = rest.chars().next() {
            let word = rest.find(|c: char| !c.is_alphanumeric() && !"_$".contains(c)).unwrap_or(rest.len());
            let (text, after) = rest.split_at(if rest.starts_with("->") { 2 } else { word.max(first.len_utf8()) });
            flat.push(Token { text: text.to_owned(), line: index + 1, inside: Vec::new() });
            rest = after.trim_start();
        }
    }
    nest(&mut flat.into_iter())
}

fn nest(flat: &mut impl Iterator<Item = Token>) -> Vec<Token> {
    let mut nested = Vec::new();
    while let Some(mut token) = flat.next() {
        match token.text.as_str() {
            "(" | "[" | "{" => token.inside = nest(flat),
            ")" | "]" | "}" => break,
            _ => {}
        }
        nested.push(token);
    }
    nested
}

fn starts_with(tokens: &[Token], texts: &[&str]) -> bool {
    tokens.iter().take(texts.len()).map(|token| token.text.as_str()).eq(texts.iter().copied())
}

/// The contents of the attributes at the start of `tokens`, and what follows them.
fn split_attributes(mut tokens: &[Token]) -> (Vec<&[Token]>, &[Token]) {
    let mut attributes = Vec::new();
    loop {
        if starts_with(tokens, &["#", "["]) {
            attributes.push(&tokens[1].inside[..]);
            tokens = &tokens[2..];
        } else if starts_with(tokens, &["$", "(", "*"])
            && starts_with(&tokens[1].inside, &["#", "["])
            && tokens[1].inside.len() == 2
        {
            // A macro passes on the attributes of its caller.
            tokens = &tokens[3..];
        } else {
            return (attributes, tokens);
        }
    }
}

fn has_non_exhaustive(attributes: &[&[Token]]) -> bool {
    attributes.iter().any(|attribute| starts_with(attribute, &["non_exhaustive"]))
}

/// The tokens that are not between `<` and `>`, with their positions.
fn outside_generics(tokens: &[Token]) -> impl Iterator<Item = (usize, &Token)> {
    let mut depth = 0;
    tokens.iter().enumerate().filter(move |(_, token)| {
        match token.text.as_str() {
            "<" => depth += 1,
            ">" => depth -= 1,
            _ => {}
        }
        depth == 0
    })
}

/// The fields of a struct, from the tokens that follow its name.
fn fields(after_name: &[Token]) -> &[Token] {
    let mut is_in_bounds = false;
    for (_, token) in outside_generics(after_name) {
        match token.text.as_str() {
            "where" => is_in_bounds = true,
            "(" if is_in_bounds => {}
            "(" | "{" | ";" => return &token.inside,
            _ => {}
        }
    }
    &[]
}

fn has_private_field(fields: &[Token]) -> bool {
    if starts_with(fields, &["$", "("]) {
        return has_private_field(&fields[1].inside);
    }
    // `config!` has fields of the form `name: Type = source(..)`, and makes them public.
    if outside_generics(fields).any(|(_, token)| token.text == "=") {
        return false;
    }
    let mut later = outside_generics(fields).filter(|(_, token)| token.text == ",");
    is_private(fields) || later.any(|(comma, _)| is_private(&fields[comma + 1..]))
}

fn is_private(field: &[Token]) -> bool {
    let (_, field) = split_attributes(field);
    if starts_with(field, &["pub", "("]) {
        // The parentheses hold a restriction or a tuple type.
        return matches!(&field[1].inside[..], [only] if ["crate", "super", "self"].contains(&only.text.as_str()))
            || starts_with(&field[1].inside, &["in"]);
    }
    !field.is_empty() && !starts_with(field, &["pub"])
}

/// Finds exhaustive types in the files of one crate.
#[derive(Default)]
struct Finder {
    /// The macros that write `pub struct $name` themselves, so that their calls show only the name.
    macros: Vec<String>,
}

impl Finder {
    fn find(&mut self, mut tokens: &[Token]) -> Vec<Exhaustive> {
        let mut found = Vec::new();
        while let (attributes, item @ [first, rest @ ..]) = split_attributes(tokens) {
            tokens = rest;
            if attributes.iter().any(|it| starts_with(it, &["cfg", "("]) && starts_with(&it[1].inside, &["test"])) {
                let end = item.iter().position(|token| token.text == "{" || token.text == ";");
                tokens = end.map_or(&[], |end| &item[end + 1..]);
                continue;
            }
            match rest {
                [kind, name, after @ ..] if first.text == "pub" && !has_non_exhaustive(&attributes) => {
                    if kind.text == "enum" || (kind.text == "struct" && !has_private_field(fields(after))) {
                        found.push(Exhaustive { name: name.text.clone(), line: name.line });
                    }
                }
                [_, name, rules, after @ ..] if first.text == "macro_rules" => {
                    for declared in self.find(&rules.inside) {
                        if declared.name.starts_with('$') {
                            self.macros.push(name.text.clone());
                        } else {
                            found.push(declared);
                        }
                    }
                    tokens = after;
                }
                [bang, call, ..] if bang.text == "!" && self.macros.contains(&first.text) => {
                    found.extend(named_in_call(&call.inside));
                }
                _ => found.extend(self.find(&first.inside)),
            }
        }
        found
    }
}

/// A call starts with the name of its type. It may go on to list several, as in `A { .. } B { .. }`.
fn named_in_call(mut call: &[Token]) -> Vec<Exhaustive> {
    let mut found = Vec::new();
    while let (attributes, [name, rest @ ..]) = split_attributes(call) {
        if !has_non_exhaustive(&attributes) {
            found.push(Exhaustive { name: name.text.clone(), line: name.line });
        }
        call = if starts_with(rest, &["{"]) { &rest[1..] } else { &[] };
    }
    found
}

/// Compares the exhaustive types of the crate in `folder` with its lines in `released`.
fn unlisted(folder: &str, files: &[TextFile], released: &str) -> Vec<String> {
    let mut parsed = Vec::new();
    let mut finder = Finder::default();
    for file in files {
        if file.under(&format!("{folder}/src/")) && !file.is_test() {
            let tokens = tokens(file);
            // This pass only collects the macros, which an earlier file may call.
            finder.find(&tokens);
            parsed.push((file, tokens));
        }
    }
    let mut places: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (file, tokens) in &parsed {
        for Exhaustive { name, line } in finder.find(tokens) {
            // The listings of releases leave such a type out, so it may change.
            let mut above = file.text.lines().take(line - 1).skip(line.saturating_sub(4));
            if above.any(|text| text == "/// Internal.") {
                continue;
            }
            places.entry(name).or_default().push(format!("{}:{line}", file.path));
        }
    }
    let lines = released.lines().filter_map(|line| line.strip_prefix(folder)?.strip_prefix(':'));
    let listed: Vec<&str> = lines.flat_map(str::split_whitespace).collect();
    let mut complaints = Vec::new();
    for (name, places) in places {
        // Modules of a crate share names such as `Config`, so each entry excuses one type.
        if places.len() > listed.iter().filter(|listed| **listed == name).count() {
            complaints.push(format!("{}: {name}", places.join(" or ")));
        }
    }
    complaints
}

#[test]
fn new_public_types_can_grow() {
    let sources = tree::sources();
    let mut complaints = Vec::new();
    for member in manifests::members() {
        if member.table["package"].get("publish") != Some(&false.into()) {
            complaints.extend(unlisted(&member.folder, &sources, RELEASED));
        }
    }
    demand(
        "make these types `pub(crate)`, or add `#[non_exhaustive]` if other crates need them \
         (if a released type moved to another crate, move its name in exhaustive.txt):",
        &complaints,
    );
}

fn in_new_crate(code: &str) -> Vec<String> {
    unlisted("a", &[TextFile::made_up("a/src/lib.rs", code)], "")
}

#[test]
fn a_new_exhaustive_type_is_seen() {
    for code in [
        "pub enum New { A }",
        "pub enum New { #[non_exhaustive] A {} }",
        "pub struct New;",
        "pub struct New(pub (u8, u8), pub (crate::A, u8));",
        "mod inner { #[derive(Debug)] pub struct New { #[serde(default)] pub a: Map<fn() -> u8, u8>, } }",
        "pub struct New<F: Fn(u8), G> where G: Fn(u8) { pub f: F, pub g: G }",
        "#[non_exhaustive] pub struct Other; /* #[non_exhaustive] */ pub struct New;",
        "#[cfg(test)] mod tests; pub struct New;",
        "facts! { pub enum New { A } }",
        "config! { pub struct New in \"log_\" { size: u32 = knob(1, 2) } }",
        "macro_rules! m { ($n:ident) => { pub struct $n(pub u8); } } m!(New);",
        "m! { #[non_exhaustive] Other {} New {} } macro_rules! m { () => { pub struct $n { $(pub $f: u8),* } } }",
    ] {
        assert_eq!(in_new_crate(code), ["a/src/lib.rs:1: New"], "{code}");
    }
}

#[test]
fn a_type_that_can_grow_is_accepted() {
    for code in [
        "#[non_exhaustive]\n/// Text.\n#[derive(Debug)]\npub enum New { A }",
        "pub(crate) enum New { A } struct Other;",
        "/// Internal.\n#[doc(hidden)]\npub struct New;",
        "pub struct New { pub a: Vec<u8>, b: u8 }",
        "pub struct New(pub u8, pub(crate) u8);",
        "#[cfg(test)] mod tests { pub struct New; }",
        "const TEMPLATE: &str = \"pub struct New;\";",
        "config! { #[non_exhaustive] pub struct New { size: u32 = knob(1, 2) } }",
        "macro_rules! m { ($n:ident) => { pub struct $n(u8); } } m!(New);",
        "macro_rules! m { () => { #[non_exhaustive] $(#[$doc])* pub enum $n {} } } m!(New);",
    ] {
        assert_eq!(in_new_crate(code), [""; 0], "{code}");
    }
}

#[test]
fn a_released_type_may_move_in_its_crate_but_excuses_no_other() {
    let files = ["a/src/x.rs", "a/src/y.rs"].map(|path| TextFile::made_up(path, "pub struct Old;"));
    assert_eq!(unlisted("a", &files[..1], "a: Old"), [""; 0]);
    assert_eq!(unlisted("a", &files[1..], "a: Old"), [""; 0]);
    assert_eq!(unlisted("a", &files, "a: Old"), ["a/src/x.rs:1 or a/src/y.rs:1: Old"]);
    assert_eq!(unlisted("a", &files[..1], "a/real: Old"), ["a/src/x.rs:1: Old"]);
}
