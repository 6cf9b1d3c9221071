//! Who sends a request, and which of its headers leave.

use super::UNNAMED;
use super::gateway::Rejection;
use hyper::StatusCode;
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use outbound::placeholder::Naming;
use outbound::policy::{Destination, Policy, is_name};
use outbound::reduction::Reducer;
use sha2::{Digest, Sha256};

/// Names the transmission, towards the destination and towards the client.
pub(super) const ID: &str = "x-outbound-id";
/// The headers in which clients send their keys.
const KEYS: [&str; 4] = ["authorization", "x-api-key", "api-key", "x-goog-api-key"];
/// The other headers that leave. The rest, such as cookies and descriptions of the machine, stay.
const PASSED: [&str; 9] = [
    "accept",
    "content-type",
    "user-agent",
    "idempotency-key",
    "anthropic-version",
    "anthropic-beta",
    "openai-beta",
    "openai-organization",
    "openai-project",
];
/// Headers of a reply that describe the connection, or would lead the client around the gateway.
const NOT_RETURNED: [&str; 8] =
    ["connection", "proxy-connection", "keep-alive", "te", "transfer-encoding", "upgrade", "trailer", "alt-svc"];

/// The headers that `Connection` names. They end at a proxy (RFC 9110, 7.6.1).
fn hop_by_hop(headers: &HeaderMap) -> Vec<HeaderName> {
    let names = headers.get_all(header::CONNECTION).iter().flat_map(|list| list.as_bytes().split(|it| *it == b','));
    names.filter_map(|name| HeaderName::from_bytes(name.trim_ascii()).ok()).collect()
}

/// Removes the headers of a reply that are not for the client.
pub(super) fn strip_reply(headers: &mut HeaderMap) {
    for name in hop_by_hop(headers).iter().map(HeaderName::as_str).chain(NOT_RETURNED) {
        headers.remove(name);
    }
}

pub(super) fn text<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}

/// The sender and the purpose. If the policy knows senders by their keys, nobody else may send.
pub(super) fn identify(policy: &Policy, headers: &HeaderMap) -> Result<(String, String), Rejection> {
    let mut sender = text(headers, "x-outbound-sender");
    let mut purpose = text(headers, "x-outbound-purpose");
    if !policy.senders.is_empty() {
        let keys = KEYS.iter().filter_map(|name| text(headers, name)?.rsplit(' ').next());
        let mut hashes = keys.map(|key| <[u8; 32]>::from(Sha256::digest(key)));
        let known = hashes.find_map(|hash| policy.senders.iter().find(|(_, known)| known.key_sha256.0 == hash));
        let (name, known) =
            known.ok_or(Rejection::new(StatusCode::UNAUTHORIZED, "no sender in the policy has this key"))?;
        sender = Some(&*name.0);
        purpose = purpose.or(known.purpose.as_ref().map(|name| &*name.0));
    }
    let [sender, purpose] = [sender, purpose].map(|name| name.unwrap_or(UNNAMED).to_owned());
    if !is_name(&sender) || !is_name(&purpose) {
        let why = "x-outbound-sender and x-outbound-purpose take letters, digits and -_.@";
        return Err(Rejection::new(StatusCode::BAD_REQUEST, why));
    }
    Ok((sender, purpose))
}

/// The keys that a client has sent.
pub(super) fn credentials(headers: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    KEYS.iter().flat_map(|name| headers.get_all(*name)).map(HeaderValue::as_bytes)
}

/// The gateway's own key for a destination; `None` unless this environment variable holds a usable one.
pub(super) fn own_key(variable: &str) -> Option<String> {
    std::env::var(variable).ok().filter(|key| !key.is_empty() && HeaderValue::try_from(key).is_ok())
}

/// The headers that leave.
pub(super) fn outgoing(naming: Naming, rules: &Destination, given: &HeaderMap) -> HeaderMap {
    let mut headers = HeaderMap::new();
    let mut reducer = Reducer::with_naming(rules.trust, naming);
    // The key was checked when the policy was loaded.
    let key = rules.key_env.as_deref().and_then(own_key);
    for (name, value) in given {
        let is_listed = |listed: &String| name.as_str().eq_ignore_ascii_case(listed);
        let value = match (KEYS.contains(&name.as_str()), &key) {
            (true, Some(key)) if name == header::AUTHORIZATION => format!("Bearer {key}").into_bytes(),
            (true, Some(key)) => key.clone().into_bytes(),
            (true, None) => value.as_bytes().to_vec(),
            _ if PASSED.contains(&name.as_str()) || rules.headers.iter().any(is_listed) => {
                reducer.text(value.as_bytes())
            }
            _ => continue,
        };
        if let Ok(value) = HeaderValue::try_from(value) {
            headers.append(name, value);
        }
    }
    for name in &hop_by_hop(given) {
        headers.remove(name);
    }
    // The reply has to be readable, for its tokens and its placeholders.
    headers.insert(header::ACCEPT_ENCODING, HeaderValue::from_static("identity"));
    headers
}
