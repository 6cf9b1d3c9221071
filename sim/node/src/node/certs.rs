//! Certificates for development: a new authority, and one certificate for each node and each client.
//!
//! The authority's key is not kept, so nobody can steal it. To add a holder, make all of them anew.

use super::Cluster;
use super::endpoint::METRICS_ROLE;
use host::tls::{client_name, node_name};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair,
    KeyUsagePurpose,
};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{DirBuilder, File};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;
use std::time::{Duration, SystemTime};

const DAY: Duration = Duration::from_secs(86_400);

/// The names in each holder's certificate.
pub type Holders = BTreeMap<String, BTreeSet<String>>;

/// All nodes, `client` with every right, `metrics` with only that one, and `clients`, each as `NAME=ROLE,ROLE`.
///
/// # Errors
/// Which name cannot be used.
pub fn holders(cluster: &Cluster, clients: &[String]) -> Result<Holders, String> {
    let is_plain = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_alphabetic())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    if !is_plain(&cluster.name) {
        return Err(format!(
            "`{}` cannot be part of a DNS name: name the cluster with letters, digits and `-`",
            cluster.name
        ));
    }
    let right = |role: &str| client_name(role, &cluster.name);
    let roles: BTreeSet<&str> = cluster.plan.nodes.iter().map(|node| node.role).chain([METRICS_ROLE]).collect();
    let mut holders = Holders::from([
        ("client".to_owned(), roles.iter().copied().map(right).collect()),
        (METRICS_ROLE.to_owned(), [right(METRICS_ROLE)].into()),
    ]);
    for node in &cluster.nodes {
        // Programs that know only an address, such as Prometheus, check that.
        let addresses =
            cluster.metrics_address_of(node).into_iter().chain([cluster.address_of(node)]).map(|it| it.host());
        holders.insert(node.name.clone(), addresses.chain([node_name(&node.name, &cluster.name)]).collect());
    }
    // A frontend is a client of its own role.
    for (frontend, addresses) in &cluster.ports.frontends {
        for (node, address) in addresses {
            holders.entry(node.clone()).or_default().extend([address.host(), right(frontend.role)]);
        }
    }
    for client in clients {
        let is_new = |name: &str| is_plain(name) && name != "ca" && !holders.contains_key(name);
        let parts = client
            .split_once('=')
            .filter(|(name, granted)| is_new(name) && granted.split(',').all(|it| roles.contains(it)));
        let wrong = || format!("--client {client}: write NAME=ROLE,ROLE with a new name and some of {roles:?}");
        let (name, granted) = parts.ok_or_else(wrong)?;
        holders.insert(name.to_owned(), granted.split(',').map(right).collect());
    }
    Ok(holders)
}

/// Makes `folder`, with `ca.pem`, and a `.pem` and a `.key` for each holder.
///
/// # Errors
/// If the folder exists, or cannot be written.
pub fn issue(folder: &Path, holders: &Holders, days: u32) -> Result<(), String> {
    let files = files(holders, days).map_err(|error| format!("cannot make a certificate: {error}"))?;
    if folder.exists() {
        return Err(format!("{} exists, and keys are never overwritten: move it away first", folder.display()));
    }
    let write = || -> std::io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        for (name, text) in &files {
            let mode = if name.ends_with(".key") { 0o600 } else { 0o644 };
            let mut file = File::options().write(true).create_new(true).mode(mode).open(folder.join(name))?;
            file.write_all(text.as_bytes())?;
        }
        Ok(())
    };
    write().map_err(|error| format!("cannot write {}: {error}", folder.display()))
}

fn files(holders: &Holders, days: u32) -> Result<Vec<(String, String)>, rcgen::Error> {
    let describe = |subject: &str, names: Vec<String>| {
        let mut params = CertificateParams::new(names)?;
        let now = SystemTime::now();
        params.distinguished_name.push(DnType::CommonName, subject);
        // Valid since yesterday, because the clocks of other machines may be behind.
        (params.not_before, params.not_after) = ((now - DAY).into(), (now + days * DAY).into());
        Ok::<_, rcgen::Error>(params)
    };
    let mut authority = describe("Stormproof development authority", Vec::new())?;
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
    let mut files = vec![("ca.pem".to_owned(), authority.pem())];
    for (holder, names) in holders {
        let mut params = describe(holder, names.iter().cloned().collect())?;
        let key = KeyPair::generate()?;
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        files.push((format!("{holder}.pem"), params.signed_by(&key, &authority)?.pem()));
        files.push((format!("{holder}.key"), key.serialize_pem()));
    }
    Ok(files)
}
