//! Finds random values near a name: in the same line, in the lines that continue it, or in its column of a table.

use super::assigned::Value;
use super::names::Strength;
use super::scan::{ALPHANUMERIC, PASSWORD, REACH, TOKEN, WORD, head, is_quote, line_end, line_start, padded};
use super::shape::{self, is_unlike_code};
use std::ops::Range;

/// How many lines below a name its value may be.
const LINES: usize = 4;

pattern! {
    /// The text before a random value that is not a secret.
    PUBLIC_LABEL = r"(?: (?i: (?: \b | _ ) (?: u?u?id | kid | guid | rev | ref | tag | iv | pod | job | run | mac
            | state ) | \ (?: in | at | from | of | by ) \x20
        | sha-?\d* | md5 | hash | sum | digest | commit | etag | integrity | nonce | print | serial | version | request
        | trace | span | tenant | accessor
        | user | name | image | container | base64, | pub (?: lic )? .? key | ssh-\w+ | nistp\d+ | \b h1
        | (?: page | next ) .? token | (?: cache | idempotency ) .? key | cursor ) | [a-z] I[dD] ) \W{0,24} $ | \w @ $"
}
pattern! {
    /// Identifiers of objects, digests, paths and host names.
    PUBLIC_VALUE = r"^ (?: (?: req | msg | call | toolu | resp | chatcmpl | file | org | proj | user | cus
            | sha\d+ ) [_-] | // | h1: | AAAA[BCE] | MI[IG] )
        | (?: ^ | / ) [a-z_.-]{4,} / | \. [a-z]{2,4} $ | ^ \d{4}-\d\d-\d\d
        | ^ (?: [a-z0-9]+ - )+ [a-f0-9]{8,10} - [a-z0-9]{5} $"
}
pattern! {
    /// The start of a line whose value belongs to a name above it.
    CONTINUATION = r#"^ [\W\d]* (?i: (?: string_? )? value | default | data | string | result | text | content
            | plaintext | current | new ) "? \ * [:=>]"#
}
pattern! {
    /// A line with a single word, perhaps after a line number or as an item of a list.
    SINGLE_WORD = r"^ \s* (?: \d+ \W+ )? (?: [-+>=*\#]+ \s+ )? \S* [\s+\\]* $"
}
pattern! {
    /// The start of a word that is not part of its value: `name=`, `user:` or `<tag>`.
    LABEL = r"^ [:>]? (?: [(\[{<-]* (?: [A-Za-z] [a-z_.-]{2,} \d* | [A-Z_]{4,} ) [=:>] )*"
}
pattern!(HEADING = r#"^ [\w\s,;|"()\x80-\xFF-]+ $"#);

/// For [`compile`](super::compile).
pub static PATTERNS: [&super::Pattern; 6] =
    [&PUBLIC_LABEL, &PUBLIC_VALUE, &CONTINUATION, &SINGLE_WORD, &LABEL, &HEADING];

/// Remembers how far the text has been searched, so that a line with many names is read only once per strength.
pub struct Nearby<'t> {
    text: &'t [u8],
    searched: [usize; 4],
    /// The end of the last line whose following lines were searched.
    continued: [usize; 4],
    /// The heading of the last table, and the end of its rows.
    table: Range<usize>,
}

impl<'t> Nearby<'t> {
    pub fn new(text: &'t [u8]) -> Self {
        Nearby { text, searched: [0; 4], continued: [0; 4], table: 0..0 }
    }

    /// Searches around a name. Names must come in order.
    pub fn search(&mut self, name: &Range<usize>, strength: Strength, found: &mut Vec<Range<usize>>) {
        let text = self.text;
        let line = line_start(text, name.start)..line_end(text, name.end);
        if strength == Strength::Account {
            return self.words(name.end..line.end, name, strength, found);
        }
        self.words(line.clone(), name, strength, found);
        if text.get(line.end) != Some(&b'\n') {
            return;
        }
        self.column(&line, name, strength, found);
        if std::mem::replace(&mut self.continued[strength as usize], line.end) == line.end {
            return;
        }
        let last = text[line.clone()].trim_ascii_end().last();
        let is_open = matches!(last, Some(b':' | b'=' | b'{' | b'(' | b'[' | b'>'));
        // After a complete statement or argument, the next line is about something else.
        let is_complete = matches!(last, Some(b',' | b';' | b'}')) && line.end - name.end > 3;
        let mut is_adjacent = !is_complete && (strength > Strength::Weak || last != Some(&b','));
        let mut end = line.end;
        let mut left = LINES;
        while left > 0 && text.get(end) == Some(&b'\n') {
            let next = end + 1..line_end(text, end + 1);
            let content = &text[next.clone()];
            let count = found.len();
            is_adjacent = is_adjacent && SINGLE_WORD.is_match(content) && !content.starts_with(b"-----");
            let is_member = is_open && left == LINES && strength > Strength::Weak;
            if is_adjacent || is_member || text[..end].ends_with(b" \\") || CONTINUATION.is_match(content) {
                self.words(next.clone(), name, strength, found);
            }
            // A list or a wrapped value goes on for as long as it has secrets.
            left -= usize::from(found.len() == count);
            end = next.end;
        }
    }

    /// Judges the words that start in a range.
    fn words(&mut self, within: Range<usize>, name: &Range<usize>, strength: Strength, found: &mut Vec<Range<usize>>) {
        let text = self.text;
        let searched = &mut self.searched[strength as usize];
        let mut at = within.start.max(*searched);
        while let Some(word) = WORD.runs(text, at..text.len().min(within.end + 7), 8).next() {
            at = WORD.end(text, word.end);
            if word.start >= name.end || at <= name.start {
                found.extend(password(text, word.start..at, name, strength));
            }
            let tokens = TOKEN.runs(text, word.start..at, 16).take_while(|token| token.start < within.end);
            found.extend(tokens.filter_map(|token| key(text, token, name, strength)));
        }
        *searched = at.max(WORD.start(text, within.end, 8));
    }

    /// If the name is in the heading of a table, judges the cells below it.
    fn column(&mut self, line: &Range<usize>, name: &Range<usize>, strength: Strength, found: &mut Vec<Range<usize>>) {
        let text = self.text;
        let heading = &self.text[line.clone()];
        let is_row = self.table.start < line.start && line.start < self.table.end;
        if is_row || heading.ends_with(b",") || heading.ends_with(b";") || !HEADING.is_match(heading) {
            return;
        }
        let separators = ["|", "\u{2502}", "\t", ",", ";", "  "].map(str::as_bytes);
        let Some(separator) =
            separators.into_iter().find(|it| heading.trim_ascii().windows(it.len()).any(|part| part == *it))
        else {
            return;
        };
        let Some(column) = cells(text, line.clone(), separator)
            .position(|cell| cell.contains(&name.start) && cell.len() <= name.len() + 16)
        else {
            return;
        };
        self.table = line.clone();
        for row in text[line.end + 1..].split(|byte| *byte == b'\n') {
            let range = self.table.end + 1..self.table.end + 1 + row.len();
            self.table.end = range.end;
            if !row.is_empty() && !row.iter().any(u8::is_ascii_alphanumeric) {
                continue;
            }
            let Some(cell) =
                cells(text, range, separator).nth(column).filter(|cell| cell.len() < row.trim_ascii().len())
            else {
                break;
            };
            let word = &text[cell.clone()];
            let is_password = || {
                WORD.covers(word)
                    && (shape::is_generated_password(word) || is_unlike_code(word) || shape::is_phrase(word))
            };
            if (shape::is_key(word) && !PUBLIC_VALUE.is_match(word)) || (strength > Strength::Weak && is_password()) {
                found.push(cell);
            }
        }
    }
}

/// The cells of a row, without padding and quotes.
fn cells(text: &[u8], row: Range<usize>, separator: &[u8]) -> impl Iterator<Item = Range<usize>> {
    let mut start = row.start;
    let ends = memchr::memmem::find_iter(&text[row.clone()], separator).map(move |at| row.start + at).chain([row.end]);
    ends.filter_map(move |end| {
        let from = std::mem::replace(&mut start, end + separator.len());
        let cell = WORD.runs(text, from..end, 1).reduce(|first, last| first.start..last.end);
        cell.or((separator != b"  ").then_some(end..end))
    })
}

fn is_public(text: &[u8], value: &Range<usize>) -> bool {
    let before = &text[line_start(text, value.start)..value.start];
    // In `("user", "…")` and `user:…`, the first word is not a label.
    let is_second =
        before.ends_with(b"user:") || (before.len() >= 3 && before[before.len() - 3..before.len() - 1].contains(&b','));
    // Nor is the last word of "Token for the user: …".
    let is_sentence = before.ends_with(b": ")
        && before.windows(5).any(|it| it == b" for ")
        && shape::has_both_cases(&text[value.clone()]);
    (!is_second && !is_sentence && PUBLIC_LABEL.is_match(before))
        || PUBLIC_VALUE.is_match(head(&text[value.clone()], REACH))
}

fn key(text: &[u8], mut token: Range<usize>, name: &Range<usize>, strength: Strength) -> Option<Range<usize>> {
    token.end -= usize::from(text[token.end - 1] == b'.');
    let word = &text[token.clone()];
    if token.contains(&name.start) || !shape::is_key(word) || is_public(text, &token) {
        return None;
    }
    let is_likely = if shape::has_both_cases(word) {
        shape::irregularity(word) >= 55 || (strength > Strength::Weak && !is_in_code(text, &token))
    } else {
        // Hex is more often a commit or an identifier, as at the start of a line of a log.
        let distance = token.start.checked_sub(name.end);
        let after = head(&text[token.end..], 5);
        let is_subject =
            after.contains(&b'|') || after.windows(4).any(|it| it == b" is " || it == b" as " || it == b" == ");
        let is_predicate = text[..token.start].ends_with(b" is ");
        let is_close = distance.map_or(is_subject, |it| strength > Strength::Weak || it <= 24 || is_predicate);
        strength > Strength::Account
            && is_close
            && (shape::is_hex(word) || ALPHANUMERIC.runs(word, 0..word.len(), 16).next().is_some())
    };
    is_likely.then(|| token.start..padded(text, token.end))
}

fn is_in_code(text: &[u8], word: &Range<usize>) -> bool {
    text[..word.start].ends_with(b"::") || matches!(text.get(word.end), Some(b'(' | b':' | b'['))
}

fn password(text: &[u8], word: Range<usize>, name: &Range<usize>, strength: Strength) -> Option<Range<usize>> {
    let is_quoted = text.get(word.end).is_some_and(|it| is_quote(*it) && text[..word.start].last() == Some(it));
    let is_argument = is_quoted && text.get(name.end) == Some(&b'(');
    let content = &text[word.clone()];
    let is_distant = strength <= Strength::Weak && !is_argument;
    if (is_distant && !shape::has_both_cases(content)) || word.len() > 100 || content.contains(&b'\\') {
        return None;
    }
    let value = Value::bare(text, word.start + LABEL.find(content).map_or(0, |label| label.end()));
    let content = &text[value.range.clone()];
    // Without quotes or an assignment, a word with brackets or arrows is code.
    let is_code = content.iter().any(|byte| b"([{>".contains(byte)) || text.get(value.range.end) == Some(&b'(');
    if is_code
        && !is_quoted
        && (shape::irregularity(content) < 70 || !content.iter().any(|byte| b"@#$%^".contains(byte)))
    {
        return None;
    }
    if is_distant && (content.len() < 12 || !PASSWORD.covers(content) || shape::irregularity(content) < 58) {
        return None;
    }
    let is_password = (content.len() >= 10 && shape::is_generated_password(content))
        || is_unlike_code(content)
        || (strength == Strength::Strong && word.start > name.start && shape::is_phrase(content));
    (is_password && !is_public(text, &value.range))
        .then(|| if is_quoted { value.range.start..word.end } else { value.whole(text) })
}
