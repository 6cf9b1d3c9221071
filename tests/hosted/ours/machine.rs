//! What the real host expects of a machine, and a simulated one lacks.

use std::fs;
use std::net::{IpAddr, ToSocketAddrs};
use std::time::SystemTime;
use stormproof::hosted::Result;

/// Writes the files that identify a process, and a certificate to trust. Call it at each start.
pub fn prepare() -> Result {
    let process = format!("/proc/{}", std::process::id());
    for directory in ["/proc/sys/kernel/random", "/etc/ssl/certs", &process] {
        fs::create_dir_all(directory)?;
    }
    let now = SystemTime::UNIX_EPOCH.elapsed()?;
    fs::write("/proc/sys/kernel/random/boot_id", format!("{:032x}", now.as_nanos()))?;
    // The start time is field 22.
    fs::write(format!("{process}/stat"), format!("1 (main) S{} 1", " 0".repeat(18)))?;
    let authority = rcgen::generate_simple_self_signed(["authority".to_owned()])?;
    Ok(fs::write("/etc/ssl/certs/ca-certificates.crt", authority.cert.pem())?)
}

/// Cluster files have addresses, not names.
pub fn address(node: &str) -> Result<IpAddr> {
    Ok((node, 0).to_socket_addrs()?.map(|address| address.ip()).find(IpAddr::is_ipv4).ok_or("no IPv4 address")?)
}
