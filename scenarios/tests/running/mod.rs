//! A cluster file in a temporary folder, and the `stormproof` command there. Its nodes are killed in the end.
#![allow(dead_code, reason = "each test binary uses a part")]

#[path = "../program/mod.rs"]
pub mod program;

use host::ReservedPort;
use program::{command, data_folder, printed};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use tempfile::TempDir;

pub struct Running {
    pub folder: PathBuf,
    pub nodes: Vec<String>,
    ports: Vec<ReservedPort>,
    _scratch: TempDir,
}

impl Running {
    /// Writes a cluster file with these nodes, on free ports, and with `more` after them. Starts nothing.
    pub fn prepare(test: &str, nodes: &[&str], more: &str) -> Running {
        let scratch = data_folder(test);
        let folder = scratch.path().to_owned();
        let ports: Vec<ReservedPort> = nodes.iter().map(|_| ReservedPort::on_loopback().unwrap()).collect();
        let lines = nodes.iter().zip(&ports).map(|(node, port)| format!("{node} = \"{}\"\n", port.address()));
        let text = format!("name = \"{test}\"\n[nodes]\n{}{more}", lines.collect::<String>());
        std::fs::write(folder.join("cluster.toml"), text).unwrap();
        let nodes = nodes.iter().map(|node| (*node).to_owned()).collect();
        Running { folder, nodes, ports, _scratch: scratch }
    }

    /// The same, and starts the nodes.
    pub fn start(test: &str, nodes: &[&str], more: &str) -> Running {
        let running = Running::prepare(test, nodes, more);
        running.check(&["cluster", "up"], 0);
        running
    }

    /// Adds a node to the cluster file, on a free port.
    pub fn add_node(&mut self, node: &str) {
        let port = ReservedPort::on_loopback().unwrap();
        let file = self.folder.join("cluster.toml");
        let with_node = format!("[nodes]\n{node} = \"{}\"\n", port.address());
        std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace("[nodes]\n", &with_node)).unwrap();
        self.nodes.push(node.to_owned());
        self.ports.push(port);
    }

    pub fn command(&self, args: &[&str]) -> Command {
        command(&self.folder, args)
    }

    /// Runs a command line, which must exit with `code` and print `text`; returns all that it printed.
    #[track_caller]
    pub fn expect(&self, line: &str, code: i32, text: &str) -> String {
        let said = self.check(&Vec::from_iter(line.split(' ')), code);
        assert!(said.contains(text), "{line}: {said}");
        said
    }

    /// Runs a command that must exit with `code`; returns all that it printed.
    #[track_caller]
    pub fn check(&self, args: &[&str], code: i32) -> String {
        self.feed(args, "", code)
    }

    /// The same with a standard input.
    #[track_caller]
    pub fn feed(&self, args: &[&str], input: &str, code: i32) -> String {
        let mut command = self.command(args);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        // A command that needs no input may have ended.
        let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
        let output = child.wait_with_output().unwrap();
        let text = printed(&output);
        assert_eq!(output.status.code(), Some(code), "{args:?}\n{text}");
        text
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if std::thread::panicking()
            && let Ok(logs) = self.command(&["cluster", "logs", "-n", "200"]).output()
        {
            eprintln!("{}", String::from_utf8_lossy(&logs.stdout));
        }
        let _ = self.command(&["cluster", "kill"]).args(&self.nodes).output();
    }
}

/// A certificate for `localhost`, which the command trusts if `SSL_CERT_FILE` names it.
pub fn certificate() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/running/localhost.pem")
}

/// A server with that certificate.
pub fn tls() -> Arc<rustls::ServerConfig> {
    let chain = vec![CertificateDer::from_pem_file(certificate()).unwrap()];
    let key = PrivateKeyDer::from_pem_file(certificate().with_extension("key")).unwrap();
    let config = rustls::ServerConfig::builder_with_provider(host::tls::provider().into());
    Arc::new(
        config
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .unwrap(),
    )
}
