//! Edits the strings of a JSON text in place.
//!
//! Parsing into a tree and printing it again would reorder fields, round numbers and hide all but the last of two
//! fields with the same name. Here every string is seen, and whatever is not edited keeps its bytes.

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::ops::Range;

/// Deeper texts are refused.
const DEPTH_MAX: usize = 64;
/// Paths are cut to this length, since each string has a copy of its path.
const PATH_BYTES: usize = 256;

/// A string in a JSON text.
#[derive(Clone, Debug)]
pub struct Text {
    /// The names of the fields that lead to it, joined by dots. `None` for the name of a field.
    pub path: Option<String>,
    /// Its value.
    pub value: String,
    /// Where it is, with its quotes.
    pub span: Range<usize>,
}

impl Text {
    /// The name of the field that holds it.
    pub fn field(&self) -> &str {
        self.path.as_ref().and_then(|path| path.rsplit('.').next()).unwrap_or_default()
    }

    /// The edit of the JSON text that makes these edits to the value; `None` if there are none.
    pub fn edited(&self, edits: Vec<Edit>) -> Option<Edit> {
        let value = (!edits.is_empty()).then(|| apply(self.value.as_bytes(), edits))?;
        Some((self.span.clone(), serde_json::Value::from(String::from_utf8_lossy(&value)).to_string()))
    }
}

/// A range and what replaces it.
pub type Edit = (Range<usize>, String);

/// Makes edits. Ranges that overlap are replaced as a whole, by the first one's text.
pub fn apply(text: &[u8], mut edits: Vec<Edit>) -> Vec<u8> {
    edits.sort_by_key(|(range, _)| range.start);
    let (mut edited, mut end) = (Vec::with_capacity(text.len()), 0);
    for (range, instead) in edits {
        if range.start >= end {
            edited.extend_from_slice(&text[end..range.start]);
            edited.extend_from_slice(instead.as_bytes());
        }
        end = end.max(range.end);
    }
    edited.extend_from_slice(&text[end..]);
    edited
}

/// Pieces of text that their reader puts together.
#[derive(Debug, Default)]
pub struct Joined {
    /// The whole.
    pub text: String,
    /// The caller's number of each piece, and its place in the whole.
    pieces: Vec<(usize, Range<usize>)>,
}

impl Joined {
    /// Appends a piece.
    pub fn push(&mut self, number: usize, piece: &str) {
        self.pieces.push((number, self.text.len()..self.text.len() + piece.len()));
        self.text.push_str(piece);
    }

    /// Turns an edit of the whole into edits of the pieces. The first of them gets the new text.
    pub fn spread(&self, (range, mut instead): Edit) -> Vec<(usize, Edit)> {
        let first = self.pieces.partition_point(|(_, piece)| piece.end <= range.start);
        let touched = self.pieces[first..].iter().take_while(|(_, piece)| piece.start < range.end);
        let within =
            |piece: &Range<usize>| range.start.saturating_sub(piece.start)..range.end.min(piece.end) - piece.start;
        touched.map(|(number, piece)| (*number, (within(piece), std::mem::take(&mut instead)))).collect()
    }
}

/// The strings of a JSON text, and the fields that are to be dropped from it.
#[derive(Debug, Default)]
pub struct Document {
    /// In the order of the text, without those of dropped fields.
    pub texts: Vec<Text>,
    /// One edit for each dropped field.
    pub dropped: Vec<Edit>,
}

impl Document {
    /// Reads a text; `None` if it is not JSON, or too deep. `drop` has the paths of fields.
    pub fn read(json: &[u8], drop: &[String]) -> Option<Document> {
        let mut document = Document::default();
        document.walk(json, serde_json::from_slice(json).ok()?, ("", 0), drop)?;
        Some(document)
    }

    fn walk(&mut self, json: &[u8], raw: &RawValue, (path, depth): (&str, usize), drop: &[String]) -> Option<()> {
        match raw.get().as_bytes().first().filter(|_| depth <= DEPTH_MAX)? {
            b'"' => self.texts.push(text(json, raw, Some(path.to_owned()))?),
            b'[' => {
                let items: Vec<&RawValue> = serde_json::from_str(raw.get()).ok()?;
                items.into_iter().try_for_each(|item| self.walk(json, item, (path, depth + 1), drop))?;
            }
            b'{' => {
                let (Fields(fields), mut has_kept) = (serde_json::from_str(raw.get()).ok()?, false);
                for (index, (name, value)) in fields.iter().enumerate() {
                    let (name, end) = (text(json, name, None)?, span(json, value).end);
                    let path = if path.is_empty() { name.value.clone() } else { [path, ".", &name.value].concat() };
                    if drop.contains(&path) {
                        // A comma goes with the field: the one before it, unless it is the first that is left.
                        let range = match has_kept {
                            true => span(json, fields[index - 1].1).end..end,
                            false => {
                                name.span.start..fields.get(index + 1).map_or(end, |next| span(json, next.0).start)
                            }
                        };
                        self.dropped.push((range, String::new()));
                    } else {
                        has_kept = true;
                        self.texts.push(name);
                        let tail = &path[path.ceil_char_boundary(path.len().saturating_sub(PATH_BYTES))..];
                        self.walk(json, value, (tail, depth + 1), drop)?;
                    }
                }
            }
            _ => {}
        }
        Some(())
    }
}

fn text(json: &[u8], raw: &RawValue, path: Option<String>) -> Option<Text> {
    // Read as bytes, because JavaScript clients send half a surrogate pair when they cut a string.
    let value: serde_bytes::ByteBuf = serde_json::from_str(raw.get()).ok()?;
    let value = String::from_utf8(value.into_vec()).unwrap_or_else(|it| String::from_utf8_lossy(it.as_bytes()).into());
    Some(Text { path, value, span: span(json, raw) })
}

/// Where a value is in the text from which it is borrowed.
fn span(json: &[u8], raw: &RawValue) -> Range<usize> {
    let start = raw.get().as_ptr().addr() - json.as_ptr().addr();
    start..start + raw.get().len()
}

/// All fields of an object, in order.
struct Fields<'j>(Vec<(&'j RawValue, &'j RawValue)>);

impl<'j> Deserialize<'j> for Fields<'j> {
    fn deserialize<D: Deserializer<'j>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Fields(Vec::new()))
    }
}

impl<'j> Visitor<'j> for Fields<'j> {
    type Value = Self;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<M: MapAccess<'j>>(mut self, mut map: M) -> Result<Self, M::Error> {
        while let Some(field) = map.next_entry()? {
            self.0.push(field);
        }
        Ok(self)
    }
}
