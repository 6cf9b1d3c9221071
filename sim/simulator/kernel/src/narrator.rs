//! Takes notes of what a handler does. Only narrated runs use it: it sits between the handler
//! and the [`ProcessHost`] that does the work, so that other runs pay nothing for it.

use crate::disk::call::{DiskCall, Operation, Target, Transfer};
use crate::event::Message;
use crate::note::{Note, Notes};
use crate::syscall::ProcessHost;
use crate::world::World;
use contract::disk::{Space, Stat, Storage};
use contract::host::{Identity, Liveness};
use contract::machine::{
    Attributes, Claim, Conditions, DiskTiming, FaultId, InodeId, InodeMetadata, Machine, OutsideError, Symptom, Update,
};
use contract::report::ProcessEvent;
use contract::step::Steps;
use contract::timer::Alarm;
use contract::{DiskError, Duration, Fact, File, Host, Open, Payload, Pid, ProcessId, Time, Wall};
use std::ops::Range;

impl World {
    /// Keeps the notes of only these events from now on, with the contents of their sends and writes.
    pub fn keep_notes(&mut self, events: Range<u64>) {
        self.trace.notes = Some(Notes::in_full(events));
    }

    /// Removes and returns the notes of an event, in the order in which they were made.
    pub fn take_notes(&mut self, event: u64) -> Vec<Note> {
        self.trace.notes.as_mut().map_or_default(|notes| notes.take(event))
    }

    /// Adds a note to an event, and returns its position there unless it is not kept.
    #[cold]
    pub(crate) fn narrate(&mut self, event: u64, note: Note) -> Option<usize> {
        self.trace.notes.as_mut()?.push(event, note)
    }

    fn keeps_contents(&self) -> bool {
        self.trace.notes.as_ref().is_some_and(|notes| notes.has_contents)
    }

    /// The payload for reports.
    pub(crate) fn shown_payload(&self, message: &Message) -> Box<dyn Payload> {
        let receiver = self.processes.get(message.to.0 as usize);
        let masked = receiver.and_then(|it| it.blueprint.without_cut_secret(&*message.payload));
        masked.unwrap_or_else(|| message.payload.clone())
    }

    #[cold]
    pub(crate) fn narrate_message(&mut self, event: u64, message: &Message) {
        let payload = self.shown_payload(message);
        self.narrate(event, Note::Message { identity: message.identity.0, sent: Time(message.sent), payload });
    }

    /// Adds a sentence to the latest event.
    #[cold]
    pub(crate) fn remark(&mut self, sentence: String) {
        self.narrate(self.trace.events(), Note::Process(ProcessEvent::Remark(sentence)));
    }
}

impl ProcessHost<'_> {
    /// Runs a handler on this host, through a narrator if the run is narrated.
    #[inline]
    pub fn run<T>(&mut self, handler: impl FnOnce(&mut dyn Host) -> T) -> T {
        if self.world.trace.narrates() { handler(&mut Narrator { host: self }) } else { handler(self) }
    }
}

/// Notes each call and passes it on.
struct Narrator<'s, 'w> {
    host: &'s mut ProcessHost<'w>,
}

impl<'w> Narrator<'_, 'w> {
    /// Narrates a disk call, makes it, and adds its outcome. `count` says how many bytes a result stands for.
    fn call<T>(
        &mut self,
        operation: Operation,
        target: Target,
        count: fn(&T) -> usize,
        act: impl FnOnce(&mut ProcessHost<'w>) -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        if self.host.disk_timing == DiskTiming::Hidden {
            return act(self.host);
        }
        let at = Time(self.host.local);
        let origin = self.host.world.trace.origin();
        let mut call =
            DiskCall { at, until: at, operation, target, outcome: Ok(()), missing: 0, changes: 0..0, origin };
        // The call is narrated first, because remarks about its faults and the list of effects refer to it.
        let Some(position) = self.host.world.narrate(self.host.event, Note::Disk(call.clone())) else {
            return act(self.host);
        };
        let first_change = self.host.disk().upcoming_order();
        let result = act(self.host);
        call.changes = first_change..self.host.disk().upcoming_order();
        call.until = Time(self.host.local);
        match (&result, &mut call.operation, &call.target) {
            (Err(error), ..) => call.outcome = Err(*error),
            (Ok(value), Operation::Read(bytes) | Operation::Write(bytes), _) => bytes.done = Some(count(value)),
            (_, operation, Target::Path(path)) if operation.is_sync() => call.missing = self.host.disk().doomed(path),
            _ => {}
        }
        if let Some(notes) = &mut self.host.world.trace.notes {
            notes.amend(self.host.event, position, Note::Disk(call));
        }
        result
    }

    fn write(&mut self, file: File, offset: Option<u64>, bytes: &[u8]) -> Result<usize, DiskError> {
        let operation = Operation::Write(Transfer { offset, wanted: bytes.len(), done: None });
        let result = self.call(
            operation,
            self.target(file),
            |done| *done,
            |host| match offset {
                Some(offset) => host.write_at(file, offset, bytes),
                None => host.append(file, bytes),
            },
        );
        if self.host.world.keeps_contents() && self.host.disk_timing != DiskTiming::Hidden {
            self.host.world.narrate(self.host.event, Note::Written(bytes.to_vec()));
        }
        result
    }

    fn on_path<T>(
        &mut self,
        operation: Operation,
        path: &str,
        act: impl FnOnce(&mut ProcessHost<'w>) -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        self.call(operation, Target::Path(path.to_owned()), |_| 0, act)
    }

    /// A current path of an open file.
    fn target(&self, file: File) -> Target {
        let handles = &self.host.world.processes[self.host.process].handles;
        let Some(handle) = handles.get(file.0 as usize).copied().flatten() else { return Target::Closed(file) };
        self.host.world.nodes[self.host.disk_node].disk.path_of(handle.ino).map_or(Target::Unlinked(file), Target::Path)
    }
}

impl Host for Narrator<'_, '_> {
    fn me(&self) -> ProcessId {
        self.host.me()
    }
    fn identity(&self) -> Identity {
        self.host.identity()
    }
    fn liveness(&self, pid: Pid) -> Liveness {
        self.host.liveness(pid)
    }
    fn now(&self) -> Time {
        self.host.now()
    }
    fn wall(&self) -> Wall {
        self.host.wall()
    }
    fn random(&mut self) -> u64 {
        self.host.random()
    }
    fn random_below(&mut self, bound: u64) -> u64 {
        self.host.random_below(bound)
    }
    fn steps(&mut self) -> Option<&mut dyn Steps> {
        Some(self.host)
    }
    fn narrate(&mut self, sentence: std::fmt::Arguments<'_>) {
        self.narrate_event(&|| ProcessEvent::Remark(sentence.to_string()));
    }
    fn narrate_event(&mut self, event: &dyn Fn() -> ProcessEvent) {
        let event = event();
        let is_preemption = matches!(event, ProcessEvent::Preempted(_));
        self.host.world.narrate(self.host.event, Note::Process(event));
        if is_preemption {
            // Only effects have an origin, so a fact that no oracle sees carries that of the preemption.
            let origin = self.host.world.trace.origin();
            let fact = Note::Fact { at: Time(self.host.local), fact: Fact::new("system.preempted"), origin };
            self.host.world.narrate(self.host.event, fact);
        }
    }
    fn machine(&mut self) -> Option<&mut dyn Machine> {
        self.host.machine()?;
        Some(self)
    }
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>) {
        let copy = self.host.world.keeps_contents().then(|| payload.clone());
        self.host.send(to, payload);
        if let Some(copy) = copy {
            self.host.world.narrate(self.host.event, Note::SentPayload(copy));
        }
    }
    fn arm(&mut self, alarm: Alarm, after: Duration) {
        self.host.arm(alarm, after);
    }
    fn storage(&mut self) -> &mut dyn Storage {
        self
    }
    fn mark(&mut self, fact: Fact) {
        self.host.mark(fact);
    }
    fn message_bytes_max(&self) -> usize {
        self.host.message_bytes_max()
    }
    fn varies_threads(&self) -> bool {
        self.host.varies_threads()
    }
    fn limit(&mut self, name: &'static str, least: u64, usual: u64) -> u64 {
        self.host.limit(name, least, usual)
    }
    fn expects_panic(&self, message: &str) -> bool {
        self.host.expects_panic(message)
    }
    fn choose(&mut self, site: &'static str) -> bool {
        let yes = self.host.choose(site);
        if yes {
            self.narrate(format_args!("chose {site}"));
        }
        yes
    }
}

#[deny(clippy::missing_trait_methods, reason = "a default would make a narrated run differ")]
impl Machine for Narrator<'_, '_> {
    fn conditions(&self) -> Conditions {
        self.host.conditions()
    }
    fn set_disk_timing(&mut self, timing: DiskTiming) -> Duration {
        self.host.set_disk_timing(timing)
    }
    fn draw_disk_time(&mut self, is_sync: bool) -> Duration {
        self.host.draw_disk_time(is_sync)
    }
    fn sync_range(&mut self, file: File, bytes: Range<u64>) -> Result<(), DiskError> {
        self.call(Operation::SyncRange(bytes.clone()), self.target(file), |()| 0, |host| host.sync_range(file, bytes))
    }
    fn keep_names(&mut self, path: &str) -> Result<(), DiskError> {
        self.host.keep_names(path)
    }
    fn inode_metadata(&mut self, inode: InodeId) -> InodeMetadata {
        self.host.inode_metadata(inode)
    }
    fn set_attributes(&mut self, inode: InodeId, attributes: Attributes, update: Update) {
        self.host.set_attributes(inode, attributes, update);
    }
    fn first_use_of_disk(&mut self, now: Duration) -> Duration {
        self.host.first_use_of_disk(now)
    }
    fn tmpfs(&mut self) -> &mut dyn Storage {
        self.host.tmpfs()
    }
    fn fails_lookup(&mut self) -> bool {
        let fails = self.host.fails_lookup();
        if fails {
            self.narrate(format_args!("a name lookup fails"));
        }
        fails
    }
    fn is_cut_off(&self, peer: ProcessId) -> bool {
        self.host.is_cut_off(peer)
    }
    fn room_left(&self) -> u64 {
        self.host.room_left()
    }
    fn is_awaited(&self) -> bool {
        self.host.is_awaited()
    }
    fn is_healed(&self) -> bool {
        self.host.is_healed()
    }
    fn spend(&mut self, time: Duration) {
        self.host.spend(time);
    }
    fn extra_steps(&self) -> u64 {
        self.host.extra_steps()
    }
    fn outage_left(&self) -> Duration {
        self.host.outage_left()
    }
    fn outside_error(&mut self) -> Option<(OutsideError, Duration)> {
        self.host.outside_error()
    }
    fn set_bookmark(&mut self, numbers: &[u64]) {
        self.host.set_bookmark(numbers);
    }
    fn bookmark(&self) -> &[u64] {
        self.host.bookmark()
    }
    fn container(&self, process: ProcessId) -> Option<contract::machine::ContainerStatus> {
        self.host.container(process)
    }
    fn disk_version(&self) -> u64 {
        self.host.disk_version()
    }
    fn hold_disk(&mut self) {
        self.host.hold_disk();
    }
    fn publish_locks(&mut self, locks: &[u64]) {
        self.host.publish_locks(locks);
    }
    fn locks_of_others(&self) -> Vec<u64> {
        self.host.locks_of_others()
    }
    fn claim(&mut self, claim: Claim) {
        self.host.claim(claim);
    }
    fn claimants(&self, claim: Claim) -> &[ProcessId] {
        self.host.claimants(claim)
    }
    fn monitor(&mut self) -> Option<&mut dyn std::any::Any> {
        self.host.monitor()
    }
    fn fault_behind(&self, symptom: Symptom, within: Duration) -> Option<FaultId> {
        self.host.fault_behind(symptom, within)
    }
    fn name_fault(&self, fault: FaultId) -> String {
        self.host.name_fault(fault)
    }
    fn note_socket_change(&mut self, sent: u64) {
        self.host.note_socket_change(sent);
    }
    fn true_time(&self) -> Option<Time> {
        self.host.true_time()
    }
    fn since_last_exit(&self) -> Option<Duration> {
        self.host.since_last_exit()
    }
}

impl Storage for Narrator<'_, '_> {
    fn note_oversized_entry(&mut self) {
        self.host.note_oversized_entry();
    }
    fn narrate_entries(&mut self, log: &'static str, entries: &dyn Fn() -> Vec<String>) {
        if self.host.world.keeps_contents() {
            self.host.world.narrate(self.host.event, Note::Entries { log, entries: entries() });
        }
    }
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        let disk = &self.host.world.nodes[self.host.disk_node].disk;
        let creates = matches!(mode, Open::Create | Open::CreateNew) && disk.resolve(path).is_err();
        self.on_path(if creates { Operation::Create } else { Operation::Open(mode) }, path, |host| {
            host.open(path, mode)
        })
    }
    fn close(&mut self, file: File) {
        self.host.close(file);
    }
    fn lock_shared(&mut self, file: File) -> Result<(), DiskError> {
        self.host.lock_shared(file)
    }
    fn is_locked(&mut self, file: File) -> Result<bool, DiskError> {
        self.host.is_locked(file)
    }
    fn append(&mut self, file: File, bytes: &[u8]) -> Result<usize, DiskError> {
        self.write(file, None, bytes)
    }
    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let transfer = Transfer { offset: Some(offset), wanted: into.len(), done: None };
        self.call(Operation::Read(transfer), self.target(file), |done| *done, |host| host.read_at(file, offset, into))
    }
    fn write_at(&mut self, file: File, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        self.write(file, Some(offset), bytes)
    }
    fn truncate(&mut self, file: File, len: u64) -> Result<(), DiskError> {
        self.call(Operation::Truncate(len), self.target(file), |()| 0, |host| host.truncate(file, len))
    }
    fn set_sparse(&mut self, file: File, is_sparse: bool) -> Result<(), DiskError> {
        self.host.set_sparse(file, is_sparse)
    }
    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        // Takes no time and tells the process nothing new, so it gets no note.
        self.host.len(file)
    }
    fn sync(&mut self, file: File) -> Result<(), DiskError> {
        self.call(Operation::Sync, self.target(file), |()| 0, |host| host.sync(file))
    }
    fn sync_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.on_path(Operation::SyncDir, path, |host| host.sync_dir(path))
    }
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.on_path(Operation::Rename(to.to_owned()), from, |host| host.rename(from, to))
    }
    fn link(&mut self, existing: &str, to: &str) -> Result<(), DiskError> {
        self.on_path(Operation::Link(to.to_owned()), existing, |host| host.link(existing, to))
    }
    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        self.on_path(Operation::Unlink, path, |host| host.unlink(path))
    }
    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.on_path(Operation::Mkdir, path, |host| host.mkdir(path))
    }
    fn rmdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.on_path(Operation::Rmdir, path, |host| host.rmdir(path))
    }
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        self.on_path(Operation::List, path, |host| host.list(path))
    }
    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        // Takes no time and is called often, so it gets no note.
        self.host.stat(path)
    }
    fn space(&mut self) -> Result<Space, DiskError> {
        self.host.space()
    }
}
