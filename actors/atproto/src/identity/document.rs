//! DID documents: what an account says about itself.

use std::sync::Arc;

use serde_json::{Value, json};

use super::key::{KeyError, PublicKey};
use super::syntax::{Did, Handle, SyntaxError};

/// The entries of a document that this protocol uses.
const KEY_ID: &str = "#atproto";
const SERVER_ID: &str = "#atproto_pds";
pub(super) const SERVER_KIND: &str = "AtprotoPersonalDataServer";
pub(super) const HANDLE_SCHEME: &str = "at://";

/// Longer documents are refused before they are read.
pub const DOCUMENT_BYTES_MAX: usize = 64 * 1024;
/// Longer addresses are not followed. A host name has at most 253 characters.
pub(crate) const ADDRESS_BYTES_MAX: usize = 300;

/// Why a document was refused as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum DocumentError {
    /// More than [`DOCUMENT_BYTES_MAX`].
    #[error("the DID document is too long")]
    TooLong,
    /// Not an object in JSON.
    #[error("the DID document is not JSON")]
    NotJson,
    /// The document does not say whose it is.
    #[error("the DID document has no valid id: {0}")]
    Id(SyntaxError),
}

/// Why an account's signatures cannot be checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum NoKey {
    /// Many DIDs belong to services, which sign no records.
    #[error("the DID document has no signing key")]
    Missing,
    /// There is a key, but it cannot be used.
    #[error("the DID document's signing key is invalid: {0}")]
    Invalid(#[from] KeyError),
}

/// Who signs an account's records, and where they are.
///
/// Documents come from anywhere and may lack any part, so a part that is missing or wrong does not spoil the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    /// Whose document this claims to be. Compare it with the DID that was asked for.
    pub did: Did,
    /// The name that the account claims. The name's domain has to confirm it.
    pub handle: Option<Handle>,
    /// The key that signs the account's commits.
    pub key: Result<PublicKey, NoKey>,
    /// The address of the server that has the account's records.
    pub server: Option<Arc<str>>,
}

impl Document {
    /// Reads a document in JSON.
    pub fn parse(json: &[u8]) -> Result<Self, DocumentError> {
        if json.len() > DOCUMENT_BYTES_MAX {
            return Err(DocumentError::TooLong);
        }
        let document: Value = serde_json::from_slice(json).map_err(|_| DocumentError::NotJson)?;
        let did = Did::parse(document["id"].as_str().unwrap_or_default()).map_err(DocumentError::Id)?;
        let names = items(&document["alsoKnownAs"]).filter_map(Value::as_str);
        let server = entry(&document["service"], &did, SERVER_ID)
            .filter(|service| service["type"] == SERVER_KIND)
            .and_then(|service| service["serviceEndpoint"].as_str());
        Ok(Self {
            handle: handle(names),
            key: entry(&document["verificationMethod"], &did, KEY_ID).ok_or(NoKey::Missing).and_then(key),
            server: server.map(Arc::from),
            did,
        })
    }
}

impl Document {
    /// The document in JSON, as a directory shows it.
    pub fn to_json(&self) -> String {
        let id = self.did.as_str();
        let names: Vec<String> = self.handle.iter().map(|handle| format!("{HANDLE_SCHEME}{handle}")).collect();
        let key = self.key.ok().map(|key| {
            json!({ "id": format!("{id}{KEY_ID}"), "type": "Multikey", "controller": id, "publicKeyMultibase": key.to_multikey() })
        });
        let server = self
            .server
            .as_ref()
            .map(|server| json!({ "id": SERVER_ID, "type": SERVER_KIND, "serviceEndpoint": &**server }));
        let keys = Vec::from_iter(key);
        let servers = Vec::from_iter(server);
        json!({ "id": id, "alsoKnownAs": names, "verificationMethod": keys, "service": servers }).to_string()
    }

    /// The key that signs the account's commits, as `did:key`, and the address of its server. `None` if one is missing.
    pub fn home(&self) -> Option<(String, String)> {
        Some((self.key.ok()?.to_did_key(), address(self.server.as_ref()?)))
    }
}

/// A server's address in the only form in which addresses are compared.
pub fn address(endpoint: &str) -> String {
    without_default_port(&endpoint.trim_end_matches('/').to_ascii_lowercase()).to_owned()
}

/// The suffix that an address of this scheme may leave out.
pub(crate) fn default_port(address: &str) -> &'static str {
    match address.split_once("://") {
        Some(("https" | "wss", _)) => ":443",
        Some(("http" | "ws", _)) => ":80",
        _ => "",
    }
}

/// Earlier releases stored addresses with that suffix.
pub(crate) fn without_default_port(address: &str) -> &str {
    address.trim_suffix(default_port(address))
}

/// The first name of the right scheme counts, even if it is invalid: a later one was never meant to be shown.
pub(super) fn handle<'a>(mut names: impl Iterator<Item = &'a str>) -> Option<Handle> {
    Handle::parse(names.find_map(|name| name.strip_prefix(HANDLE_SCHEME))?).ok()
}

fn key(method: &Value) -> Result<PublicKey, NoKey> {
    let text = method["publicKeyMultibase"].as_str().ok_or(NoKey::Missing)?;
    match method["type"].as_str() {
        Some("Multikey") => Ok(PublicKey::from_multikey(text)?),
        kind => Ok(PublicKey::from_legacy(kind.unwrap_or_default(), text)?),
    }
}

/// The first entry with an id. Ids may be relative to the document's DID or contain it.
fn entry<'a>(list: &'a Value, did: &Did, id: &str) -> Option<&'a Value> {
    items(list).find(|entry| {
        let found = entry["id"].as_str().unwrap_or_default();
        found.trim_prefix(did.as_str()) == id
    })
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
