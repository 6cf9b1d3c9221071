//! An account on its server, as the fold of the server's log.

use super::address;
use super::repository::{Envelope, Repository, Writes};
use crate::identity::directory::{Operation, Profile, Service as Endpoint};
use crate::identity::document::Document;
use crate::identity::key::SigningKey;
use crate::identity::syntax::{Did, Handle, Tid};
use crate::wire::Cid;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A secret key.
pub type Secret = [u8; 32];

/// An account.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Account {
    /// Its permanent identifier.
    pub did: String,
    /// The key that may change the directory's entry.
    pub master: Secret,
    /// The keys that have signed its commits. The last one does now.
    pub keys: Vec<Secret>,
    /// Its human-readable name.
    pub handle: String,
    /// Its last operation in the directory.
    pub operation: Cid,
    /// Its records.
    pub repository: Repository,
    /// Its status on this server.
    pub status: Status,
    /// How often it has moved.
    pub moves: u32,
    /// The server to which it has moved from here.
    pub home: Option<u32>,
    /// The change that waits for the directory.
    pub plan: Option<Plan>,
    /// The last of the keys, ready for use, and its public half as text: to work them out takes as long as a signature.
    #[serde(skip)]
    ready: Option<(SigningKey, String)>,
}

/// An account's status on this server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Status {
    /// It can be used.
    Active,
    /// Its owner has switched it off.
    Deactivated,
    /// It has been deleted.
    Deleted,
    /// It is about to come from another server, or is new. The directory does not say yet that it is here.
    Arriving,
    /// It is on another server.
    Gone,
}

/// A change that the directory has to accept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The operation in JSON.
    pub operation: Vec<u8>,
    /// Its identifier.
    pub cid: Cid,
    /// Its effect.
    pub change: Change,
}

/// The effect of an operation that the directory has accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// The account begins.
    Begin,
    /// It has this name.
    Handle(String),
    /// It signs with this key.
    Key(Secret),
    /// It is on that server.
    Server(u32),
}

impl Account {
    /// Its DID document, if its records are at this address.
    pub fn document(&mut self, server: &str) -> Document {
        let key = self.signer().0.public();
        let did = Did::parse(&self.did);
        Document {
            did: did.unwrap_or_else(|error| unreachable!("it was made from an operation: {error}")),
            handle: Handle::parse(&self.handle).ok(),
            key: Ok(key),
            server: Some(server.into()),
        }
    }

    /// A new account, which the directory does not know yet.
    pub fn new([master, key]: [Secret; 2], handle: String, server: u32, rev: Tid) -> Account {
        let owner = signer(&master);
        let signer = signer(&key);
        let (operation, json) = sign(&profile(&owner, &signer, &handle, server), None, &owner);
        let did = operation.did().map(|did| did.as_str().to_owned());
        let did = did.unwrap_or_else(|| unreachable!("the first operation names its account"));
        let repository = Repository::new(&did, rev, &signer);
        let plan = Plan { operation: json, cid: operation.cid(), change: Change::Begin };
        Account {
            did,
            master,
            keys: vec![key],
            handle,
            operation: operation.cid(),
            repository,
            status: Status::Arriving,
            moves: 0,
            home: None,
            plan: Some(plan),
            ready: None,
        }
    }

    /// Signs its commits; with the public key as text.
    pub fn signer(&mut self) -> (SigningKey, String) {
        let ready = || {
            let key = signer(&self.keys[self.keys.len() - 1]);
            let text = key.public().to_did_key();
            (key, text)
        };
        self.ready.get_or_insert_with(ready).clone()
    }

    /// The operation for a change.
    pub fn plan(&self, change: Change, server: u32) -> Plan {
        let mut key = signer(&self.keys[self.keys.len() - 1]);
        let mut handle = &self.handle;
        let mut home = server;
        match &change {
            Change::Begin => {}
            Change::Handle(new) => handle = new,
            Change::Key(new) => key = signer(new),
            Change::Server(new) => home = *new,
        }
        let master = signer(&self.master);
        let (operation, json) = sign(&profile(&master, &key, handle, home), Some(self.operation), &master);
        Plan { operation: json, cid: operation.cid(), change }
    }

    /// The directory has accepted the plan.
    pub fn settle(&mut self) {
        let Some(Plan { cid, change, .. }) = self.plan.take() else { unreachable!("only plans are accepted") };
        self.operation = cid;
        match change {
            Change::Begin => self.status = Status::Active,
            Change::Handle(handle) => self.handle = handle,
            Change::Key(key) => {
                self.keys.push(key);
                self.ready = None;
            }
            Change::Server(home) => (self.status, self.home) = (Status::Gone, Some(home)),
        }
    }

    /// An empty repository that the account has not signed.
    pub(super) fn forged_export(&self, rev: Tid) -> Vec<u8> {
        Repository::new(&self.did, rev, &signer(&self.master)).export()
    }

    /// A commit that nobody must accept: signed with a key that is no longer the account's, or never was.
    pub fn forge(&self, writes: &Writes, rev: Tid, envelope: Envelope<'_>) -> Option<Vec<u8>> {
        let old = self.keys.len().checked_sub(2).map_or(self.master, |last| self.keys[last]);
        self.repository.prepare(writes, rev, &signer(&old), envelope).ok().map(|(event, _)| event)
    }
}

/// Almost every number of 32 bytes is a key. The others cannot be drawn in the life of a universe.
pub fn signer(secret: &Secret) -> SigningKey {
    SigningKey::k256(secret).unwrap_or_else(|error| unreachable!("a random secret is valid: {error}"))
}

fn profile(master: &SigningKey, key: &SigningKey, handle: &str, server: u32) -> Profile {
    let endpoint = Endpoint { kind: "AtprotoPersonalDataServer".to_owned(), endpoint: address(server) };
    Profile {
        rotation_keys: vec![master.public().to_did_key()],
        verification_methods: BTreeMap::from([("atproto".to_owned(), key.public().to_did_key())]),
        also_known_as: vec![format!("at://{handle}")],
        services: BTreeMap::from([("atproto_pds".to_owned(), endpoint)]),
    }
}

fn sign(profile: &Profile, previous: Option<Cid>, master: &SigningKey) -> (Operation, Vec<u8>) {
    let operation = Operation::update(profile, previous, master);
    let operation = operation.unwrap_or_else(|error| unreachable!("a short profile has a form: {error}"));
    let json = serde_json::to_vec(&operation);
    let json = json.unwrap_or_else(|error| unreachable!("an operation has a form in JSON: {error}"));
    (operation, json)
}
