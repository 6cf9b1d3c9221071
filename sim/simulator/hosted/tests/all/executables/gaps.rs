//! The calls that packaged servers rely on, and what happens when one is not simulated.

use super::linux::client;
use crate::harness::{ended, failure, said};
use facade::hosted::Sim;
use scenario::engine::End;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| super::build("gaps", &[]));

/// A shell starts the program, so that the caller is not the node's first executable.
fn in_shell(script: &str) -> Sim {
    client("/bin/sh".as_ref(), &["-c", script]).with(&format!("program.test.mounts.'/gaps' = {}", json!(*PROGRAM)))
}

#[test]
fn calls_of_servers_work_as_on_linux() {
    for test in ["flags", "copies", "interfaces", "sigio", "watches", "stops", "sparse", "names", "listings"] {
        let folder = tempfile::tempdir().unwrap();
        assert!(Command::new(&*PROGRAM).arg(test).current_dir(&folder).status().unwrap().success(), "{test}");
        let sim = client(&PROGRAM, &[test]);
        for seed in 0..3 {
            assert_eq!(ended(&sim, seed).end, End::Converged, "{test}, seed {seed}");
        }
    }
}

#[test]
fn a_strict_role_is_refused_with_the_name_of_the_caller() {
    let message = failure(&in_shell("/gaps unknown").with("program.test.strict = true"));
    assert!(message.contains("`msgget` is not simulated: remove `strict`") && message.contains("/gaps"), "{message}");
}

#[test]
fn the_first_process_id_is_often_the_same_and_otherwise_new() {
    let sim = client(&PROGRAM, &["identity"]);
    let ids = BTreeSet::from_iter((0..16).flat_map(|seed| said(&sim, seed)));
    assert!((3..15).contains(&ids.len()), "{ids:?}");
}
