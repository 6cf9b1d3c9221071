//! A program's operations on the ledger: repair its end, append the events of several editors as one batch, read.

use super::{Outcome, Request, planted};
use crate::ledger::{self, Cursor, DOMAIN, NewEvent, Page, Tail, Wanted};
use crate::lock::{self, Held, Locker};
use crate::message::{Answer, Ask};
use crate::planted::Defect;
use crate::{Error, Step, Turn};
use component::shared::Tried;
use contract::mark;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A program's memory of the ledger between two operations.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    /// Its open files and its end, as this program last knew them.
    pub tail: Option<Tail>,
    /// The lock, if it is kept for the next batch.
    pub held: Option<Held>,
    /// Where the last read ended.
    pub cursor: Option<Cursor>,
    /// The first pages of the ledger, by the number of their first event.
    pub pages: Arc<BTreeMap<u64, Page>>,
}

/// The maximum number of pages to remember.
const PAGES_MAX: usize = 32;

/// Repairs the end of the ledger if necessary. An error does not keep the program from
/// starting: the next append tries again.
pub fn open(turn: &mut Turn<'_>, locker: &Locker) -> Step<Outcome> {
    if turn.planted.has(Defect::RepairWithoutLock) {
        return planted::open_unlocked(turn, locker);
    }
    let held = lock::acquire(turn, locker, DOMAIN)?;
    let tail = ledger::catch_up(turn, &locker.paths, None).tried()?;
    lock::release(turn, locker, &held)?;
    Ok(Outcome::Done(Memory { tail: tail.ok(), ..Memory::default() }, Vec::new()))
}

/// Appends the events of `requests` as one batch. If `keep` is set and all went well, keeps the lock afterwards.
pub fn append(
    turn: &mut Turn<'_>,
    locker: &Locker,
    memory: &Memory,
    requests: &[Request],
    keep: bool,
) -> Step<Outcome> {
    let held = match &memory.held {
        Some(held) => Cow::Borrowed(held),
        None => Cow::Owned(lock::acquire(turn, locker, DOMAIN)?),
    };
    let appended = turn.part(DOMAIN, |turn| {
        let events: Vec<&NewEvent> = requests.iter().flat_map(|request| wanted(&request.question)).collect();
        // Later turns get this from the journal, which clones it.
        ledger::append(turn, &locker.paths, &held, memory.tail.clone(), &events).map(Arc::new)
    });
    let appended = match appended.tried()? {
        Ok(appended) => Some(appended),
        Err(error) => {
            turn.mark(mark!("program.refused", why = error.to_string()))?;
            None
        }
    };
    let keep = keep && appended.is_some();
    if !keep {
        lock::release(turn, locker, &held)?;
    }
    let tail = appended.as_ref().map(|appended| appended.tail.clone());
    let answers = match appended {
        Some(batch) if turn.planted.has(Defect::OneNumberPerRequest) => planted::one_number_each(requests, batch.first),
        Some(batch) => numbered(requests, batch.first),
        None => Vec::new(),
    };
    let after =
        Memory { tail, held: keep.then(|| held.into_owned()), cursor: memory.cursor, pages: Arc::clone(&memory.pages) };
    Ok(Outcome::Done(after, answers))
}

/// Reads one page. The page is the reply if it contains event `from` or is the last one. Otherwise the outcome says
/// where the next page begins, so that a long way to `from` becomes many short operations.
pub fn read(turn: &mut Turn<'_>, locker: &Locker, memory: &Memory, from: u64, bytes: usize) -> Step<Outcome> {
    let cursor = memory.cursor.filter(|cursor| cursor.next <= from).unwrap_or(Cursor::START);
    let known = memory.pages.get(&cursor.next);
    let page = match ledger::read(turn, &locker.paths, Wanted { cursor, bytes, known }).tried()? {
        Err(Error::LedgerReplaced(_)) => return Ok(Outcome::Onward(Memory { cursor: None, ..memory.clone() })),
        page => page?,
    };
    let mut after = Memory { cursor: Some(page.cursor), ..memory.clone() };
    // A reader starts again only at the first event, so it meets only the pages that follow from there twice.
    let before = memory.pages.range(..cursor.next).next_back();
    let follows = before.map_or(cursor.next == 1, |(_, before)| before.more && before.cursor.next == cursor.next);
    let is_new =
        known.map_or(memory.pages.len() < PAGES_MAX, |known| known.cursor != page.cursor || known.more != page.more);
    if follows && is_new {
        Arc::make_mut(&mut after.pages).insert(cursor.next, page.clone());
    }
    if page.more && page.cursor.next <= from {
        return Ok(Outcome::Onward(after));
    }
    let answer = Answer::Events { next: page.cursor.next, more: page.more, events: page.events };
    Ok(Outcome::Done(after, vec![answer]))
}

/// The events that a request asks to append.
pub fn wanted(ask: &Ask) -> &[NewEvent] {
    if let Ask::Append { events } = ask { events } else { &[] }
}

/// Gives each request the numbers of its own events.
fn numbered(requests: &[Request], first: u64) -> Vec<Answer> {
    let mut next = first;
    let answers = requests.iter().map(|request| {
        let first = next;
        next += wanted(&request.question).len() as u64;
        Answer::Appended { first }
    });
    answers.collect()
}
