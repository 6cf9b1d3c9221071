//! The sending half of a TCP connection: what may be sent, and what has to be sent again.

use super::tuning::Tuning;
use crate::packet::{Content, Flag};
use contract::{Blob, Duration, Time};
use std::collections::VecDeque;

/// The most unacknowledged segments. It stands in for a congestion window; further small writes are coalesced.
pub const FLIGHT_MAX: usize = 64;
/// A longer wait for an acknowledgement is taken for an outage.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(1);

/// The content of a segment, at its position. Its bounds stay the same when it is sent again.
#[derive(Clone)]
pub struct Piece {
    pub seq: u64,
    pub content: Content,
    sent: Time,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Ending {
    #[default]
    Open,
    /// The FIN follows the unsent bytes.
    Shut,
    FinSent,
}

#[derive(Clone, Default)]
pub struct Sender {
    unsent: VecDeque<u8>,
    pub flight: VecDeque<Piece>,
    pub acked: u64,
    /// The position of the first unsent byte.
    pub next: u64,
    /// The end of the peer's window.
    pub limit: u64,
    /// The smoothed round-trip time.
    pub round_trip: Duration,
    /// The end of the last segment that asked for a prompt acknowledgement.
    prompted: u64,
    ending: Ending,
}

impl Sender {
    /// How many more bytes the send buffer takes.
    #[inline]
    pub fn room(&self, tuning: &Tuning) -> usize {
        tuning.send_bytes.saturating_sub(self.queued())
    }

    /// The bytes that the peer has not acknowledged.
    #[inline]
    pub fn queued(&self) -> usize {
        self.unsent.len() + (self.next - self.acked) as usize
    }

    #[inline]
    pub fn push(&mut self, bytes: Vec<u8>) {
        assert!(!self.is_shut(), "no data follows the FIN");
        if self.unsent.is_empty() {
            // The usual case needs no second copy.
            self.unsent = bytes.into();
        } else {
            self.unsent.extend(&bytes);
        }
    }

    pub fn shut(&mut self) {
        if self.ending == Ending::Open {
            self.ending = Ending::Shut;
        }
    }

    #[inline]
    pub fn is_shut(&self) -> bool {
        self.ending != Ending::Open
    }

    pub fn has_sent_fin(&self) -> bool {
        self.ending == Ending::FinSent
    }

    /// Whether it waits for nothing from the peer.
    #[inline]
    pub fn is_idle(&self) -> bool {
        self.flight.is_empty() && self.unsent.is_empty()
    }

    /// Whether the peer has acknowledged the FIN.
    #[inline]
    pub fn is_finished(&self) -> bool {
        self.ending == Ending::FinSent && self.flight.is_empty()
    }

    /// The length of the stream so far; `None` if it has been shut.
    #[inline]
    pub fn written(&self) -> Option<u64> {
        (!self.is_shut()).then(|| self.next + self.unsent.len() as u64)
    }

    /// Goes back to when the stream had this length. The peer has seen no segment that reaches beyond it.
    pub fn truncate(&mut self, written: u64) {
        while let Some(piece) = self.flight.pop_back_if(|piece| piece.seq + piece.content.span() > written) {
            self.next = piece.seq;
            if let Content::Data(data) = piece.content {
                self.unsent.extend(data.iter());
                self.unsent.rotate_right(data.len());
            }
        }
        self.unsent.truncate((written - self.next) as usize);
        (self.prompted, self.ending) = (self.prompted.min(self.next), Ending::Open);
    }

    /// Cuts the next segment, if the windows allow one.
    #[inline]
    pub fn cut(&mut self, tuning: &Tuning, now: Time) -> Option<Piece> {
        if self.flight.len() == FLIGHT_MAX {
            return None;
        }
        let window = self.limit.saturating_sub(self.next) as usize;
        let content = match self.unsent.len().min(tuning.segment_bytes).min(window) {
            0 if self.ending == Ending::Shut && self.unsent.is_empty() => {
                self.ending = Ending::FinSent;
                Content::Fin
            }
            0 => return None,
            count => Content::Data(self.take(count)),
        };
        let piece = Piece { seq: self.next, content, sent: now };
        self.next += piece.content.span();
        self.flight.push_back(piece.clone());
        Some(piece)
    }

    #[inline]
    fn take(&mut self, count: usize) -> Blob {
        if self.unsent.as_slices().0.len() < count {
            self.unsent.make_contiguous();
        }
        let data = Blob::from(&self.unsent.as_slices().0[..count]);
        if count == self.unsent.len() {
            self.unsent.clear();
        } else {
            self.unsent.drain(..count);
        }
        data
    }

    /// The flag of the segment just cut. The sender asks for acknowledgements before it has to wait for them.
    #[inline]
    pub fn flag(&mut self, tuning: &Tuning) -> Flag {
        let unprompted = (self.next - self.prompted.max(self.acked)) as usize;
        if unprompted < tuning.send_bytes / 4 && !self.flight.len().is_multiple_of(FLIGHT_MAX / 4) {
            return Flag::Plain;
        }
        self.prompted = self.next;
        Flag::Prompt
    }

    /// Returns whether a wait has ended: data was acknowledged, or a closed window has opened.
    #[inline]
    pub fn acknowledge(&mut self, ack: u64, limit: u64, now: Time) -> bool {
        let has_opened = limit > self.limit && self.flight.is_empty();
        self.limit = self.limit.max(limit);
        let mut sent = None;
        while let Some(piece) = self.flight.front().filter(|piece| piece.seq + piece.content.span() <= ack) {
            assert_eq!(piece.seq, self.acked, "the segments in flight are contiguous");
            self.acked += piece.content.span();
            sent = Some(piece.sent);
            self.flight.pop_front();
        }
        let Some(sent) = sent else { return has_opened };
        let sample = now.0.saturating_sub(sent.0).min(ROUND_TRIP_MAX.as_nanos() as u64);
        self.round_trip = Duration::from_nanos((7 * self.round_trip.as_nanos() as u64 + sample) / 8);
        true
    }

    /// Drops all that has not been acknowledged.
    pub fn purge(&mut self) {
        (self.unsent, self.flight, self.acked) = (VecDeque::new(), VecDeque::new(), self.next);
    }
}
