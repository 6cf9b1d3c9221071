//! Takes notes of what a handler does. Only narrated runs use it: it sits between the handler
//! and the [`ProcessHost`] that does the work, so that other runs pay nothing for it.

use crate::note::{DiskNote, Note};
use crate::syscall::ProcessHost;
use contract::disk::{Space, Stat, Storage};
use contract::host::{Identity, Liveness};
use contract::machine::{Conditions, DiskTiming, Machine, PREEMPTED};
use contract::step::Steps;
use contract::timer::Alarm;
use contract::{DiskError, Duration, File, Host, Mark, Open, Payload, Pid, ProcessId, Time, Wall};
use std::ops::Range;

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
    /// Notes a disk call, makes it, and adds its outcome to the note.
    fn noted<T>(
        &mut self,
        call: &'static str,
        path: &str,
        detail: String,
        act: impl FnOnce(&mut ProcessHost<'w>) -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        let at = Time(self.host.local);
        let origin = self.host.world.trace.origin();
        let note = DiskNote { at, until: at, call, path: path.to_owned(), detail, outcome: Ok(()), missing: 0, origin };
        let event = self.host.event;
        let nth = self.host.world.trace.notes(self.host.event).len();
        self.host.world.trace.note(event, Note::Disk(note));
        let result = act(self.host);
        let missing = self.host.disk().doomed(path);
        if let Some(Note::Disk(note)) = self.host.world.trace.note_mut(event, nth) {
            note.until = Time(self.host.local);
            note.outcome = result.as_ref().map(|_| ()).map_err(|error| *error);
            note.missing = if note.is_durable_point() { missing } else { 0 };
        }
        result
    }

    /// The same for a call that transfers up to `wanted` bytes. Also notes how many it transferred.
    fn moved(
        &mut self,
        call: &'static str,
        file: File,
        wanted: usize,
        place: &str,
        act: impl FnOnce(&mut ProcessHost<'w>) -> Result<usize, DiskError>,
    ) -> Result<usize, DiskError> {
        let path = self.path(file);
        let event = self.host.event;
        let nth = self.host.world.trace.notes(event).len();
        let result = self.noted(call, &path, format!("{wanted} bytes{place}"), act);
        if let (Ok(moved), Some(Note::Disk(note))) = (&result, self.host.world.trace.note_mut(event, nth))
            && *moved < wanted
        {
            note.detail = format!("{moved} of {wanted} bytes{place}");
        }
        result
    }

    /// A current path of an open file.
    fn path(&self, file: File) -> String {
        let handles = &self.host.world.processes[self.host.process].handles;
        let Some(handle) = handles.get(file.0 as usize).copied().flatten() else { return format!("#{}", file.0) };
        let disk = &self.host.world.nodes[self.host.node].disk;
        disk.path_of(handle.ino).unwrap_or_else(|| format!("#{} (unlinked)", file.0))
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
        let text = sentence.to_string();
        let is_preemption = text.starts_with(PREEMPTED);
        let trace = &mut self.host.world.trace;
        trace.note(self.host.event, Note::Text(text));
        if is_preemption {
            // A text has no origin, so a mark that exists only in the notes carries it.
            let mark = Mark::new("system.preempted");
            trace.note(self.host.event, Note::Mark { at: Time(self.host.local), mark, origin: trace.origin() });
        }
    }
    fn machine(&mut self) -> Option<&mut dyn Machine> {
        self.host.machine()?;
        Some(self)
    }
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>) {
        self.host.send(to, payload);
    }
    fn arm(&mut self, alarm: Alarm, after: Duration) {
        self.host.arm(alarm, after);
    }
    fn storage(&mut self) -> &mut dyn Storage {
        self
    }
    fn mark(&mut self, mark: Mark) {
        self.host.mark(mark);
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
            self.host.world.trace.note(self.host.event, Note::Text(format!("chose {site}")));
        }
        yes
    }
}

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
        let path = self.path(file);
        self.noted("sync", &path, format!("only bytes {bytes:?}"), |host| host.sync_range(file, bytes))
    }
    fn keep_names(&mut self, path: &str) -> Result<(), DiskError> {
        self.host.keep_names(path)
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
    fn since_last_exit(&self) -> Option<Duration> {
        self.host.since_last_exit()
    }
}

impl Storage for Narrator<'_, '_> {
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        let disk = &self.host.world.nodes[self.host.node].disk;
        let creates = matches!(mode, Open::Create | Open::CreateNew) && disk.resolve(path).is_err();
        let (call, detail) = if creates { ("create", String::new()) } else { ("open", format!("{mode:?}")) };
        self.noted(call, path, detail, |host| host.open(path, mode))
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
        self.moved("append", file, bytes.len(), "", |host| host.append(file, bytes))
    }
    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let place = format!(" at {offset}");
        self.moved("read", file, into.len(), &place, |host| host.read_at(file, offset, into))
    }
    fn write_at(&mut self, file: File, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        let place = format!(" at {offset}");
        self.moved("write", file, bytes.len(), &place, |host| host.write_at(file, offset, bytes))
    }
    fn truncate(&mut self, file: File, len: u64) -> Result<(), DiskError> {
        let path = self.path(file);
        self.noted("truncate", &path, format!("to {len} bytes"), |host| host.truncate(file, len))
    }
    fn set_sparse(&mut self, file: File, is_sparse: bool) -> Result<(), DiskError> {
        self.host.set_sparse(file, is_sparse)
    }
    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        // Takes no time and tells the process nothing new, so it gets no note.
        self.host.len(file)
    }
    fn sync(&mut self, file: File) -> Result<(), DiskError> {
        let path = self.path(file);
        self.noted("sync", &path, String::new(), |host| host.sync(file))
    }
    fn sync_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.noted("sync_dir", path, String::new(), |host| host.sync_dir(path))
    }
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.noted("rename", from, format!("-> {to}"), |host| host.rename(from, to))
    }
    fn link(&mut self, existing: &str, to: &str) -> Result<(), DiskError> {
        self.noted("link", existing, format!("-> {to}"), |host| host.link(existing, to))
    }
    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        self.noted("unlink", path, String::new(), |host| host.unlink(path))
    }
    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.noted("mkdir", path, String::new(), |host| host.mkdir(path))
    }
    fn rmdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.noted("rmdir", path, String::new(), |host| host.rmdir(path))
    }
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        self.noted("list", path, String::new(), |host| host.list(path))
    }
    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        // Takes no time and is called often, so it gets no note.
        self.host.stat(path)
    }
    fn space(&mut self) -> Result<Space, DiskError> {
        self.host.space()
    }
}
