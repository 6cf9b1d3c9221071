//! Runs a test that needs public data in a process of its own, with and without the data.
#![allow(clippy::disallowed_methods, reason = "starts itself, and looks at files")]

use std::path::Path;
use std::process::{Command, Output};

const CHILD: &str = "STORMPROOF_SKIP_CHILD";
const TEST: &str = "missing_data_is_reported_and_fails_in_ci";

fn run(shared: &Path, variables: &[(&str, &str)]) -> Output {
    let mut command = Command::new(std::env::current_exe().expect("the path of this program"));
    command.args([TEST, "--exact"]).env_remove("CI").env_remove("STORMPROOF_SKIPS").env_remove("RUST_TEST_NOCAPTURE");
    command.env(CHILD, "1").env("STORMPROOF_SHARED", shared).envs(variables.iter().copied());
    command.output().expect("this program starts")
}

#[test]
fn missing_data_is_reported_and_fails_in_ci() {
    if std::env::var_os(CHILD).is_some() {
        assert!(skip::public_data("vectors").is_none_or(|path| path.is_file()));
        assert_eq!(skip::lacks("sh"), std::env::var_os("PATH").unwrap().is_empty());
        return;
    }
    let shared = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("skip-{}", std::process::id()));
    std::fs::create_dir_all(&shared).unwrap();
    let reason = format!("{} is missing", shared.join("vectors").display());

    let plain = run(&shared, &[]);
    assert!(plain.status.success() && String::from_utf8_lossy(&plain.stderr).contains(&reason), "{plain:?}");

    let list = shared.join("list");
    for _ in 0..2 {
        assert!(run(&shared, &[("STORMPROOF_SKIPS", list.to_str().unwrap())]).status.success());
    }
    assert_eq!(std::fs::read_to_string(&list).unwrap().matches(&reason).count(), 2, "the list grows");

    let in_ci = run(&shared, &[("CI", "true")]);
    assert!(!in_ci.status.success() && String::from_utf8_lossy(&in_ci.stdout).contains(&reason), "{in_ci:?}");

    std::fs::write(shared.join("vectors"), "").unwrap();
    let found = run(&shared, &[("CI", "true")]);
    assert!(found.status.success() && found.stderr.is_empty(), "{found:?}");

    let bare = run(&shared, &[("PATH", "")]);
    assert!(bare.status.success() && String::from_utf8_lossy(&bare.stderr).contains("sh is not installed"), "{bare:?}");
    std::fs::remove_dir_all(shared).unwrap();
}
