//! Checks that tests report skips and find the public data through the crate `skip`.

use super::demand;
use super::source::Source;
use super::tree::{self, TextFile};

/// Lines of tests that print a skip, which the harness hides, or that look for the public data themselves.
fn hidden_skips(files: &[TextFile]) -> Vec<String> {
    let is_exempt = |file: &&TextFile| file.under("tests/skip/") || file.under("tests/tidy/skips.rs");
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| file.is_test() && !is_exempt(file)) {
        let code = &Source::read(&file.text).code;
        for (index, (line, code)) in file.text.lines().zip(code).enumerate() {
            let prints_skip = code.contains("println!") && (code.contains("return ") || line.contains("skipped"));
            let finds_data =
                ["\"STORMPROOF_SHARED\"", "../shared\"", "../../shared/"].iter().any(|it| line.contains(it));
            if prints_skip || finds_data {
                complaints.push(format!("{}:{}", file.path, index + 1));
            }
        }
    }
    complaints
}

#[test]
fn no_skip_is_hidden() {
    demand("call `skip::because` or `skip::public_data` (tests/skip) in:", &hidden_skips(&tree::sources()));
}

#[test]
fn a_hidden_skip_is_seen() {
    let text = "println!(\"skipped: no tmux\");\nreturn eprintln!(\"no tmux\");\nvar(\"STORMPROOF_SHARED\");\n\
        return skip::because(\"no tmux\");\nprintln!(\"3 rows\");\n";
    let files = [TextFile::made_up("a/tests/b.rs", text), TextFile::made_up("a/src/b.rs", text)];
    assert_eq!(hidden_skips(&files), ["a/tests/b.rs:1", "a/tests/b.rs:2", "a/tests/b.rs:3"]);
}
