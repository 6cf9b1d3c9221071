//! All that a process learns from its host, and does to it.
//!
//! A running program cannot be cloned. So its inputs and the host's answers are recorded, and a clone replays them.

mod machine;

use crate::layout::Layout;
use crate::lent::Lent;
use crate::packet::{Body, Packet};
use crate::volume::{Volume, on_file};
use contract::disk::{Space, Stat, Storage};
use contract::machine::{Attributes, Conditions, DiskTiming, InodeId, InodeMetadata, Notice, Update};
use contract::report::ProcessEvent;
use contract::step::Steps;
use contract::{DiskError, Duration, Fact, File, Open, ProcessId, Time, Wall};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

pub use machine::report_to;

/// After this fact of a process, each of its disk calls that a fault makes fail is followed by `hosted.disk_failed`.
/// The first incarnation since its machine booted also gets `hosted.cold_start`.
pub const WATCH_DISK: &str = "hosted.watch_disk";
/// Clones of a tape share its full chunks.
const CHUNK: usize = 128;
pub const DIVERGED: &str = "the program is not deterministic: it acted differently when its inputs were replayed. \
    Look for code that depends on the address of a shared library or of a mapping above 10 GiB, \
    and in an executable for RDRAND or a file that has changed during the run";
/// The most that one incarnation may make the simulator remember.
pub const HISTORY_MAX: usize = 2 << 30;

/// Ends the run because a program has departed from its tape.
pub fn diverge() -> ! {
    scenario::Interruption::Diverged.raise(DIVERGED)
}
/// About what the oracles keep of a fact.
const FACT_BYTES: usize = 512;

/// An event that wakes a process.
#[derive(Clone, Debug)]
pub enum Input {
    Time,
    Notice(Notice),
    Packet { from: ProcessId, packet: Packet },
}

#[derive(Clone, Debug)]
enum Entry {
    Turn { now: Time, input: Input },
    Answer { now: Time, owed: Duration, answer: Result<Answer, DiskError> },
}

#[derive(Clone, Debug)]
enum Answer {
    Number(u64),
    Bytes(Arc<[u8]>),
    /// Sparse files have many.
    Zeros(usize),
    Names(Arc<[String]>),
    Stat(Stat),
    Space(Space),
    Metadata(Box<InodeMetadata>),
}

/// The history of an incarnation.
#[derive(Clone, Debug, Default)]
pub struct Tape {
    full: Vec<Arc<Vec<Entry>>>,
    last: Vec<Entry>,
    /// A hash of what the process did.
    pub digest: Digest,
    bytes: usize,
    /// See [`WATCH_DISK`].
    watches_disk: bool,
    /// The numbers of the slices that have reached the time limit: see `linux::busy_wait`.
    pub overruns: Vec<u64>,
    /// Those of them that were proved endless while they ran.
    pub proved_overruns: Vec<u64>,
}

/// A replay that goes on as the live incarnation from the last overrun of its tape.
struct Rewind {
    /// The host is withheld until then, because it has already seen the earlier effects of this turn.
    host: Lent,
    digest: Digest,
}

impl Tape {
    pub fn overruns_of(&self, slice: u64) -> usize {
        self.overruns.iter().filter(|it| **it == slice).count()
    }

    #[inline]
    fn push(&mut self, entry: Entry) {
        self.bytes += size_of::<Entry>()
            + match &entry {
                Entry::Turn { input: Input::Packet { packet, .. }, .. } => match &packet.body {
                    Body::Datagram { data, .. } => data.len(),
                    Body::Segment(segment) => segment.content.span() as usize,
                    _ => 0,
                },
                Entry::Answer { answer: Ok(Answer::Bytes(bytes)), .. } => bytes.len(),
                _ => 0,
            };
        if self.last.len() == CHUNK {
            self.full.push(Arc::new(std::mem::replace(&mut self.last, Vec::with_capacity(CHUNK))));
        }
        self.last.push(entry);
    }

    fn get(&self, at: usize) -> Option<&Entry> {
        match self.full.get(at / CHUNK) {
            Some(chunk) => chunk.get(at % CHUNK),
            None => self.last.get(at - self.full.len() * CHUNK),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Digest(u64);

impl Hasher for Digest {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.write_u64(u64::from_le_bytes(*word));
        }
        self.write_u64(rest.iter().fold(1, |word, byte| word << 8 | u64::from(*byte)));
    }

    #[inline]
    fn write_u64(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(5) ^ word).wrapping_mul(0x517c_c1b7_2722_0a95);
    }
}

/// SplitMix64.
#[derive(Clone, Debug)]
pub struct Random(pub u64);

impl Random {
    #[inline]
    pub fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    #[inline]
    pub fn below(&mut self, bound: usize) -> usize {
        ((u128::from(self.bits()) * bound as u128) >> 64) as usize
    }

    #[inline]
    pub fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }
}

pub struct Outside {
    /// Absent during a replay.
    host: Lent,
    rewind: Option<Rewind>,
    pub tape: Tape,
    /// How many entries have been replayed.
    replayed: usize,
    /// The node's monotonic clock. Within a turn only disk calls and readings of it advance it.
    pub now: Time,
    /// For the choices of the simulated Linux.
    pub random: Random,
    /// The largest message that the host carries.
    pub message_bytes: usize,
    pub conditions: Conditions,
    /// Whether the host has a [`Machine`](contract::machine::Machine).
    pub is_simulated: bool,
    /// Whether `/dev/shm` is in memory.
    pub has_tmpfs: bool,
    pub layout: Arc<Layout>,
    pub timing: DiskTiming,
    /// The time of deferred disk calls, for which the running thread has yet to wait.
    pub owed: Duration,
    /// How many packets the incarnation has sent.
    pub sent: u64,
    /// What the running call has tried to change, while any file is mapped.
    pub touched: Option<Vec<Touched>>,
}

pub(crate) struct Touched {
    pub file: File,
    pub change: Change,
}

pub(crate) enum Change {
    Written(std::ops::Range<u64>),
    Appended,
    Resized,
}

pub fn is_zeros(bytes: &[u8]) -> bool {
    bytes.split_last().is_none_or(|(last, before)| *last == 0 && *before == bytes[1..])
}

impl Outside {
    /// Starts at the beginning of `tape`, which the caller replays.
    pub fn new(seed: u64, message_bytes: usize, tape: Tape) -> Outside {
        let tape = Tape { digest: Digest::default(), ..tape };
        Outside {
            host: Lent::default(),
            rewind: None,
            tape,
            replayed: 0,
            now: Time::ZERO,
            random: Random(seed),
            message_bytes,
            conditions: Conditions::default(),
            is_simulated: false,
            has_tmpfs: false,
            layout: Arc::default(),
            timing: DiskTiming::Blocking,
            owed: Duration::ZERO,
            sent: 0,
            touched: None,
        }
    }

    /// Drops the previous loan. No loan leaves this struct, so none outlasts its turn.
    #[inline]
    pub fn set_host(&mut self, host: Lent) {
        *self.rewind.as_mut().map_or(&mut self.host, |rewind| &mut rewind.host) = host;
    }

    /// Makes this replay a rewind. `digest` is that of the tape at its last overrun.
    pub fn begin_rewind(&mut self, digest: Digest) {
        self.rewind = Some(Rewind { host: Lent::default(), digest });
    }

    pub fn is_rewinding(&self) -> bool {
        self.rewind.is_some()
    }

    /// Hands the host back if a rewind has reached its slice, and the program has acted as before.
    pub fn end_rewind_at(&mut self, slice: u64) {
        let is_at_end = self.tape.overruns.last() == Some(&slice) && self.tape.get(self.replayed).is_none();
        if let Some(rewind) = self.rewind.take_if(|rewind| is_at_end && rewind.digest == self.tape.digest) {
            self.host = rewind.host;
        }
    }

    /// The next turn of a replay; `None` at its end.
    pub fn next_turn(&mut self) -> Option<(Time, Input)> {
        let Entry::Turn { now, input } = self.tape.get(self.replayed)? else { diverge() };
        self.replayed += 1;
        Some((*now, input.clone()))
    }

    #[inline]
    pub fn begin(&mut self, now: Time, input: &Input) {
        // A real host knows nothing of the time that readings have taken.
        self.now = self.now.max(now);
        if self.host.get().is_some() {
            self.tape.push(Entry::Turn { now, input: input.clone() });
        }
    }

    #[inline]
    pub fn is_overfull(&mut self) -> bool {
        self.tape.bytes > HISTORY_MAX && self.is_simulated && !self.is_replay()
    }

    fn touch(&mut self, file: File, change: Change) {
        if let Some(touched) = &mut self.touched {
            touched.push(Touched { file, change });
        }
    }

    pub fn is_replay(&mut self) -> bool {
        self.host.get().is_none()
    }

    #[inline]
    pub fn send(&mut self, to: ProcessId, packet: Packet) {
        packet.hash(&mut self.tape.digest);
        self.sent += 1;
        if let Some(host) = self.host.get() {
            // No window limits how many of these are on their way.
            if let Body::Datagram { data, .. } = &packet.body {
                self.tape.bytes += size_of::<Entry>() + data.len();
            }
            host.send(to, Box::new(packet));
        }
    }

    /// See [`Machine::note_socket_change`](contract::machine::Machine::note_socket_change).
    #[inline]
    pub fn note_socket_change(&mut self, sent: u64) {
        self.tell_machine(|machine| machine.note_socket_change(sent));
    }

    pub fn mark(&mut self, fact: Fact) {
        fn hash(value: &contract::Value, digest: &mut Digest) {
            match value {
                contract::Value::Flag(flag) => flag.hash(digest),
                contract::Value::Negative(number) => number.hash(digest),
                contract::Value::Number(number) => number.hash(digest),
                contract::Value::Text(text) => text.hash(digest),
                contract::Value::List(values) => {
                    for value in values {
                        hash(value, digest);
                    }
                }
            }
        }
        self.tape.watches_disk |= fact.kind == WATCH_DISK;
        fact.kind.hash(&mut self.tape.digest);
        for (_, value) in &fact.fields {
            hash(value, &mut self.tape.digest);
        }
        if let Some(host) = self.host.get() {
            if fact.kind == WATCH_DISK && host.machine().is_some_and(|machine| machine.since_last_exit().is_none()) {
                host.mark(Fact::new("hosted.cold_start"));
            }
            self.tape.bytes += FACT_BYTES;
            host.mark(fact);
        }
    }

    pub fn wall(&mut self) -> Wall {
        Wall(self.number("wall", |host| Ok(host.wall().0 as u64)).unwrap_or_default() as i64)
    }

    pub fn expects_panic(&mut self, message: &str) -> bool {
        self.number(message, |host| Ok(host.expects_panic(message).into())) == Ok(1)
    }

    /// Asks the host's steps, if it keeps any.
    pub fn ask_steps(&mut self, ask: impl FnOnce(Option<&mut dyn Steps>) -> u64) -> u64 {
        self.recorded(|host| ask(host.steps()))
    }

    fn number_from_tape(&mut self) -> u64 {
        let Some(Entry::Answer { answer: Ok(Answer::Number(number)), .. }) = self.tape.get(self.replayed) else {
            diverge()
        };
        self.replayed += 1;
        *number
    }

    pub fn describe_step(&mut self, id: u64, words: &str) {
        self.narrate_event(&|| ProcessEvent::Step { id, description: words.to_owned() });
        if let Some(steps) = self.host.get().and_then(|host| host.steps()) {
            steps.describe(words);
        }
    }

    /// Adds a sentence to the report about the current event.
    pub fn narrate(&mut self, sentence: std::fmt::Arguments<'_>) {
        self.narrate_event(&|| ProcessEvent::Remark(sentence.to_string()));
    }

    /// Adds a typed event to the report about the current event.
    pub fn narrate_event(&mut self, event: &dyn Fn() -> ProcessEvent) {
        if let Some(host) = self.host.get() {
            host.narrate_event(event);
        }
    }

    /// The time of the run, as stories show it. The tape does not record it, so it must not reach the program.
    pub fn true_time(&mut self) -> Time {
        self.host.get().and_then(|host| host.machine()?.true_time()).unwrap_or(self.now)
    }

    /// Asks the host and records its answer, or replays the answer.
    fn ask(&mut self, request: impl Hash, ask: impl FnOnce(&mut dyn contract::Host) -> Answered) -> Answered {
        request.hash(&mut self.tape.digest);
        let Some(host) = self.host.get() else {
            let Some(Entry::Answer { now, owed, answer }) = self.tape.get(self.replayed) else { diverge() };
            (self.now, self.owed, self.replayed) = (*now, *owed, self.replayed + 1);
            return answer.clone();
        };
        let is_timed = self.timing != DiskTiming::Blocking;
        if is_timed && let Some(machine) = host.machine() {
            machine.set_disk_timing(self.timing);
        }
        let answer = ask(host);
        if is_timed && let Some(machine) = host.machine() {
            self.owed += machine.set_disk_timing(DiskTiming::Blocking);
        }
        if self.tape.watches_disk
            && let Err(DiskError::NoSpace | DiskError::Io | DiskError::ReadOnly | DiskError::TooManyOpen) = answer
        {
            host.mark(Fact::new("hosted.disk_failed"));
        }
        self.now = host.now().max(self.now);
        self.tape.push(Entry::Answer { now: self.now, owed: self.owed, answer: answer.clone() });
        answer
    }

    fn number(
        &mut self,
        request: impl Hash,
        ask: impl FnOnce(&mut dyn contract::Host) -> Result<u64, DiskError>,
    ) -> Result<u64, DiskError> {
        let Answer::Number(number) = self.ask(request, |host| ask(host).map(Answer::Number))? else { diverge() };
        Ok(number)
    }

    pub fn volume(&self, path: &str) -> Volume {
        if self.has_tmpfs { self.layout.volume(path) } else { Volume::Disk }
    }

    pub fn space_of(&mut self, volume: Volume) -> Result<Space, DiskError> {
        let Answer::Space(space) = self.ask("space", |host| volume.storage(host).space().map(Answer::Space))? else {
            diverge()
        };
        Ok(space)
    }

    pub fn inode_metadata(&mut self, inode: InodeId) -> InodeMetadata {
        let answer = self.ask(inode, |host| {
            let metadata = host.machine().map(|machine| machine.inode_metadata(inode));
            Ok(Answer::Metadata(Box::new(metadata.unwrap_or_default())))
        });
        let Ok(Answer::Metadata(metadata)) = answer else { panic!("{DIVERGED}") };
        *metadata
    }

    pub fn set_attributes(&mut self, inode: InodeId, attributes: Attributes, update: Update) {
        self.tell_machine(|machine| machine.set_attributes(inode, attributes, update));
    }

    /// Syncs some bytes of a file, or all of them where that is not possible.
    pub fn sync_range(&mut self, file: File, bytes: std::ops::Range<u64>) -> Result<(), DiskError> {
        if Volume::of_file(file) == Volume::Memory {
            return Ok(());
        }
        self.with_machine(|machine| machine.sync_range(file, bytes)).unwrap_or_else(|| self.sync(file))
    }

    /// Makes a new file or directory of the simulator's own durable, with its names in the directory of `path`.
    ///
    /// A sync would also cover changes of the program, and so hide a sync that it lacks.
    pub fn keep_names(&mut self, path: &str) -> Result<(), DiskError> {
        if self.volume(path) == Volume::Memory {
            return Ok(());
        }
        let stored = self.layout.stored(path);
        let simulated = self.with_machine(|machine| machine.keep_names(&stored));
        simulated.unwrap_or_else(|| self.sync_dir(path.rsplit_once('/').map_or_default(|(directory, _)| directory)))
    }

    /// Calls the file system that has `path`, with its own name for that.
    fn done(
        &mut self,
        path: &str,
        request: impl Hash,
        act: impl FnOnce(&mut dyn Storage, &str) -> Result<(), DiskError>,
    ) -> Result<(), DiskError> {
        let (volume, path) = (self.volume(path), &*self.layout.stored(path));
        self.number(request, |host| act(volume.storage(host), path).map(|()| 0)).map(drop)
    }
}

type Answered = Result<Answer, DiskError>;

impl Storage for Outside {
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        let (volume, path) = (self.volume(path), &*self.layout.stored(path));
        let opened =
            self.number((path, mode as u8), |host| volume.storage(host).open(path, mode).map(|file| file.0.into()));
        opened.map(|number| File(volume.base() + number as u32))
    }
    fn close(&mut self, file: File) {
        if let Some(host) = self.host.get() {
            on_file(host, file, |disk, file| disk.close(file));
        }
    }
    fn append(&mut self, file: File, bytes: &[u8]) -> Result<usize, DiskError> {
        self.touch(file, Change::Appended);
        let count = self.number((file, bytes), |host| {
            on_file(host, file, |disk, file| disk.append(file, bytes)).map(|count| count as u64)
        });
        count.map(|count| count as usize)
    }
    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let answer = self.ask((file, offset, into.len()), |host| {
            let count = on_file(host, file, |disk, file| disk.read_at(file, offset, into))?;
            Ok(if is_zeros(&into[..count]) { Answer::Zeros(count) } else { Answer::Bytes(into[..count].into()) })
        });
        let answer = answer?;
        let bytes: &[u8] = match &answer {
            Answer::Bytes(bytes) => bytes,
            Answer::Zeros(count) => &vec![0; *count],
            _ => diverge(),
        };
        into.get_mut(..bytes.len()).unwrap_or_else(|| diverge()).copy_from_slice(bytes);
        Ok(bytes.len())
    }
    fn write_at(&mut self, file: File, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        self.touch(file, Change::Written(offset..offset + bytes.len() as u64));
        let write = |host: &mut dyn contract::Host| {
            Ok(on_file(host, file, |disk, file| disk.write_at(file, offset, bytes))? as u64)
        };
        self.number((file, offset, bytes), write).map(|count| count as usize)
    }
    fn truncate(&mut self, file: File, len: u64) -> Result<(), DiskError> {
        self.touch(file, Change::Resized);
        self.number((file, len), |host| on_file(host, file, |disk, file| disk.truncate(file, len)).and(Ok(0))).map(drop)
    }
    fn set_sparse(&mut self, file: File, is_sparse: bool) -> Result<(), DiskError> {
        self.number((file, is_sparse), |host| {
            on_file(host, file, |disk, file| disk.set_sparse(file, is_sparse)).and(Ok(0))
        })
        .map(drop)
    }
    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        self.number(file, |host| on_file(host, file, |disk, file| disk.len(file)))
    }
    fn sync(&mut self, file: File) -> Result<(), DiskError> {
        self.number(file, |host| on_file(host, file, |disk, file| disk.sync(file)).and(Ok(0))).map(drop)
    }
    fn sync_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.done(path, path, |disk, path| disk.sync_dir(path))
    }
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        let from = &*self.layout.stored(from);
        self.done(to, (from, to), |disk, to| disk.rename(from, to))
    }
    fn link(&mut self, existing: &str, to: &str) -> Result<(), DiskError> {
        let existing = &*self.layout.stored(existing);
        self.done(to, (existing, to), |disk, to| disk.link(existing, to))
    }
    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        self.done(path, path, |disk, path| disk.unlink(path))
    }
    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.done(path, path, |disk, path| disk.mkdir(path))
    }
    fn rmdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.done(path, path, |disk, path| disk.rmdir(path))
    }
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        let (volume, path) = (self.volume(path), &*self.layout.stored(path));
        let answer = self.ask(path, |host| volume.storage(host).list(path).map(|names| Answer::Names(names.into())));
        let Answer::Names(names) = answer? else { diverge() };
        Ok(names.to_vec())
    }
    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        let (volume, path) = (self.volume(path), &*self.layout.stored(path));
        let Answer::Stat(stat) = self.ask(path, |host| volume.storage(host).stat(path).map(Answer::Stat))? else {
            diverge()
        };
        Ok(Stat { inode: stat.inode + u64::from(volume.base()), ..stat })
    }
    fn space(&mut self) -> Result<Space, DiskError> {
        self.space_of(Volume::Disk)
    }
}
