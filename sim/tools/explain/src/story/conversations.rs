//! Reassembles the TCP streams of a run, and gives each packet the requests or replies that it completes.

use super::mentions::Source;
use super::subject::Subject;
use super::watched::{PacketText, Watched};
use crate::model::Run;
use contract::report::TcpSegment;
use kernel::What;
use scenario::Mask;
use scenario::application_readers::wire::{self, Frame};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A request or a reply is shortened to this many characters, even on the page.
const FRAME_CHARS: usize = 1_000;

/// What one end of a connection has sent.
#[derive(Default)]
struct Stream {
    bytes: Vec<u8>,
    /// The frames, if the protocol is known.
    frames: Option<Vec<Frame>>,
    is_reply: bool,
    is_database: bool,
    /// The positions up to which bytes were sent and received, as the events are gone through.
    sent: usize,
    received: usize,
    /// The ends of the packets that have arrived before an earlier one, by their beginnings.
    early: BTreeMap<usize, usize>,
    last_request: String,
    requests: BTreeSet<String>,
}

/// Sets `heard` and `said`, with their whole texts.
pub(super) fn annotate(all: &mut [Watched], run: &Run, subject: &Subject) {
    let mask = &run.mask;
    let mut streams = reassemble(all, subject, mask);
    for (watched, event) in all.iter_mut().zip(&run.events) {
        if let Some(segment) = watched.arrived.as_ref().filter(|_| event.what == What::Deliver) {
            watched.heard = streams.get_mut(&segment.from).and_then(|stream| stream.receive(segment, subject, mask));
            if let Some((said, asker)) = watched.heard.as_mut().zip(streams.get(&segment.to)) {
                said.request.clone_from(&asker.last_request);
            }
        }
        for (&effect, segment) in &watched.segments {
            let mut said = streams.get_mut(&segment.from).and_then(|stream| stream.send(segment, subject, mask));
            if let Some((said, asker)) = said.as_mut().zip(streams.get(&segment.to)) {
                said.request.clone_from(&asker.last_request);
            }
            // A packet that a crash has cut off never arrives, so no later event shows its bytes.
            let is_cut = event.effects.get(effect).is_some_and(|it| it.taken_back);
            let said = said
                .or_else(|| is_cut.then(|| PacketText { text: raw(segment, subject, mask), ..PacketText::default() }));
            watched.said.extend(said.map(|said| (effect, said)));
        }
    }
}

/// Shortens the texts, and marks the `packets` that have the subject where no word before it says so.
pub(super) fn finish(all: &mut [Watched], subject: &Subject, packets: &[(usize, Source)]) {
    for (event, source) in packets {
        let said = match source {
            Source::Heard => all[*event].heard.as_mut(),
            Source::Sent(effect) => all[*event].said.get_mut(effect),
            Source::Own => None,
        };
        if let Some(said) = said {
            said.has_subject = true;
        }
    }
    for watched in all {
        (watched.arrived, watched.segments) = Default::default();
        for said in watched.heard.iter_mut().chain(watched.said.values_mut()) {
            said.text = subject.excerpt(&said.text, FRAME_CHARS);
        }
    }
}

fn raw(TcpSegment { data, .. }: &TcpSegment, subject: &Subject, mask: &Mask) -> String {
    if data.is_empty() {
        return String::new();
    }
    subject.excerpt(&format!("\"{}\"", mask.applied_to_bytes(data).escape_ascii()), FRAME_CHARS)
}

/// The streams by their senders.
fn reassemble(all: &[Watched], subject: &Subject, mask: &Mask) -> BTreeMap<u64, Stream> {
    let mut streams = BTreeMap::<u64, Stream>::new();
    let (mut clients, mut servers) = (BTreeSet::new(), BTreeMap::new());
    for TcpSegment { from, to, offset, data } in all.iter().flat_map(|watched| watched.segments.values()) {
        let bytes = &mut streams.entry(*from).or_default().bytes;
        let new = bytes.len().checked_sub(*offset as usize).and_then(|known| data.get(known..));
        bytes.extend(new.unwrap_or_default());
        if *to == 0 {
            clients.insert(*from);
        } else if clients.contains(from) {
            servers.insert(*from, *to);
        }
    }
    for (client, server) in servers {
        let replies = streams.get(&server).map_or(&[][..], |stream| &stream.bytes);
        let Some(decoded) = wire::decode(&streams[&client].bytes, replies, &|header| subject.is_in(header)) else {
            continue;
        };
        for (end, mut frames) in [(client, decoded.requests), (server, decoded.replies)] {
            mask.apply(frames.iter_mut().map(|frame| &mut frame.text));
            let stream = streams.entry(end).or_default();
            (stream.frames, stream.is_reply, stream.is_database) = (Some(frames), end == server, decoded.is_database);
        }
    }
    streams
}

impl Stream {
    fn send(&mut self, segment: &TcpSegment, subject: &Subject, mask: &Mask) -> Option<PacketText> {
        let before = self.sent;
        self.sent = before.max(segment.offset as usize + segment.data.len());
        let mut said = self.said(before..self.sent, segment, subject, mask)?;
        if said.is_decoded && !said.is_reply && !said.text.is_empty() {
            said.is_repeated = !self.requests.insert(said.text.clone());
            self.last_request = subject.excerpt(&said.text, FRAME_CHARS);
        }
        Some(said)
    }

    fn receive(&mut self, segment: &TcpSegment, subject: &Subject, mask: &Mask) -> Option<PacketText> {
        let before = self.received;
        self.early.insert(segment.offset as usize, segment.offset as usize + segment.data.len());
        while let Some(next) = self.early.first_entry().filter(|next| *next.key() <= self.received) {
            self.received = self.received.max(next.remove());
        }
        self.said(before..self.received, segment, subject, mask)
    }

    /// `new` is the part of the stream that the packet adds. `None` if the packet is best shown as it is.
    fn said(&self, new: Range<usize>, segment: &TcpSegment, subject: &Subject, mask: &Mask) -> Option<PacketText> {
        let covers = |frames: &&Vec<Frame>| {
            segment.data.is_empty() || frames.last().is_some_and(|last| new.start < last.end || new.is_empty())
        };
        let Some(frames) = self.frames.as_ref().filter(covers) else {
            return subject.is_in(&segment.data).then(|| PacketText {
                text: raw(segment, subject, mask),
                has_subject: true,
                ..PacketText::default()
            });
        };
        let [first, end] = [new.start, new.end].map(|at| frames.partition_point(|frame| frame.end <= at));
        let text = Vec::from_iter(frames[first..end].iter().map(|frame| &*frame.text).filter(|text| !text.is_empty()))
            .join(", ");
        Some(PacketText {
            has_subject: subject.is_in(&text),
            text,
            is_decoded: true,
            is_reply: self.is_reply,
            is_database: self.is_database,
            ..PacketText::default()
        })
    }
}
