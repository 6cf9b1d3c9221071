//! What follows a crash: the recovery, a crash during it, one more operation. All of this depends only on the disk, so
//! each distinct disk state is restarted once.

use super::disk::TrialDisk;
use super::subject::{Abort, Found, Protocol, Shown};
use super::{Counts, Crash, Options};
use kernel::disk::FileSystem;
use kernel::disk::fates::Fates;
use kernel::disk::states::in_short;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// What a recovery read back, or why it failed.
pub type Outcome = Result<Found, Abort>;

/// Everything that can follow one state of the disk.
pub struct Restart {
    /// The outcome of a recovery without another crash.
    pub outcome: Outcome,
    /// Outcomes after a crash during the recovery.
    pub inside: Vec<Next>,
    /// Outcomes after a crash once the recovery has finished.
    pub end: Vec<Next>,
    /// Outcomes after one more operation.
    pub more: Vec<More>,
}

/// A second crash and the outcome of the recovery from it. Only the first crash with each outcome is kept.
pub struct Next {
    pub crash: Crash,
    pub outcome: Outcome,
}

/// One more operation after a recovery.
pub struct More {
    pub op: Shown,
    /// What was acknowledged, or why the process ended.
    pub ack: Result<Shown, Abort>,
    /// Outcomes after a crash at that point.
    pub ends: Vec<Next>,
}

/// A disk state after a crash.
pub struct Left {
    pub disk: FileSystem,
    /// Identifies the state. Depends on the boot if the protocol tells boots apart.
    pub digest: u128,
    /// The number of power losses so far; always 0 if the protocol does not tell boots apart.
    pub boot: u64,
    /// What a power loss did to the unsynced changes; `None` if only the process died.
    pub fates: Option<Fates>,
}

/// Restarts the protocol on disk states, and caches the results.
pub struct Restarts<'p> {
    protocol: &'p dyn Protocol,
    options: &'p Options,
    first: BTreeMap<u128, Rc<Restart>>,
    /// Outcomes of recoveries from second crashes.
    second: BTreeMap<u128, Outcome>,
    /// By the disk before a second crash, and the boot. Recoveries from different states soon lead to the same disk.
    aftermaths: BTreeMap<(u128, u64), Rc<Aftermath>>,
}

/// Everything that a second crash of one disk may lead to.
struct Aftermath {
    /// The digests of the states that it may leave.
    states: Vec<u128>,
    omitted: u64,
    /// Their crashes do not say yet where they happened.
    nexts: Vec<Next>,
}

impl<'p> Restarts<'p> {
    /// An empty cache.
    pub fn new(protocol: &'p dyn Protocol, options: &'p Options) -> Self {
        Restarts { protocol, options, first: BTreeMap::new(), second: BTreeMap::new(), aftermaths: BTreeMap::new() }
    }

    /// The distinct states that a crash of `disk` in this boot may leave, likeliest first.
    pub fn crash(&mut self, disk: &FileSystem, boot: u64, counts: &mut Counts) -> Vec<Left> {
        let mut all = Vec::new();
        counts.omitted += self.visit_states(disk, boot, &mut |_, left| all.push(left));
        all
    }

    /// Visits the states of [`Restarts::crash`] one at a time. Returns how many were omitted.
    fn visit_states(&mut self, disk: &FileSystem, boot: u64, visit: &mut dyn FnMut(&mut Self, Left)) -> u64 {
        let next = if self.protocol.tells_boots_apart() { boot + 1 } else { 0 };
        let states_max = self.options.states_max;
        let mut seen = BTreeSet::new();
        let mut leave = |disk: FileSystem, boot: u64, fates: Option<&Fates>| {
            let digest = disk.digest() ^ u128::from(boot);
            if seen.insert(digest) {
                visit(self, Left { disk, digest, boot, fates: fates.cloned() });
            }
        };
        leave(disk.after_death(), boot, None);
        disk.every_power_loss(states_max, &mut |fates| leave(disk.after_power_loss(fates), next, Some(fates)))
    }

    /// Everything that can follow `left`.
    pub fn restart(&mut self, left: &Left, counts: &mut Counts) -> Rc<Restart> {
        if let Some(known) = self.first.get(&left.digest) {
            return Rc::clone(known);
        }
        counts.recoveries += 1;
        let restart = Rc::new(self.restart_anew(left, counts));
        self.first.insert(left.digest, Rc::clone(&restart));
        restart
    }

    fn restart_anew(&mut self, left: &Left, counts: &mut Counts) -> Restart {
        let mut disk = TrialDisk::after_crash(left.disk.clone());
        let recovered = self.protocol.recover(left.boot, &mut disk);
        let points = std::mem::take(&mut disk.points);
        let (state, found) = match recovered {
            Ok(recovered) => recovered,
            Err(why) => return Restart { outcome: Err(why), inside: Vec::new(), end: Vec::new(), more: Vec::new() },
        };
        let inside = points.iter().map(|point| (&point.disk, format!("in the recovery, after `{}`", point.call)));
        let inside = self.crashes(inside, left.boot, counts);
        let end = self.crashes([(&disk.disk, "after the recovery".to_owned())], left.boot, counts);
        let mut more = Vec::new();
        for op in self.protocol.operations(self.options.length) {
            let mut disk = disk.clone().uninterrupted();
            let ack = self.protocol.apply(&state, &op, &mut disk).map(|(_, ack)| ack);
            let when = if ack.is_ok() { "after that was acknowledged" } else { "after the process ended" };
            let ends = self.crashes([(&disk.disk, when.to_owned())], left.boot, counts);
            more.push(More { op, ack, ends });
        }
        Restart { outcome: Ok(found), inside, end, more }
    }

    /// Crashes each of these disks, given with a description of the place. Returns one crash per distinct outcome.
    fn crashes<'d>(
        &mut self,
        disks: impl IntoIterator<Item = (&'d FileSystem, String)>,
        boot: u64,
        counts: &mut Counts,
    ) -> Vec<Next> {
        let mut nexts = Vec::<Next>::new();
        let mut states = BTreeSet::<u128>::new();
        for (disk, place) in disks {
            let after = self.aftermath(disk, boot);
            counts.omitted += after.omitted;
            states.extend(&after.states);
            for Next { crash, outcome } in &after.nexts {
                if nexts.iter().any(|next| next.outcome == *outcome) {
                    continue;
                }
                let crash = Crash { place: format!("{}{place}", crash.place), changes: crash.changes.clone() };
                nexts.push(Next { crash, outcome: outcome.clone() });
            }
        }
        counts.second += states.len() as u64;
        nexts
    }

    /// What a second crash of this disk may lead to.
    fn aftermath(&mut self, disk: &FileSystem, boot: u64) -> Rc<Aftermath> {
        let key = (disk.digest(), boot);
        if let Some(known) = self.aftermaths.get(&key) {
            return Rc::clone(known);
        }
        let mut states = Vec::new();
        let mut nexts = Vec::<Next>::new();
        let omitted = self.visit_states(disk, boot, &mut |restarts, mut left| {
            states.push(left.digest);
            let fates = left.fates.take();
            let outcome = restarts.outcome(left);
            if nexts.iter().all(|next| next.outcome != outcome) {
                nexts.push(Next { crash: Crash::new(disk, fates.as_ref(), ""), outcome });
            }
        });
        Rc::clone(self.aftermaths.entry(key).or_insert(Rc::new(Aftermath { states, omitted, nexts })))
    }

    /// The outcome of a recovery from a second crash.
    fn outcome(&mut self, left: Left) -> Outcome {
        if let Some(known) = self.first.get(&left.digest) {
            return known.outcome.clone();
        }
        let protocol = self.protocol;
        let known = self.second.entry(left.digest).or_insert_with(|| {
            let mut disk = TrialDisk::after_crash(left.disk).uninterrupted();
            protocol.recover(left.boot, &mut disk).map(|(_, found)| found)
        });
        known.clone()
    }
}

impl Crash {
    /// Describes a crash of `disk` with these fates of its unsynced changes.
    pub(super) fn new(disk: &FileSystem, fates: Option<&Fates>, place: &str) -> Crash {
        let what = if fates.is_some() { "power loss" } else { "death of the process" };
        let changes = fates.map_or_default(|fates| disk.describe(&in_short(fates)));
        Crash { place: format!("{what} {place}"), changes }
    }

    /// The crash as lines of text.
    pub fn lines(&self) -> Vec<String> {
        let changes = self.changes.iter().map(|change| format!("  {change}"));
        std::iter::once(self.place.clone()).chain(changes).collect()
    }
}
