//! Text in UTF-16 or UTF-32. It is searched as UTF-8 and edited in place, so all other bytes stay.

use std::ops::Range;

const BYTE_ORDER_MARK: u32 = 0xfeff;
/// A file without a byte order mark needs so many ASCII characters in a row, as in `a@b.cc`.
const ASCII_RUN: usize = 6;
/// Text may have one control character or invalid unit in so many bytes. Random data has three times as many.
const BYTES_PER_FLAW: usize = 200;

#[derive(Clone, Copy, Debug)]
struct Encoding {
    /// The bytes of a code unit.
    width: usize,
    is_big_endian: bool,
}

impl Encoding {
    fn unit(self, file: &[u8], at: usize) -> Option<u32> {
        let bytes = file.get(at..at + self.width)?.iter();
        let append = |unit: u32, byte: &u8| unit << 8 | u32::from(*byte);
        Some(if self.is_big_endian { bytes.fold(0, append) } else { bytes.rfold(0, append) })
    }

    fn character(self, file: &[u8], at: usize) -> Option<char> {
        if self.width == 4 {
            return char::from_u32(self.unit(file, at)?);
        }
        char::decode_utf16([at, at + 2].into_iter().map_while(|at| Some(self.unit(file, at)? as u16))).next()?.ok()
    }

    fn length(self, character: char) -> usize {
        self.width.max(2 * character.len_utf16())
    }

    fn decode(self, file: &[u8]) -> Option<Wide> {
        let is_marked = self.unit(file, 0)? == BYTE_ORDER_MARK;
        let mut wide = Wide { text: String::new(), is_marked, encoding: self };
        let mut at = wide.start();
        let mut flaws = 0;
        while at + self.width <= file.len() {
            let character = self.character(file, at);
            // Logs have escape sequences for colours.
            flaws += usize::from(character.is_none_or(|it| it.is_control() && !it.is_whitespace() && it != '\x1b'));
            if flaws > 2 + at / BYTES_PER_FLAW {
                return None;
            }
            let character = character.unwrap_or(char::REPLACEMENT_CHARACTER);
            wide.text.push(character);
            at += self.length(character);
        }
        (is_marked || wide.text.as_bytes().windows(ASCII_RUN).any(<[u8]>::is_ascii)).then_some(wide)
    }
}

/// A decoded file.
#[derive(Debug)]
pub(super) struct Wide {
    pub text: String,
    /// Whether it has a byte order mark. Otherwise the encoding is a guess.
    pub is_marked: bool,
    encoding: Encoding,
}

impl Wide {
    /// `None` if the file is not such text.
    pub fn decode(file: &[u8]) -> Option<Wide> {
        if file.starts_with(b"%PDF-") {
            return None;
        }
        for width in [4, 2] {
            for is_big_endian in [false, true] {
                if let Some(wide) = (Encoding { width, is_big_endian }).decode(file) {
                    return Some(wide);
                }
            }
        }
        None
    }

    fn start(&self) -> usize {
        if self.is_marked { self.encoding.width } else { 0 }
    }

    /// A text in the file's encoding.
    pub fn encode(&self, text: &str) -> Vec<u8> {
        let Encoding { width, is_big_endian } = self.encoding;
        let mut bytes: Vec<u8> = match width {
            2 => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            _ => text.chars().flat_map(|character| u32::from(character).to_le_bytes()).collect(),
        };
        if is_big_endian {
            for unit in bytes.chunks_mut(width) {
                unit.reverse();
            }
        }
        bytes
    }

    /// Turns ranges of the text into ranges of the file.
    pub fn locate<T>(&self, edits: &mut [(Range<usize>, T)]) {
        let mut characters = self.text.char_indices().peekable();
        let mut in_file = self.start();
        for offset in offsets(edits) {
            while let Some((_, character)) = characters.next_if(|(at, _)| *at < *offset) {
                in_file += self.encoding.length(character);
            }
            *offset = in_file;
        }
    }
}

/// Whether a string has UTF-16 that a tool has read as UTF-8, so that every other byte is zero.
pub(super) fn is_misread(text: &str) -> bool {
    let alternates = |run: &[u8]| run.chunks(2).all(|pair| pair[0] != 0 && pair[1] == 0);
    text.contains('\0') && text.as_bytes().windows(2 * ASCII_RUN).any(alternates)
}

/// Turns ranges of `text` without its zero bytes into ranges of `text`.
pub(super) fn locate_misread<T>(text: &str, edits: &mut [(Range<usize>, T)]) {
    let mut at = 0;
    let mut kept = 0;
    for offset in offsets(edits) {
        while kept < *offset {
            kept += usize::from(text.as_bytes()[at] != 0);
            at += 1;
        }
        *offset = at;
    }
}

/// The starts and ends of the ranges, in rising order.
fn offsets<T>(edits: &mut [(Range<usize>, T)]) -> Vec<&mut usize> {
    let mut offsets = Vec::new();
    for (range, _) in edits {
        offsets.extend([&mut range.start, &mut range.end]);
    }
    offsets.sort();
    offsets
}
