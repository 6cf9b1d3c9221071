//! A deserializer that follows a path into a type, and reports what the type asks for there.
//!
//! It hands a struct only the field on the path, so types that validate their input rarely see a made-up value. The
//! exception is a tuple, whose earlier elements must be built from samples first.

use super::Scalar;
use serde::de::value::StrDeserializer;
use serde::de::{
    self, DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor,
};
use std::any::type_name;
use std::cell::Cell;
use std::fmt;
use std::hash::{Hash, Hasher};
use xxhash_rust::xxh3::Xxh3Default;

/// A probe gives up at this depth, for example in a sample of an enum whose first variant contains the enum.
const DEPTH_MAX: usize = 128;

type Name = &'static str;
type Names = &'static [Name];

/// Probes one type. Each step of the path is the index of a field, variant or element; a map has its key at 0.
pub(super) type Run = fn(&[usize]) -> Report;

/// What a type asked for at the end of a path.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Found {
    Scalar(Scalar),
    Bytes,
    Option,
    List,
    Map,
    Tuple(usize),
    Struct(Name, Names),
    Enum(Name, Names),
}

#[derive(Default)]
pub(super) struct Report {
    /// `None` if the path could not be followed.
    pub found: Cell<Option<Found>>,
    /// The type that asked. The contents of a variant have none that is unique.
    pub visitor: Cell<Option<Name>>,
    /// Identifies the field or variant that the last step selected. Serde lists aliases like further fields, and only this
    /// tells them apart.
    pub selected: Cell<Option<u64>>,
}

pub(super) fn run<T: DeserializeOwned>(path: &[usize]) -> Report {
    let report = Report::default();
    let _ = T::deserialize(Probe { path: Some(path), depth: 0, report: &report });
    report
}

/// Ends a probe, whether it has arrived or not.
#[derive(Debug)]
struct Done;

impl fmt::Display for Done {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the probe has ended")
    }
}

impl std::error::Error for Done {}

impl de::Error for Done {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Done
    }
}

#[derive(Clone, Copy)]
struct Probe<'a> {
    /// The remaining steps; `None` while it builds a sample.
    path: Option<&'a [usize]>,
    depth: usize,
    report: &'a Report,
}

impl<'a> Probe<'a> {
    /// Reports `found` at the end of the path. Before that, returns access to its parts.
    fn enter(self, found: Found, visitor: Option<Name>) -> Result<Parts<'a>, Done> {
        let (step, path) = match self.path {
            Some([step, rest @ ..]) => (Some(*step), Some(rest)),
            Some([]) => {
                if self.report.found.get().is_none() {
                    self.report.found.set(Some(found));
                    self.report.visitor.set(visitor);
                }
                return Err(Done);
            }
            None => (None, None),
        };
        let (len, names) = match found {
            Found::Tuple(len) => (len, &[][..]),
            Found::Struct(_, names) | Found::Enum(_, names) => (names.len(), names),
            _ => (step.map_or(0, |_| 1), &[][..]),
        };
        Ok(Parts { inner: Probe { path, ..self.deeper()? }, step, names, next: 0, len })
    }

    fn deeper(self) -> Result<Probe<'a>, Done> {
        if self.depth < DEPTH_MAX { Ok(Probe { depth: self.depth + 1, ..self }) } else { Err(Done) }
    }

    fn fields<'de, V: Visitor<'de>>(self, found: Found, id: Option<Name>, visitor: V) -> Result<V::Value, Done> {
        let parts = self.enter(found, id)?;
        if parts.step.is_some() { visitor.visit_map(parts) } else { visitor.visit_seq(parts) }
    }
}

/// Implements the methods for values without parts: what they report, and their sample.
macro_rules! samples {
    ($($method:ident: $found:expr => $visit:ident($($sample:expr)?);)+) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Done> {
            self.enter($found, Some(""))?;
            visitor.$visit($($sample)?)
        })+
    };
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Done;

    // Numbers are not zero, for `NonZero`, and sixteen bytes make a UUID.
    samples! {
        deserialize_bool: Found::Scalar(Scalar::Bool) => visit_bool(false);
        deserialize_u8: Found::Scalar(Scalar::U8) => visit_u8(1);
        deserialize_u16: Found::Scalar(Scalar::U16) => visit_u16(1);
        deserialize_u32: Found::Scalar(Scalar::U32) => visit_u32(1);
        deserialize_u64: Found::Scalar(Scalar::U64) => visit_u64(1);
        deserialize_u128: Found::Scalar(Scalar::U128) => visit_u128(1);
        deserialize_i8: Found::Scalar(Scalar::I8) => visit_i8(1);
        deserialize_i16: Found::Scalar(Scalar::I16) => visit_i16(1);
        deserialize_i32: Found::Scalar(Scalar::I32) => visit_i32(1);
        deserialize_i64: Found::Scalar(Scalar::I64) => visit_i64(1);
        deserialize_i128: Found::Scalar(Scalar::I128) => visit_i128(1);
        deserialize_f32: Found::Scalar(Scalar::F32) => visit_f32(1.0);
        deserialize_f64: Found::Scalar(Scalar::F64) => visit_f64(1.0);
        deserialize_char: Found::Scalar(Scalar::Char) => visit_char('1');
        deserialize_str: Found::Scalar(Scalar::String) => visit_str("1");
        deserialize_string: Found::Scalar(Scalar::String) => visit_str("1");
        deserialize_bytes: Found::Bytes => visit_bytes(&[1; 16]);
        deserialize_byte_buf: Found::Bytes => visit_bytes(&[1; 16]);
        deserialize_unit: Found::Tuple(0) => visit_unit();
    }

    serde::forward_to_deserialize_any!(identifier ignored_any);

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Done> {
        Err(Done)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Done> {
        let parts = self.enter(Found::Option, Some(type_name::<V>()))?;
        if parts.step.is_some() { visitor.visit_some(parts.inner) } else { visitor.visit_none() }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: Name, visitor: V) -> Result<V::Value, Done> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: Name, visitor: V) -> Result<V::Value, Done> {
        visitor.visit_newtype_struct(self.deeper()?)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Done> {
        visitor.visit_seq(self.enter(Found::List, Some(type_name::<V>()))?)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Done> {
        visitor.visit_seq(self.enter(Found::Tuple(len), Some(type_name::<V>()))?)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: Name, len: usize, visitor: V) -> Result<V::Value, Done> {
        self.deserialize_tuple(len, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Done> {
        visitor.visit_map(Entry(self.enter(Found::Map, Some(type_name::<V>()))?))
    }

    fn deserialize_struct<V: Visitor<'de>>(self, name: Name, fields: Names, visitor: V) -> Result<V::Value, Done> {
        self.fields(Found::Struct(name, fields), Some(type_name::<V>()), visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(self, name: Name, variants: Names, visitor: V) -> Result<V::Value, Done> {
        visitor.visit_enum(self.enter(Found::Enum(name, variants), Some(type_name::<V>()))?)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// The elements, fields or variants of one value.
struct Parts<'a> {
    /// Goes on in the part at `step`.
    inner: Probe<'a>,
    step: Option<usize>,
    names: Names,
    next: usize,
    len: usize,
}

impl<'a> Parts<'a> {
    /// The probe for the next element, which is a sample unless it is on the path.
    fn advance(&mut self) -> Option<Probe<'a>> {
        let path = self.inner.path.filter(|_| self.step == Some(self.next));
        self.next += 1;
        (self.next <= self.len.min(super::trace::TUPLE_MAX)).then_some(Probe { path, ..self.inner })
    }

    /// Selects the field or variant on the path, or the first one for a sample.
    fn select<'de, K: DeserializeSeed<'de>>(&self, seed: K) -> Result<K::Value, Done> {
        let name = self.names.get(self.step.unwrap_or(0)).ok_or(Done)?;
        let key = seed.deserialize(StrDeserializer::new(name))?;
        // Derived code selects with a small enum. Anything larger, such as a string, has no meaningful discriminant.
        if self.inner.path.is_some_and(<[usize]>::is_empty) && size_of::<K::Value>() <= 2 {
            let mut hasher = Xxh3Default::new();
            std::mem::discriminant(&key).hash(&mut hasher);
            self.inner.report.selected.set(Some(hasher.finish()));
        }
        Ok(key)
    }
}

impl<'de> SeqAccess<'de> for Parts<'_> {
    type Error = Done;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Done> {
        self.advance().map(|probe| seed.deserialize(probe)).transpose()
    }
}

/// A struct with only the field on the path.
impl<'de> MapAccess<'de> for Parts<'_> {
    type Error = Done;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Done> {
        self.next += 1;
        if self.next == 1 { self.select(seed).map(Some) } else { Err(Done) }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Done> {
        seed.deserialize(self.inner)
    }
}

impl<'de, 'a> EnumAccess<'de> for Parts<'a> {
    type Error = Done;
    type Variant = Probe<'a>;

    fn variant_seed<K: DeserializeSeed<'de>>(self, seed: K) -> Result<(K::Value, Probe<'a>), Done> {
        Ok((self.select(seed)?, self.inner))
    }
}

impl<'de> VariantAccess<'de> for Probe<'_> {
    type Error = Done;

    fn unit_variant(self) -> Result<(), Done> {
        self.enter(Found::Tuple(0), Some("")).map(drop)
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Done> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Done> {
        visitor.visit_seq(self.enter(Found::Tuple(len), None)?)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value, Done> {
        self.fields(Found::Struct("", fields), None, visitor)
    }
}

/// A map with one entry, or an empty sample.
struct Entry<'a>(Parts<'a>);

impl<'de> MapAccess<'de> for Entry<'_> {
    type Error = Done;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Done> {
        self.0.next_element_seed(seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Done> {
        seed.deserialize(self.0.inner)
    }

    /// Reaches the value without a sample of the key.
    fn next_entry_seed<K: DeserializeSeed<'de>, V: DeserializeSeed<'de>>(
        &mut self,
        key: K,
        value: V,
    ) -> Result<Option<(K::Value, V::Value)>, Done> {
        match self.0.step {
            None => return Ok(None),
            Some(0) => drop(key.deserialize(self.0.inner)),
            Some(_) => drop(value.deserialize(self.0.inner)),
        }
        Err(Done)
    }
}
