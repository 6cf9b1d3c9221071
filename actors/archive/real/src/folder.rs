//! An archive in a folder of this machine.

use crate::opening;
use archive::message::{Proven, Read as Question, What};
use archive::segment::{Message, SegmentError, SegmentId};
use archive::store::{Stats, Store, StoreError};
use contract::host::Host;
use contract::{Blob, Disk};
use host::Local;
use serde::de::IgnoredAny;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::Path;

/// Bytes that are read, and messages that become durable, together, at most.
const PIECE: usize = 1 << 20;
/// The protocol's longest message.
const MESSAGE_BYTES_MAX: usize = 5_000_000;
const PAGE: u32 = 1_000;

/// Why a command was not carried out.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// There is no archive.
    #[error("{0} has no archive")]
    None(String),
    /// Another process has opened the archive.
    #[error("another program uses {0}")]
    Busy(String),
    /// A file that the caller named cannot be used.
    #[error("{0}: {1}")]
    Input(String, String),
    /// The archive cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Error {
    /// What to do next.
    pub fn remedy(&self) -> &'static str {
        match self {
            Error::None(_) => "Name its folder with --dir, or make one: stormproof archive ingest FILE",
            Error::Busy(_) => "Wait until it is done, or stop it.",
            Error::Input(..) => {
                "Everything before this point is in the archive. Mend the input and repeat the command."
            }
            Error::Store(error) if error.is_incomplete_copy() => {
                "Without the whole log, deleted records would be visible. Copy the folder again, with all *.log-* files."
            }
            Error::Store(StoreError::Segment(SegmentError::Damaged(_) | SegmentError::Missing(_))) => {
                "Restore the file from a copy of the archive. No other file is concerned."
            }
            Error::Store(_) => "Free space or check the disk, then repeat the command. Nothing is lost.",
        }
    }

    /// The exit code of the command.
    pub fn code(&self) -> u8 {
        match self {
            Error::None(_) | Error::Input(..) => 2,
            Error::Busy(_) => 3,
            Error::Store(StoreError::Segment(SegmentError::Damaged(_) | SegmentError::Missing(_))) => 4,
            Error::Store(_) => 7,
        }
    }
}

/// An open archive. Nobody else can open it meanwhile.
pub struct Folder {
    here: Local,
    store: Store,
    _locks: Vec<File>,
}

impl Folder {
    /// Opens the archive in a folder.
    pub fn open(dir: &Path) -> Result<Folder, Error> {
        if !dir.join("lock").exists() {
            return Err(Error::None(dir.display().to_string()));
        }
        Folder::create(dir)
    }

    /// Opens the archive in a folder, or makes one.
    pub fn create(dir: &Path) -> Result<Folder, Error> {
        let mut here = opening::disk(dir)?;
        let locks = opening::lock(dir)?;
        let store = opening::store(&mut here)?;
        Ok(Folder { here, store, _locks: locks })
    }

    /// Adds the messages of an input. `added` hears how many there were in each piece.
    pub fn ingest(&mut self, name: &str, input: &mut dyn Read, added: &mut dyn FnMut(u64)) -> Result<(), Error> {
        let (mut buffer, mut at, mut is_over) = (Vec::new(), 0, false);
        let mut piece = vec![0; PIECE];
        while !is_over {
            // A relay sends without end, so what is there is taken at once.
            let len = match input.read(&mut piece) {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                read => read.map_err(|error| Error::Input(name.to_owned(), error.to_string()))?,
            };
            buffer.extend_from_slice(&piece[..len]);
            is_over = len == 0;
            let mut rest = &buffer[..];
            let messages: Vec<Blob> = std::iter::from_fn(|| next(&mut rest)).map(Blob::from).collect();
            let (left, used) = (rest.len(), buffer.len() - rest.len());
            at += used;
            self.add(messages, added)?;
            if left > MESSAGE_BYTES_MAX || is_over && left > 0 {
                let why = format!("at byte {at}: this is no message of a stream, or only a part of one");
                return Err(Error::Input(name.to_owned(), why));
            }
            buffer.drain(..used);
        }
        Ok(())
    }

    fn add(&mut self, messages: Vec<Blob>, added: &mut dyn FnMut(u64)) -> Result<(), Error> {
        let time_us = u64::try_from(self.here.wall().0 / 1_000).unwrap_or(0);
        let before = self.store.last();
        let disk = &mut Disk::new(self.here.storage());
        let is_over = messages.is_empty();
        self.store.add(time_us, messages, disk)?;
        if !is_over {
            self.store.has_caught_up(disk);
        }
        self.store.tend(disk)?;
        added(self.store.last() - before);
        Ok(())
    }

    /// What follows has numbers of its own: it is from another relay, or from one that has lost its numbers.
    pub fn begin_anew(&mut self) -> Result<(), Error> {
        Ok(self.store.begin_anew(&mut Disk::new(self.here.storage()))?)
    }

    /// Makes a segment of the messages that are in none yet.
    pub fn seal(&mut self) -> Result<(), Error> {
        self.store.seal(&mut Disk::new(self.here.storage()))?;
        Ok(())
    }

    /// The commit with the current version of a record.
    pub fn record(&mut self, did: &str, path: &str) -> Result<Option<Vec<u8>>, Error> {
        let question = Question::Record { did: did.to_owned(), path: path.to_owned() };
        let What::Message(message) = self.read(&question)? else { unreachable!("a question about a record") };
        Ok(message.map(|bytes| bytes.to_vec()))
    }

    /// Passes on the visible messages from that one on, as long as `each` wants more.
    ///
    /// Damaged files do not keep the others from being passed on. The first one is the error in the end.
    pub fn scan(&mut self, from: u64, did: Option<&str>, each: &mut dyn FnMut(&Message) -> bool) -> Result<(), Error> {
        let (mut after, mut missing) = (from.saturating_sub(1), Vec::new());
        while after < self.store.last() {
            let (messages, lost) = self.store.messages(after, PAGE, &mut Disk::new(self.here.storage()))?;
            missing.extend(lost);
            let is_wanted = |message: &&Message| {
                did.is_none_or(|did| archive::segment::Subject::of(&message.bytes).is_ok_and(|it| it.did == did))
            };
            if !messages.iter().filter(is_wanted).all(&mut *each) {
                return Ok(());
            }
            after += u64::from(PAGE);
        }
        self.is_whole(&missing)
    }

    /// The proof that a message is part of its segment.
    pub fn prove(&mut self, seq: u64) -> Result<Option<Proven>, Error> {
        let What::Proof(proven) = self.read(&Question::Proof { seq })? else { unreachable!("a question for a proof") };
        Ok(proven.map(|proven| *proven))
    }

    fn read(&mut self, question: &Question) -> Result<What, Error> {
        let shown = self.store.read(question, &mut Disk::new(self.here.storage()))?;
        // Nothing is missing from what was found.
        if matches!(shown.what, What::Message(None) | What::Proof(None)) {
            self.is_whole(&shown.missing)?;
        }
        Ok(shown.what)
    }

    fn is_whole(&self, missing: &[(u64, u64)]) -> Result<(), Error> {
        let why = missing.first().and_then(|(first, _)| self.store.why(*first));
        why.map_or(Ok(()), |why| Err(StoreError::Segment(why.clone()).into()))
    }

    /// The first damaged file that was found, if any.
    pub fn damage(&self) -> Option<&SegmentError> {
        self.segments().iter().find_map(|segment| self.store.why(segment.first_seq))
    }

    /// The segments, oldest first.
    pub fn segments(&self) -> Vec<SegmentId> {
        self.store.segments()
    }

    /// Reads all files of a segment.
    pub fn verify(&mut self, index: usize) -> Result<(), Error> {
        Ok(self.store.verify(index, &mut Disk::new(self.here.storage()))?)
    }

    /// Checks that all records that a later message deletes are hidden, and closes the archive. Reads all segments.
    pub fn verify_deletions(mut self) -> Result<(), Error> {
        Ok(self.store.verify_deletions(self.here.random(), &mut Disk::new(self.here.storage()))?)
    }

    /// How much there is.
    pub fn stats(&mut self) -> Result<Stats, Error> {
        Ok(self.store.stats(&mut Disk::new(self.here.storage()))?)
    }

    /// The length of all segments.
    pub fn disk_bytes(&self) -> u64 {
        self.store.disk_bytes()
    }

    /// Writes segments anew in which that percentage is deleted. Returns how many.
    pub fn compact(&mut self, share: u64) -> Result<usize, Error> {
        Ok(self.store.compact_all(share, &mut Disk::new(self.here.storage()))?)
    }
}

/// The next message: two CBOR objects, one after the other.
fn next<'b>(rest: &mut &'b [u8]) -> Option<&'b [u8]> {
    let start = *rest;
    let mut after = start;
    for _ in 0..2 {
        serde_ipld_dagcbor::de::from_reader_once::<IgnoredAny, _>(&mut after).ok()?;
    }
    *rest = after;
    Some(&start[..start.len() - after.len()])
}
