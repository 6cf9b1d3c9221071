//! Helpers: a directory for each test, and events.

#![allow(dead_code, reason = "each test file uses what it needs")]

use std::path::{Path, PathBuf};
use stormproof_systems::workspace::real::{Cursor, Event, NewEvent, Workspace};
use tempfile::TempDir;

/// A directory that is removed at the end of the test.
pub struct Scratch(pub TempDir);

impl Scratch {
    pub fn new() -> Scratch {
        Scratch(TempDir::new().unwrap())
    }

    /// The path of the test's workspace.
    pub fn workspace(&self) -> PathBuf {
        self.0.path().join("w")
    }
}

/// An event with that key.
pub fn event(key: &str) -> NewEvent {
    NewEvent { domain: "tx".to_owned(), key: key.to_owned(), payload: "{\"sum\":3}".to_owned() }
}

/// All events in the ledger.
pub fn all(workspace: &Workspace) -> Vec<Event> {
    let (mut cursor, mut events) = (Cursor::START, Vec::new());
    loop {
        let page = workspace.read(cursor, 64 * 1024).unwrap();
        events.extend(page.events.iter().cloned());
        cursor = page.cursor;
        if !page.more {
            return events;
        }
    }
}

/// The keys in the ledger. The event numbers must be 1, 2, 3 and so on.
pub fn keys(workspace: &Workspace) -> Vec<String> {
    let events = all(workspace);
    assert!(events.iter().zip(1..).all(|(event, id)| event.id == id), "numbers are gapless: {events:?}");
    events.into_iter().map(|event| event.key).collect()
}

pub fn append_to(path: &Path, bytes: &[u8]) {
    use std::io::Write;
    std::fs::OpenOptions::new().append(true).open(path).unwrap().write_all(bytes).unwrap();
}
