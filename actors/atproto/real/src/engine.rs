//! The real network of the AT Protocol in place of the simulated servers and their directory.

use crate::dial::Reach;
use crate::directory::Directory;
use crate::{accounts, relays, servers};
use contract::cell::Blueprint;
use host::Door;
use std::sync::Arc;

/// The role of the servers.
pub const SERVERS: &str = "pds";
/// The role of a relay that somebody else runs.
pub const RELAY: &str = "relay";
/// The role of their directory.
pub const DIRECTORY: &str = "directory";

/// The blueprint that replaces the servers. `public` keeps connections out of this network.
pub fn servers(url: &str, door: &Door) -> Result<Arc<dyn Blueprint>, String> {
    let reach = match url {
        "sockets://public" => Reach::Public,
        "sockets://everywhere" => Reach::Everywhere,
        _ => return Err("write sockets://public, or sockets://everywhere for servers in this network".to_owned()),
    };
    Ok(servers::blueprint(servers::Config { reach, may_be_relay: false, door: door.clone() }))
}

/// The blueprint that replaces the relay.
pub fn relay(url: &str, door: &Door) -> Result<Arc<dyn Blueprint>, String> {
    let (address, reach) = (Directory::read(url)?, reach(url));
    Ok(relays::blueprint(relays::Config { address, reach, door: door.clone() }))
}

/// An address without TLS is one for tests, and may lead into this network.
fn reach(url: &str) -> Reach {
    if url.starts_with("http:") { Reach::Everywhere } else { Reach::Public }
}

/// The blueprint that replaces the directory. Accounts name the places of their documents, so they may not lead into this network.
pub fn directory(url: &str, door: &Door) -> Result<Arc<dyn Blueprint>, String> {
    let (address, reach) = (Directory::read(url)?, reach(url));
    Ok(accounts::blueprint(accounts::Config { address, reach, door: door.clone() }))
}
