//! The key in a node's folder, and the exchange in which both ends of a connection prove that they can read it.
//!
//! The exchange comes before the greeting, in frames of the protocol `host.proof/1`:
//!
//! | from | body |
//! |---|---|
//! | the dialler | its nonce |
//! | the listener | its nonce and its proof, or nothing if it has no key |
//! | the dialler | its proof, but only if the listener's was right; otherwise it goes on with the greeting |
//!
//! A proof is the HMAC-SHA256 of the prover's side, both addresses and both nonces. It is therefore worthless on any
//! other connection, also to a program that relays between a caller and the real node.

use super::{Ends, off_thread};
use crate::limits::Limits;
use crate::stats::End;
use crate::tls;
use crate::wire::{self, FrameReader, PROOF, ReadHalf, WriteHalf};
use contract::codec::Frame;
use std::fs::{self, File, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::Path;
use tokio_rustls::rustls::crypto::tls13::OkmBlock;

/// The name of the key in a node's folder.
pub const KEY_FILE: &str = "access.key";
/// The length of keys, nonces and proofs.
const BYTES: usize = 32;

/// Whether `folder` has a key that this program can read.
pub fn has_key(folder: &Path) -> bool {
    Key::read(folder).is_some()
}

/// Puts a new key into `folder`. It is not synced, because it only matters while the node runs.
///
/// # Errors
/// If the disk does not take it.
pub fn renew_key(folder: &Path) -> io::Result<()> {
    let key = random().ok_or_else(|| io::Error::other("the system has no random numbers"))?;
    let path = folder.join(KEY_FILE);
    // Overwriting keeps the permissions that the operator has set, and usually needs no space.
    let mut file = File::options().write(true).open(&path).or_else(|_| create(&path, folder))?;
    file.write_all(&key)?;
    file.set_len(BYTES as u64)
}

/// The file is private, unless the operator has opened the folder to its group alone.
fn create(path: &Path, folder: &Path) -> io::Result<File> {
    // Root may have left a key that the node's user cannot write.
    let _ = fs::remove_file(path);
    let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    let folder = folder.metadata()?;
    if folder.mode() & 0o057 == 0o050 && fchown(&file, None, Some(folder.gid())).is_ok() {
        file.set_permissions(Permissions::from_mode(0o640))?;
    }
    Ok(file)
}

fn random() -> Option<[u8; BYTES]> {
    let mut bytes = [0; BYTES];
    tls::provider().secure_random.fill(&mut bytes).ok().map(|()| bytes)
}

/// The content of a node's key file.
pub(crate) struct Key([u8; BYTES]);

impl Key {
    pub(crate) async fn load(folder: Option<&Path>) -> Option<Key> {
        let folder = folder?.to_owned();
        off_thread(move || Key::read(&folder)).await
    }

    fn read(folder: &Path) -> Option<Key> {
        let mut key = [0; BYTES];
        File::open(folder.join(KEY_FILE)).ok()?.read_exact(&mut key).ok()?;
        // A power loss can leave zeros, which anybody could guess.
        (key != [0; BYTES]).then_some(Key(key))
    }

    /// The proofs of the listener and the dialler. `ends` are as the dialler sees them.
    fn proofs(&self, ends: Ends, nonces: [&[u8]; 2]) -> Option<[Vec<u8>; 2]> {
        let suites = tls::provider().cipher_suites;
        let mut suites = suites.iter().filter_map(|suite| suite.tls13());
        let sha256 = suites.find(|suite| suite.common.hash_provider.output_len() == BYTES)?.hkdf_provider;
        Some(["listener", "dialler"].map(|side| {
            let message = [format!("{side} {} {}\n", ends.near, ends.far).as_bytes(), nonces[0], nonces[1]].concat();
            sha256.hmac_sign(&OkmBlock::new(&self.0), &message).as_ref().to_vec()
        }))
    }
}

/// A connection before its greeting.
///
/// Proofs need no comparison in constant time: each is tried once, because every exchange has new nonces.
pub(crate) struct Exchange<'a> {
    pub(crate) ends: Ends,
    pub(crate) reader: &'a mut FrameReader<ReadHalf>,
    pub(crate) writer: &'a mut WriteHalf,
    pub(crate) limits: &'a Limits,
}

impl Exchange<'_> {
    /// The dialler's part. Returns whether the listener has the same key.
    pub(crate) async fn begin(mut self, key: &Key) -> Result<bool, End> {
        let ours = random().ok_or(End::System)?;
        self.send(ours.to_vec()).await?;
        let answer = self.receive().await?;
        let Some((theirs, proof)) = answer.body.split_at_checked(BYTES) else { return Ok(false) };
        let [expected, own] = key.proofs(self.ends, [&ours, theirs]).ok_or(End::System)?;
        if proof != expected {
            return Ok(false);
        }
        self.send(own).await?;
        Ok(true)
    }

    /// The listener's part. Returns the greeting, and whether the dialler has proved that it has the key in `folder`.
    pub(crate) async fn answer(mut self, first: Frame, folder: Option<&Path>) -> Result<(Frame, bool), End> {
        if first.protocol != PROOF {
            return Ok((first, false));
        }
        if first.body.len() != BYTES {
            return Err(End::Greeting);
        }
        let ours = random().ok_or(End::System)?;
        let proofs = Key::load(folder).await.and_then(|key| key.proofs(self.ends.reversed(), [&first.body, &ours]));
        self.send(proofs.as_ref().map_or_default(|[own, _]| [&ours[..], own].concat())).await?;
        let second = self.receive().await?;
        if second.protocol != PROOF {
            return Ok((second, false));
        }
        Ok((self.receive().await?, proofs.is_some_and(|[_, expected]| second.body == expected)))
    }

    async fn send(&mut self, body: Vec<u8>) -> Result<(), End> {
        wire::write(self.writer, &wire::proof(body), self.limits.write_timeout).await
    }

    async fn receive(&mut self) -> Result<Frame, End> {
        self.reader.next().await?.ok_or(End::Closed)
    }
}
