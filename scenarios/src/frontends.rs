//! Other protocols that the nodes of a cluster file can serve.

use service::{Addresses, Cluster, Frontend, Running};

pub const ALL: &[Frontend] = &[Frontend { section: "etcd", role: rcs::ROLE, start: etcd }];

#[cfg(feature = "grpc")]
fn etcd(cluster: &Cluster, node: &str, addresses: &Addresses) -> Result<Running, String> {
    let load = |folder| host::tls::Credentials::load(folder, &cluster.name, node);
    let tls = cluster.tls.as_deref().map(load).transpose()?;
    let nodes = cluster.nodes.iter().map(|node| (&node.name, cluster.address_of(node)));
    let config = rcs::etcd::Config {
        cluster: rcs::Cluster::with_addresses(&cluster.name, nodes).secured(tls.clone()),
        node: node.to_owned(),
        addresses: addresses.clone(),
        tls,
        limits: rcs::etcd::Limits::default(),
    };
    let is_guarded = cluster.setting(rcs::ROLE, "etcd_guard") != Some(0);
    let start = if is_guarded { rcs::etcd::Server::start } else { rcs::etcd::Server::start_unguarded };
    Ok(Box::new(start(config)?))
}

#[cfg(not(feature = "grpc"))]
fn etcd(_: &Cluster, _: &str, _: &Addresses) -> Result<Running, String> {
    Err("this build cannot serve etcd's API: build it with `--features grpc`, or remove [etcd]".to_owned())
}
