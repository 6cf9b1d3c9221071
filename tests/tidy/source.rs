//! Separates code from comments, strings and tests.

use proc_macro2::{TokenStream, TokenTree};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// A parsed source file. Each text has the line breaks of the original.
pub struct Source {
    /// The code, with comments and the contents of strings blanked out.
    pub code: Vec<String>,
    /// The comments alone.
    pub comments: Vec<String>,
    /// Which lines belong to an item under `#[cfg(test)]` or `#[test]`.
    pub test: Vec<bool>,
}

impl Source {
    /// Parses a file's text. Many rules read every file, so the result is kept.
    pub fn read(text: &str) -> &'static Source {
        static PARSED: Mutex<BTreeMap<String, &Source>> = Mutex::new(BTreeMap::new());
        let mut parsed = PARSED.lock().unwrap_or_else(PoisonError::into_inner);
        parsed.entry(text.to_owned()).or_insert_with(|| Box::leak(Box::new(Source::parse(text))))
    }

    fn parse(text: &str) -> Source {
        let tokens = text.parse().unwrap_or_else(|error| panic!("{error}:\n{text}"));
        let mut kinds = vec![Kind::Comment; text.len()];
        classify(tokens, text, &mut kinds);
        let code = keep(Kind::Code, text, &kinds);
        let comments = keep(Kind::Comment, text, &kinds);
        let lines = |text: &str| text.split('\n').map(str::to_owned).collect::<Vec<_>>();
        let test = test_lines(&code);
        Source { code: lines(&code), comments: lines(&comments), test }
    }
}

/// Whether `word` is at `at` and not part of a longer identifier.
pub fn word_at(code: &[char], at: usize, word: &str) -> bool {
    let starts_inside = word.starts_with(is_word) && at > 0 && is_word(code[at - 1]);
    let len = word.chars().count();
    let fits = code.len() >= at + len && code[at..at + len].iter().copied().eq(word.chars());
    let ends_inside = word.ends_with(is_word) && code.get(at + len).is_some_and(|&next| is_word(next));
    fits && !starts_inside && !ends_inside
}

fn is_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// The end of the item that starts at `at`: its closing brace or semicolon.
fn item_end(code: &[char], at: usize) -> Option<usize> {
    let (mut round, mut braces) = (0_i32, 0_i32);
    for (offset, character) in code[at..].iter().enumerate() {
        match character {
            '(' | '[' => round += 1,
            ')' | ']' => round -= 1,
            ';' if round == 0 && braces == 0 => return Some(at + offset),
            '{' => braces += 1,
            '}' => braces -= 1,
            _ => continue,
        }
        if *character == '}' && braces == 0 && round == 0 {
            return Some(at + offset);
        }
    }
    None
}

fn test_lines(code: &str) -> Vec<bool> {
    let characters: Vec<char> = code.chars().collect();
    let mut test = vec![false; code.split('\n').count()];
    for attribute in ["#[cfg(test)]", "#[test]"] {
        for (start, _) in code.match_indices(attribute) {
            let start = code[..start].chars().count();
            let after = start + attribute.chars().count();
            let end = item_end(&characters, after).unwrap_or(characters.len() - 1);
            let line = |at: usize| characters[..at].iter().filter(|c| **c == '\n').count();
            test[line(start)..=line(end)].fill(true);
        }
    }
    test
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Code,
    Comment,
    /// Between the quotes of a literal.
    Quoted,
}

/// Sets the kind of each byte that belongs to a token.
fn classify(tokens: TokenStream, text: &str, kinds: &mut [Kind]) {
    for token in tokens {
        let range = token.span().byte_range();
        let written = &text[range.clone()];
        // The lexer turns a doc comment into the tokens of an attribute.
        if written.starts_with("//") || written.starts_with("/*") {
            continue;
        }
        kinds[range.start] = Kind::Code;
        kinds[range.end - 1] = Kind::Code;
        match token {
            TokenTree::Group(group) => classify(group.stream(), text, kinds),
            TokenTree::Literal(_) if written.contains(['"', '\'']) => {
                kinds[range.start + 1..range.end - 1].fill(Kind::Quoted);
            }
            _ => kinds[range].fill(Kind::Code),
        }
    }
}

/// The text, with spaces in place of all other kinds.
fn keep(wanted: Kind, text: &str, kinds: &[Kind]) -> String {
    text.char_indices().map(|(at, c)| if c == '\n' || kinds[at] == wanted { c } else { ' ' }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_strings_are_no_code() {
        let text = "let a = \"fn x() { // no\"; // say { \"why\" }\nlet b = r#\"}\"#; /* a /* b */ c */ let c = '{';";
        let source = Source::read(text);
        assert_eq!(source.code[0].trim_end(), "let a = \"              \";");
        assert!(source.code[1].contains("let c") && !source.code[1].contains('}') && !source.code[1].contains('{'));
        assert_eq!(source.comments[0].trim(), "// say { \"why\" }");
        assert_eq!(source.comments[1].trim(), "/* a /* b */ c */");
    }

    #[test]
    fn a_lifetime_opens_no_character() {
        let source = Source::read("fn f<'a>(x: &'a str) -> &'a str { x }\nfn g() {}\n");
        assert_eq!(source.code[0], "fn f<'a>(x: &'a str) -> &'a str { x }");
    }

    #[test]
    fn test_code_is_told_from_the_rest() {
        let text =
            "fn a() {}\n#[cfg(test)]\nmod tests {\n    fn b() {}\n}\nfn c() {}\n#[cfg(test)]\nmod more;\nfn d() {}\n";
        let test = &Source::read(text).test;
        assert_eq!(*test, [false, true, true, true, true, false, true, true, false, false]);
    }
}
