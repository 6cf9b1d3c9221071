//! Keeps `sim/simulator/hosted` as decision 0079 describes it: one simulated Linux, two back ends side by side, and
//! a layer for applications above them.

use super::demand;
use super::file_cycles::paths;
use super::source::Source;
use super::tree::{self, TextFile};

/// The names that may not occur in a path in this file. `Code` is the enum that says which back end runs a node.
fn forbidden_names(file: &str) -> &'static [&'static str] {
    match file.split('/').collect::<Vec<_>>()[..] {
        ["backend", "function", ..] => &["::executable::"],
        ["backend", "executable", ..] => &["::function::"],
        ["backend", _] => &["::executable::", "::function::"],
        ["cell.rs" | "lib.rs" | "role.rs"] | ["store", ..] => &[],
        ["linux", ..] => &["::backend::", "::setup::Code::", "::application::"],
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

/// The words that may not occur in the code of this file. Underscores divide a name into words.
fn forbidden_words(file: &str) -> Vec<&'static str> {
    let verdicts = "Blame Caught ErrorExit Interruption Monitor NodeLog Verdict application finally jobs";
    match file.split_once('/') {
        // These files step through single instructions.
        Some(("linux", "busy_wait.rs" | "preemption.rs")) => verdicts.split(' ').collect(),
        Some(("linux", _)) => verdicts.split(' ').chain(["Step", "Steps", "step", "steps"]).collect(),
        // It must go through `Control`.
        Some(("application", _)) => vec!["Os"],
        _ => Vec::new(),
    }
}

fn misplaced_words(files: &[TextFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| !file.is_test()) {
        let Some(inside) = file.path.strip_prefix("sim/simulator/hosted/src/") else { continue };
        let (source, forbidden) = (Source::read(&file.text), forbidden_words(inside));
        for (nth, line) in source.code.iter().enumerate().filter(|(nth, _)| !source.test[*nth]) {
            let line = line.replace(".step_by(", "");
            let found = line.split(|it: char| !it.is_alphanumeric()).find(|word| forbidden.contains(word));
            complaints.extend(found.map(|word| format!("{}:{}: {word}", file.path, nth + 1)));
        }
    }
    complaints
}

#[test]
fn linux_knows_nothing_of_steps_or_verdicts() {
    demand(
        "report what has happened to the `Observer`, and decide in application/, which acts through `Control`:",
        &misplaced_words(&tree::sources()),
    );
}

#[test]
fn a_misplaced_word_is_seen() {
    for (file, text, count) in [
        ("linux/time.rs", "use scenario::Blame;", 1),
        ("linux/net/tcp.rs", "fn begin_step() {}", 1),
        ("linux/files/open.rs", "fn f() { setup.application().finally; }", 1),
        ("application/jobs.rs", "impl Os {}", 1),
        ("application/jobs.rs", "use scenario::Blame;", 0),
        ("linux/busy_wait.rs", "fn step() {}", 0),
    ] {
        let found = misplaced_words(&[TextFile::made_up(&format!("sim/simulator/hosted/src/{file}"), text)]);
        assert_eq!(found.len(), count, "{file}: {text}");
    }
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
