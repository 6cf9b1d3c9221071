//! An archived message, and its account and paths.

use atproto::wire::Frame;
use atproto::wire::frame::FrameError;

/// A message of the stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// Its number in the archive. Each message has the next one.
    pub seq: u64,
    /// When it arrived, in microseconds since 1970.
    pub time_us: u64,
    /// The frame as it was received.
    pub bytes: Vec<u8>,
}

/// Whom a message is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject<'a> {
    /// The account; empty for notices about the stream itself.
    pub did: &'a str,
    /// The path of each record that the message changes. If there is none, one empty path stands for the message.
    pub paths: Vec<&'a str>,
}

impl<'a> Subject<'a> {
    /// Reads the subject of a frame.
    ///
    /// # Errors
    /// The frame is invalid.
    pub fn of(frame: &'a [u8]) -> Result<Subject<'a>, FrameError> {
        Frame::decode(frame).map(|frame| Subject::in_frame(&frame))
    }

    /// The subject of a frame that is decoded already.
    pub fn in_frame(frame: &Frame<'a>) -> Subject<'a> {
        let (did, paths) = match frame {
            Frame::Commit(event) => (event.repo, event.ops.iter().map(|op| op.path).collect()),
            Frame::Sync(event) => (event.did, Vec::new()),
            Frame::Identity(event) => (event.did, Vec::new()),
            Frame::Account(event) => (event.did, Vec::new()),
            Frame::Info(_) | Frame::Error(_) | Frame::Unknown(_) => ("", Vec::new()),
        };
        Subject { did, paths: if paths.is_empty() { vec![""] } else { paths } }
    }
}
