//! An object store on one disk, for clusters without an S3.
//!
//! Each object is a file of its own, which appears whole and durable or not at all ([`log::Segment`]). It begins with
//! a record that has only the key, a sector apart from the one that has the contents too. So damage to one sector leaves
//! the store certain of which object it has lost. Absence is only reported if every file could be read.
//!
//! Before it answers anything, the store reads all its files, a few at a time, and writes the newest one again: the last
//! sync of its name may have failed, and then the next sync may report success without writing it. The store is meant for
//! gigabytes; for more, use a real object store.

use crate::fact::Fact;
use crate::objects::{Answer, Ask};
use component::{Call, Ctx, Service};
use contract::fact::Meaning;
use contract::{Blob, Disk, DiskError, Duration, Halt, limit, mark};
use log::{Failure, Name, Names, Reserve, Segment};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

component::config! {
    /// Configuration of an object store.
    pub struct Config {
        list_keys: usize = count(1_000, 1..=10_000, "the most keys in one page of a listing"),
        /// End-to-end checks exist because of such objects. Only builds with planted defects make them.
        mangled: u64 = count(0, 0..=1_000, "objects out of a thousand that are stored cut or altered, as by a faulty proxy"),
    }
}

/// The base name of the objects' files.
const OBJECT: &str = "object";
/// Files that are read in one turn.
const TURN_FILES: usize = 8;
/// Requests that wait until all files were read, at most. Others are dropped, and come again.
const WAITING_MAX: usize = 100;
/// The distance between the two records of a file: one device fault cannot destroy both.
const SECTOR: usize = 512;
/// The largest size of a reply without its keys or bytes.
const ENVELOPE_BYTES: usize = 64;
/// The longest encoding of a key's length.
const LENGTH_BYTES: usize = 5;

/// The key of an object, and its contents.
type Content = (String, Blob);

/// An object store.
#[derive(Clone, Debug)]
pub struct Store {
    config: Arc<Config>,
    names: Names,
    /// The file of each object.
    objects: BTreeMap<String, Name>,
    /// Files that were not looked at since the start, oldest first.
    new: VecDeque<Name>,
    /// Requests that wait until there are none, and then for their turn.
    waiting: VecDeque<component::Request<Ask>>,
    /// Files that could not be read yet, or written again.
    unread: VecDeque<Name>,
    /// The number of the newest file at boot.
    doubtful: u64,
    reserve: Reserve,
}

impl Service for Store {
    type Config = Config;
    type Heard = component::Request<Ask>;
    /// Time to look at more files.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        assert!(config.list_keys > 0, "a listing makes progress");
        let mut names = Names::new(ctx.random());
        let new: VecDeque<Name> = names.find(OBJECT, &mut ctx.disk()).map_err(refused)?.into();
        // Objects whose deletion was cut short must not come back.
        ctx.disk().sync_dir(".").map_err(refused)?;
        let doubtful = new.back().map_or(0, |newest| newest.number);
        ctx.emit(Fact::Began {});
        ctx.set_timer((), Duration::ZERO);
        Ok(Store {
            config: Arc::clone(config),
            names,
            objects: BTreeMap::new(),
            new,
            waiting: VecDeque::new(),
            unread: VecDeque::new(),
            doubtful,
            reserve: Reserve::default(),
        })
    }

    fn hear(&mut self, heard: component::Request<Ask>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.new.is_empty() && self.waiting.is_empty() {
            return self.serve(heard, ctx);
        }
        if self.waiting.len() < limit!(ctx, WAITING_MAX, 2) {
            self.waiting.push_back(heard);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.new.is_empty() {
            // One in a turn: on a slow disk, all of them together would keep the store busy for minutes.
            if let Some(heard) = self.waiting.pop_front() {
                self.serve(heard, ctx)?;
            }
        } else {
            let turn = self.new.len().min(limit!(ctx, TURN_FILES, 1));
            let names = self.new.drain(..turn).collect();
            self.identify(names, true, ctx)?;
        }
        if !(self.new.is_empty() && self.waiting.is_empty()) {
            ctx.set_timer((), Duration::ZERO);
        }
        Ok(())
    }
}

impl Store {
    fn serve(&mut self, heard: component::Request<Ask>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        assert!(self.new.is_empty(), "the store knows its files before it answers");
        let component::Request { call, question } = heard;
        let payload_bytes = ctx.message_bytes_max().saturating_sub(ENVELOPE_BYTES).max(1);
        match question {
            Ask::Put { key, bytes } => self.put(call, key, &bytes, ctx)?,
            Ask::Get { key, from, len } => self.get(call, &key, from, len.min(payload_bytes as u64), ctx)?,
            Ask::List { after } => call.reply(self.list(after, payload_bytes), ctx),
            Ask::Delete { keys } => self.delete(call, keys, ctx)?,
        }
        Ok(())
    }

    /// Reads the keys of these files.
    fn identify(&mut self, names: Vec<Name>, is_first_look: bool, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        for name in names {
            let found = read(name, &mut ctx.disk());
            if is_first_look && matches!(found, Ok(None | Some((_, None)))) {
                ctx.mark(mark!("objects.file_damaged", file = name.to_string()).with_meaning(Meaning::Damage));
            }
            let Ok(Some((key, bytes))) = found else {
                self.unread.push_back(name);
                continue;
            };
            let known = self.objects.get(&key).copied();
            let kept = match (known.filter(|known| known.number > name.number), bytes) {
                (Some(newer), _) => Ok(newer),
                (None, Some(bytes)) if name.number == self.doubtful => self.renew(name, &(key.clone(), bytes), ctx),
                (None, _) => Ok(name),
            };
            match kept {
                Ok(kept) => {
                    // A start that was cut short leaves two files of one object, and so does a request that came again
                    // while the first file could not be read. If the removal fails, the next start repeats it.
                    for other in [Some(name), known].into_iter().flatten().filter(|other| *other != kept) {
                        let _ = ctx.disk().unlink(&other.to_string());
                    }
                    self.objects.insert(key.clone(), kept);
                    ctx.emit(Fact::Stored { key });
                }
                Err(Failure::Refused(_)) => self.unread.push_back(name),
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    /// The file of an object. If there is none, looks again at files that could not be read.
    fn find(&mut self, key: &str, ctx: &mut Ctx<'_, Self>) -> Result<Option<Name>, Failure> {
        if !self.objects.contains_key(key) && !self.unread.is_empty() {
            let again = self.unread.len().min(TURN_FILES);
            let names = self.unread.drain(..again).collect();
            self.identify(names, false, ctx)?;
        }
        Ok(self.objects.get(key).copied())
    }

    /// Gives an object a name that is surely durable. On a full disk, its file is renamed instead of copied.
    fn renew(&mut self, name: Name, content: &Content, ctx: &mut Ctx<'_, Self>) -> Result<Name, Failure> {
        match self.create(content, ctx) {
            Err(Failure::Refused(DiskError::NoSpace)) => {}
            copied => return copied,
        }
        let (mut file, _) = Segment::open::<Content>(name, &mut ctx.disk()).map_err(Failure::Refused)?;
        let confirmed = file.confirm_name(&mut self.names, &mut ctx.disk()).map(|()| *file.name());
        file.close(&mut ctx.disk());
        confirmed
    }

    /// Creates the file of an object.
    fn create(&mut self, content: &Content, ctx: &mut Ctx<'_, Self>) -> Result<Name, Failure> {
        let file = Segment::create(self.names.next(OBJECT), &mut ctx.disk(), |draft| {
            draft.add(&[(&content.0, Blob::from(Vec::new()))])?;
            draft.add_apart(SECTOR, std::slice::from_ref(content))
        })?;
        let name = *file.name();
        file.close(&mut ctx.disk());
        Ok(name)
    }

    fn put(&mut self, call: Call<Ask>, key: String, bytes: &Blob, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let existing = self.find(&key, ctx)?;
        if existing.is_some_and(|name| !is_damaged(name, &mut ctx.disk())) {
            call.reply(Answer::Exists, ctx);
            return Ok(());
        }
        if !self.reserve.admits((bytes.len() + 2 * key.len() + SECTOR) as u64, ctx) {
            ctx.mark(mark!("objects.put_refused", error = DiskError::NoSpace.to_string()));
            return Ok(());
        }
        let content = (key, self.received(bytes, ctx));
        match self.create(&content, ctx) {
            Ok(name) => {
                if let Some(damaged) = existing {
                    // If the removal fails, the next start prefers the newer file.
                    let _ = ctx.disk().unlink(&damaged.to_string());
                    ctx.mark(mark!("objects.repaired", key = content.0.as_str()));
                }
                self.objects.insert(content.0.clone(), name);
                ctx.emit(Fact::Stored { key: content.0 });
                call.reply(Answer::Stored, ctx);
            }
            Err(Failure::Refused(error)) => ctx.mark(mark!("objects.put_refused", error = error.to_string())),
            Err(Failure::TooLong) => call.reply(Answer::TooLong, ctx),
            // The file may exist. The next boot finds out.
            Err(failure) => return Err(failure.into()),
        }
        Ok(())
    }

    /// The bytes of an upload, damaged if the knob `mangled` says so.
    fn received(&self, bytes: &Blob, ctx: &mut Ctx<'_, Self>) -> Blob {
        if !cfg!(feature = "planted")
            || self.config.mangled == 0
            || ctx.random_below(1_000) >= self.config.mangled
            || bytes.is_empty()
        {
            return bytes.clone();
        }
        ctx.mark(mark!("objects.mangled"));
        let at = ctx.random_below(bytes.len() as u64) as usize;
        let mut bytes = bytes.to_vec();
        if ctx.random_below(2) == 0 {
            bytes.truncate(at);
        } else {
            bytes[at] ^= 1 << ctx.random_below(8);
        }
        bytes.into()
    }

    fn get(&mut self, call: Call<Ask>, key: &str, from: u64, len: u64, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(name) = self.find(key, ctx)? else {
            let certain = self.unread.is_empty();
            call.reply(if certain { Answer::Absent } else { Answer::Damaged }, ctx);
            return Ok(());
        };
        match read(name, &mut ctx.disk()) {
            Ok(Some((_, Some(bytes)))) => {
                let of = bytes.len() as u64;
                let start = from.min(of);
                let end = from.saturating_add(len).min(of);
                call.reply(Answer::Bytes { bytes: bytes[start as usize..end as usize].into(), of }, ctx);
            }
            Ok(_) => {
                ctx.mark(mark!("objects.damaged", key = key).with_meaning(Meaning::Damage));
                call.reply(Answer::Damaged, ctx);
            }
            Err(DiskError::Io) => {
                // Whether that lasts is unknown. A reader has another snapshot, and should not wait for this one.
                ctx.mark(mark!("objects.unreadable", key = key));
                call.reply(Answer::Damaged, ctx);
            }
            Err(error) => ctx.mark(mark!("objects.get_refused", error = error.to_string())),
        }
        Ok(())
    }

    fn list(&self, after: String, payload_bytes: usize) -> Answer {
        let mut keys = self.objects.range((Bound::Excluded(after), Bound::Unbounded)).map(|(key, _)| key.clone());
        let mut bytes = 0;
        let fits = |key: &String| {
            bytes += key.len() + LENGTH_BYTES;
            bytes <= payload_bytes
        };
        let fitting = keys.clone().take(self.config.list_keys).take_while(fits).count();
        let page: Vec<String> = keys.by_ref().take(fitting.max(1)).collect();
        assert!(page.is_sorted(), "keys are listed in order");
        Answer::Keys { keys: page, more: keys.next().is_some() }
    }

    fn delete(&mut self, call: Call<Ask>, keys: Vec<String>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let known: Vec<String> = keys.into_iter().filter(|key| self.objects.contains_key(key)).collect();
        for key in &known {
            match ctx.disk().unlink(&self.objects[key].to_string()) {
                Ok(()) | Err(DiskError::NotFound) => {}
                Err(error) => {
                    // Those that are gone already are not found when the request comes again.
                    ctx.mark(mark!("objects.delete_refused", error = error.to_string()));
                    return Ok(());
                }
            }
        }
        if !known.is_empty() {
            ctx.disk().sync_dir(".").map_err(refused)?;
            let before = self.objects.len();
            self.objects.retain(|key, _| !known.contains(key));
            assert!(self.objects.len() < before, "what was there is gone");
            ctx.emit(Fact::Deleted { keys: known });
        }
        call.reply(Answer::Deleted, ctx);
        Ok(())
    }
}

/// Reads all objects of a stopped store.
///
/// # Errors
/// The first file that is damaged.
pub fn verify(disk: &mut Disk<'_>) -> Result<(), Halt> {
    match Names::new(0).find(OBJECT, disk)?.into_iter().find(|name| is_damaged(*name, disk)) {
        Some(name) => Err(Halt::new(format!("{name} is damaged"))),
        None => Ok(()),
    }
}

/// Reads the key of a file and, if they are whole, the contents; `None` if not even the key can be read.
fn read(name: Name, disk: &mut Disk<'_>) -> Result<Option<(String, Option<Blob>)>, DiskError> {
    let (file, contents) = Segment::open::<Content>(name, disk)?;
    file.close(disk);
    let mut read = None;
    for (number, (key, bytes)) in contents.numbered() {
        read = Some((key, (number == 2).then_some(bytes)));
    }
    Ok(read)
}

/// Whether a reader of this file would get [`Answer::Damaged`].
fn is_damaged(name: Name, disk: &mut Disk<'_>) -> bool {
    matches!(read(name, disk), Ok(None | Some((_, None))) | Err(DiskError::Io))
}

fn refused(error: DiskError) -> Halt {
    Failure::Refused(error).into()
}
