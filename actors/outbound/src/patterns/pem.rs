//! Private keys in PEM and similar formats. A key is a chain of random base64 lines next to a marker. Whatever lies
//! between the lines is ignored, be it line numbers, log prefixes or the quotes of string literals.

use super::scan::{BASE64, head, line_end, padded};
use super::shape;
use std::ops::Range;

/// The most bytes between two lines of a key.
const GAP: usize = 300;
/// The length of the shortest line, except for the last.
const WIDTH: usize = 20;

pattern!(MARKER = r"(?: BEGIN | END ) [\ +] [A-Z] [A-Za-z0-9\ +]{1,40} -{4,5} | Private-Lines:");
pattern!(PRIVATE = r"PRIVATE | SECRET | Private | Static\ key");
pattern! {
    /// The first bytes of PKCS #1, PKCS #8, SEC 1 and OpenSSH keys, for those that are shown without a marker.
    MAGIC = r"\b (?: MII ... IBA (?: AK | AJ | DA ) | MI[GH] . AgE (?: AM | BB ) | M .. CAQ [AE] wBQYDK2V | MH . CAQEE
            | b3BlbnNzaC1rZXktdjE )"
}

/// For [`compile`](super::compile).
pub static PATTERNS: [&super::Pattern; 3] = [&MARKER, &PRIVATE, &MAGIC];

/// Finds private keys. `runs` are the long runs of token characters.
pub fn find(text: &[u8], runs: &[Range<usize>], found: &mut Vec<Range<usize>>) {
    let mut markers = MARKER.find_iter(text).peekable();
    let mut previous = 0;
    while let Some(marker) = markers.next() {
        if PRIVATE.is_match(marker.as_bytes()) {
            if marker.as_bytes().starts_with(b"END") {
                found.extend(body_before(text, previous..marker.start()).map(|start| start..marker.end()));
            } else if let Some(end) =
                body_after(head(text, markers.peek().map_or(text.len(), |it| it.start())), marker.end())
            {
                let footer =
                    markers.peek().filter(|it| it.as_bytes().starts_with(b"END") && is_near(&text[end..it.start()], 6));
                let dashes = text[..marker.start()].iter().rev().take(5).take_while(|byte| **byte == b'-').count();
                found.push(marker.start() - dashes..footer.map_or(end, |it| it.end()));
            }
        }
        previous = marker.end();
    }
    let mut done = 0;
    for run in runs.iter().filter(|run| run.len() >= 60) {
        if run.start >= done && MAGIC.is_match(head(&text[run.clone()], 21)) {
            done = body_after(text, run.start).unwrap_or(run.end);
            found.push(run.start..done);
        }
    }
}

fn is_near(gap: &[u8], newlines: usize) -> bool {
    gap.len() <= GAP && memchr::memchr_iter(b'\n', gap).count() <= newlines
}

/// The padding and length fields of a key show as runs of `A`.
fn is_material(run: &[u8]) -> bool {
    run.starts_with(b"MII") || (run.len() >= WIDTH && (shape::is_random(run) || run.windows(4).any(|it| it == b"AAAA")))
}

/// The end of the key material that follows `start`.
fn body_after(text: &[u8], start: usize) -> Option<usize> {
    let mut end = start;
    let mut width = 0;
    loop {
        let mut runs = BASE64.runs(text, end..text.len().min(end + GAP + 64), 4);
        let Some(line) = runs.find(|run| is_material(&text[run.clone()])) else { break };
        // Headers such as `DEK-Info` come before the first full line. In source code, each line has two newlines.
        let gap = &text[end..line.start];
        if !is_near(gap, if width < 40 { 8 } else { 2 }) || MARKER.is_match(gap) {
            break;
        }
        end = padded(text, BASE64.end(text, line.end));
        width = end - line.start;
    }
    (width > 0).then(|| short_line(text, end).unwrap_or(end))
}

/// The end of the last line of a key, if that is too short to be recognised by itself.
fn short_line(text: &[u8], end: usize) -> Option<usize> {
    let start = end + memchr::memchr(b'\n', head(&text[end..], 8))? + 1;
    let run = BASE64.runs(text, start..line_end(text, start), 2).last()?;
    let is_last = padded(text, run.end) > run.end
        || (shape::has_both_cases(&text[run.clone()]) && shape::irregularity(&text[run.clone()]) > 25);
    (is_last && text[end - 1] != b'=').then(|| padded(text, run.end))
}

/// The start of the key material at the end of a range, as `tail` prints it.
fn body_before(text: &[u8], within: Range<usize>) -> Option<usize> {
    let lines = BASE64.runs(text, within.clone(), WIDTH).filter(|run| is_material(&text[run.clone()]));
    let chain = lines
        .reduce(|chain, line| if is_near(&text[chain.end..line.start], 2) { chain.start..line.end } else { line })?;
    is_near(&text[chain.end..within.end], 4).then_some(chain.start)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_key_does_not_swallow_a_later_paragraph() {
        const LINE: &str = "MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQC7VJTUt9Us8cKj";
        let end = |between: &str| super::body_after(format!("{LINE}{between}{LINE}").as_bytes(), 0);
        assert_eq!(end("\n"), Some(2 * LINE.len() + 1));
        assert_eq!(end("\n.\n.\n.\n"), Some(LINE.len()));
        assert_eq!(end(&" ".repeat(310)), Some(LINE.len()));
    }
}
