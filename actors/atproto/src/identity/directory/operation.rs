//! One signed operation.

use std::collections::BTreeMap;

use data_encoding::{BASE32_NOPAD, BASE64URL_NOPAD};
use ipld_core::ipld::Ipld;
use ipld_core::serde::{from_ipld, to_ipld};
use serde::{Deserialize, Serialize, Serializer};

use super::DirectoryError;
use crate::identity::document::{self, Document, HANDLE_SCHEME, NoKey};
use crate::identity::key::{KeyError, PublicKey, SigningKey};
use crate::identity::syntax::Did;
use crate::wire::Cid;

/// The did:plc limit for an operation in DAG-CBOR. The public directory's own limit is lower today.
pub const OPERATION_BYTES_MAX: usize = 7_500;

/// The names under which the protocol's entries are listed.
const KEY_NAME: &str = "atproto";
const SERVER_NAME: &str = "atproto_pds";

const HASH_BYTES: usize = 32;
/// A DID has 24 digits of five bits each.
const DID_HASH_BYTES: usize = 15;

/// The fields of an operation, as received.
type Fields = BTreeMap<String, Ipld>;

/// A signed operation, in any of its three forms: an update, a tombstone, or a creation in the form of 2022.
///
/// Hash and signature cover all fields, so unknown ones are kept.
#[derive(Clone, Debug, PartialEq)]
pub struct Operation {
    fields: Fields,
    cid: Cid,
    previous: Option<Cid>,
    profile: Option<Profile>,
}

/// The keys, names and services that an operation declares for its account. Each operation replaces all of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Profile {
    /// The keys that may sign the next operation, the most powerful first.
    pub rotation_keys: Vec<String>,
    /// Keys for other purposes, by name. The account signs its records with the key `atproto`.
    pub verification_methods: BTreeMap<String, String>,
    /// Names of the account, as URIs.
    pub also_known_as: Vec<String>,
    /// Servers that work for the account, by name. Its records are on the server `atproto_pds`.
    pub services: BTreeMap<String, Service>,
}

/// A server that works for an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// The type of the service.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its address.
    pub endpoint: String,
}

impl Operation {
    /// Signs a new profile. Without a previous operation, this creates an account.
    pub fn update(profile: &Profile, previous: Option<Cid>, key: &SigningKey) -> Result<Self, DirectoryError> {
        let Ok(Ipld::Map(fields)) = to_ipld(profile) else { return Err(DirectoryError::Malformed) };
        Self::sign(fields, "plc_operation", previous, key)
    }

    /// Signs a tombstone, which deletes an account.
    pub fn tombstone(previous: Cid, key: &SigningKey) -> Result<Self, DirectoryError> {
        Self::sign(Fields::new(), "plc_tombstone", Some(previous), key)
    }

    fn sign(mut fields: Fields, kind: &str, previous: Option<Cid>, key: &SigningKey) -> Result<Self, DirectoryError> {
        fields.insert("type".to_owned(), Ipld::String(kind.to_owned()));
        fields.insert("prev".to_owned(), previous.map_or(Ipld::Null, |cid| Ipld::String(cid.to_string())));
        let signature = key.sign(&encode(&fields)?);
        fields.insert("sig".to_owned(), Ipld::String(BASE64URL_NOPAD.encode(&signature)));
        Self::from_fields(fields)
    }

    /// Reads an operation in JSON. Its signature is not checked: that takes the account's history.
    pub fn parse(json: &[u8]) -> Result<Self, DirectoryError> {
        Self::from_fields(serde_json::from_slice(json).map_err(|_| DirectoryError::Malformed)?)
    }

    pub(super) fn from_fields(fields: Fields) -> Result<Self, DirectoryError> {
        let bytes = encode(&fields)?;
        if bytes.len() > OPERATION_BYTES_MAX {
            return Err(DirectoryError::TooLong);
        }
        let previous = match fields.get("prev") {
            Some(Ipld::Null) => None,
            Some(Ipld::String(text)) => Some(Cid::parse(text).map_err(|_| DirectoryError::Malformed)?),
            _ => return Err(DirectoryError::Malformed),
        };
        let profile = match (text(&fields, "type")?, previous) {
            ("plc_operation", _) => Some(read(&fields)?),
            ("plc_tombstone", Some(_)) => None,
            ("create", None) => Some(read::<Creation>(&fields)?.into()),
            _ => return Err(DirectoryError::Malformed),
        };
        text(&fields, "sig")?;
        Ok(Self { cid: Cid::of_cbor(&bytes), fields, previous, profile })
    }

    /// The hash that the next operation refers to.
    pub fn cid(&self) -> Cid {
        self.cid
    }

    /// The operation on which this one builds. `None` if it creates an account.
    pub fn previous(&self) -> Option<Cid> {
        self.previous
    }

    /// The declared profile. `None` for a tombstone.
    pub fn profile(&self) -> Option<&Profile> {
        self.profile.as_ref()
    }

    /// The name of the account that this operation creates.
    pub fn did(&self) -> Option<Did> {
        if self.previous.is_some() {
            return None;
        }
        let hash = &self.cid.as_bytes()[Cid::LEN - HASH_BYTES..];
        let digits = BASE32_NOPAD.encode(&hash[..DID_HASH_BYTES]).to_ascii_lowercase();
        Did::parse(&format!("did:plc:{digits}")).ok()
    }

    /// Which of these keys has signed the operation.
    pub fn signer(&self, keys: &[String]) -> Result<usize, DirectoryError> {
        let signature = BASE64URL_NOPAD.decode(text(&self.fields, "sig")?.as_bytes());
        let signature = signature.map_err(|_| DirectoryError::SignatureText)?;
        let mut fields = self.fields.clone();
        fields.remove("sig");
        let message = encode(&fields)?;

        // A signature of the wrong form fails for each key in the same way.
        let mut reason = KeyError::WrongSignature;
        for (index, key) in keys.iter().enumerate() {
            match PublicKey::from_did_key(key).map_err(DirectoryError::RotationKey)?.verify(&message, &signature) {
                Ok(()) => return Ok(index),
                Err(error) => reason = error,
            }
        }
        Err(DirectoryError::Signature(reason))
    }
}

/// The operation as received, for another reader.
impl Serialize for Operation {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.fields.serialize(serializer)
    }
}

impl Profile {
    /// The DID document of an account with this profile.
    pub fn document(&self, did: Did) -> Document {
        let key = self.verification_methods.get(KEY_NAME).ok_or(NoKey::Missing);
        Document {
            did,
            handle: document::handle(self.also_known_as.iter().map(String::as_str)),
            key: key.and_then(|key| Ok(PublicKey::from_did_key(key)?)),
            server: self
                .services
                .get(SERVER_NAME)
                .filter(|service| service.kind == document::SERVER_KIND)
                .map(|service| service.endpoint.as_str().into()),
        }
    }
}

/// The form of 2022. Many accounts' DIDs are hashes of it, so it stays in use forever.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Creation {
    signing_key: String,
    recovery_key: String,
    handle: String,
    service: String,
}

impl From<Creation> for Profile {
    fn from(creation: Creation) -> Self {
        let service = Service { kind: document::SERVER_KIND.to_owned(), endpoint: creation.service };
        Self {
            rotation_keys: vec![creation.recovery_key, creation.signing_key.clone()],
            verification_methods: BTreeMap::from([(KEY_NAME.to_owned(), creation.signing_key)]),
            also_known_as: vec![format!("{HANDLE_SCHEME}{}", creation.handle)],
            services: BTreeMap::from([(SERVER_NAME.to_owned(), service)]),
        }
    }
}

fn read<T: for<'a> Deserialize<'a>>(fields: &Fields) -> Result<T, DirectoryError> {
    from_ipld(Ipld::Map(fields.clone())).map_err(|_| DirectoryError::Malformed)
}

fn text<'a>(fields: &'a Fields, name: &str) -> Result<&'a str, DirectoryError> {
    match fields.get(name) {
        Some(Ipld::String(text)) => Ok(text),
        _ => Err(DirectoryError::Malformed),
    }
}

fn encode(fields: &Fields) -> Result<Vec<u8>, DirectoryError> {
    serde_ipld_dagcbor::to_vec(fields).map_err(|_| DirectoryError::Malformed)
}
