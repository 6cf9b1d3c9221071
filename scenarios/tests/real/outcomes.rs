//! Commands stop at their first failure, say where to go on, and can repeat an unknown outcome safely.

use crate::running::Running;
use serde_json::Value;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};

/// Starts a command, and waits until it has stored `first` while its input stays open.
fn stream(setup: &Running, line: &str, first: &str) -> Child {
    let mut command = setup.command(&Vec::from_iter(line.split(' ')));
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    writeln!(child.stdin.as_mut().unwrap(), "{first}").unwrap();
    BufReader::new(child.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
    child
}

/// Sends more input, and returns the failure with which the command then exits.
#[track_caller]
fn failure(mut child: Child, more: &str, code: i32) -> Value {
    let mut input = child.stdin.take().unwrap();
    input.write_all(more.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    serde_json::from_slice(&output.stderr).unwrap()
}

/// Sends SIGTERM in the middle of a line.
fn terminated(mut child: Child) -> Value {
    child.stdin.as_mut().unwrap().write_all(b"torn").unwrap();
    assert!(Command::new("sh").args(["-c", &format!("kill {}", child.id())]).status().unwrap().success());
    failure(child, "", 143)
}

fn stalled<T>(setup: &Running, nodes: &[&str], during: impl FnOnce() -> T) -> T {
    let send = |signal| {
        for node in nodes {
            setup.check(&["cluster", "kill", node, "--signal", signal], 0);
        }
    };
    send("stop");
    let result = during();
    send("cont");
    result
}

#[test]
fn a_workspace_stores_a_slow_stream() {
    let setup = Running::prepare("outcome-workspace", &[], "");
    setup.expect("workspace init w", 0, "");
    let event = r#"{"domain":"tx","payload":1}"#;
    let start = || stream(&setup, "workspace append w --batches --json", event);
    assert_eq!(terminated(start())["resume_line"], 2);
    assert_eq!(failure(start(), &format!("{event}\nbad\n{event}\n"), 2)["resume_line"], 3);
    setup.expect("workspace status w", 0, " 3 events");
}

#[test]
fn a_signal_that_also_ends_the_input_is_no_success() {
    let setup = Running::prepare("outcome-pipeline", &[], "");
    setup.expect("workspace init w", 0, "");
    for rest in ["", "torn", "", "torn"] {
        let mut child = stream(&setup, "workspace append w --batches", r#"{"domain":"tx","payload":1}"#);
        // The shell holds the only writing end of the pipe, so the command wakes up to both events at once.
        let script = format!("kill -STOP $0; printf '{rest}'; kill $0; exec >&-; kill -CONT $0");
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("read go; {script}"), &child.id().to_string()]);
        let mut feeder = shell.stdin(Stdio::piped()).stdout(child.stdin.take().unwrap()).spawn().unwrap();
        drop(shell);
        assert!(feeder.wait().unwrap().success());
        assert_eq!(child.wait().unwrap().code(), Some(143));
    }
}

#[test]
fn a_log_gets_each_line_once_and_in_order() {
    let setup = Running::start("outcome-log", &["rcs-0", "bookie-0", "bookie-1", "bookie-2", "rls-0"], "");
    let said = setup.feed(&["log", "append", "--input", "text"], &format!("a\n\n{}\nlate\n", "x".repeat(70_000)), 5);
    assert!(said.contains("go on from line 3"), "{said}");
    let replaced = stream(&setup, "log append --json", "b");
    assert_eq!(terminated(stream(&setup, "log append --json", "c"))["resume_line"], 2);
    assert_eq!(failure(replaced, "late\n", 5)["retry"], Value::Null);

    let writer = stream(&setup, "log append --json --deadline 2", "d");
    let failed = stalled(&setup, &["bookie-0", "bookie-1"], || failure(writer, "e\n", 4));
    assert_eq!(failed["resume_line"], 2);
    let retry = format!("log append --deadline 60 --retry {}", failed["retry"].as_str().unwrap());
    setup.expect(&format!("{retry} d e"), 2, "belongs to another request");
    setup.expect(&format!("{retry} e f"), 0, "the last at LSN 6");
    setup.expect("log append g", 0, "");
    setup.expect(&format!("{retry} e x"), 5, "another record here");
    setup.expect(&format!("{retry} e f g"), 0, "the last at LSN 8");
    assert_eq!(setup.check(&["log", "read"], 0).replace(|it: char| !it.is_alphabetic(), ""), "abcdefgg");
}

#[test]
fn an_edge_gets_each_line_once() {
    let setup = Running::prepare("outcome-edge", &["edge-0", "primary-0"], "");
    setup.expect("edge put early --deadline 1", 3, "go on from record 1");
    setup.expect("cluster up edge-0", 0, "");
    setup.expect(&format!("edge put a {} late", "x".repeat(5_000)), 5, "go on from record 2\n");
    let writer = stream(&setup, "edge put --json --deadline 2", "b");
    let failed = stalled(&setup, &["edge-0"], || failure(writer, "c\nd\n", 4));
    let retry = format!("edge put --retry {}", failed["retry"].as_str().unwrap());
    setup.expect(&format!("{retry} b c d"), 2, "belongs to another request");
    let ids = setup.expect(&format!("{retry} c d e"), 0, "");
    setup.expect(&format!("{retry} c d e"), 0, &ids);
    let status: Value = serde_json::from_str(&setup.expect("edge status --json", 0, "")).unwrap();
    assert_eq!(status["nodes"][0].as_object().unwrap().values().filter_map(Value::as_u64).sum::<u64>(), 5, "{status}");
}

#[test]
fn a_repeated_growth_adds_its_weight_once() {
    let nodes = "rcs-0 bookie-0 bookie-1 bookie-2 rls-0 dss_store-0 dss_controller-0 territory-0 manager-0";
    let settings = "[settings.manager]\nterritories = 1\nsubgraphs = 2\n";
    let setup = Running::start("outcome-graph", &Vec::from_iter(nodes.split(' ')), settings);
    let grow = "territory grow 7 9 --weight 100 --json";
    setup.expect(&format!("{grow} --deadline 60"), 0, "");
    let said = stalled(&setup, &["bookie-0", "bookie-1"], || setup.expect(&format!("{grow} --deadline 1"), 4, ""));
    let failed: Value = serde_json::from_str(&said).unwrap();
    for _ in 0..2 {
        setup.expect(&format!("{grow} --deadline 60 --retry {}", failed["retry"].as_str().unwrap()), 0, "");
    }
    setup.expect("territory query 7", 0, "7 -> 9\t200\n");
}
