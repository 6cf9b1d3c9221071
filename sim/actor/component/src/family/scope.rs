//! The host as one member of a family sees it: its own address, timers, random numbers and directory.

use super::files::directory_of;
use super::tree::{Due, Mail, ROOT, Sender, Tree, mix};
use contract::disk::{Space, Stat, Storage};
use contract::host::{Host, Identity, Liveness};
use contract::report::{ProcessEvent, Style};
use contract::timer::Alarm;
use contract::{DiskError, Duration, Fact, File, Open, Payload, Pid, ProcessId, Time, Wall};
use std::any::Any;

pub(super) struct Scope<'s> {
    pub(super) tree: &'s mut Tree,
    pub(super) host: &'s mut dyn Host,
    pub(super) id: u64,
}

impl Host for Scope<'_> {
    fn me(&self) -> ProcessId {
        self.host.me()
    }
    fn message_bytes_max(&self) -> usize {
        self.host.message_bytes_max()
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
    /// Production keeps the host's generator, whose numbers cannot be predicted from earlier ones.
    fn random(&mut self) -> u64 {
        if self.tree.in_production {
            return self.host.random();
        }
        let counter = &mut self.tree.node(self.id).life.random;
        *counter = counter.wrapping_add(1);
        mix(self.id, *counter)
    }
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>) {
        self.send_to_child(to, ROOT, payload);
    }
    fn send_to_child(&mut self, to: ProcessId, child: u64, payload: Box<dyn Payload>) {
        if to == self.host.me() {
            self.host.narrate_event(&|| {
                let name = self.tree.name_of(child);
                let name =
                    if child == ROOT { "the root" } else { name.strip_prefix('/').unwrap_or("a child that is gone") };
                ProcessEvent::Remark(format!("sends to {name}: {}", Style::Story.format(&payload)))
            });
            self.tree.post(child, Sender(to, self.id), Mail::Value(payload), self.host);
        } else {
            self.host.send_to_child(to, child, payload);
        }
    }
    fn arm(&mut self, alarm: Alarm, after: Duration) {
        self.tree.arm(self.id, Due::Own(alarm), after, self.host);
    }
    fn storage(&mut self) -> &mut dyn Storage {
        if self.id == ROOT { self.host.storage() } else { self }
    }
    fn mark(&mut self, fact: Fact) {
        self.host.mark(if self.id == ROOT { fact } else { fact.with("actor", &*self.tree.node(self.id).path) });
    }
    fn choose(&mut self, site: &'static str) -> bool {
        self.host.choose(site)
    }
    fn limit(&mut self, name: &'static str, least: u64, usual: u64) -> u64 {
        self.host.limit(name, least, usual)
    }
    fn narrate_event(&mut self, event: &dyn Fn() -> ProcessEvent) {
        self.host.narrate_event(event);
    }
    fn child(&self) -> u64 {
        self.id
    }
    fn family(&mut self) -> Option<&mut dyn Any> {
        Some(self.tree)
    }
}

impl Scope<'_> {
    /// The path in the node's directory. A child that never uses the disk gets no directory.
    fn path(&mut self, path: &str) -> Result<String, DiskError> {
        if path.starts_with('/') {
            return Err(DiskError::Invalid);
        }
        let folder = self.folder(self.id)?;
        Ok([&*folder, if path.is_empty() { "" } else { "/" }, path].concat())
    }

    /// Makes a member's directory durable before anything is put into it, so only an empty one can be in doubt.
    fn folder(&mut self, id: u64) -> Result<String, DiskError> {
        let node = self.tree.node(id);
        let (path, parent) = (directory_of(&node.path), node.parent);
        if node.has_folder {
            return Ok(path);
        }
        let (above, folder, random) = (self.folder(parent)?, &*path, self.random());
        let disk = self.host.storage();
        match disk.list(folder) {
            Ok(names) if !names.is_empty() => {}
            // If an earlier sync has failed, another one would report success and write nothing. So the name is made anew.
            Ok(_) => {
                let aside = format!("{folder}~{random:x}");
                disk.rename(folder, &aside)?;
                disk.rename(&aside, folder)?;
                disk.sync_dir(&above)?;
            }
            Err(DiskError::NotFound) => disk.mkdir(folder).and_then(|()| disk.sync_dir(&above))?,
            Err(error) => return Err(error),
        }
        self.tree.node(id).has_folder = true;
        Ok(path)
    }

    fn real(&mut self, file: File, changes: bool) -> Result<File, DiskError> {
        self.tree.files.real(file, changes, self.host.storage())
    }

    fn pin_below(&mut self, path: &str) -> Result<Vec<(File, String)>, DiskError> {
        let own = self.tree.node(self.id).life.files.clone();
        self.tree.files.pin_below(&own, path, self.host.storage())
    }
}

impl Storage for Scope<'_> {
    fn narrate_entries(&mut self, log: &'static str, entries: &dyn Fn() -> Vec<String>) {
        self.host.storage().narrate_entries(log, entries);
    }
    fn note_oversized_entry(&mut self) {
        self.host.storage().note_oversized_entry();
    }
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        let file = self.path(path).and_then(|path| self.tree.files.open(path, mode, self.host.storage()))?;
        self.tree.node(self.id).life.files.push(file);
        Ok(file)
    }
    fn close(&mut self, file: File) {
        let own = &mut self.tree.node(self.id).life.files;
        if own.extract_if(.., |open| *open == file).count() > 0 {
            self.tree.files.close(file, self.host.storage());
        }
    }
    fn lock_shared(&mut self, file: File) -> Result<(), DiskError> {
        self.tree.files.pin(file, self.host.storage())?;
        self.real(file, false).and_then(|file| self.host.storage().lock_shared(file))
    }
    fn is_locked(&mut self, file: File) -> Result<bool, DiskError> {
        self.real(file, false).and_then(|file| self.host.storage().is_locked(file))
    }
    fn append(&mut self, file: File, bytes: &[u8]) -> Result<usize, DiskError> {
        self.real(file, true).and_then(|file| self.host.storage().append(file, bytes))
    }
    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        self.real(file, false).and_then(|file| self.host.storage().read_at(file, offset, into))
    }
    fn write_at(&mut self, file: File, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        self.real(file, true).and_then(|file| self.host.storage().write_at(file, offset, bytes))
    }
    fn truncate(&mut self, file: File, len: u64) -> Result<(), DiskError> {
        self.real(file, true).and_then(|file| self.host.storage().truncate(file, len))
    }
    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        self.real(file, false).and_then(|file| self.host.storage().len(file))
    }
    fn sync(&mut self, file: File) -> Result<(), DiskError> {
        self.tree.files.sync(file, self.host.storage())
    }
    fn sync_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.path(path).and_then(|path| self.host.storage().sync_dir(&path))
    }
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        let (from, to) = (self.path(from)?, self.path(to)?);
        let moved = self.pin_below(&from)?;
        self.pin_below(&to)?;
        self.host.storage().rename(&from, &to)?;
        for (file, rest) in moved {
            self.tree.files.unpin(file, to.clone() + &rest);
        }
        Ok(())
    }
    fn link(&mut self, existing: &str, to: &str) -> Result<(), DiskError> {
        let (existing, to) = (self.path(existing)?, self.path(to)?);
        self.host.storage().link(&existing, &to)
    }
    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        let path = self.path(path)?;
        self.pin_below(&path)?;
        self.host.storage().unlink(&path)
    }
    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.path(path).and_then(|path| self.host.storage().mkdir(&path))
    }
    fn rmdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.path(path).and_then(|path| self.host.storage().rmdir(&path))
    }
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        self.path(path).and_then(|path| self.host.storage().list(&path))
    }
    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        self.path(path).and_then(|path| self.host.storage().stat(&path))
    }
    fn space(&mut self) -> Result<Space, DiskError> {
        self.host.storage().space()
    }
}
