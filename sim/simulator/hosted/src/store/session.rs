//! An open store, and each kind of step on it.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it runs in a hosted process")]

use super::batch::{Planned, name, source};
use super::fact::Fact;
use super::interface::{Change, Pair, Store, Unsupported};
use super::mix::Config;
use crate::{Result, Step, choose, report};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::Path;

const BACKUP: &str = "/backup";
const DIRECTORY: &str = "/store";
/// A file that exists once the store has been created. Few stores promise anything about a crash before that.
const CREATED: &str = "/created";

pub struct Session<'c, S> {
    config: &'c Config,
    store: S,
    snapshot: Option<Snapshot>,
    /// The changes of failed commits that no later commit has replaced. They may come and go between two reads.
    in_doubt: Vec<Change>,
}

/// What the store held when it took its snapshot.
struct Snapshot {
    pairs: Vec<Pair>,
    in_doubt: Vec<Change>,
}

impl<'c, S: Store> Session<'c, S> {
    pub fn open(config: &'c Config) -> Result<Self> {
        report(Fact::Opening {});
        let is_new = !fs::exists(CREATED)?;
        if is_new {
            if !S::RECOVERS_CREATION && fs::exists(DIRECTORY)? {
                fs::remove_dir_all(DIRECTORY)?;
            }
            if !S::RECOVERS_CREATION || !fs::exists(DIRECTORY)? {
                fs::create_dir(DIRECTORY)?;
            }
        }
        let store = S::open(Path::new(DIRECTORY))?;
        if is_new {
            // Stores leave the names of their directory, and of a single file, to the application.
            File::open(DIRECTORY)?.sync_all()?;
            File::open("/")?.sync_all()?;
            File::create(CREATED)?;
        }
        // Also if the file was there: an earlier incarnation may have died before this.
        File::open("/")?.sync_all()?;
        let mut session = Session { config, store, snapshot: None, in_doubt: Vec::new() };
        session.read_back()?;
        Ok(session)
    }

    pub fn close(self) -> Result {
        writing(self.config, "closing the store", self.store.close())?;
        if self.config.mix.is_on() {
            report(Fact::Closed {});
        }
        Ok(())
    }

    pub fn commit(&mut self, step: &Step, is_durable: Option<bool>) -> Result {
        let planned = Planned::draw(self.config, step, is_durable);
        let kind = if planned.batch.is_durable { "durable" } else { "buffered" };
        step.describe(format_args!("commit a {kind} batch: {}", planned.words()));
        let Planned { number, puts, deletes, batch } = planned;
        report(Fact::Began { batch: number, puts, deletes });
        let committed = writing(self.config, "a commit", self.store.commit(&batch));
        committed.inspect_err(|_| self.in_doubt.extend_from_slice(&batch.changes))?;
        self.in_doubt.retain(|old| batch.changes.iter().all(|new| new.key != old.key));
        report(Fact::Committed { batch: number, durable: batch.is_durable });
        Ok(())
    }

    pub fn read(&mut self, step: &Step) -> Result {
        step.describe("read all keys");
        self.read_back()?;
        self.compare_snapshot()
    }

    pub fn abandon(&mut self, step: &Step) -> Result {
        let planned = Planned::draw(self.config, step, None);
        step.describe(format_args!("roll back a batch: {}", planned.words()));
        writing(self.config, "a rollback", self.store.abandon(&planned.batch))
    }

    pub fn maintain(&mut self, step: &Step) -> Result {
        step.describe("maintain the store");
        if self.config.mix.is_on() {
            report(Fact::Maintaining {});
        }
        writing(self.config, "maintenance", self.store.maintain())
    }

    pub fn sync(&mut self, step: &Step) -> Result {
        step.describe("sync the store");
        writing(self.config, "a sync", self.store.sync_commits())?;
        report(Fact::Synced {});
        Ok(())
    }

    pub fn scan(&mut self, step: &Step) -> Result {
        let keys = self.config.keys as usize;
        let first = choose(0..keys);
        let last = keys - 1 - choose(0..keys - first);
        let is_reverse = choose([false, true]);
        step.describe(format_args!("scan the keys {first} to {last}{}", if is_reverse { ", backwards" } else { "" }));
        // The name after the last possible key would have another digit, and sort before it.
        let end = if last + 1 < keys { name(last as u64 + 1) } else { b"kez".to_vec() };
        let range = name(first as u64)..end;
        let mut found = reading(self.config, "a scan", self.store.scan_range(&range.start..&range.end, is_reverse))?;
        if is_reverse {
            found.reverse();
        }
        let mut expected = self.read_back()?;
        expected.retain(|(key, _)| range.contains(key));
        compare("a scan", &found, &expected, &self.in_doubt);
        Ok(())
    }

    pub fn check(&mut self, step: &Step) -> Result {
        step.describe("let the store check itself, and read all keys");
        reading(self.config, "the store's own check", self.store.self_check())?;
        report(Fact::Checked {});
        self.read_back().map(drop)
    }

    pub fn back_up(&mut self, step: &Step) -> Result {
        step.describe("back up the store, and read the copy");
        if fs::exists(BACKUP)? {
            fs::remove_dir_all(BACKUP)?;
        }
        writing(self.config, "a backup", self.store.back_up(Path::new(BACKUP)))?;
        let expected = self.read_back()?;
        let mut copy = reading(self.config, "opening a backup", S::open(Path::new(BACKUP)))?;
        let mut found = Vec::new();
        for key in (0..self.config.keys).map(name) {
            let value = reading(self.config, "a read of a backup", copy.get(&key))?;
            found.extend(value.map(|value| (key, value)));
        }
        compare("a backup", &found, &expected, &self.in_doubt);
        writing(self.config, "closing a backup", copy.close())
    }

    pub fn snapshot(&mut self, step: &Step) -> Result {
        step.describe("read the snapshot, and take a new one");
        self.compare_snapshot()?;
        self.snapshot = None;
        writing(self.config, "taking a snapshot", self.store.take_snapshot())?;
        self.snapshot = Some(Snapshot { pairs: self.read_back()?, in_doubt: self.in_doubt.clone() });
        Ok(())
    }

    fn compare_snapshot(&mut self) -> Result {
        let Some(expected) = &self.snapshot else { return Ok(()) };
        if let Some(found) = reading(self.config, "a read of a snapshot", self.store.read_snapshot())? {
            compare("a snapshot", &found, &expected.pairs, &expected.in_doubt);
        }
        Ok(())
    }

    /// Reads every key, and tells the oracle.
    fn read_back(&mut self) -> Result<Vec<Pair>> {
        let mut keys = Vec::new();
        let mut batches = Vec::new();
        let mut pairs = Vec::new();
        for key in 0..self.config.keys {
            let Some(found) = reading(self.config, "a read", self.store.get(&name(key)))? else { continue };
            let (batch, is_intact) = source(key, &found);
            if !is_intact {
                report(Fact::Garbled { key });
            }
            keys.push(key);
            batches.push(batch);
            pairs.push((name(key), found));
        }
        report(Fact::Found { keys, batches });
        Ok(pairs)
    }
}

/// Reports the first difference, except at keys where one side shows a change that is in doubt.
fn compare(view: &str, found: &[Pair], expected: &[Pair], in_doubt: &[Change]) {
    let mut excused = BTreeSet::new();
    for Change { key, value } in in_doubt {
        let shows = |pairs: &[Pair]| pairs.iter().find(|(other, _)| other == key).map(|(_, it)| it) == value.as_ref();
        if shows(found) != shows(expected) {
            excused.insert(key);
        }
    }
    let [found, expected] =
        [found, expected].map(|pairs| Vec::from_iter(pairs.iter().filter(|(key, _)| !excused.contains(key))));
    let same = found.iter().zip(&expected).take_while(|(one, other)| one == other).count();
    if let Some((key, _)) = found.get(same).into_iter().chain(expected.get(same)).min() {
        report(Fact::Differs { view: view.to_owned(), key: format!("`{}`", key.escape_ascii()) });
    }
}

/// Reports the error of a call that writes, unless the knobs allow it.
fn writing(config: &Config, call: &str, result: Result) -> Result {
    result.inspect_err(|error| {
        if config.mix.is_on() && !config.damaged && !config.refuses && !error.is::<Unsupported>() {
            report(Fact::Unwritable { call: call.to_owned(), why: Some(error.to_string()) });
        }
    })
}

/// Reports the error of a call that only a failing disk excuses.
fn reading<T>(config: &Config, call: &str, result: Result<T>) -> Result<T> {
    result.inspect_err(|error| {
        if config.mix.is_on() && !config.damaged && !error.is::<Unsupported>() {
            report(Fact::Unreadable { call: call.to_owned(), why: Some(error.to_string()) });
        }
    })
}
