//! Edits a text in place. Parsing JSON and printing it again would reorder fields and round numbers.

use std::ops::Range;

/// A range and what replaces it.
pub type Edit = (Range<usize>, String);

/// Makes edits. Ranges that overlap are replaced as a whole, by the first one's text.
pub fn apply(text: &[u8], mut edits: Vec<(Range<usize>, impl AsRef<[u8]>)>) -> Vec<u8> {
    edits.sort_by_key(|(range, _)| range.start);
    let mut edited = Vec::with_capacity(text.len());
    let mut end = 0;
    for (range, replacement) in edits {
        if range.start >= end {
            edited.extend_from_slice(&text[end..range.start]);
            edited.extend_from_slice(replacement.as_ref());
        }
        end = end.max(range.end);
    }
    edited.extend_from_slice(&text[end..]);
    edited
}

/// Turns the edits of a part into edits of the text in which that part begins at offset `by`.
pub fn shifted(edits: Vec<Edit>, by: usize) -> impl Iterator<Item = Edit> {
    edits.into_iter().map(move |(range, replacement)| (range.start + by..range.end + by, replacement))
}
