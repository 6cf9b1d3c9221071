//! Budgets across restarts, and reports over a ledger that lacks evidence.

use super::{Gateway, OK, ONE, Site, until};
use crate::program::Background;
use crate::running::certificate;
use host::ReservedPort;
use serde_json::{Value, json};
use std::fs;
use std::io::{BufReader, Write};
use std::os::unix::fs::symlink;
use std::process::Stdio;

impl Site {
    pub(super) fn send_ten_bytes(&self, gateway: &Gateway) {
        let mut answer = gateway.post("/model", "", "0123456789");
        self.next().1.write_all(OK.as_bytes()).unwrap();
        until(&mut answer, " 200 ");
    }

    /// Starts a gateway in a subfolder. Returns it, or what it said when it refused to start.
    fn gateway_in(&self, folder: &str, policy: &str) -> Result<Gateway, String> {
        let port = ReservedPort::on_loopback().unwrap();
        let listen = port.address().to_string();
        let mut command = self.running.command(&["outbound", "serve", "--policy", policy, "--listen", &listen]);
        command.current_dir(self.running.folder.join(folder)).env("SSL_CERT_FILE", certificate());
        let mut child = Background(command.stderr(Stdio::piped()).spawn().unwrap());
        let mut log = BufReader::new(child.0.stderr.take().unwrap());
        let mut said = String::new();
        while !said.contains("leads to") {
            if std::io::BufRead::read_line(&mut log, &mut said).unwrap() == 0 {
                return Err(said);
            }
        }
        Ok(Gateway { _child: child, port, log })
    }
}

#[test]
fn a_gateway_finds_its_budgets_from_any_directory_or_does_not_start() {
    let site = Site::new("outbound-places", &ONE, "[budgets.all]\nbytes = 15");
    site.send_ten_bytes(&site.gateway(&ONE));
    let at = |path: &str| site.running.folder.join(path);
    for folder in ["empty", "linked", "hard", "moved", "second"] {
        fs::create_dir(at(folder)).unwrap();
    }
    symlink("../policy.toml", at("linked/policy.toml")).unwrap();
    fs::hard_link(at("policy.toml"), at("hard/policy.toml")).unwrap();
    let policy = fs::read_to_string(at("policy.toml")).unwrap();
    fs::write(at("moved/policy.toml"), policy.replace("version = 1", "version = 2")).unwrap();
    for (folder, policy) in [("empty", "../policy.toml"), ("linked", "policy.toml"), (".", "moved/policy.toml")] {
        let gateway = site.gateway_in(folder, policy).unwrap();
        assert!(until(&mut gateway.post("/model", "", "0123456789"), "\n").contains(" 402 "), "{folder}");
    }
    symlink("../cluster.toml", at("second/cluster.toml")).unwrap();
    for (folder, policy, why) in [
        ("empty", "../moved/policy.toml", "is in another directory"),
        ("hard", "policy.toml", "has a hard link"),
        ("moved", "policy.toml", "already has version 2"),
        ("second", "../moved/policy.toml", "the budgets may be in"),
    ] {
        let said = site.gateway_in(folder, policy).err().expect(folder);
        assert!(said.contains(why) && said.contains("--cluster"), "{said}");
    }
    fs::rename(at("data"), at("unmounted")).unwrap();
    let said = site.gateway_in(".", "policy.toml").err().unwrap();
    assert!(said.contains("cluster replace"), "{said}");
}

#[test]
fn every_form_of_a_report_names_and_counts_what_a_trim_has_removed() {
    let site = Site::new("outbound-trim", &ONE, "");
    let gateway = site.gateway(&ONE);
    for count in 1..=4 {
        site.send_ten_bytes(&gateway);
        site.total(2 * count);
    }
    let report = || serde_json::from_str::<Value>(&site.running.expect("outbound report --json", 0, "")).unwrap();
    assert_eq!(report()["missing"], json!({ "records": 0, "requests": 0 }));
    site.running.expect("edge trim --before 6 --force", 0, "");
    assert_eq!(report()["missing"], json!({ "records": 5, "requests": 3 }));
    let trimmed = "5 records of the ledger are trimmed, or lost to damage: LSN 1 to 5";
    assert_eq!(report()["gaps"][0], trimmed);
    let table = site.running.expect("outbound report --page page.html", 0, &format!("\nmissing: {trimmed}"));
    assert!(table.contains("3 of the 4 requests") && table.contains("1 requests have only their outcome"), "{table}");
    assert!(fs::read_to_string(site.running.folder.join("page.html")).unwrap().contains(trimmed));
    site.running.expect("outbound report --csv", 0, &format!("\n\"missing: {trimmed}\",0,"));
}
