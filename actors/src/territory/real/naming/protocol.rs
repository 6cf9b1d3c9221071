//! Reads and stores names, against a cluster or against the model of the tests.

use super::index;
use super::rules::{NAMED, Plan, Purpose, Rules, Undecided};
use crate::consensus::real::{Keys, Row, Transaction};
use crate::territory::real::Error;
use std::collections::BTreeSet;
use territory::directory::{Directory, End, NAME_BYTES_MAX, Unreadable};

/// The operations that naming needs of a cluster.
pub(crate) trait Backend {
    /// The rows of one revision, in key order.
    async fn list(&self, keys: Keys) -> Result<Vec<Row>, Error>;
    /// Returns the revision after the transaction, if its comparisons held.
    async fn transact(&self, transaction: Transaction) -> Result<Option<u64>, Error>;
    /// The vertices with edges.
    async fn scan(&self) -> Result<BTreeSet<u32>, Error>;
}

/// The numbers of some names, in their order.
#[derive(Debug)]
pub(super) struct Assigned {
    pub vertices: Vec<u32>,
    pub end: End,
}

impl Assigned {
    /// Call this after writing edges, also if that failed. If a restore has removed their names meanwhile, it stores them
    /// again, since a change that was on its way may have reached the restored graph.
    pub async fn settle(&self, backend: &impl Backend, names: &[String], purpose: Purpose) -> Result<(), Error> {
        if holds(backend, self.end).await.map_err(Error::after_sending)? {
            return Ok(());
        }
        assign(backend, names, purpose).await.map_err(Error::after_sending)?;
        Err(restored())
    }
}

/// Fails if a restore has removed names before `end`.
pub(crate) async fn confirm(backend: &impl Backend, end: End) -> Result<(), Error> {
    if holds(backend, end).await? { Ok(()) } else { Err(restored()) }
}

async fn holds(backend: &impl Backend, end: End) -> Result<bool, Error> {
    Ok(end == End::default() || backend.transact(end.check()).await?.is_some())
}

fn restored() -> Error {
    Error::Unknown("the cluster was restored from a backup meanwhile".to_owned())
}

pub(super) async fn directory(backend: &impl Backend) -> Result<Directory, Error> {
    Directory::read(&backend.list(Directory::keys()).await?).map_err(|why| unreadable(&why))
}

pub(super) fn unreadable(why: &Unreadable) -> Error {
    Error::Invalid(format!("{why}: upgrade this program, or restore a backup"))
}

/// A directory that has all that is needed to print these vertices.
pub(super) async fn directory_of(backend: &impl Backend, vertices: &[u32]) -> Result<Directory, Error> {
    let mut tokens = BTreeSet::from_iter(vertices.iter().copied());
    let mut known = index::read(backend, &tokens).await?;
    // A vertex without a name is printed as its number, unless that is the name of another vertex.
    let numerals = Vec::from_iter(vertices.iter().filter(|it| known.name(**it).is_none()).map(u32::to_string));
    let count = tokens.len();
    tokens.extend(numerals.iter().flat_map(|numeral| index::tokens(numeral)));
    if tokens.len() > count {
        known = index::read(backend, &tokens).await?;
    }
    if numerals.iter().any(|numeral| known.vertex(numeral).is_some()) { directory(backend).await } else { Ok(known) }
}

/// Refuses a high number that has no name, because a later name could get it too. Returns the names that this relies on.
pub(super) async fn require_names(backend: &impl Backend, vertices: BTreeSet<u32>) -> Result<End, Error> {
    let directory = index::read(backend, &vertices).await?;
    // 0.1.0 stored no names, and its vertices must stay within reach.
    match vertices.iter().find(|vertex| directory.name(**vertex).is_none() && !directory.is_legacy()) {
        None => Ok(directory.end()),
        Some(vertex) => Err(Error::Invalid(format!(
            "vertex {vertex} has no name, and numbers from {NAMED} on are reserved for names: use a lower number, or \
             `import_named` and `grow_named`"
        ))),
    }
}

/// Makes a decision about `names` on the current directory, after a scan if it needs one.
async fn decide<T>(
    backend: &impl Backend,
    names: &[String],
    scanned: &mut Option<BTreeSet<u32>>,
    decision: impl Fn(&Rules<'_>) -> Result<T, Undecided>,
) -> Result<(T, End), Error> {
    let tokens = names.iter().flat_map(|name| index::tokens(name)).collect();
    loop {
        // The rules look beyond the names' own tokens only to find a free number, which they never do without a scan.
        let directory =
            if scanned.is_some() { directory(backend).await? } else { index::read(backend, &tokens).await? };
        match decision(&Rules { directory: &directory, scanned: scanned.as_ref() }) {
            Ok(decided) => return Ok((decided, directory.end())),
            Err(Undecided::NeedsScan) => *scanned = Some(backend.scan().await?),
            Err(Undecided::Ambiguous(why)) => return Err(Error::Invalid(why)),
        }
    }
}

pub(super) async fn find(backend: &impl Backend, name: &str) -> Result<Option<u32>, Error> {
    Ok(decide(backend, &[name.to_owned()], &mut None, |rules| rules.find(name)).await?.0)
}

/// Stores those of `names` that are new. It starts over only if another client has made progress, or after a restore.
pub(super) async fn assign(backend: &impl Backend, names: &[String], purpose: Purpose) -> Result<Assigned, Error> {
    check(names)?;
    let mut scanned = None;
    'plan: loop {
        let (Plan { vertices, new }, mut end) =
            decide(backend, names, &mut scanned, |it| it.plan(names, purpose)).await?;
        let mut rest = &new[..];
        while !rest.is_empty() {
            let Some(revision) = backend.transact(end.append(&mut rest)).await? else { continue 'plan };
            end = end.appended(revision);
        }
        // The names are stored even if this fails, and the next writer completes the index.
        let _ = index::extend(backend, end).await;
        return Ok(Assigned { vertices, end });
    }
}

fn check(names: &[String]) -> Result<(), Error> {
    let mut seen = BTreeSet::new();
    for name in names {
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            let bytes = name.len();
            return Err(Error::Invalid(format!("a vertex's name needs 1 to {NAME_BYTES_MAX} bytes, not {bytes}")));
        }
        // An export with such a name could not be read as text.
        if name.contains('\0') {
            return Err(Error::Invalid(format!("the name {name:?} has a zero byte: remove it")));
        }
        if !seen.insert(name) {
            return Err(Error::Invalid(format!("the name {name:?} is listed twice")));
        }
    }
    Ok(())
}
