//! Labels each thing that a power loss discards with the weaknesses that allow it, and can rule weaknesses out.
//!
//! A weakness is ruled out by keeping every change that carries its label. That can label further changes, so the
//! audit repeats until nothing moves. The models of Linux file systems use it to enforce their guarantees, and
//! reports use it to test which weakness a failure needs.

use super::change::{Change, Pending};
use super::fates::{ByChance, Fate, Fates, Sector, Tear, is_open, sectors};
use super::image::PAGE;
use super::linux::{FAST_COMMIT_AGE, Ledger, SLOW_COMMIT_AGE};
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
    pub fn begin_experiment(&mut self, experiment: DiskExperiment) {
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
            let parts: Vec<&str> = (ino != ROOT).then_some(&*path).into_iter().chain(name).collect();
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
        let ruled_out = ruled_out.union(self.profile.linux().map_or_default(Weaknesses::absent_from));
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
    /// The newest change of metadata that survives although no sync has needed it.
    newest_metadata: u64,
    /// The same of those that no sync has followed, which takes a commit on btrfs too.
    newest_committed: u64,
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
        let changes =
            fates.iter().flat_map(|(ino, fates)| disk.pending_of(*ino).iter().zip(fates).map(|it| (*ino, it)));
        for (ino, (pending, fate)) in changes {
            if *fate == Fate::Dropped {
                lost_replacements.extend(pending.change.replaces().map(|_| pending.order));
                continue;
            }
            let is_metadata = match (&pending.change, fate) {
                (&Change::Write { offset, len, old_len, .. }, _) => match surviving_end(offset, len, old_len, fate) {
                    0 => continue,
                    end => end > old_len,
                },
                (Change::Entries(_), _) => {
                    all.names.insert(pending.order);
                    true
                }
                (Change::Resize { .. } | Change::Attributes(_), _) => *fate == Fate::Kept,
            };
            if pending.is_durable(at) || ledger.tree_log.has((pending.order, ino), at) {
                continue;
            }
            let newest = if is_metadata { &mut all.newest_metadata } else { &mut all.newest_write };
            *newest = pending.order.max(*newest);
            if is_metadata && !ledger.tree_log.may_have(pending.order) {
                all.newest_committed = pending.order.max(all.newest_committed);
            }
        }
        let kept = ledger.replacements.iter().filter(|(order, _)| !lost_replacements.contains(order));
        all.replacements.extend(kept.map(|(order, (ino, _))| (*ino, *order)));
        all
    }
}

/// The length that the surviving part of a write gives its file at least.
fn surviving_end(offset: usize, len: usize, old_len: usize, fate: &Fate) -> usize {
    match fate {
        Fate::Kept => offset + len,
        Fate::Dropped => 0,
        Fate::Torn(tear) => {
            let there = sectors(offset, len).zip(&tear.sectors).filter(|(_, sector)| **sector != Sector::Lost);
            there.map(|(piece, sector)| end_of(&piece, *sector, old_len)).fold(tear.grown_to, usize::max)
        }
    }
}

/// The length that a surviving sector of a write shows its file to have at least.
fn end_of(piece: &Range<usize>, sector: Sector, old_len: usize) -> usize {
    if sector == Sector::Clipped { old_len.min(piece.start + 1) } else { piece.end }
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
    fn keep(&mut self, piece: &Range<usize>, end: usize) {
        self.len = self.len.max(end);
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
                } else if *fate != Fate::Kept && !self.may_lose_metadata(ino, one) {
                    *fate = Fate::Kept;
                } else if matches!(fate, Fate::Torn(_)) && !self.allows(ino, None, &[(Weakness::TornTruncation, true)])
                {
                    *fate = Fate::Dropped;
                }
            }
            if let (Change::Resize { len, .. }, Fate::Kept) = (&one.change, fate) {
                newer.len = newer.len.max(*len);
                newer.cut = Some(newer.cut.map_or(*len, |cut| cut.min(*len)));
            }
        }
    }

    fn may_lose_metadata(&mut self, ino: Ino, pending: &'a Pending) -> bool {
        let name = pending.change.entries().last().map(|(name, ..)| &**name);
        let order = pending.order;
        let (is_logged, is_committed) =
            (self.ledger.tree_log.has((order, ino), self.at), order <= self.ledger.journal.reach(self.at));
        let is_half = self.survivors.names.contains(&order);
        let leaves_two_names = is_half && pending.added().is_none() && self.ledger.tree_log.may_have(order);
        let conditions = [
            (Weakness::HalfRename, is_half && !leaves_two_names),
            (Weakness::NameOfSyncedFile, is_logged && is_committed),
            (Weakness::NoWriteBack, pending.is_written_back(self.at, SLOW_COMMIT_AGE)),
            (Weakness::ReorderedWithoutSync, order < self.survivors.newest_committed),
            (Weakness::NameAfterFdatasync, is_logged),
            (Weakness::TwoNames, leaves_two_names),
            (Weakness::ReorderedNames, order < self.survivors.newest_metadata),
            (Weakness::NameBeforeSync, is_committed),
            (Weakness::SlowCommit, pending.is_written_back(self.at, FAST_COMMIT_AGE)),
            (Weakness::OverwriteBeforeName, order < self.survivors.newest_write),
            (Weakness::UnsyncedName, name.is_some()),
            (Weakness::UnsyncedData, pending.change.old_len().is_some()),
            (Weakness::UnsyncedAttributes, matches!(pending.change, Change::Attributes(_))),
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
                newer.keep(piece, end_of(piece, *sector, old_len));
            }
        }
        let is_renamed = self.survivors.replacements.get(&ino).is_some_and(|rename| pending.order < *rename);
        for (piece, sector) in pieces[..visible].iter().zip(&mut tear.sectors).rev() {
            let leaves_zeros = piece.end > old_len && piece.start.max(old_len) < newer.len;
            let breaks_off = piece.start > offset.max(old_len) && piece.start == newer.len && piece.start % PAGE != 0;
            // Bytes beyond the surviving end of the file cannot show that their sector or page was written.
            let is_inside = piece.start < old_len.max(newer.len);
            let conditions = [
                (Weakness::NoWriteBack, pending.is_written_back(self.at, SLOW_COMMIT_AGE)),
                (Weakness::MixedSector, is_inside && newer.sectors.contains(&(piece.start / SECTOR))),
                (Weakness::SlowCommit, pending.is_written_back(self.at, FAST_COMMIT_AGE)),
                (Weakness::TornAppend, leaves_zeros || breaks_off),
                (Weakness::TornPage, is_inside && newer.pages.contains(&(piece.start / PAGE))),
                (Weakness::RenameBeforeData, is_renamed),
                (Weakness::UnsyncedData, true),
            ];
            // A clipped sector has lost its end.
            let conditions = conditions.into_iter().filter(|(weakness, _)| match sector {
                Sector::Clipped => {
                    !matches!(weakness, Weakness::MixedSector | Weakness::TornAppend | Weakness::TornPage)
                }
                _ => *sector == Sector::Lost,
            });
            if !self.allows(ino, None, &Vec::from_iter(conditions)) {
                *sector = Sector::Kept;
                newer.keep(piece, piece.end);
            }
        }
        if tear != before {
            *fate = tear.in_short();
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
