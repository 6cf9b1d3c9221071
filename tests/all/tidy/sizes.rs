//! Limits the size of files and functions. Lower the limits when you can.

use super::demand;
use super::source::Source;
use super::tree::{self, TextFile};

const FILE_LINES_MAX: usize = 600;
const FUNCTION_LINES_MAX: usize = 70;

fn long_files(files: &[TextFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        let lines = file.text.lines().count();
        if lines > FILE_LINES_MAX {
            complaints.push(format!("{}: {lines} lines, at most {FILE_LINES_MAX}", file.path));
        }
    }
    complaints
}

fn long_functions(files: &[TextFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        let functions = Source::read(&file.text).functions();
        for function in functions.iter().filter(|function| function.lines > FUNCTION_LINES_MAX) {
            complaints
                .push(format!("{}:{}: fn {} has {} lines", file.path, function.line, function.name, function.lines));
        }
    }
    complaints
}

#[test]
fn files_stay_readable() {
    demand("split these into files with one job each:", &long_files(&tree::sources()));
}

#[test]
fn a_long_file_is_seen() {
    let lines = |count: usize| TextFile::made_up("a/src/world.rs", &"//! x\n".repeat(count));
    assert_eq!(long_files(&[lines(601)]), ["a/src/world.rs: 601 lines, at most 600"]);
    assert!(long_files(&[lines(600)]).is_empty());
}

#[test]
fn functions_stay_readable() {
    demand("give a part of these functions a name that says what it does:", &long_functions(&tree::sources()));
}

#[test]
fn a_long_function_is_seen() {
    let body = |lines: usize| TextFile::made_up("a.rs", &format!("fn f() {{\n{}}}\n", "    x();\n".repeat(lines)));
    assert_eq!(long_functions(&[body(69)]), ["a.rs:1: fn f has 71 lines"]);
    assert!(long_functions(&[body(68)]).is_empty());
}
