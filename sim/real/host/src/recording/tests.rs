//! A small actor that uses disk, clock and random numbers, recorded and then replayed by itself and by changed versions.

use super::{Ending, Replay, recorded};
use crate::local::{Local, Silent};
use contract::cell::blueprint;
use contract::{Actor, Context, Halt, Open, ProcessId, mark};
use serde::{Deserialize, Serialize};
use std::assert_matches;
use std::panic::{AssertUnwindSafe, catch_unwind};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Version {
    Same,
    WritesOtherBytes,
    AsksMore,
    DoesNotPanic,
}

#[derive(Clone, Debug)]
struct Diary(Version, Vec<u8>);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Note(u8);
contract::message!(Note = "test.note/1");
contract::inbox!(
    enum Inbox {
        Note(Note),
    }
);

impl Actor for Diary {
    type Config = Version;
    type Inbox = Inbox;
    type Timer = ();

    fn boot(version: &Version, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let file = ctx.disk().open("diary", Open::Read)?;
        Ok(Diary(*version, ctx.disk().read_all(file)?))
    }
    fn on_message(
        &mut self,
        _: ProcessId,
        Inbox::Note(Note(note)): Inbox,
        ctx: &mut Context<'_, Self>,
    ) -> Result<(), Halt> {
        assert!(note < 3 || self.0 == Version::DoesNotPanic, "too much");
        self.1.push(ctx.random() as u8);
        let file = ctx.disk().open("diary", Open::Write)?;
        ctx.disk().append_all(file, &[note + u8::from(note == 2 && self.0 == Version::WritesOtherBytes)])?;
        ctx.mark(mark!("test.noted", at = ctx.now().0));
        if self.0 == Version::AsksMore {
            ctx.wall();
        }
        Ok(())
    }
    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

/// A start and three notes, of which the last makes it panic. Returns the recording and the last state.
fn live(limit: u64) -> (Vec<u8>, String) {
    let folder = tempfile::tempdir().unwrap();
    let mut host = Local::open(folder.path(), 8, Box::new(Silent)).unwrap();
    std::fs::write(folder.path().join("diary"), "before").unwrap();
    let diary = recorded(blueprint::<Diary>(Version::Same), folder.path().join("tape"), "label".to_owned(), limit);
    let mut cell = diary.boot(&mut host).unwrap();
    for note in 1..=3 {
        let handled = catch_unwind(AssertUnwindSafe(|| cell.deliver(ProcessId(1), Box::new(Note(note)), &mut host)));
        assert_eq!(handled.ok(), (note < 3).then_some(Ok(())));
    }
    let bytes = std::fs::read(folder.path().join("tape")).unwrap();
    (bytes, cell.inspect())
}

fn again(bytes: &[u8], version: Version) -> Option<(u32, Option<Ending>, String)> {
    let (mut replay, mut events, mut end) = (Replay::of(bytes.to_vec()).ok()?, 0, None);
    while let Some(step) = end.is_none().then(|| replay.step(&*blueprint::<Diary>(version))).flatten() {
        (events, end) = (events + 1, step.end);
    }
    Some((events, end, replay.inspect()))
}

#[test]
fn the_same_code_reaches_the_same_state_and_panic_and_other_code_is_noticed_where_it_differs() {
    let (bytes, state) = live(u64::MAX);
    assert_eq!(again(&bytes, Version::Same), Some((4, Some(Ending::Panicked("too much".to_owned())), state)));
    for (version, event) in [(Version::AsksMore, 2), (Version::WritesOtherBytes, 3), (Version::DoesNotPanic, 4)] {
        let (events, end, _) = again(&bytes, version).unwrap();
        assert_eq!((events, end), (event, Some(Ending::Diverged)), "{version:?}");
    }
}

#[test]
fn no_cut_and_no_flipped_bit_is_taken_for_a_difference() {
    let (bytes, _) = live(u64::MAX);
    for at in 0..bytes.len() {
        let mut flipped = bytes.clone();
        flipped[at] ^= 1 << (at % 8);
        assert_matches!(again(&flipped, Version::Same), None | Some((3, None, _)), "bit in byte {at}");
        assert_matches!(again(&bytes[..at], Version::Same), None | Some((1..=3, None, _)), "cut at {at}");
    }
}

#[test]
fn a_recording_ends_at_its_limit_and_the_actor_goes_on() {
    let (bytes, _) = live(450);
    assert!(bytes.len() <= 450 && matches!(again(&bytes, Version::Same), Some((1 | 2, None, _))));
}
