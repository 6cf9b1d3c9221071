//! The real network of the AT Protocol in place of the simulated servers and their directory.

use super::dial::Reach;
use super::service::Service;
use super::{accounts, relays, servers};
use contract::cell::Blueprint;
use host::ProcessHandle;
use std::sync::Arc;

/// The role of the servers.
pub const SERVERS: &str = "pds";
/// The role of a relay that somebody else runs.
pub const RELAY: &str = "relay";
/// The role of their directory.
pub const DIRECTORY: &str = "directory";

/// The blueprint that replaces the servers. `public` keeps connections out of this network.
pub fn servers(url: &str, mailbox: &ProcessHandle) -> Result<Arc<dyn Blueprint>, String> {
    let reach = match url {
        "sockets://public" => Reach::Public,
        "sockets://everywhere" => Reach::Everywhere,
        _ => return Err("write sockets://public, or sockets://everywhere for servers in this network".to_owned()),
    };
    Ok(servers::blueprint(servers::Config { reach, may_be_relay: false, door: mailbox.clone() }))
}

/// The blueprint that replaces the relay.
pub fn relay(url: &str, mailbox: &ProcessHandle) -> Result<Arc<dyn Blueprint>, String> {
    let service = Service::parse(url).map_err(|error| format!("{error:#}"))?;
    // It connects to nothing else, so a private relay needs none of the system's authorities.
    let reach = if service.tls.is_some() { Reach::Everywhere } else { reach(url) };
    service.announce(mailbox.health());
    Ok(relays::blueprint(relays::Config { address: url.to_owned(), reach, door: mailbox.clone() }))
}

/// Checks the URL of a directory or a relay, and the files that its options name.
pub fn verify(url: &str) -> Result<(), String> {
    if let Some(tls) = Service::parse(url).map_err(|error| format!("{error:#}"))?.tls {
        tls.config()?;
    }
    Ok(())
}

/// An address without TLS is one for tests, and may lead into this network.
fn reach(url: &str) -> Reach {
    if url.starts_with("http:") { Reach::Everywhere } else { Reach::Public }
}

/// The blueprint that replaces the directory. Accounts name the places of their documents, so they may not lead into this network.
pub fn directory(url: &str, mailbox: &ProcessHandle) -> Result<Arc<dyn Blueprint>, String> {
    Service::parse(url).map_err(|error| format!("{error:#}"))?.announce(mailbox.health());
    Ok(accounts::blueprint(accounts::Config { address: url.to_owned(), reach: reach(url), door: mailbox.clone() }))
}
