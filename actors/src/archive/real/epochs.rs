//! Epochs of hidden records that threads share.

use super::mapped::Mapped;
use archive::tombstones::{EPOCH_WORDS, Epochs};
use std::sync::{Arc, OnceLock};

/// The most epochs: 2^42 records, which take 70 years at 2,000 a second.
const EPOCHS_MAX: usize = 1_024;

/// Hidden records, shared by all clones. Each epoch has 2^32 records. Memory is used only where records are hidden.
///
/// Give one clone to [`archive::tombstones::Tombstones::open`] and others to threads that read.
#[derive(Clone, Debug)]
pub struct SharedEpochs(Arc<[OnceLock<Mapped>]>);

impl SharedEpochs {
    /// The first record that has no epoch.
    pub const RECORDS: u64 = (EPOCHS_MAX as u64) << 32;
}

impl Default for SharedEpochs {
    fn default() -> Self {
        SharedEpochs((0..EPOCHS_MAX).map(|_| OnceLock::new()).collect())
    }
}

impl Epochs for SharedEpochs {
    type Words = Mapped;

    fn epoch_words(&self) -> u64 {
        EPOCH_WORDS
    }

    fn epoch(&self, number: u64) -> Option<&Mapped> {
        self.0.get(usize::try_from(number).ok()?)?.get()
    }

    fn create(&mut self, number: u64) -> &Mapped {
        self.0[number as usize].get_or_init(|| {
            // As for any other allocation, there is no way on without it.
            Mapped::anonymous(EPOCH_WORDS as usize).expect("512 MiB of address space are available")
        })
    }
}
