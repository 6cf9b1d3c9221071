//! Spares: copies of a host's snapshots on its own disk.
//!
//! The file `cache.spare1-TERRITORY-LSN-CHECKSUM` has one record for each part, each after its length in four bytes. The checksum
//! is that of the snapshot's record, so a spare from another cluster or history matches nothing.

use consensus::rcs::schema::Snapshot;
use contract::codec::{self, BODY_MAX, RECORD_HEADER, RecordAt};
use contract::disk::{Disk, File, Open};
use contract::{DiskError, Halt};
use log::Reserve;

const PREFIX: &str = "cache.spare1-";
/// The spare that is being written.
const TEMPORARY: &str = "cache.spare-draft";
/// One sync of a whole large snapshot would keep the host from answering the manager.
pub(super) const SYNC_BYTES: usize = 4 << 20;

/// A complete spare.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Spare {
    pub territory: u32,
    pub lsn: u64,
    checksum: String,
}

impl Spare {
    /// The spares on a disk, sorted by territory and LSN.
    pub fn list(disk: &mut Disk<'_>) -> Result<Vec<Spare>, DiskError> {
        let mut all: Vec<Spare> = disk.list("")?.iter().filter_map(|file| Spare::parse(file)).collect();
        all.sort();
        Ok(all)
    }

    fn parse(file: &str) -> Option<Spare> {
        let (territory, rest) = file.strip_prefix(PREFIX)?.split_once('-')?;
        let (lsn, checksum) = rest.split_once('-')?;
        Some(Spare { territory: territory.parse().ok()?, lsn: lsn.parse().ok()?, checksum: checksum.to_owned() })
    }

    pub fn file(&self) -> String {
        format!("{PREFIX}{}-{}-{}", self.territory, self.lsn, self.checksum)
    }

    /// Where the store keeps the snapshot, if this is a copy of it.
    pub fn location_of<'s>(&self, snapshot: &'s Snapshot) -> Option<&'s str> {
        let object = snapshot.object.as_ref()?;
        (snapshot.lsn == self.lsn && object.checksum == self.checksum).then_some(&object.location)
    }

    /// Reads the part at `offset` and advances it; `None` at the end. Damage is [`DiskError::Io`].
    pub fn read(&self, offset: &mut u64, disk: &mut Disk<'_>) -> Result<Option<Vec<u8>>, DiskError> {
        let file = disk.open(&self.file(), Open::Read)?;
        let part = read_part(file, offset, disk);
        disk.close(file);
        part
    }
}

/// Reads all spares of a stopped host.
///
/// # Errors
/// The first one that is damaged.
pub fn verify_spares(disk: &mut Disk<'_>) -> Result<(), Halt> {
    for spare in Spare::list(disk)? {
        let (mut offset, mut hasher) = (0, blake3::Hasher::new());
        while let Ok(Some(part)) = spare.read(&mut offset, disk) {
            hasher.update(&part);
        }
        if hasher.finalize().to_hex().as_str() != spare.checksum {
            return Err(Halt::new(format!("{} is damaged", spare.file())));
        }
    }
    Ok(())
}

fn read_part(file: File, offset: &mut u64, disk: &mut Disk<'_>) -> Result<Option<Vec<u8>>, DiskError> {
    let prefix = disk.read_range(file, *offset, 4)?;
    if prefix.is_empty() {
        return Ok(None);
    }
    let length = u32::from_le_bytes(prefix.try_into().map_err(|_| DiskError::Io)?) as usize;
    let record = disk.read_range(file, *offset + 4, RECORD_HEADER + length.min(BODY_MAX))?;
    let RecordAt::Record(part, end) = codec::read_record_at(*offset, &record, 0) else { return Err(DiskError::Io) };
    *offset += 4 + end as u64;
    Ok(Some(part.to_vec()))
}

/// A spare that is being written.
#[derive(Clone, Debug, Default)]
pub(super) struct SpareWriter {
    pub parts: u32,
    offset: u64,
    unsynced: usize,
    hasher: Box<blake3::Hasher>,
}

impl SpareWriter {
    pub fn append(&mut self, part: &[u8], is_last: bool, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        let mut record = Vec::new();
        codec::write_record_at(self.offset, part, &mut record).map_err(|_| DiskError::Invalid)?;
        let bytes = [&(part.len() as u32).to_le_bytes()[..], &record].concat();
        if self.parts == 0 {
            SpareWriter::discard(disk);
        }
        // Other nodes may share the disk, and need its reserve.
        if Reserve::room(disk) < bytes.len() as u64 {
            return Err(DiskError::NoSpace);
        }
        let file = disk.open(TEMPORARY, if self.parts == 0 { Open::CreateNew } else { Open::Write })?;
        let mut written = disk.append_all(file, &bytes);
        self.unsynced += bytes.len();
        if written.is_ok() && (is_last || self.unsynced >= SYNC_BYTES) {
            self.unsynced = 0;
            written = disk.sync(file);
        }
        disk.close(file);
        self.hasher.update(part);
        self.parts += 1;
        self.offset += bytes.len() as u64;
        written
    }

    /// Makes the spare durable, after its last part.
    pub fn finish(&self, territory: u32, lsn: u64, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        assert!(self.parts > 0 && self.unsynced == 0, "the last part was synced");
        let spare = Spare { territory, lsn, checksum: self.hasher.finalize().to_hex().to_string() };
        disk.rename(TEMPORARY, &spare.file())?;
        disk.sync_dir("")
    }

    pub fn discard(disk: &mut Disk<'_>) {
        // The next attempt begins with this too.
        _ = disk.unlink(TEMPORARY);
    }
}

#[cfg(test)]
mod tests {
    use super::{Spare, SpareWriter};
    use contract::disk::{Disk, Open};

    #[test]
    fn a_spare_reads_back_and_no_damaged_byte_yields_another_part() {
        let mut storage = kit::FakeDisk::default();
        let (disk, mut writer) = (&mut Disk::new(&mut storage), SpareWriter::default());
        let parts = [b"first".to_vec(), b"second".to_vec()];
        writer.append(&parts[0], false, disk).unwrap();
        writer.append(&parts[1], true, disk).unwrap();
        assert_eq!(Spare::list(disk).unwrap(), []);
        writer.finish(3, 70, disk).unwrap();
        let spare = Spare::list(disk).unwrap().remove(0);
        assert_eq!(spare.file(), format!("cache.spare1-3-70-{}", blake3::hash(b"firstsecond")));
        let read = |disk: &mut Disk<'_>| {
            let mut offset = 0;
            std::iter::from_fn(|| spare.read(&mut offset, disk).ok()?).collect::<Vec<_>>()
        };
        assert_eq!(read(disk), parts);
        assert!(super::verify_spares(disk).is_ok());
        let file = disk.open(&spare.file(), Open::Write).unwrap();
        let intact = disk.read_all(file).unwrap();
        for offset in 0..intact.len() {
            let mut damaged = intact.clone();
            damaged[offset] ^= 0xff;
            disk.truncate(file, 0).unwrap();
            disk.append_all(file, &damaged).unwrap();
            assert!(parts.starts_with(&read(disk)), "offset {offset}");
            assert_eq!(super::verify_spares(disk).is_ok(), read(disk) == parts, "offset {offset}");
        }
    }
}
