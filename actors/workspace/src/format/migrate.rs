//! Migrations: convert files of an older format to the next one, step by step, without losing anything in a crash.
//!
//! | from | to | what |
//! |---|---|---|
//! | 1 | 2 | each line of the ledger becomes a batch of one event, with a key and a checksum |
//!
//! The new ledger is written next to the old one and then renamed over it. Lines that already have format 2 are kept as
//! they are, so a migration that a crash interrupted can simply be run again.

use super::{CURRENT, Status, status, write};
use crate::ledger::line::{self, LINE_BYTES_MAX, NewEvent};
use crate::paths::Paths;
use crate::telemetry::tell;
use crate::{Error, Step, Turn};
use component::shared::Opened;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

/// How many bytes of the ledger are read at once; any line fits.
const PIECE: usize = LINE_BYTES_MAX;

/// The result of a migration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Migrated {
    /// The format before.
    pub from: u32,
    /// How many events were converted or kept.
    pub events: u64,
    /// Bytes of an unacknowledged append that were dropped.
    pub cut: u64,
}

/// Migrates the workspace. The caller holds the lock `events`, and has taken a snapshot if it wants a way back.
///
/// # Errors
/// When there is nothing to migrate, the old ledger is damaged, or the disk refuses.
pub fn migrate(turn: &mut Turn<'_>, paths: &Paths, tool: &str) -> Step<Migrated> {
    let from = match status(turn, paths)? {
        Status::NeedsMigration { from } => from,
        other => return Err(Error::Format(other).into()),
    };
    assert_eq!((from, CURRENT), (1, 2), "each step between two versions is written down here");
    let draft = paths.temporary("migrate");
    let ledger = &paths.ledger;
    // Convert first: a damaged ledger must be found before anything is changed.
    let converted = convert(turn, ledger, &draft)?;
    // Old programs are locked out before the new ledger appears, or they would append lines of the old format.
    write(turn, paths, from, CURRENT, tool)?;
    if converted.is_some() {
        turn.unlink(&paths.watermark)?;
        turn.rename(&draft, ledger)?;
    }
    turn.sync_names(&paths.root)?;
    // Once the migration is reported as done, no power loss may bring the temporary files back.
    turn.sync_names(&paths.temporaries)?;
    write(turn, paths, CURRENT, CURRENT, tool)?;
    let Converted { events, cut, .. } = converted.unwrap_or_default();
    if cut > 0 {
        tell(turn, paths, "CORRUPT_TAIL_RECOVERY", json!({ "bytes": cut, "by": "migration" }))?;
    }
    Ok(Migrated { from, events, cut })
}

/// The progress of a conversion.
#[derive(Debug, Default)]
struct Converted {
    /// The number of the last event, which is also the number of events.
    events: u64,
    lines: u64,
    /// Where the next line begins.
    offset: u64,
    /// The number and offset of the first unreadable line.
    bad: Option<(u64, u64)>,
    cut: u64,
}

/// Writes the ledger `from` in the new format to `to`, durably; `None` if there is no ledger.
fn convert(turn: &mut Turn<'_>, from: &str, to: &str) -> Step<Option<Converted>> {
    let Some(source) = turn.find(from)? else { return Ok(None) };
    turn.with(&source, |turn| {
        let target = turn.fresh(to)?;
        turn.with(&target, |turn| {
            let converted = convert_lines(turn, &source, &target)?;
            turn.sync(&target)?;
            Ok(Some(converted))
        })
    })
}

fn convert_lines(turn: &mut Turn<'_>, source: &Opened, target: &Opened) -> Step<Converted> {
    let mut so_far = Converted::default();
    loop {
        let piece = turn.read(source, so_far.offset, PIECE)?;
        let mut written = Vec::new();
        let taken = so_far.take(&piece, &mut written)?;
        turn.append(target, &written)?;
        if piece.len() < PIECE {
            so_far.end((piece.len() - taken) as u64)?;
            return Ok(so_far);
        }
        if taken == 0 {
            return Err(Error::OldLine(so_far.lines + 1, so_far.offset).into());
        }
    }
}

impl Converted {
    /// Converts the complete lines of `bytes`; returns how many bytes they take.
    fn take(&mut self, bytes: &[u8], into: &mut Vec<u8>) -> Result<usize, Error> {
        let mut taken = 0;
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            let Some(content) = line.strip_suffix(b"\n") else { break };
            self.lines += 1;
            // Each line was synced before the next was started, so a crash leaves at most one bad line, at the end.
            match (self.line(line, content, into)?, self.bad) {
                (_, Some((line, offset))) => return Err(Error::OldLine(line, offset)),
                (false, None) => self.bad = Some((self.lines, self.offset)),
                (true, None) => {}
            }
            self.offset += line.len() as u64;
            taken += line.len();
        }
        Ok(taken)
    }

    /// Handles the end of the ledger, where `rest` bytes have no newline: sets how much is cut off.
    fn end(&mut self, rest: u64) -> Result<(), Error> {
        let end = self.offset + rest;
        match self.bad {
            Some((line, offset)) if rest > 0 => return Err(Error::OldLine(line, offset)),
            Some((_, offset)) => self.cut = end - offset,
            None => self.cut = rest,
        }
        Ok(())
    }

    /// Converts one line, given with and without its newline; returns whether it was valid.
    fn line(&mut self, line: &[u8], content: &[u8], into: &mut Vec<u8>) -> Result<bool, Error> {
        let (id, event) = match (line::read(line), serde_json::from_slice::<Old<'_>>(content)) {
            (Some(sealed), _) => (sealed.id, None),
            (None, Ok(old)) => (old.event_id, Some(old)),
            // No crash writes a whole event with members that format 1 lacks, so it must not be cut off.
            (None, Err(_)) if line::has_foreign_event(content) => return Err(Error::OldLine(self.lines, self.offset)),
            (None, Err(_)) => return Ok(false),
        };
        if self.bad.is_none() && id != self.events + 1 {
            return Err(Error::OldLine(self.lines, self.offset));
        }
        match event {
            None => into.extend_from_slice(line),
            Some(Old { domain, at, key, payload, .. }) => {
                let payload = payload.map_or("null", RawValue::get).to_owned();
                let new = NewEvent { domain, key, payload };
                line::write(&new, id, at, (1, 1), into).map_err(|_| Error::OldEvent(id))?;
            }
        }
        self.events = id;
        Ok(true)
    }
}

/// A line of format 1. A line of format 2 with a wrong checksum does not parse as one, because it has unknown fields.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Old<'l> {
    event_id: u64,
    domain: String,
    #[serde(default)]
    at: i64,
    #[serde(default)]
    key: String,
    #[serde(borrow, default)]
    payload: Option<&'l RawValue>,
}
