//! Reads files in base64 and in data URLs, as leniently as a service may.

use super::packed;
use super::patterns;
use super::wide::Wide;
use data_encoding::{Encoding, Specification};
use std::borrow::Cow;
use std::sync::LazyLock;

/// Shorter base64 is no file.
pub const SHORTEST: usize = 24;
/// So many digits show what a file is.
const SAMPLE_DIGITS: usize = 64;
/// The longest part of a data URL before its data.
const MEDIA_TYPE_BYTES: usize = 256;

/// Both alphabets of RFC 4648, without padding.
static EITHER: LazyLock<Encoding> = LazyLock::new(|| {
    let mut both = Specification::new();
    both.symbols.extend(('A'..='Z').chain('a'..='z').chain('0'..='9').chain(['+', '/']));
    both.translate.from.push_str("-_");
    both.translate.to.push_str("+/");
    both.check_trailing_bits = false;
    both.encoding().unwrap_or_else(|error| unreachable!("a fixed alphabet: {error}"))
});

/// Decodes base64 in either alphabet, with any padding, and perhaps in lines of one length. `None` for other text.
pub fn decode(text: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    // Programs that encode a file in chunks pad each of them.
    for chunk in unwrapped(text)?.split(|byte| *byte == b'=').filter(|chunk| !chunk.is_empty()) {
        let decoded = EITHER.decode(&chunk[..chunk.len() - usize::from(chunk.len() % 4 == 1)]).ok()?;
        if bytes.is_empty() {
            bytes = decoded;
        } else {
            bytes.extend_from_slice(&decoded);
        }
    }
    Some(bytes)
}

/// `None` if the white space separates words of different lengths, as in a sentence.
fn unwrapped(text: &[u8]) -> Option<Cow<'_, [u8]>> {
    if memchr::memchr3(b'\n', b'\r', b' ', text).is_none() {
        return Some(text.into());
    }
    let mut lines = text.split(u8::is_ascii_whitespace).filter(|line| !line.is_empty());
    let mut digits = lines.next()?.to_vec();
    let width = digits.len();
    let mut is_full = width >= SHORTEST;
    for line in lines {
        if !is_full || line.len() > width {
            return None;
        }
        is_full = line.len() == width || line.ends_with(b"=");
        digits.extend_from_slice(line);
    }
    Some(digits.into())
}

/// What base64 turns out to be where nothing declares it a file.
#[derive(Debug)]
pub enum Guess {
    /// Text, or a binary file in a known format.
    File(Vec<u8>),
    /// A long run of other bytes: a file in an unknown format, or ciphertext.
    Blob(Vec<u8>),
}

/// `None` for words, digests and other bytes that are shorter than `blob_digits`.
pub fn guess(text: &[u8], blob_digits: usize) -> Option<Guess> {
    let digits = text.iter().take(SAMPLE_DIGITS).take_while(|byte| !b"= \r\n".contains(byte)).count();
    if digits < SHORTEST {
        return None;
    }
    let sample = EITHER.decode(&text[..digits / 4 * 4]).ok()?;
    let is_known = packed::has_signature(&sample) || is_text(&sample);
    let is_blob = text.len() >= blob_digits && patterns::is_encoded_data(text);
    // A zlib stream begins with `x`.
    if !is_known && !is_blob && sample[0] != b'x' {
        return None;
    }
    let bytes = decode(text)?;
    if is_known || packed::is_zlib(&bytes) { Some(Guess::File(bytes)) } else { is_blob.then_some(Guess::Blob(bytes)) }
}

/// Whether a sample, which may end inside a character, is text in any encoding of Unicode.
fn is_text(sample: &[u8]) -> bool {
    if sample.contains(&0) {
        return Wide::decode(sample).is_some();
    }
    str::from_utf8(sample).err().is_none_or(|error| error.error_len().is_none())
}

/// A data URL (RFC 2397).
#[derive(Debug)]
pub struct DataUrl {
    /// Where its data begins.
    pub start: usize,
    pub is_base64: bool,
}

impl DataUrl {
    /// `None` for any other text.
    pub fn read(text: &str) -> Option<DataUrl> {
        let url = text.as_bytes().trim_ascii_start();
        url.get(..5).filter(|scheme| scheme.eq_ignore_ascii_case(b"data:"))?;
        let comma = url.iter().take(MEDIA_TYPE_BYTES).position(|byte| *byte == b',')?;
        let last = url[..comma].rsplit(|byte| *byte == b';').next()?.trim_ascii();
        Some(DataUrl { start: text.len() - url.len() + comma + 1, is_base64: last.eq_ignore_ascii_case(b"base64") })
    }
}

/// Resolves the percent signs of a URL.
pub fn unescaped(text: &str) -> Cow<'_, [u8]> {
    percent_encoding::percent_decode_str(text).into()
}
