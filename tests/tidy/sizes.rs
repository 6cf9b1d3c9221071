//! Limits the size of files. Clippy limits that of functions.

use super::demand;
use super::tree::{self, TextFile};

const FILE_LINES_MAX: usize = 600;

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
