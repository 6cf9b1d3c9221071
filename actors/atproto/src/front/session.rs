//! One consumer's way from its cursor to the live stream.

use super::{Feed, INCOMPLETE, verifiable};
use crate::message::{Batch, Replay, Replayed, Subscribe};
use crate::stream::outlet::{self, TOO_OLD};
use crate::stream::parts::Joiner;
use crate::wire::Frame;
use crate::wire::frame::{SEQ_LIMIT, StreamError};
use contract::{Blob, Duration};

/// The wait for an archive that is behind the relay.
const PAUSE: Duration = Duration::from_millis(100);
/// So many of those waits end a connection.
const PAUSES_MAX: u32 = 100;

/// The next action of a [`Session`]'s owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Writes these messages to the consumer. The session reads nothing ahead, so this may take long.
    Send(Vec<Blob>),
    /// Asks the relay, and calls [`Session::on_relay`].
    AskRelay(Subscribe),
    /// Asks the archive, and calls [`Session::on_archive`].
    AskArchive(Replay),
    /// Waits for the feed's next reply.
    Wait,
    /// Waits for this time.
    Pause(Duration),
    /// Closes the connection.
    Close(End),
}

/// Why a connection is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The consumer was sent this error of the protocol.
    Refused(&'static str),
    /// The relay or the archive has failed.
    Failed(&'static str),
}

/// A consumer's connection.
#[derive(Clone, Debug, Default)]
pub struct Session {
    has_archive: bool,
    /// The last event that the consumer has.
    cursor: Option<u64>,
    /// The relay's last event when the consumer connected. Older ones may be deleted, which the feed does not know.
    head: Option<u64>,
    /// The feed's number of breaks when the relay last checked the cursor.
    checked: Option<u64>,
    was_live: bool,
    archive: Option<FromArchive>,
    /// The cursor after which the archive had nothing.
    archive_end: Option<u64>,
    /// The cursor at the last notice, which each part of a large event repeats.
    announced: Option<u64>,
    joiner: Joiner,
    unsent: Vec<Blob>,
    pending: Option<Step>,
}

#[derive(Clone, Copy, Debug, Default)]
struct FromArchive {
    position: Option<u64>,
    pauses: u32,
    is_announced: bool,
}

impl Session {
    /// Starts after `cursor`: with the oldest event if it is 0, and with the next one if there is none.
    pub fn new(cursor: Option<u64>, has_archive: bool, feed: &Feed) -> Session {
        let head = feed.cursor.filter(|_| cursor.is_none());
        let checked = head.map(|_| feed.breaks);
        // Higher bits would select a part.
        let cursor = cursor.map(|cursor| cursor.min(SEQ_LIMIT - 1)).or(head);
        Session { has_archive, cursor, head, checked, ..Session::default() }
    }

    /// The next step. Finish each before you ask for another.
    pub fn step(&mut self, feed: &Feed) -> Step {
        if !self.unsent.is_empty() {
            return Step::Send(std::mem::take(&mut self.unsent));
        }
        if let Some(step) = self.pending.take() {
            return step;
        }
        let (Some(cursor), Some(head)) = (self.cursor, self.head) else { return ask_relay(None) };
        if let Some(FromArchive { position, .. }) = self.archive {
            return Step::AskArchive(Replay { cursor: self.joiner.cursor(cursor), position, head });
        }
        let is_checked = self.checked.replace(feed.breaks) == Some(feed.breaks);
        match (is_checked && cursor >= head).then(|| feed.after(cursor)).flatten() {
            None => ask_relay(Some(self.joiner.cursor(cursor))),
            Some(Batch { messages, .. }) if messages.is_empty() => {
                self.was_live = true;
                Step::Wait
            }
            Some(Batch { messages, cursor }) => {
                self.cursor = Some(cursor);
                Step::Send(messages)
            }
        }
    }

    /// Takes in the relay's reply; `None` after a timeout.
    pub fn on_relay(&mut self, reply: Option<Batch>) {
        let Some(batch) = reply else { return self.fail("the relay does not answer: connect again") };
        let Batch { messages, cursor } = self.joiner.join(batch);
        if self.head.is_none() {
            self.head = Some(cursor);
            self.cursor = self.cursor.or(Some(cursor));
            return;
        }
        for message in &messages {
            match Frame::decode(message) {
                Ok(Frame::Error(_)) => return self.refuse("FutureCursor", None),
                Ok(Frame::Info(notice)) if notice.message != Some(TOO_OLD) => self.announce(message),
                Ok(Frame::Info(_)) if self.was_live => {
                    return self.refuse("ConsumerTooSlow", Some("connect again, and catch up"));
                }
                Ok(Frame::Info(_)) if self.has_archive && self.archive_end != self.cursor => {
                    self.archive = Some(FromArchive::default());
                    self.joiner = Joiner::default();
                    return;
                }
                Ok(Frame::Info(_)) if self.cursor == Some(0) => {}
                Ok(Frame::Info(_)) => self.announce(message),
                _ => self.unsent.extend(verifiable(message)),
            }
        }
        if self.cursor.replace(cursor) == Some(cursor) && !self.joiner.is_joining() {
            // The relay has no more, even if it had before it lost its disk.
            self.head = self.head.min(Some(cursor));
        }
    }

    /// Takes in the archive's reply; `None` after a timeout.
    pub fn on_archive(&mut self, reply: Option<Replayed>) {
        let Some(archive) = &mut self.archive else { return };
        match reply {
            Some(Replayed::Page { batch, position, has_gap }) => {
                if has_gap && !std::mem::replace(&mut archive.is_announced, true) {
                    self.unsent.push(outlet::outdated(INCOMPLETE));
                }
                let Batch { messages, cursor } = self.joiner.join(batch);
                if !self.joiner.is_joining() {
                    archive.position = Some(position);
                }
                self.cursor = Some(cursor);
                self.unsent.extend(messages.iter().filter_map(verifiable));
            }
            Some(Replayed::End) => (self.archive, self.archive_end) = (None, self.cursor),
            Some(Replayed::Behind) if archive.pauses < PAUSES_MAX => {
                archive.pauses += 1;
                self.pending = Some(Step::Pause(PAUSE));
            }
            Some(Replayed::Behind) => self.fail("the archive is behind the relay: connect again"),
            None => self.fail("the archive does not answer: connect again"),
        }
    }

    fn announce(&mut self, notice: &Blob) {
        if std::mem::replace(&mut self.announced, self.cursor) != self.cursor {
            self.unsent.push(notice.clone());
        }
    }

    fn refuse(&mut self, error: &'static str, message: Option<&str>) {
        self.unsent.push(Frame::Error(StreamError { error, message }).encode().into());
        self.pending = Some(Step::Close(End::Refused(error)));
    }

    fn fail(&mut self, why: &'static str) {
        self.pending = Some(Step::Close(End::Failed(why)));
    }
}

fn ask_relay(cursor: Option<u64>) -> Step {
    Step::AskRelay(Subscribe { server: outlet::REPLAY.to_owned(), connection: 0, cursor })
}
