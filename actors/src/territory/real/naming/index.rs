//! An index that says which pages of the directory may have a name or a number, so that a command reads only those.
//!
//! Each full *group* of pages gets one immutable row in each *bucket*. A row lists a fingerprint and a page for every
//! *token* of its bucket. The tokens of a binding are its vertex and the number that [`table::vertex`] computes for its
//! name. Readers read all pages behind the last indexed group, so clients that know no index can still append pages.

use super::protocol::{Backend, directory, unreadable};
use crate::consensus::real::{Keys, Row, Step};
use crate::territory::real::{Error, table};
use contract::Blob;
use std::collections::BTreeSet;
use std::ops::Range;
use territory::directory::{Directory, End};
use territory::directory::{bindings, page_count, page_key, pages_from, read_some};
use territory::graph::mix;

/// The prefix has the version of the format. It lies outside the directory's keys, which released clients list.
const PREFIX: &str = "vertex-index/1/";
pub(super) const GROUP_PAGES: u32 = 32;
const BUCKETS: usize = 64;
/// A row, and the rows of one transaction, fit at every `answer_bytes` of the routing service.
const ROW_BYTES: usize = 8_000;
/// A step takes at most this many bytes beside its value.
const STEP_BYTES: usize = 100;
/// This row stands for all pages of its group. So does any other that is not a list of three-byte entries.
const OVERFLOW: &[u8] = &[0];
/// With more tokens, reading all pages takes fewer requests.
const TOKENS_MAX: usize = 256;

/// The tokens that decide what a name means.
pub(super) fn tokens(name: &str) -> impl Iterator<Item = u32> + use<> {
    [table::vertex(name)].into_iter().chain(name.parse().ok())
}

/// A directory that is complete as far as `tokens` are concerned.
pub(super) async fn read(backend: &impl Backend, tokens: &BTreeSet<u32>) -> Result<Directory, Error> {
    let groups = if tokens.len() > TOKENS_MAX { 0 } else { indexed_groups(backend).await? };
    let Some(anchor) = (groups * GROUP_PAGES).checked_sub(1) else { return directory(backend).await };
    // The last indexed page is read first and last. If its revision is the same, no restore has replaced any page before it.
    let Some(before) = backend.list(Keys::One(page_key(anchor))).await?.pop() else { return directory(backend).await };
    let mut pages = candidates(backend, tokens, groups).await?;
    pages.remove(&anchor);
    let mut rows = Vec::new();
    for page in &pages {
        rows.extend(backend.list(Keys::One(page_key(*page))).await?);
    }
    let tail = backend.list(pages_from(anchor)).await?;
    if tail.first() != Some(&before) || rows.len() < pages.len() {
        return directory(backend).await;
    }
    rows.extend(tail);
    read_some(&rows, pages.into_iter().chain(anchor..)).map_err(|why| unreadable(&why))
}

/// Indexes the full groups before `end` that have no index yet. Concurrent calls write the same rows.
pub(super) async fn extend(backend: &impl Backend, end: End) -> Result<(), Error> {
    let full_groups = page_count(end) / GROUP_PAGES;
    if full_groups == 0 {
        return Ok(());
    }
    for group in indexed_groups(backend).await?..full_groups {
        let range = pages_of(group);
        let pages = backend.list(Keys::Between(page_key(range.start), page_key(range.end))).await?;
        let Some(rows) = encode(&pages) else { return Ok(()) };
        let mut rows = rows.into_iter().enumerate().peekable();
        while rows.peek().is_some() {
            // The comparison fails if a restore has replaced these pages.
            let mut transaction = end.check();
            let mut bytes = 0;
            while let Some((bucket, row)) = rows.next_if(|(_, row)| bytes + row.len() <= ROW_BYTES) {
                bytes += STEP_BYTES + row.len();
                transaction.then.push(Step::Put { key: key(bucket, group), value: row.into(), lease: 0 });
            }
            if rows.peek().is_none() {
                let value = (group + 1).to_be_bytes().to_vec().into();
                transaction.then.push(Step::Put { key: count_key(), value, lease: 0 });
            }
            if backend.transact(transaction).await?.is_none() {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// A slow writer may lower this count, which only makes readers read more until the next write.
async fn indexed_groups(backend: &impl Backend) -> Result<u32, Error> {
    let row = backend.list(Keys::One(count_key())).await?.pop();
    let count = row.and_then(|row| row.value.first_chunk().copied()).map_or(0, u32::from_be_bytes);
    Ok(if count.checked_mul(GROUP_PAGES).is_some() { count } else { 0 })
}

/// The indexed pages that may have one of the tokens.
async fn candidates(backend: &impl Backend, tokens: &BTreeSet<u32>, groups: u32) -> Result<BTreeSet<u32>, Error> {
    let wanted = BTreeSet::from_iter(tokens.iter().copied().map(slot));
    let mut pages = BTreeSet::new();
    for bucket in BTreeSet::from_iter(wanted.iter().map(|(bucket, _)| *bucket)) {
        let rows = backend.list(Keys::Between(key(bucket, 0), key(bucket, groups))).await?;
        for group in 0..groups {
            let row = rows.binary_search_by_key(&&key(bucket, group), |row| &row.key);
            if let (entries, []) = row.map_or(OVERFLOW, |at| &rows[at].value[..]).as_chunks() {
                let hits = entries.iter().filter(|[low, high, _]| wanted.contains(&(bucket, [*low, *high])));
                pages.extend(hits.filter_map(|[_, _, page]| pages_of(group).nth(usize::from(*page))));
            } else {
                pages.extend(pages_of(group));
            }
        }
    }
    Ok(pages)
}

/// The rows of one group by bucket, or `None` if one of its pages is missing or damaged.
fn encode(pages: &[Row]) -> Option<Vec<Vec<u8>>> {
    let mut rows = vec![Vec::new(); BUCKETS];
    for page in 0..GROUP_PAGES as u8 {
        for binding in bindings(pages.get(usize::from(page))?)? {
            for token in BTreeSet::from([binding.vertex, table::vertex(&binding.name)]) {
                let (bucket, [low, high]) = slot(token);
                rows[bucket].extend([low, high, page]);
            }
        }
    }
    Some(rows.into_iter().map(|row| if row.len() > ROW_BYTES { OVERFLOW.to_vec() } else { row }).collect())
}

/// The bucket and the fingerprint of a token.
fn slot(token: u32) -> (usize, [u8; 2]) {
    let [bucket, low, high, ..] = mix(token.into()).to_le_bytes();
    (usize::from(bucket) % BUCKETS, [low, high])
}

fn pages_of(group: u32) -> Range<u32> {
    group * GROUP_PAGES..(group + 1) * GROUP_PAGES
}

fn key(bucket: usize, group: u32) -> Blob {
    format!("{PREFIX}{bucket:02}/{group:09}").into_bytes().into()
}

fn count_key() -> Blob {
    format!("{PREFIX}groups").into_bytes().into()
}
