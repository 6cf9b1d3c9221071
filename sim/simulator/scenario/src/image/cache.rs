//! The unpacked images in the user's cache.
//!
//! An entry is a folder that is named after the digest, and appears by one rename. It has the tree `root` and the file
//! `about`: a checksum, the image's size, its configuration, and the owner and mode of each path. An alias is a link to an entry.
//!
//! Whoever unpacks or removes anything locks the cache's folder. Whoever uses an entry holds a shared lock on it.

use super::bundle::Bundle;
use super::error::Problem;
use super::layer;
use super::manifest::{self, Configuration, Manifest};
use super::stream::Digest;
use contract::program::{Image, Inode};
use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io::{self, IsTerminal, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// The version of an entry's format. It is part of the name, so that releases can share the cache.
const VERSION: u32 = 1;
/// Beyond this, the entries that were used longest ago are removed. Each build of an image makes a new one.
const BYTES_MAX: u64 = 20 << 30;
const DRAFT: &str = "draft-";

/// The locks on the entries that this process has opened. Its runs read them until it ends.
static IN_USE: Mutex<BTreeMap<PathBuf, File>> = Mutex::new(BTreeMap::new());

pub(super) struct Cache(pub PathBuf);

impl Cache {
    pub fn of_user() -> Result<Cache, Problem> {
        Ok(Cache(crate::programs::installation::user_cache().ok_or(Problem::NoCache)?.join("images")))
    }

    pub fn unwritable(&self, error: io::Error) -> Problem {
        Problem::Cache(self.0.clone(), error)
    }

    fn create(&self) -> io::Result<()> {
        // Images may have secrets.
        fs::DirBuilder::new().mode(0o700).recursive(true).create(&self.0)
    }

    /// A file without a name. It is here because `/tmp` is often too small for an image.
    pub fn scratch_file(&self) -> Result<File, Problem> {
        self.create().and_then(|()| tempfile::tempfile_in(&self.0)).map_err(|error| self.unwritable(error))
    }

    fn alias(&self, alias: &str) -> PathBuf {
        self.0.join(format!("alias-{:032x}.{VERSION}", xxh3_128(alias.as_bytes())))
    }

    pub fn load_alias(&self, alias: &str, written: &str) -> Option<Image> {
        load(&self.0.join(self.alias(alias).read_link().ok()?), written)
    }

    pub fn add_alias(&self, alias: &str, digest: &Digest) {
        // Without it the image is only read again.
        let _ = std::os::unix::fs::symlink(entry_name(digest), self.alias(alias));
    }

    pub fn load_or_unpack(&self, bundle: &Bundle, manifest: &Manifest, written: &str) -> Result<Image, Problem> {
        let entry = self.0.join(entry_name(&manifest.digest));
        if let Some(image) = load(&entry, written) {
            return Ok(image);
        }
        let lock = self.create().and_then(|()| File::open(&self.0)).map_err(|error| self.unwritable(error))?;
        // Some network file systems cannot lock a folder. There, commands may unpack side by side, and nothing is removed.
        let is_alone = lock.lock().is_ok();
        if let Some(image) = load(&entry, written) {
            return Ok(image);
        }
        if io::stderr().is_terminal() {
            let _ = writeln!(io::stderr(), "unpacking the image {written}");
        }
        if is_alone {
            self.remove_drafts();
        }
        let draft = self.draft().map_err(|error| self.unwritable(error))?;
        let (inodes, size) = layer::unpack(bundle, manifest, draft.path()).map_err(|problem| match problem {
            Problem::Cache(_, error) => self.unwritable(error),
            other => other,
        })?;
        if is_alone {
            // What is there now is damaged.
            let _ = self.remove(&entry);
            self.make_room(BYTES_MAX.saturating_sub(size));
        }
        let published = fs::write(draft.path().join("about"), encode(size, &manifest.document, &inodes))
            // After a power loss, an entry with empty files would be trusted for good.
            .and_then(|()| Ok(rustix::fs::syncfs(&lock)?))
            .and_then(|()| fs::rename(draft.path(), &entry));
        let vanished = || io::Error::other("the unpacked image cannot be read");
        load(&entry, written).ok_or_else(|| self.unwritable(published.err().unwrap_or_else(vanished)))
    }

    fn draft(&self) -> io::Result<tempfile::TempDir> {
        tempfile::Builder::new().prefix(DRAFT).tempdir_in(&self.0)
    }

    /// Renames it first, so that nobody finds half of an entry.
    fn remove(&self, entry: &Path) -> io::Result<()> {
        fs::rename(entry, self.draft()?.path())
    }

    /// Removes entries until the rest have at most this size. Those in use stay.
    pub fn make_room(&self, mut room: u64) {
        let paths = || self.0.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
        let mut entries = Vec::new();
        for path in paths().filter(|path| !path.is_symlink()) {
            if let Ok(mut about) = File::open(path.join("about")) {
                let mut head = [[0; 8]; 2];
                let _ = io::Read::read_exact(&mut about, head.as_flattened_mut());
                entries.push((about.metadata().and_then(|it| it.modified()).ok(), u64::from_le_bytes(head[1]), path));
            }
        }
        entries.sort();
        for (_, size, path) in entries.into_iter().rev() {
            if size > room
                && let Ok(about) = File::open(path.join("about"))
                && about.try_lock().is_ok()
            {
                let _ = self.remove(&path);
            }
            room = room.saturating_sub(size);
        }
        // These are the aliases of removed entries.
        for path in paths().filter(|path| !path.exists()) {
            let _ = fs::remove_file(path);
        }
    }

    /// Removes the drafts of commands that were killed. The caller has locked the cache.
    fn remove_drafts(&self) {
        for entry in self.0.read_dir().into_iter().flatten().flatten().filter(|entry| is_draft(&entry.path())) {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

fn is_draft(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_bytes().starts_with(DRAFT.as_bytes()))
}

fn entry_name(digest: &Digest) -> String {
    format!("{}.{VERSION}", digest.hex())
}

fn load(entry: &Path, written: &str) -> Option<Image> {
    let (path, root) = (entry.join("about"), entry.join("root"));
    let lock = File::open(&path).ok()?;
    if let Err(TryLockError::WouldBlock) = lock.try_lock_shared() {
        return None;
    }
    // This goes by the name again, since the entry may have been removed before it was locked.
    let image = decode(&fs::read(&path).ok()?)?;
    let root = root.canonicalize().ok()?;
    // Without a newer time it is only removed sooner.
    let _ = lock.set_modified(SystemTime::now());
    IN_USE.lock().unwrap_or_else(PoisonError::into_inner).insert(path, lock);
    Some(Image { written: written.to_owned(), root, ..image })
}

fn encode(size: u64, configuration: &[u8], inodes: &[(String, Inode)]) -> Vec<u8> {
    let mut body = [&size.to_le_bytes()[..], &(configuration.len() as u32).to_le_bytes(), configuration].concat();
    for (path, inode) in inodes {
        body.extend([inode.uid, inode.gid, inode.mode, path.len() as u32].map(u32::to_le_bytes).as_flattened());
        body.extend(path.as_bytes());
    }
    [&xxh3_64(&body).to_le_bytes()[..], &body].concat()
}

fn decode(bytes: &[u8]) -> Option<Image> {
    let (checksum, body) = bytes.split_first_chunk()?;
    (xxh3_64(body).to_le_bytes() == *checksum).then(|| decode_body(body))?
}

fn decode_body(body: &[u8]) -> Option<Image> {
    fn number(rest: &mut &[u8]) -> Option<u32> {
        Some(u32::from_le_bytes(rest.split_off(..4)?.try_into().ok()?))
    }
    fn bytes<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
        let len = number(rest)? as usize;
        rest.split_off(..len)
    }
    let rest = &mut body.get(size_of::<u64>()..)?;
    let (document, mut owners) = (bytes(rest)?, Vec::new());
    while !rest.is_empty() {
        let inode = Inode { uid: number(rest)?, gid: number(rest)?, mode: number(rest)? };
        owners.push((str::from_utf8(bytes(rest)?).ok()?.to_owned(), inode));
    }
    let Configuration { config, created, .. } = manifest::parse(document, "").ok()?;
    Some(Image {
        digest: Some(Digest::of(document).to_string()),
        owners: owners.into_iter().collect(),
        created: created.and_then(|time| time.parse().ok()).map(jiff::Timestamp::as_second),
        ..config.unwrap_or_default().into()
    })
}

pub(super) fn fuzz(bytes: &[u8]) {
    decode_body(bytes);
}
