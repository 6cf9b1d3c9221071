//! Commands read text as editors save it, refuse endless input, and import what they export.

use crate::running::Running;
use std::fs::{self, File};
use std::io::Write;
use std::process::{Output, Stdio};

const SCENARIO: &str = "title = \"Zoë\"\n\nnodes = { edge = 1, primary = 1 }\n[[workload]]\nname = \"ingest\"\n";
const POLICY: &str = "version = 1\n\n[destinations.a]\nurl = \"http://127.0.0.1:1\"\ndrop = [\"Zoë\"]\n";
const CHECK_POLICY: &str = "outbound check in.toml --payload payload.json";
const EVENT: &str = "{\"domain\":\"tx\",\"payload\":\"Zoë\"}\n";

fn prepare(test: &str) -> Running {
    let setup = Running::prepare(test, &["rcs-0"], "");
    fs::write(setup.folder.join("s.toml"), SCENARIO).unwrap();
    fs::write(setup.folder.join("payload.json"), "{\"Zoë\":1,\"b\":2}").unwrap();
    setup.check(&["workspace", "init", "w"], 0);
    setup
}

/// Runs a command with `input` both as the file `in.toml` and as standard input.
#[track_caller]
fn run(setup: &Running, line: &str, input: &[u8], code: i32) -> Output {
    let path = setup.folder.join("in.toml");
    fs::write(&path, input).unwrap();
    let output = setup.command(&[]).args(line.split(' ')).stdin(File::open(path).unwrap()).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
    output
}

#[track_caller]
fn assert_says(output: &Output, words: &str) {
    assert!(String::from_utf8_lossy(&output.stderr).contains(words), "{output:?}");
}

/// The first three have a byte order mark.
fn saved_forms(text: &str) -> [Vec<u8>; 4] {
    let windows = format!("\u{feff}{}\r\n", text.replace('\n', "\r\n"));
    let utf16 = |bytes: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(bytes).collect();
    [utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), windows.into(), text.replace('\n', "\r\n").into()]
}

fn latin1(text: &str) -> Vec<u8> {
    text.chars().map(|it| u8::try_from(it).unwrap()).collect()
}

#[test]
fn saved_forms_give_the_clean_result_or_name_the_cause() {
    let setup = prepare("input-forms");
    let cluster = fs::read_to_string(setup.folder.join("cluster.toml")).unwrap() + "# Zoë\n";
    for (line, text) in [
        ("check in.toml", SCENARIO),
        ("debug s.toml --seed 1 --script in.toml", "# Zoë\nhelp\n\nhelp\n"),
        ("debug s.toml --seed 1 --batch", "# Zoë\nhelp\n\nhelp\n"),
        ("cluster down in.toml", &cluster),
        (CHECK_POLICY, POLICY),
    ] {
        let clean = run(&setup, line, text.as_bytes(), 0);
        for saved in &saved_forms(text) {
            assert_eq!(run(&setup, line, saved, 0), clean);
        }
        assert_says(&run(&setup, line, &latin1(text), 2), "Windows-1252");
        assert_says(&run(&setup, line, text.replace('\n', "\r").as_bytes(), 2), "carriage return");
    }
    for line in
        ["check in.toml", "cluster down in.toml", "rcs status --cluster in.toml", CHECK_POLICY, "workspace append w"]
    {
        assert_says(&run(&setup, line, "\na = “b”\n".as_bytes(), 2), "curly quotes");
    }
    run(&setup, CHECK_POLICY, &latin1(&POLICY.replace("drop", "# drop")), 0);
    for saved in saved_forms(&EVENT.repeat(2)) {
        run(&setup, "workspace append w", &saved, 0);
    }
    assert_eq!(setup.check(&["workspace", "log", "w"], 0).matches(" \"Zoë\"\n").count(), 8);
}

#[test]
fn endless_lines_are_refused() {
    let setup = prepare("input-limits");
    for line in [
        "check /dev/stdin",
        "replay /dev/stdin",
        "debug s.toml --batch",
        "debug s.toml --script /dev/stdin",
        "node --all --config /dev/stdin",
        "rcs status --cluster /dev/stdin",
        "rcs put key",
        "outbound check /dev/stdin",
        "workspace append w",
    ] {
        let mut command = setup.command(&[]);
        let mut child = command.args(line.split(' ')).stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let (mut pipe, mebibyte) = (child.stdin.take().unwrap(), vec![b'a'; 1 << 20]);
        let written = (0..64).try_for_each(|_| pipe.write_all(&mebibyte));
        drop(pipe);
        assert_says(&child.wait_with_output().unwrap(), " bytes; check that it is the right input");
        assert!(written.is_err(), "{line} read everything");
    }
    assert_says(&run(&setup, "archive ingest", &[0; 10_000], 2), "no message of a stream");
}

#[test]
fn a_workspace_names_bad_lines_and_unknown_members() {
    let setup = prepare("input-lines");
    let append = |last: &str, code| run(&setup, "workspace append w", format!("{EVENT}\n{last}").as_bytes(), code);
    assert_says(&append(r#"{"domain":"tx","key":7,"payload":1}"#, 2), "line 3: invalid type: integer `7`");
    assert_says(&append(&EVENT.replace("Zoë", &"a".repeat(1 << 20)), 2), "line 3: an event takes at most");
    assert_says(&append(&EVENT.repeat(5_000), 2), "line 4098: a batch has 1 to 4096 events");
    assert_says(&append(r#"{"domain":"tx","Key":"a","payload":1}"#, 2), "line 3: the member \"Key\" cannot be stored");
    assert_eq!(setup.check(&["workspace", "log", "w"], 0), "");
    let torn = EVENT.repeat(5_000) + "{";
    assert_says(&run(&setup, "workspace append w --batches", torn.as_bytes(), 2), "before line 5001 are appended");
}

#[test]
fn a_workspace_imports_its_export() {
    let setup = prepare("input-export");
    let payloads = ["123456789012345678901", "1.10", "1e999", r#""\ud83d""#, r#"{"b":1,"a":2,"a":3}"#].repeat(1_000);
    let ends: Vec<_> = payloads.iter().map(|payload| format!(r#""key":"\"","payload":{payload}}}"#)).collect();
    let mut lines: String = ends.iter().map(|end| format!("{{\"domain\":\"tx\",{end}\n")).collect();
    setup.check(&["workspace", "init", "copy"], 0);
    for workspace in ["w", "copy"] {
        assert_eq!(run(&setup, &format!("workspace append {workspace} --batches"), lines.as_bytes(), 0).stderr, b"");
        lines = setup.check(&["workspace", "log", workspace, "--json"], 0);
        assert!(lines.lines().map(|line| &line[line.find("\"key\"").unwrap()..]).eq(&ends));
    }
}

#[test]
fn records_and_values_come_back_exactly() {
    let nodes = ["rcs-0", "bookie-0", "bookie-1", "bookie-2", "rls-0"];
    let setup = Running::start("input-records", &nodes, "[settings.rls]\nlogs = 4\n");
    let read = |flags: &str| run(&setup, &format!("log read {flags}"), b"", 0).stdout;
    let binary = b"\xff\xfe\na\r\n\n\0";
    assert_says(&run(&setup, "log append --log 1", binary, 0), "line 1: the record is not UTF-8");
    assert_says(&run(&setup, "log append --log 1", b"b\r\n", 0), "pass --input text");
    run(&setup, "log append --log 1 --input bytes", b"\xef\xbb\xbf", 0);
    run(&setup, "log append --log 1 c\nd", b"", 0);
    assert_eq!(read("--log 1"), b"1\t\xff\xfe\n2\ta\r\n3\t\n4\t\0\n5\tb\r\n6\t\xef\xbb\xbf\n7\tc\nd\n");
    run(&setup, "log append --log 2 --input json", &read("--log 1 --json"), 0);
    assert_says(&run(&setup, "log append --log 2 --input json", br#"{"record_hex":"+f"}"#, 2), "line 1: `record_hex`");
    assert_eq!(read("--log 2"), read("--log 1"));

    for (index, saved) in saved_forms("\nZoë\nZoë\n").iter().enumerate() {
        run(&setup, if index < 3 { "log append --log 3" } else { "log append --log 3 --input text" }, saved, 0);
    }
    assert_eq!(read("--log 3"), (1..=8).map(|lsn| format!("{lsn}\tZoë\n")).collect::<String>().as_bytes());

    run(&setup, "rcs put key", binary, 0);
    for cluster in saved_forms(&fs::read_to_string(setup.folder.join("cluster.toml")).unwrap()) {
        assert_eq!(run(&setup, "rcs get key --raw --cluster in.toml", &cluster, 0).stdout, binary);
    }
}
