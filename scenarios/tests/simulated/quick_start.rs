//! Follows the README and the first chapters of the guide.
//! `tests/hosted/tests/guide/` and `book/bank/tests/readme.rs` follow the others.

#![cfg(all(feature = "examples", feature = "planted"))]

#[path = "../reader/mod.rs"]
mod reader;

use crate::program::{PROGRAM, root, scratch};
use reader::{CHAPTERS, Reader};
use std::fs;
use tempfile::TempDir;

/// A reader in an empty folder, with the program on the `PATH`.
fn reader(test: &str) -> (TempDir, Reader) {
    let folder = scratch(test);
    let reader = Reader::new(root(), folder.path(), &[("stormproof", PROGRAM.as_ref())]);
    (folder, reader)
}

#[test]
fn the_commands_of_the_readme_work() {
    let readme = fs::read_to_string(root().join("README.md")).unwrap();
    // The example needs a compiler, so `make hosted` follows it.
    let sections: Vec<_> = readme.split("\n## ").filter(|section| !section.starts_with("An example")).collect();
    let (folder, mut reader) = reader("readme");
    reader.follow_text(&sections.join("\n")).unwrap();
    for project in ["wallets", "shop"] {
        assert!(folder.path().join(project).is_dir(), "the README does not create {project}");
        let check = format!("'{}' metadata --no-deps --manifest-path {project}/Cargo.toml", env!("CARGO"));
        reader.run_line(&check).unwrap();
    }
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn the_quick_start_prints_what_the_guide_shows() {
    if !skip::lacks("redis-server") && !skip::lacks("/usr/bin/python3") {
        let (_folder, mut reader) = reader("quick-start");
        reader.follow("redis");
    }
}

#[test]
fn every_chapter_is_followed_and_every_example_is_quoted_whole() {
    let paths = |folder| fs::read_dir(root().join(folder)).unwrap().map(|entry| entry.unwrap().path());
    let pages = CHAPTERS.map(|(_, page)| root().join(page));
    for chapter in paths("book/src/guide".into()) {
        assert!(pages.contains(&chapter), "add {chapter:?} to CHAPTERS");
    }
    let text = pages.map(|page| fs::read_to_string(page).unwrap()).concat();
    for example in paths(root().join("book/examples")).flat_map(paths) {
        assert!(text.contains(&fs::read_to_string(&example).unwrap()), "no page quotes {example:?} as it is");
    }
}

#[test]
fn the_shipped_scenarios_work_outside_a_checkout() {
    let (_folder, mut reader) = reader("shipped");
    for line in [
        "stormproof examples",
        "stormproof run scenarios/fast/edge_custody.toml --seed 43",
        "stormproof sweep scenarios/fast/edge_custody.toml --seeds 0..200",
        "stormproof sweep scenarios/negative/p01_teardown_unlink.toml",
        "stormproof run scenarios/negative/p01_teardown_unlink.toml --seed 3 # exits with 1",
        "stormproof shrink scenarios/negative/p01_teardown_unlink.toml --seed 3 --effort 0 --out minimal.toml",
        "stormproof explain minimal.toml --out report.html # exits with 1",
        "stormproof debug minimal.toml --batch",
    ] {
        reader.run_line(line).unwrap();
    }
}

#[test]
fn a_wrong_page_is_rejected() {
    let (_folder, mut reader) = reader("wrong-page");
    let prints = "```sh\necho a 1 b; echo c; echo d\n```\n";
    reader.follow_text(&format!("{prints}```text\na ... b\n...\nd\n```\n")).unwrap();
    let session = "```console\n$ export N=1\n$ echo a \\\n  $N b\na 2 b\n$ tail -f note &\nc\n```\n";
    reader.follow_text(&format!("<!-- run: echo c > note -->\n<!-- ignore: 2 -->\n{session}")).unwrap();
    for (page, expected) in [
        ("```sh\nstormproof run missing.toml", "expected 0"),
        ("```sh\nstormproof list # exits with 1", "expected 1"),
        ("```sh\nstormproof list && misspelt", "expected 0"),
        ("<!-- not run: slow -->\n```sh\nmake missing", "Makefile does not contain"),
        ("<!-- not run: slow -->\n```sh\ncargo install --locked --path book", "Cargo.toml does not contain"),
        ("```bash\nstormproof list", "marked `sh`"),
        ("```text\n$ stormproof list", "does not match"),
        ("<!-- file: a -->\n```text\nb\n```\n<!-- edit: a -->\n```diff\n-c", "exactly once"),
        ("```console\n$ echo a\nb\n$ echo b", "does not match"),
        ("```console\necho a", "begins with"),
        ("```sh\nfalse &", "should keep running"),
        ("<!-- run: false -->\n```toml", "expected 0"),
        ("<!-- ignore: z -->\n```console\n$ echo a\nb", "not in the block"),
        (&format!("{prints}```text\na 2 b"), "does not match"),
        (&format!("{prints}```text\na 1 b\nd"), "does not match"),
        (&format!("{prints}<!-- varies: a | x -->\n```text\na x"), "does not match"),
    ] {
        let error = reader.follow_text(&format!("{page}\n```\n")).unwrap_err();
        assert!(error.starts_with("line ") && error.contains(expected), "{error}");
    }
}

#[test]
fn a_missing_scenario_points_to_the_examples_which_equal_the_repository_and_overwrite_nothing() {
    let (folder, mut shell) = reader("examples");
    for command in ["sweep scenarios/fast", "run ./scenarios/fast/edge_custody.toml", "defects P01"] {
        let error = shell.run_line(&format!("stormproof {command}")).unwrap_err();
        assert!(error.contains("stormproof examples` writes"), "{error}");
    }
    assert!(!shell.run_line("stormproof run mine.toml").unwrap_err().contains("examples` writes"));
    shell.run_line("stormproof examples here").unwrap();
    let here = folder.path().join("here");
    for folder in ["scenarios/fast", "scenarios/negative", "scenarios/regress", "scenarios/slow", "deploy/outbound"] {
        for entry in fs::read_dir(root().join(folder)).unwrap().map(Result::unwrap) {
            let written = fs::read(here.join(folder).join(entry.file_name())).ok();
            assert!(written == fs::read(entry.path()).ok(), "{entry:?} differs");
        }
    }
    assert!(here.join("programs/postgres/postgres.toml").is_file());
    let (edited, deleted) = (here.join("deploy/cluster.toml"), here.join("deploy/secure.toml"));
    fs::write(&edited, "mine").unwrap();
    fs::remove_file(&deleted).unwrap();
    shell.run_line("stormproof examples here").unwrap();
    assert!(fs::read(edited).unwrap() == b"mine" && deleted.exists());
    shell.run_line("stormproof examples here/deploy/cluster.toml # exits with 7").unwrap();
}
