//! Explores a type with one [probe](super::probe) for each of its parts.

use super::probe::{Found, Report, Run};
use super::{Part, Scalar, Shape};
use std::collections::BTreeMap;

/// Parts beyond this many distinct ones are unknown.
const SHAPES_MAX: usize = 4_096;
/// A longer tuple is unknown.
pub(super) const TUPLE_MAX: usize = 256;

/// The shapes of a type, its own first.
pub(super) fn shapes(probe: Run) -> Vec<Shape> {
    let mut tracer = Tracer { probe, path: Vec::new(), shapes: Vec::new(), seen: BTreeMap::new() };
    tracer.add(&probe(&[]));
    tracer.shapes
}

struct Tracer {
    probe: Run,
    path: Vec<usize>,
    shapes: Vec<Shape>,
    /// The index of each type that was reached, by its visitor. This ends the exploration of a recursive type.
    seen: BTreeMap<(&'static str, Option<Found>), usize>,
}

impl Tracer {
    /// Explores the type at the current path, and returns the index of its shape.
    fn add(&mut self, report: &Report) -> usize {
        let found = report.found.get().filter(|_| self.shapes.len() < SHAPES_MAX);
        let index = self.shapes.len();
        if let Some(visitor) = if found.is_some() { report.visitor.get() } else { Some("") } {
            let known = *self.seen.entry((visitor, found)).or_insert(index);
            if known != index {
                return known;
            }
        }
        self.shapes.push(Shape::Unknown);
        self.shapes[index] = match found {
            Some(Found::Scalar(scalar)) => Shape::Scalar(scalar),
            Some(Found::Bytes) => {
                self.shapes.push(Shape::Scalar(Scalar::U8));
                Shape::List(index + 1)
            }
            Some(Found::Option) => Shape::Option(self.step(0).0),
            Some(Found::List) => Shape::List(self.step(0).0),
            Some(Found::Map) => Shape::Map(self.step(0).0, self.step(1).0),
            Some(Found::Tuple(len)) if len <= TUPLE_MAX => {
                let element = |at: usize| Part { names: vec![at.to_string()], shape: self.step(at).0 };
                Shape::Fields(String::new(), (0..len).map(element).collect())
            }
            Some(Found::Struct(name, fields)) => Shape::Fields(name.to_owned(), self.parts(fields)),
            Some(Found::Enum(name, variants)) => Shape::Variants(name.to_owned(), self.parts(variants)),
            Some(Found::Tuple(_)) | None => Shape::Unknown,
        };
        index
    }

    /// Returns the shape of one part, and [which field or variant](Report::selected) that is.
    fn step(&mut self, step: usize) -> (usize, Option<u64>) {
        self.path.push(step);
        let report = (self.probe)(&self.path);
        let shape = self.add(&report);
        self.path.pop();
        (shape, report.selected.get())
    }

    fn parts(&mut self, names: &[&str]) -> Vec<Part> {
        let mut parts: Vec<Part> = Vec::new();
        let mut previous = None;
        for (at, &name) in names.iter().enumerate() {
            let (shape, selected) = self.step(at);
            match parts.last_mut() {
                Some(aliased) if selected.is_some() && selected == previous => aliased.names.push(name.to_owned()),
                _ => parts.push(Part { names: vec![name.to_owned()], shape }),
            }
            previous = selected;
        }
        parts
    }
}
