//! A cluster without `tls` admits only its owner, and listens beyond loopback only if its file says `open`.

use crate::program::{Background, PROGRAM, printed};
use crate::running::Running;
use crate::unprivileged::{NOBODY, install};
use host::ReservedPort;
use std::fs::{self, Permissions};
use std::net::TcpStream;
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

/// The home of a user without privileges, with the program in it.
struct Stranger(TempDir);

impl Stranger {
    fn new() -> Option<Stranger> {
        let home = TempDir::new().unwrap();
        if chown(&home, Some(NOBODY), Some(NOBODY)).is_err() {
            skip::because("no privilege to change the user: run as root");
            return None;
        }
        install(PROGRAM.as_ref(), &home.path().join("stormproof"));
        Some(Stranger(home))
    }

    fn command(&self, program: &str, line: &str) -> Command {
        let mut command = Command::new(program);
        command.env_clear().env("PATH", "/usr/bin:/bin").current_dir(&self.0).uid(NOBODY).gid(NOBODY);
        command.args(line.split(' '));
        command
    }

    #[track_caller]
    fn expect(&self, line: &str, code: i32, text: &str) {
        let output = self.command("./stormproof", line).output().unwrap();
        let said = printed(&output);
        assert!(output.status.code() == Some(code) && said.contains(text), "{line}: {}\n{said}", output.status);
    }

    /// Gives this user the cluster file, with `top` before it.
    fn copy_file(&self, running: &Running, top: &str) {
        let file = self.0.path().join("cluster.toml");
        fs::write(&file, format!("{top}\n{}", cluster_file(running))).unwrap();
        fs::set_permissions(file, Permissions::from_mode(0o644)).unwrap();
    }
}

fn cluster_file(running: &Running) -> String {
    fs::read_to_string(running.folder.join("cluster.toml")).unwrap()
}

fn prepend(running: &Running, line: &str) {
    fs::write(running.folder.join("cluster.toml"), format!("{line}\n{}", cluster_file(running))).unwrap();
}

#[test]
fn another_user_is_admitted_only_while_they_can_read_the_data_folder() {
    let Some(stranger) = Stranger::new() else { return };
    let (running, data) = (Running::prepare("owner", &["rcs-0"], ""), stranger.0.path().join("data"));
    prepend(&running, &format!("data = {data:?}"));
    stranger.copy_file(&running, "");
    running.expect("cluster up", 0, "is ready");
    running.expect("rcs put key secret", 0, "revision");
    let refusal = "admits only those who can read its data folder";
    stranger.expect("rcs get key --deadline 3", 3, refusal);
    stranger.expect("rcs delete key --deadline 3", 3, refusal);

    let change = |program, how| assert!(Command::new(program).args(["-R", how]).arg(&data).status().unwrap().success());
    change("chgrp", "65534");
    change("chmod", "g+rX");
    running.expect("cluster restart", 0, "is ready");
    stranger.expect("rcs get key", 0, "secret");
    change("chmod", "go=");
    stranger.expect("rcs get key --deadline 3", 3, refusal);

    prepend(&running, "open = ['metrics']");
    running.expect("cluster restart", 0, "is ready");
    stranger.expect("rcs get key --deadline 3", 3, refusal);
    fs::write(running.folder.join("cluster.toml"), cluster_file(&running).replace("['metrics']", "true")).unwrap();
    running.expect("cluster restart", 0, "is ready");
    stranger.expect("rcs get key", 0, "secret");
}

#[test]
fn another_users_node_gets_no_record_from_a_client_or_a_peer() {
    let Some(stranger) = Stranger::new() else { return };
    let running = Running::prepare("impostor", &["edge-0", "primary-0"], "[settings.edge]\ndown = '0s'\n");
    stranger.copy_file(&running, "open = true");
    let _impostor =
        Background(stranger.command("./stormproof", "node --node primary-0").stderr(Stdio::null()).spawn().unwrap());
    stranger.expect("edge ledger", 0, "");
    running.expect("cluster up edge-0", 0, "edge-0");
    running.expect("edge put secret", 0, "");
    running.expect("edge ledger --deadline 3", 3, "a program of another user listens there");
    let is_named = |said: String| said.contains("a program of another user listens at the address of primary-0");
    let mut looks = (0..100).inspect(|_| std::thread::sleep(Duration::from_millis(100)));
    assert!(looks.any(|_| is_named(printed(&running.command(&["cluster", "status"]).output().unwrap()))));
    assert!(!printed(&stranger.command("./stormproof", "edge ledger").output().unwrap()).contains("secret"));
}

#[test]
fn one_user_needs_no_key() {
    let running = Running::start("keyless", &["edge-0", "primary-0"], "");
    let elsewhere = Running::prepare("elsewhere", &["edge-0", "primary-0"], "");
    fs::write(elsewhere.folder.join("cluster.toml"), cluster_file(&running)).unwrap();
    elsewhere.expect("edge put one", 0, "");
    // This copy of the folder has the key of an earlier start.
    fs::create_dir_all(elsewhere.folder.join("data/edge-0")).unwrap();
    fs::rename(running.folder.join("data/edge-0/access.key"), elsewhere.folder.join("data/edge-0/access.key")).unwrap();
    elsewhere.expect("edge put two", 0, "");
    running.expect("cluster restart", 0, "is ready");
    elsewhere.expect("edge put three", 0, "");
}

#[test]
fn a_listener_beyond_loopback_needs_tls_or_open() {
    for (section, step) in
        [("listen", "open = true"), ("metrics", "open = [\"metrics\"]"), ("etcd", "open = [\"etcd\"]")]
    {
        let (running, port) = (Running::start("exposed", &["rcs-0"], ""), ReservedPort::on_loopback().unwrap());
        let entry = format!("[{section}]\nrcs-0 = '0.0.0.0:{}'\n", port.address().port());
        fs::write(running.folder.join("cluster.toml"), cluster_file(&running) + &entry).unwrap();
        assert!(running.expect("cluster restart", 1, step).contains("no node was stopped"));
        running.expect("cluster status", 0, "up");
        running.expect("cluster down", 0, "");
        assert!(running.expect("node --node rcs-0", 22, step).contains("tls = "));
        if section != "etcd" || cfg!(feature = "grpc") {
            prepend(&running, step);
            running.expect("cluster up", 0, "is ready");
            TcpStream::connect(port.address()).unwrap();
        }
    }
}

#[cfg(feature = "grpc")]
#[test]
fn the_port_for_etcds_clients_tells_another_user_what_to_do() {
    let Some(stranger) = Stranger::new() else { return };
    if !Command::new("curl").arg("-V").output().is_ok_and(|it| printed(&it).contains("HTTP2")) {
        return skip::because("no curl with HTTP/2: install curl");
    }
    let port = ReservedPort::on_loopback().unwrap();
    let running = Running::start("etcd-owner", &["rcs-0"], &format!("[etcd]\nrcs-0 = '{}'\n", port.address()));
    running.expect("rcs put k secret", 0, "revision");
    // A gRPC frame with a request for the key `k`.
    fs::write(stranger.0.path().join("range"), b"\0\0\0\0\x03\x0a\x01k").unwrap();
    let line = format!(
        "-si --http2-prior-knowledge -H content-type:application/grpc --data-binary @range http://{}/etcdserverpb.KV/Range",
        port.address()
    );
    let ask = |uid| printed(&stranger.command("curl", &line).uid(uid).output().unwrap());
    assert!(ask(0).contains("secret"));
    let refused = ask(NOBODY);
    assert!(
        refused.contains("grpc-status: 7") && refused.contains("certificate") && !refused.contains("secret"),
        "{refused}"
    );
    prepend(&running, "open = ['etcd']");
    running.expect("cluster restart", 0, "is ready");
    assert!(ask(NOBODY).contains("secret"));
}
