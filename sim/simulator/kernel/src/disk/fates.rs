//! Which unsynced changes may survive a power loss: the legal combinations for each profile.
//!
//! [`FileSystem::fates`] goes through all pending changes and asks a [`Chooser`] wherever the
//! profile leaves a choice. One chooser draws at random. Another tries every option in turn,
//! which enumerates all states that a power loss may leave. Every choice is legal. Changes
//! that the device never writes ([`Pending::is_doomed`]) are lost under every profile.

use super::change::{Change, Pending};
use super::image::PAGE;
use super::{FileSystem, Ino, SECTOR};
use crate::disk::profile::Profile;
use crate::draw::within;
use rand_core::Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// What happens to one change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// It survives.
    Kept,
    /// It is lost.
    Dropped,
    /// Parts of a write survive, or of the zeros that a lost truncation has written into the rest of its page.
    Torn(Tear),
}

/// A write whose sectors survive independently of each other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tear {
    /// The file has at least this length, even if the data is lost.
    pub grown_to: usize,
    /// What happens to each sector that the write touches, in order; see [`sectors`].
    pub sectors: Vec<Sector>,
}

impl Tear {
    /// A write that is not really torn counts as kept or dropped.
    pub(super) fn in_short(self) -> Fate {
        if self.sectors.iter().all(|it| *it == Sector::Kept) {
            Fate::Kept
        } else if self.grown_to == 0 && self.sectors.iter().all(|it| *it == Sector::Lost) {
            Fate::Dropped
        } else {
            Fate::Torn(self)
        }
    }
}

/// What happens to one sector of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sector {
    /// The new bytes are there.
    Kept,
    /// The new bytes are there, but only up to the file's end, which they do not move.
    Clipped,
    /// The old contents are still there.
    Lost,
    /// Garbage, generated from this seed.
    Garbage(u64),
}

/// The fates of each inode's pending changes, in the order of [`FileSystem::pending`].
pub type Fates = Vec<(Ino, Vec<Fate>)>;

/// Makes the decision wherever a profile leaves a choice.
pub trait Chooser {
    /// Picks one of `weights.len()` options by weight. Never picks an option of weight 0.
    fn pick(&mut self, weights: &[u32]) -> usize;

    /// Picks how to treat a group of changes. The last option allows every outcome of the others, which only
    /// make interesting combinations more likely. So a chooser that tries everything needs only the last.
    fn manner(&mut self, weights: &[u32]) -> usize {
        self.pick(weights)
    }

    /// How many of `len` changes survive, the oldest first.
    fn prefix(&mut self, len: usize) -> usize;

    /// What happens to `count` sectors of one write, independently of each other. Only some profiles allow `garbage`.
    fn sectors(&mut self, count: usize, garbage: bool) -> Vec<Sector>;

    /// What happens to a write of `len` bytes at `offset` if every outcome is legal, for its length as well.
    fn tear(&mut self, offset: usize, len: usize) -> Tear {
        let grown_to = if self.coin() { offset + len } else { 0 };
        Tear { grown_to, sectors: self.sectors(sectors(offset, len).count(), true) }
    }

    /// Yes or no.
    fn coin(&mut self) -> bool {
        self.pick(&[1, 1]) == 1
    }
}

/// Chooses at random.
pub struct ByChance<'r, R: Rng>(pub &'r mut R);

impl<R: Rng> Chooser for ByChance<'_, R> {
    fn pick(&mut self, weights: &[u32]) -> usize {
        let mut rest = within(self.0.next_u64(), 1, weights.iter().map(|weight| u64::from(*weight)).sum());
        for (option, &weight) in weights.iter().enumerate() {
            if rest <= u64::from(weight) {
                return option;
            }
            rest -= u64::from(weight);
        }
        0
    }

    fn prefix(&mut self, len: usize) -> usize {
        match self.pick(&[1, 1, 2]) {
            0 => 0,
            1 => len,
            _ => within(self.0.next_u64(), 0, len as u64) as usize,
        }
    }

    fn sectors(&mut self, count: usize, garbage: bool) -> Vec<Sector> {
        let mut one = || match self.pick(&[4, 3, u32::from(garbage)]) {
            0 => Sector::Kept,
            1 => Sector::Lost,
            _ => Sector::Garbage(self.0.next_u64()),
        };
        (0..count).map(|_| one()).collect()
    }
}

/// How to treat one inode's unsynced changes where every subset is legal. Interesting subsets
/// become more likely than if each change were decided by a coin.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Manner {
    /// None survives.
    Nothing,
    /// All survive: background write-back was fast.
    Everything,
    /// The oldest few survive.
    Prefix,
    /// Each survives or not.
    Subset,
    /// Each sector of each change survives, is lost, or is garbage.
    Torn,
}

/// The sectors that a write of `len` bytes at `offset` touches, each clipped to the range of the write.
pub fn sectors(offset: usize, len: usize) -> impl Iterator<Item = Range<usize>> {
    let end = offset + len;
    let mut from = offset;
    std::iter::from_fn(move || {
        let piece = from..((from / SECTOR + 1) * SECTOR).min(end);
        from = piece.end;
        (!piece.is_empty()).then_some(piece)
    })
}

impl FileSystem {
    /// Chooses what happens to each pending change if the power fails at `at`.
    pub fn fates(&self, at: u64, chooser: &mut impl Chooser) -> Fates {
        let mut fates = self.fates_by_profile(at, chooser);
        if self.guarantees.has_atomic_sectors && self.profile.linux().is_none() {
            remove_garbage(&mut fates);
        }
        fates
    }

    fn fates_by_profile(&self, at: u64, chooser: &mut impl Chooser) -> Fates {
        match self.profile {
            Profile::Linux(linux) => self.fates_on_linux(linux, at, chooser),
            Profile::PosixMin => self.each(|_, pending| posix(pending, at, chooser)),
            Profile::Strict => {
                let kept = oldest(self.undecided(at, |_| true), chooser);
                self.each(|_, pending| whole(pending, at, |order| kept.contains(&order)))
            }
            Profile::Ext4Ordered | Profile::Ext4Noauto => {
                let kept = oldest(self.undecided(at, leaves_contents), chooser);
                let flushed = match self.profile {
                    Profile::Ext4Ordered => self.flushed(|pending| kept.contains(&pending.order())),
                    _ => BTreeMap::new(),
                };
                self.files_and_names(at, &kept, &flushed, false, chooser)
            }
            Profile::BtrfsLike => {
                let kept = some(self.undecided(at, leaves_contents), chooser);
                self.files_and_names(at, &kept, &BTreeMap::new(), true, chooser)
            }
        }
    }

    pub(super) fn each(&self, mut fates: impl FnMut(Ino, &[Pending]) -> Vec<Fate>) -> Fates {
        self.pending().map(|(ino, pending)| (ino, fates(ino, pending))).collect()
    }

    /// The fates if the directory changes in `kept` survive. For each file, a [`Walk`] through its changes decides.
    fn files_and_names(
        &self,
        at: u64,
        kept: &BTreeSet<u64>,
        flushed: &BTreeMap<Ino, u64>,
        copy_on_write: bool,
        chooser: &mut impl Chooser,
    ) -> Fates {
        self.each(|ino, pending| {
            if pending.iter().all(leaves_contents) {
                return whole(pending, at, |order| kept.contains(&order));
            }
            let flushed = flushed.get(&ino).copied().unwrap_or(0);
            Walk::new(pending, copy_on_write).run(pending, at, flushed, chooser)
        })
    }

    /// The orders of those changes selected by `which` that a power loss at `at` may keep or drop.
    pub(super) fn undecided(&self, at: u64, which: impl Fn(&Pending) -> bool) -> BTreeSet<u64> {
        let all = self.pending().flat_map(|(_, pending)| pending);
        all.filter(|it| which(it) && is_open(it, at)).map(Pending::order).collect()
    }

    /// Describes what happens to each change, one line each. Call it before the fates are applied.
    pub fn describe(&self, fates: &Fates) -> Vec<String> {
        let mut lines = Vec::new();
        for (ino, fates) in fates {
            let path = self.path_of(*ino).unwrap_or_else(|| format!("inode {ino}"));
            for (one, fate) in self.pending_of(*ino).iter().zip(fates) {
                let fate = match fate {
                    Fate::Kept => "kept".to_owned(),
                    Fate::Dropped => "lost".to_owned(),
                    Fate::Torn(tear) => tear.to_string(),
                };
                lines.push((one.order(), format!("{} in {path}: {fate}", one.change())));
            }
        }
        lines.sort();
        lines.into_iter().map(|(_, line)| line).collect()
    }
}

impl std::fmt::Display for Tear {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let letter = |sector: &Sector| match sector {
            Sector::Kept | Sector::Clipped => 'k',
            Sector::Lost => 'l',
            Sector::Garbage(_) => 'g',
        };
        let letters: String = self.sectors.iter().map(letter).collect();
        write!(f, "torn, by sector {letters} (kept, lost, garbage)")?;
        if self.grown_to > 0 {
            write!(f, ", length {} survives", self.grown_to)?;
        }
        Ok(())
    }
}

/// Leaves the old bytes in each sector that would hold garbage.
fn remove_garbage(fates: &mut Fates) {
    for fate in fates.iter_mut().flat_map(|(_, fates)| fates) {
        let Fate::Torn(tear) = fate else { continue };
        for sector in &mut tear.sectors {
            if let Sector::Garbage(_) = sector {
                *sector = Sector::Lost;
            }
        }
    }
}

/// Whether it leaves the contents and the length of a file alone.
fn leaves_contents(pending: &Pending) -> bool {
    pending.change.old_len().is_none()
}

/// Whether a power loss at `at` may either keep or drop it.
pub(super) fn is_open(pending: &Pending, at: u64) -> bool {
    !pending.is_durable(at) && !pending.is_doomed()
}

/// The fate of a change that leaves no choice: durable changes are kept, doomed ones dropped.
pub(super) fn settled(pending: &Pending, at: u64) -> Option<Fate> {
    match (pending.is_durable(at), pending.is_doomed()) {
        (true, _) => Some(Fate::Kept),
        (_, true) => Some(Fate::Dropped),
        _ => None,
    }
}

/// The fates if each change survives as a whole or not at all.
fn whole(pending: &[Pending], at: u64, survives: impl Fn(u64) -> bool) -> Vec<Fate> {
    let fate = |it: &Pending| settled(it, at).unwrap_or_else(|| kept_if(survives(it.order())));
    pending.iter().map(fate).collect()
}

pub(super) fn kept_if(kept: bool) -> Fate {
    if kept { Fate::Kept } else { Fate::Dropped }
}

fn oldest(orders: BTreeSet<u64>, chooser: &mut impl Chooser) -> BTreeSet<u64> {
    let count = chooser.prefix(orders.len());
    orders.into_iter().take(count).collect()
}

fn some(mut orders: BTreeSet<u64>, chooser: &mut impl Chooser) -> BTreeSet<u64> {
    match chooser.manner(&[1, 1, 2]) {
        0 => orders.clear(),
        1 => {}
        _ => orders.retain(|_| chooser.coin()),
    }
    orders
}

/// The fates of one inode's changes if every subset is legal.
fn posix(pending: &[Pending], at: u64, chooser: &mut impl Chooser) -> Vec<Fate> {
    use Manner as M;
    let file = !pending.iter().all(leaves_contents);
    let weights = [2, 1, 1, 2, 2];
    let manners = [M::Nothing, M::Everything, M::Prefix, M::Subset, M::Torn];
    let manner = match (chooser.manner(&weights), file) {
        (4, false) => M::Subset,
        (picked, _) => manners[picked],
    };
    let oldest = if manner == M::Prefix { chooser.prefix(pending.len()) } else { 0 };
    let mut fates = Vec::with_capacity(pending.len());
    for (number, one) in pending.iter().enumerate() {
        let fate = settled(one, at).unwrap_or_else(|| match manner {
            M::Nothing => Fate::Dropped,
            M::Everything => Fate::Kept,
            M::Prefix => kept_if(number < oldest),
            M::Subset => kept_if(chooser.coin()),
            M::Torn => torn(one, chooser),
        });
        fates.push(fate);
    }
    fates
}

/// Tears a write by sector. Its length survives independently of the data.
fn torn(pending: &Pending, chooser: &mut impl Chooser) -> Fate {
    let bytes = pending.written_bytes();
    let Change::Write { old_len, .. } = pending.change else {
        if bytes.is_empty() {
            return kept_if(chooser.coin());
        }
        return match chooser.pick(&[1, 1, 2]) {
            0 => Fate::Dropped,
            1 => Tear {
                grown_to: 0,
                sectors: clipped(chooser.sectors(sectors(bytes.start, bytes.len()).count(), false)),
            }
            .in_short(),
            _ => Fate::Kept,
        };
    };
    let mut tear = chooser.tear(bytes.start, bytes.len());
    if bytes.start < old_len && old_len < bytes.end && tear.grown_to == 0 && chooser.coin() {
        tear.sectors = clipped(tear.sectors);
    }
    Fate::Torn(tear)
}

fn clipped(sectors: Vec<Sector>) -> Vec<Sector> {
    sectors.into_iter().map(|it| if it == Sector::Kept { Sector::Clipped } else { it }).collect()
}

/// Goes through one file's changes, oldest first, for profiles under which a length never
/// survives without its data. Changes of the length survive as a prefix, each with all its
/// bytes after the old end. The last one may survive only up to the end of a page.
struct Walk {
    /// Whether pages are written to a new place and then replace the old ones. A page is then
    /// either old or new, never garbage, and a new one includes all earlier writes to it.
    copy_on_write: bool,
    /// Length of the file with what survives so far.
    len: usize,
    /// Whether every change of the length has survived so far.
    intact: bool,
    /// Pages that are not written any more.
    frozen: BTreeSet<usize>,
}

impl Walk {
    fn new(pending: &[Pending], copy_on_write: bool) -> Walk {
        let len = pending.iter().find_map(|it| it.change.old_len()).unwrap_or(0);
        Walk { copy_on_write, len, intact: true, frozen: BTreeSet::new() }
    }

    /// The fates of all changes. Those with an order below `flushed` survive.
    fn run(mut self, pending: &[Pending], at: u64, flushed: u64, chooser: &mut impl Chooser) -> Vec<Fate> {
        let manner = [Manner::Nothing, Manner::Everything, Manner::Torn][chooser.manner(&[2, 2, 4])];
        let mut fates = Vec::with_capacity(pending.len());
        for one in pending {
            let fate = match settled(one, at) {
                Some(fate) => fate,
                None if one.order() < flushed => Fate::Kept,
                None if manner != Manner::Torn => kept_if(manner == Manner::Everything),
                None => self.choose(one, chooser),
            };
            self.follow(one, &fate);
            fates.push(fate);
        }
        fates
    }

    fn follow(&mut self, pending: &Pending, fate: &Fate) {
        match (fate, pending.change()) {
            (Fate::Kept, Change::Write { offset, len, .. }) => self.len = self.len.max(offset + len),
            (Fate::Kept, Change::Resize { len, .. }) => self.len = *len,
            (Fate::Torn(tear), Change::Write { offset, len, .. }) => {
                let there = sectors(*offset, *len).zip(&tear.sectors).filter(|(_, sector)| **sector != Sector::Lost);
                self.len = there.last().map_or(self.len, |(piece, _)| self.len.max(piece.end));
            }
            _ => {}
        }
    }

    fn choose(&mut self, pending: &Pending, chooser: &mut impl Chooser) -> Fate {
        match *pending.change() {
            Change::Write { offset, len, .. } => self.write(offset, len, chooser),
            _ => {
                self.intact &= chooser.coin();
                kept_if(self.intact)
            }
        }
    }

    fn write(&mut self, offset: usize, len_written: usize, chooser: &mut impl Chooser) -> Fate {
        let end = offset + len_written;
        let ends_at = if end > self.len { self.grow(offset, end, chooser) } else { end };
        self.intact &= ends_at == end;
        // Bytes after the old end survive if the new length does, and only then.
        let len = self.len;
        let grows = ends_at > self.len;
        let pieces: Vec<Range<usize>> = sectors(offset, len_written).collect();
        let free = pieces.iter().filter(|piece| piece.end <= len).count();
        if let (Some(bound), false) = (pieces.get(free), grows) {
            // The part of this page after the end is not written, so the rest of the page is not written either.
            self.frozen.insert(bound.start / PAGE);
        }
        let mut fates =
            if self.copy_on_write { self.pages(&pieces[..free], grows, chooser) } else { chooser.sectors(free, true) };
        fates.extend(pieces[free..].iter().map(|piece| match grows && piece.start < ends_at {
            true => Sector::Kept,
            false => Sector::Lost,
        }));
        Tear { grown_to: 0, sectors: fates }.in_short()
    }

    /// How far a write beyond the end grows the file: to the end of the write, to the end of a page, or not at all.
    fn grow(&self, offset: usize, end: usize, chooser: &mut impl Chooser) -> usize {
        let from = self.len.max(offset);
        let pages = from / PAGE..=(end - 1) / PAGE;
        if !self.intact || self.frozen.range(pages.clone()).next().is_some() {
            return self.len;
        }
        let inner = pages.count() - 1;
        match chooser.pick(&[2, 2, u32::from(inner > 0)]) {
            0 => self.len,
            1 => end,
            _ => (from / PAGE + 1 + chooser.pick(&vec![1; inner])) * PAGE,
        }
    }

    /// Decides for each overwritten page whether it is written. If it is not, it never will be.
    fn pages(&mut self, pieces: &[Range<usize>], grows: bool, chooser: &mut impl Chooser) -> Vec<Sector> {
        let mut written = BTreeSet::new();
        let mut fates = Vec::with_capacity(pieces.len());
        for piece in pieces {
            let page = piece.start / PAGE;
            if !written.contains(&page) && !self.frozen.contains(&page) {
                // If the file grows, the page with its old end is written.
                let must = grows && page == self.len / PAGE;
                if must || chooser.coin() {
                    written.insert(page)
                } else {
                    self.frozen.insert(page)
                };
            }
            fates.push(if written.contains(&page) { Sector::Kept } else { Sector::Lost });
        }
        fates
    }
}
