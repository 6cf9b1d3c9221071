//! The ledger as a table in SQLite, for queries. It is derived data and never authoritative.
//!
//! No protocol reads it. The number of the last event in it changes in the same transaction as the events, so each
//! event is applied once. The checksum of that event is stored, too: a projection that is damaged, missing or of
//! another ledger (after a restore, say) is rebuilt. Tables, views and indexes that users have added to the file stay.
//!
//! | table | columns |
//! |---|---|
//! | `events` | `id` (primary key), `domain`, `at` (ms since 1970), `key`, `payload` (JSON text) |
//! | `applied` | one row: how far the ledger was applied |

use super::admin::PROJECTION;
use super::open::Workspace;
use ::workspace::Error;
use ::workspace::ledger::{Cursor, Event};
use contract::Open;
use rusqlite::{Connection, ErrorCode, OpenFlags, TransactionBehavior, params};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// About how many bytes of the ledger to read at once.
const PAGE: usize = 1 << 20;
/// How long to wait for another process that is updating the projection.
const BUSY_TIMEOUT: Duration = Duration::from_secs(30);

const SCHEMA: &str = "
CREATE TABLE IF NOT EXISTS events (
    id INTEGER PRIMARY KEY, domain TEXT NOT NULL, at INTEGER NOT NULL, key TEXT NOT NULL, payload TEXT NOT NULL);
CREATE INDEX IF NOT EXISTS events_by_key ON events (domain, key);
CREATE TABLE IF NOT EXISTS applied (
    one INTEGER PRIMARY KEY CHECK (one = 1), last INTEGER NOT NULL, crc INTEGER NOT NULL, cursor TEXT NOT NULL);";
const CLEAR: &str = "DELETE FROM applied; DELETE FROM events;";

/// The result of updating the projection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Projected {
    /// Its file.
    pub path: PathBuf,
    /// The number of the last event in it.
    pub events: u64,
    /// The number of events added by this update.
    pub added: u64,
    /// Whether an older projection was discarded.
    pub rebuilt: bool,
}

/// How far the ledger was applied.
struct Applied {
    last: u64,
    crc: u32,
    /// Where the page with the last event begins: it is read again and compared.
    cursor: Cursor,
}

/// Why the projection cannot be continued.
enum Unfit {
    /// It does not match the ledger, so its rows must go.
    Stale,
    /// SQLite cannot read the file, so a new one is needed.
    Damaged,
    /// The ledger cannot be read, or the file cannot be written now.
    Failed(Error),
}

impl From<rusqlite::Error> for Unfit {
    fn from(error: rusqlite::Error) -> Self {
        match error.sqlite_error_code() {
            Some(ErrorCode::NotADatabase | ErrorCode::DatabaseCorrupt) => Unfit::Damaged,
            Some(_) => Unfit::Failed(Error::Projection(error.to_string())),
            // A stored value has the wrong type.
            None => Unfit::Stale,
        }
    }
}

impl Workspace {
    /// Updates the projection to the current ledger, or builds it. A damaged file is kept as `projection.damaged-N`.
    ///
    /// # Errors
    /// When the ledger is damaged, or SQLite cannot write the file.
    pub fn project(&self) -> Result<Projected, Error> {
        let path = self.path().join(PROJECTION);
        // The rebuild of a stale projection may be the first to find damage, and then needs a third attempt.
        for rebuilt in [false, true, true] {
            if path.symlink_metadata().is_err() {
                // SQLite would give the file neither the ledger's owner nor its permissions.
                self.sessions
                    .look(|turn, paths| Ok(turn.open(&format!("{}/{PROJECTION}", paths.root), Open::Create)?))?;
            }
            match self.advance(&path, rebuilt) {
                Ok((events, added)) => return Ok(Projected { path, events, added, rebuilt }),
                Err(Unfit::Failed(error)) => return Err(error),
                Err(Unfit::Stale) => {}
                Err(Unfit::Damaged) => set_aside(&path).map_err(|error| Error::Projection(error.to_string()))?,
            }
        }
        Err(Error::Projection(format!("SQLite cannot write {}", path.display())))
    }

    /// Removes the events of a replaced ledger from the projection.
    pub(crate) fn clear_projection(&self) {
        // If the rows stay, the next update compares them with the ledger. A link may lead to another workspace.
        let path = self.path().join(PROJECTION);
        if path.is_symlink() {
            return;
        }
        let _ = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_WRITE | self.link_flags())
            .and_then(|sqlite| sqlite.execute_batch(&format!("BEGIN IMMEDIATE; {CLEAR} COMMIT;")));
    }

    /// Keeps root from following a link in another user's workspace, where it could lead to any database.
    fn link_flags(&self) -> OpenFlags {
        let is_guest = rustix::process::geteuid().is_root() && !super::links::owners(self.path()).is_empty();
        if is_guest { OpenFlags::SQLITE_OPEN_NOFOLLOW } else { OpenFlags::empty() }
    }

    /// Applies the missing events, or all with `from_start`; returns the last event's number, and how many were added.
    fn advance(&self, path: &Path, from_start: bool) -> Result<(u64, u64), Unfit> {
        let mut sqlite = Connection::open_with_flags(path, OpenFlags::default() | self.link_flags())?;
        sqlite.busy_timeout(BUSY_TIMEOUT)?;
        sqlite.execute_batch("PRAGMA synchronous = NORMAL;")?;
        let transaction = sqlite.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let is_ours = transaction.prepare("SELECT 1 FROM sqlite_master WHERE name = 'applied'")?.exists([])?;
        transaction.execute_batch(SCHEMA)?;
        if !is_ours && newest(&transaction)? > 0 {
            return Err(Unfit::Failed(Error::Projection("another program has filled its table `events`".to_owned())));
        }
        if from_start {
            transaction.execute_batch(CLEAR)?;
        }
        let mut known = applied(&transaction)?;
        let (mut cursor, mut last) = known.as_ref().map_or((Cursor::START, 0), |known| (known.cursor, known.last));
        if newest(&transaction)? != last {
            return Err(Unfit::Stale);
        }
        let before = last;
        loop {
            let page = match self.read(cursor, PAGE) {
                Ok(page) => page,
                // The stored cursor may not fit this ledger.
                Err(_) if known.is_some() => return Err(Unfit::Stale),
                Err(error) => return Err(Unfit::Failed(error)),
            };
            if let Some(Applied { last, crc, .. }) = known.take()
                && !page.events.iter().any(|event| (event.id, event.crc) == (last, crc))
            {
                return Err(Unfit::Stale);
            }
            let new: Vec<&Event> = page.events.iter().filter(|event| event.id > last).collect();
            insert(&transaction, &new, cursor)?;
            last = new.last().map_or(last, |newest| newest.id);
            cursor = page.cursor;
            if !page.more {
                break;
            }
        }
        transaction.commit()?;
        Ok((last, last - before))
    }
}

/// Renames a damaged file and its journals, since users may still recover their own tables from them.
fn set_aside(path: &Path) -> std::io::Result<()> {
    let mut nth = 1;
    while path.with_extension(format!("damaged-{nth}")).symlink_metadata().is_ok() {
        nth += 1;
    }
    for ending in ["-wal", "-shm", "-journal", ""] {
        let from = path.with_file_name(format!("{PROJECTION}{ending}"));
        if from.exists() {
            std::fs::rename(from, path.with_extension(format!("damaged-{nth}{ending}")))?;
        }
    }
    Ok(())
}

fn newest(sqlite: &Connection) -> rusqlite::Result<u64> {
    sqlite.query_row("SELECT coalesce(max(id), 0) FROM events", [], |row| row.get(0))
}

fn applied(sqlite: &Connection) -> Result<Option<Applied>, Unfit> {
    let mut found = sqlite.prepare("SELECT last, crc, cursor FROM applied")?;
    let mut rows = found.query([])?;
    let Some(row) = rows.next()? else { return Ok(None) };
    let (last, crc, cursor): (u64, u32, String) = (row.get(0)?, row.get(1)?, row.get(2)?);
    let cursor = serde_json::from_str(&cursor).map_err(|_| Unfit::Stale)?;
    Ok(Some(Applied { last, crc, cursor }))
}

fn insert(sqlite: &Connection, events: &[&Event], cursor: Cursor) -> Result<(), Unfit> {
    let Some(newest) = events.last() else { return Ok(()) };
    let mut row = sqlite.prepare_cached("INSERT INTO events (id, domain, at, key, payload) VALUES (?, ?, ?, ?, ?)")?;
    for event in events {
        row.execute(params![event.id, event.domain, event.at, event.key, event.payload])?;
    }
    let cursor = serde_json::to_string(&cursor).map_err(|_| Unfit::Stale)?;
    let sql = "INSERT OR REPLACE INTO applied VALUES (1, ?, ?, ?)";
    sqlite.execute(sql, params![newest.id, newest.crc, cursor])?;
    Ok(())
}
