//! The file of a recording: values as log records. An event is written with one call when it has ended.

use super::MAGIC;
use contract::codec::{self, BODY_MAX, RecordAt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Display;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// The first byte of a record says what it is: a value, a part of some bytes, or the end of an event.
const VALUE: u8 = 0;
const BYTES: u8 = 1;
const END: u8 = 2;

pub(super) struct Writer {
    path: PathBuf,
    file: Option<File>,
    event: Vec<u8>,
    /// Bytes that may still be written.
    room: u64,
    pub(super) fingerprint: u64,
}

impl Writer {
    pub(super) fn create(path: &Path, room: u64) -> Writer {
        let mut writer = Writer { path: path.to_owned(), file: None, event: MAGIC.to_vec(), room, fingerprint: 0 };
        match File::options().write(true).create_new(true).mode(0o600).open(path) {
            Ok(file) => writer.file = Some(file),
            Err(error) => writer.end(&error),
        }
        writer
    }

    pub(super) fn has_ended(&self) -> bool {
        self.file.is_none()
    }

    pub(super) fn end(&mut self, why: &dyn Display) {
        tracing::warn!(file = %self.path.display(), %why, "the recording ends here");
        (self.file, self.event) = (None, Vec::new());
    }

    pub(super) fn put(&mut self, value: &impl Serialize) {
        self.append(|event| codec::write_value_at(0, &(VALUE, value), event));
    }

    pub(super) fn put_bytes(&mut self, bytes: &[u8]) {
        self.put(&bytes.len());
        for part in bytes.chunks(BODY_MAX - 1) {
            self.append(|event| codec::write_record(&[&[BYTES], part].concat(), event));
        }
    }

    pub(super) fn end_event(&mut self, panicked: bool) {
        let end = (END, self.fingerprint, panicked);
        self.append(|event| codec::write_value_at(0, &end, event));
        if let Some(Err(error)) = self.file.as_mut().map(|file| file.write_all(&self.event)) {
            self.end(&error);
        }
        self.room -= self.event.len().min(self.room as usize) as u64;
        self.event.clear();
    }

    fn append(&mut self, write: impl FnOnce(&mut Vec<u8>) -> Result<(), codec::CodecError>) {
        match self.file.is_some().then(|| write(&mut self.event)) {
            Some(Err(error)) => self.end(&error),
            Some(Ok(())) if self.event.len() as u64 > self.room => self.end(&"the file has reached its size limit"),
            _ => {}
        }
    }
}

/// Why a file cannot be replayed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Malformed {
    #[error("the file is not a recording of this version: use the program that wrote it")]
    Version,
    #[error("the recording is damaged at byte {0}: truncate a copy there, and replay the copy")]
    DamagedAt(usize),
}

pub(super) struct Reader {
    bytes: Vec<u8>,
    at: usize,
    /// Whether something was asked for that is not next in the recording.
    pub(super) missed: bool,
    pub(super) fingerprint: u64,
}

impl Reader {
    /// Checks all records, and keeps those of whole events.
    pub(super) fn new(mut bytes: Vec<u8>) -> Result<Reader, Malformed> {
        if !bytes.starts_with(MAGIC) {
            return Err(Malformed::Version);
        }
        let mut at = MAGIC.len();
        let mut whole = MAGIC.len();
        while let RecordAt::Record(body, next) = codec::read_record(&bytes, at) {
            (at, whole) = (next, if body[0] == END { next } else { whole });
        }
        if let RecordAt::Damaged { resumes_at: Some(_) } = codec::read_record(&bytes, at) {
            return Err(Malformed::DamagedAt(at));
        }
        bytes.truncate(whole);
        Ok(Reader { bytes, at: MAGIC.len(), missed: false, fingerprint: 0 })
    }

    fn next(&mut self, kind: u8) -> Option<&[u8]> {
        let RecordAt::Record(body, next) = codec::read_record(&self.bytes, self.at) else { return None };
        self.at = next;
        body.strip_prefix(&[kind])
    }

    pub(super) fn take<T: DeserializeOwned>(&mut self) -> Option<T> {
        codec::decode(self.next(VALUE)?).ok()
    }

    pub(super) fn take_bytes(&mut self) -> Option<Vec<u8>> {
        let (len, mut bytes): (usize, _) = (self.take()?, Vec::new());
        while bytes.len() < len {
            bytes.extend_from_slice(self.next(BYTES)?);
        }
        Some(bytes)
    }

    /// Whether the event ended here then, and in the same way.
    pub(super) fn ends_event(&mut self, panicked: bool) -> bool {
        !self.missed && self.next(END).map(codec::decode) == Some(Ok((self.fingerprint, panicked)))
    }

    pub(super) fn is_used_up(&self) -> bool {
        self.at == self.bytes.len()
    }
}
