//! Reads a PDF: the text of its pages as a reader shows it, the strings of its objects, and its other streams.
//!
//! Text is stored as codes of a font. A font that does not say which characters those are makes the file unreadable.

use super::packed::{ATTEMPT_BYTES, UNPACKED_BYTES};
use lopdf::content::{Content, Operation};
use lopdf::xref::XrefEntry;
use lopdf::{Dictionary, Document, Encoding, LoadOptions, Object, ObjectId, Stream, decode_text_string};
use memchr::memmem;
use std::collections::{BTreeMap, BTreeSet};

/// A line that ends with a word of this length may have been broken inside a secret.
const WRAPPED_CHARS: usize = 16;
const LIGATURES: [(char, &str); 5] = [('ﬀ', "ff"), ('ﬁ', "fi"), ('ﬂ', "fl"), ('ﬃ', "ffi"), ('ﬄ', "ffl")];

pattern!(TEXT_OPERATOR = r"(?: \] \s* TJ | [>)] \s* Tj ) (?: \s | $ )");
pattern!(STREAM_BODY = r"(?s) stream \r? \n .*? endstream");

/// All that a PDF has, apart from its pixels.
#[derive(Debug, Default)]
pub struct Pdf {
    /// Texts and attached files, each to be inspected like a file of its own.
    pub files: Vec<Vec<u8>>,
    /// Fonts, drawings and the like, which may have readable strings.
    pub rest: Vec<Vec<u8>>,
    /// Whether something could not be read.
    pub is_incomplete: bool,
}

type Fonts<'d> = BTreeMap<Vec<u8>, &'d Dictionary>;

/// One revision of a file, while it is read.
struct Revision<'d> {
    document: &'d Document,
    pdf: &'d mut Pdf,
    spent: &'d mut usize,
    /// By the address of their font. `None` if it does not say what its codes stand for.
    encodings: BTreeMap<*const Dictionary, Option<Encoding<'d>>>,
}

/// A page's text in two readings, because only the widths of its glyphs could tell where its words end.
#[derive(Default)]
struct Text {
    /// Has a space wherever the position jumps.
    spaced: String,
    /// Has none there, and joins the lines that seem to be broken inside a word.
    joined: String,
    /// The height of the current line, and of the last text.
    y: f32,
    shown_y: f32,
    has_jumped: bool,
    last_run_chars: usize,
}

impl Pdf {
    /// `spent` counts the request's bytes towards [`UNPACKED_BYTES`].
    pub fn read(file: &[u8], spent: &mut usize) -> Pdf {
        let mut pdf = Pdf::default();
        let Some(mut revisions) = pdf.read_revision(file, spent) else {
            return Pdf { rest: vec![file.to_vec()], is_incomplete: true, ..pdf };
        };
        pdf.rest.push(STREAM_BODY.replace_all(file, &b" "[..]).into_owned());
        // An edit that is appended leaves the earlier text in the file.
        let ends = Vec::from_iter(memmem::find_iter(file, b"%%EOF").map(|at| at + 5));
        for end in ends.iter().rev().skip(1) {
            if revisions > 1 && pdf.read_revision(&file[..*end], spent).is_some() {
                revisions -= 1;
            }
        }
        pdf.is_incomplete |= revisions > 1;
        pdf
    }

    /// Returns how many revisions lead up to it.
    fn read_revision(&mut self, file: &[u8], spent: &mut usize) -> Option<usize> {
        *spent += ATTEMPT_BYTES + file.len();
        let options = LoadOptions::with_max_decompressed_size(UNPACKED_BYTES.checked_sub(*spent)?);
        let document = Document::load_mem_with_options(file, options).ok().filter(|it| !it.is_encrypted())?;
        // The library leaves out an object that it cannot parse.
        let is_there = |number: u32| document.objects.range((number, 0)..=(number, u16::MAX)).next().is_some();
        let mut listed = document.reference_table.entries.iter();
        self.is_incomplete |= !document.was_encrypted()
            && listed.any(|(number, entry)| {
                matches!(entry, XrefEntry::Normal { .. } | XrefEntry::Compressed { .. }) && !is_there(*number)
            });
        Revision { document: &document, pdf: self, spent, encodings: BTreeMap::new() }.read();
        Some(document.revision_count())
    }
}

impl<'d> Revision<'d> {
    fn read(mut self) {
        let document = self.document;
        let mut drawn = BTreeSet::<ObjectId>::new();
        for page in document.page_iter() {
            let mut content = Vec::new();
            for id in document.get_page_contents(page) {
                drawn.insert(id);
                let stream = document.get_object(id).and_then(Object::as_stream).ok();
                content.extend(stream.and_then(|stream| self.unpack(stream)).unwrap_or_default());
                content.push(b'\n');
            }
            self.draw(content, &document.get_page_fonts(page).unwrap_or_default());
        }
        let mut strings = Vec::new();
        for (id, object) in &document.objects {
            collect_strings(object, &mut strings);
            if let Some(stream) = object.as_stream().ok().filter(|_| !drawn.contains(id)) {
                self.read_stream(stream);
            }
        }
        self.pdf.files.push(strings);
        for id in self.attachments() {
            let stream = document.get_object(id).and_then(Object::as_stream).ok();
            let file = stream.and_then(|stream| self.unpack(stream));
            self.pdf.files.extend(file);
        }
    }

    /// The streams that a file specification names.
    fn attachments(&self) -> BTreeSet<ObjectId> {
        let mut found = BTreeSet::new();
        let mut open = Vec::from_iter(self.document.objects.values());
        while let Some(object) = open.pop() {
            if let Ok(files) = object.as_dict().and_then(|it| self.document.get_dict_in_dict(it, b"EF")) {
                found.extend(files.iter().filter_map(|(_, file)| file.as_reference().ok()));
            }
            open.extend(children(object));
        }
        found
    }

    fn read_stream(&mut self, stream: &'d Stream) {
        let name = |key: &[u8]| stream.dict.get(key).and_then(Object::as_name).unwrap_or_default();
        // The objects in a stream are read like all others.
        if name(b"Subtype") == b"Image" || matches!(name(b"Type"), b"XRef" | b"ObjStm") {
            return;
        }
        let Some(content) = self.unpack(stream) else { return };
        if !TEXT_OPERATOR.is_match(&content) {
            return self.pdf.rest.push(content);
        }
        let document = self.document;
        let fonts =
            document.get_dict_in_dict(&stream.dict, b"Resources").and_then(|it| document.get_dict_in_dict(it, b"Font"));
        let font = |(name, font): (&Vec<u8>, &'d Object)| {
            Some((name.clone(), document.dereference(font).ok()?.1.as_dict().ok()?))
        };
        let is_font =
            stream.dict.has(b"Length1") || matches!(name(b"Subtype"), b"Type1C" | b"CIDFontType0C" | b"OpenType");
        if is_font {
            self.pdf.rest.push(content);
        } else {
            self.draw(content, &fonts.into_iter().flatten().filter_map(font).collect());
        }
    }

    fn unpack(&mut self, stream: &Stream) -> Option<Vec<u8>> {
        let content =
            UNPACKED_BYTES.checked_sub(*self.spent).and_then(|room| stream.get_plain_content_with_limit(room).ok());
        // A stream that fails may have taken all the room, and so must not be followed by thousands of others.
        *self.spent += content.as_ref().map_or(UNPACKED_BYTES / 8, |it| ATTEMPT_BYTES + it.len());
        self.pdf.is_incomplete |= content.is_none();
        content
    }

    /// Follows the operators of a page or a form.
    fn draw(&mut self, content: Vec<u8>, fonts: &Fonts<'d>) {
        let (mut text, mut font, mut saved_fonts) = (Text::default(), None, Vec::new());
        // Each open span of marked content, and whether it has stated its own text.
        let mut spans = Vec::new();
        let mut covered = String::new();
        for operation in Content::decode_iter(&content) {
            let Ok(Operation { operator, operands }) = operation else {
                self.pdf.is_incomplete = true;
                break;
            };
            match operator.as_str() {
                "Tf" => font = operands.first().and_then(|name| fonts.get(name.as_name().ok()?)).copied(),
                "q" => saved_fonts.push(font),
                "Q" => font = saved_fonts.pop().unwrap_or(font),
                "BMC" | "BDC" => {
                    let stated = operands
                        .get(1)
                        .and_then(|it| decode_text_string(it.as_dict().ok()?.get(b"ActualText").ok()?).ok());
                    spans.push(stated.inspect(|stated| text.show(stated)).is_some());
                }
                "EMC" => _ = spans.pop(),
                _ => text.move_by(&operator, &operands),
            }
            let shown = operands.last().filter(|_| matches!(operator.as_str(), "Tj" | "TJ" | "'" | "\""));
            for part in shown.into_iter().flat_map(|it| it.as_array().map_or(std::slice::from_ref(it), Vec::as_slice)) {
                let Ok(codes) = part.as_str() else {
                    // A wide adjustment stands for a space.
                    text.show(if part.as_float().is_ok_and(|by| by <= -200.0) { " " } else { "" });
                    continue;
                };
                match (font.and_then(|font| self.decode(font, codes)), spans.contains(&true)) {
                    (decoded, true) => covered += &decoded.unwrap_or_default(),
                    (Some(decoded), _) if !decoded.contains(['\0', char::REPLACEMENT_CHARACTER]) => text.show(&decoded),
                    (decoded, _) => {
                        self.pdf.is_incomplete |= !codes.is_empty();
                        text.show(&decoded.unwrap_or_default());
                    }
                }
            }
        }
        *self.spent += text.spaced.len() + covered.len();
        self.pdf.files.extend([text.spaced, text.joined, covered].map(|text| text.replace('\0', "").into_bytes()));
        self.pdf.rest.push(content);
    }

    fn decode(&mut self, font: &'d Dictionary, codes: &[u8]) -> Option<String> {
        let (document, spent) = (self.document, &mut *self.spent);
        let encoding = self.encodings.entry(std::ptr::from_ref(font)).or_insert_with(|| {
            *spent += ATTEMPT_BYTES;
            let encoding = font.get_font_encoding_with_limit(document, UNPACKED_BYTES.checked_sub(*spent)?).ok()?;
            is_stated(document, font, &encoding).then_some(encoding)
        });
        encoding.as_ref()?.bytes_to_string(codes).ok()
    }
}

/// Whether the font says so itself. The library assumes the standard encoding wherever it finds no other.
fn is_stated(document: &Document, font: &Dictionary, encoding: &Encoding<'_>) -> bool {
    let stated = font.get_deref(b"Encoding", document).ok();
    match (encoding, font.get(b"Subtype").and_then(Object::as_name).unwrap_or_default()) {
        (Encoding::UnicodeMapEncoding(_) | Encoding::SimpleEncoding(_), _) => true,
        _ if font.has(b"ToUnicode") => false,
        (_, b"Type0") => false,
        (Encoding::Differences(_), _) => true,
        _ if stated.is_some_and(|it| it.as_dict().is_ok_and(|it| it.has(b"Differences"))) => false,
        // The encoding that is built into such a font has ASCII in its usual places.
        (_, b"Type1" | b"MMType1") => true,
        _ => stated.is_some(),
    }
}

impl Text {
    fn move_by(&mut self, operator: &str, operands: &[Object]) {
        let last = operands.last().and_then(|it| it.as_float().ok()).unwrap_or_default();
        match operator {
            "BT" => self.y = 0.0,
            "Tm" => self.y = last,
            "Td" | "TD" => self.y += last,
            "T*" | "'" | "\"" => self.shown_y = f32::NAN,
            _ => return,
        }
        // Some programs place each glyph by itself.
        self.has_jumped |= operator == "BT" || self.last_run_chars > 1;
    }

    fn show(&mut self, run: &str) {
        if run.is_empty() {
            return;
        }
        let is_same_line = (self.y - self.shown_y).abs() < 0.01;
        if !is_same_line {
            self.spaced.push('\n');
            let word = self.joined.chars().rev().take(WRAPPED_CHARS).take_while(|it| !it.is_whitespace()).count();
            if word < WRAPPED_CHARS && !self.joined.ends_with(['-', '_']) {
                self.joined.push('\n');
            }
        } else if self.has_jumped {
            self.spaced.push(' ');
        }
        let run = LIGATURES.iter().fold(run.to_owned(), |run, (ligature, letters)| run.replace(*ligature, letters));
        self.spaced += &run;
        self.joined += &run;
        (self.shown_y, self.has_jumped, self.last_run_chars) = (self.y, false, run.chars().count());
    }
}

fn children(object: &Object) -> Vec<&Object> {
    match object {
        Object::Array(items) => items.iter().collect(),
        Object::Dictionary(dictionary) | Object::Stream(Stream { dict: dictionary, .. }) => {
            dictionary.iter().map(|(_, value)| value).collect()
        }
        _ => Vec::new(),
    }
}

/// Adds the strings of an object, such as a form's values or a link's address, each on a line.
fn collect_strings(object: &Object, lines: &mut Vec<u8>) {
    let mut open = vec![object];
    while let Some(object) = open.pop() {
        if let Ok(text) = decode_text_string(object) {
            lines.extend(text.replace(|it: char| it.is_control() && !it.is_whitespace(), " ").bytes().chain(*b"\n"));
        }
        open.extend(children(object));
    }
}
