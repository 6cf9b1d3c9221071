//! The key of the placeholders, and the values behind them, in a folder that gateways can share.
//!
//! Each client has one append-only file per period, with one encrypted value per line. The file's key is derived from
//! the folder's key and the client's credentials, which are not stored. Values are synced before a request leaves that
//! the service stores. The client sends any other value again when it needs it.
//!
//! Each upload in parts has such a file too, with the ends of its parts. So has each destination, with the hashes of
//! the secrets that it wrote into signed content.

use super::failure;
use client::cli::{Failure, USAGE};
use contract::Wall;
use data_encoding::BASE64;
use outbound::placeholder::Values;
use outbound::signed::Mark;
use outbound::upload::Part;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use stormproof_node::node;

/// The folder's name in the cluster's data.
const FOLDER: &str = "placeholders";
/// The format's version. It is authenticated with each line.
const FORMAT: &str = "placeholders/1";
/// A value is kept for the period in which it was last sent, and the next.
const PERIOD_NANOS: i64 = 30 * 86_400 * 1_000_000_000;
/// A client's file stops growing at this size.
const FILE_BYTES: u64 = 32 << 20;
/// The most that one request adds unless the service stores it, so that a single address list does not fill the file.
const REQUEST_BYTES: usize = 256 << 10;
/// A destination's file stops growing at this size, which holds about 10,000 hashes.
const MARKS_BYTES: u64 = 1 << 20;
/// The cache is emptied when it has read so much.
const CACHE_BYTES: u64 = 4 * FILE_BYTES;
/// The bytes that a client without values counts towards [`CACHE_BYTES`].
const CLIENT_BYTES: u64 = 1_024;

pub(super) struct Vault {
    pub(super) key: [u8; 32],
    folder: PathBuf,
    cache: Mutex<Cache>,
}

/// The key of one client's values.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Owner([u8; 32]);

#[derive(Default)]
struct Cache {
    period: i64,
    bytes: u64,
    clients: BTreeMap<Owner, Loaded>,
}

#[derive(Default)]
struct Loaded {
    values: Arc<Values>,
    /// The placeholders in this period's file.
    current: BTreeSet<String>,
    /// How far the files of the previous and of this period have been read.
    offsets: [u64; 2],
}

impl Vault {
    /// Creates the folder and its key if there are none.
    pub(super) fn open(data: &Path) -> io::Result<Vault> {
        let folder = data.join(FOLDER);
        let key = create(data, &folder).and_then(|()| read_key(&folder));
        let key = key.map_err(|error| io::Error::other(format!("{}: {error}", folder.display())))?;
        Ok(Vault { key, folder, cache: Mutex::default() })
    }

    /// Where the values are. Only its owner can read it.
    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// The client that these names and credentials identify.
    pub(super) fn owner<'p>(&self, identity: impl IntoIterator<Item = &'p [u8]>) -> Owner {
        let mut hasher = blake3::Hasher::new_derive_key("stormproof outbound values of a client");
        hasher.update(&self.key);
        for part in identity {
            hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
        }
        Owner(hasher.finalize().into())
    }

    /// The values that a client has sent through any gateway with this folder.
    pub(super) fn recall(&self, owner: Owner, now: Wall) -> io::Result<Arc<Values>> {
        self.with(owner, now, |loaded| Ok(Arc::clone(&loaded.values)))
    }

    /// Stores the new values of a request, or as many as fit.
    pub(super) fn remember(&self, owner: Owner, placeholders: &BTreeMap<String, String>, now: Wall) -> io::Result<()> {
        self.add(owner, placeholders, now, false)
    }

    /// Stores all values of a request durably. If they exceed the quota, it stores none.
    pub(super) fn keep(&self, owner: Owner, placeholders: &BTreeMap<String, String>, now: Wall) -> io::Result<()> {
        self.add(owner, placeholders, now, true)?;
        self.sync(&self.path(owner, now.0 / PERIOD_NANOS))
    }

    fn add(&self, owner: Owner, placeholders: &BTreeMap<String, String>, now: Wall, needs_all: bool) -> io::Result<()> {
        if placeholders.is_empty() {
            return Ok(());
        }
        self.with(owner, now, |loaded| {
            let left = FILE_BYTES.saturating_sub(loaded.offsets[1]) as usize;
            let room = if needs_all { left } else { left.min(REQUEST_BYTES) };
            let mut lines = String::new();
            let mut skipped = 0;
            for (value, placeholder) in placeholders.iter().filter(|(_, it)| !loaded.current.contains(*it)) {
                match lines.len() + value.len() < room {
                    true => lines += &owner.encrypt(value, placeholder)?,
                    false => skipped += 1,
                }
            }
            if !lines.is_empty() && (skipped == 0 || !needs_all) {
                append(&self.path(owner, now.0 / PERIOD_NANOS), &lines)?;
            }
            match skipped {
                0 => Ok(()),
                _ => {
                    Err(io::Error::new(ErrorKind::FileTooLarge, format!("{skipped} values exceed the client's quota")))
                }
            }
        })
    }

    /// Stores the ends of a part, and returns those of its upload's other parts.
    pub(super) fn add_part(&self, client: Owner, part: &Part<'_>, now: Wall) -> io::Result<Vec<Vec<u8>>> {
        let upload = self.owner([&client.0[..], part.upload.as_bytes()]);
        let period = now.0 / PERIOD_NANOS;
        // Writing comes first, so that of two simultaneous parts at least one sees the other.
        append(&self.path(upload, period), &upload.encrypt(&BASE64.encode(&part.ends), "part")?)?;
        self.sync(&self.path(upload, period))?;
        let mut others = self.read_all(upload, period)?;
        // A part that is sent again does not follow itself.
        others.retain(|ends| *ends != part.ends);
        Ok(others)
    }

    /// The owner of the secrets that the destination at this address has written. No client's name has a slash.
    pub(super) fn destination(&self, url: &str) -> Owner {
        self.owner([url.as_bytes()])
    }

    /// The secrets that a destination has written into signed content.
    pub(super) fn marks(&self, destination: Owner, now: Wall) -> io::Result<BTreeSet<Mark>> {
        let all = self.read_all(destination, now.0 / PERIOD_NANOS)?;
        Ok(all.into_iter().filter_map(|mark| mark.try_into().ok()).collect())
    }

    /// Adds to them durably, because only a new conversation makes up for a lost one.
    pub(super) fn add_marks(&self, destination: Owner, marks: &[Mark], now: Wall) -> io::Result<()> {
        let path = self.path(destination, now.0 / PERIOD_NANOS);
        if path.metadata().is_ok_and(|file| file.len() >= MARKS_BYTES) {
            return Err(io::Error::new(ErrorKind::FileTooLarge, format!("{} is full", path.display())));
        }
        let lines = marks.iter().map(|mark| destination.encrypt(&BASE64.encode(mark), "signed"));
        append(&path, &lines.collect::<io::Result<String>>()?)?;
        self.sync(&path)
    }

    /// The entries of an upload or a destination.
    fn read_all(&self, owner: Owner, period: i64) -> io::Result<Vec<Vec<u8>>> {
        let mut entries = Vec::new();
        for written in [period - 1, period] {
            for line in lines_after(&self.path(owner, written), 0)?.split(|byte| *byte == b'\n') {
                entries.extend(owner.decrypt(line).and_then(|(entry, _)| BASE64.decode(entry.as_bytes()).ok()));
            }
        }
        Ok(entries)
    }

    fn sync(&self, path: &Path) -> io::Result<()> {
        File::open(path)?.sync_data()?;
        File::open(&self.folder)?.sync_all()
    }

    /// Deletes the files of past periods. Requests read none of them, and do not wait for this.
    pub(super) fn expire(&self, now: Wall) {
        let period = now.0 / PERIOD_NANOS;
        // An idle gateway must forget the expired values too.
        drop(self.cache(period));
        for path in fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
            let written = path.extension().and_then(|it| it.to_str()?.strip_prefix("values-")?.parse::<i64>().ok());
            if written.is_some_and(|written| written < period - 1)
                && let Err(error) = fs::remove_file(&path)
                && error.kind() != ErrorKind::NotFound
            {
                tracing::warn!("{} has expired and cannot be deleted: {error}", path.display());
            }
        }
    }

    /// Locks the cache, and empties it if it is from another period.
    fn cache(&self, period: i64) -> MutexGuard<'_, Cache> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        if cache.period != period {
            *cache = Cache { period, ..Cache::default() };
        }
        cache
    }

    /// Reads what was appended to a client's files, and then calls `then`.
    fn with<T>(&self, owner: Owner, now: Wall, then: impl FnOnce(&Loaded) -> io::Result<T>) -> io::Result<T> {
        let Cache { period, bytes, clients } = &mut *self.cache(now.0 / PERIOD_NANOS);
        if *bytes > CACHE_BYTES {
            (*bytes, *clients) = Default::default();
        }
        *bytes += if clients.contains_key(&owner) { 0 } else { CLIENT_BYTES };
        let loaded = clients.entry(owner).or_default();
        for (written, offset) in (*period - 1..).zip(&mut loaded.offsets) {
            let lines = lines_after(&self.path(owner, written), *offset)?;
            if lines.is_empty() {
                continue;
            }
            *offset += lines.len() as u64;
            *bytes += lines.len() as u64;
            let pairs: Vec<_> = lines.split(|byte| *byte == b'\n').filter_map(|line| owner.decrypt(line)).collect();
            if written == *period {
                loaded.current.extend(pairs.iter().map(|(_, placeholder)| placeholder.clone()));
            }
            Arc::make_mut(&mut loaded.values).add(pairs);
        }
        then(loaded)
    }

    fn path(&self, owner: Owner, period: i64) -> PathBuf {
        self.folder.join(format!("{:.32}.values-{period}", blake3::hash(&owner.0).to_hex()))
    }
}

impl Owner {
    fn cipher(self) -> LessSafeKey {
        LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &self.0).unwrap_or_else(|_| unreachable!("32 bytes")))
    }

    fn encrypt(self, value: &str, placeholder: &str) -> io::Result<String> {
        let nonce = random::<NONCE_LEN>()?;
        let mut text = format!("{placeholder} {value}").into_bytes();
        self.cipher()
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(FORMAT), &mut text)
            .map_err(|_| io::Error::other("a value is too long to encrypt"))?;
        Ok(BASE64.encode(&[&nonce[..], &text].concat()) + "\n")
    }

    /// A value and its placeholder; `None` if the line is damaged.
    fn decrypt(self, line: &[u8]) -> Option<(String, String)> {
        let mut bytes = BASE64.decode(line).ok()?;
        let (nonce, text) = bytes.split_first_chunk_mut()?;
        let text = self.cipher().open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(FORMAT), text).ok()?;
        let (placeholder, value) = str::from_utf8(text).ok()?.split_once(' ')?;
        Some((value.to_owned(), placeholder.to_owned()))
    }
}

/// The key of a cluster's gateways on this machine; `None` if none has run here.
pub(super) fn existing_key(cluster: &Path, catalog: &node::Catalog) -> Result<Option<[u8; 32]>, Failure> {
    // The cluster file of a client need not be one from which nodes can start.
    let Ok(cluster) = node::Cluster::load(cluster, catalog) else { return Ok(None) };
    let folder = cluster.data.join(FOLDER);
    match read_key(&folder) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => Ok(None),
        key => key.map(Some).map_err(|error| failure(USAGE, format!("{}: {error}", folder.display()), "")),
    }
}

pub(super) fn random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    let filled = ring::rand::SecureRandom::fill(&ring::rand::SystemRandom::new(), &mut bytes);
    filled.map(|()| bytes).map_err(|_| io::Error::other("the operating system provides no random numbers"))
}

fn create(data: &Path, folder: &Path) -> io::Result<()> {
    fs::create_dir_all(data)?;
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    // Gateways that start together must agree on one key.
    let lock = File::open(folder)?;
    lock.lock()?;
    if !folder.join("key").try_exists()? {
        let mut file =
            File::options().write(true).create(true).truncate(true).mode(0o600).open(folder.join("key.new"))?;
        file.write_all(&random::<32>()?)?;
        file.sync_all()?;
        fs::rename(folder.join("key.new"), folder.join("key"))?;
    }
    // An earlier start may have crashed between its rename and these syncs.
    lock.sync_all()?;
    File::open(data)?.sync_all()
}

fn read_key(folder: &Path) -> io::Result<[u8; 32]> {
    let damaged = "the file `key` is damaged: put a copy back, or delete the folder to start with new placeholders";
    fs::read(folder.join("key"))?.try_into().map_err(|_| io::Error::other(damaged))
}

fn append(path: &Path, lines: &str) -> io::Result<()> {
    let mut file = File::options().append(true).create(true).mode(0o600).open(path)?;
    // The first line break ends a line that a crash has torn.
    file.write_all(format!("\n{lines}").as_bytes())
}

/// The whole lines after an offset. Another gateway may still be writing the last one.
fn lines_after(path: &Path, offset: u64) -> io::Result<Vec<u8>> {
    let mut lines = Vec::new();
    match path.metadata() {
        Ok(metadata) if metadata.len() > offset => {
            let mut file = File::open(path)?;
            file.seek(SeekFrom::Start(offset))?;
            file.take(2 * FILE_BYTES).read_to_end(&mut lines)?;
        }
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    lines.truncate(lines.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1));
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;
    use outbound::reply::Reply;
    use tempfile::TempDir;

    /// Two placeholders, as a new gateway on this folder restores them.
    fn restored(data: &TempDir, period: i64) -> String {
        let values = Vault::open(data.path()).unwrap().recall(OWNER, Wall(period * PERIOD_NANOS)).unwrap();
        let mut reply = Reply::new(200, "text/plain", BTreeMap::new()).remembering(values);
        String::from_utf8([reply.push(b"REDACTED_a REDACTED_b"), reply.finish()].concat()).unwrap()
    }

    const OWNER: Owner = Owner([1; 32]);

    fn send(vault: &Vault, value: &str, period: i64) -> io::Result<()> {
        let placeholders = [(value.to_owned(), format!("REDACTED_{value:.1}"))].into();
        vault.remember(OWNER, &placeholders, Wall(period * PERIOD_NANOS))
    }

    #[test]
    fn a_value_expires_unless_it_is_sent_again() {
        let data = TempDir::new().unwrap();
        let vault = Vault::open(data.path()).unwrap();
        for (value, period) in [("a", 5), ("b", 5), ("b", 6), ("b", 6)] {
            send(&vault, value, period).unwrap();
        }
        assert_eq!(fs::read_to_string(vault.path(OWNER, 6)).unwrap().trim().lines().count(), 1);
        assert_eq!([6, 7, 8].map(|period| restored(&data, period)), ["a b", "REDACTED_a b", "REDACTED_a REDACTED_b"]);
        vault.expire(Wall(7 * PERIOD_NANOS));
        assert_eq!([5, 6].map(|period| vault.path(OWNER, period).exists()), [false, true]);
        vault.expire(Wall(8 * PERIOD_NANOS));
        assert_eq!(fs::read_dir(&vault.folder).unwrap().count(), 1, "only the key is left");
    }

    #[test]
    fn a_line_that_is_torn_or_damaged_at_any_byte_loses_only_its_value() {
        let (data, line) = (TempDir::new().unwrap(), OWNER.encrypt("a", "REDACTED_a").unwrap().into_bytes());
        for at in 0..line.len() - 1 {
            for damaged in [line[..at].to_vec(), [&line[..at], &[line[at] ^ 1], &line[at + 1..]].concat()] {
                let vault = Vault::open(data.path()).unwrap();
                fs::write(vault.path(OWNER, 5), damaged).unwrap();
                send(&vault, "b", 5).unwrap();
                assert_eq!(restored(&data, 5), "REDACTED_a b");
            }
        }
    }

    #[test]
    fn the_values_of_a_stored_request_are_kept_whole_or_not_at_all() {
        let data = TempDir::new().unwrap();
        let vault = Vault::open(data.path()).unwrap();
        let keep = |bytes: usize| {
            let values = [("a".repeat(bytes), "REDACTED_a".to_owned()), ("b".to_owned(), "REDACTED_b".to_owned())];
            vault.keep(OWNER, &values.into(), Wall(0))
        };
        assert_eq!(keep(FILE_BYTES as usize).unwrap_err().kind(), ErrorKind::FileTooLarge);
        assert_eq!(restored(&data, 0), "REDACTED_a REDACTED_b");
        keep(REQUEST_BYTES).unwrap();
        assert!(restored(&data, 0).ends_with("aa b"));
    }

    #[test]
    fn an_oversized_value_and_a_damaged_key_are_reported() {
        let data = TempDir::new().unwrap();
        let vault = Vault::open(data.path()).unwrap();
        assert!(send(&vault, &"a".repeat(REQUEST_BYTES), 5).unwrap_err().to_string().contains("quota"));
        fs::write(vault.folder.join("key"), "short").unwrap();
        assert!(Vault::open(data.path()).is_err_and(|error| error.to_string().contains("delete the folder")));
    }
}
