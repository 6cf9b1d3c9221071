//! The kernel's implementation of [`Machine`], and what else only hosted programs need from a world.

use crate::disk::footprint::FOOTPRINT_MAX;
use crate::disk::{Doer, FileSystem};
use crate::disk_fault::DiskEffect;
use crate::draw::{Identity, Purpose, Step};
use crate::fault::FaultVariant;
use crate::impacts::Impact;
use crate::span::FOREVER;
use crate::syscall::ProcessHost;
use crate::tmpfs::Tmpfs;
use crate::world::World;
use contract::cell::Blueprint;
use contract::disk::Storage;
use contract::machine::{
    Attributes, Claim, Conditions, ContainerStatus, DiskTiming, FaultId, InodeId, InodeMetadata, Machine, OutsideError,
    Symptom, Update,
};
use contract::time::nanos;
use contract::{DiskError, Duration, File, Halt, ProcessId, Time, Wall};
use std::any::Any;
use std::ops::Range;

/// The nanoseconds of a call for which only a thread waits. Its effect lies in the middle, apart from all others.
const INSTANT: u64 = 2;

impl World {
    /// Sets what the seed may vary in hosted programs. Call it before the first event.
    pub fn set_conditions(&mut self, conditions: Conditions) {
        let seed = self.conditions.seed;
        self.conditions = conditions;
        self.conditions.seed = seed;
        self.conditions.disk.linux = self.settings.disk.profile.linux();
        for node in self.nodes.iter_mut() {
            node.disk.set_guarantees(conditions.disk);
        }
    }

    pub(crate) fn empty_disk(&self) -> FileSystem {
        let mut disk = FileSystem::of(&self.settings.disk);
        disk.set_guarantees(self.conditions.disk);
        if let Some(experiment) = self.nodes.iter().find_map(|node| node.disk.experiment) {
            disk.begin_experiment(experiment);
        }
        disk
    }

    /// Sets the date at which the run begins. Call it before the first event.
    pub fn set_date(&mut self, date: Wall) {
        for node in self.nodes.iter_mut() {
            node.clock.begin_at(date);
        }
    }
}

impl ProcessHost<'_> {
    /// Gives a program its initial files, if it has not yet started on this disk.
    pub(crate) fn prepare_disk(&mut self, blueprint: &dyn Blueprint) -> Result<(), Halt> {
        let Some(files) = blueprint.initial_files() else { return Ok(()) };
        let World { servers, nodes, .. } = &mut *self.world;
        let disk = &mut nodes[self.disk_node].disk;
        if disk.is_new()
            && let Some(template) = servers.as_ref().and_then(|it| it.templates.get(&self.disk_node))
        {
            disk.fill_from(template);
        }
        disk.install(files).map_err(|error| Halt::new(format!("cannot put its files on the disk: {error}")))
    }

    fn file_system_of(&mut self, inode: InodeId) -> Option<&mut FileSystem> {
        match inode.is_in_memory {
            true => self.world.nodes[self.node].tmpfs.as_mut().map(|tmpfs| &mut tmpfs.files),
            false => Some(self.disk()),
        }
    }

    /// Ends the run before a change of about this many bytes lets a program's files fill the simulator's memory.
    #[inline]
    pub(crate) fn reserve_memory(&mut self, bytes: usize) {
        if !self.disk().has_memory_for(bytes) {
            crate::oversize::too_large(format_args!(
                "the files of a node take more than {} MiB of the simulator's memory, with their unsynced changes and \
                 removals: write less, or set `disk.capacity` so that the program meets a full disk",
                FOOTPRINT_MAX >> 20
            ));
        }
    }

    /// How long the process waits for a call that does not block it.
    #[inline(never)]
    pub(crate) fn unblocked_time(&mut self, about: Identity, usual: u64) -> u64 {
        if self.disk_timing == DiskTiming::Deferred {
            self.deferred = (self.deferred + self.thread_time(about, usual)).min(FOREVER);
        }
        if self.bypasses_device() { 0 } else { INSTANT }
    }

    /// Whether disk calls take no time and meet no fault.
    #[inline(always)]
    pub(crate) fn bypasses_device(&self) -> bool {
        matches!(self.disk_timing, DiskTiming::Cached | DiskTiming::Hidden)
    }

    /// How long a thread waits for a call, after those that it has deferred. A hung call hangs only that thread.
    fn thread_time(&mut self, about: Identity, usual: u64) -> u64 {
        if self.world.nodes[self.node].disk_faults.is_empty() {
            return usual.min(FOREVER);
        }
        let before = std::mem::take(&mut self.world.processes[self.process].hung_until);
        self.local += self.deferred;
        let time = self.prolonged(about, usual);
        self.local -= self.deferred;
        let hung_until = std::mem::replace(&mut self.world.processes[self.process].hung_until, before);
        let lifecycle = &mut self.world.lifecycles[self.process];
        lifecycle.thread_hung_until = lifecycle.thread_hung_until.max(hung_until);
        time.min(FOREVER)
    }
}

impl Machine for ProcessHost<'_> {
    fn conditions(&self) -> Conditions {
        let mut conditions = self.world.conditions;
        if !self.world.varies_threads {
            conditions.preemptions = 0;
        }
        conditions.shares_start = self.world.shares_start(self.process, self.world.processes[self.process].started);
        conditions
    }

    fn set_disk_timing(&mut self, timing: DiskTiming) -> Duration {
        self.disk_timing = timing;
        Duration::from_nanos(std::mem::take(&mut self.deferred))
    }

    fn draw_disk_time(&mut self, is_sync: bool) -> Duration {
        self.calls += 1;
        let about = self.identity.then(Step::Disk, 0, self.calls);
        let disk = &self.world.settings.disk;
        let span = if is_sync { disk.sync } else { disk.write };
        let usual = span.draw(self.world.draw.bits(about, Purpose::DiskTime));
        Duration::from_nanos(self.thread_time(about, usual))
    }

    fn sync_range(&mut self, file: File, bytes: Range<u64>) -> Result<(), DiskError> {
        self.sync_bytes(file, bytes)
    }

    fn keep_names(&mut self, path: &str) -> Result<(), DiskError> {
        let sync = Doer { process: self.process, stamp: self.local, event: self.world.now };
        self.disk().keep_names(path, sync)
    }

    fn inode_metadata(&mut self, inode: InodeId) -> InodeMetadata {
        self.file_system_of(inode).map_or_default(|files| files.metadata(inode.number))
    }

    fn set_attributes(&mut self, inode: InodeId, attributes: Attributes, update: Update) {
        let doer = Doer { process: self.process, stamp: self.local, event: self.world.now };
        if let Some(files) = self.file_system_of(inode) {
            files.set_attributes(inode.number, attributes, update, doer);
        }
    }

    fn first_use_of_disk(&mut self, now: Duration) -> Duration {
        self.disk().first_use(now)
    }

    fn tmpfs(&mut self) -> &mut dyn Storage {
        let doer = Doer { process: self.process, stamp: self.local, event: self.world.now };
        let incarnation = self.world.processes[self.process].incarnation;
        let tmpfs = self.world.nodes[self.node].tmpfs.get_or_insert_with(|| Box::new(Tmpfs::new(doer)));
        tmpfs.enter(doer, incarnation);
        &mut **tmpfs
    }

    fn fails_lookup(&mut self) -> bool {
        let World { slots, faults, .. } = &mut *self.world;
        for (slot, spec) in slots.iter().enumerate() {
            let variant = spec.fault().and_then(|fault| fault.variant);
            if variant == Some(FaultVariant::DnsFailure) && faults.victims(slot).contains(&self.node) {
                faults.fired(slot);
                faults.impacts.record(slot, self.node, Impact::FailedLookup, self.local);
                return true;
            }
        }
        false
    }

    fn is_cut_off(&self, peer: ProcessId) -> bool {
        let Some(other) = self.world.topology.find(peer).filter(|node| *node != self.node) else { return false };
        let cuts = self.world.net.cuts_between(self.node, other);
        let mut faults = cuts.filter_map(|slot| self.world.slots.get(slot)?.fault());
        faults.any(|fault| fault.variant == Some(FaultVariant::Unreachable))
    }

    fn room_left(&self) -> u64 {
        let faults = self.world.nodes[self.node].disk_faults.0.iter();
        faults.filter(|it| it.has(DiskEffect::Full, self.local)).map(|full| full.room).min().unwrap_or(u64::MAX)
    }

    fn is_awaited(&self) -> bool {
        self.world.awaited_nodes().any(|node| node == self.node)
    }

    fn is_healed(&self) -> bool {
        self.world.work.is_healed
    }

    fn spend(&mut self, time: Duration) {
        self.local += self.world.nodes[self.node].clock.true_span(nanos(time));
    }

    fn extra_steps(&self) -> u64 {
        self.world.steps.extra_of(self.process)
    }

    fn outage_left(&self) -> Duration {
        Duration::from_nanos(self.world.long_outage_left())
    }

    fn outside_error(&mut self) -> Option<(OutsideError, Duration)> {
        let (error, until) = self.world.fail_request(self.node)?;
        Some((error, Duration::from_nanos(until.saturating_sub(self.local))))
    }

    fn set_bookmark(&mut self, numbers: &[u64]) {
        // So a crash can fall between the last effect of a step and its acknowledgement.
        self.local += 1;
        self.world.work.bookmarks.set(self.process, self.world.now, self.local, numbers);
    }

    fn bookmark(&self) -> &[u64] {
        self.world.work.bookmarks.latest(self.process)
    }

    fn container(&self, process: ProcessId) -> Option<ContainerStatus> {
        self.world.container_status(self.process, process)
    }

    fn disk_version(&self) -> u64 {
        self.world.nodes[self.disk_node].disk.changes()
    }

    fn hold_disk(&mut self) {
        self.world.hold_disk(self.node);
    }

    fn publish_locks(&mut self, locks: &[u64]) {
        self.world.publish_locks(self.process, locks);
    }

    fn locks_of_others(&self) -> Vec<u64> {
        self.world.locks_of_others(self.process)
    }

    fn claim(&mut self, claim: Claim) {
        let claimants = self.world.work.claims.entry(claim).or_default();
        if !claimants.contains(&self.process) {
            claimants.push(self.process);
        }
    }

    fn claimants(&self, claim: Claim) -> &[ProcessId] {
        self.world.work.claims.get(&claim).map_or(&[], Vec::as_slice)
    }

    fn monitor(&mut self) -> Option<&mut dyn Any> {
        Some(self.world.monitor.0.as_deref_mut()?)
    }

    fn fault_behind(&self, symptom: Symptom, within: Duration) -> Option<FaultId> {
        self.world.fault_behind(self.process, symptom, self.local.saturating_sub(nanos(within)))
    }

    fn name_fault(&self, FaultId { slot, victim }: FaultId) -> String {
        let spec = &self.world.slots[slot as usize];
        let what = if spec.fault().is_some() { "fault" } else { "action" };
        format!(
            "the {what} `{}` on {}",
            spec.detail().unwrap_or(spec.name()),
            self.world.plan.nodes[victim.0 as usize].name
        )
    }

    fn note_socket_change(&mut self, sent: u64) {
        // Each message has taken a nanosecond.
        self.local += u64::from(sent == 0);
        let stamps = &mut self.world.lifecycles[self.process].socket_changes;
        if stamps.last().is_some_and(|last| *last <= self.world.now) {
            stamps.clear();
        }
        stamps.push(self.local - sent.saturating_sub(1));
    }

    fn true_time(&self) -> Option<Time> {
        Some(Time(self.local))
    }

    fn since_last_exit(&self) -> Option<Duration> {
        let exit = self.world.lifecycles[self.process].exit?;
        let is_same_boot = exit.boot == self.world.nodes[self.node].boot;
        is_same_boot.then(|| Duration::from_nanos(self.local.saturating_sub(exit.at)))
    }
}
