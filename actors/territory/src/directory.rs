//! The names of vertices, as the routing service stores them: an append-only list of pages.
//!
//! A page is appended only if its writer has seen all pages before it, so no name or number is given twice.

use consensus::rcs::message::{Compare, Keys, Relation, Row, Step, Target, Transaction};
use contract::{Blob, codec};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The longest name of a vertex, in bytes.
pub const NAME_BYTES_MAX: usize = 1_000;

const PREFIX: &str = "vertex-names/";
/// Written with a graph's first route. Graphs that 0.1.0 created lack it.
const FOUNDED: &str = "vertex-names/founded";
/// Fits into a value at every `answer_bytes` of the routing service.
const PAGE_BYTES: usize = 8_000;
/// The longest encoding of a number and a name's length.
const BINDING_BYTES: usize = 8;

/// A name and the number that stands for it in edges.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding {
    /// The number.
    pub vertex: u32,
    /// The name, of at most [`NAME_BYTES_MAX`] bytes.
    pub name: String,
}

#[derive(Serialize, Deserialize)]
enum Page {
    V1(Vec<Binding>),
}

/// A page is missing, cannot be decoded, or repeats a name or a number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreadable {
    page: u32,
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = page_key(self.page);
        write!(f, "the routing service's key {} is missing, damaged or of a later version", key.escape_ascii())
    }
}

impl std::error::Error for Unreadable {}

/// All stored names.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    vertices: BTreeMap<Arc<str>, u32>,
    names: BTreeMap<u32, Arc<str>>,
    is_founded: bool,
    end: End,
}

impl Directory {
    /// The keys to list for [`Directory::read`].
    pub fn keys() -> Keys {
        Keys::Prefix(PREFIX.as_bytes().into())
    }

    /// Reads the rows of one revision, in key order.
    ///
    /// # Errors
    /// The first page that cannot be used.
    pub fn read(rows: &[Row]) -> Result<Directory, Unreadable> {
        read_some(rows, 0..)
    }

    /// The vertex with this stored name.
    pub fn vertex(&self, name: &str) -> Option<u32> {
        self.vertices.get(name).copied()
    }

    /// The stored name of a vertex.
    pub fn name(&self, vertex: u32) -> Option<&str> {
        self.names.get(&vertex).map(|name| &**name)
    }

    /// Whether the graph was created by 0.1.0, which stored no names.
    pub fn is_legacy(&self) -> bool {
        !self.is_founded
    }

    /// Where the next page goes.
    pub fn end(&self) -> End {
        self.end
    }
}

/// The end of the list, as a client has seen it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct End {
    pages: u32,
    /// That of the last page. A restore reuses no revision, so it identifies all pages up to here.
    revision: u64,
}

impl End {
    /// A transaction that holds unless a restore has removed pages before this end. It changes nothing.
    pub fn check(self) -> Transaction {
        let compare = self.pages.checked_sub(1).map(|last| modified_at(last, self.revision));
        Transaction { compare: compare.into_iter().collect(), ..Transaction::default() }
    }

    /// Takes a page off the front of `bindings`. The transaction appends it if the list still ends here.
    pub fn append(self, bindings: &mut &[Binding]) -> Transaction {
        let mut bytes = 0;
        let fits = |binding: &&Binding| {
            assert!(binding.name.len() <= NAME_BYTES_MAX, "callers refuse longer names");
            bytes += BINDING_BYTES + binding.name.len();
            bytes <= PAGE_BYTES
        };
        let page: Vec<Binding> = bindings.iter().take_while(fits).cloned().collect();
        *bindings = &bindings[page.len()..];
        let value = codec::encode(&Page::V1(page)).unwrap_or_else(|why| unreachable!("a page is small: {why}"));
        let mut transaction = self.check();
        transaction.compare.push(modified_at(self.pages, 0));
        transaction.then.push(Step::Put { key: page_key(self.pages), value: value.into(), lease: 0 });
        transaction
    }

    /// The end after a page was appended in this revision.
    #[must_use]
    pub fn appended(self, revision: u64) -> End {
        End { pages: self.pages + 1, revision }
    }
}

/// The step that marks a new graph: see [`Directory::is_legacy`].
pub fn founding() -> Step {
    Step::Put { key: FOUNDED.as_bytes().into(), value: "1".as_bytes().into(), lease: 0 }
}

/// Like [`Directory::read`], for rows that have only `pages`. The list's last page must be among them.
///
/// # Errors
/// The first page that cannot be used.
pub fn read_some(rows: &[Row], pages: impl Iterator<Item = u32>) -> Result<Directory, Unreadable> {
    let is_marker = |row: &Row| row.key[..] == *FOUNDED.as_bytes();
    let mut all = Directory { is_founded: rows.iter().any(is_marker), ..Directory::default() };
    for (row, page) in rows.iter().filter(|row| !is_marker(row)).zip(pages) {
        for Binding { vertex, name } in
            bindings(row).filter(|_| row.key == page_key(page)).ok_or(Unreadable { page })?
        {
            let name = Arc::<str>::from(name);
            if all.names.insert(vertex, Arc::clone(&name)).is_some() || all.vertices.insert(name, vertex).is_some() {
                return Err(Unreadable { page });
            }
        }
        all.end = End { pages: page + 1, revision: row.modified };
    }
    Ok(all)
}

/// Decodes a page.
pub fn bindings(row: &Row) -> Option<Vec<Binding>> {
    codec::decode(&row.value).ok().map(|Page::V1(bindings)| bindings)
}

/// The keys of the directory from a page on.
pub fn pages_from(page: u32) -> Keys {
    Keys::Between(page_key(page), [PREFIX.as_bytes(), &[u8::MAX]].concat().into())
}

/// The number of pages before `end`.
pub fn page_count(end: End) -> u32 {
    end.pages
}

/// The key of a page.
pub fn page_key(page: u32) -> Blob {
    format!("{PREFIX}{page:010}").into_bytes().into()
}

fn modified_at(page: u32, revision: u64) -> Compare {
    Compare { key: page_key(page), target: Target::Modified(revision), relation: Relation::Equal }
}
