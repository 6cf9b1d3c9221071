//! Removes the entries whose keys are no paths from one page of an S3's listing.

use serde::Deserialize;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Contents {
    key: String,
}

/// A key cannot contain these tags, because its `<` is escaped.
pub(super) fn filter(page: &str, is_path: fn(&str) -> bool) -> String {
    const END: &str = "</Contents>";
    let is_kept = |entry| quick_xml::de::from_str(entry).is_ok_and(|it: Contents| is_path(&it.key));
    let mut kept = String::with_capacity(page.len());
    for piece in page.split_inclusive(END) {
        match piece.find("<Contents>") {
            Some(start) if piece.ends_with(END) && !is_kept(&piece[start..]) => kept.push_str(&piece[..start]),
            _ => kept.push_str(piece),
        }
    }
    kept
}
