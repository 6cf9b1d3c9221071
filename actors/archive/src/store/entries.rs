//! The entries of `archive.log`. Long messages and tables span several entries, and count once their last entry is written.

use super::Metadata;
use super::accounts::Stored;
use super::catalog::Loss;
use super::marks::{Backfill, Mark, Survey};
use super::provenance::Provenance;
use contract::codec::BODY_MAX;
use contract::{Blob, Disk};
use log::{Failure, Log};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The most bytes of one append, with room for its framing.
const GROUP_BYTES: usize = BODY_MAX - 1_024;
/// An upper bound on the numbers in an entry.
const ENTRY_OVERHEAD: usize = 64;

/// An entry of the log. New variants go at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Entry {
    /// A checkpoint of 0.1.0. It shares its file with the messages before it.
    Window(Version1),
    /// A message, and when it arrived.
    Message(u64, Blob),
    /// The stream begins anew.
    Anew,
    /// A part of a message of `len` bytes.
    Part { time_us: u64, offset: usize, len: usize, bytes: Blob },
    /// Events are missing here.
    Gap,
    /// An erasure has finished.
    Erased(Erased),
    /// Starts a checkpoint, and a file.
    Begin,
    /// An inactive account, within a checkpoint from before the table of accounts.
    Off(String),
    /// A damaged segment, within a checkpoint.
    Lost(Loss),
    /// Completes a checkpoint.
    End(Metadata),
    /// An account is out of step. Checkpoints repeat it.
    Marked(Mark),
    /// It is no longer marked.
    Unmarked(String),
    /// The pending comparison with the relay. Checkpoints repeat it.
    Survey(Survey),
    /// Whether a `#sync` has reset its account while a segment was quarantined, within a checkpoint.
    Synced { seq: u64, is_reset: bool },
    /// The files of the table of accounts. Checkpoints repeat it, and the last one counts.
    Accounts(Stored),
    /// An urgent mark moves to the table of accounts.
    Deferred(Mark),
    /// The progress of the backfill. Checkpoints repeat it.
    Backfill(Backfill),
    /// Messages without a manifest, within a checkpoint. They may come back as several segments.
    LostRange { first_seq: u64, last_seq: u64, since: u64 },
    /// What is known about the input. It precedes the messages that it describes, and checkpoints repeat it.
    Provenance(Provenance),
    /// A marked account must be fetched, even if its stored records make up its stored commit. Checkpoints repeat it.
    Suspect(String),
    /// The stream was read up to this event, which is not stored.
    Cursor(u64),
    /// The relay whose numbers the cursor has. Checkpoints repeat it.
    Source(u64),
}

/// The last erasure.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Erased {
    pub time_us: u64,
    /// No file has what the messages up to this one delete.
    pub seq: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Version1 {
    next_seq: u64,
    next_record: u64,
    cursor: u64,
    is_anew: bool,
    off: BTreeSet<String>,
    lost: BTreeMap<u64, u64>,
}

impl Entry {
    fn len_max(&self) -> usize {
        let contents = match self {
            Entry::Message(_, bytes) | Entry::Part { bytes, .. } => bytes.len(),
            Entry::Off(did) | Entry::Unmarked(did) | Entry::Suspect(did) => did.len(),
            Entry::Provenance(provenance) => provenance.len_max(),
            Entry::Accounts(stored) => stored.len_max(),
            Entry::Backfill(backfill) => backfill.cursor.as_ref().map_or(0, String::len),
            Entry::Marked(mark) | Entry::Deferred(mark) => mark.did.len() + mark.rev.len(),
            Entry::Lost(loss) => loss.shards.as_ref().map_or(0, |shards| shards.len() * size_of::<u64>()),
            _ => 0,
        };
        ENTRY_OVERHEAD + contents
    }
}

/// The entries for a message.
pub(super) fn split(time_us: u64, message: &Blob) -> Vec<Entry> {
    let len = message.len();
    let part_len = GROUP_BYTES - ENTRY_OVERHEAD;
    if len <= part_len {
        return vec![Entry::Message(time_us, message.clone())];
    }
    let parts = message.chunks(part_len).enumerate();
    parts.map(|(nth, part)| Entry::Part { time_us, offset: nth * part_len, len, bytes: part.into() }).collect()
}

/// Appends entries with as few syncs as the log's limit allows.
pub(super) fn append(
    log: &mut Log<Entry>,
    entries: impl Iterator<Item = Entry>,
    disk: &mut Disk<'_>,
) -> Result<(), Failure> {
    let mut entries = entries.peekable();
    while let Some(first) = entries.next() {
        let mut len = first.len_max();
        let mut group = vec![first];
        while let Some(entry) = entries.next_if(|entry| len + entry.len_max() <= GROUP_BYTES) {
            len += entry.len_max();
            group.push(entry);
        }
        // A cut removes whole files only, so a checkpoint must not share one with older messages.
        if matches!(group[0], Entry::Begin) {
            log.replace_from(log.next(), &group, disk)?;
        } else {
            log.append_all(&group, disk)?;
        }
    }
    Ok(())
}

/// The last complete checkpoint of a log, and the entries after it.
#[derive(Default)]
pub(super) struct Recovered {
    pub metadata: Option<Metadata>,
    pub accounts: Stored,
    /// Each loss, with a message of the last segment that it covers.
    pub lost: Vec<(Loss, u64)>,
    pub resets: BTreeMap<u64, bool>,
    /// Parts are joined into messages.
    pub tail: Vec<Entry>,
    /// Whether the files may hold more than these messages.
    pub has_leftovers: bool,
    pending_off: BTreeSet<String>,
    pending_lost: Vec<(Loss, u64)>,
    pending_resets: BTreeMap<u64, bool>,
    pending_marks: Vec<Entry>,
    pending_message: Vec<u8>,
}

impl Recovered {
    pub fn push(&mut self, entry: Entry) {
        match entry {
            Entry::Window(Version1 { next_seq, next_record, cursor, is_anew, off, lost }) => {
                self.metadata = Some(Metadata { next_seq, next_record, cursor, is_anew, off, ..Metadata::default() });
                self.lost = lost
                    .into_iter()
                    .map(|(first_seq, since)| (Loss { first_seq, since, shards: None }, first_seq))
                    .collect();
                self.has_leftovers = true;
                self.tail.clear();
            }
            Entry::Begin => {
                self.pending_off.clear();
                self.pending_lost.clear();
                self.pending_resets.clear();
                self.pending_marks.clear();
            }
            Entry::Synced { seq, is_reset } => _ = self.pending_resets.insert(seq, is_reset),
            Entry::Accounts(stored) => self.accounts = stored,
            Entry::Off(did) => _ = self.pending_off.insert(did),
            Entry::Lost(loss @ Loss { first_seq, .. }) => self.pending_lost.push((loss, first_seq)),
            Entry::LostRange { first_seq, last_seq, since } => {
                self.pending_lost.push((Loss { first_seq, since, shards: None }, last_seq));
            }
            Entry::End(metadata) => {
                self.metadata = Some(Metadata { off: std::mem::take(&mut self.pending_off), ..metadata });
                self.lost = std::mem::take(&mut self.pending_lost);
                self.resets = std::mem::take(&mut self.pending_resets);
                self.has_leftovers |= self.tail.len() > self.pending_marks.len();
                self.tail = std::mem::take(&mut self.pending_marks);
            }
            Entry::Marked(_)
            | Entry::Survey(_)
            | Entry::Backfill(_)
            | Entry::Provenance(_)
            | Entry::Suspect(_)
            | Entry::Source(_) => {
                self.pending_marks.push(entry.clone());
                self.tail.push(entry);
            }
            Entry::Part { time_us, offset, len, bytes } => {
                // A crash may have left the first parts of a message.
                self.has_leftovers = true;
                self.pending_message.truncate(offset);
                self.pending_message.extend_from_slice(&bytes);
                if self.pending_message.len() == len {
                    self.tail.push(Entry::Message(time_us, std::mem::take(&mut self.pending_message).into()));
                }
            }
            Entry::Message(..)
            | Entry::Anew
            | Entry::Gap
            | Entry::Cursor(_)
            | Entry::Erased(_)
            | Entry::Unmarked(_)
            | Entry::Deferred(_) => {
                self.tail.push(entry);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entries_of_0_1_2_keep_their_bytes() {
        let entries = [
            Entry::Deferred(Mark { did: "a".to_owned(), rev: "r".to_owned(), is_urgent: true }),
            Entry::Backfill(Backfill { cursor: Some("a".to_owned()), checked: 2, is_due: true }),
            Entry::LostRange { first_seq: 1, last_seq: 2, since: 3 },
        ];
        let released: [&[u8]; 3] = [&[15, 1, b'a', 1, b'r', 1], &[16, 1, 1, b'a', 2, 1], &[17, 1, 2, 3]];
        assert_eq!(entries.map(|entry| contract::codec::encode(&entry).unwrap()), released);
    }
}
