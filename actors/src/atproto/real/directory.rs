//! The directory of accounts: who signs their commits, which server they are on, and what they were before.
//!
//! `did:plc:` accounts are in a directory that everybody uses. `did:web:` accounts state themselves on their own server.

use super::dial::{Dialer, Target};
use super::http::{Http, HttpError};
use atproto::identity::document::{DOCUMENT_BYTES_MAX, Document};
use hyper::body::Bytes;
use hyper::{StatusCode, Uri};
use std::time::Duration;

/// The longest reply. A page of all operations has about 1 MB.
const BYTES: usize = 8 << 20;

/// A directory.
#[derive(Clone)]
pub struct Directory {
    address: String,
    http: Http,
}

/// An account's home: its key as `did:key`, and the address of its server.
pub type Home = (String, String);

impl Directory {
    /// The directory at an address, as `https://plc.directory`.
    ///
    /// # Errors
    /// If the address is malformed. The text shows the expected form.
    pub fn new(address: &str, dialer: Dialer) -> Result<Directory, String> {
        let address = Self::read(address)?;
        Ok(Directory { address, http: Http::new(dialer) })
    }

    /// Checks an address without using it.
    ///
    /// # Errors
    /// If the address is malformed. The text shows the expected form.
    pub fn read(address: &str) -> Result<String, String> {
        let address = address.trim_end_matches('/');
        let url: Uri = address.parse().map_err(|error| format!("{address}: {error}"))?;
        Target::of(&url)?;
        if url.path() != "/" || !address.starts_with("http") {
            return Err(format!("{address}: write https://HOST or http://HOST:PORT"));
        }
        Ok(address.to_owned())
    }

    /// Looks an account up; `None` if there is none, or it has no key or no server.
    ///
    /// # Errors
    /// If nobody answers, or not as they should.
    pub async fn home(&self, did: &str) -> Result<Option<Home>, String> {
        let Some(json) = self.document(did).await? else { return Ok(None) };
        let document = Document::parse(&json).map_err(|error| error.to_string())?;
        if document.did.as_str() != did {
            return Err(format!("{did}: the reply is the document of another account"));
        }
        Ok(document.home())
    }

    /// An account's document in JSON.
    ///
    /// # Errors
    /// Same as [`Self::home`].
    pub async fn document(&self, did: &str) -> Result<Option<Bytes>, String> {
        let document = match did.strip_prefix("did:web:") {
            // A path or a port is not allowed in this protocol.
            Some(host) if host.contains([':', '/', '%', '@', '?', '#']) => Ok(None),
            Some(host) => self.http.get(&format!("https://{host}/.well-known/did.json"), DOCUMENT_BYTES_MAX).await,
            None => self.http.get_with(&format!("{}/{did}", self.address), DOCUMENT_BYTES_MAX, denies_account).await,
        };
        document.map_err(|error| error.to_string())
    }

    /// The body at a path of the directory; `None` if there is nothing.
    ///
    /// # Errors
    /// Same as [`Self::home`].
    pub async fn at(&self, path: &str) -> Result<Option<Bytes>, String> {
        self.get(path).await.map_err(|error| error.to_string())
    }

    /// [`Self::at`] with a typed error.
    pub(crate) async fn get(&self, path: &str) -> Result<Option<Bytes>, HttpError> {
        self.http.get(&format!("{}{path}", self.address), BYTES).await
    }

    /// How far the service's clock was behind ours at its last reply that had a date.
    pub(crate) fn clock_lag(&self) -> Duration {
        self.http.clock_lag()
    }

    /// The JSON at a path; null if there is nothing.
    pub(crate) async fn json(&self, path: &str) -> anyhow::Result<serde_json::Value> {
        let Some(body) = self.get(path).await? else { return Ok(serde_json::Value::Null) };
        Ok(serde_json::from_slice(&body)?)
    }
}

/// Whether the directory itself says that there is no such account. A proxy without a route also says 404, but with a page.
fn denies_account(status: StatusCode, body: &[u8]) -> bool {
    let is_json = serde_json::from_slice::<serde_json::Value>(body).is_ok_and(|json| json.is_object());
    status == StatusCode::GONE || status == StatusCode::NOT_FOUND && is_json
}

#[cfg(test)]
mod tests {
    use super::{Directory, StatusCode, denies_account};

    #[test]
    fn an_error_page_does_not_deny_an_account() {
        assert!(denies_account(StatusCode::NOT_FOUND, br#"{"message":"unknown"}"#));
        assert!(denies_account(StatusCode::GONE, b""));
        assert!(!denies_account(StatusCode::NOT_FOUND, b"404 page not found"));
        assert!(!denies_account(StatusCode::BAD_REQUEST, b"{}"));
    }

    #[test]
    fn an_address_names_a_host() {
        assert_eq!(Directory::read("http://127.0.0.1:2582/").unwrap(), "http://127.0.0.1:2582");
        assert_eq!(Directory::read("https://plc.directory").unwrap(), "https://plc.directory");
        for wrong in ["127.0.0.1:2582", "http://a:1/b", "ws://a:1"] {
            assert!(Directory::read(wrong).unwrap_err().contains("write https://HOST"), "{wrong}");
        }
    }
}
