//! Tells a file of another version of the entries' type from a damaged one.

use crate::failure::Failure;
use crate::name::Name;
use crate::reading::Contents;
use contract::codec::{self, CodecError, RecordAt};
use contract::layout::Layout;
use serde::de::DeserializeOwned;

/// Appends the record with which a file begins.
pub(crate) fn write_layout(checksum_base: u64, layout: &Layout, out: &mut Vec<u8>) -> Result<(), CodecError> {
    codec::write_record_at(!checksum_base, layout.as_bytes(), out)
}

/// The encoded layout at the start of a file, if it has one, and the offset after it.
pub(crate) fn read_layout(checksum_base: u64, file: &[u8]) -> Option<(&[u8], usize)> {
    let size = usize::try_from(codec::record_size_at(!checksum_base, file)?).ok()?;
    match codec::read_record_at(!checksum_base, file.get(..size)?, 0) {
        RecordAt::Record(layout, next) => Some((layout, next)),
        RecordAt::Damaged { .. } | RecordAt::End => None,
    }
}

impl<T: DeserializeOwned> Contents<T> {
    /// Fails if `T` would misread the file, or cannot decode an intact entry below number `end`.
    pub(crate) fn check_version(&self, name: &Name, end: u64) -> Result<(), Failure> {
        let undecodable = self.undecodable.as_ref().filter(|(entry, _)| *entry < end);
        // A layout without a complete record behind it belongs to a torn append.
        let recorded = self.layout.as_deref().filter(|_| !self.groups.is_empty() || undecodable.is_some());
        let mut variants = None;
        if let Some(recorded) = recorded.filter(|recorded| *recorded != Layout::of::<T>().as_bytes()) {
            let written = Layout::from_bytes(recorded)
                .map_err(|_| name.of_other_version("a later release of Stormproof described its entries".to_owned()))?;
            Layout::of::<T>().check(&written).map_err(|difference| name.of_other_version(difference.to_string()))?;
            variants = Layout::of::<T>().unknown_variants(&written);
        }
        let Some((entry, error)) = undecodable else { return Ok(()) };
        let cause = variants.map_or_else(|| error.to_string(), |variants| variants.to_string());
        Err(name.of_other_version(format!("the record at entry {entry} does not decode ({cause})")))
    }
}
