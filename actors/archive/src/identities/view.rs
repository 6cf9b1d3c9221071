//! How to search one table, or two while the larger one is being filled from the smaller one.

use super::identity::Identity;
use super::name::Name;
use super::slot::Record;
use super::table::{Stage, Table};
use crate::words::Words;
use contract::Wall;

/// The tables to search.
#[derive(Clone, Debug)]
pub(super) struct View<W> {
    pub(super) newest: Table<W>,
    /// There while records are copied from it. Nothing is written to it, except that removed records leave it too.
    pub(super) older: Option<Table<W>>,
}

impl<W: Words> View<W> {
    pub(super) fn get(&self, name: Name, now: Wall) -> Option<Identity> {
        let older = self.older();
        let record = self.newest.find(name).or_else(|| older?.find(name))?.1;
        identity(&record, now)
    }

    pub(super) fn get_many(&self, names: &[Name], now: Wall, found: &mut Vec<Option<Identity>>) {
        found.clear();
        match self.older() {
            None => {
                found.resize(names.len(), None);
                self.newest.find_many(names, |index, record| found[index] = identity(record, now));
            }
            Some(_) => found.extend(names.iter().map(|name| self.get(*name, now))),
        }
    }

    /// The older table, if it is still needed.
    ///
    /// Must be asked before the newest table is searched. Otherwise a record could be copied there after the search has
    /// passed its place, and the older table be given up before the search gets there.
    fn older(&self) -> Option<&Table<W>> {
        self.older.as_ref().filter(|_| self.newest.stage() != Stage::Alone)
    }
}

/// The identity in a record, unless it has expired.
#[inline]
fn identity(record: &Record, now: Wall) -> Option<Identity> {
    Some(unpack(record)).filter(|identity| !identity.is_expired(now))
}

#[inline]
pub(super) fn unpack(record: &Record) -> Identity {
    let [_, _, packed @ ..] = record;
    Identity::unpack(packed)
}

pub(super) fn pack(name: Name, identity: &Identity) -> Record {
    let [first, second] = name.0;
    let [a, b, c, d, e] = identity.pack();
    [first, second, a, b, c, d, e]
}
