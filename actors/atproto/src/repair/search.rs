//! Finds one block in an archive while that is being downloaded, so that the rest need not be read or kept.

use crate::wire::Cid;
use crate::wire::car::{CarError, read_header, take};
use crate::wire::frame::FRAME_BYTES_MAX;

/// A search for one block.
#[derive(Clone, Debug)]
pub struct BlockSearch {
    wanted: Option<Cid>,
    has_header: bool,
    /// The front of a section whose end has not arrived yet.
    partial: Vec<u8>,
}

impl BlockSearch {
    /// Searches for `wanted`, or else for the archive's root.
    pub fn new(wanted: Option<Cid>) -> BlockSearch {
        BlockSearch { wanted, has_header: false, partial: Vec::new() }
    }

    /// Reads the archive's next bytes. Returns the block once it has arrived, with its hash checked.
    pub fn feed(&mut self, bytes: &[u8]) -> Result<Option<(Cid, Vec<u8>)>, CarError> {
        self.partial.extend_from_slice(bytes);
        let mut rest = &self.partial[..];
        while let Some(section) = take(&mut rest) {
            if !std::mem::replace(&mut self.has_header, true) {
                self.wanted = Some(self.wanted.or(read_header(section)?).ok_or(CarError::Root)?);
            } else if let Some(wanted) = self.wanted
                && let Some(block) = section.strip_prefix(wanted.as_bytes())
            {
                return if wanted.matches(block) { Ok(Some((wanted, block.to_vec()))) } else { Err(CarError::Hash) };
            }
        }
        // Every block of a repository was once part of an event.
        if rest.len() > FRAME_BYTES_MAX {
            return Err(CarError::Length);
        }
        let consumed = self.partial.len() - rest.len();
        self.partial.drain(..consumed);
        Ok(None)
    }
}
