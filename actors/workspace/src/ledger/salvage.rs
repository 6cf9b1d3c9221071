//! Rebuilds a damaged ledger: every valid event keeps its number, and the damaged file is kept under another name.
//!
//! A damaged event is taken from a snapshot if one has it. Otherwise a placeholder takes its number, so that readers see
//! the loss and numbers neither repeat nor have gaps.

use super::line::{self, Event, LINE_BYTES_MAX, NewEvent};
use super::read::watermarks;
use super::{anchor, catch_up, forget, verify};
use crate::paths::Paths;
use crate::{Error, Step, Turn, snapshot, telemetry};
use component::shared::{Opened, Tried};
use contract::{Open, mark};
use serde_json::json;
use std::ops::RangeInclusive;

/// The domain of the placeholders for lost events.
pub const LOST_DOMAIN: &str = "workspace.lost";

/// How many bytes are read or written at once; any line fits.
const PIECE: usize = LINE_BYTES_MAX;
/// Each slot may name another inode.
const WATERMARK_SLOTS: u32 = 2;

/// The result of a salvage.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Salvaged {
    /// How many damaged events were taken from snapshots.
    pub recovered: u64,
    /// The numbers of the events that are now placeholders.
    pub lost: Vec<RangeInclusive<u64>>,
    /// The name of the damaged file in the workspace.
    pub copy: String,
}

/// Rebuilds the ledger if it is damaged. The caller holds the `events` lock.
///
/// # Errors
/// When the disk refuses, or if valid events would have to be dropped, such as two with one number. The ledger is then
/// either unchanged or completely rebuilt.
pub fn salvage(turn: &mut Turn<'_>, paths: &Paths) -> Step<Option<Salvaged>> {
    match settle(turn, paths).and_then(|()| verify(turn, paths, PIECE)).tried()? {
        Ok(_) => return Ok(None),
        Err(Error::LedgerDamaged(..)) => {}
        Err(other) => return Err(other.into()),
    }
    let written = write_draft(turn, paths).tried()?;
    if written.is_err() {
        let _ = turn.unlink(&paths.draft).tried()?;
    }
    let mut salvaged = written?;
    for nth in 1_u64.. {
        salvaged.copy = format!("events.damaged-{nth}");
        if turn.link(&paths.ledger, &format!("{}/{}", paths.root, salvaged.copy))? {
            break;
        }
    }
    turn.sync_names(&paths.root)?;
    // The watermark stays, for the next attempt after a crash. It does not name the new inode.
    turn.rename(&paths.draft, &paths.ledger)?;
    settle(turn, paths)?;
    turn.sync_names(&paths.temporaries)?;
    telemetry::tell(turn, paths, "LEDGER_SALVAGED", json!(salvaged))?;
    Ok(Some(salvaged))
}

fn settle(turn: &mut Turn<'_>, paths: &Paths) -> Step<()> {
    let tail = catch_up(turn, paths, None)?;
    Ok(forget(turn, &tail)?)
}

fn write_draft(turn: &mut Turn<'_>, paths: &Paths) -> Step<Salvaged> {
    let source = &turn.open(&paths.ledger, Open::Read)?;
    let salvaged = turn.with(source, |turn| rebuild(turn, paths, source, WATERMARK_SLOTS))?;
    verify(turn, &Paths { ledger: paths.draft.clone(), watermark: paths.temporary("none"), ..paths.clone() }, PIECE)?;
    Ok(salvaged)
}

/// Writes the draft to an inode that no watermark names, and tries at most `retries` further ones.
///
/// An editor that replaces the ledger frees its inode. A draft that inherits that inode would be judged by the old
/// watermark, and seem damaged if its placeholders have made it shorter.
fn rebuild(turn: &mut Turn<'_>, paths: &Paths, source: &Opened, retries: u32) -> Step<Salvaged> {
    let target = &turn.fresh(&paths.draft)?;
    turn.with(target, |turn| {
        let ledger = turn.stat(&paths.ledger)?;
        let marks = watermarks(turn, paths)?;
        if retries > 0 && turn.stat(&paths.draft)?.is_some_and(|draft| marks.ever(draft.inode) > 0) {
            turn.mark(mark!("ledger.inode_avoided", ledger = paths.ledger.as_str()))?;
            // While this draft is open, the next one cannot get its inode.
            return rebuild(turn, paths, source, retries - 1);
        }
        let salvaged = Salvaged::default();
        let rebuild = Rebuild { paths, source, target, pending: Vec::new(), last: Position::START, end: 0, salvaged };
        rebuild.run(turn, marks.events_of(ledger))
    })
}

/// An event's number, and its place in a batch of `count` events.
#[derive(Clone, Copy)]
struct Position {
    id: u64,
    place: u32,
    count: u32,
}

impl Position {
    const START: Position = Position::alone(0);

    const fn alone(id: u64) -> Position {
        Position { id, place: 1, count: 1 }
    }

    fn of(event: &Event) -> Position {
        Position { id: event.id, place: event.batch.0, count: event.batch.1 }
    }

    /// The position after this one that completes both this batch and that of `later`.
    fn towards(self, later: Position) -> Position {
        let id = self.id + 1;
        if self.place < self.count {
            Position { id, place: self.place + 1, ..self }
        } else if later.id - id < u64::from(later.place) {
            Position { id, place: later.place - (later.id - id) as u32, ..later }
        } else {
            Position::alone(id)
        }
    }
}

/// A ledger that is being copied.
struct Rebuild<'r> {
    paths: &'r Paths,
    source: &'r Opened,
    target: &'r Opened,
    /// Lines that are not written yet.
    pending: Vec<u8>,
    /// The last event so far.
    last: Position,
    /// Where the last valid or recovered line ends in the source.
    end: u64,
    salvaged: Salvaged,
}

impl Rebuild<'_> {
    /// The ledger is known to have had `acknowledged` events.
    fn run(mut self, turn: &mut Turn<'_>, acknowledged: u64) -> Step<Salvaged> {
        let len = each_line(turn, self.source, 0, |turn, bytes, end| {
            let damaged = || Error::LedgerDamaged(self.paths.ledger.clone(), end - bytes.len() as u64).into();
            let Some((event, line)) = valid_suffix(bytes) else {
                return if line::has_foreign_event(bytes) { Err(damaged()) } else { Ok(true) };
            };
            // Placeholders up to an absurd number would fill the disk.
            if event.id <= self.last.id || event.id > acknowledged.max(end) {
                return Err(damaged());
            }
            self.fill_gap(turn, Position::of(&event), &[end, end - line.len() as u64])?;
            self.push(turn, line, Position::of(&event))?;
            self.end = end;
            Ok(true)
        })?;
        self.fill_gap(turn, Position::alone(acknowledged.saturating_add(1)), &[len])?;
        turn.append(self.target, &self.pending)?;
        turn.sync(self.target)?;
        Ok(self.salvaged)
    }

    /// Adds the missing events before `next`. Lines at or after the end of the gap end at the offsets `anchors`.
    fn fill_gap(&mut self, turn: &mut Turn<'_>, next: Position, anchors: &[u64]) -> Step<()> {
        if self.last.id >= next.id - 1 {
            return Ok(());
        }
        for id in snapshot::list(turn, self.paths)? {
            let Some(copy) = turn.find(&format!("{}/events.jsonl", self.paths.snapshot(&id)))? else { continue };
            turn.with(&copy, |turn| self.recover(turn, &copy, next.id, anchors))?;
        }
        let lost = self.last.id + 1..=next.id - 1;
        let placeholder = NewEvent { domain: LOST_DOMAIN.to_owned(), key: String::new(), payload: "null".to_owned() };
        for id in lost.clone() {
            let position = self.last.towards(next);
            let mut line = Vec::new();
            line::write(&placeholder, id, 0, (position.place, position.count), &mut line).map_err(Error::Unfit)?;
            self.push(turn, &line, position)?;
        }
        if !lost.is_empty() {
            self.salvaged.lost.push(lost);
        }
        Ok(())
    }

    /// Takes the missing events before `next` from a snapshot's ledger. After a restore, a snapshot may have other events
    /// under these numbers, so it must agree with the damaged file on the checksum of a line that is not before them.
    fn recover(&mut self, turn: &mut Turn<'_>, copy: &Opened, next: u64, anchors: &[u64]) -> Step<()> {
        let mut agreed = 0;
        for &end in anchors {
            let ours = anchor::checksum_at(turn, self.source, end)?;
            if ours.is_some() && ours == anchor::checksum_at(turn, copy, end)? {
                agreed = agreed.max(end);
            }
        }
        each_line(turn, copy, self.end, |turn, line, end| {
            let is_wanted = |event: &Event| event.id == self.last.id + 1 && event.id < next && end <= agreed;
            let Some(event) = line::read(line).filter(is_wanted) else { return Ok(false) };
            self.push(turn, line, Position::of(&event))?;
            self.end = end;
            self.salvaged.recovered += 1;
            Ok(true)
        })?;
        Ok(())
    }

    fn push(&mut self, turn: &mut Turn<'_>, line: &[u8], position: Position) -> Step<()> {
        assert_eq!(position.id, self.last.id + 1, "numbers have no gaps");
        self.last = position;
        self.pending.extend_from_slice(line);
        if self.pending.len() >= PIECE {
            turn.append(self.target, &std::mem::take(&mut self.pending))?;
        }
        Ok(())
    }
}

/// Passes each line from `offset` on, and where it ends, to `take` until that returns `false`. Returns how far it got.
/// The start of an overlong line is skipped.
fn each_line(
    turn: &mut Turn<'_>,
    file: &Opened,
    mut offset: u64,
    mut take: impl FnMut(&mut Turn<'_>, &[u8], u64) -> Step<bool>,
) -> Step<u64> {
    loop {
        let piece = turn.read(file, offset, 2 * PIECE)?;
        let Some(newline) = memchr::memrchr(b'\n', &piece) else {
            if piece.len() == 2 * PIECE {
                offset += PIECE as u64;
                continue;
            }
            // An editor may have dropped the last newline.
            take(turn, &[&piece, &b"\n"[..]].concat(), offset + piece.len() as u64 + 1)?;
            return Ok(offset + piece.len() as u64);
        };
        for line in piece[..=newline].split_inclusive(|byte| *byte == b'\n') {
            offset += line.len() as u64;
            if !take(turn, line, offset)? {
                return Ok(offset);
            }
        }
    }
}

/// The valid line with which `bytes` end. Damage to a newline joins it to the one before.
fn valid_suffix(bytes: &[u8]) -> Option<(Event, &[u8])> {
    for start in std::iter::once(0).chain(memchr::memmem::find_iter(bytes, b"{\"eventId\":")) {
        if let Some(event) = line::read(&bytes[start..]) {
            return Some((event, &bytes[start..]));
        }
    }
    None
}
