//! Takes `Debug` text apart, and makes it readable. Text that is not in the derived form stays as it is.

use crate::model::Run;
use contract::Time;
use scenario::legible;

/// Values that are nested deeper count as plain text.
pub(crate) const DEPTH_MAX: usize = 24;

/// A struct, tuple, list, set or map.
pub(crate) struct Compound<'t> {
    /// The name of the type or variant; empty for a collection or a plain tuple.
    pub name: &'t str,
    pub bracket: Bracket,
    pub items: Vec<&'t str>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bracket {
    Round,
    Square,
    Curly,
}

/// Calls `visit` with the position of each byte outside of quotes and brackets, and of the outermost brackets, until it
/// returns `false`.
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
        if (was_outside || depth == 0) && !visit(at, byte) {
            return;
        }
        at += 1;
    }
}

fn closing_quote(bytes: &[u8], opening: usize) -> usize {
    let mut at = opening + 1;
    while let Some(&byte) = bytes.get(at).filter(|byte| **byte != b'"') {
        at += if byte == b'\\' { 2 } else { 1 };
    }
    at
}

impl<'t> Compound<'t> {
    pub fn of(text: &'t str) -> Option<Compound<'t>> {
        let (bracket, opening) = match text.as_bytes().last()? {
            b')' => (Bracket::Round, '('),
            b']' => (Bracket::Square, '['),
            b'}' => (Bracket::Curly, '{'),
            _ => return None,
        };
        let (name, inside) = text[..text.len() - 1].split_once(opening)?;
        let name = name.trim_end();
        if !name.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | ':')) {
            return None;
        }
        let mut items = Vec::new();
        let mut start = 0;
        outermost(inside, |at, byte| {
            if byte == b',' {
                items.push(inside[start..at].trim());
                start = at + 1;
            }
            true
        });
        items.extend(Some(inside[start..].trim()).filter(|last| !last.is_empty()));
        Some(Compound { name, bracket, items })
    }

    pub fn field(&self, name: &str) -> Option<&'t str> {
        self.items.iter().filter_map(|item| entry(item)).find(|(key, _)| *key == name).map(|(_, value)| value)
    }

    /// Whether it is the framework's `Log`, whose files and salts mean nothing to the author of an actor.
    pub fn is_log(&self) -> bool {
        self.name == "Log" && self.field("file_bytes").is_some()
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
pub(crate) fn entry(item: &str) -> Option<(&str, &str)> {
    let mut colon = None;
    outermost(item, |at, byte| {
        colon = (byte == b':' && item.as_bytes().get(at + 1) == Some(&b' ')).then_some(at);
        colon.is_none()
    });
    colon.map(|at| (&item[..at], &item[at + 2..]))
}

/// The text without the framework's wrappers and fields, with processes by name and with short digests.
pub(crate) fn readable(text: &str, run: &Run) -> String {
    legible::short(&unwrapped(text, run, DEPTH_MAX))
}

fn unwrapped(text: &str, run: &Run, depth: usize) -> String {
    let process =
        |text: &str| run.processes.get(text.parse::<usize>().ok()?).map(|it| without_main(&it.name).to_owned());
    let Some(compound) = Compound::of(text).filter(|_| depth > 0) else {
        // An address is printed as `@3`.
        return text.strip_prefix('@').and_then(process).unwrap_or_else(|| text.to_owned());
    };
    let inner = |text: &str| unwrapped(text, run, depth - 1);
    let replaced = match (compound.name, &compound.items[..]) {
        ("ProcessId", [number]) => process(number),
        ("Time", [nanos]) => nanos.parse().ok().map(|nanos| Time(nanos).to_string()),
        ("Asked", [_, _, _]) => compound.field("question").map(inner),
        ("Answered", [_, _]) => compound.field("id").and(compound.field("answer")).map(inner),
        ("Call", [_, _, _]) => {
            compound.field("reply_to").and(compound.field("from")).map(|from| format!("a call from {}", inner(from)))
        }
        _ if compound.is_log() => compound.field("start").map(|start| format!("Log {{ start: {start}, .. }}")),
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

/// The name of a node stands for its process `main`.
pub(crate) fn without_main(process: &str) -> &str {
    process.strip_suffix("/main").unwrap_or(process)
}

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_and_brackets_in_quotes_part_nothing() {
        let compound = Compound::of(r#"A { b: "x, \"y}", c: ['(', ','], d: E(1, 2) }"#).unwrap();
        assert_eq!(compound.items, [r#"b: "x, \"y}""#, "c: ['(', ',']", "d: E(1, 2)"]);
        assert_eq!(compound.field("d"), Some("E(1, 2)"));
        assert_eq!(entry(r#"K { a: 1 }: "b: c""#), Some(("K { a: 1 }", r#""b: c""#)));
        assert!(Compound::of("3 items (sorted)").is_none());
    }

    #[test]
    fn a_long_value_gets_a_line_for_each_item() {
        assert_eq!(indented("A { b: [1, 2, 3, 4, 5], c: B(7) }", 10), "A {\n  b: [1, 2, 3, 4, 5],\n  c: B(7),\n}");
    }
}
