//! File names. A log file's name holds everything about the file except its entries.
//!
//! `bank.log-7-6-1-61-9f3c5a01` is file 7 of `bank.log`. It follows file 6 and holds the entries from 61 on, replacing
//! any other file's copy of them. Entries below 1 are no longer needed. The last part is random. Together with the
//! file's number it identifies the file, and the checksum of each record covers both.
//!
//! Directory entries change atomically, so a name is either complete or absent. Recovery therefore knows which files
//! belong to the log before it reads any of them (`live`).

use crate::failure::Failure;
use contract::{Disk, DiskError};
use std::fmt::{self, Write};

const TAIL_SUFFIX: &str = "-cut";

/// The name of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Name {
    /// The log that it belongs to.
    pub log: &'static str,
    /// Higher for newer files.
    pub number: u64,
    /// The number of the preceding file, or 0 for none.
    pub previous: u64,
    /// Entries below this are no longer needed.
    pub start: u64,
    /// Its first entry.
    pub first: u64,
    salt: u64,
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Name { log, number, previous, start, first, salt } = self;
        write!(f, "{log}-{number}-{previous}-{start}-{first}-{salt:08x}")
    }
}

impl Name {
    /// Like `to_string`, which would grow its text several times.
    pub(crate) fn path(&self) -> String {
        let mut path = String::with_capacity(self.log.len() + 40);
        let _ = write!(path, "{self}");
        path
    }

    fn parse(log: &'static str, path: &str) -> Option<Name> {
        let mut parts = path.strip_prefix(log)?.strip_prefix('-')?.split('-');
        let mut field = |radix| u64::from_str_radix(parts.next()?, radix).ok();
        let name = Name {
            log,
            number: field(10)?,
            previous: field(10)?,
            start: field(10)?,
            first: field(10)?,
            salt: field(16)?,
        };
        // The file will be opened by this name, so no other spelling of it counts.
        (name.path() == path).then_some(name)
    }

    /// Added to record offsets in checksums. Values of different files are far apart.
    pub(crate) fn checksum_base(&self) -> u64 {
        // 2^64 divided by the golden ratio spreads small multiples evenly.
        (self.salt ^ self.number).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }

    /// The file's name until it is complete.
    pub(crate) fn draft(&self) -> String {
        [self.log, "-new"].concat()
    }

    /// Hard-links the file to its name plus `-damaged`, so that its bytes survive its removal. The link becomes durable
    /// when the next file is created.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn set_aside(&self, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        match disk.link(&self.to_string(), &format!("{self}-damaged")) {
            Err(DiskError::Exists) => Ok(()),
            other => other,
        }
    }

    /// Where [`crate::Segment::keep_tail`] copies the file's torn tail.
    pub(crate) fn tail(&self) -> String {
        format!("{self}{TAIL_SUFFIX}")
    }

    /// The files of this log whose tails were kept, oldest first.
    pub(crate) fn with_kept_tails(&self, disk: &mut Disk<'_>) -> Result<Vec<Name>, DiskError> {
        list(self.log, TAIL_SUFFIX, disk)
    }

    /// The error for a loss in this file that starts at `entry`.
    pub(crate) fn damaged_at(&self, entry: u64) -> Failure {
        Failure::Damaged { file: self.path(), entry }
    }

    /// The error for an intact file that this build cannot read.
    pub(crate) fn of_other_version(&self, why: String) -> Failure {
        Failure::OtherVersion { file: self.path(), why }
    }

    /// The directory of the file.
    pub(crate) fn folder(&self) -> &'static str {
        folder_and_base(self.log).0
    }
}

/// The names of `log` that its directory has with `suffix` behind them, oldest first.
fn list(log: &'static str, suffix: &str, disk: &mut Disk<'_>) -> Result<Vec<Name>, DiskError> {
    let (folder, base) = folder_and_base(log);
    let mut names = Vec::new();
    for path in disk.list(folder)? {
        if let Some(name) = path.strip_suffix(suffix).and_then(|path| Name::parse(base, path)) {
            names.push(Name { log, ..name });
        }
    }
    names.sort_by_key(|name| name.number);
    Ok(names)
}

fn folder_and_base(log: &'static str) -> (&'static str, &'static str) {
    log.rsplit_once('/').unwrap_or((".", log))
}

/// Finds the files of a log and generates unique names for new ones.
#[derive(Clone, Copy, Debug)]
pub struct Names {
    /// The highest file number that was found or given out.
    highest: u64,
    salt: u64,
}

impl Names {
    /// `random` distinguishes files of this process start from those of others.
    pub fn new(random: u64) -> Self {
        Names { highest: 0, salt: random >> 32 }
    }

    /// The files of a log, oldest first.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn find(&mut self, log: &'static str, disk: &mut Disk<'_>) -> Result<Vec<Name>, DiskError> {
        let names = list(log, "", disk)?;
        if let Some(newest) = names.last() {
            self.highest = self.highest.max(newest.number);
        }
        Ok(names)
    }

    /// Names a new file that has no predecessor. Call [`Names::find`] for the log first.
    pub fn next(&mut self, log: &'static str) -> Name {
        self.following(log, 0, 1, 1)
    }

    /// Gives a file the next number. Its salt changes with it, so that the checksums of its records stay valid.
    pub(crate) fn renumber(&mut self, old: Name) -> Name {
        assert!(old.number <= self.highest, "the file was found before");
        self.highest += 1;
        let name = Name { number: self.highest, salt: old.salt ^ old.number ^ self.highest, ..old };
        assert!(name.checksum_base() == old.checksum_base(), "the records stay valid");
        name
    }

    /// Names a new file with the entries from `first` on, in a log that begins at `start`.
    pub(crate) fn following(&mut self, log: &'static str, previous: u64, start: u64, first: u64) -> Name {
        assert!(start <= first, "a file holds no entry that is not needed");
        assert!(previous <= self.highest, "a file follows one that is there");
        self.highest += 1;
        Name { log, number: self.highest, previous, start, first, salt: self.salt }
    }
}

/// Selects the files that make up the log, oldest first. Each counts up to the first entry of the next. All other files
/// were replaced, but their removal was not durable.
///
/// # Errors
/// The file whose predecessor is missing.
pub(crate) fn live(found: &[Name]) -> Result<Vec<Name>, Name> {
    let Some(newest) = found.last() else { return Ok(Vec::new()) };
    let mut live = vec![*newest];
    let mut oldest = newest;
    while oldest.first > newest.start {
        let previous = found.iter().find(|name| name.number == oldest.previous && name.first < oldest.first);
        oldest = previous.ok_or(*oldest)?;
        live.push(*oldest);
    }
    live.reverse();
    Ok(live)
}

#[cfg(test)]
mod tests {
    use super::{Name, live};

    #[test]
    fn a_name_is_read_back_and_no_other_is() {
        let name = Name { log: "bank.log", number: 7, previous: 6, start: 1, first: 61, salt: 0x9f3c_5a01 };
        assert_eq!(name.to_string(), "bank.log-7-6-1-61-9f3c5a01");
        assert_eq!(Name::parse("bank.log", &name.to_string()), Some(name));
        let other_spellings = ["-7-6-1-61", "-07-6-1-61-9f3c5a01", "-7-6-1-61-9F3c5a01", "-7-6-1-61-9f3c5a01-1"];
        for other in ["", "-new"].into_iter().chain(other_spellings) {
            assert_eq!(Name::parse("bank.log", &format!("bank.log{other}")), None, "{other}");
        }
        assert_eq!(Name::parse("bank", &name.to_string()), None);
    }

    /// Checks which files count. Each is given by its predecessor, start and first entry.
    fn check(found: &[(u64, u64, u64)], expected: Result<&[u64], u64>) {
        let name = |(number, &(previous, start, first))| Name { log: "log", number, previous, start, first, salt: 0 };
        let found: Vec<Name> = (1..).zip(found).map(name).collect();
        let numbers = live(&found).map(|live| live.iter().map(|name| name.number).collect::<Vec<u64>>());
        assert_eq!(numbers.as_deref().map_err(|name| name.number), expected, "{found:?}");
    }

    #[test]
    fn a_log_is_its_newest_file_and_what_that_follows() {
        check(&[], Ok(&[]));
        check(&[(0, 1, 1)], Ok(&[1]));
        check(&[(0, 1, 1), (1, 1, 9), (2, 1, 17)], Ok(&[1, 2, 3]));
        check(&[(0, 1, 1), (1, 1, 9), (1, 1, 9)], Ok(&[1, 3]));
        check(&[(0, 1, 1), (1, 1, 5), (1, 1, 9)], Ok(&[1, 3]));
        check(&[(0, 1, 1), (1, 1, 9), (0, 1, 1)], Ok(&[3]));
        check(&[(0, 1, 1), (7, 1, 9)], Err(2));
    }

    #[test]
    fn files_below_the_start_do_not_count() {
        check(&[(0, 1, 1), (1, 1, 9), (2, 9, 17)], Ok(&[2, 3]));
        check(&[(0, 1, 1), (1, 1, 9), (2, 10, 17)], Ok(&[2, 3]));
        check(&[(0, 1, 1), (1, 1, 9), (2, 17, 17)], Ok(&[3]));
    }
}
