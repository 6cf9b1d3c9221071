//! Finds records in arbitrary bytes. It knows nothing of logs, manifests, indexes or tombstones, so it also finds what the
//! store has forgotten.

use crate::fact::id;
use crate::message::What;
use crate::segment::{Dictionary, Unpacker};
use atproto::wire::Cid;
use contract::{Disk, Open};

const ZSTD_MAGIC: &[u8] = b"\x28\xb5\x2f\xfd";

component::facts! {
    /// Facts about the contents of records.
    pub enum Fact {
        /// The archive has taken a message.
        Took { seq: u64, did: String, kind: String, records: Vec<String>, tree: u64 } = "archive.took",
        /// The bytes of a reply contain these records.
        Received { as_of: u64, records: Vec<u64> } = "reader.received",
        /// A file contains these records, after the deletions up to `as_of` were erased.
        Stored { as_of: u64, file: String, records: Vec<u64> } = "archive.stored",
        /// The node will report its files. Without this, nobody waits for an erasure.
        Inspecting {} = "archive.inspecting",
        /// All files were reported.
        Inspected { as_of: u64 } = "archive.inspected",
    }
}

/// Reports the records in each readable file of the directory.
pub(crate) fn files(as_of: u64, disk: &mut Disk<'_>) -> Vec<Fact> {
    let mut files = Vec::new();
    let mut unpackers = vec![Unpacker::new(None)];
    for name in disk.list(".").unwrap_or_default() {
        let Ok(file) = disk.open(&name, Open::Read) else { continue };
        let bytes = disk.read_all(file).unwrap_or_default();
        disk.close(file);
        if name.contains("dictionary") {
            unpackers.push(Unpacker::new(Dictionary::new(bytes.clone()).as_ref()));
        }
        files.push((name, bytes));
    }
    let found = files.into_iter().map(|(file, bytes)| (file, records(&bytes, &unpackers)));
    let facts =
        found.filter(|(_, records)| !records.is_empty()).map(|(file, records)| Fact::Stored { as_of, file, records });
    facts.chain([Fact::Inspected { as_of }]).collect()
}

/// The records anywhere in a reply.
pub(crate) fn reply(what: &What) -> Vec<u64> {
    match what {
        What::Message(message) => message.iter().flat_map(|it| records(it, &[])).collect(),
        What::Proof(proven) => proven.iter().flat_map(|it| records(&it.proof.to_bytes(), &[])).collect(),
        What::Messages(messages) => messages.iter().flat_map(|(_, it)| records(it, &[])).collect(),
        What::Packed(packed, open) => {
            let sealed = packed.iter().flat_map(|it| {
                let dictionary = it.dictionary.as_deref().unwrap_or_default();
                let unpacker = Unpacker::new(Dictionary::new(dictionary.to_vec()).as_ref());
                records(&[dictionary, &it.cluster].concat(), &[unpacker])
            });
            sealed.chain(open.iter().flat_map(|(_, it)| records(it, &[]))).collect()
        }
    }
}

/// The identifiers of all CBOR maps with a `$type`, at any offset, plain or compressed.
fn records(bytes: &[u8], unpackers: &[Unpacker]) -> Vec<u64> {
    let mut found = Vec::new();
    for rest in (0..bytes.len()).map(|at| &bytes[at..]) {
        if let [map @ 0xa1..=0xb7, 0x61..=0x77, ..] = rest {
            found.extend(record(rest, map - 0xa0).map(|record| id(&Cid::of_cbor(record))));
        } else if rest.starts_with(ZSTD_MAGIC)
            && let Ok(len) = zstd::zstd_safe::find_frame_compressed_size(rest)
        {
            let messages = unpackers.iter().filter_map(|it| it.unpack(&rest[..len]).ok()).flatten();
            found.extend(messages.flat_map(|message| records(&message.bytes, &[])));
        }
    }
    found
}

fn record(bytes: &[u8], fields: u8) -> Option<&[u8]> {
    let mut rest = &bytes[1..];
    let mut has_type = false;
    for _ in 0..fields {
        has_type |= rest.starts_with(b"\x65$type");
        rest = skip(rest, 2)?;
    }
    has_type.then(|| &bytes[..bytes.len() - rest.len()])
}

/// Skips CBOR items.
fn skip(mut rest: &[u8], mut items: usize) -> Option<&[u8]> {
    while items > 0 {
        let head = *rest.split_off_first()?;
        let argument = match head & 31 {
            short @ 0..24 => usize::from(short),
            long @ 24..28 => {
                rest.split_off(..1 << (long - 24))?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte))
            }
            _ => return None,
        };
        let children = match head >> 5 {
            2 | 3 => rest.split_off(..argument).map(|_| 0)?,
            4 => argument,
            5 => argument.checked_mul(2)?,
            6 => 1,
            _ => 0,
        };
        items = (items - 1).checked_add(children)?;
    }
    Some(rest)
}
