//! Recognises binary formats, and unpacks gzip, zlib, ZIP, tar and the text of a PNG.
//!
//! Compressed streams are found by their signatures anywhere in a file, not through its directory. That covers files that
//! were appended to others, and files that were cut short. But a file counts as read only if its own format is known.

use flate2::bufread::{DeflateDecoder, GzDecoder, ZlibDecoder};
use memchr::memmem;
use std::borrow::Cow;
use std::io::Read;
use std::ops::Range;

/// The most that is unpacked for one request.
pub const UNPACKED_BYTES: usize = 64 << 20;
/// What each attempt counts towards that limit, so that a file full of signatures cannot take long.
pub const ATTEMPT_BYTES: usize = 1_024;
/// Random bytes that look like the start of a stream fail before they yield this much.
const CHANCE_BYTES: usize = 4_096;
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
pattern!(STREAM = r"\x1F\x8B\x08 | PK\x03\x04 | [zi]TXt");
pattern!(PDF = r"^ \s* %PDF-");
pattern! {
    /// The end of a paragraph or a cell in the formats of Office and OpenDocument.
    PARAGRAPH_END = r"</ (?: [wa]:p | si | is | text:[ph] ) > | <w: (?: br | tab ) \b [^>]* >"
}
pattern!(TAG = r"< [^>]* >");

pub fn is_pdf(file: &[u8]) -> bool {
    PDF.is_match(file)
}

/// The text of a document in XML. A word processor may split a word among several elements.
pub fn without_markup(file: &[u8]) -> Option<Vec<u8>> {
    let is_document = file.trim_prefix("\u{feff}".as_bytes()).starts_with(b"<?xml") && PARAGRAPH_END.is_match(file);
    is_document.then(|| TAG.replace_all(&PARAGRAPH_END.replace_all(file, &b"\n"[..]), &b""[..]).into_owned())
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
pub struct Member<'f> {
    /// As much of it as could be unpacked.
    pub content: Cow<'f, [u8]>,
    /// Its place in the file, if it is stored as it is. Those bytes need no second scan.
    pub covers: Option<Range<usize>>,
}

/// Goes through the streams of a file.
#[derive(Debug)]
pub struct Members<'f> {
    file: &'f [u8],
    at: usize,
    format: Format,
    /// Where the remaining files of a tar archive are, the next one last.
    entries: Vec<Range<usize>>,
    /// Whether some content could not be unpacked.
    pub is_incomplete: bool,
}

/// What the bytes around the streams of a file are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    /// Headers, samples or text, all of which a scan of strings covers.
    Readable,
    /// The same, and each file that it has is listed.
    Tar,
    /// Nothing but streams, and perhaps zeros behind them.
    Streams,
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
        let mut members = Members { file, at: 0, format: Format::Readable, entries: Vec::new(), is_incomplete: false };
        if file.get(257..262) == Some(b"ustar") {
            members.format = Format::Tar;
            members.is_incomplete = members.list_tar().is_none();
            members.entries.reverse();
        } else if file.starts_with(b"\x1f\x8b\x08") || is_zlib(file) {
            members.format = Format::Streams;
        } else {
            // Text with zero bytes or control characters is still text. Compressed data is never valid UTF-8.
            let is_zip = file.starts_with(b"PK\x03\x04") && memmem::rfind(file, b"PK\x05\x06").is_some();
            members.is_incomplete = !(is_media(file) || is_zip || str::from_utf8(file).is_ok());
        }
        members.is_incomplete |= SEALED.is_match(file) || SEALED_ANYWHERE.is_match(file);
        members
    }

    /// `None` unless only zeros follow its last file.
    fn list_tar(&mut self) -> Option<()> {
        let mut end = 0;
        for entry in tar::Archive::new(self.file).entries().ok()?.raw(true) {
            let entry = entry.ok()?;
            let start = usize::try_from(entry.raw_file_position()).ok()?;
            end = start.checked_add(usize::try_from(entry.header().entry_size().ok()?).ok()?)?;
            self.entries.push(start.min(self.file.len())..end.min(self.file.len()));
        }
        is_padding(self.file.get(end..)?).then_some(())
    }

    /// The next stream. `spent` counts the request's bytes towards [`UNPACKED_BYTES`].
    pub fn next(&mut self, spent: &mut usize) -> Option<Member<'f>> {
        if let Some(entry) = self.entries.pop() {
            return Some(self.stored(entry));
        } else if self.format == Format::Tar && !self.is_incomplete {
            return None;
        } else if self.at == 0 && is_zlib(self.file) {
            let inflated = self.inflate(ZlibDecoder::new(self.file), ZlibDecoder::into_inner, 0, spent);
            return Some(self.accept(inflated));
        }
        let rest = &self.file[self.at..];
        self.is_incomplete |= self.format == Format::Streams && !rest.starts_with(b"\x1f\x8b\x08") && !is_padding(rest);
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
                kind => self.png_text(kind == b'i', spent),
            };
            if member.is_some() {
                return member;
            }
        }
        None
    }

    fn stored(&mut self, place: Range<usize>) -> Member<'f> {
        self.at = self.at.max(place.end);
        Member { content: Cow::Borrowed(&self.file[place.clone()]), covers: Some(place) }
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

    fn accept(&mut self, Inflated { content, end, is_whole }: Inflated) -> Member<'f> {
        self.is_incomplete |= !is_whole;
        self.at = end.max(self.at + 1).min(self.file.len());
        Member { content: content.into(), covers: None }
    }

    fn gzip(&mut self, start: usize, follows_stream: bool, spent: &mut usize) -> Option<Member<'f>> {
        let inflated = self.inflate(GzDecoder::new(&self.file[start..]), GzDecoder::into_inner, start, spent);
        (inflated.is_whole || follows_stream || inflated.content.len() >= CHANCE_BYTES).then(|| {
            self.at = start;
            self.accept(inflated)
        })
    }

    fn zip_entry(&mut self, start: usize, spent: &mut usize) -> Option<Member<'f>> {
        let header = self.file.get(start..start + ZIP_HEADER_BYTES)?;
        let [flags, method, name, extra] =
            [6, 8, 26, 28].map(|at| usize::from(u16::from_le_bytes([header[at], header[at + 1]])));
        let data = start + ZIP_HEADER_BYTES + name + extra;
        // No method has a higher number (APPNOTE 4.4.5), so the signature is there by chance.
        if method > 99 || data > self.file.len() {
            return None;
        }
        let is_encrypted = flags & 1 == 1;
        if is_encrypted || ![0, 8].contains(&method) {
            self.is_incomplete = true;
            return None;
        } else if method == 0 {
            // A writer that streams puts the length behind the data (APPNOTE 4.3.9).
            let stated = u32::from_le_bytes([header[18], header[19], header[20], header[21]]) as usize;
            let length = if flags & 8 == 0 || stated > 0 {
                Some(stated)
            } else {
                memmem::find(&self.file[data..], b"PK\x07\x08")
            };
            let end = length.map(|length| data + length).filter(|end| *end <= self.file.len());
            self.is_incomplete |= end.is_none();
            return Some(self.stored(data..end.unwrap_or(self.file.len())));
        }
        let inflated = self.inflate(DeflateDecoder::new(&self.file[data..]), DeflateDecoder::into_inner, data, spent);
        Some(self.accept(inflated))
    }

    /// A chunk with a keyword, a flag or two, for `iTXt` two more names, and then the text.
    fn png_text(&mut self, is_international: bool, spent: &mut usize) -> Option<Member<'f>> {
        let head = &self.file[self.at..self.file.len().min(self.at + ATTEMPT_BYTES)];
        let after_zero = |from: usize| Some(from + memchr::memchr(0, head.get(from..)?)? + 1);
        let flags = after_zero(0)?;
        let start = self.at + if is_international { after_zero(after_zero(flags + 2)?)? } else { flags + 1 };
        let stream = self.file.get(start..).filter(|stream| has_zlib_header(stream))?;
        let inflated = self.inflate(ZlibDecoder::new(stream), ZlibDecoder::into_inner, start, spent);
        (inflated.is_whole || inflated.content.len() >= CHANCE_BYTES).then(|| self.accept(inflated))
    }
}

fn is_padding(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}
