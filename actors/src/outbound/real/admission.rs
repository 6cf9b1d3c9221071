//! Who may use a gateway. A client can spend its keys and budgets, and have values restored.
//!
//! | the policy | admits |
//! |---|---|
//! | has `[senders]` | whoever has one of their keys; `headers::identify` checks that |
//! | says `open = true` | whoever reaches the port |
//! | neither | the owner's programs on this machine |

use super::gateway::Rejection;
use host::owner::{User, is_loopback};
use hyper::StatusCode;
use hyper::header::HOST;
use hyper::http::request::Parts;
use hyper::http::uri::Authority;
use outbound::policy::Policy;
use std::net::{IpAddr, SocketAddr};

const REMEDY: &str = "give each client a key under [senders] in the policy, or write `open = true` at its top to serve \
    everyone who can reach the port";
/// Public DNS has no names in these domains, so no web page can have one.
const PRIVATE_DOMAINS: [&str; 4] = [".localhost", ".local", ".internal", ".home.arpa"];

/// Whether the policy admits clients by the user that they run as.
pub(super) fn needs_user(policy: &Policy) -> bool {
    policy.senders.is_empty() && !policy.open
}

/// Refuses a policy that does not say who may use a gateway at this address.
pub(super) fn check_listener(policy: &Policy, address: SocketAddr) -> Result<(), String> {
    match needs_user(policy) && !is_loopback(address) {
        true => Err(format!("the gateway would listen on {address} without authentication: {REMEDY}")),
        false => Ok(()),
    }
}

/// Refuses a request that a policy without senders does not admit.
pub(super) fn admit(policy: &Policy, user: User, head: &Parts) -> Result<(), Rejection> {
    if !policy.senders.is_empty() {
        return Ok(());
    }
    let refused = |why: String| Err(Rejection::new(StatusCode::FORBIDDEN, why));
    match user {
        _ if policy.open => {}
        User::Owner => {}
        User::Stranger => return refused(format!("the gateway serves only the user who runs it: {REMEDY}")),
        User::Unknown => return refused(format!("the gateway cannot tell which user has connected: {REMEDY}")),
    }
    // A page whose name has come to resolve to this machine sends a GET without `Origin`, but with that name.
    let named = head.headers.get_all(HOST).iter().map(|host| Authority::try_from(host.as_bytes()).ok());
    let mut hosts = named.chain(head.uri.authority().cloned().map(Some));
    if hosts.all(|host| host.is_some_and(|host| is_own(host.host(), policy))) {
        return Ok(());
    }
    let own = if policy.open { "the gateway's IP address" } else { "127.0.0.1 or localhost" };
    refused(format!("`Host` has a name that a web page could own: connect to {own}, or add [senders] to the policy"))
}

fn is_own(host: &str, policy: &Policy) -> bool {
    let host = host.trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
    match host.parse::<IpAddr>() {
        Ok(address) => policy.open || address.is_unspecified() || address.to_canonical().is_loopback(),
        Err(_) if !policy.open => host == "localhost" || host.ends_with(".localhost"),
        Err(_) => !host.contains('.') || PRIVATE_DOMAINS.iter().any(|domain| host.ends_with(domain)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SENDERS: &str = "senders.ci.key_sha256 = '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08'";

    #[test]
    fn the_policy_the_user_and_the_host_decide_who_is_admitted() {
        for (rules, user, host, is_admitted) in [
            ("", User::Owner, "127.0.0.1:8787", true),
            ("", User::Owner, "[::1]:8787", true),
            ("", User::Owner, "LocalHost.", true),
            ("", User::Owner, "page.test:8787", false),
            ("", User::Owner, "localhost.page.test", false),
            ("", User::Owner, "192.0.2.1", false),
            ("", User::Owner, "gateway", false),
            ("", User::Owner, "not a name", false),
            ("", User::Stranger, "localhost", false),
            ("", User::Unknown, "localhost", false),
            ("open = true", User::Stranger, "192.0.2.1:8787", true),
            ("open = true", User::Unknown, "gateway", true),
            ("open = true", User::Stranger, "host.docker.internal", true),
            ("open = true", User::Owner, "page.test", false),
            (SENDERS, User::Stranger, "gateway.firm.example", true),
        ] {
            let policy = Policy::read(&format!("version = 1\n{rules}")).unwrap();
            let head = hyper::Request::builder().header(HOST, host).body(()).unwrap().into_parts().0;
            assert_eq!(admit(&policy, user, &head).is_ok(), is_admitted, "{rules} {host}");
        }
    }
}
