//! A cluster file in a temporary folder, and the `stormproof` command there. Its nodes are killed in the end.
#![allow(dead_code, reason = "each test binary uses a part")]

use host::ReservedPort;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::Arc;

pub struct Running {
    pub folder: PathBuf,
    pub nodes: Vec<String>,
    _ports: Vec<ReservedPort>,
}

impl Running {
    /// Writes a cluster file with these nodes, on free ports, and with `more` after them. Starts nothing.
    pub fn prepare(test: &str, nodes: &[&str], more: &str) -> Running {
        let place = std::env::var("STORMPROOF_RUN_IN").unwrap_or(env!("CARGO_TARGET_TMPDIR").to_owned());
        let folder = Path::new(&place).join(format!("{test}-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let ports: Vec<ReservedPort> = nodes.iter().map(|_| ReservedPort::on_loopback().unwrap()).collect();
        let lines = nodes.iter().zip(&ports).map(|(node, port)| format!("{node} = \"{}\"\n", port.address()));
        let text = format!("name = \"{test}\"\n[nodes]\n{}{more}", lines.collect::<String>());
        std::fs::write(folder.join("cluster.toml"), text).unwrap();
        Running { folder, nodes: nodes.iter().map(|node| (*node).to_owned()).collect(), _ports: ports }
    }

    /// The same, and starts the nodes.
    pub fn start(test: &str, nodes: &[&str], more: &str) -> Running {
        let running = Running::prepare(test, nodes, more);
        running.check(&["cluster", "up"], 0);
        running
    }

    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stormproof"));
        command.current_dir(&self.folder).args(args).env_remove("RUST_LOG");
        command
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
        let Output { status, stdout, stderr } = child.wait_with_output().unwrap();
        let text = String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned();
        assert_eq!(status.code(), Some(code), "{args:?}\n{text}");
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
        let _ = std::fs::remove_dir_all(&self.folder);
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
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    Arc::new(config.with_no_client_auth().with_single_cert(chain, key).unwrap())
}
