//! The one parser of `Debug` text, which is all that reports know about a user's state and messages.
//!
//! It reads `{:?}` and `{:#?}`. Text that is not in the derived form stays as it is.

use crate::model::{Run, without_main};
use contract::Time;
use contract::report::TAG;

/// Values that are nested deeper count as plain text.
pub(crate) const DEPTH_MAX: usize = 24;
/// The same limit for readers that visit every value of a state.
pub const PRETTY_DEPTH_MAX: usize = 128;

/// A struct, tuple, list, set or map.
pub struct Compound<'t> {
    /// The name of the type or variant; empty for a collection or a plain tuple.
    pub name: &'t str,
    /// The kind of its brackets.
    pub bracket: Bracket,
    /// The parts between its commas.
    pub items: Vec<&'t str>,
}

/// The brackets around the parts of a value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Bracket {
    /// `(` and `)`
    Round,
    /// `[` and `]`
    Square,
    /// `{` and `}`
    Curly,
}

/// Calls `visit` with each byte outside of quotes and brackets, until it returns `false`. A closing bracket is only visited
/// if nothing has opened it.
fn outermost(text: &str, mut visit: impl FnMut(usize, u8) -> bool) {
    let bytes = text.as_bytes();
    let mut depth = 0_usize;
    let mut at = 0;
    while let Some(&byte) = bytes.get(at) {
        let was_outside = depth == 0;
        match byte {
            b'"' => at = closing_quote(bytes, at),
            b'\'' if bytes.get(at + 2) == Some(&b'\'') => at += 2,
            b'(' | b'[' | b'{' => depth += 1,
            b')' | b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if was_outside && !visit(at, byte) {
            return;
        }
        at += 1;
    }
}

/// `Debug` escapes the line breaks of a string, so a stray quote hides only the rest of its line.
fn closing_quote(bytes: &[u8], opening: usize) -> usize {
    let mut at = opening + 1;
    while let Some(&byte) = bytes.get(at).filter(|byte| !matches!(byte, b'"' | b'\n')) {
        at += if byte == b'\\' { 2 } else { 1 };
    }
    at
}

impl<'t> Compound<'t> {
    /// Splits a value into its items. Lines that follow a complete value of `{:#?}` are ignored.
    pub fn of(text: &'t str) -> Option<Compound<'t>> {
        let opening = text.find(['(', '[', '{', '"', '\n'])?;
        let (bracket, closing) = match text.as_bytes()[opening] {
            b'(' => (Bracket::Round, ')'),
            b'[' => (Bracket::Square, ']'),
            b'{' => (Bracket::Curly, '}'),
            _ => return None,
        };
        let name = text[..opening].trim_end();
        let inside = &text[opening + 1..];
        let is_pretty = inside.starts_with('\n');
        // Only a struct has a space before its bracket. Anything else with one is a sentence.
        if bracket != Bracket::Curly && !name.is_empty() && name.len() < opening {
            return None;
        }
        if !is_pretty && !name.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | ':' | TAG)) {
            return None;
        }
        let mut items = Vec::new();
        let mut start = 0;
        let mut end = None;
        outermost(inside, |at, byte| {
            match byte {
                b',' if !is_pretty || inside[at..].starts_with(",\n") => {
                    items.push(inside[start..at].trim());
                    start = at + 1;
                }
                b')' | b']' | b'}' => end = Some(at),
                _ => {}
            }
            end.is_none()
        });
        items.extend(Some(inside[start..end?].trim()).filter(|last| !last.is_empty()));
        let rest = inside[end?..].strip_prefix(closing)?;
        (rest.is_empty() || is_pretty && rest.starts_with('\n')).then_some(Compound { name, bracket, items })
    }

    /// Splits a value of `{:#?}`. A value that keeps to one line there has chosen to be read as a whole.
    pub fn of_pretty(text: &'t str) -> Option<Compound<'t>> {
        text.contains('\n').then(|| Compound::of(text))?
    }

    /// The value of the field with this name.
    pub fn field(&self, name: &str) -> Option<&'t str> {
        self.items.iter().filter_map(|item| entry(item)).find(|(key, _)| *key == name).map(|(_, value)| value)
    }

    fn with(&self, items: &[String]) -> String {
        let items = items.join(", ");
        match self.bracket {
            Bracket::Round => format!("{}({items})", self.name),
            Bracket::Square => format!("{}[{items}]", self.name),
            Bracket::Curly if self.name.is_empty() => format!("{{{items}}}"),
            Bracket::Curly => format!("{} {{ {items} }}", self.name),
        }
    }
}

/// The key and the value of a field or of a map's entry.
pub fn entry(item: &str) -> Option<(&str, &str)> {
    let mut colon = None;
    outermost(item, |at, byte| {
        colon = (byte == b':' && item.as_bytes().get(at + 1) == Some(&b' ')).then_some(at);
        colon.is_none()
    });
    colon.map(|at| (&item[..at], &item[at + 2..]))
}

/// Hides secrets, and shows processes by name and times in seconds. It rewrites only the values that have a [`TAG`].
pub(crate) fn readable(text: &str, run: &Run) -> String {
    unwrapped(&run.mask.applied_to(text.to_owned()), run, DEPTH_MAX).replace(TAG, "")
}

fn unwrapped(text: &str, run: &Run, depth: usize) -> String {
    let process =
        |text: &str| run.processes.get(text.parse::<usize>().ok()?).map(|it| without_main(&it.name).to_owned());
    let Some(compound) = Compound::of(text).filter(|_| depth > 0) else {
        // An address is printed as `@3`.
        return text.strip_prefix(TAG).and_then(|it| process(it.strip_prefix('@')?)).unwrap_or_else(|| text.to_owned());
    };
    let inner = |text: &str| unwrapped(text, run, depth - 1);
    let replaced = match (compound.name.strip_prefix(TAG).unwrap_or_default(), &compound.items[..]) {
        ("ProcessId", [number]) => process(number),
        ("Time", [nanos]) => nanos.parse().ok().map(|nanos| Time(nanos).to_string()),
        ("Call", _) => compound.field("from").map(|from| format!("a call from {}", inner(from))),
        _ => None,
    };
    replaced.unwrap_or_else(|| {
        let item = |item: &&str| match entry(item) {
            Some((key, value)) => format!("{}: {}", inner(key), inner(value)),
            None => inner(item),
        };
        compound.with(&compound.items.iter().map(item).collect::<Vec<_>>())
    })
}

/// Characters kept of a value in a sentence.
pub(crate) const VALUE_CHARS: usize = 240;

/// The text with a line for each item of a value that is longer than `width`.
pub(crate) fn indented(text: &str, width: usize) -> String {
    let mut lines = String::new();
    indent(text, width, 0, &mut lines);
    lines
}

fn indent(text: &str, width: usize, depth: usize, out: &mut String) {
    let (key, value) = entry(text).map_or((String::new(), text), |(key, value)| (format!("{key}: "), value));
    out.push_str(&"  ".repeat(depth));
    let is_nested = |it: &Compound<'_>| it.items.iter().any(|item| item.parse::<u64>().is_err());
    let Some(compound) = Compound::of(value).filter(|it| text.len() > width && depth < DEPTH_MAX && is_nested(it))
    else {
        return out.push_str(text);
    };
    let (opening, closing) = match compound.bracket {
        Bracket::Round => ("(", ")"),
        Bracket::Square => ("[", "]"),
        Bracket::Curly if compound.name.is_empty() => ("{", "}"),
        Bracket::Curly => (" {", "}"),
    };
    out.extend([&key, compound.name, opening, "\n"]);
    for item in &compound.items {
        indent(item, width, depth + 1, out);
        out.push_str(",\n");
    }
    out.extend([&"  ".repeat(depth), closing]);
}

/// Any text can be split and indented, and indenting changes only its commas and white space.
pub fn fuzz_debug_text(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let _ = Compound::of_pretty(&text).map(|compound| compound.field("a"));
    let content = |text: &str| text.replace(|c: char| c == ',' || c.is_whitespace(), "");
    // What follows a value of `{:#?}` is left out, so only text of one line is compared.
    let line = text.replace('\n', " ");
    assert_eq!(content(&indented(&line, 0)), content(&line));
    indented(&text, 0);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_text_is_indented_without_loss() {
        let samples =
            [r#"A { a: "x, \"é}", c: ['(', 'é'], d: E(1, {K: []}) }"#, "A {\n    a: [\n        B(é),\n    ],\n}"];
        for (sample, seed) in samples.into_iter().flat_map(|sample| (0..2_000_u32).map(move |seed| (sample, seed))) {
            let [from, to, cut, ..] = xxhash_rust::xxh3::xxh3_64(&seed.to_le_bytes()).to_le_bytes();
            let mut bytes = sample.as_bytes().to_vec();
            bytes[usize::from(to) % sample.len()] = bytes[usize::from(from) % sample.len()];
            bytes.truncate(cut.into());
            fuzz_debug_text(&bytes);
        }
    }

    #[test]
    fn commas_and_brackets_in_quotes_part_nothing() {
        let compound = Compound::of(r#"A { b: "x, \"y}", c: ['(', ','], d: E(1, 2) }"#).unwrap();
        assert_eq!(compound.items, [r#"b: "x, \"y}""#, "c: ['(', ',']", "d: E(1, 2)"]);
        assert_eq!(compound.field("d"), Some("E(1, 2)"));
        assert_eq!(entry(r#"K { a: 1 }: "b: c""#), Some(("K { a: 1 }", r#""b: c""#)));
        assert!(Compound::of("3 items (sorted)").is_none());
    }

    #[test]
    fn free_text_in_a_pretty_value_stays_one_item() {
        let compound = Compound::of("A {\n    b: 3 files, 5 bytes,\n    c: [1, 2],\n}").unwrap();
        assert_eq!(compound.items, ["b: 3 files, 5 bytes", "c: [1, 2]"]);
        assert!(Compound::of("A(1) B(2)").is_none());
    }

    #[test]
    fn a_long_value_gets_a_line_for_each_item() {
        assert_eq!(indented("A { b: [1, 2, 3, 4, 5], c: B(7) }", 10), "A {\n  b: [1, 2, 3, 4, 5],\n  c: B(7),\n}");
    }
}
