//! Reports tests that cannot run on this machine, and finds the public test data.
//!
//! The test harness hides what a passing test prints, so a test that just returns looks like one that ran.
#![allow(clippy::disallowed_methods, reason = "looks at the machine on which the tests run")]

use std::env::var_os;
use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::{Write, stderr};
use std::path::{Path, PathBuf};

/// Reports that the current test, or a part of it, does not run. The reason should name the remedy.
///
/// The report is appended to the file `STORMPROOF_SKIPS`, which `make test` sums up at its end. Without that variable
/// it goes to standard error.
///
/// # Panics
///
/// If `CI` is set, because every test must run there.
#[track_caller]
pub fn because(reason: impl Display) {
    report(&reason.to_string().replace(['\t', '\n'], " "), "");
}

/// Like [`because`], for a privilege that a container of CI may lack, if a fixture stands in for it.
pub fn optional(reason: impl Display) {
    record(&reason.to_string().replace(['\t', '\n'], " "), "");
}

/// `make test` prints one line for each reason, so what differs from test to test belongs in `detail`.
#[track_caller]
fn report(reason: &str, detail: &str) {
    let in_ci = var_os("CI").is_some_and(|value| !value.is_empty());
    assert!(!in_ci, "no test may be skipped when CI is set: {reason}\n{detail}");
    record(reason, detail);
}

fn record(reason: &str, detail: &str) {
    let package = std::env::var("CARGO_PKG_NAME").unwrap_or_default();
    // The harness names each thread after its test.
    let line = format!("{package} {}\t{reason}\t{detail}\n", std::thread::current().name().unwrap_or_default());
    // One write, because tests report at the same time. Unlike `eprintln!`, it is not captured.
    let written = match var_os("STORMPROOF_SKIPS") {
        Some(list) => {
            OpenOptions::new().create(true).append(true).open(list).and_then(|mut list| list.write_all(line.as_bytes()))
        }
        None => stderr().write_all(format!("skipped: {line}").as_bytes()),
    };
    written.expect("the skip is reported");
}

/// Whether a program is missing from the `PATH`. If so, reports a skip.
#[track_caller]
pub fn lacks(program: &str) -> bool {
    let path = var_os("PATH").unwrap_or_default();
    let is_missing = !std::env::split_paths(&path).any(|folder| folder.join(program).is_file());
    if is_missing {
        because(format_args!("{program} is not installed; run `make tools`"));
    }
    is_missing
}

/// The path of a file or folder of the public test data. If it is missing, reports a skip and returns `None`.
///
/// The data is in `STORMPROOF_SHARED`, or else in `../shared`. Relative paths start at the top of the checkout.
#[track_caller]
pub fn public_data(name: &str) -> Option<PathBuf> {
    let path = data_path(name);
    if !path.exists() {
        report(
            "the public test data is missing; run `tests/scripts/fetch-data.sh`",
            &format!("{} is missing", path.display()),
        );
        return None;
    }
    Some(path)
}

/// Like [`public_data`], for data that no script can fetch. Its absence is reported, but does not fail CI.
pub fn optional_data(name: &str) -> Option<PathBuf> {
    let path = data_path(name);
    if !path.exists() {
        record("optional test data is missing; see CONTRIBUTING.md", &format!("{} is missing", path.display()));
        return None;
    }
    Some(path)
}

fn data_path(name: &str) -> PathBuf {
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("this crate is in tests/skip");
    top.join(var_os("STORMPROOF_SHARED").unwrap_or_else(|| "../shared".into())).join(name)
}
