//! What the real host expects of a machine, and a simulated one lacks.

use std::fs;
use std::net::{IpAddr, ToSocketAddrs};
use stormproof::hosted::Result;

/// Writes a certificate to trust. Call it at each start.
pub fn prepare() -> Result {
    fs::create_dir_all("/etc/ssl/certs")?;
    let authority = rcgen::generate_simple_self_signed(["authority".to_owned()])?;
    Ok(fs::write("/etc/ssl/certs/ca-certificates.crt", authority.cert.pem())?)
}

/// Cluster files have addresses, not names.
pub fn address(node: &str) -> Result<IpAddr> {
    Ok((node, 0).to_socket_addrs()?.map(|address| address.ip()).find(IpAddr::is_ipv4).ok_or("no IPv4 address")?)
}
