//! Uploads in parts. Such an upload has declared its length, so a part leaves unchanged or not at all.
//!
//! A client cuts its file anywhere, and may send the parts in any order. The ends of each part are therefore inspected
//! together with those of every earlier one.

use super::denial::Denial;
use super::edit::shifted;
use super::multipart;
use super::opaque::is_binary;
use super::patterns::is_printable;
use super::policy::Destination;
use super::reduction::Reducer;
use super::request::Request;
use super::wide::Wide;

/// How much of each end is kept. A longer secret is recognised within one part.
const END_BYTES: usize = 512;
/// Bounds the comparisons for one part.
const PARTS_MAX: usize = 10_000;

/// A part of an upload.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Part<'r> {
    /// The id of its upload.
    pub upload: &'r str,
    /// Its text without the middle. Keep this for the later parts.
    pub ends: Vec<u8>,
}

impl<'r> Part<'r> {
    /// `None` for any other request.
    pub fn of(request: &Request<'r>) -> Option<Self> {
        let upload = upload(request.path)?;
        let mut fields = multipart::parts(request.payload)?.into_iter();
        let file = &request.payload[fields.find(|it| it.field.is_none_or(|name| name == "data"))?.content];
        // Without its zero bytes, ASCII in UTF-16 reads the same wherever it was cut.
        let mut text = file.iter().copied().filter(|byte| *byte != 0);
        if is_binary(file) && Wide::decode(file).is_none() {
            // Only the strings at its ends can continue in another part. Random bytes would look like passwords.
            let mut ends = Vec::from_iter(text.clone().take(END_BYTES).take_while(|byte| is_printable(*byte)));
            let last = Vec::from_iter(text.rev().take(END_BYTES).take_while(|byte| is_printable(*byte)));
            ends.extend(b"\n".iter().chain(last.iter().rev()));
            return Some(Part { upload, ends });
        }
        let mut ends = Vec::from_iter(text.by_ref().take(END_BYTES));
        let last = Vec::from_iter(text.rev().take(END_BYTES));
        ends.extend(last.iter().rev());
        Some(Part { upload, ends })
    }

    /// Inspects this part together with the [`ends`](Part::ends) of the earlier ones, oldest first.
    ///
    /// # Errors
    /// Why it may not leave.
    pub fn check(&self, earlier: &[Vec<u8>], reducer: &mut Reducer<'_>) -> Result<(), Denial> {
        if earlier.len() >= PARTS_MAX {
            return Err(Denial::TooManyParts { limit: PARTS_MAX });
        }
        // Very short parts can spread a secret over more than two.
        let mut is_found = completes(&earlier.concat(), &self.ends, reducer);
        for other in earlier {
            is_found = is_found || completes(other, &self.ends, reducer) || completes(&self.ends, other, reducer);
        }
        if is_found {
            return Err(Denial::SecretAcrossParts);
        }
        Ok(())
    }
}

/// Whether two texts in a row have a finding that neither has alone.
fn completes(first: &[u8], second: &[u8], reducer: &mut Reducer<'_>) -> bool {
    let end = &first[first.len().saturating_sub(END_BYTES)..];
    let start = &second[..second.len().min(END_BYTES)];
    let joined = reducer.edits(&[end, start].concat(), Vec::new());
    if joined.is_empty() {
        return false;
    }
    // Cutting off the context can make harmless text look like a secret.
    let mut alone = reducer.edits(end, Vec::new());
    alone.extend(shifted(reducer.edits(start, Vec::new()), end.len()));
    joined.iter().any(|edit| !alone.contains(edit))
}

/// The id of the upload to which this path adds a part.
fn upload(path: &str) -> Option<&str> {
    let (start, id) = path.split('?').next()?.trim_end_matches('/').strip_suffix("/parts")?.rsplit_once('/')?;
    start.ends_with("/uploads").then_some(id)
}

/// Refuses a part that redaction has changed. The service would reject its upload at the end.
pub(super) fn check_part(request: &Request<'_>, rules: &Destination, reduced: &[u8]) -> Result<(), Denial> {
    fn contents(form: &[u8]) -> Vec<&[u8]> {
        multipart::parts(form).into_iter().flatten().map(|part| &form[part.content]).collect()
    }
    match upload(request.path) {
        Some(_) if !rules.drop.is_empty() => Err(Denial::PartUnderDrop),
        Some(_) if contents(request.payload) != contents(reduced) => Err(Denial::PartRedacted),
        _ => Ok(()),
    }
}
