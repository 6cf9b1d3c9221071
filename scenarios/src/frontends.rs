//! Other protocols that the nodes of a cluster file can serve.

use stormproof::node::{Addresses, Cluster, Frontend, Running};
use stormproof_systems::consensus;
#[cfg(feature = "grpc")]
use stormproof_systems::consensus::real::etcd;

pub const ALL: &[Frontend] = &[Frontend { section: "etcd", role: consensus::real::ROLE, start: etcd }];

#[cfg(feature = "grpc")]
fn etcd(cluster: &Cluster, node: &str, addresses: &Addresses) -> Result<Running, String> {
    let load = |folder| host::tls::Credentials::load(folder, &cluster.name, node);
    let tls = cluster.tls.as_deref().map(load).transpose()?;
    let nodes = cluster.nodes.iter().map(|node| (&node.name, cluster.address_of(node)));
    let config = etcd::Config {
        cluster: consensus::real::Cluster::with_addresses(&cluster.name, nodes)
            .with_data(&cluster.data)
            .secured(tls.clone()),
        node: node.to_owned(),
        addresses: addresses.clone(),
        tls,
        owner: (!cluster.is_open("etcd")).then(|| cluster.data.join(node)),
        limits: etcd::Limits::default(),
    };
    let is_guarded = cluster.setting(consensus::real::ROLE, "etcd_guard") != Some(0);
    let start = if is_guarded { etcd::Server::start } else { etcd::Server::start_unguarded };
    Ok(Box::new(start(config)?))
}

#[cfg(not(feature = "grpc"))]
fn etcd(_: &Cluster, _: &str, _: &Addresses) -> Result<Running, String> {
    Err("this build cannot serve etcd's API: build it with `--features grpc`, or remove [etcd]".to_owned())
}
