//! A session against an outlet, step by step.

use super::{End, Feed, Session, Step};
use crate::message::Replayed;
use crate::stream::outlet::{Config, Outlet};
use crate::wire::Frame;
use crate::wire::frame::IdentityEvent;
use contract::{Blob, Duration};

struct Rig {
    outlet: Outlet,
    feed: Feed,
}

impl Rig {
    /// The relay keeps three events, and the feed none.
    fn with_events(count: u64) -> Rig {
        let mut rig = Rig { outlet: Outlet::default(), feed: Feed::new(1, 1) };
        rig.add(count);
        rig
    }

    fn add(&mut self, count: u64) {
        for seq in (self.outlet.head() + 1..).take(count as usize) {
            let event = Frame::Identity(IdentityEvent { seq, did: "did:plc:a", time: "", handle: None });
            self.outlet.add(seq, event.encode().into(), &Config { keep_alive: Duration::ZERO, window: 3, buffer: 1 });
            self.feed.on_reply(self.outlet.replay(self.feed.request().cursor, 1_000, Blob::clone));
        }
    }

    /// What the consumer gets until it has to wait.
    fn read(&self, session: &mut Session) -> String {
        let mut got = Vec::new();
        loop {
            match session.step(&self.feed) {
                Step::Send(messages) => got.extend(messages.iter().map(|it| match Frame::decode(it).unwrap() {
                    Frame::Info(notice) => notice.name.to_owned(),
                    Frame::Error(error) => error.error.to_owned(),
                    event => event.seq().unwrap().to_string(),
                })),
                // So small that every event is split.
                Step::AskRelay(request) => session.on_relay(Some(self.outlet.replay(request.cursor, 530, Blob::clone))),
                Step::AskArchive(_) => session.on_archive(Some(Replayed::Behind)),
                Step::Pause(_) => {}
                Step::Close(End::Failed(why)) => return got.concat() + why,
                Step::Wait | Step::Close(End::Refused(_)) => return got.join(" "),
            }
        }
    }

    fn replay(&self, cursor: u64) -> String {
        self.read(&mut Session::new(Some(cursor), false, &self.feed))
    }
}

#[test]
fn cursors_mean_what_the_protocol_says() {
    let rig = Rig::with_events(5);
    let got = [0, 1, 2, 5, 6, (1 << 53) + 2].map(|cursor| rig.replay(cursor));
    assert_eq!(got, ["3 4 5", "OutdatedCursor 3 4 5", "3 4 5", "", "FutureCursor", "FutureCursor"]);
}

#[test]
fn a_live_consumer_is_too_slow_only_when_its_events_are_gone() {
    let mut rig = Rig::with_events(2);
    let mut session = Session::new(None, false, &rig.feed);
    let got = [0, 3, 4].map(|burst| {
        rig.add(burst);
        rig.read(&mut session)
    });
    assert_eq!(got, ["", "3 4 5", "ConsumerTooSlow"]);
}

#[test]
fn only_a_cursor_that_a_restore_has_undone_gets_a_notice() {
    let mut rig = Rig::with_events(2);
    rig.outlet.skip(3..100);
    assert_eq!([2, 3].map(|cursor| rig.replay(cursor)), ["", "OutdatedCursor"]);
    rig.add(1);
    assert_eq!([2, 3].map(|cursor| rig.replay(cursor)), ["100", "OutdatedCursor 100"]);
}

#[test]
fn an_archive_that_may_lack_deletions_serves_nothing() {
    let rig = Rig::with_events(5);
    let got = [1, 2].map(|cursor| rig.read(&mut Session::new(Some(cursor), true, &rig.feed)));
    assert_eq!(got, ["the archive is behind the relay: connect again", "3 4 5"]);
}
