//! Verifies the commits and `#sync` events of a stream before they are stored, with the relay's checks.
//!
//! The verifier does no I/O. Its owner [pushes](Verifier::push) batches, [looks up](Verifier::next_lookup) the keys that it asks
//! for, and [pops](Verifier::pop) the batches in order. Keys of later batches are looked up while the first one waits.
//!
//! Only an account's current key counts here; the owner may then try [the former ones](crate::former_keys). A remembered key stands for it until an
//! `#identity` or a gap, and an event is refused only after a lookup that began when the event was there.

#[cfg(test)]
mod tests;

use crate::rules;
use crate::segment::Subject;
use atproto::identity::key::PublicKey;
use atproto::identity::syntax::{Did, Tid};
use atproto::stream::is_in_future;
use atproto::wire::verify::{Rejection, read_consistent, read_proven, read_sync};
use atproto::wire::{Commit, Frame};
use contract::{Blob, Duration, Wall};
use std::collections::{BTreeMap, VecDeque};

/// The keys of one generation. Two generations are remembered.
pub const KEYS_MAX: usize = 250_000;
/// The failures of a lookup, each while the directory worked, after which it is given up.
pub const LONE_FAILURES: u32 = 3;
/// No such account exists. Any reply about it shows that the directory works.
pub const PROBE: &str = "did:plc:aaaaaaaaaaaaaaaaaaaaaaaa";
/// A generation ends after this time, because a relay may withhold an `#identity`.
const GENERATION: Duration = Duration::from_secs(12 * 3_600);
/// For this long, an account that could not be looked up does not hold up the stream again.
const UNREACHABLE_FOR: Duration = Duration::from_secs(300);

/// A message, and the result of its verification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Screened {
    /// The message as it came.
    pub message: Blob,
    /// What the store does with it.
    pub verdict: Verdict,
}

/// The result of a verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The cluster's own relay has verified it.
    Trusted,
    /// It has passed all checks that apply to its kind.
    Verified,
    /// It has passed the checks that need no key.
    Unverified,
    /// The store has it already.
    Known,
    /// It must not be stored.
    Refused(Reason),
}

/// Why a commit or a `#sync` is not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Reason {
    /// It is wrong whatever the key is.
    #[error(transparent)]
    Invalid(Rejection),
    /// Its DID or its revision is malformed.
    #[error("its account or revision is malformed")]
    Syntax,
    /// Its revision would block the account's next commits.
    #[error("its revision is in the future")]
    Future,
    /// It is forged, or the account has replaced its key since.
    #[error("it is not signed with the account's current key")]
    Signature,
    /// The directory has no key for the account.
    #[error("the directory has no such account")]
    NoAccount,
    /// The lookup of this account fails, although others succeed.
    #[error("its key cannot be looked up")]
    Unresolved,
    /// See [`Novelty::Superseded`](crate::store::Novelty::Superseded).
    #[error("the archive has later events of its account")]
    Superseded,
    /// It may be genuine.
    #[error("it is not signed with the account's current key, and the former ones cannot be looked up")]
    NoHistory,
}

/// The result of a lookup.
#[derive(Clone, Copy, Debug)]
pub enum Resolution {
    /// The account's key.
    Key(PublicKey),
    /// There is no such account, or it has no usable key.
    Absent,
    /// The lookup was given up at that time.
    GivenUp(Wall),
}

impl Resolution {
    /// The result of a lookup that has found this `did:key`, or none.
    pub fn of(key: Option<&str>) -> Resolution {
        key.and_then(|key| PublicKey::from_did_key(key).ok()).map_or(Resolution::Absent, Resolution::Key)
    }
}

impl Screened {
    /// A message that needs no verification.
    pub fn trusted(message: Blob) -> Screened {
        Screened { message, verdict: Verdict::Trusted }
    }

    /// Applies the checks that need no key.
    pub fn without_key(message: Blob, now: Wall) -> Screened {
        let refusal = Frame::decode(&message).ok().and_then(|frame| read_signed(&frame, now).err());
        Screened { message, verdict: refusal.map_or(Verdict::Unverified, Verdict::Refused) }
    }
}

/// Batches that wait for their verification, each with the owner's tag `T`.
#[derive(Clone, Debug)]
pub struct Verifier<T> {
    batches: VecDeque<Batch<T>>,
    /// The number of the last batch.
    pushed: u64,
    bytes: usize,
    keys: Keys,
    /// The accounts that are to be looked up, most urgent first.
    wanted: VecDeque<String>,
    /// Those accounts, and the running lookups with the last batch before their start.
    lookups: BTreeMap<String, Option<u64>>,
    /// The account for which the first batch waits.
    awaited: Option<String>,
}

#[derive(Clone, Debug)]
struct Batch<T> {
    number: u64,
    screened: Vec<Screened>,
    waiting: VecDeque<Blob>,
    bytes: usize,
    tag: T,
}

#[derive(Clone, Debug)]
struct Keys {
    young: BTreeMap<String, Known>,
    old: BTreeMap<String, Known>,
    young_since: Wall,
    count_max: usize,
}

#[derive(Clone, Copy, Debug)]
struct Known {
    resolution: Resolution,
    /// The last batch before the lookup began.
    asked_after: u64,
}

impl Keys {
    fn get(&self, did: &str) -> Option<Known> {
        self.young.get(did).or_else(|| self.old.get(did)).copied()
    }

    fn remove(&mut self, did: &str) {
        self.young.remove(did);
        self.old.remove(did);
    }

    fn age(&mut self, now: Wall) {
        if self.young.len() >= self.count_max || !is_within(GENERATION, self.young_since, now) {
            self.old = std::mem::take(&mut self.young);
            self.young_since = now;
        }
    }
}

impl<T> Verifier<T> {
    /// What an empty batch counts towards [`Verifier::bytes`].
    const BATCH_BYTES: usize = 256;

    /// A verifier that remembers up to twice `keys_max` keys.
    pub fn new(keys_max: usize) -> Verifier<T> {
        Verifier {
            batches: VecDeque::new(),
            pushed: 0,
            bytes: 0,
            keys: Keys { young: BTreeMap::new(), old: BTreeMap::new(), young_since: Wall(0), count_max: keys_max },
            wanted: VecDeque::new(),
            lookups: BTreeMap::new(),
            awaited: None,
        }
    }

    /// The size of the waiting batches. It is 0 only if there are none.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds the next messages of the stream.
    pub fn push(&mut self, messages: Vec<Blob>, tag: T, now: Wall) {
        self.keys.age(now);
        self.pushed += 1;
        let bytes = Self::BATCH_BYTES + messages.iter().map(|message| message.len()).sum::<usize>();
        self.bytes += bytes;
        let has_gap = messages.iter().any(|message| rules::is_outdated_cursor(message));
        self.batches.push_back(Batch {
            number: self.pushed,
            screened: Vec::new(),
            waiting: messages.into(),
            bytes,
            tag,
        });
        if has_gap {
            self.forget_keys();
        }
        let first = if has_gap { 0 } else { self.batches.len() - 1 };
        for message in self.batches.range(first..).flat_map(|batch| &batch.waiting) {
            let Some(did) = signer(message).filter(|did| !self.lookups.contains_key(*did)) else { continue };
            let is_known = self.keys.get(did).is_some_and(|known| match known.resolution {
                Resolution::Key(_) => true,
                Resolution::Absent => false,
                Resolution::GivenUp(at) => is_within(UNREACHABLE_FOR, at, now),
            });
            if !is_known {
                self.lookups.insert(did.to_owned(), None);
                self.wanted.push_back(did.to_owned());
            }
        }
    }

    /// Events are missing, and any of them may have announced a new key.
    pub fn forget_keys(&mut self) {
        self.keys.young.clear();
        self.keys.old.clear();
    }

    /// An account whose lookup the owner must start now, and repeat until it can [resolve](Verifier::resolve) it.
    pub fn next_lookup(&mut self) -> Option<String> {
        let did = self.wanted.pop_front()?;
        self.lookups.insert(did.clone(), Some(self.pushed));
        Some(did)
    }

    /// Ends a lookup.
    pub fn resolve(&mut self, did: &str, resolution: Resolution) {
        if let Some((did, Some(asked_after))) = self.lookups.remove_entry(did) {
            self.awaited.take_if(|awaited| *awaited == did);
            self.keys.young.insert(did, Known { resolution, asked_after });
        }
    }

    /// The oldest batch, unless there is none or it waits for a lookup.
    pub fn pop(&mut self, now: Wall) -> Option<(Vec<Screened>, T)> {
        if self.awaited.is_some() {
            return None;
        }
        let mut batch = self.batches.pop_front()?;
        while let Some(message) = batch.waiting.pop_front() {
            let Some(verdict) = self.judge(&message, batch.number, now) else {
                batch.waiting.push_front(message);
                self.batches.push_front(batch);
                return None;
            };
            batch.screened.push(Screened { message, verdict });
        }
        self.bytes -= batch.bytes;
        Some((batch.screened, batch.tag))
    }

    /// `None` if the message must wait for a lookup.
    fn judge(&mut self, message: &[u8], batch: u64, now: Wall) -> Option<Verdict> {
        let Ok(frame) = Frame::decode(message) else { return Some(Verdict::Verified) };
        let did = Subject::in_frame(&frame).did;
        let known = self.keys.get(did);
        let is_fresh = known.is_some_and(|known| known.asked_after >= batch);
        if matches!(frame, Frame::Identity(_)) {
            // A lookup that began before this event may still bring the old key.
            if self.lookups.get(did).is_some_and(|began| began.is_some_and(|after| after < batch)) {
                return self.wait_for(did);
            }
            if !is_fresh {
                self.keys.remove(did);
            }
        }
        let commit = match read_signed(&frame, now) {
            Ok(Some(commit)) => commit,
            Ok(None) => return Some(Verdict::Verified),
            Err(reason) => return Some(Verdict::Refused(reason)),
        };
        let reason = match known.map(|known| known.resolution) {
            Some(Resolution::Key(key)) if commit.verify(&key).is_ok() => return Some(Verdict::Verified),
            Some(Resolution::Key(_)) if is_fresh => Reason::Signature,
            Some(Resolution::Absent) if is_fresh => Reason::NoAccount,
            Some(Resolution::GivenUp(at)) if is_fresh || is_within(UNREACHABLE_FOR, at, now) => Reason::Unresolved,
            _ => return self.wait_for(did),
        };
        Some(Verdict::Refused(reason))
    }

    fn wait_for(&mut self, did: &str) -> Option<Verdict> {
        if !self.lookups.contains_key(did) {
            self.lookups.insert(did.to_owned(), None);
            self.wanted.push_front(did.to_owned());
        }
        self.awaited = Some(did.to_owned());
        None
    }
}

/// Whether the directory knows this account. Any other names its own site, which may be down for good.
pub fn is_in_directory(did: &str) -> bool {
    did.starts_with("did:plc:")
}

/// Checks all of a commit or `#sync` but its signature. Other messages are not signed.
pub(crate) fn read_signed<'f>(frame: &Frame<'f>, now: Wall) -> Result<Option<Commit<'f>>, Reason> {
    let commit = match frame {
        Frame::Commit(event) if event.prev_data.is_some() => read_proven(event),
        // The store then compares the account's records with the tree.
        Frame::Commit(event) => read_consistent(event),
        Frame::Sync(event) => read_sync(event),
        _ => return Ok(None),
    };
    let commit = commit.map_err(Reason::Invalid)?;
    let rev = Tid::parse(commit.rev).ok().filter(|_| is_resolvable(commit.did)).ok_or(Reason::Syntax)?;
    if is_in_future(rev, now) { Err(Reason::Future) } else { Ok(Some(commit)) }
}

/// The account whose key a message needs.
fn signer(message: &[u8]) -> Option<&str> {
    let frame = Frame::decode(message).ok()?;
    rules::revision(&frame).map(|_| Subject::in_frame(&frame).did).filter(|did| is_resolvable(did))
}

/// The DID becomes part of a URL.
pub(crate) fn is_resolvable(did: &str) -> bool {
    Did::parse(did).is_ok() && (is_in_directory(did) || did.starts_with("did:web:"))
}

/// A clock that was set back ends the period too.
fn is_within(period: Duration, since: Wall, now: Wall) -> bool {
    u64::try_from(now.0.saturating_sub(since.0)).is_ok_and(|age| Duration::from_nanos(age) < period)
}
