//! Symbolic links, named pipes and the files of Unix sockets, on a disk that has only ordinary files.
//!
//! Each is an empty file that has further names in a hidden directory, and those spell out what it is. They are durable
//! before the program's name exists. So a power loss treats that name like any other, and no damage to data can change
//! a link. They also keep the inode from being reused, and are never removed: a power loss may undo an `unlink`.

use crate::linux::Os;
use crate::linux::call::{Stop, exceed};
use crate::volume::{RECORDS, Volume};
use contract::Open;
use contract::disk::Storage;
use std::collections::BTreeMap;

/// Its entries are named `serial.part.text`. The parts of a link's target are in order; a socket has one empty part.
pub const REGISTER: &str = ".stormproof-links";
/// The text of a named pipe. No target is escaped in this way.
const FIFO: &str = "%f";
/// Leaves room for the numbers in a name of 255 bytes.
const PART_BYTES: usize = 240;
const SERIALS_MAX: u32 = 100_000;

#[derive(Clone)]
pub(crate) enum Special {
    Link(String),
    Socket,
    Fifo,
}

/// The contents of the hidden directories.
#[derive(Default)]
pub struct Specials {
    pub by_inode: BTreeMap<u64, Special>,
    hidden_names: BTreeMap<u64, u32>,
    /// By volume.
    is_loaded: [bool; 2],
    next_serial: u32,
}

impl Specials {
    /// Call it when another node may have added some to the disk.
    pub fn forget(&mut self) {
        *self = Specials::default();
    }

    /// How many names of an inode the program must not count as links.
    pub fn hidden_names(&self, inode: u64) -> u32 {
        self.hidden_names.get(&inode).copied().unwrap_or(0)
    }
}

/// A further name must be on the same file system.
fn register(volume: Volume) -> String {
    if volume == Volume::Disk { REGISTER.to_owned() } else { format!("{RECORDS}links") }
}

impl Os {
    /// Takes time only on a disk that has had a special file, and only once.
    pub(super) fn load_specials(&mut self, volume: Volume) -> Result<(), Stop> {
        if self.files.specials.is_loaded[volume as usize] {
            return Ok(());
        }
        let register = &register(volume);
        if self.outside.stat(register).is_ok() {
            let mut texts: BTreeMap<u64, String> = BTreeMap::new();
            let mut names = self.outside.list(register)?;
            names.sort();
            for name in names {
                let [serial, _, part] = name.splitn(3, '.').collect::<Vec<_>>()[..] else { continue };
                let Ok(serial @ ..SERIALS_MAX) = serial.parse::<u32>() else { continue };
                self.files.specials.next_serial = self.files.specials.next_serial.max(serial + 1);
                let inode = self.stat_stored(&format!("{register}/{name}"))?.inode;
                *self.files.specials.hidden_names.entry(inode).or_default() += 1;
                texts.entry(inode).or_default().push_str(part);
            }
            for (inode, text) in texts {
                let target = text.replace("%s", "/").replace("%p", "%");
                let special = match &*text {
                    "" => Special::Socket,
                    FIFO => Special::Fifo,
                    _ => Special::Link(target),
                };
                self.files.specials.by_inode.insert(inode, special);
            }
        }
        self.files.specials.is_loaded[volume as usize] = true;
        Ok(())
    }

    /// Creates a special file at a path that is free, and returns its inode.
    pub(super) fn create_special(&mut self, path: &str, special: Special, mode: i32) -> Result<u64, Stop> {
        self.check_writable(path)?;
        let register = &register(self.outside.volume(path));
        let serial = self.take_serial(register)?;
        let text = match &special {
            Special::Link(target) => target.replace('%', "%p").replace('/', "%s"),
            Special::Socket => String::new(),
            Special::Fifo => FIFO.to_owned(),
        };
        let mut names = vec![format!("{register}/{serial}.00.")];
        let mut used = 0;
        for letter in text.chars() {
            if used >= PART_BYTES {
                names.push(format!("{register}/{serial}.{:02}.", names.len()));
                used = 0;
            }
            names.last_mut().expect("there is a first name").push(letter);
            used += letter.len_utf8();
        }
        let file = self.outside.open(&names[0], Open::Create)?;
        self.outside.close(file);
        for name in &names[1..] {
            self.outside.link(&names[0], name)?;
        }
        self.outside.keep_names(&names[0])?;
        let inode = self.stat_stored(&names[0])?.inode;
        self.files.specials.by_inode.insert(inode, special);
        self.files.specials.hidden_names.insert(inode, names.len() as u32);
        self.prepare_parent(path)?;
        let linked = self.outside.link(&names[0], path);
        self.note_created(path, mode);
        Ok(linked.map(|()| inode)?)
    }

    fn take_serial(&mut self, register: &str) -> Result<u32, Stop> {
        let serial = self.files.specials.next_serial;
        if serial == SERIALS_MAX {
            let what =
                format!("creating more than {SERIALS_MAX} symbolic links, named pipes and socket files on one disk");
            return exceed(what, "shorten the workload: removed ones count too");
        } else if serial == 0 || self.outside.has_tmpfs && self.outside.stat(register).is_err() {
            if self.outside.stat(register).is_err() {
                self.outside.mkdir(register)?;
            }
            self.outside.keep_names(register)?;
        }
        self.files.specials.next_serial += 1;
        Ok(serial)
    }
}
