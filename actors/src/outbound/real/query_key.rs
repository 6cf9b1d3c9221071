//! A client's own key in the query, where Google's interfaces take it. It is treated like a key in a header: it may
//! identify a sender, the gateway's key replaces it, and it stays out of the evidence.

use super::headers;
use hyper::HeaderMap;
use hyper::header::HeaderValue;
use hyper::http::request::Parts;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};

/// The header that means the same. It holds the key while the request is in the gateway.
const HEADER: &str = "x-goog-api-key";
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// The position of the key among the parameters.
pub(super) struct QueryKey(usize);

impl QueryKey {
    /// Moves the key into the header. Beside a key in a header, the parameter is data like any other.
    pub(super) fn take(head: &mut Parts) -> Option<QueryKey> {
        if headers::credentials(&head.headers).next().is_some() {
            return None;
        }
        let mut parameters = Vec::from_iter(head.uri.query()?.split('&'));
        let at = parameters.iter().position(|parameter| parameter.starts_with("key="))?;
        let key = HeaderValue::from_bytes(&Vec::from_iter(percent_decode_str(&parameters.remove(at)[4..]))).ok()?;
        head.uri = joined(head.uri.path(), &parameters).parse().ok()?;
        head.headers.insert(HEADER, key);
        Some(QueryKey(at))
    }

    /// Moves the key from the outgoing headers back into the address.
    pub(super) fn put_back(&self, url: &str, headers: &mut HeaderMap) -> String {
        let Some(key) = headers.remove(HEADER) else { return url.to_owned() };
        let key = format!("key={}", percent_encode(key.as_bytes(), RESERVED));
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let mut parameters = Vec::from_iter(query.split_terminator('&'));
        parameters.insert(self.0.min(parameters.len()), &key);
        joined(path, &parameters)
    }
}

fn joined(path: &str, parameters: &[&str]) -> String {
    if parameters.is_empty() { path.to_owned() } else { format!("{path}?{}", parameters.join("&")) }
}
