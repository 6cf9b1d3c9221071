//! No command loses a user's files or work, or hides that it could not write.

#![allow(clippy::disallowed_types, reason = "a test sets the time of a file")]

use crate::fixture::{Folder, PASSING, Printed, command, planted, registry};
use runner::{Console, Exit};
use std::io::{self, ErrorKind, Write};
use std::path::Path;

/// Each command with a flag that names an output file.
const OUTPUTS: [[&str; 2]; 8] = [
    ["run", "--record"],
    ["sweep", "--record"],
    ["sweep", "--junit"],
    ["explain", "--out"],
    ["explain", "--perfetto"],
    ["shrink", "--out"],
    ["shrink", "--record"],
    ["history", "--out"],
];

fn read(path: &str) -> String {
    std::fs::read_to_string(path).unwrap()
}

#[track_caller]
fn assert_refused_at_once(args: &[&str], exit: Exit, why: &str) {
    let printed = command(&registry(), args);
    assert_eq!((printed.exit, &*printed.out, printed.err.lines().count()), (exit, "", 1), "{args:?}: {}", printed.err);
    assert!(printed.err.contains(why), "{args:?}: {}", printed.err);
}

#[test]
fn an_unwritable_output_is_refused_before_the_work() {
    let folder = Folder::new("unwritable");
    let file = folder.write("passing.toml", PASSING);
    let below = format!("{file}/out");
    for [name, flag] in OUTPUTS.into_iter().chain([["compare", "--out"], ["defects", "--keep"]]) {
        assert_refused_at_once(&[name, &file, flag, &below], Exit::Infrastructure, "cannot write");
    }
    for flag in ["--out", "--save-regressions"] {
        assert_refused_at_once(&["sweep", &file, &format!("{flag}={below}")], Exit::Usage, "cannot write");
    }
}

#[test]
fn an_output_replaces_neither_an_input_nor_another_output() {
    let folder = Folder::new("clobber");
    let file = folder.write("passing.toml", PASSING);
    let like = folder
        .write("like.toml", "title = 't'\nlike = 'passing.toml'\n[expect]\ndefect = 'T01'\ncaught_by = 'promise'");
    for [name, flag] in OUTPUTS {
        for input in [&file, &like] {
            assert_refused_at_once(
                &[name, input, flag, &folder.path("x/../passing.toml")],
                Exit::Usage,
                "overwrite the input",
            );
        }
    }
    let out = folder.path("out");
    assert_refused_at_once(&["shrink", &file, "--out", &out, "--record", &out], Exit::Usage, "two outputs");
    assert_eq!(read(&file), PASSING);
}

#[test]
fn a_sweep_refuses_a_folder_in_which_its_names_are_taken() {
    for name in ["index.html", "summary.json", "results.jsonl", "sweep.json"] {
        let folder = Folder::new("taken");
        let (file, mine) = (folder.write("passing.toml", PASSING), folder.write(name, "{}"));
        assert_refused_at_once(&["sweep", &file, "--out", &folder.path("")], Exit::Usage, name);
        assert_refused_at_once(&["sweep", &file, "--out", &folder.path(""), "--resume"], Exit::Usage, name);
        assert_eq!(read(&mine), "{}");
    }
}

#[test]
fn a_sweep_deletes_only_what_a_sweep_wrote() {
    let folder = Folder::new("resweep");
    let (file, out) = (folder.write("passing.toml", PASSING), folder.path("out"));
    let sweep = |limit| command(&registry(), &["sweep", &file, "--seeds", "0..1", "--out", &out, "--run-limit", limit]);
    assert_eq!(sweep("1ns").exit, Exit::NotConverged);
    let failure = std::fs::read_dir(format!("{out}/failures")).unwrap().next().unwrap().unwrap().path();
    let inside = |name: &str| failure.join(name).to_str().unwrap().to_owned();
    let notes = [folder.write("out/failures/notes.md", "mine"), folder.write(&inside("notes.md"), "mine")];
    let edited = folder.write(&inside("minimal.toml"), PASSING);
    std::fs::File::open(inside("facts.txt")).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    assert_refused_at_once(&["sweep", &edited, "--out", &out], Exit::Usage, "would delete its input");

    let again = sweep("1ns");
    assert_eq!(again.exit, Exit::NotConverged, "{}", again.err);
    assert!(failure.join("facts.txt").exists() && !Path::new(&edited).exists());
    sweep("0");
    assert!(!failure.join("facts.txt").exists() && !failure.join("token").exists());
    assert_eq!([read(&notes[0]), read(&notes[1]), read(&inside("edited-1.toml"))], ["mine", "mine", PASSING]);
}

struct Failing(ErrorKind);

impl Write for Failing {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        Err(self.0.into())
    }
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn with_failing_output(kind: ErrorKind, args: &[&str]) -> Exit {
    let mut console = Console { out: &mut Failing(kind), err: &mut io::sink(), colour: false, live: false };
    runner::cli::execute(&registry(), None, ["stormproof"].iter().chain(args).map(Into::into), &mut console)
}

#[test]
fn lost_output_fails_the_command_but_its_files_are_written() {
    let folder = Folder::new("full");
    let (file, junit) = (folder.write("passing.toml", PASSING), folder.path("new/folder/junit.xml"));
    for args in [&["--help"][..], &["list"], &["schema"], &["check", &file], &["history", &file]] {
        assert_eq!(with_failing_output(ErrorKind::StorageFull, args), Exit::Infrastructure, "{args:?}");
        assert_eq!(with_failing_output(ErrorKind::BrokenPipe, args), Exit::Passed, "{args:?}");
    }
    let sweep = ["sweep", &file, "--seeds", "0..2", "--run-limit", "1ns", "--json", "--junit", &junit];
    assert_eq!(with_failing_output(ErrorKind::StorageFull, &sweep), Exit::Infrastructure);
    assert!(read(&junit).ends_with("</testsuites>\n"));
}

#[test]
fn titles_and_paths_stay_text_on_github() {
    let folder = Folder::new("github");
    let text = planted("T01", "").replace("numbers are", r"<details>\n::warning::a ##[warning]b\n```");
    let (file, summary) = (folder.write("a\n::warning::.toml", &text), folder.path("summary.md"));
    let args = ["sweep", &file, "--seeds", "0..1", "--run-limit", "1ns", "--github", "--github-summary", &summary];
    let Printed { out, err, .. } = command(&registry(), &args);
    let is_command = |line: &&str| line.trim_start().starts_with("::") || line.contains("##[");
    let commands: Vec<&str> = out.lines().chain(err.lines()).filter(is_command).collect();
    assert!(!commands.is_empty() && commands.iter().all(|line| line.starts_with("::error file=")), "{out}{err}");
    assert!(read(&summary).contains(r"&lt;details> ::warning::a ##\[warning\]b \`\`\`"), "{}", read(&summary));
}

#[test]
fn files_of_another_version_are_refused_as_such() {
    let folder = Folder::new("versions");
    let file = folder.write("passing.toml", PASSING);
    folder.write("sweep.json", r#"{"format": 1}"#);
    assert_refused_at_once(&["sweep", &file, "--out", &folder.path(""), "--resume"], Exit::Usage, "another version");
    let mut bytes = explain::recording::MAGIC.to_vec();
    contract::codec::write_record(b"another layout", &mut bytes).unwrap();
    assert!(explain::recording::Recording::decode(&bytes).unwrap_err().to_string().contains("another version"));
}
