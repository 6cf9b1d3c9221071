//! The files that make up an image, in a folder or in an uncompressed archive.

use super::error::Problem;
use super::stream::{BYTES_MAX, Digest, HEADER_BYTES_MAX, Rationed, too_many_bytes};
use super::tree::{LINKS_MAX, parts};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

/// For an index, a manifest or a configuration.
const DOCUMENT_BYTES_MAX: u64 = 8 << 20;
const MEMBERS_MAX: usize = 100_000;

pub(super) enum Bundle {
    Folder(PathBuf),
    Archive(File, BTreeMap<Vec<u8>, Member>),
}

pub(super) enum Member {
    Bytes {
        start: u64,
        len: u64,
    },
    /// `docker save` stores a repeated layer as a link. This path starts at the top of the archive.
    Link(Vec<u8>),
}

impl Bundle {
    /// Lists an archive. That reads only its headers.
    pub fn of_archive(mut file: File) -> Result<Bundle, Problem> {
        let size = file.metadata().map_err(Problem::Unreadable)?.len();
        if size > BYTES_MAX {
            return Err(too_many_bytes());
        }
        file.rewind().map_err(Problem::Unreadable)?;
        let (mut members, mut end, ration) = (BTreeMap::new(), 0, Cell::new(HEADER_BYTES_MAX));
        let mut archive = tar::Archive::new(Rationed { source: &file, ration: &ration });
        for (nth, entry) in archive.entries_with_seek().map_err(Problem::Unreadable)?.enumerate() {
            ration.set(HEADER_BYTES_MAX);
            let entry = entry.map_err(|error| match nth {
                0 => Problem::NoImage,
                _ => Problem::Damaged(format!("the archive is truncated or corrupt: {error}")),
            })?;
            if nth == MEMBERS_MAX {
                return Err(Problem::TooLarge(format!("{MEMBERS_MAX} files in an archive")));
            }
            let (name, kind) = (normal(&entry.path_bytes())?, entry.header().entry_type());
            let (start, len) = (entry.raw_file_position(), entry.size());
            end = start.saturating_add(len);
            let target = entry.link_name_bytes().unwrap_or_default();
            let member = match kind {
                tar::EntryType::Regular if end > size => {
                    return Err(Problem::Damaged(format!("the archive is truncated, in {}", name.escape_ascii())));
                }
                tar::EntryType::Regular => Member::Bytes { start, len },
                tar::EntryType::Link => Member::Link(target.into_owned()),
                tar::EntryType::Symlink => Member::Link([&name, &b"/../"[..], &target].concat()),
                _ => continue,
            };
            members.insert(name, member);
        }
        // The lists of images come last, and a whole archive ends with a block of zeros.
        let has_list = [&b"index.json"[..], b"manifest.json"].iter().any(|name| members.contains_key(*name));
        if !has_list && end > 0 && end.saturating_add(512) > size {
            return Err(Problem::Damaged("the archive is truncated".into()));
        }
        Ok(Bundle::Archive(file, members))
    }

    /// Returns `None` if there is no such file.
    pub fn open(&self, name: &str) -> Result<Option<Box<dyn Read + '_>>, Problem> {
        let mut name = normal(name.as_bytes())?;
        match self {
            Bundle::Folder(folder) => {
                let path = folder.join(OsStr::from_bytes(&name));
                match path.metadata() {
                    Ok(found) if found.is_file() => Ok(Some(Box::new(File::open(path).map_err(Problem::Unreadable)?))),
                    Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Err(Problem::Unreadable(error)),
                    _ => Ok(None),
                }
            }
            Bundle::Archive(file, members) => {
                for _ in 0..LINKS_MAX {
                    match members.get(&name) {
                        Some(Member::Link(target)) => name = normal(target)?,
                        Some(&Member::Bytes { start, len }) => return Ok(Some(Box::new(At(file, start).take(len)))),
                        None => break,
                    }
                }
                Ok(None)
            }
        }
    }

    pub fn require(&self, name: &str) -> Result<Box<dyn Read + '_>, Problem> {
        self.open(name)?.ok_or_else(|| lacks(name))
    }

    /// Reads a whole file, and verifies it if its name states a digest.
    pub fn document(&self, name: &str) -> Result<Option<Vec<u8>>, Problem> {
        let Some(file) = self.open(name)? else { return Ok(None) };
        let mut bytes = Vec::new();
        if file.take(DOCUMENT_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(Problem::Unreadable)? as u64
            > DOCUMENT_BYTES_MAX
        {
            return Err(Problem::TooLarge(format!("{} MiB for {name}", DOCUMENT_BYTES_MAX >> 20)));
        }
        if let Some(expected) = stated_digest(name.trim_suffix(".json")) {
            Digest::of(&bytes).verify(&expected, name)?;
        }
        Ok(Some(bytes))
    }
}

pub(super) fn lacks(name: &str) -> Problem {
    Problem::Damaged(format!("{name} is missing"))
}

/// The digest with which a name such as `blobs/sha256/HEX` ends.
pub(super) fn stated_digest(name: &str) -> Option<Digest> {
    Digest::from_hex(name.rsplit(['/', ':']).next()?)
}

fn normal(path: &[u8]) -> Result<Vec<u8>, Problem> {
    Ok(parts(path)?.join(&b'/'))
}

/// Reads a file from a position of its own.
struct At<'a>(&'a File, u64);

impl Read for At<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.0.read_at(buffer, self.1)?;
        self.1 += len as u64;
        Ok(len)
    }
}
