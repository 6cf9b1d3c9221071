//! Reads captures: the WebSocket messages of a stream, one after another.

use super::folder::Error;
use archive::rules;
use archive::store::event_number;
use atproto::wire::Frame;
use atproto::wire::frame::FRAME_BYTES_MAX;
use contract::Blob;
use serde::de::IgnoredAny;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};

/// Bytes that are read, and messages that become durable, together, at most.
const PIECE: usize = 1 << 20;
/// Messages beyond the protocol's limit are skipped. Input that has no end of a message within this length is no stream.
const MESSAGE_BYTES_MAX: usize = 4 * FRAME_BYTES_MAX;
/// Text and zeros also parse as CBOR. Input with more messages than this in a row that lack a header is no stream.
const HEADERLESS_MAX: usize = 1_000;

/// Splits an input into messages.
pub(super) struct Capture<R> {
    pub name: String,
    input: R,
    piece: Vec<u8>,
    /// The start of a message whose end has not been read.
    buffer: Vec<u8>,
    /// The length of the messages so far.
    at: usize,
    headerless: usize,
    is_over: bool,
}

impl Capture<File> {
    pub fn open(path: &Path) -> Result<Self, Error> {
        let name = path.display().to_string();
        let file = File::open(path).map_err(|error| Error::Input(name.clone(), error.to_string()))?;
        Ok(Capture::new(&name, file))
    }
}

impl<R: Read> Capture<R> {
    pub fn new(name: &str, input: R) -> Self {
        let piece = vec![0; PIECE];
        Capture { name: name.to_owned(), input, piece, buffer: Vec::new(), at: 0, headerless: 0, is_over: false }
    }

    /// The messages that one read completes, because a relay sends without end. `None` after the end.
    pub fn read(&mut self) -> Result<Option<Vec<Blob>>, Error> {
        let left = self.buffer.len();
        if self.headerless > HEADERLESS_MAX || left > MESSAGE_BYTES_MAX || self.is_over && left > 0 {
            let why = format!("at byte {}: this is no message of a stream, or only a part of one", self.at);
            return Err(Error::Input(self.name.clone(), why));
        }
        if self.is_over {
            return Ok(None);
        }
        let len = match self.input.read(&mut self.piece) {
            Err(error) if error.kind() == ErrorKind::Interrupted => return Ok(Some(Vec::new())),
            read => read.map_err(|error| Error::Input(self.name.clone(), error.to_string()))?,
        };
        self.buffer.extend_from_slice(&self.piece[..len]);
        self.is_over = len == 0;
        let mut rest = &self.buffer[..];
        let messages: Vec<Blob> = std::iter::from_fn(|| next(&mut rest)).map(Blob::from).collect();
        let used = self.buffer.len() - rest.len();
        self.at += used;
        self.buffer.drain(..used);
        self.headerless = messages.iter().fold(self.headerless, |run, it| if has_header(it) { 0 } else { run + 1 });
        Ok(Some(messages))
    }
}

/// A file, and where it belongs in the stream.
struct Start {
    path: PathBuf,
    /// The number of its first event.
    seq: Option<u64>,
    /// The first revision in its first piece.
    rev: Option<String>,
}

/// Puts files in the order of their first events. The given order stays if it is that of their revisions and the numbers'
/// order is not, because the files are then from several relays.
pub(super) fn in_order(paths: &[PathBuf]) -> Result<Vec<PathBuf>, Error> {
    let mut starts = paths.iter().map(|path| start(path)).collect::<Result<Vec<_>, _>>()?;
    let follow_revisions = |starts: &[&Start]| starts.iter().filter_map(|start| start.rev.as_ref()).is_sorted();
    let given = Vec::from_iter(&starts);
    let mut by_number = given.clone();
    by_number.sort_by_key(|start| start.seq);
    if follow_revisions(&by_number) || !follow_revisions(&given) {
        starts.sort_by_key(|start| start.seq);
    }
    Ok(starts.into_iter().map(|start| start.path).collect())
}

fn start(path: &Path) -> Result<Start, Error> {
    let mut capture = Capture::open(path)?;
    let mut start = Start { path: path.to_owned(), seq: None, rev: None };
    // A file whose only message is cut off may be the last one, which is still being written. Its turn reports that.
    while start.seq.is_none() {
        let Ok(Some(messages)) = capture.read() else {
            start.seq = Some(u64::MAX);
            break;
        };
        start.seq = messages.iter().find_map(|message| event_number(message));
        start.rev = messages.iter().find_map(|it| rules::revision(&Frame::decode(it).ok()?).map(str::to_owned));
    }
    Ok(start)
}

/// Whether a message begins with a CBOR map.
fn has_header(message: &[u8]) -> bool {
    matches!(message, [0xa0..=0xbf, ..])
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
