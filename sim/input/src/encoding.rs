//! Recognises an encoding by the first bytes, and decodes it piece by piece.

/// The byte order mark.
pub(crate) const MARK: char = '\u{feff}';
/// How many bytes [`Encoding::detect`] looks at.
const SIGNATURE_BYTES: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encoding {
    Utf8,
    Utf16Le,
    Utf16Be,
}

/// Bytes that do not fit the detected encoding.
#[derive(Debug)]
pub(crate) enum Malformed {
    Utf8Byte(u8),
    HalfOfUtf16,
}

impl std::fmt::Display for Malformed {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        const CODE_PAGE: &str = "the encoding may be Windows-1252 or another code page";
        match self {
            Malformed::Utf8Byte(byte) => {
                write!(out, "the byte {byte:#04x} is not UTF-8, so {CODE_PAGE}; save it as UTF-8")
            }
            Malformed::HalfOfUtf16 => {
                out.write_str("it begins as UTF-16, but has half a character here; save it again as UTF-8")
            }
        }
    }
}

/// Whether input that may also be binary begins with a byte order mark. Two bytes are weak evidence, so UTF-16 must
/// continue with a character of Latin-1.
pub fn is_marked_text(start: &[u8]) -> bool {
    matches!(start, [0xef, 0xbb, 0xbf, ..] | [0xff, 0xfe, b'\t'..=0xff, 0, ..] | [0xfe, 0xff, 0, b'\t'..=0xff, ..])
}

impl Encoding {
    /// Whether more bytes cannot change what is detected. A short command on a pipe must not wait for the next one.
    pub(crate) fn is_decided(start: &[u8]) -> bool {
        start.len() >= SIGNATURE_BYTES
            || (start.len() > 1 && start.is_ascii() && !start.contains(&0) && start.contains(&b'\n'))
    }

    /// Fails with cause and remedy for formats that are often mistaken for text.
    pub(crate) fn detect(start: &[u8]) -> Result<Encoding, &'static str> {
        match start {
            [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Err("its encoding is UTF-32; save it as UTF-8"),
            [0x1f, 0x8b, ..] => Err("it is compressed with gzip; decompress it first"),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Err("it is compressed with zstd; decompress it first"),
            [b'P', b'K', 3, 4, ..] => {
                Err("it is a zip archive, such as an .xlsx workbook; unpack it, or save it as text")
            }
            [0xd0, 0xcf, 0x11, 0xe0, ..] => Err("it is an Office document, such as an .xls workbook; save it as text"),
            [b'{', b'\\', b'r', b't', ..] => Err("it is rich text (RTF); save it as plain text"),
            [0xff, 0xfe, ..] | [1..=0x7f, 0, 1..=0xff, 0, ..] => Ok(Encoding::Utf16Le),
            [0xfe, 0xff, ..] | [0, 1..=0x7f, 0, 1..=0xff, ..] => Ok(Encoding::Utf16Be),
            _ => Ok(Encoding::Utf8),
        }
    }

    /// Moves the valid start of `raw` to `text`. An incomplete character stays in `raw`, unless the input has `ended`.
    pub(crate) fn decode(self, raw: &mut Vec<u8>, ended: bool, text: &mut String) -> Result<(), Malformed> {
        let used = match self {
            Encoding::Utf8 => utf8(raw, ended, text),
            Encoding::Utf16Le => utf16(raw, u16::from_le_bytes, ended, text),
            Encoding::Utf16Be => utf16(raw, u16::from_be_bytes, ended, text),
        }?;
        raw.drain(..used);
        Ok(())
    }
}

fn utf8(raw: &[u8], ended: bool, text: &mut String) -> Result<usize, Malformed> {
    let valid = raw.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    text.push_str(valid);
    let rest = &raw[valid.len()..];
    match std::str::from_utf8(rest) {
        Err(error) if ended || error.error_len().is_some() => Err(Malformed::Utf8Byte(rest[0])),
        _ => Ok(valid.len()),
    }
}

fn utf16(raw: &[u8], unit: fn([u8; 2]) -> u16, ended: bool, text: &mut String) -> Result<usize, Malformed> {
    const SURROGATE_PAIR_BYTES: usize = 4;
    let mut used = 0;
    for character in char::decode_utf16(raw.as_chunks().0.iter().copied().map(unit)).map_while(Result::ok) {
        text.push(character);
        used += 2 * character.len_utf16();
    }
    match raw.len() - used {
        0 => Ok(used),
        1..SURROGATE_PAIR_BYTES if !ended => Ok(used),
        _ => Err(Malformed::HalfOfUtf16),
    }
}
