//! All operations of one account.

use std::collections::BTreeMap;

use ipld_core::ipld::Ipld;
use serde::Deserialize;

use super::{DirectoryError, Operation, Profile};
use crate::identity::document::Document;
use crate::identity::syntax::{Datetime, Did};
use crate::wire::Cid;

/// For 72 hours, a more powerful key can nullify an operation.
pub const RECOVERY_MICROSECONDS: i64 = 72 * 3_600 * 1_000_000;

/// An operation with what the directory says about it.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    /// The account.
    pub did: Did,
    /// The operation.
    pub operation: Operation,
    /// When the directory accepted the operation.
    pub created_at: Datetime,
    /// Whether a recovery has nullified the operation. Only an account's audit log says so.
    pub nullified: Option<bool>,
    /// The position among all accounts' operations. Only the export of all accounts has it.
    pub seq: Option<u64>,
}

impl Entry {
    /// Reads a line of the export.
    pub fn parse(json: &[u8]) -> Result<Self, DirectoryError> {
        serde_json::from_slice::<RawEntry>(json).map_err(|_| DirectoryError::Malformed)?.try_into()
    }

    /// Reads an account's audit log.
    pub fn parse_log(json: &[u8]) -> Result<Vec<Self>, DirectoryError> {
        let entries: Vec<RawEntry> = serde_json::from_slice(json).map_err(|_| DirectoryError::Malformed)?;
        entries.into_iter().map(Self::try_from).collect()
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RawEntry {
    did: Did,
    operation: BTreeMap<String, Ipld>,
    cid: String,
    created_at: Datetime,
    nullified: Option<bool>,
    seq: Option<u64>,
}

impl TryFrom<RawEntry> for Entry {
    type Error = DirectoryError;

    fn try_from(entry: RawEntry) -> Result<Self, DirectoryError> {
        let operation = Operation::from_fields(entry.operation)?;
        if Cid::parse(&entry.cid) != Ok(operation.cid()) {
            return Err(DirectoryError::WrongCid);
        }
        let RawEntry { did, created_at, nullified, seq, .. } = entry;
        Ok(Self { did, operation, created_at, nullified, seq })
    }
}

/// The operations of one account that were accepted, including those that were nullified later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History {
    did: Did,
    accepted: BTreeMap<Cid, Accepted>,
    last: Cid,
    changed_at: Datetime,
}

impl History {
    /// Checks a complete audit log, including what it says about nullified operations.
    pub fn audit(log: &[Entry]) -> Result<Self, DirectoryError> {
        let (first, rest) = log.split_first().ok_or(DirectoryError::Empty)?;
        let mut history = Self::new(first.did.clone(), &first.operation, first.created_at)?;
        for entry in rest {
            if entry.did != history.did {
                return Err(DirectoryError::WrongDid);
            }
            history.append(&entry.operation, entry.created_at)?;
        }
        let agrees = |entry: &Entry| entry.nullified.is_none_or(|it| it == history.is_nullified(entry.operation.cid()));
        if log.iter().all(agrees) { Ok(history) } else { Err(DirectoryError::WrongNullification) }
    }

    /// The history of an account that is created by this operation.
    pub fn new(did: Did, operation: &Operation, created_at: Datetime) -> Result<Self, DirectoryError> {
        if operation.did().ok_or(DirectoryError::MissingGenesis)? != did {
            return Err(DirectoryError::WrongDid);
        }
        let start = Accepted::new(operation);
        start.signer(operation)?;
        let last = operation.cid();
        Ok(Self { did, accepted: BTreeMap::from([(last, start)]), last, changed_at: created_at })
    }

    /// Accepts the account's next operation, which may nullify others. A refused operation changes nothing.
    pub fn append(&mut self, operation: &Operation, created_at: Datetime) -> Result<(), DirectoryError> {
        let previous = operation.previous().ok_or(DirectoryError::SecondGenesis)?;
        let parent = self.accepted.get_mut(&previous).ok_or(DirectoryError::UnknownPrevious)?;
        if parent.nullified {
            return Err(DirectoryError::PreviousNullified);
        }
        if parent.profile.is_none() {
            return Err(DirectoryError::Tombstoned);
        }
        if created_at <= self.changed_at {
            return Err(DirectoryError::OutOfOrder);
        }
        let rival = parent.next;
        if rival.is_some_and(|(_, at)| created_at.microseconds() - at.microseconds() > RECOVERY_MICROSECONDS) {
            return Err(DirectoryError::TooLate);
        }
        parent.signers = parent.signer(operation)?;
        parent.next = Some((operation.cid(), created_at));

        self.nullify(rival.map(|(cid, _)| cid));
        self.accepted.insert(operation.cid(), Accepted::new(operation));
        self.last = operation.cid();
        self.changed_at = created_at;
        Ok(())
    }

    /// Whose history this is.
    pub fn did(&self) -> &Did {
        &self.did
    }

    /// The operation on which the next one should build.
    pub fn last(&self) -> Cid {
        self.last
    }

    /// The account's current profile. `None` if it was deleted.
    pub fn profile(&self) -> Option<&Profile> {
        self.accepted.get(&self.last)?.profile.as_ref()
    }

    /// The DID document that follows from the history. `None` if the account was deleted.
    pub fn document(&self) -> Option<Document> {
        Some(self.profile()?.document(self.did.clone()))
    }

    /// Whether an operation was accepted, even if it was nullified later.
    pub fn contains(&self, cid: Cid) -> bool {
        self.accepted.contains_key(&cid)
    }

    /// Whether an operation was accepted and nullified later.
    pub fn is_nullified(&self, cid: Cid) -> bool {
        self.accepted.get(&cid).is_some_and(|operation| operation.nullified)
    }

    /// Nullifies an operation and all that build on it. Older branches already are.
    fn nullify(&mut self, mut next: Option<Cid>) {
        while let Some(operation) = next.and_then(|cid| self.accepted.get_mut(&cid)) {
            operation.nullified = true;
            next = operation.next.map(|(cid, _)| cid);
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Accepted {
    profile: Option<Profile>,
    /// The latest operation that builds on this one, and its time.
    next: Option<(Cid, Datetime)>,
    /// How many of the profile's rotation keys may sign another next operation: those that are more powerful than the
    /// key that signed the latest one.
    signers: usize,
    nullified: bool,
}

impl Accepted {
    fn new(operation: &Operation) -> Self {
        let profile = operation.profile().cloned();
        let signers = profile.as_ref().map_or(0, |profile| profile.rotation_keys.len());
        Self { profile, next: None, signers, nullified: false }
    }

    /// Which rotation key has signed an operation that builds on this one.
    fn signer(&self, operation: &Operation) -> Result<usize, DirectoryError> {
        let keys = self.profile.as_ref().map_or(&[][..], |profile| &profile.rotation_keys);
        let (allowed, others) = keys.split_at(self.signers);
        operation.signer(allowed).map_err(|error| match operation.signer(others) {
            Ok(_) => DirectoryError::Unauthorized,
            Err(_) => error,
        })
    }
}
