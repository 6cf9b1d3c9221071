//! Compares a writer's layout with a reader's, and puts the difference into words.

use super::{Layout, Part, Scalar, Shape};
use std::collections::{BTreeSet, VecDeque};
use std::fmt;

/// The description of a type is cut off after about this many bytes.
const TEXT_MAX: usize = 400;

/// How two layouts differ, as a clause for a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference(String);

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Difference {}

/// The indexes of a shape in the writer's layout and in the reader's.
type Pair = (usize, usize);

/// The nearest struct or variant around a shape. A message shows all of it.
#[derive(Clone, Copy)]
struct Owner<'a> {
    pair: Pair,
    name: &'a str,
    variant: Option<&'a Part>,
}

/// Fails if the reader could misread a value. Otherwise returns the first enum to which the writer has added variants.
pub(super) fn compare(written: &Layout, read: &Layout) -> Result<Option<Difference>, Difference> {
    let mut waiting = VecDeque::from([((0, 0), Owner { pair: (0, 0), name: "", variant: None })]);
    let mut seen = BTreeSet::new();
    let mut added = None;
    while let Some((pair, mut owner)) = waiting.pop_front() {
        if !seen.insert(pair) {
            continue;
        }
        let (theirs, ours) = (&written.shapes[pair.0], &read.shapes[pair.1]);
        if let Shape::Fields(name, _) | Shape::Variants(name, _) = ours
            && !name.is_empty()
        {
            owner = Owner { pair, name, variant: None };
        }
        match (theirs, ours) {
            (Shape::Unknown, _) | (_, Shape::Unknown) => {}
            (Shape::Scalar(theirs), Shape::Scalar(ours)) if theirs.widest() == ours.widest() => {}
            (Shape::Option(theirs), Shape::Option(ours)) | (Shape::List(theirs), Shape::List(ours)) => {
                waiting.push_back(((*theirs, *ours), owner));
            }
            (Shape::Map(their_key, their_value), Shape::Map(key, value)) => {
                waiting.extend([((*their_key, *key), owner), ((*their_value, *value), owner)]);
            }
            (Shape::Fields(_, theirs), Shape::Fields(_, ours))
                if theirs.len() == ours.len() && theirs.iter().zip(ours).all(|(theirs, ours)| ours.is(theirs)) =>
            {
                waiting.extend(theirs.iter().zip(ours).map(|(theirs, ours)| ((theirs.shape, ours.shape), owner)));
            }
            (Shape::Variants(_, theirs), Shape::Variants(name, ours)) => {
                for (number, (theirs, ours)) in (1..).zip(theirs.iter().zip(ours)) {
                    if !ours.is(theirs) {
                        let (theirs, ours) = (names([theirs]), names([ours]));
                        return Err(Difference(format!(
                            "variant {number} of `{name}` was written as `{theirs}`, but this build reads `{ours}`"
                        )));
                    }
                    let pair = (theirs.shape, ours.shape);
                    waiting.push_back((pair, Owner { pair, name, variant: Some(ours) }));
                }
                if added.is_none() && theirs.len() > ours.len() {
                    let new = names(&theirs[ours.len()..]);
                    added =
                        Some(Difference(format!("the writer's `{name}` has variants that this build lacks: {new}")));
                }
            }
            _ => return Err(owner.difference(written, read)),
        }
    }
    Ok(added)
}

impl Owner<'_> {
    fn difference(&self, written: &Layout, read: &Layout) -> Difference {
        let what = match (self.name, self.variant) {
            ("", _) => "the value".to_owned(),
            (name, None) => format!("`{name}`"),
            (name, Some(variant)) => format!("`{name}::{}`", names([variant])),
        };
        let (theirs, ours) = (Text::of(written, self.pair.0), Text::of(read, self.pair.1));
        Difference(format!("{what} was written as `{theirs}`, but this build reads `{ours}`"))
    }
}

impl Part {
    fn is(&self, other: &Part) -> bool {
        self.names.iter().any(|name| other.names.contains(name))
    }
}

impl Scalar {
    /// Integers from 16 bits up share one encoding for each sign, and a value that is too large fails to decode.
    fn widest(self) -> Scalar {
        match self {
            Scalar::U16 | Scalar::U32 | Scalar::U64 => Scalar::U128,
            Scalar::I16 | Scalar::I32 | Scalar::I64 => Scalar::I128,
            other => other,
        }
    }
}

fn names<'a>(parts: impl IntoIterator<Item = &'a Part>) -> String {
    let mut text = Text::default();
    for (at, part) in parts.into_iter().enumerate() {
        text.push(if at == 0 { "" } else { ", " });
        text.push(&part.names.join("/"));
    }
    text.finish()
}

/// A type in Rust's notation. A peer's layout may be huge or cyclic, and have any names.
#[derive(Default)]
struct Text(String);

impl Text {
    fn of(layout: &Layout, shape: usize) -> String {
        let mut text = Text::default();
        text.shape(layout, shape);
        text.finish()
    }

    fn is_full(&self) -> bool {
        self.0.len() >= TEXT_MAX
    }

    fn push(&mut self, text: &str) {
        let room = TEXT_MAX.saturating_sub(self.0.len());
        self.0.extend(text.chars().filter(|letter| !letter.is_control()).take(room));
    }

    fn finish(self) -> String {
        if self.is_full() { self.0 + "..." } else { self.0 }
    }

    /// Writes the outermost type in full, and named types inside it by their names. Each level adds text before it
    /// descends, so the limit on the text also ends the recursion.
    fn shape(&mut self, layout: &Layout, shape: usize) {
        if self.is_full() {
            return;
        }
        let is_inner = !self.0.is_empty();
        match &layout.shapes[shape] {
            Shape::Unknown => self.push("_"),
            Shape::Scalar(Scalar::String) => self.push("String"),
            Shape::Scalar(scalar) => self.push(&format!("{scalar:?}").to_lowercase()),
            Shape::Option(inner) => self.list(layout, ("Option<", ">"), [(None, *inner)]),
            Shape::List(inner) => self.list(layout, ("Vec<", ">"), [(None, *inner)]),
            Shape::Map(key, value) => self.list(layout, ("Map<", ">"), [(None, *key), (None, *value)]),
            Shape::Fields(name, _) | Shape::Variants(name, _) if is_inner && !name.is_empty() => self.push(name),
            Shape::Fields(_, parts) if parts.first().is_none_or(|first| first.names == ["0"]) => {
                self.list(layout, ("(", ")"), parts.iter().map(|part| (None, part.shape)));
            }
            Shape::Fields(_, parts) => {
                self.list(layout, ("{ ", " }"), parts.iter().map(|part| (Some(part), part.shape)));
            }
            Shape::Variants(_, parts) => self.push(&format!("enum {{ {} }}", names(parts))),
        }
    }

    fn list<'a>(
        &mut self,
        layout: &Layout,
        (open, close): (&str, &str),
        items: impl IntoIterator<Item = (Option<&'a Part>, usize)>,
    ) {
        self.push(open);
        for (at, (field, shape)) in items.into_iter().enumerate() {
            if self.is_full() {
                return;
            }
            self.push(if at == 0 { "" } else { ", " });
            if let Some(field) = field {
                self.push(&(names([field]) + ": "));
            }
            self.shape(layout, shape);
        }
        self.push(close);
    }
}
