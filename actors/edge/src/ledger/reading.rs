//! Finds and reads records, whether they are recent or sealed.

use super::Ledger;
use super::index::is_filler;
use super::recovery::remedy;
use super::sealed::Row;
use super::upkeep::Unserved;
use crate::cursor::Cursor;
use crate::message::{ENVELOPE_BYTES, Located, Place, ROW_BYTES, Record, Rows, Scan};
use crate::storage::weight;
use component::Ctx;
use contract::fact::Meaning;
use contract::{DiskError, mark};
use log::Failure;

impl Ledger {
    /// The log sequence number of a record, even if it is trimmed.
    pub(super) fn lsn_of(&mut self, id: u64, ctx: &mut Ctx<'_, Self>) -> Result<Option<u64>, Unserved> {
        match self.index.lsn_of.get(&id) {
            Some(&lsn) => Ok(Some(lsn)),
            None => self.with_index(ctx, |sealed, ctx| sealed.find(id, &mut ctx.disk())),
        }
    }

    pub(super) fn fetch(&mut self, id: u64, ctx: &mut Ctx<'_, Self>) -> Result<Option<(u64, Record)>, Unserved> {
        let Some(from) = self.lsn_of(id, ctx)?.filter(|lsn| *lsn >= self.sealed.manifest().first) else {
            return Ok(None);
        };
        Ok(self.scan(Scan { from, limit: 1 }, ctx)?.rows.pop())
    }

    pub(super) fn locate(&mut self, ids: &[u64], ctx: &mut Ctx<'_, Self>) -> Result<Located, Unserved> {
        let mut records = Vec::new();
        for &id in ids {
            records.push(self.lsn_of(id, ctx)?.map(|_| Place::Delivered));
        }
        let delivered = self.sealed.manifest().records() + self.index.lsn_of.len() as u64;
        Ok(Located { held: vec![(Place::Delivered, delivered)], records })
    }

    /// Identifies the ledger by its first record.
    pub(super) fn origin(&self) -> u64 {
        self.index.digest(1).unwrap_or(self.sealed.manifest().origin)
    }

    /// Returns the same position with this ledger's digest, or `None` if the cursor is from another history.
    pub(super) fn check(&mut self, cursor: Cursor, ctx: &mut Ctx<'_, Self>) -> Result<Option<Cursor>, Unserved> {
        let Cursor { lsn, record, .. } = cursor;
        let manifest = self.sealed.manifest();
        if lsn >= manifest.next() {
            return Ok(self.index.check(cursor));
        }
        let (is_same_record, digest) = if lsn == 0 {
            (true, Cursor::START.digest)
        } else if manifest.is_lost(lsn) {
            (true, None)
        } else if lsn == manifest.end.lsn {
            (record == manifest.end.record, manifest.end.digest)
        } else if lsn < manifest.first {
            (self.lsn_of(record, ctx)? == Some(lsn), None)
        } else {
            let (_, row) = self.read_sealed(lsn, ctx)?.swap_remove(0);
            (record == row.record.id, row.digest)
        };
        let matches = digest.zip(cursor.digest).map_or(is_same_record, |(ours, theirs)| ours == theirs);
        Ok(matches.then_some(Cursor::new(lsn, record, digest)))
    }

    /// Reads rows in order, up to the limits.
    pub(super) fn scan(&mut self, Scan { from, limit }: Scan, ctx: &mut Ctx<'_, Self>) -> Result<Rows, Unserved> {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX).clamp(1, self.config.scan_records);
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut encoded = ENVELOPE_BYTES;
        let mut next = from.max(self.sealed.manifest().first);
        while next < self.log.next() {
            let found = if next >= self.sealed.manifest().next() {
                self.log.read(next, &mut ctx.disk())?
            } else if self.sealed.manifest().is_lost(next) {
                next += 1;
                continue;
            } else {
                match self.read_sealed(next, ctx) {
                    // The reader gets every record up to the damage.
                    Err(Unserved::Refused(_)) if !rows.is_empty() => return Ok(Rows { rows, next: Some(next) }),
                    found => found?.into_iter().map(|(lsn, row)| (lsn, row.record)).collect(),
                }
            };
            assert!(found.first().is_some_and(|(lsn, _)| *lsn == next), "rows are dense");
            for (lsn, record) in found {
                next = lsn + 1;
                if is_filler(&record) {
                    continue;
                }
                bytes += weight(&record);
                encoded += ROW_BYTES + record.payload.len();
                let is_too_long = bytes > self.config.scan_bytes || encoded > ctx.message_bytes_max();
                if rows.len() == limit || (is_too_long && !rows.is_empty()) {
                    return Ok(Rows { rows, next: Some(lsn) });
                }
                rows.push((lsn, record));
            }
        }
        Ok(Rows { rows, next: None })
    }

    /// Damage to sealed records stops only their readers, because the index still has their ids.
    fn read_sealed(&mut self, from: u64, ctx: &mut Ctx<'_, Self>) -> Result<Vec<(u64, Row)>, Unserved> {
        match self.sealed.read(from, &mut ctx.disk()) {
            Err(Failure::Damaged { file, entry: lsn }) => {
                ctx.mark(mark!("edge.ledger_rot", lsn = lsn, why = remedy(lsn, &file)).with_meaning(Meaning::Damage));
                Err(Unserved::Refused(DiskError::Io))
            }
            rows => Ok(rows?),
        }
    }
}
