//! Writes bincode 2's standard encoding. Every simulated message is encoded for its hash and its size, and bincode's own
//! encoder makes a call for each number. A property test compares the two.

use crate::address::ID_NAME;
use serde::ser::{self, Serialize, Serializer};
use std::fmt;

/// Appends values to a buffer. The second field, if given, collects the offsets at which process ids and addresses begin.
pub(super) struct Encoder<'a>(pub &'a mut Vec<u8>, pub Option<&'a mut Vec<usize>>);

/// Why a value has no encoding. One word, so that results travel in a register.
#[derive(Debug)]
pub(super) struct Unencodable(Box<Box<str>>);

impl fmt::Display for Unencodable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Unencodable {}

impl ser::Error for Unencodable {
    fn custom<T: fmt::Display>(why: T) -> Self {
        Unencodable(Box::new(why.to_string().into()))
    }
}

/// The first byte of a number of two bytes. Smaller numbers are one byte; the next values announce four, eight and sixteen.
const TWO_BYTES: u8 = 251;

impl Encoder<'_> {
    #[inline]
    fn bytes(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    #[inline]
    fn number(&mut self, number: u64) {
        if number < u64::from(TWO_BYTES) && self.0.len() < self.0.capacity() {
            self.0.push(number as u8);
        } else {
            push_number(self.0, number);
        }
    }

    fn wide(&mut self, number: u128) {
        match u64::try_from(number) {
            Ok(number) => self.number(number),
            Err(_) => self.0.extend([TWO_BYTES + 3].into_iter().chain(number.to_le_bytes())),
        }
    }

    #[inline]
    fn length(&mut self, length: Option<usize>) -> Result<&mut Self, Unencodable> {
        self.number(length.ok_or_else(|| ser::Error::custom("a sequence or map must know its length"))? as u64);
        Ok(self)
    }
}

fn push_number(out: &mut Vec<u8>, number: u64) {
    let [a, b, c, d, e, f, g, h] = number.to_le_bytes();
    match number {
        0x1_0000_0000.. => out.extend_from_slice(&[TWO_BYTES + 2, a, b, c, d, e, f, g, h]),
        0x1_0000.. => out.extend_from_slice(&[TWO_BYTES + 1, a, b, c, d]),
        _ if number >= u64::from(TWO_BYTES) => out.extend_from_slice(&[TWO_BYTES, a, b]),
        _ => out.push(a),
    }
}

/// Implements the methods that cannot fail: their parameters, their result, and what they write.
macro_rules! writes {
    ($this:ident; $($method:ident($($name:tt: $type:ty),*) => $write:expr, $result:expr => $returns:ty;)+) => {
        $(#[inline]
        fn $method($this, $($name: $type),*) -> Result<$returns, Unencodable> {
            $write;
            Ok($result)
        })+
    };
}

type Name = &'static str;

impl Serializer for &mut Encoder<'_> {
    type Ok = ();
    type Error = Unencodable;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    writes! { self;
        serialize_bool(it: bool) => self.0.push(it.into()), () => ();
        serialize_u8(it: u8) => self.0.push(it), () => ();
        serialize_u16(it: u16) => self.number(it.into()), () => ();
        serialize_u32(it: u32) => self.number(it.into()), () => ();
        serialize_u64(it: u64) => self.number(it), () => ();
        serialize_u128(it: u128) => self.wide(it), () => ();
        serialize_i8(it: i8) => self.0.push(it as u8), () => ();
        serialize_i16(it: i16) => self.serialize_i64(it.into())?, () => ();
        serialize_i32(it: i32) => self.serialize_i64(it.into())?, () => ();
        serialize_i64(it: i64) => self.number((it << 1 ^ it >> 63) as u64), () => ();
        serialize_i128(it: i128) => self.wide((it << 1 ^ it >> 127) as u128), () => ();
        serialize_f32(it: f32) => self.bytes(&it.to_le_bytes()), () => ();
        serialize_f64(it: f64) => self.bytes(&it.to_le_bytes()), () => ();
        serialize_char(it: char) => self.bytes(it.encode_utf8(&mut [0; 4]).as_bytes()), () => ();
        serialize_str(it: &str) => self.serialize_bytes(it.as_bytes())?, () => ();
        serialize_bytes(it: &[u8]) => self.length(Some(it.len()))?.bytes(it), () => ();
        serialize_none() => self.0.push(0), () => ();
        serialize_unit() => {}, () => ();
        serialize_unit_struct(_: Name) => {}, () => ();
        serialize_unit_variant(_: Name, index: u32, _: Name) => self.number(index.into()), () => ();
        serialize_seq(length: Option<usize>) => self.length(length)?, self => Self;
        serialize_map(length: Option<usize>) => self.length(length)?, self => Self;
        serialize_tuple(_: usize) => {}, self => Self;
        serialize_tuple_struct(_: Name, _: usize) => {}, self => Self;
        serialize_struct(_: Name, _: usize) => {}, self => Self;
        serialize_tuple_variant(_: Name, index: u32, _: Name, _: usize) => self.number(index.into()), self => Self;
        serialize_struct_variant(_: Name, index: u32, _: Name, _: usize) => self.number(index.into()), self => Self;
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), Unencodable> {
        self.0.push(1);
        value.serialize(self)
    }

    #[inline]
    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: Name, value: &T) -> Result<(), Unencodable> {
        if let Some(ids) = &mut self.1
            && name == ID_NAME
        {
            ids.push(self.0.len());
        }
        value.serialize(self)
    }

    fn serialize_newtype_variant<T>(self, _: Name, index: u32, _: Name, value: &T) -> Result<(), Unencodable>
    where
        T: Serialize + ?Sized,
    {
        self.number(index.into());
        value.serialize(self)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Implements the traits of compound values, whose parts simply follow each other.
macro_rules! compounds {
    ($($compound:ident: $($method:ident($($name:ty)?)),+;)+) => {
        $(impl ser::$compound for &mut Encoder<'_> {
            type Ok = ();
            type Error = Unencodable;
            $(#[inline]
            fn $method<T: Serialize + ?Sized>(&mut self, $(_: $name,)? part: &T) -> Result<(), Unencodable> {
                part.serialize(&mut **self)
            })+
            #[inline]
            fn end(self) -> Result<(), Unencodable> {
                Ok(())
            }
        })+
    };
}

compounds! {
    SerializeSeq: serialize_element();
    SerializeTuple: serialize_element();
    SerializeTupleStruct: serialize_field();
    SerializeTupleVariant: serialize_field();
    SerializeMap: serialize_key(), serialize_value();
    SerializeStruct: serialize_field(Name);
    SerializeStructVariant: serialize_field(Name);
}
