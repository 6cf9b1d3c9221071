//! The watermark: how far the ledger is durable, written down for the other processes of this boot.
//!
//! A process that takes the lock over from a dead holder finds the last batch in the page cache and cannot know whether
//! its sync succeeded. The batch may have been acknowledged, and another sync proves nothing about pages that an
//! earlier one failed to write and marked clean. So a writer records how far it got, after the sync and before the
//! answer. The watermark itself is never synced: it is for processes that share the writer's page cache. After a boot
//! everything on the disk is durable, and a watermark from an earlier boot only helps to detect damage.
//!
//! The file has two slots of [`SLOT`] bytes, each a [sealed] object padded with spaces to a full line. A
//! writer fills the slot that does not hold the newest watermark, so a torn write never destroys the current one.

use super::line::number;
use crate::{Turn, sealed};
use component::shared::{Opened, Step};
use contract::disk::Stat;
use serde::de::{Deserialize, Deserializer, Error};
use std::io::Write;

/// The size of a slot in bytes.
pub const SLOT: usize = 256;

/// How far a ledger is durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
pub struct Watermark {
    /// The boot in which it was written; it counts in no other.
    #[serde(deserialize_with = "hex")]
    pub boot: u64,
    /// The inode of the ledger.
    pub inode: u64,
    /// All bytes before this one are durable.
    pub end: u64,
    /// The number of the last event among them.
    pub last: u64,
}

/// The content of the two slots.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Watermarks([Option<Watermark>; 2]);

impl Watermarks {
    /// Parses the slots; a torn one is `None`.
    pub fn parse(bytes: &[u8]) -> Watermarks {
        let slot = |nth: usize| {
            let slot = bytes.get(nth * SLOT..)?;
            let object = slot[..slot.len().min(SLOT)].trim_ascii_end();
            sealed::checksum_of_object(object)?;
            let object = std::str::from_utf8(object).ok()?;
            read_usual(object).or_else(|| serde_json::from_str(object).ok())
        };
        Watermarks([slot(0), slot(1)])
    }

    /// The newest watermark of that file in this boot, and its slot.
    pub fn newest(&self, boot: u64, inode: u64) -> Option<(usize, Watermark)> {
        let slots = (0..).zip(self.0).filter_map(|(slot, mark)| Some((slot, mark?)));
        slots.filter(|(_, mark)| (mark.boot, mark.inode) == (boot, inode)).max_by_key(|(_, mark)| mark.end)
    }

    /// How many events the file is known to have had, in any boot. For a missing or empty ledger the watermarks of all
    /// files count: whoever replaces a ledger on purpose removes them first.
    pub(super) fn events_of(&self, ledger: Option<Stat>) -> u64 {
        let applies = |mark: &&Watermark| ledger.is_none_or(|stat| stat.len == 0 || stat.inode == mark.inode);
        self.0.iter().flatten().filter(applies).map(|mark| mark.last).max().unwrap_or(0)
    }

    /// How far the file was durable in any boot; 0 if unknown.
    pub fn ever(&self, inode: u64) -> u64 {
        self.0.iter().flatten().filter(|mark| mark.inode == inode).map(|mark| mark.end).max().unwrap_or(0)
    }
}

/// Reads both slots.
pub fn read(turn: &mut Turn<'_>, file: &Opened) -> Step<Watermarks> {
    turn.part(&file.path, |turn| Ok(Watermarks::parse(&turn.read(file, 0, 2 * SLOT)?)))
}

/// Writes a watermark to a slot.
pub fn write(turn: &mut Turn<'_>, file: &Opened, slot: usize, mark: Watermark) -> Step<()> {
    turn.part(&file.path, |turn| turn.write(file, (slot * SLOT) as u64, &line(mark)))
}

/// Encodes a slot.
fn line(mark: Watermark) -> Vec<u8> {
    let Watermark { boot, inode, end, last } = mark;
    let mut line = Vec::with_capacity(SLOT);
    // Writing to a vector does not fail.
    let _ = write!(line, "{{\"boot\":\"{boot:016x}\",\"inode\":{inode},\"end\":{end},\"last\":{last}");
    sealed::seal_from(&mut line, 0);
    line.pop();
    line.resize(SLOT - 1, b' ');
    line.push(b'\n');
    line
}

/// A fast path for sealed objects that are laid out as [`line()`] does it. Gives what a JSON parser gives, or `None`.
fn read_usual(object: &str) -> Option<Watermark> {
    let (boot, rest) = object.strip_prefix("{\"boot\":\"")?.split_at_checked(16)?;
    let (inode, rest) = number(rest.strip_prefix("\",\"inode\":")?)?;
    let (end, rest) = number(rest.strip_prefix(",\"end\":")?)?;
    let (last, rest) = number(rest.strip_prefix(",\"last\":")?)?;
    (rest.len() == sealed::SEAL).then_some(Watermark { boot: u64::from_str_radix(boot, 16).ok()?, inode, end, last })
}

/// Reads a boot id from sixteen hexadecimal digits: as a JSON number, some languages would keep only 53 bits of it.
fn hex<'d, D: Deserializer<'d>>(from: D) -> Result<u64, D::Error> {
    u64::from_str_radix(<&str>::deserialize(from)?, 16).map_err(D::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MARK: Watermark = Watermark { boot: 0xb007, inode: 7, end: 420, last: 3 };

    #[test]
    fn a_slot_has_these_bytes() {
        let text = String::from_utf8(line(MARK)).unwrap();
        let expected = "{\"boot\":\"000000000000b007\",\"inode\":7,\"end\":420,\"last\":3,\"crc\":\"";
        assert!(text.starts_with(expected), "{text}");
        assert_eq!((text.len(), text.lines().count()), (SLOT, 1));
        let widest = Watermark { boot: u64::MAX, inode: u64::MAX, end: u64::MAX, last: u64::MAX };
        assert_eq!(Watermarks::parse(&line(widest)).newest(u64::MAX, u64::MAX), Some((0, widest)));
    }

    #[test]
    fn the_newest_of_this_boot_counts_and_a_torn_one_does_not() {
        let later = Watermark { end: 500, last: 4, ..MARK };
        let file = [line(MARK), line(later)].concat();
        assert_eq!(Watermarks::parse(&file).newest(0xb007, 7), Some((1, later)));
        assert_eq!(Watermarks::parse(&file).newest(1, 7), None, "another boot");
        assert_eq!(Watermarks::parse(&file).newest(0xb007, 8), None, "another file");
        assert_eq!((Watermarks::parse(&file).ever(7), Watermarks::parse(&file).ever(8)), (500, 0));
        let whole = line(later).trim_ascii_end().len();
        for cut in 0..whole {
            let torn = [&line(MARK)[..], &line(later)[..cut], &b"x".repeat(SLOT - cut)].concat();
            assert_eq!(Watermarks::parse(&torn).newest(0xb007, 7), Some((0, MARK)), "cut at {cut}");
        }
    }

    #[test]
    fn no_bytes_make_it_panic() {
        for length in 0..3 * SLOT {
            for filler in [0, b' ', b'{', b'}', 0xff] {
                assert_eq!(Watermarks::parse(&vec![filler; length]), Watermarks::default());
            }
        }
    }
}
