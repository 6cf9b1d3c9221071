//! Memory-mapped files as memories of atomic words.
//!
//! Words have the byte order of the machine, so a file does not open on a machine of the other order.

use archive::words::{Word, Words};
use host::storage::Mapping;
use memmap2::{MmapOptions, MmapRaw};
use rustix::fs::FallocateFlags;
use rustix::io::Errno;
use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;

const WORD_BYTES: usize = size_of::<Word>();

/// A memory in a file, or in no file.
#[derive(Debug)]
pub struct Mapped {
    map: MmapRaw,
    /// Locked, so that no other process maps it.
    _file: Option<File>,
}

impl Mapped {
    /// A new file of `words` zeros.
    ///
    /// # Errors
    /// When the file exists, or the system refuses.
    pub fn create(path: &Path, words: usize) -> io::Result<Mapped> {
        let file = OpenOptions::new().read(true).write(true).create_new(true).open(path)?;
        let bytes = words.checked_mul(WORD_BYTES).and_then(|bytes| u64::try_from(bytes).ok());
        file.set_len(bytes.ok_or(io::ErrorKind::FileTooLarge)?)?;
        Mapped::over(file).inspect_err(|_| _ = std::fs::remove_file(path))
    }

    /// The memory in a file of a running node, whose folder is locked.
    ///
    /// # Errors
    /// When the file is empty, or the system refuses.
    pub fn of_node(file: &File) -> io::Result<Mapped> {
        if file.metadata()?.len() == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(Mapped::advised(allocated(file)?, None))
    }

    /// The memory in an existing file.
    ///
    /// # Errors
    /// With [`io::ErrorKind::WouldBlock`] when another process has it open.
    pub fn open(path: &Path) -> io::Result<Mapped> {
        Mapped::over(OpenOptions::new().read(true).write(true).open(path)?)
    }

    /// A memory of zeros without a file. It takes up memory only where something is written.
    ///
    /// # Errors
    /// When the system refuses.
    pub fn anonymous(words: usize) -> io::Result<Mapped> {
        let bytes = words.checked_mul(WORD_BYTES).ok_or(io::ErrorKind::OutOfMemory)?;
        // Most of it may never be written, so the system need not set memory aside for all of it.
        let mut options = MmapOptions::new();
        #[cfg(not(miri))]
        options.no_reserve_swap();
        let map = options.len(bytes).map_anon()?;
        Ok(Mapped::advised(map.into(), None))
    }

    fn over(file: File) -> io::Result<Mapped> {
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => io::ErrorKind::WouldBlock.into(),
            TryLockError::Error(error) => error,
        })?;
        Ok(Mapped::advised(allocated(&file)?, Some(file)))
    }

    /// With huge pages, searches in a large table are quicker. Where the system has none for this memory, nothing is
    /// lost.
    fn advised(map: MmapRaw, file: Option<File>) -> Mapped {
        #[cfg(all(target_os = "linux", not(miri)))]
        let _ = map.advise(memmap2::Advice::HugePage);
        Mapped { map, _file: file }
    }

    /// Makes everything durable that was written before.
    ///
    /// # Errors
    /// When the disk fails. What is durable is then unknown.
    pub fn flush(&self) -> io::Result<()> {
        self.map.flush()
    }
}

/// On a full disk, touching a hole in a mapped file raises SIGBUS. So the holes are filled first, which fails with an error.
fn allocated(file: &File) -> io::Result<MmapRaw> {
    let len = file.metadata()?.len();
    match rustix::fs::fallocate(file, FallocateFlags::empty(), 0, len) {
        Err(error) if len > 0 && error != Errno::OPNOTSUPP => Err(error.into()),
        _ => MmapOptions::new().map_raw(file),
    }
}

impl Mapping for Mapped {
    fn read(&self, offset: u64, into: &mut [u8]) -> bool {
        let (chunks, []) = into.as_chunks_mut::<WORD_BYTES>() else { return false };
        let first = usize::try_from(offset).ok().filter(|offset| offset.is_multiple_of(WORD_BYTES));
        let Some(words) = first.and_then(|offset| self.words().get(offset / WORD_BYTES..)?.get(..chunks.len())) else {
            return false;
        };
        for (chunk, word) in chunks.iter_mut().zip(words) {
            *chunk = word.load(Ordering::Relaxed).to_ne_bytes();
        }
        true
    }
}

impl Words for Mapped {
    /// Unlike a load, this does not hold up the instructions behind it.
    #[cfg(all(target_arch = "x86_64", not(miri)))]
    #[expect(unsafe_code, reason = "stable Rust has no safe prefetch")]
    #[inline]
    fn prefetch(&self, word: &Word) {
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
        // SAFETY: Every x86-64 processor has the instruction. It changes no memory and cannot fault.
        unsafe { _mm_prefetch::<_MM_HINT_T0>(std::ptr::from_ref(word).cast()) }
    }

    #[inline]
    #[expect(unsafe_code, reason = "a mapping is only a pointer")]
    fn words(&self) -> &[Word] {
        let words = self.map.len() / WORD_BYTES;
        // SAFETY: The mapping is readable and writable, at least that long, starts at a page and stays until `self` is
        // dropped. Any bits are a valid `AtomicU64`, and within this process the memory is only ever reached through
        // this function, so all accesses are atomic. A node's writes to the file change words as another thread would.
        // No other process changes or shortens the file as long as it respects the lock of the file or of the node.
        unsafe { std::slice::from_raw_parts(self.map.as_mut_ptr().cast::<Word>(), words) }
    }
}

#[cfg(test)]
mod tests {
    use super::{Mapped, Words};
    use std::sync::atomic::Ordering::Relaxed;

    #[test]
    #[cfg(not(miri))]
    fn a_mapping_has_its_space_and_shows_later_writes() {
        use host::storage::Mapping;
        use std::os::unix::fs::{FileExt, MetadataExt};
        let file = tempfile::tempfile().unwrap();
        file.set_len(1 << 20).unwrap();
        let (mapped, mut read) = (Mapped::of_node(&file).unwrap(), [0; 8]);
        assert!(file.metadata().unwrap().blocks() * 512 >= 1 << 20);
        file.write_all_at(b"identity", 64).unwrap();
        assert!(mapped.read(64, &mut read) && read == *b"identity");
        assert!(!mapped.read(63, &mut read) && !mapped.read(1 << 20, &mut read) && !mapped.read(0, &mut read[..7]));
    }

    /// Small enough for `make miri`, which knows no mappings of files.
    #[test]
    fn threads_share_every_word_of_a_mapping() {
        let memory = Mapped::anonymous(513).unwrap();
        let add = || {
            for word in memory.words() {
                memory.prefetch(word);
                word.fetch_add(1, Relaxed);
            }
        };
        std::thread::scope(|scope| _ = (scope.spawn(add), scope.spawn(add)));
        assert_eq!(memory.words().iter().map(|word| word.load(Relaxed)).collect::<Vec<_>>(), [2; 513]);
    }
}
