//! Edges are added and removed while other nodes keep their old cluster file.

use crate::program::printed;
use crate::running::Running;
use std::fs;
use std::time::Duration;

const SETTINGS: &str = "[settings.edge]\ndown = \"0s\"\n";

/// Writes an edited copy of the cluster file.
fn write_copy(setup: &Running, name: &str, edit: impl Fn(&str) -> String) {
    let text = fs::read_to_string(setup.folder.join("cluster.toml")).unwrap();
    fs::write(setup.folder.join(name), edit(&text)).unwrap();
}

fn without(node: &str) -> impl Fn(&str) -> String {
    move |text| text.split_inclusive('\n').filter(|line| !line.starts_with(node)).collect()
}

/// Repeats a command until it exits with `code` and prints `text`.
#[track_caller]
fn eventually(setup: &Running, line: &str, code: i32, text: &str) {
    for _ in 0..600 {
        let output = setup.command(&Vec::from_iter(line.split(' '))).output().unwrap();
        if output.status.code() == Some(code) && printed(&output).contains(text) {
            return;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    setup.expect(line, code, text);
}

/// Puts a record into the only edge of `file`. The edge drops it only if the primary's reply finds its way back.
#[track_caller]
fn delivers(setup: &Running, file: &str) {
    let id = setup.expect(&format!("edge put reading --cluster {file}"), 0, "");
    eventually(setup, &format!("edge status {} --cluster {file}", id.trim()), 0, "delivered");
    eventually(setup, &format!("cluster check {file}"), 1, "it has delivered all records");
}

fn restart(setup: &Running, node: &str, file: &str) {
    setup.check(&["cluster", "down", node], 0);
    setup.check(&["cluster", "up", node, file], 0);
}

#[test]
fn an_edge_is_added_and_another_removed_with_host_names_and_tls() {
    let setup = Running::prepare("membership", &["edge-0", "edge-1", "primary-0"], SETTINGS);
    write_copy(&setup, "cluster.toml", |text| format!("tls = 'certs'\n{}", text.replace("127.0.0.1", "localhost")));
    write_copy(&setup, "before.toml", without("edge-1"));
    write_copy(&setup, "after.toml", without("edge-0"));
    setup.expect("certs", 0, "");
    setup.expect("cluster up before.toml", 0, "edge-0 is ready at localhost:");

    setup.expect("cluster up edge-1", 0, "");
    eventually(&setup, "cluster status", 1, "primary-0 refuses its connections because its cluster file lacks edge-1");
    setup.expect("cluster status edge-0 primary-0", 0, "");
    restart(&setup, "primary-0", "cluster.toml");
    delivers(&setup, "before.toml");
    eventually(&setup, "cluster status", 0, "");

    // The primary now gives edge-1 the numbers that edge-0 still uses for itself.
    restart(&setup, "primary-0", "after.toml");
    delivers(&setup, "after.toml");
    // The removed edge notices the refusal while it is idle, and still takes records.
    eventually(&setup, "cluster status edge-0", 1, "refused_by=primary-0");
    setup.expect("edge put late --cluster before.toml", 0, "");
    setup.expect("edge status --json", 0, "\"address\":\"localhost:");
}

#[test]
fn an_edge_with_tls_tells_a_primary_without_it_from_a_proxy_without_a_backend() {
    let setup = Running::prepare("proxy", &["edge-0", "edge-1", "primary-0"], SETTINGS);
    let proxy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let proxied = format!("[nodes]\nprimary-0 = '{}'", proxy.local_addr().unwrap());
    std::thread::spawn(move || proxy.incoming().for_each(drop));
    setup.expect("cluster up primary-0", 0, "");
    write_copy(&setup, "cluster.toml", |text| format!("tls = 'certs'\n{text}"));
    write_copy(&setup, "proxied.toml", |text| without("primary-0")(text).replace("[nodes]", &proxied));
    setup.expect("certs", 0, "");
    setup.expect("cluster up edge-0", 0, "");
    setup.expect("cluster up edge-1 proxied.toml", 0, "");
    eventually(&setup, "cluster status edge-0", 1, "because TLS fails");
    eventually(&setup, "cluster status edge-1", 0, "unreachable=primary-0");
}

#[test]
fn members_with_different_files_form_a_majority_and_their_recordings_stay_usable() {
    let setup = Running::prepare("mixed-files", &["edge-0", "primary-0", "rcs-0", "rcs-1"], SETTINGS);
    write_copy(&setup, "before.toml", |text| without("edge-0")(&without("primary-0")(&text.replace(SETTINGS, ""))));
    setup.expect("cluster up before.toml --record", 0, "");
    setup.expect("cluster down rcs-1", 0, "");
    setup.expect("cluster up rcs-1 --record", 0, "");
    // One of the two forwards its request to the other, with an address for the reply.
    for other in ["rcs-0", "rcs-1"] {
        write_copy(&setup, "client.toml", without(other));
        setup.expect("rcs put key value --cluster client.toml", 0, "revision");
    }
    setup.expect("judge before.toml --oracles leadership,agreement", 0, "no violation");
}

#[test]
fn a_node_listens_where_the_section_listen_says() {
    let port = host::ReservedPort::on_loopback().unwrap();
    let line = format!("primary-0 = '{}'\n", port.address());
    let setup = Running::start("listen", &["primary-0"], &format!("[listen]\n{line}"));
    assert!(std::net::TcpStream::connect(port.address()).is_ok());
    setup.expect("cluster status", 0, "");
}
