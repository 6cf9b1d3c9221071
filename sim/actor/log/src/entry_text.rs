//! Writes entries as text for stories, in the form of a derived `Debug`.
//!
//! An entry need not implement `Debug`, so the text comes from `Serialize`. It thus shows just what is stored.

use serde::ser::{self, Serialize};
use std::fmt::{self, Write};

/// The text of an entry ends with the first item that begins after this many bytes.
const TEXT_BYTES_MAX: usize = 600;
/// Longer or unprintable bytes are only counted.
const SHOWN_BYTES_MAX: usize = 40;

#[cold]
pub(crate) fn of_all<T: Serialize>(entries: &[T]) -> Vec<String> {
    entries.iter().map(of).collect()
}

fn of<T: Serialize>(entry: &T) -> String {
    let mut writer = Writer(String::new());
    if entry.serialize(&mut writer).is_err() {
        writer.0.push_str("...");
    }
    writer.0
}

struct Writer(String);

/// A value whose opening bracket is written.
struct Items<'w> {
    writer: &'w mut Writer,
    closing: &'static str,
    is_first: bool,
}

impl Writer {
    fn open(&mut self, name: &str, opening: &str, closing: &'static str) -> Items<'_> {
        self.0.extend([name, opening]);
        Items { writer: self, closing, is_first: true }
    }

    fn wrap<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) -> fmt::Result {
        let mut items = self.open(name, "(", ")");
        items.add(None, value)?;
        items.close()
    }
}

impl Items<'_> {
    fn add<T: Serialize + ?Sized>(&mut self, field: Option<&str>, value: &T) -> fmt::Result {
        if !std::mem::take(&mut self.is_first) {
            self.writer.0.push_str(", ");
        }
        if self.writer.0.len() > TEXT_BYTES_MAX {
            return Err(fmt::Error);
        }
        self.writer.0.extend(field.into_iter().flat_map(|field| [field, ": "]));
        value.serialize(&mut *self.writer)
    }

    fn close(self) -> fmt::Result {
        self.writer.0.write_str(self.closing)
    }
}

/// Implements the methods for values that `Debug` can write.
macro_rules! plain {
    ($($method:ident: $type:ty),*) => {
        $(fn $method(self, value: $type) -> fmt::Result {
            write!(self.0, "{value:?}")
        })*
    };
}

impl<'w> ser::Serializer for &'w mut Writer {
    type Ok = ();
    type Error = fmt::Error;
    type SerializeSeq = Items<'w>;
    type SerializeTuple = Items<'w>;
    type SerializeTupleStruct = Items<'w>;
    type SerializeTupleVariant = Items<'w>;
    type SerializeMap = Items<'w>;
    type SerializeStruct = Items<'w>;
    type SerializeStructVariant = Items<'w>;

    plain!(serialize_bool: bool, serialize_char: char, serialize_f32: f32, serialize_f64: f64);
    plain!(serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64, serialize_i128: i128);
    plain!(serialize_u8: u8, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64, serialize_u128: u128);

    fn serialize_str(self, text: &str) -> fmt::Result {
        let end = text.char_indices().nth(TEXT_BYTES_MAX).map_or(text.len(), |(end, _)| end);
        write!(self.0, "{:?}{}", &text[..end], if end < text.len() { "..." } else { "" })
    }
    fn serialize_bytes(self, bytes: &[u8]) -> fmt::Result {
        match bytes.len() {
            ..=SHOWN_BYTES_MAX if bytes.iter().all(|byte| matches!(byte, b' '..=b'~')) => {
                write!(self.0, "b\"{}\"", bytes.escape_ascii())
            }
            len => write!(self.0, "{len} bytes"),
        }
    }
    fn serialize_none(self) -> fmt::Result {
        self.0.write_str("None")
    }
    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> fmt::Result {
        self.wrap("Some", value)
    }
    fn serialize_unit(self) -> fmt::Result {
        self.0.write_str("()")
    }
    fn serialize_unit_struct(self, name: &'static str) -> fmt::Result {
        self.0.write_str(name)
    }
    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> fmt::Result {
        self.0.write_str(variant)
    }
    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &'static str, value: &T) -> fmt::Result {
        self.wrap(name, value)
    }
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> fmt::Result {
        self.wrap(variant, value)
    }
    fn serialize_seq(self, _: Option<usize>) -> Result<Items<'w>, fmt::Error> {
        Ok(self.open("", "[", "]"))
    }
    fn serialize_tuple(self, _: usize) -> Result<Items<'w>, fmt::Error> {
        Ok(self.open("", "(", ")"))
    }
    fn serialize_tuple_struct(self, name: &'static str, _: usize) -> Result<Items<'w>, fmt::Error> {
        Ok(self.open(name, "(", ")"))
    }
    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Items<'w>, fmt::Error> {
        Ok(self.open(variant, "(", ")"))
    }
    fn serialize_map(self, _: Option<usize>) -> Result<Items<'w>, fmt::Error> {
        Ok(self.open("", "{", "}"))
    }
    fn serialize_struct(self, name: &'static str, _: usize) -> Result<Items<'w>, fmt::Error> {
        Ok(self.open(name, " { ", " }"))
    }
    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Items<'w>, fmt::Error> {
        Ok(self.open(variant, " { ", " }"))
    }
}

/// Implements the traits for sequences, and with the name of a parameter those for fields.
macro_rules! items {
    ($($trait:ident::$method:ident($($field:ident)?)),*) => {
        $(impl ser::$trait for Items<'_> {
            type Ok = ();
            type Error = fmt::Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $($field: &'static str,)? value: &T) -> fmt::Result {
                self.add([$($field)?].first().copied(), value)
            }
            fn end(self) -> fmt::Result {
                self.close()
            }
        })*
    };
}

items! {
    SerializeSeq::serialize_element(),
    SerializeTuple::serialize_element(),
    SerializeTupleStruct::serialize_field(),
    SerializeTupleVariant::serialize_field(),
    SerializeStruct::serialize_field(field),
    SerializeStructVariant::serialize_field(field)
}

impl ser::SerializeMap for Items<'_> {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> fmt::Result {
        self.add(None, key)
    }
    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> fmt::Result {
        self.writer.0.push_str(": ");
        value.serialize(&mut *self.writer)
    }
    fn end(self) -> fmt::Result {
        self.close()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::Blob;
    use std::collections::BTreeMap;

    #[derive(Debug, serde::Serialize)]
    enum Entry {
        Empty,
        One(Option<i8>),
        Two(char, ()),
        Named { list: Vec<(bool, f32)>, map: BTreeMap<u64, String> },
    }

    #[test]
    fn an_entry_reads_like_its_derived_debug_text() {
        let named = Entry::Named { list: vec![(true, 0.5)], map: [(1, "a\n".to_owned()), (2, "é".to_owned())].into() };
        for entry in [Entry::Empty, Entry::One(Some(-1)), Entry::One(None), Entry::Two('x', ()), named] {
            assert_eq!(of(&entry), format!("{entry:?}"));
        }
    }

    #[test]
    fn large_values_are_cut() {
        assert_eq!(of(&[Blob::from(b"ok".to_vec()), Blob::from(vec![0; 9])]), "(b\"ok\", 9 bytes)");
        for text in [of(&vec![7; 100_000]), of(&"x".repeat(100_000))] {
            assert!(text.len() < TEXT_BYTES_MAX + 10 && text.ends_with("..."), "{text}");
        }
    }
}
