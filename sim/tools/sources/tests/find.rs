//! Finds the framework in each of the places where Cargo builds it.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "the tests write files")]

use sources::{Framework, Git};
use std::fs;
use std::path::Path;
use toml::Table;

const VERSION: &str = env!("CARGO_PKG_VERSION");

struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Folder {
        Folder(tempfile::tempdir().unwrap())
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn find(&self, near: &str) -> Framework {
        Framework::find(&self.0.path().join(near)).unwrap()
    }
}

fn manifest(framework: &Framework, folder: &str) -> Table {
    framework.files[&format!("{folder}/Cargo.toml")].parse().unwrap()
}

#[test]
fn a_copy_inherits_nothing_and_has_no_tests() {
    let folder = Folder::new();
    let root = r#"workspace.package.version = "1.2.3"
        [workspace.dependencies]
        log = { package = "stormproof-log", path = "sim/actor/log" }
        serde = { version = "1", features = ["derive"] }
        nix = "2""#;
    let facade = r#"package.version.workspace = true
        dependencies.serde = { workspace = true, features = ["rc"], optional = true }
        dev-dependencies.kit.workspace = true
        test = [{ name = "all" }]
        [target.unix.dependencies]
        log.workspace = true
        nix.workspace = true"#;
    folder.write("Cargo.toml", root);
    folder.write("sim/Cargo.toml", facade);
    for file in [
        "actor/log/Cargo.toml",
        "actor/log/src/a/b.rs",
        "actor/log/src/.b.rs.swp",
        "actor/log/tests/all.rs",
        "simulator/kit/Cargo.toml",
    ] {
        folder.write(&format!("sim/{file}"), "");
    }
    let framework = folder.find("scenarios");
    assert_eq!(
        Vec::from_iter(framework.files.keys()),
        ["sim/Cargo.toml", "sim/actor/log/Cargo.toml", "sim/actor/log/src/a/b.rs"]
    );
    let expected = r#"package.version = "1.2.3"
        lints.rust.warnings = "allow"
        dependencies.serde = { version = "1", features = ["derive", "rc"], optional = true }
        [target.unix.dependencies]
        log = { package = "stormproof-log", path = "../sim/actor/log" }
        nix.version = "2""#;
    assert_eq!(manifest(&framework, "sim"), expected.parse().unwrap());
}

#[test]
fn packages_are_linked_by_path_and_a_missing_one_is_named() {
    let folder = Folder::new();
    let depends = |on: &str| format!("dependencies.{on} = {{ package = 'stormproof-{on}', version = '{VERSION}' }}");
    folder.write(&format!("stormproof-{VERSION}/Cargo.toml"), &depends("kernel"));
    folder.write(&format!("stormproof-kernel-{VERSION}/Cargo.toml"), &depends("contract"));
    let error = Framework::find(&folder.0.path().join("program")).unwrap_err();
    assert!(error.to_string().contains("stormproof-contract-"), "{error}");
    folder.write(&format!("stormproof-contract-{VERSION}/Cargo.toml"), "");
    let kernel = manifest(&folder.find("program"), "sim/simulator/kernel");
    assert_eq!(kernel["dependencies"]["contract"]["path"].as_str(), Some("../../../sim/actor/contract"));
}

#[test]
fn the_real_framework_survives_packing_and_a_second_copy() {
    let found = Framework::find(Path::new(env!("CARGO_MANIFEST_DIR"))).unwrap();
    for file in [
        "sim/LICENSE-MIT",
        "sim/simulator/kernel/build.rs",
        "sim/actor/contract/src/lib.rs",
        "sim/simulator/hosted/src/lib.rs",
    ] {
        assert!(found.files.contains_key(file), "{file} is missing");
    }
    assert!(Framework::unpack(&found.pack()).unwrap().files == found.files);
    assert_eq!(Framework::unpack(""), None);
    let folder = Folder::new();
    for (path, text) in &found.files {
        folder.write(path, text);
    }
    assert!(folder.find("sim/tools/runner").files == found.files);
}

#[test]
fn only_a_url_that_other_machines_can_fetch_is_used() {
    let folder = Folder::new();
    let rev = "0123456789".repeat(4);
    let top = "git/checkouts/stormproof-1f/0123456";
    folder.write(&format!("{top}/sim/Cargo.toml"), "");
    folder.write(&format!("{top}/.git/HEAD"), "ref: refs/heads/master\n");
    folder.write(&format!("{top}/.git/refs/heads/master"), &format!("{rev}\n"));
    for (url, is_used) in [
        ("https://example.org/a/stormproof.git", true),
        ("git://[2001:db8::1]:9418/stormproof", true),
        ("https://me:secret@example.org/stormproof", false),
        ("ssh://example.org/stormproof", false),
        ("file:///srv/stormproof", false),
        ("/srv/stormproof", false),
        ("http://localhost:3000/stormproof", false),
        ("http://127.0.0.1/stormproof", false),
        ("http://[::1]:3000/stormproof", false),
    ] {
        for what in ["", "branch 'main' of "] {
            folder.write("git/db/stormproof-1f/FETCH_HEAD", &format!("{}\t\t{what}{url}\n", "f".repeat(40)));
            let found = folder.find(&format!("{top}/scenarios"));
            assert_eq!(found.git, is_used.then(|| Git { url: url.to_owned(), rev: rev.clone() }), "{url}");
            assert_eq!(Framework::unpack(&found.pack()).unwrap().git, found.git);
        }
    }
}
