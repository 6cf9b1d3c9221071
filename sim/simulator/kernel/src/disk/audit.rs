//! Labels each thing that a power loss discards with the weaknesses that allow it, and can rule weaknesses out.
//!
//! A weakness is ruled out by keeping every change that carries its label. That can label further changes, so the
//! audit repeats until nothing moves. The models of Linux file systems use it to enforce their guarantees, and
//! reports use it to test which weakness a failure needs.

use super::change::{Change, Pending};
use super::fates::{ByChance, Fate, Fates, Sector, Tear, is_open, sectors};
use super::image::PAGE;
use super::linux::{FAST_COMMIT_AGE, Ledger, SLOW_COMMIT_AGE, WRITE_BACK_AGE};
use super::weakness::{Weakness, Weaknesses};
use super::{FileSystem, Ino, ROOT, SECTOR};
use contract::Time;
use rand_core::Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A disk remembers at most this many paths for each weakness.
const PATHS_MAX: usize = 8;

/// The weaknesses that power losses have used.
pub type UsedWeaknesses = BTreeMap<Weakness, Uses>;

/// When and where power losses have used one weakness.
#[derive(Clone, Debug)]
pub struct Uses {
    /// When a power loss first used it.
    pub first_at: Time,
    /// When a power loss last used it.
    pub last_at: Time,
    /// Some of the paths that the weakness affected.
    pub paths: BTreeSet<String>,
}

/// A change to all power losses of a run. The default changes nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskExperiment {
    /// The weaknesses that no power loss may use.
    pub ruled_out: Weaknesses,
    /// Whether a power loss discards all that it still may, instead of what the seed drew.
    pub discards_all: bool,
}

/// A weakness that affected a file, or a name in a directory.
type Label<'a> = (Weakness, Ino, Option<&'a str>);

impl FileSystem {
    /// Labels and changes all further power losses. The disk must not have unsynced changes yet.
    pub(crate) fn begin_experiment(&mut self, experiment: DiskExperiment) {
        self.experiment = Some(experiment);
        self.ledger.get_or_insert_default();
    }

    /// Returns `None` if a power loss has discarded something that was not labelled.
    pub(crate) fn used_weaknesses(&self) -> Option<&UsedWeaknesses> {
        (self.ledger.is_some() || !self.has_discarded).then_some(&self.used_weaknesses)
    }

    /// Draws the fates of a power loss that is about to happen, and remembers the weaknesses that they use.
    pub(super) fn draw_fates(&mut self, at: u64, rng: &mut impl Rng) -> Fates {
        let mut fates = self.fates(at, &mut ByChance(rng));
        let experiment = self.experiment.unwrap_or_default();
        for (ino, fates) in fates.iter_mut().filter(|_| experiment.discards_all) {
            for (_, fate) in self.pending_of(*ino).iter().zip(fates).filter(|(it, _)| is_open(it, at)) {
                *fate = Fate::Dropped;
            }
        }
        let labels = self.audit(at, &mut fates, experiment.ruled_out).into_iter();
        let labels: Vec<_> = labels.map(|(weakness, ino, name)| (weakness, ino, name.map(str::to_owned))).collect();
        for (weakness, ino, name) in labels {
            self.note_weakness(weakness, at, ino, name.as_deref());
        }
        fates
    }

    pub(super) fn note_weakness(&mut self, weakness: Weakness, at: u64, ino: Ino, name: Option<&str>) {
        if self.used_weaknesses.get(&weakness).is_some_and(|uses| uses.paths.len() == PATHS_MAX) {
            return;
        }
        // Programs see absolute paths, and actors relative ones.
        let root = if self.is_metered() { "/" } else { "" };
        let path = self.path_of(ino).map(|path| {
            let parts: Vec<&str> = Some(&*path).filter(|_| ino != ROOT).into_iter().chain(name).collect();
            format!("{root}{}", parts.join("/"))
        });
        let first_use = Uses { first_at: Time(at), last_at: Time(at), paths: BTreeSet::new() };
        let uses = self.used_weaknesses.entry(weakness).or_insert(first_use);
        uses.last_at = Time(at);
        uses.paths.extend(path);
    }

    /// Rules out these weaknesses and those that the disk's own model lacks. Returns the labels that remain.
    pub(super) fn audit(&self, at: u64, fates: &mut Fates, ruled_out: Weaknesses) -> BTreeSet<Label<'_>> {
        let Some(ledger) = &self.ledger else { return BTreeSet::new() };
        let ruled_out = ruled_out.union(self.profile.linux().map(Weaknesses::absent_from).unwrap_or_default());
        loop {
            let survivors = Survivors::of(self, ledger, at, fates);
            let mut round = Round { at, ledger, ruled_out, survivors, labels: BTreeSet::new(), has_moved: false };
            for (ino, fates) in fates.iter_mut() {
                round.inode(*ino, self.pending_of(*ino), fates);
            }
            if !round.has_moved {
                return round.labels;
            }
        }
    }
}

/// What survives on the whole disk. Changes are named by their order.
#[derive(Default)]
struct Survivors {
    /// The newest change of a name or size that survives without a sync, which takes a commit on Linux.
    newest_metadata: u64,
    /// The newest write that survives without a sync.
    newest_write: u64,
    names: BTreeSet<u64>,
    /// For each file, the newest surviving rename that put it in another file's place.
    replacements: BTreeMap<Ino, u64>,
}

impl Survivors {
    fn of(disk: &FileSystem, ledger: &Ledger, at: u64, fates: &Fates) -> Survivors {
        let mut all = Survivors::default();
        let mut lost_replacements = BTreeSet::new();
        for (pending, fate) in fates.iter().flat_map(|(ino, fates)| disk.pending_of(*ino).iter().zip(fates)) {
            if *fate == Fate::Dropped {
                lost_replacements.extend(pending.change.replaces().map(|_| pending.order));
                continue;
            }
            let newest = match pending.change {
                Change::Write { offset, len, old_len, .. } => match surviving_end(offset, len, fate) {
                    0 => continue,
                    end if end > old_len => &mut all.newest_metadata,
                    _ => &mut all.newest_write,
                },
                Change::Resize { .. } => &mut all.newest_metadata,
                Change::Entries(_) => {
                    all.names.insert(pending.order);
                    &mut all.newest_metadata
                }
            };
            if !pending.is_durable(at) && !ledger.is_logged(pending.order, at) {
                *newest = pending.order.max(*newest);
            }
        }
        let kept = ledger.replacements.iter().filter(|(order, _)| !lost_replacements.contains(order));
        all.replacements.extend(kept.map(|(order, (ino, _))| (*ino, *order)));
        all
    }
}

/// The length that the surviving part of a write gives its file at least.
fn surviving_end(offset: usize, len: usize, fate: &Fate) -> usize {
    match fate {
        Fate::Kept => offset + len,
        Fate::Dropped => 0,
        Fate::Torn(tear) => {
            let there = sectors(offset, len).zip(&tear.sectors).filter(|(_, sector)| **sector != Sector::Lost);
            there.map(|(piece, _)| piece.end).fold(tear.grown_to, usize::max)
        }
    }
}

/// What survives of a file's newer changes, while its changes are visited from the newest to the oldest.
#[derive(Default)]
struct Newer {
    /// The length that they give the file at least.
    len: usize,
    /// The shortest length to which they truncate it. Older bytes beyond that do not matter.
    cut: Option<usize>,
    sectors: BTreeSet<usize>,
    pages: BTreeSet<usize>,
}

impl Newer {
    fn keep(&mut self, piece: &Range<usize>) {
        self.len = self.len.max(piece.end);
        self.sectors.insert(piece.start / SECTOR);
        self.pages.insert(piece.start / PAGE);
    }
}

/// One pass over all changes.
struct Round<'a> {
    at: u64,
    ledger: &'a Ledger,
    ruled_out: Weaknesses,
    survivors: Survivors,
    labels: BTreeSet<Label<'a>>,
    has_moved: bool,
}

impl<'a> Round<'a> {
    fn inode(&mut self, ino: Ino, pending: &'a [Pending], fates: &mut [Fate]) {
        let mut newer = Newer::default();
        for (one, fate) in pending.iter().zip(fates).rev() {
            if is_open(one, self.at) {
                if !one.is_metadata() {
                    self.write(ino, one, fate, &mut newer);
                } else if *fate == Fate::Dropped && !self.may_lose_metadata(ino, one) {
                    *fate = Fate::Kept;
                }
            }
            if let (Change::Resize { len, .. }, Fate::Kept) = (&one.change, fate) {
                newer.len = newer.len.max(*len);
                newer.cut = Some(newer.cut.map_or(*len, |cut| cut.min(*len)));
            }
        }
    }

    fn may_lose_metadata(&mut self, ino: Ino, pending: &'a Pending) -> bool {
        let name = match &pending.change {
            Change::Entries(entries) => entries.last().map(|(name, ..)| &**name),
            _ => None,
        };
        let order = pending.order;
        let conditions = [
            (Weakness::HalfRename, self.survivors.names.contains(&order)),
            (Weakness::NameOfSyncedFile, self.ledger.is_logged(order, self.at)),
            (Weakness::NoWriteBack, pending.age(self.at) >= SLOW_COMMIT_AGE),
            (Weakness::ReorderedNames, order < self.survivors.newest_metadata),
            (Weakness::NameBeforeSync, order <= self.ledger.journal.reach(self.at)),
            (Weakness::SlowCommit, pending.age(self.at) >= FAST_COMMIT_AGE),
            (Weakness::OverwriteBeforeName, order < self.survivors.newest_write),
            (Weakness::UnsyncedName, name.is_some()),
            (Weakness::UnsyncedData, name.is_none()),
        ];
        self.allows(ino, name, &conditions)
    }

    fn write(&mut self, ino: Ino, pending: &Pending, fate: &mut Fate, newer: &mut Newer) {
        let Change::Write { offset, len, old_len, .. } = pending.change else { return };
        let pieces: Vec<Range<usize>> = sectors(offset, len).collect();
        let before = match fate {
            Fate::Kept => Tear { grown_to: 0, sectors: vec![Sector::Kept; pieces.len()] },
            Fate::Dropped => Tear { grown_to: 0, sectors: vec![Sector::Lost; pieces.len()] },
            Fate::Torn(tear) => tear.clone(),
        };
        let mut tear = before.clone();
        newer.len = newer.len.max(tear.grown_to);
        let visible = pieces.partition_point(|piece| newer.cut.is_none_or(|cut| piece.start < cut));
        for (piece, sector) in pieces[..visible].iter().zip(&mut tear.sectors) {
            if matches!(sector, Sector::Garbage(_)) && !self.allows(ino, None, &[(Weakness::GarbageSector, true)]) {
                *sector = Sector::Lost;
            } else if *sector != Sector::Lost {
                newer.keep(piece);
            }
        }
        let is_renamed = self.survivors.replacements.get(&ino).is_some_and(|rename| pending.order < *rename);
        for (piece, sector) in pieces[..visible].iter().zip(&mut tear.sectors).rev() {
            let leaves_zeros = piece.end > old_len && piece.start.max(old_len) < newer.len;
            let breaks_off = piece.start > offset.max(old_len) && piece.start == newer.len && piece.start % PAGE != 0;
            // Bytes beyond the surviving end of the file cannot show that their sector or page was written.
            let is_inside = piece.start < old_len;
            let conditions = [
                (Weakness::NoWriteBack, pending.age(self.at) >= WRITE_BACK_AGE),
                (Weakness::TornAppend, leaves_zeros || breaks_off),
                (Weakness::MixedSector, is_inside && newer.sectors.contains(&(piece.start / SECTOR))),
                (Weakness::RenameBeforeData, is_renamed),
                (Weakness::TornPage, newer.pages.contains(&(piece.start / PAGE))),
                (Weakness::UnsyncedData, true),
            ];
            if *sector == Sector::Lost && !self.allows(ino, None, &conditions) {
                *sector = Sector::Kept;
                newer.keep(piece);
            }
        }
        if tear != before {
            *fate = if tear.sectors.iter().all(|it| *it == Sector::Kept) { Fate::Kept } else { Fate::Torn(tear) };
        }
    }

    /// Labels a loss with each weakness whose condition holds. If this returns false, the caller must undo the loss.
    fn allows(&mut self, ino: Ino, name: Option<&'a str>, conditions: &[(Weakness, bool)]) -> bool {
        for &(weakness, _) in conditions.iter().filter(|(_, holds)| *holds) {
            if self.ruled_out.contains(weakness) {
                self.has_moved = true;
                return false;
            }
            self.labels.insert((weakness, ino, name));
            // Further labels could not exclude any more file systems.
            if weakness.file_systems().is_empty() {
                break;
            }
        }
        true
    }
}
