//! Recognises binary formats, and unpacks the deflate streams in gzip, zlib, ZIP, PNG and PDF.
//!
//! Streams are found by their signatures anywhere in a file, not through its directory. That covers tar, files that
//! were appended to others, and files that were cut short, none of which an archive library opens.

use data_encoding::HEXLOWER_PERMISSIVE;
use flate2::bufread::{DeflateDecoder, GzDecoder, ZlibDecoder};
use memchr::memmem;
use regex::bytes::Captures;
use std::io::Read;
use std::ops::Range;

/// The most that is unpacked for one request.
pub const UNPACKED_BYTES: usize = 64 << 20;
/// What each attempt counts towards that limit, so that a file full of signatures cannot take long.
const ATTEMPT_BYTES: usize = 1_024;
/// Random bytes that look like the start of a stream fail before they yield this much.
const CHANCE_BYTES: usize = 4_096;
/// Files in a tar archive begin at multiples of this.
const TAR_BLOCK: usize = 512;
/// How far before a stream in a PDF its dictionary may begin.
const DICTIONARY_BYTES: usize = 1_024;
/// The fixed part of a ZIP entry's header (APPNOTE 4.3.7).
const ZIP_HEADER_BYTES: usize = 30;

pattern! {
    /// PNG, JPEG, GIF, WebP and WAV, TIFF, MP3, Ogg, FLAC, MP4 and Matroska.
    MEDIA = r"(?s) ^ (?: \x89PNG | \xFF\xD8\xFF | GIF8[79]a | RIFF | II\*\x00 | MM\x00\* | ID3 | OggS | fLaC | .{4} ftyp
        | \x1A\x45\xDF\xA3 )"
}
pattern! {
    /// zstd, LZ4, lzip, Parquet, Cabinet, and files that OpenSSL or age has encrypted.
    SEALED = r"^ (?: \x28\xB5\x2F\xFD | \x04\x22\x4D\x18 | LZIP | PAR1 | MSCF | Salted__ | age-encryption )"
}
pattern! {
    /// xz, 7z, RAR and bzip2. These signatures are long enough to be trusted anywhere in a file.
    SEALED_ANYWHERE = r"\xFD 7zXZ \x00 | 7z \xBC\xAF\x27\x1C | Rar! \x1A\x07 | BZh [1-9] 1AY&SY"
}
pattern! {
    /// PDF, ZIP, gzip, SQLite, the old formats of Office, and executables.
    OTHER = r"^ (?: \s* %PDF- | PK\x03\x04 | \x1F\x8B\x08 | SQLite\ format | \xD0\xCF\x11\xE0 | \x7F ELF )"
}
pattern!(STREAM = r"\x1F\x8B\x08 | PK\x03\x04 | [zi]TXt | stream (?: \r\n? | \n )");
pattern!(TEXT_OPERATOR = r"\] \s* TJ \s | > \s* Tj \s");
pattern!(IMAGE = r"/Subtype \s* /Image");
pattern!(UNSUPPORTED_FILTER = r"/LZWDecode | /ASCIIHexDecode | /RunLengthDecode | /BrotliDecode");
pattern!(ENCRYPTED_PDF = r"/Encrypt \s* (?: \d+ \s+ \d+ \s+ R | << )");
pattern! {
    /// An adjustment between two strings of a line of text. A wide one stands for a space.
    KERNING = r"\) \s* (?: ( - (?: [2-9]\d\d | \d{4,} ) ) | -? \d+ ) (?: \. \d+ )? \s* \("
}

pattern! {
    /// A string in hexadecimal digits that stand for printable ASCII.
    HEX_STRING = r"< (?: [2-7] [[:xdigit:]] )+ >"
}

/// Whether a file is an image, a sound or a video.
pub fn is_media(file: &[u8]) -> bool {
    MEDIA.is_match(file)
}

/// Whether these are the first bytes of a file in a known binary format.
pub fn has_signature(start: &[u8]) -> bool {
    is_media(start)
        || OTHER.is_match(start)
        || SEALED.is_match(start)
        || SEALED_ANYWHERE.find(start).is_some_and(|found| found.start() == 0)
}

/// Whether a file is a zlib stream. Its header alone is too short to tell.
pub fn is_zlib(file: &[u8]) -> bool {
    has_zlib_header(file) && ZlibDecoder::new(file).take(CHANCE_BYTES as u64).read_to_end(&mut Vec::new()).is_ok()
}

/// RFC 1950, 2.2.
fn has_zlib_header(file: &[u8]) -> bool {
    matches!(*file, [method, flags, ..] if method & 0x8f == 8 && u16::from_be_bytes([method, flags]).is_multiple_of(31))
}

/// The content of a stream.
#[derive(Debug, Default)]
pub struct Member {
    /// As much of it as could be unpacked.
    pub content: Vec<u8>,
    /// Bytes of the file that need no scan of their own. Pixels and ASCII85 look like random passwords.
    pub covers: Option<Range<usize>>,
}

/// Goes through the streams of a file.
#[derive(Debug)]
pub struct Members<'f> {
    file: &'f [u8],
    at: usize,
    is_pdf: bool,
    /// Whether some content could not be unpacked.
    pub is_incomplete: bool,
}

/// The result of an attempt to unpack a stream.
struct Inflated {
    content: Vec<u8>,
    /// The offset in the file up to which it was read.
    end: usize,
    is_whole: bool,
}

impl<'f> Members<'f> {
    pub fn new(file: &'f [u8]) -> Self {
        let is_pdf = memmem::find(file, b"%PDF-").is_some();
        let is_tar = file.get(257..262) == Some(b"ustar");
        let mut starts = file.chunks(TAR_BLOCK).take(if is_tar { usize::MAX } else { 1 });
        let is_incomplete = starts.any(|start| SEALED.is_match(start))
            || SEALED_ANYWHERE.is_match(file)
            || (is_pdf && ENCRYPTED_PDF.is_match(file));
        Members { file, at: 0, is_pdf, is_incomplete }
    }

    /// The next stream. `spent` counts the request's bytes towards [`UNPACKED_BYTES`].
    pub fn next(&mut self, spent: &mut usize) -> Option<Member> {
        if self.at == 0 && is_zlib(self.file) {
            let inflated = self.inflate(ZlibDecoder::new(self.file), ZlibDecoder::into_inner, 0, spent);
            return Some(self.accept(inflated));
        }
        while let Some(found) = STREAM.find_at(self.file, self.at) {
            if *spent >= UNPACKED_BYTES {
                self.is_incomplete = true;
                return None;
            }
            let follows_stream = found.start() == self.at;
            self.at = found.end();
            let member = match found.as_bytes()[0] {
                0x1f => self.gzip(found.start(), follows_stream, spent),
                b'P' => self.zip_entry(found.start(), spent),
                b's' => self.pdf_stream(found.range(), spent),
                kind => self.png_text(kind == b'i', spent),
            };
            if member.is_some() {
                return member;
            }
        }
        None
    }

    /// Runs a decoder whose input is the file from `start` on. `rest` returns the input that it has left.
    fn inflate<D: Read>(
        &mut self,
        mut decoder: D,
        rest: fn(D) -> &'f [u8],
        start: usize,
        spent: &mut usize,
    ) -> Inflated {
        let (content, is_whole) = self.read(&mut decoder, spent);
        let end = self.file.len() - rest(decoder).len();
        *spent += (end - start).saturating_sub(content.len());
        Inflated { content, end, is_whole }
    }

    /// Returns what a decoder yields within the limit, and whether it has reached its end.
    fn read(&mut self, decoder: &mut impl Read, spent: &mut usize) -> (Vec<u8>, bool) {
        let mut content = Vec::new();
        let room = UNPACKED_BYTES.saturating_sub(*spent);
        let is_whole = decoder.take(room as u64).read_to_end(&mut content).is_ok();
        self.is_incomplete |= content.len() == room;
        *spent += ATTEMPT_BYTES + content.len();
        (content, is_whole)
    }

    fn accept(&mut self, Inflated { content, end, is_whole }: Inflated) -> Member {
        self.is_incomplete |= !is_whole;
        self.at = end.max(self.at + 1).min(self.file.len());
        Member { content, covers: None }
    }

    fn gzip(&mut self, start: usize, follows_stream: bool, spent: &mut usize) -> Option<Member> {
        let inflated = self.inflate(GzDecoder::new(&self.file[start..]), GzDecoder::into_inner, start, spent);
        (inflated.is_whole || follows_stream || inflated.content.len() >= CHANCE_BYTES).then(|| {
            self.at = start;
            self.accept(inflated)
        })
    }

    fn zip_entry(&mut self, start: usize, spent: &mut usize) -> Option<Member> {
        let header = self.file.get(start..start + ZIP_HEADER_BYTES)?;
        let [flags, method, name, extra] =
            [6, 8, 26, 28].map(|at| usize::from(u16::from_le_bytes([header[at], header[at + 1]])));
        let data = start + ZIP_HEADER_BYTES + name + extra;
        // No method has a higher number (APPNOTE 4.4.5), so the signature is there by chance.
        if method > 99 || data > self.file.len() {
            return None;
        }
        let is_encrypted = flags & 1 == 1;
        if is_encrypted || method != 8 {
            // Method 0 stores the entry as it is, where the scan of the archive finds it.
            self.is_incomplete |= is_encrypted || method != 0;
            return None;
        }
        let inflated = self.inflate(DeflateDecoder::new(&self.file[data..]), DeflateDecoder::into_inner, data, spent);
        Some(self.accept(inflated))
    }

    /// A chunk with a keyword, a flag or two, for `iTXt` two more names, and then the text.
    fn png_text(&mut self, is_international: bool, spent: &mut usize) -> Option<Member> {
        let head = &self.file[self.at..self.file.len().min(self.at + ATTEMPT_BYTES)];
        let after_zero = |from: usize| Some(from + memchr::memchr(0, head.get(from..)?)? + 1);
        let flags = after_zero(0)?;
        let start = self.at + if is_international { after_zero(after_zero(flags + 2)?)? } else { flags + 1 };
        let stream = self.file.get(start..).filter(|stream| has_zlib_header(stream))?;
        let inflated = self.inflate(ZlibDecoder::new(stream), ZlibDecoder::into_inner, start, spent);
        (inflated.is_whole || inflated.content.len() >= CHANCE_BYTES).then(|| self.accept(inflated))
    }

    /// Damage in a stream is no reason for a refusal: readers tolerate it, and show no more than is unpacked here.
    fn pdf_stream(&mut self, keyword: Range<usize>, spent: &mut usize) -> Option<Member> {
        let before = &self.file[keyword.start.saturating_sub(DICTIONARY_BYTES)..keyword.start];
        if !self.is_pdf || before.ends_with(b"end") {
            return None;
        }
        *spent += before.len();
        let dictionary = &before[memmem::rfind(before, b" obj").unwrap_or(0)..];
        let rest = &self.file[keyword.end..];
        let is_image = IMAGE.is_match(dictionary);
        let is_ascii85 = memmem::find(dictionary, b"/ASCII85Decode").is_some();
        self.is_incomplete |= !is_image && UNSUPPORTED_FILTER.is_match(dictionary);
        if !is_image && !is_ascii85 && !is_zlib(rest) {
            return None;
        }
        let body = &rest[..memmem::find(rest, b"endstream").unwrap_or(rest.len())];
        self.at = keyword.end + body.len();
        let covers = (is_image || is_ascii85).then_some(keyword.end..self.at);
        if is_image {
            return Some(Member { content: Vec::new(), covers });
        }
        let mut content = if is_ascii85 { ascii85(body) } else { body.to_vec() };
        if has_zlib_header(&content) {
            content = self.read(&mut ZlibDecoder::new(&content[..]), spent).0;
        }
        Some(Member { content: shown_text(content), covers })
    }
}

/// Spells out and joins the strings of a PDF's page, as a reader shows them. Any other stream stays as it is.
fn shown_text(content: Vec<u8>) -> Vec<u8> {
    if !TEXT_OPERATOR.is_match(&content) {
        return content;
    }
    let spelled = HEX_STRING.replace_all(&content, |string: &Captures<'_>| {
        let digits = &string[0][1..string[0].len() - 1];
        [&b"("[..], &HEXLOWER_PERMISSIVE.decode(digits).unwrap_or_default(), b")"].concat()
    });
    let space = |groups: &Captures<'_>| if groups.get(1).is_some() { &b" "[..] } else { b"" };
    KERNING.replace_all(&spelled, space).into_owned()
}

/// Decodes ASCII85 (ISO 32000-1, 7.4.3).
fn ascii85(text: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut group = Vec::with_capacity(5);
    let mut flush = |group: &mut Vec<u8>| {
        let length = group.len().saturating_sub(1);
        group.resize(5, b'u');
        let value = group.drain(..).fold(0_u32, |sum, digit| sum.wrapping_mul(85).wrapping_add((digit - b'!').into()));
        bytes.extend_from_slice(&value.to_be_bytes()[..length]);
    };
    for byte in text.iter().take_while(|byte| **byte != b'~') {
        match byte {
            b'z' if group.is_empty() => group.extend_from_slice(b"!!!!!"),
            b'!'..=b'u' => group.push(*byte),
            _ => {}
        }
        if group.len() == 5 {
            flush(&mut group);
        }
    }
    flush(&mut group);
    bytes
}
