//! Keeps `sim/simulator/hosted` as decision 0079 describes it: one simulated Linux, and two back ends side by side.

use super::demand;
use super::file_cycles::paths;
use super::tree::{self, TextFile};

/// The names that may not occur in a path in this file. `Code` is the enum that says which back end runs a node.
fn forbidden_names(file: &str) -> &'static [&'static str] {
    match file.split('/').collect::<Vec<_>>()[..] {
        ["backend", "function", ..] => &["::executable::"],
        ["backend", "executable", ..] => &["::function::"],
        ["backend", _] => &["::executable::", "::function::"],
        ["cell.rs" | "lib.rs" | "role.rs"] | ["store", ..] => &[],
        _ => &["::backend::", "::setup::Code::"],
    }
}

fn forbidden_imports(files: &[TextFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        let Some(inside) = file.path.strip_prefix("sim/simulator/hosted/src/") else { continue };
        let is_forbidden = |path: &String| forbidden_names(inside).iter().any(|it| format!("::{path}::").contains(it));
        complaints.extend(paths(file).into_iter().filter(is_forbidden).map(|path| format!("{}: {path}", file.path)));
    }
    complaints
}

#[test]
fn linux_knows_no_back_end_and_no_back_end_knows_the_other() {
    demand(
        "declare the difference in linux/capabilities.rs, or move what both back ends need into backend/:",
        &forbidden_imports(&tree::sources()),
    );
}

#[test]
fn a_forbidden_import_is_seen() {
    for (file, text, count) in [
        ("linux/time.rs", "use crate::{abi, backend};", 1),
        ("linux/files/open.rs", "use crate::setup::{Code, Setup};", 1),
        ("backend/executable/node.rs", "use super::super::function::Process;", 1),
        ("backend/function/runtime/mod.rs", "crate::backend::executable::check();", 1),
        ("backend/spin.rs", "use super::function;", 1),
        ("backend/function/gate.rs", "use crate::{backend::spin, linux::Os};", 0),
    ] {
        let found = forbidden_imports(&[TextFile::made_up(&format!("sim/simulator/hosted/src/{file}"), text)]);
        assert_eq!(found.len(), count, "{file}: {text}");
    }
}
