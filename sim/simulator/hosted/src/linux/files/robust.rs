//! Robust mutexes in mapped files, whose owners end together with their node's program.
//!
//! A crash may undo the last part of a turn, so the threads' own lists do not tell what they held at that moment.
//! A record in the machine's memory does, since it is undone likewise. The next incarnation marks those mutexes.
//! After a reboot the record is gone and they stay locked, as on Linux.

use super::mapped::View;
use crate::linux::{Os, Problem};
use crate::outside::Change;
use crate::volume::RECORDS;
use contract::disk::Storage;
use contract::{DiskError, Open};

// From linux/futex.h.
const WAITERS: u32 = 1 << 31;
const OWNER_DIED: u32 = 1 << 30;

/// Where the futex of a mutex is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place {
    pub inode: u64,
    pub offset: u64,
}

#[derive(Clone, Copy)]
struct Held {
    place: Place,
    owner: u32,
}

#[derive(Default)]
pub(super) struct Mutexes {
    held: Vec<Held>,
    /// Those of earlier incarnations, until their files are mapped. `None` until the record is read.
    inherited: Option<Vec<Held>>,
}

/// The futex of a mutex after the death of a thread; `None` if that is not its owner.
pub fn abandoned(word: [u8; 4], thread: u32) -> Option<[u8; 4]> {
    let word = u32::from_ne_bytes(word);
    (word & !(WAITERS | OWNER_DIED) == thread).then_some((word & WAITERS | OWNER_DIED).to_ne_bytes())
}

fn record_path() -> String {
    format!("{RECORDS}mutexes")
}

impl Os {
    /// Notes all that a thread may hold now.
    pub fn record_mutexes(&mut self, owner: u32, places: &[Place]) {
        let held = &mut self.files.mutexes.held;
        if !self.outside.has_tmpfs || held.iter().filter(|it| it.owner == owner).map(|it| &it.place).eq(places) {
            return;
        }
        held.retain(|it| it.owner != owner);
        held.extend(places.iter().map(|&place| Held { place, owner }));
        if self.write_record().is_err() {
            self.give_up(Problem::Limit(
                "/dev/shm is too full to keep track of robust mutexes: store less in it".to_owned(),
            ));
        }
    }

    /// Marks the mutexes that earlier incarnations held in a file, which is now mapped for writing.
    pub(super) fn inherit_mutexes(&mut self, view: &View) -> Result<(), DiskError> {
        if self.files.mutexes.inherited.is_none() {
            self.files.mutexes.inherited = Some(self.read_record()?);
        }
        let all = self.files.mutexes.inherited.iter().flatten().copied();
        let (here, elsewhere): (Vec<_>, Vec<_>) = all.partition(|it| it.place.inode == view.inode);
        if here.is_empty() {
            return Ok(());
        }
        for Held { place, owner } in here {
            let mut word = [0; 4];
            self.outside.read_at(view.file, place.offset, &mut word)?;
            if let Some(word) = abandoned(word, owner) {
                self.outside.write_at(view.file, place.offset, &word)?;
                self.load(view, &Change::Written(place.offset..place.offset + word.len() as u64))?;
            }
        }
        self.files.mutexes.inherited = Some(elsewhere);
        self.write_record()
    }

    fn read_record(&mut self) -> Result<Vec<Held>, DiskError> {
        let file = self.outside.open(&record_path(), Open::Create)?;
        let mut bytes = vec![0; self.outside.len(file)? as usize];
        self.outside.read_at(file, 0, &mut bytes)?;
        self.outside.close(file);
        let mut all = Vec::new();
        for fields in bytes.as_chunks().0.as_chunks().0 {
            let [inode, offset, owner] = fields.map(u64::from_ne_bytes);
            all.push(Held { place: Place { inode, offset }, owner: owner as u32 });
        }
        Ok(all)
    }

    fn write_record(&mut self) -> Result<(), DiskError> {
        let Mutexes { held, inherited } = &self.files.mutexes;
        let mut bytes = Vec::new();
        for &Held { place, owner } in held.iter().chain(inherited.iter().flatten()) {
            bytes.extend([place.inode, place.offset, owner.into()].map(u64::to_ne_bytes).as_flattened());
        }
        let file = self.outside.open(&record_path(), Open::Create)?;
        let written = self.outside.truncate(file, 0).and_then(|()| self.outside.append(file, &bytes));
        self.outside.close(file);
        written.map(drop)
    }
}
