//! Turns a program's bytes into texts for reports. Secrets are hidden first, and only then is a text cut.

use scenario::Mask;

/// A quote has at most this many lines, which is enough for most tracebacks, and this many characters of each.
const LINES_MAX: usize = 12;
const LINE_CHARS: usize = 300;

pub(super) fn masked(mask: &Mask, bytes: &[u8]) -> String {
    String::from_utf8_lossy(&mask.applied_to_bytes(bytes)).into_owned()
}

/// The last lines of a masked text.
pub(super) fn last_lines(text: &str) -> Vec<String> {
    let lines = Vec::from_iter(text.trim_end().lines());
    lines[lines.len().saturating_sub(LINES_MAX)..].iter().map(|it| line(it)).collect()
}

/// A masked line, without the control characters that a terminal would obey.
pub(super) fn line(text: &str) -> String {
    text.chars().take(LINE_CHARS).map(|it| if it.is_control() && it != '\t' { ' ' } else { it }).collect()
}

/// What `shape_of` makes of a text for a signature, without any part of a secret.
pub(super) fn shape(mask: &Mask, bytes: &[u8], shape_of: impl Fn(&str) -> Option<String>) -> Option<String> {
    let safe = shape_of(&masked(mask, bytes))?;
    // A secret with a digit is left out like any other value, and then nothing stands in its place.
    let public_words = safe.split(' ').filter(|word| !word.contains(Mask::HIDDEN));
    let plain = shape_of(&String::from_utf8_lossy(bytes)).filter(|plain| plain.split(' ').eq(public_words));
    plain.or(Some(safe))
}
