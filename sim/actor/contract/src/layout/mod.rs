//! The layout of a type: the names, order and types of its fields and variants.
//!
//! The [`codec`] writes values without names, so bytes that one type wrote often decode as another, with
//! wrong values. Logs and connections therefore carry the writer's layout, and the reader [checks](Layout::check) it first.
//!
//! A layout comes from the type's `Deserialize`, so it needs no derive of its own. A part that cannot be explored is
//! unknown, and matches anything.

mod compare;
mod probe;
mod trace;

pub use compare::Difference;

use crate::codec::{self, CodecError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::RwLock;
use xxhash_rust::xxh3::xxh3_64;

/// The maximum length of an encoded layout. A type with a longer one has an unknown layout.
pub const BYTES_MAX: usize = 256 * 1024;
/// The first byte of an encoded layout.
const VERSION: u8 = 1;

/// How a type is encoded.
#[derive(PartialEq, Eq)]
pub struct Layout {
    /// The type itself comes first. Shapes refer to each other by index, so that a type can contain itself.
    shapes: Vec<Shape>,
    bytes: Vec<u8>,
    /// A hash of `bytes`. Most readers are the writer's own build, and compare nothing else.
    digest: u64,
}

/// Logs store this type and those below it, so new variants go last.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Shape {
    Unknown,
    Scalar(Scalar),
    Option(usize),
    List(usize),
    Map(usize, usize),
    /// A struct, or a tuple, which has no name and numbers its fields. The name only appears in messages.
    Fields(String, Vec<Part>),
    Variants(String, Vec<Part>),
}

/// A field or a variant.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Part {
    /// Its name and its serde aliases.
    names: Vec<String>,
    shape: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Scalar {
    Bool,
    U8,
    U16,
    U32,
    U64,
    U128,
    I8,
    I16,
    I32,
    I64,
    I128,
    F32,
    F64,
    Char,
    String,
}

impl Layout {
    /// The layout of `T`. It is computed once.
    pub fn of<T: DeserializeOwned>() -> &'static Layout {
        Layout::cached(probe::run::<T>)
    }

    /// The key is the probe's address, because a `TypeId` would require `T: 'static`. Two types share an address only if
    /// their code is identical, and then so are their layouts.
    fn cached(probe: probe::Run) -> &'static Layout {
        static KNOWN: RwLock<BTreeMap<usize, &'static Layout>> = RwLock::new(BTreeMap::new());
        let key = probe as usize;
        // Waiting for the lock would be a system call. A hosted program makes it on the simulated Linux, where a thread of
        // another world cannot wake it. So in the rare case of a conflict, the layout is computed again.
        if let Some(known) = KNOWN.try_read().ok().and_then(|known| known.get(&key).copied()) {
            return known;
        }
        let traced = Layout::new(trace::shapes(probe));
        let keep = || &*Box::leak(Box::new(traced));
        match KNOWN.try_write() {
            Ok(mut known) => known.entry(key).or_insert_with(keep),
            Err(_) => keep(),
        }
    }

    fn new(shapes: Vec<Shape>) -> Layout {
        match codec::encode(&(VERSION, &shapes)) {
            Ok(bytes) if bytes.len() <= BYTES_MAX => Layout { shapes, digest: xxh3_64(&bytes), bytes },
            _ => Layout::new(vec![Shape::Unknown]),
        }
    }

    /// Its encoding.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Decodes the result of [`Layout::as_bytes`]. The bytes may be untrusted.
    pub fn from_bytes(bytes: &[u8]) -> Result<Layout, CodecError> {
        let invalid = |why: &str| Err(CodecError::Invalid(why.to_owned()));
        if bytes.len() > BYTES_MAX {
            return invalid("the layout is too long");
        }
        let Some((&VERSION, body)) = bytes.split_first() else { return invalid("the layout has an unknown version") };
        let shapes: Vec<Shape> = codec::decode(body)?;
        let exists = |index: &usize| *index < shapes.len();
        let is_complete = |shape: &Shape| match shape {
            Shape::Unknown | Shape::Scalar(_) => true,
            Shape::Option(inner) | Shape::List(inner) => exists(inner),
            Shape::Map(key, value) => exists(key) && exists(value),
            Shape::Fields(_, parts) | Shape::Variants(_, parts) => parts.iter().all(|part| exists(&part.shape)),
        };
        if shapes.is_empty() || !shapes.iter().all(is_complete) {
            return invalid("the layout refers to a part that it lacks");
        }
        Ok(Layout { shapes, bytes: bytes.to_vec(), digest: xxh3_64(bytes) })
    }

    /// Checks that a value of the layout `written` either decodes correctly as this one, or fails to decode. That holds if
    /// they differ only in the names of types, in the width of integers from 16 bits up, or in variants at the end of enums.
    ///
    /// # Errors
    /// The first other difference.
    pub fn check(&self, written: &Layout) -> Result<(), Difference> {
        if self.digest == written.digest { Ok(()) } else { compare::compare(written, self).map(drop) }
    }

    /// The variants of `written` that this layout lacks, which may explain why a value does not decode.
    pub fn unknown_variants(&self, written: &Layout) -> Option<Difference> {
        compare::compare(written, self).ok().flatten()
    }
}

impl fmt::Debug for Layout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Layout({:016x})", self.digest)
    }
}
