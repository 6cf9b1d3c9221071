//! Answers of any length, in replies that fit into a message between nodes.
//!
//! A reply is divided into pages of whole messages or clusters. A page with one item that is still too long comes in parts.
//! The archive reads it again for each part, so it keeps no state and sends nothing that was deleted meanwhile.

use crate::message::{Read, Shown, What};
use crate::segment::merkle::Hash;
use crate::store::{Bounded, Bounds, Doubts, Store, StoreError};
use contract::Disk;
use serde::{Deserialize, Serialize};

/// The most ranges in `missing`; further ones are merged.
const RANGES_MAX: usize = 32;
/// An upper bound on a reply without its items.
const REPLY_OVERHEAD: usize = 1_024;

/// Requests a part of the reply to a [`Read`]. A [`Pager`] makes these requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetch {
    read: Read,
    after: u64,
    resume: Option<Part>,
}
component::request!(Fetch => Fetched = "archive.fetch/2");

/// The reply to [`Fetch`], for [`Pager::push`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetched {
    page: Page,
    part: Option<Part>,
}

/// A page of a reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Page {
    /// Its contents.
    pub shown: Shown,
    /// It covers the messages after this one.
    pub after: u64,
    /// The last number that it covers, if another page follows.
    pub more_after: Option<u64>,
    /// See [`Store::last_gap`].
    pub last_gap: u64,
    /// What applies to any of the messages that it covers.
    pub doubts: Doubts,
    /// Whether the account awaits repair, so that its records may be outdated or deleted. For a read of the stream or of a
    /// proof, whether any account does.
    pub is_out_of_step: bool,
}

/// A position in a long item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Part {
    hash: Hash,
    len: usize,
    offset: usize,
}

/// The client's side: send [`Pager::request`] and [`Pager::push`] the reply, until a page has no `more_after`.
#[derive(Clone, Debug)]
pub struct Pager {
    request: Fetch,
    received: Vec<u8>,
}

impl Pager {
    /// Starts at the first page.
    pub fn new(read: Read) -> Pager {
        Pager { request: Fetch { read, after: 0, resume: None }, received: Vec::new() }
    }

    /// The read that is being paged.
    pub fn read(&self) -> &Read {
        &self.request.read
    }

    /// The next request.
    pub fn request(&self) -> Fetch {
        self.request.clone()
    }

    /// Takes the reply to the last request, and returns a page once it is complete.
    pub fn push(&mut self, Fetched { mut page, part }: Fetched) -> Option<Page> {
        if let Some(part) = part {
            self.received.truncate(part.offset);
            self.received.extend_from_slice(first_item(&page.shown.what));
            if self.received.len() < part.len {
                self.request.resume = Some(Part { offset: self.received.len(), ..part });
                return None;
            }
            replace_item(&mut page.shown.what, std::mem::take(&mut self.received));
        }
        self.request.after = page.more_after.unwrap_or(self.request.after);
        self.request.resume = None;
        Some(page)
    }
}

pub(crate) fn fetch(
    store: &mut Store,
    request: &Fetch,
    limit: usize,
    disk: &mut Disk<'_>,
) -> Result<Fetched, StoreError> {
    let bounds = Bounds { after: request.after, bytes_max: limit.saturating_sub(REPLY_OVERHEAD), as_stored: true };
    let Bounded { mut shown, more_after, doubts } = store.read_within(&request.read, bounds, disk)?;
    merge_excess(&mut shown.missing);
    let item = first_item(&shown.what);
    let room = room(&shown.what, bounds);
    let mut part = None;
    if item.len() > room {
        let hash = *blake3::hash(item).as_bytes();
        let len = item.len();
        let offset = request.resume.filter(|it| it.hash == hash).map_or(0, |it| it.offset.min(len));
        let bytes = item[offset..len.min(offset + room)].to_vec();
        replace_item(&mut shown.what, bytes);
        part = Some(Part { hash, len, offset });
    }
    let is_out_of_step = match &request.read {
        Read::Record { did, .. } | Read::Account { did } => store.awaits_repair(did, disk)?,
        Read::Stream { .. } | Read::Proof { .. } => store.out_of_step().next().is_some(),
    };
    let page = Page { shown, after: request.after, more_after, last_gap: store.last_gap(), doubts, is_out_of_step };
    Ok(Fetched { page, part })
}

/// Answers a [`Read`] in one reply, and reports what does not fit as missing.
pub(crate) fn read(store: &mut Store, read: &Read, limit: usize, disk: &mut Disk<'_>) -> Result<Shown, StoreError> {
    let bounds = Bounds { after: 0, bytes_max: limit.saturating_sub(REPLY_OVERHEAD), as_stored: false };
    let Bounded { mut shown, mut more_after, .. } = store.read_within(read, bounds, disk)?;
    let (after, last, nothing) = match *read {
        Read::Stream { after, count } => (after, store.end_of(after, count), What::Messages(Vec::new())),
        Read::Record { .. } => (0, store.last(), What::Message(None)),
        Read::Account { .. } => (0, store.last(), What::Packed(Vec::new(), Vec::new())),
        Read::Proof { seq } => (seq.saturating_sub(1), seq, What::Proof(None)),
    };
    if first_item(&shown.what).len() > room(&shown.what, bounds) {
        shown.what = nothing;
        more_after = Some(after);
    }
    shown.missing.extend(more_after.map(|after| (after + 1, last)));
    merge_excess(&mut shown.missing);
    Ok(shown)
}

fn merge_excess(ranges: &mut Vec<(u64, u64)>) {
    let excess = ranges.split_off(ranges.len().min(RANGES_MAX));
    ranges.extend(excess.into_iter().reduce(|all, range| (all.0.min(range.0), all.1.max(range.1))));
}

/// The bytes that the first item may have.
fn room(what: &What, bounds: Bounds) -> usize {
    let beside = match what {
        What::Proof(Some(proven)) => size_of_val(&proven.proof.siblings[..]),
        What::Packed(packed, _) => packed.first().and_then(|it| it.dictionary.as_ref()).map_or(0, |it| it.len()),
        _ => 0,
    };
    bounds.bytes_max.saturating_sub(beside).max(1)
}

fn first_item(what: &What) -> &[u8] {
    match what {
        What::Message(Some(message)) => message,
        What::Proof(Some(proven)) => &proven.proof.message,
        What::Packed(packed, _) if !packed.is_empty() => &packed[0].cluster,
        What::Messages(messages) | What::Packed(_, messages) if !messages.is_empty() => &messages[0].1,
        _ => &[],
    }
}

fn replace_item(what: &mut What, bytes: Vec<u8>) {
    match what {
        What::Message(Some(message)) => *message = bytes.into(),
        What::Proof(Some(proven)) => proven.proof.message = bytes,
        What::Packed(packed, _) if !packed.is_empty() => packed[0].cluster = bytes.into(),
        What::Messages(messages) | What::Packed(_, messages) if !messages.is_empty() => messages[0].1 = bytes.into(),
        _ => {}
    }
}
