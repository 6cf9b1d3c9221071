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

#[test]
fn the_totals_count_skips_and_crashes_apart_from_passes() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("totals-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    let totals = |results: &str, skips: &str| {
        std::fs::write(folder.join("results"), results).unwrap();
        std::fs::write(folder.join("skips"), skips).unwrap();
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/totals.awk");
        let output =
            Command::new("awk").args(["-f", script, "results", "skips"]).current_dir(&folder).output().unwrap();
        (output.status.success(), String::from_utf8(output.stdout).unwrap())
    };
    let passing = "0\ta\ttest result: ok. 5 passed; 0 failed; 0 ignored; 0 measured\n";
    let skips = "a x\tno data\tone\na x\tno data\ttwo\na y\tno data\tone\na y\tno tmux\t\n";
    let expected = "2 skipped: no data\n1 skipped: no tmux\n3 passed, 0 failed, 2 skipped\n";
    assert_eq!(totals(passing, skips), (true, expected.to_owned()));
    let failing = format!("{passing}101\tb\ttest result: FAILED. 1 passed; 2 failed; 0 ignored;\n139\tc\t\n");
    assert_eq!(totals(&failing, ""), (false, "failed: b\nfailed: c\n6 passed, 3 failed, 0 skipped\n".to_owned()));
    assert!(!totals("", "").0, "no test ran");
    std::fs::remove_dir_all(folder).unwrap();
}
