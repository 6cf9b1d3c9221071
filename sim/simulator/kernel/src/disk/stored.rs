//! Disk templates as bytes, so that a later command need not run the same set-up again.
//!
//! The bytes are an index of inodes and then the pages that it refers to. Only the build that wrote them reads them.

use super::image::{ImageIndex, PAGE, Page, PageTable};
use super::{Body, FileSystem, Ino, Inode};
use crate::DiskTemplates;
use contract::machine::Attributes;
use contract::{Duration, NodeId, codec};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// All that [`FileSystem::fill_from`] takes from a template.
#[derive(Serialize, Deserialize)]
struct StoredDisk {
    inodes: Vec<Option<StoredInode>>,
    free: Vec<Ino>,
    used: u64,
    named: u64,
    changes: u64,
    first_use: Option<Duration>,
    is_metered: bool,
}

/// The permissions, the owner, and the times of creation, access, modification and change.
type StoredAttributes = (Option<u32>, Option<[u32; 2]>, [Duration; 4]);

#[derive(Serialize, Deserialize)]
struct StoredInode {
    body: StoredBody,
    attributes: Option<StoredAttributes>,
    links: u32,
    created: u64,
    shared: bool,
}

#[derive(Serialize, Deserialize)]
enum StoredBody {
    File(ImageIndex),
    Directory(BTreeMap<Box<str>, Ino>),
}

/// Returns `None` if the templates would take more than `bytes_max`, or have damage, which is not stored.
pub fn encode_templates(templates: &DiskTemplates, bytes_max: usize) -> Option<Vec<u8>> {
    let mut table = PageTable::default();
    let disks = templates.iter().map(|(node, disk)| Some((*node, StoredDisk::of(disk, &mut table)?)));
    let index = codec::encode_large(&disks.collect::<Option<Vec<_>>>()?).ok()?;
    let len = size_of::<u64>() + index.len() + table.pages.len() * PAGE;
    let mut bytes = Vec::with_capacity(Some(len).filter(|len| *len <= bytes_max)?);
    bytes.extend((index.len() as u64).to_le_bytes());
    bytes.extend(index);
    for page in table.pages {
        bytes.extend_from_slice(&*page);
    }
    Some(bytes)
}

/// Reverses [`encode_templates`]. It does not check that the inodes form a tree, so the caller needs a checksum.
pub fn decode_templates(bytes: &[u8]) -> Option<DiskTemplates> {
    let (len, rest) = bytes.split_first_chunk()?;
    let (index, pages) = rest.split_at_checked(u64::from_le_bytes(*len).try_into().ok()?)?;
    let disks: Vec<(NodeId, StoredDisk)> = codec::decode_large(index).ok()?;
    let (pages, []) = pages.as_chunks() else { return None };
    let pages: Vec<Page> = pages.iter().map(|page| Arc::new(*page)).collect();
    disks.into_iter().map(|(node, disk)| Some((node, Arc::new(disk.restore(&pages)?)))).collect()
}

impl StoredDisk {
    fn of(disk: &FileSystem, table: &mut PageTable) -> Option<StoredDisk> {
        let store = |slot: &Option<Inode>| slot.as_ref().map_or(Some(None), |it| StoredInode::of(it, table).map(Some));
        Some(StoredDisk {
            inodes: disk.inodes.iter().map(store).collect::<Option<_>>()?,
            free: disk.free.clone(),
            used: disk.used,
            named: disk.named,
            changes: disk.changes,
            first_use: disk.attribute_log.first_use,
            is_metered: disk.unmeasured.is_some(),
        })
    }

    fn restore(self, pages: &[Page]) -> Option<FileSystem> {
        let StoredDisk { inodes, free, used, named, changes, first_use, is_metered } = self;
        let restore = |slot: Option<StoredInode>| slot.map_or(Some(None), |it| it.restore(pages).map(Some));
        let inodes = inodes.into_iter().map(restore).collect::<Option<_>>()?;
        let unmeasured = is_metered.then_some(0);
        let mut disk = FileSystem { inodes, free, used, named, changes, unmeasured, ..FileSystem::new(u64::MAX) };
        disk.attribute_log.first_use = first_use;
        Some(disk)
    }
}

impl StoredInode {
    fn of(inode: &Inode, table: &mut PageTable) -> Option<StoredInode> {
        // The pattern names every field, so that a new one cannot be forgotten. A template has these values.
        let Inode {
            ref body,
            ref attributes,
            links,
            handles: 0,
            created,
            written_at: 0,
            ref pending,
            undo_bytes: 0,
            ref blemishes,
            owner: None,
            shared,
        } = *inode
        else {
            return None;
        };
        let body = match body {
            Body::File(image) => StoredBody::File(image.index(table)),
            Body::Directory(entries) => StoredBody::Directory(entries.clone()),
        };
        let attributes =
            attributes.as_deref().map(|&Attributes { permissions, owner, created, accessed, modified, changed }| {
                (permissions, owner, [created, accessed, modified, changed])
            });
        (pending.is_empty() && blemishes.is_empty()).then_some(StoredInode { body, attributes, links, created, shared })
    }

    fn restore(self, pages: &[Page]) -> Option<Inode> {
        let StoredInode { body, attributes, links, created, shared } = self;
        let body = match body {
            StoredBody::File(index) => Body::File(index.restore(pages)?),
            StoredBody::Directory(entries) => Body::Directory(entries),
        };
        let attributes = attributes.map(|(permissions, owner, [created, accessed, modified, changed])| {
            Box::new(Attributes { permissions, owner, created, accessed, modified, changed })
        });
        Some(Inode { attributes, links, created, shared, ..Inode::new(body) })
    }
}

#[cfg(test)]
mod tests {
    use super::super::Doer;
    use super::*;
    use contract::{Open, ProcessId};
    use proptest::prelude::*;

    /// What a run starts with.
    fn filled(template: &FileSystem) -> (String, Vec<usize>) {
        let mut disk = FileSystem::new(u64::MAX);
        disk.fill_from(template);
        let pages = |it: &Inode| if let Body::File(image) = &it.body { image.distinct_pages() } else { 0 };
        (format!("{disk:?}"), disk.inodes.iter().flatten().map(pages).collect())
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 32,
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn a_stored_template_fills_a_disk_alike_and_damaged_bytes_cause_no_panic(
            steps in prop::collection::vec((0..4u8, 0..3u8, 0..20_000usize), 0..12),
            (place, byte) in (0..200usize, any::<u8>()),
        ) {
            let (mut disk, doer) = (FileSystem::new(u64::MAX), Doer { process: ProcessId(0), stamp: 1, event: 1 });
            disk.mkdir("data", doer).unwrap();
            for (kind, name, offset) in steps {
                let path = format!("data/{name}");
                let (file, _) = disk.open(&path, Open::Create, doer).unwrap();
                match kind {
                    0 => disk.unlink(&path, doer).unwrap(),
                    1 => _ = disk.link(&path, &format!("link-{name}"), doer),
                    _ => disk.write(file, offset, &[kind; 100], doer).unwrap(),
                }
            }
            let templates = DiskTemplates::from([(NodeId(3), Arc::new(disk.to_template()))]);
            let mut bytes = encode_templates(&templates, usize::MAX).unwrap();
            prop_assert!(filled(&decode_templates(&bytes).unwrap()[&NodeId(3)]) == filled(&templates[&NodeId(3)]));
            prop_assert!(encode_templates(&templates, bytes.len() - 1).is_none());
            prop_assert!(decode_templates(&bytes[..bytes.len() - 1]).is_none());
            let place = place % bytes.len();
            bytes[place] = byte;
            decode_templates(&bytes);
        }
    }
}
