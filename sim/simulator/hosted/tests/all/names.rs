//! Name lookups of functions, and of executables through glibc and the node's name server.

use crate::executables::linux::client;
use crate::harness::{said, say};
use facade::hosted::Sim;
use std::collections::BTreeSet;
use std::net::ToSocketAddrs;
use std::thread::sleep;
use std::time::Duration;

/// This variable tells the test program that it runs in the simulator, as an executable.
const AS_EXECUTABLE: &str = "NAMES_AS_EXECUTABLE";

/// The number of addresses of a name, and how many different ones come first in many lookups; or the error.
fn observe(name: &str) -> String {
    let lookups = (0..30).map(|_| (name, 80).to_socket_addrs().map(Vec::from_iter));
    match lookups.collect::<Result<Vec<_>, _>>() {
        Ok(all) => {
            let firsts = BTreeSet::from_iter(all.iter().map(|addresses| addresses[0]));
            assert!(firsts.iter().all(std::net::SocketAddr::is_ipv4));
            format!("{} {}", all[0].len(), firsts.len().min(3))
        }
        Err(error) => error.to_string().replace("failed to lookup address information: ", ""),
    }
}

fn observations() -> Vec<String> {
    let mut all = Vec::from(["web", "web-1", "shard", "web-3"].map(observe));
    sleep(Duration::from_secs(2));
    all.push(observe("web-1"));
    all
}

/// The addresses of `shard` do not fit a datagram.
fn in_cluster(sim: Sim, client: &str) -> Sim {
    sim.servers("web", 3, || ()).servers("shard", 18, || ()).with(&format!(
        "[swarm]\nfaults = false\nsafety = false\nliveness = false
        [[fault]]\nkind = 'partition'\nvariant = 'dns_failure'\nat = '1s'\nlasts = '5s'\ntarget = '{client}'"
    ))
}

#[test]
fn both_back_ends_get_all_replicas_in_changing_order() {
    if std::env::var_os(AS_EXECUTABLE).is_some() {
        let fact = serde_json::json!({ "kind": "test.said", "what": format!("{:?}", observations()) });
        return std::fs::write("/dev/facts", format!("{fact}\n")).unwrap();
    }
    let expected = ["6 3", "2 1", "36 3", "Name or service not known", "Temporary failure in name resolution"];
    let function = Sim::new().nodes(1, hosted::client("test", "looks names up", || say(observations())));
    let args = ["--exact", "names::both_back_ends_get_all_replicas_in_changing_order", "--test-threads=1"];
    let executable =
        client(&std::env::current_exe().unwrap(), &args).with(&format!("program.test.env.{AS_EXECUTABLE} = '1'"));
    for sim in [function, executable] {
        assert_eq!(said(&in_cluster(sim, "test"), 0), [format!("{expected:?}")]);
    }
}
