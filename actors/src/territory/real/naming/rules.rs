//! Which vertex a name stands for. These decisions do no I/O.
//!
//! A new name takes the number that [`table::vertex`] computes, unless another name has it. So it keeps the vertex that
//! 0.1.0 gave it, and programs that compute the number still find it.

use crate::territory::real::table;
use std::collections::{BTreeMap, BTreeSet};
use territory::directory::{Binding, Directory};
use xxhash_rust::xxh3::xxh3_64;

/// Numbers below this one are their own names.
pub(crate) const NAMED: u32 = 1 << 31;

/// The command that asks for numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    Import,
    /// As in 0.1.0, it takes any 32-bit number for the vertex with that number, unless that is a vertex's name.
    /// It refuses the number of a vertex that has another name.
    Grow,
}

/// Why there is no decision.
#[derive(Debug)]
pub(super) enum Undecided {
    /// It depends on which vertices have edges. That takes a scan of the graph, and is seldom needed.
    NeedsScan,
    /// The cause and the remedy.
    Ambiguous(String),
}

/// The numbers of some names, which hold once `new` is stored.
#[derive(Debug, Default)]
pub(super) struct Plan {
    pub vertices: Vec<u32>,
    pub new: Vec<Binding>,
}

pub(super) struct Rules<'a> {
    pub directory: &'a Directory,
    /// The vertices with edges, from a scan that ended before the directory was read.
    pub scanned: Option<&'a BTreeSet<u32>>,
}

/// The number that is written exactly like this: `7`, but not `007` or `+7`.
fn numeral(name: &str) -> Option<u32> {
    name.parse().ok().filter(|number: &u32| number.to_string() == name)
}

impl Rules<'_> {
    /// The vertex that a reader means. It may have no edges.
    pub fn find(&self, name: &str) -> Result<Option<u32>, Undecided> {
        if let Some(vertex) = self.directory.vertex(name) {
            return Ok(Some(vertex));
        }
        let computed = table::vertex(name);
        Ok(match numeral(name) {
            Some(number) if number < NAMED => Some(number),
            // A vertex without a name is printed as its number.
            Some(number) if self.is_unnamed(number)? && !self.is_unnamed(computed)? => Some(number),
            // 0.1.0 read `007` as 7.
            _ if computed < NAMED => (self.directory.is_legacy() && self.is_unnamed(computed)?).then_some(computed),
            _ => self.directory.name(computed).is_none().then_some(computed),
        })
    }

    /// Gives different names different numbers.
    pub fn plan(&self, names: &[String], purpose: Purpose) -> Result<Plan, Undecided> {
        let mut plan = Plan { vertices: vec![0; names.len()], new: Vec::new() };
        let (mut taken, mut open) = (BTreeMap::<u32, &str>::new(), Vec::new());
        for (place, name) in names.iter().enumerate() {
            let Some(vertex) = self.fixed(name, purpose)? else {
                open.push(place);
                continue;
            };
            if let Some(other) = taken.insert(vertex, name).filter(|_| purpose == Purpose::Import) {
                return Err(Undecided::Ambiguous(format!(
                    "{other:?} and {name:?} are one vertex in this graph, which 0.1.0 created: rename one of them"
                )));
            }
            plan.vertices[place] = vertex;
            if self.needs_claim(vertex, purpose)? {
                plan.new.push(Binding { vertex, name: name.clone() });
            }
        }
        for place in open {
            let name = &names[place];
            let vertex = self.choose(name, &taken)?;
            taken.insert(vertex, name);
            plan.vertices[place] = vertex;
            // Storing its number as its name would hide an unnamed vertex from its real name.
            if numeral(name) != Some(vertex) || !self.is_unnamed(vertex)? {
                plan.new.push(Binding { vertex, name: name.clone() });
            }
        }
        Ok(plan)
    }

    /// The vertex of a name for which there is no choice.
    fn fixed(&self, name: &str, purpose: Purpose) -> Result<Option<u32>, Undecided> {
        Ok(match (self.directory.vertex(name), numeral(name)) {
            (Some(vertex), _) | (None, Some(vertex @ ..NAMED)) => Some(vertex),
            (None, Some(number)) if purpose == Purpose::Grow && !self.is_unnamed(table::vertex(name))? => {
                if let Some(owner) = self.directory.name(number) {
                    return Err(Undecided::Ambiguous(format!(
                        "{number} is the number of the vertex {owner:?}: use that name, or a number below {NAMED}"
                    )));
                }
                Some(number)
            }
            _ => None,
        })
    }

    /// Whether this is a new numeric vertex, which a name could later mistake for one that 0.1.0 stored for it.
    fn needs_claim(&self, vertex: u32, purpose: Purpose) -> Result<bool, Undecided> {
        // Growing an edge between small numbers must not depend on a scan of all territories.
        let is_exposed = vertex >= NAMED || (self.directory.is_legacy() && purpose == Purpose::Import);
        Ok(is_exposed && self.directory.name(vertex).is_none() && !self.has_edges(vertex)?)
    }

    fn choose(&self, name: &str, taken: &BTreeMap<u32, &str>) -> Result<u32, Undecided> {
        if let Some(found) = self.find(name)? {
            let Some(other) = taken.get(&found) else { return Ok(found) };
            if found >= NAMED && self.has_edges(found)? {
                return Err(Undecided::Ambiguous(format!(
                    "vertex {found} was stored without its name, and may be {other:?} or {name:?}: first import the file \
                     that it came from again"
                )));
            }
        }
        // Memory runs out long before the 2^31 numbers do.
        let mut vertex = NAMED | xxh3_64(name.as_bytes()) as u32;
        while taken.contains_key(&vertex) || self.directory.name(vertex).is_some() || self.has_edges(vertex)? {
            vertex = NAMED | vertex.wrapping_add(1);
        }
        Ok(vertex)
    }

    /// Whether a vertex has edges, but no stored name.
    fn is_unnamed(&self, vertex: u32) -> Result<bool, Undecided> {
        Ok(self.directory.name(vertex).is_none() && self.has_edges(vertex)?)
    }

    fn has_edges(&self, vertex: u32) -> Result<bool, Undecided> {
        self.scanned.map(|all| all.contains(&vertex)).ok_or(Undecided::NeedsScan)
    }
}
