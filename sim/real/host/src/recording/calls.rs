//! The host of a recorded actor. Recording and replay share every method, so they cannot disagree about what is on the tape.

use super::tape::{Reader, Writer};
use contract::disk::{Space, Stat, Storage};
use contract::host::{Host, Identity, Liveness};
use contract::timer::Alarm;
use contract::{DiskError, Duration, Fact, File, Open, Payload, Pid, ProcessId, Time, Wall, codec};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::cell::RefCell;
use std::fmt::Debug;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

pub(super) struct Taped<'a> {
    me: ProcessId,
    /// In a cell, because reading a clock takes `&self`.
    side: RefCell<Side<'a>>,
}

enum Side<'a> {
    Recording(&'a mut dyn Host, &'a mut Writer),
    Replaying(&'a mut Reader, &'a mut Vec<String>),
}

/// Leaves a handler that asks for what the recording does not have. The flag is for handlers that catch panics.
fn diverge(tape: &mut Reader) -> ! {
    tape.missed = true;
    std::panic::resume_unwind(Box::new(()))
}

impl<'a> Taped<'a> {
    pub(super) fn recording(host: &'a mut dyn Host, tape: &'a mut Writer) -> Self {
        Taped { me: host.me(), side: RefCell::new(Side::Recording(host, tape)) }
    }

    pub(super) fn replaying(me: ProcessId, tape: &'a mut Reader, effects: &'a mut Vec<String>) -> Self {
        Taped { me, side: RefCell::new(Side::Replaying(tape, effects)) }
    }

    /// Adds what the actor does to the fingerprint.
    fn note(&self, what: &impl Serialize) {
        let mut side = self.side.borrow_mut();
        let (Side::Recording(_, Writer { fingerprint, .. }) | Side::Replaying(Reader { fingerprint, .. }, _)) =
            &mut *side;
        *fingerprint = xxh3_64_with_seed(&codec::encode(what).unwrap_or_default(), *fingerprint);
    }

    /// A call without an answer. Returns the host that carries it out, unless this is a replay.
    fn tell(&mut self, what: &impl Serialize, words: impl FnOnce() -> String) -> Option<&mut (dyn Host + 'a)> {
        self.note(what);
        match self.side.get_mut() {
            Side::Recording(host, _) => return Some(*host),
            Side::Replaying(_, effects) => effects.push(words()),
        }
        None
    }

    /// A call with an answer.
    fn ask<T: Serialize + DeserializeOwned>(&self, what: &impl Serialize, live: impl FnOnce(&mut dyn Host) -> T) -> T {
        self.note(what);
        match &mut *self.side.borrow_mut() {
            Side::Recording(host, tape) => {
                let answer = live(*host);
                tape.put(&answer);
                answer
            }
            Side::Replaying(tape, _) => tape.take().unwrap_or_else(|| diverge(tape)),
        }
    }

    fn disk<T: Serialize + DeserializeOwned + Debug>(
        &mut self,
        call: &str,
        arguments: impl Serialize + Debug,
        live: impl FnOnce(&mut dyn Storage) -> T,
    ) -> T {
        let answer = self.ask(&(call, &arguments), |host| live(host.storage()));
        if let Side::Replaying(_, effects) = self.side.get_mut() {
            effects.push(format!("{call} {arguments:?}: {answer:?}"));
        }
        answer
    }
}

impl Host for Taped<'_> {
    fn me(&self) -> ProcessId {
        self.me
    }
    fn identity(&self) -> Identity {
        self.ask(&"identity", |host| host.identity())
    }
    fn liveness(&self, pid: Pid) -> Liveness {
        let answer = self.ask(&("liveness", pid), |host| match host.liveness(pid) {
            Liveness::Alive { started } => Some(Some(started)),
            Liveness::NotPermitted => Some(None),
            Liveness::Dead => None,
        });
        answer
            .map_or(Liveness::Dead, |known| known.map_or(Liveness::NotPermitted, |started| Liveness::Alive { started }))
    }
    fn now(&self) -> Time {
        self.ask(&"now", |host| host.now())
    }
    fn wall(&self) -> Wall {
        self.ask(&"wall", |host| host.wall())
    }
    fn random(&mut self) -> u64 {
        self.ask(&"random", |host| host.random())
    }
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>) {
        let mut body = Vec::new();
        let what = ("send", to, payload.protocol(), payload.encode(&mut body).ok().map(|()| xxh3_64(&body)));
        if let Some(host) = self.tell(&what, || format!("send to {}: {payload:?}", to.0)) {
            host.send(to, payload);
        }
    }
    fn arm(&mut self, alarm: Alarm, after: Duration) {
        if let Some(host) = self.tell(&("arm", alarm.slot, after), || format!("set timer {} to {after:?}", alarm.slot))
        {
            host.arm(alarm, after);
        }
    }
    fn storage(&mut self) -> &mut dyn Storage {
        self
    }
    fn mark(&mut self, fact: Fact) {
        if let Some(host) = self.tell(&fact, || format!("fact {fact}")) {
            host.mark(fact);
        }
    }
    fn choose(&mut self, _: &'static str) -> bool {
        false
    }
    fn in_production(&self) -> bool {
        true
    }
}

impl Storage for Taped<'_> {
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        self.note(&(mode as u8));
        self.disk("open", path, |disk| disk.open(path, mode).map(|file| file.0)).map(File)
    }
    fn close(&mut self, file: File) {
        self.disk("close", file.0, |disk| disk.close(file));
    }
    fn lock_shared(&mut self, file: File) -> Result<(), DiskError> {
        self.disk("lock_shared", file.0, |disk| disk.lock_shared(file))
    }
    fn is_locked(&mut self, file: File) -> Result<bool, DiskError> {
        self.disk("is_locked", file.0, |disk| disk.is_locked(file))
    }
    fn append(&mut self, file: File, bytes: &[u8]) -> Result<usize, DiskError> {
        self.note(&xxh3_64(bytes));
        self.disk("append", file.0, |disk| disk.append(file, bytes))
    }
    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let read = self.disk("read", (file.0, offset, into.len()), |disk| disk.read_at(file, offset, into))?;
        match self.side.get_mut() {
            Side::Recording(_, tape) => tape.put_bytes(&into[..read]),
            Side::Replaying(tape, _) => match (into.get_mut(..read), tape.take_bytes()) {
                (Some(into), Some(bytes)) if bytes.len() == read => into.copy_from_slice(&bytes),
                _ => diverge(tape),
            },
        }
        Ok(read)
    }
    fn write_at(&mut self, file: File, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        self.note(&xxh3_64(bytes));
        self.disk("write", (file.0, offset), |disk| disk.write_at(file, offset, bytes))
    }
    fn truncate(&mut self, file: File, len: u64) -> Result<(), DiskError> {
        self.disk("truncate", (file.0, len), |disk| disk.truncate(file, len))
    }
    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        self.disk("len", file.0, |disk| disk.len(file))
    }
    fn sync(&mut self, file: File) -> Result<(), DiskError> {
        self.disk("sync", file.0, |disk| disk.sync(file))
    }
    fn sync_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.disk("sync_dir", path, |disk| disk.sync_dir(path))
    }
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.disk("rename", (from, to), |disk| disk.rename(from, to))
    }
    fn link(&mut self, existing: &str, to: &str) -> Result<(), DiskError> {
        self.disk("link", (existing, to), |disk| disk.link(existing, to))
    }
    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        self.disk("unlink", path, |disk| disk.unlink(path))
    }
    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.disk("mkdir", path, |disk| disk.mkdir(path))
    }
    fn rmdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.disk("rmdir", path, |disk| disk.rmdir(path))
    }
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        self.disk("list", path, |disk| disk.list(path))
    }
    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        let stat = self.disk("stat", path, |disk| disk.stat(path).map(|it| (it.len, it.directory, it.inode)));
        stat.map(|(len, directory, inode)| Stat { len, directory, inode })
    }
    fn space(&mut self) -> Result<Space, DiskError> {
        let space = self.disk("space", (), |disk| disk.space().map(|it| (it.free, it.total)));
        space.map(|(free, total)| Space::new(free, total))
    }
}
