//! Reads the value that directly follows a name, in the syntax of any common language or configuration file.

use super::names::Strength;
use super::scan::{ALPHANUMERIC, NAME, REACH, TOKEN, WORD, head, is_quote, line_start, padded};
use super::shape::{self, is_phrase, is_unlike_code};
use std::ops::Range;

pattern! {
    /// The syntax that binds a value to a name beyond doubt.
    BINDING = r#"^ (?:
        ["'`]? [\]*]{0,2} (?: \[ \d* \] )? [\ \t]* (?: (?: :\ [&\w\ '\[\]<>|?.]{1,24}? \ | string\ ) = | => | [:?]?=
          | : (?: \*\*\ )? | <- | \xEF\xBC\x9A )
      | ["']? ,? \s* (?i: "? value "? \ * [:=] )                # a pair of name and value
      | </ \w+ > \s* < (?i: value | string | td | dd ) >
      | "? > (?: <!\[CDATA\[ )?
      | (?i: (?: \ with \ \w+ )? \ by \  )                      # SQL
    ) [\ \t]*"#
}
pattern! {
    /// The syntax that may bind a value to a name: a call, a list, a comparison or a space.
    JUXTAPOSITION = r#"^ (?: ["']? \]? \ * (?: [(,|] | [=!]==? | -> ) | \ (?: is | was | to ) :? \  | [\ \t] ) [\ \t]*"#
}
pattern! {
    /// The text between the binding and the secret: a prefix of a string literal, or an HTTP authentication scheme.
    OPENING = r#"^ (?: (?: [bruNL@] | r\#+ )? (?: """ | ''' | ["'`] ) )? (?i: (?: bearer | basic | token ) \ + )?"#
}
pattern! {
    /// The end of a value without quotes: the next parameter, a closing tag, or punctuation outside ASCII.
    DELIMITER = r"[&;,] (?: [A-Za-z] [a-z_]{2,} (?: [A-Z-] [A-Za-z] [a-z]* )* | [A-Z_]{3,} ) = | </ [\w:.-]+ > | \]\]>
        | \xE2[\x80\x94] | \xE3\x80 | \xEF\xBC"
}

/// For [`compile`](super::compile).
pub static PATTERNS: [&super::Pattern; 4] = [&BINDING, &JUXTAPOSITION, &OPENING, &DELIMITER];

/// A value in a text.
pub struct Value {
    /// Without quotes and trailing punctuation, and cut off at [`REACH`].
    pub range: Range<usize>,
    pub quote: Option<u8>,
}

impl Value {
    /// Reads the literal or word at `at`.
    pub fn read(text: &[u8], at: usize) -> Value {
        let opening = OPENING.find(head(&text[at..], 20)).map_or(&[][..], |it| it.as_bytes());
        let start = at + opening.len();
        let quote = opening.iter().copied().find(|byte| is_quote(*byte));
        match quote {
            Some(mark) => Value { range: start..closing(head(text, start + REACH), start, mark), quote },
            None => Value::bare(text, start),
        }
    }

    /// Reads the word at `start`.
    pub fn bare(text: &[u8], start: usize) -> Value {
        let word = &text[start..word_end(head(text, start + REACH), start)];
        let punctuation = word.iter().rev().take_while(|byte| b",;.:)]}>\\".contains(byte)).count();
        Value { range: start..start + word.len() - punctuation, quote: None }
    }

    /// All of the value, once it is known to be a secret.
    pub fn whole(&self, text: &[u8]) -> Range<usize> {
        let Range { start, end } = self.range;
        let is_token = padded(text, TOKEN.end(&text[..end], start)) >= end;
        start..match self.quote {
            Some(mark) => closing(text, start, mark),
            None if self.range.len() >= REACH - 1 && is_token => padded(text, TOKEN.end(text, end)),
            None if self.range.len() >= REACH - 1 => WORD.end(text, end),
            None if is_token => end,
            // A password that has punctuation inside may also end in it.
            None => word_end(head(text, start + REACH), start),
        }
    }
}

fn word_end(text: &[u8], start: usize) -> usize {
    let end = WORD.end(text, start);
    DELIMITER.find(&text[start..end]).map_or(end, |it| start + it.start())
}

/// The end of a string literal. Escapes are resolved by now, so a quote before a letter is taken for an escaped one.
fn closing(text: &[u8], start: usize, quote: u8) -> usize {
    let mut ends = memchr::memchr3_iter(quote, b'\n', b'\r', &text[start..]).map(|at| start + at);
    ends.find(|at| text[*at] != quote || !text.get(at + 1).is_some_and(u8::is_ascii_alphanumeric)).unwrap_or(text.len())
}

/// The secret that is assigned to a name.
pub fn value(text: &[u8], name: &Range<usize>, strength: Strength) -> Option<Range<usize>> {
    let rest = head(&text[name.end..], REACH);
    let bound = BINDING
        .find(rest)
        .filter(|it| !matches!(&rest[it.end() - 1..], [b':', b':', ..] | [b'=', b'=', b' ' | b'=', ..]));
    let link = bound.or_else(|| JUXTAPOSITION.find(rest))?.as_bytes();
    let value = Value::read(text, name.end + link.len());
    let word = &text[value.range.clone()];
    // Only the syntax of the shell or a quote shows that so short a word is a literal.
    let is_shell = link == b"=" && !text[name.clone()].iter().any(u8::is_ascii_lowercase);
    if strength == Strength::Strong
        && bound.is_some()
        && (is_shell || value.quote.is_some())
        && shape::is_short_password(word)
    {
        return Some(value.whole(text));
    }
    if word.len() < if strength == Strength::Weak { 16 } else { 6 } || word[0] == b' ' {
        return None;
    }
    let is_option = text[name.start] == b'-' && link == b" ";
    // "Identified by" is also English.
    let is_prose = link.ends_with(b"by ") && value.quote != Some(b'\'');
    let is_certain = (bound.is_some() && !is_prose) || is_option;
    // A quote or an authentication scheme comes first, or this is the syntax of the shell.
    let is_literal = value.range.start > name.end + link.len() || link == b"=" || is_option;
    let is_secret = shape::is_key(word)
        || match strength {
            Strength::Account | Strength::Weak => {
                is_certain && !word.contains(&b' ') && shape::is_generated_password(word)
            }
            // An argument without quotes is an expression.
            _ if !is_literal && link == b"(" => false,
            _ if !word.contains(&b' ') && shape::is_generated_password(word) => true,
            Strength::Likely if is_certain && is_literal && shape::is_chosen_token(word) => true,
            Strength::Likely => {
                is_certain
                    && (is_unlike_code(word)
                        || is_phrase(word)
                        || word.splitn(2, |it| *it == b':').nth(1).is_some_and(is_unlike_code))
            }
            Strength::Strong if !shape::is_literal_secret(word) => false,
            Strength::Strong if is_certain => value.quote.is_some() || is_bare_literal(text, name, link, &value.range),
            Strength::Strong => is_unlike_code(word) || (is_last_or_quoted(text, &value) && is_password_like(word)),
        };
    is_secret.then(|| value.whole(text))
}

fn is_password_like(word: &[u8]) -> bool {
    is_phrase(word)
        || (!word.contains(&b' ')
            && (shape::is_chosen_password(word)
                || (word.len() >= 8 && ALPHANUMERIC.covers(word) && shape::is_random(word))))
}

fn is_last_or_quoted(text: &[u8], value: &Value) -> bool {
    matches!(value.quote, Some(b'"' | b'\'')) || matches!(text.get(value.range.end), None | Some(b'\n' | b'\r' | b' '))
}

/// Whether a word without quotes is a literal, as in YAML or the shell, rather than a variable or a type.
fn is_bare_literal(text: &[u8], name: &Range<usize>, link: &[u8], value: &Range<usize>) -> bool {
    let word = &text[value.clone()];
    let after = &text[value.end..];
    let before = &text[line_start(text, name.start)..name.start];
    let is_variable = !text[name.clone()].iter().any(u8::is_ascii_lowercase);
    let is_parameter = matches!(before.last(), None | Some(b'?' | b'&' | b';')) || text[name.start] == b'-';
    let is_code = matches!(after.first(), Some(b',' | b')' | b';' | b':' | b'>' | b'\'' | b'"'));
    if shape::is_expression(word) {
        let is_plain = link == b"=" && is_variable && !is_code && NAME.covers(word);
        return is_plain
            || (shape::has_symbol(&word[1..word.len() - 1])
                && shape::has_both_cases(word)
                && shape::irregularity(word) >= 40);
    }
    let is_last = matches!(after.first(), None | Some(b'\n' | b'\r'));
    let is_identifier = !word[0].is_ascii_digit() && word.iter().all(|it| it.is_ascii_alphanumeric() || *it == b'_');
    match link {
        b">" => after.starts_with(b"</"),
        [.., b'>'] if after.starts_with(b"</") => true,
        b"=" if is_parameter || (is_variable && !is_code) => true,
        b": " if is_last && word.len() >= 8 && word.iter().all(u8::is_ascii_lowercase) => true,
        _ if is_identifier => is_unlike_code(word) || (is_password_like(word) && (!is_code || link == b"=")),
        // Anything else that is followed by more words is the start of a description.
        _ => is_password_like(word) || (word.is_ascii() && (link == b"=" || shape::has_symbol(word) || is_last)),
    }
}
