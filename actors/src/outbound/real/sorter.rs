//! An external merge sort, which keeps the memory of a report independent of the ledger's size.
//!
//! Its temporary files have no names, so they vanish however the command ends.

use super::failure;
use client::cli::Failure;
use contract::codec;
use serde::{Serialize, de::DeserializeOwned};
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write};
use std::marker::PhantomData;
use std::mem::take;
use textio::output;

/// The memory for items that are not in a file yet.
const BUFFER_BYTES: usize = if cfg!(test) { 1 << 10 } else { 1 << 20 };
/// This many runs of one level are merged into one run of the next, which bounds the open files.
const FAN_IN: usize = if cfg!(test) { 3 } else { 16 };

/// Items are ordered by these numbers. Those with equal keys come in any order.
pub(super) type Key = [u64; 3];

struct Item {
    key: Key,
    encoded: Vec<u8>,
}

impl Item {
    fn write(&self, to: &mut impl Write) -> io::Result<()> {
        to.write_all(self.key.map(u64::to_le_bytes).as_flattened())?;
        to.write_all(&u32::try_from(self.encoded.len()).map_err(io::Error::other)?.to_le_bytes())?;
        to.write_all(&self.encoded)
    }

    fn read(from: &mut BufReader<File>) -> io::Result<Option<Item>> {
        if from.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let mut key = [[0; 8]; 3];
        let mut length = [0; 4];
        from.read_exact(key.as_flattened_mut())?;
        from.read_exact(&mut length)?;
        let mut encoded = vec![0; u32::from_le_bytes(length) as usize];
        from.read_exact(&mut encoded)?;
        Ok(Some(Item { key: key.map(u64::from_le_bytes), encoded }))
    }
}

/// Items in order.
enum Run {
    Memory(std::vec::IntoIter<Item>),
    File(BufReader<File>),
}

impl Run {
    fn next(&mut self) -> io::Result<Option<Item>> {
        match self {
            Run::Memory(items) => Ok(items.next()),
            Run::File(file) => Item::read(file),
        }
    }
}

/// The runs that have items left, each with its next item.
struct Merge(Vec<(Item, Run)>);

impl Merge {
    fn of(runs: impl IntoIterator<Item = Run>) -> io::Result<Merge> {
        let mut heads = Vec::new();
        for mut run in runs {
            heads.extend(run.next()?.map(|item| (item, run)));
        }
        Ok(Merge(heads))
    }

    fn next(&mut self) -> io::Result<Option<Item>> {
        let Some(least) = (0..self.0.len()).min_by_key(|run| self.0[*run].0.key) else { return Ok(None) };
        let (head, run) = &mut self.0[least];
        Ok(Some(match run.next()? {
            Some(next) => std::mem::replace(head, next),
            None => self.0.swap_remove(least).0,
        }))
    }

    fn into_file(mut self) -> io::Result<Run> {
        let mut file = BufWriter::new(tempfile::tempfile()?);
        while let Some(item) = self.next()? {
            item.write(&mut file)?;
        }
        let mut file = file.into_inner()?;
        file.rewind()?;
        Ok(Run::File(BufReader::new(file)))
    }
}

/// Takes values in any order, and returns them in the order of their keys.
pub(super) struct Sorter<T> {
    buffer: Vec<Item>,
    buffer_bytes: usize,
    /// The runs in files, by how often their items have been merged.
    levels: Vec<Vec<Run>>,
    values: PhantomData<T>,
}

impl<T: Serialize + DeserializeOwned> Sorter<T> {
    pub(super) fn new() -> Self {
        Sorter { buffer: Vec::new(), buffer_bytes: 0, levels: Vec::new(), values: PhantomData }
    }

    pub(super) fn push(&mut self, key: Key, value: &T) -> Result<(), Failure> {
        let encoded = codec::encode(value).map_err(unusable)?;
        self.buffer_bytes += size_of::<Item>() + encoded.capacity();
        self.buffer.push(Item { key, encoded });
        if self.buffer_bytes >= BUFFER_BYTES {
            self.spill().map_err(unusable)?;
        }
        Ok(())
    }

    /// Passes all values to `each`, in order.
    pub(super) fn drain(mut self, mut each: impl FnMut(Key, T) -> Result<(), Failure>) -> Result<(), Failure> {
        let buffered = self.take_buffer();
        let mut merge = Merge::of(self.levels.into_iter().flatten().chain([buffered])).map_err(unusable)?;
        while let Some(Item { key, encoded }) = merge.next().map_err(unusable)? {
            each(key, codec::decode(&encoded).map_err(unusable)?)?;
        }
        Ok(())
    }

    fn take_buffer(&mut self) -> Run {
        self.buffer_bytes = 0;
        self.buffer.sort_unstable_by_key(|item| item.key);
        Run::Memory(take(&mut self.buffer).into_iter())
    }

    fn spill(&mut self) -> io::Result<()> {
        let mut run = Merge::of([self.take_buffer()])?.into_file()?;
        for level in &mut self.levels {
            level.push(run);
            if level.len() < FAN_IN {
                return Ok(());
            }
            run = Merge::of(take(level))?.into_file()?;
        }
        self.levels.push(vec![run]);
        Ok(())
    }
}

fn unusable(error: impl std::fmt::Display) -> Failure {
    let error = format!("cannot sort the evidence in {}: {error}", std::env::temp_dir().display());
    failure(output::UNWRITABLE, error, "set TMPDIR to a writable folder with more room")
}
