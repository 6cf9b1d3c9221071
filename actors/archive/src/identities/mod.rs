//! Who signs for an account, and where it lives: a table that many read while one writes.
//!
//! - A stored identity is found at once, by every reader, until it expires or is removed (D2).
//! - A reader sees one whole record, never parts of two (D1).
//! - Readers take no lock, and no write waits for them.
//!
//! Each account takes 64 bytes, so 150 million of them fit into 14.7 GB with 35 % to spare. It is a cache: what
//! expires, is removed or is damaged by a power loss is asked of the directory again.
//!
//! ```
//! use archive::identities::{Identities, Identity, Name, Server, Status};
//! use archive::words::Memory;
//! use contract::Wall;
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let mut identities = Identities::create(Memory::zeroed(Identities::<Memory>::words_for(1_000)), 7);
//! let name = Name::of(&"did:plc:ewvi7nxzyoun6zhxrhs64oiz".parse()?);
//! let expires = Wall(3_600_000_000_000);
//! let identity = Identity { key: None, server: Server::default(), status: Status::Active, expires };
//! identities.put(name, &identity, Wall(0))?;
//! assert_eq!(identities.get(name, Wall(1)), Some(identity));
//! assert_eq!(identities.get(name, expires), None);
//! # Ok(()) }
//! ```
//!
//! **One writer.** Changes need `&mut` [`Identities`]. Threads read beside it through a [`Reader`], which only exists
//! for memory that can be shared.
//!
//! **Growth.** A full table refuses new names. [`Identities::grow`] then takes a larger memory, and each new record
//! copies some others there. Meanwhile both tables are searched, the larger one first.
//!
//! **Power loss.** A mapped file may lose any of its latest writes, one by one. [`Identities::open`] removes torn
//! records. It cannot know that a record is an older version, so flush the file before you make durable how far the
//! stream has been read.

mod identity;
mod name;
mod slot;
mod table;
mod view;

pub use identity::{Identity, Key, Server, Status};
pub use name::Name;

use crate::planted::Planted;
use crate::words::Words;
use contract::Wall;
use slot::{Record, SLOT_WORDS, Slot};
use std::sync::Arc;
use table::{Place, Stage, Table};
use view::{View, pack, unpack};

/// How many slots each [`Identities::put`] tidies.
const TIDIED_PER_PUT: usize = 8;

/// The table is full. Call [`Identities::grow`], then store the identity again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the table of identities is full")]
pub struct Full;

/// Why a table cannot grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GrowError {
    /// Call [`Identities::tidy`] until it is finished, then try again.
    #[error("the table is still growing")]
    Busy,
    /// Take a larger memory.
    #[error("the new memory is too small for what is stored and what comes while it is copied")]
    TooSmall,
}

/// The memory holds no table of this format, or one that is damaged beyond use. Create a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the memory holds no usable table of identities")]
pub struct Unusable;

/// The reader was made before the table grew. Make a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the table has grown since this reader was made")]
pub struct Outdated;

/// The table, with the right to change it.
#[derive(Clone, Debug)]
pub struct Identities<W> {
    view: View<W>,
    /// Slots of the newest table that are in use.
    used: usize,
    /// Slots of the older table that have been copied.
    copied: usize,
    /// Slots of the newest table below this are searched next for expired records.
    unswept: usize,
    planted: Planted,
}

/// Reads a table that another thread may be changing.
#[derive(Clone, Debug)]
pub struct Reader<W>(View<W>);

impl<W: Words> Identities<W> {
    /// How many words a memory needs for that many identities.
    pub fn words_for(identities: usize) -> usize {
        table::slots_for(identities).saturating_add(1).saturating_mul(SLOT_WORDS)
    }

    /// An empty table in a memory of zeros. A `seed` that others cannot guess keeps them from slowing it down.
    pub fn create(memory: W, seed: u64) -> Self {
        Self::over(Table::create(memory, seed, Stage::Alone), 0)
    }

    /// Opens the table that an earlier process has left, and removes what a crash has damaged. Reads all of it twice.
    ///
    /// `older` is the table from which records were copied into this one, if it is still there.
    ///
    /// # Errors
    /// When there is none.
    pub fn open(memory: W, older: Option<W>) -> Result<Self, Unusable> {
        let (newest, used) = Self::repaired(memory)?;
        let older = older.filter(|_| newest.stage() == Stage::Filling).and_then(|older| Self::repaired(older).ok());
        newest.set_stage(if older.is_some() { Stage::Filling } else { Stage::Alone });
        let mut opened = Self::over(newest, used);
        opened.view.older = older.map(|(older, _)| older);
        Ok(opened)
    }

    fn repaired(memory: W) -> Result<(Table<W>, usize), Unusable> {
        let table = Table::open(memory).ok_or(Unusable)?;
        let used = table.repair().filter(|used| *used <= table.most()).ok_or(Unusable)?;
        Ok((table, used))
    }

    fn over(newest: Table<W>, used: usize) -> Self {
        Identities { view: View { newest, older: None }, used, copied: 0, unswept: 0, planted: Planted::default() }
    }

    /// The same table, with these defects.
    pub fn with(self, planted: Planted) -> Self {
        Identities { planted, ..self }
    }

    /// The memory of the newest table, which [`Identities::open`] takes back.
    pub fn into_memory(self) -> W {
        self.view.newest.into_memory()
    }

    /// The memories of all tables that are in use.
    pub fn memories(&self) -> impl Iterator<Item = &W> {
        [&self.view.newest].into_iter().chain(&self.view.older).map(Table::memory)
    }

    /// An account's identity, unless it has expired.
    pub fn get(&self, name: Name, now: Wall) -> Option<Identity> {
        self.view.get(name, now)
    }

    /// Like [`Identities::get`], for many accounts: replaces `found` by the answers, in order. Waits for memory once
    /// for several accounts, not for each.
    pub fn get_many(&self, names: &[Name], now: Wall, found: &mut Vec<Option<Identity>>) {
        self.view.get_many(names, now, found);
    }

    /// Stores an account's identity. Every search that starts later finds it.
    ///
    /// # Errors
    /// When there is no room for another account.
    pub fn put(&mut self, name: Name, identity: &Identity, now: Wall) -> Result<(), Full> {
        self.tidy(TIDIED_PER_PUT, now);
        // While the table grows, an expired record hides an older version of itself, so it has to stay.
        let growing = self.is_growing();
        let place = self.view.newest.place(name, |record| !growing && unpack(record).is_expired(now));
        self.write(place, &pack(name, identity))
    }

    fn write(&mut self, place: Place, record: &Record) -> Result<(), Full> {
        let index = match place {
            Place::Present(index) | Place::Free(index) => index,
            Place::New(_) if self.used >= self.most() => return Err(Full),
            Place::New(index) => {
                self.used += 1;
                index
            }
        };
        self.view.newest.slot(index).write(record, self.planted);
        Ok(())
    }

    /// Forgets an account.
    pub fn remove(&mut self, name: Name) {
        // The newest table comes last. Otherwise a reader could find an older version in the other one.
        if let Some((older, (index, _))) = self.view.older.as_ref().and_then(|older| Some((older, older.find(name)?))) {
            older.clear(index, self.planted);
        }
        if let Some((index, _)) = self.view.newest.find(name) {
            self.used -= self.view.newest.clear(index, self.planted);
        }
    }

    /// How many slots are in use. Some of them belong to removed and expired records.
    pub fn used(&self) -> usize {
        self.used
    }

    /// The most slots that may be in use.
    pub fn most(&self) -> usize {
        self.view.newest.most()
    }

    /// Goes over to a new table in a memory of zeros, into which each [`Identities::put`] copies some of this one's
    /// records.
    ///
    /// # Errors
    /// When the table is growing already, or would be full again at once.
    pub fn grow(&mut self, memory: W) -> Result<(), GrowError> {
        if self.is_growing() {
            return Err(GrowError::Busy);
        }
        let changes = self.view.newest.slots().div_ceil(TIDIED_PER_PUT);
        if table::most(table::slots(&memory)) <= self.used + changes {
            return Err(GrowError::TooSmall);
        }
        let newest = Table::create(memory, self.view.newest.seed(), Stage::Filling);
        let older = std::mem::replace(&mut self.view.newest, newest);
        // From here on, readers that know only the older table are refused.
        older.set_stage(Stage::Replaced);
        self.view.older = Some(older);
        self.used = 0;
        self.copied = 0;
        self.unswept = 0;
        Ok(())
    }

    /// Whether records are still copied from an older table.
    pub fn is_growing(&self) -> bool {
        self.view.older.is_some()
    }

    /// Goes through some slots: copies their records if the table is growing, or else removes those that have expired.
    /// Each [`Identities::put`] does this for a few.
    pub fn tidy(&mut self, slots: usize, now: Wall) {
        match self.view.older.take() {
            Some(older) => self.copy(older, slots, now),
            None => self.sweep(slots, now),
        }
    }

    fn copy(&mut self, older: Table<W>, slots: usize, now: Wall) {
        let end = older.slots().min(self.copied.saturating_add(slots));
        for index in self.copied..end {
            self.copy_one(older.slot(index), now);
        }
        self.copied = end;
        if end == older.slots() {
            self.view.newest.set_stage(Stage::Alone);
        } else {
            self.view.older = Some(older);
        }
    }

    fn copy_one(&mut self, slot: Slot<'_>, now: Wall) {
        let name = slot.name();
        if !name.is_account() || unpack(&slot.read()).is_expired(now) {
            return;
        }
        let place = self.view.newest.place(name, |_| false);
        // A record in the newest table is at least as new.
        if !matches!(place, Place::Present(_)) {
            // `grow` makes sure that there is room. Only a program that crashes again and again while the table grows
            // may use it up. Then the directory is asked again.
            let _ = self.write(place, &slot.read());
        }
    }

    /// Goes backwards, because a slot is unused again only if the next one is.
    fn sweep(&mut self, slots: usize, now: Wall) {
        let table = &self.view.newest;
        for _ in 0..slots.min(table.slots()) {
            self.unswept = self.unswept.checked_sub(1).unwrap_or(table.slots() - 1);
            let slot = table.slot(self.unswept);
            let name = slot.name();
            if name == Name::VACATED || name.is_account() && unpack(&slot.read()).is_expired(now) {
                self.used -= table.clear(self.unswept, self.planted);
            }
        }
    }
}

impl<W: Words> Identities<Arc<W>> {
    /// A reader for another thread.
    ///
    /// When the table begins or ends to grow, readers are refused until they are replaced. So make the new reader
    /// available under the same lock under which the table is changed while it [grows](Identities::is_growing).
    pub fn reader(&self) -> Reader<Arc<W>> {
        Reader(self.view.clone())
    }
}

impl<W: Words> Reader<W> {
    /// Like [`Identities::get`].
    ///
    /// # Errors
    /// When the table has grown.
    pub fn get(&self, name: Name, now: Wall) -> Result<Option<Identity>, Outdated> {
        self.check()?;
        Ok(self.0.get(name, now))
    }

    /// Like [`Identities::get_many`].
    ///
    /// # Errors
    /// When the table has grown.
    pub fn get_many(&self, names: &[Name], now: Wall, found: &mut Vec<Option<Identity>>) -> Result<(), Outdated> {
        self.check()?;
        self.0.get_many(names, now, found);
        Ok(())
    }

    fn check(&self) -> Result<(), Outdated> {
        match (self.0.newest.stage(), &self.0.older) {
            (Stage::Alone, None) | (Stage::Filling, Some(_)) => Ok(()),
            _ => Err(Outdated),
        }
    }
}
