//! Nothing that a program says is lost: a failed part of a command, an error reply, an assertion or a clean exit.

use super::tools::Project;
use runner::Exit;
use serde_json::json;

const RUN: &str = "run @/test.toml";
const SWEEP: &str = "sweep @/test.toml --seeds 0..1 --recheck 0";
const LIMITS: &str = "project = '.'\nlimits.requests = 2\nexpect.oracles = ['delivery', 'convergence']\n";
const PYTHON: &str = "/usr/bin/python3";

/// A project with these commands, and working ones for the other keys.
fn project(commands: &[(&str, &str)], more: &str) -> Project {
    let usual = [
        ("server.command", "sleep 999"),
        ("client.step", "echo {{step.id}} >>ids"),
        ("client.finally.received", "cat ids"),
    ];
    let usual = usual.iter().filter(|(key, _)| commands.iter().all(|(given, _)| given != key));
    let lines = usual.chain(commands).map(|(key, command)| format!("program.{key} = {}\n", json!(command)));
    Project::of(&format!("{LIMITS}{}{more}", String::from_iter(lines)))
}

#[test]
fn a_failed_part_fails_the_command_of_each_key() {
    let hidden = "test -z \"$(ls /gone | sort)\"";
    for (key, exit) in [
        ("server.setup", Exit::Usage),
        ("client.step", Exit::NotConverged),
        ("server.finally", Exit::Violated),
        ("client.finally.received", Exit::Violated),
    ] {
        project(&[(key, hidden)], "").says(exit, RUN, &["ls has failed with exit code 2"]);
    }
    let server = project(&[("server.command", hidden), ("server.finally", "true")], "");
    server.says(Exit::NotConverged, RUN, &["server-0 cannot start", "ls has failed"]);
    let idioms = "yes | head -1; n=$(echo | grep -c a); a=$(misspelt 2>/dev/null) || test $n = 0";
    project(&[("server.finally", idioms)], "").expect(Exit::Passed, RUN);
}

#[test]
fn a_missing_program_is_named() {
    let hidden = "test -z \"$(misspelt | sort)\"";
    for check in [
        hidden,
        "misspelt 2>/dev/null | sort",
        "env misspelt | sort",
        "sh check.sh",
        "bash check.sh",
        "sh -c 'misspelt; true'",
    ] {
        let project = project(&[("server.finally", check)], "").with("check.sh", hidden);
        project.says(Exit::Usage, SWEEP, &["server-0 misses a command or a library, `misspelt`"]);
    }
    let copes =
        project(&[("server.finally", "sh check.sh")], "").with("check.sh", "command -v a; a=$(misspelt) || true");
    copes.says(Exit::Passed, RUN, &["a shell of server has not found `misspelt`"]);
}

#[test]
fn a_step_with_an_http_error_is_neither_acknowledged_nor_repeated() {
    if skip::lacks("curl") || skip::lacks(PYTHON) {
        return;
    }
    let web = r"import socket, sys
listener, codes = socket.create_server(('', 8000)), sys.argv[1:]
while True:
    with listener.accept()[0] as peer:
        print(peer.recv(999).split()[1][1:].decode(), file=open('ids', 'a'), flush=True)
        peer.sendall(b'HTTP/1.0 %s X\r\n\r\n' % (codes.pop(0) if codes[1:] else codes[0]).encode())";
    let shop = |codes: &str| {
        let command = format!("{PYTHON} -S web.py {codes}");
        let step = "curl -s web:8000/{{step.id}}";
        let more = "program.web.finally.received = 'cat ids'";
        let text = format!("{LIMITS}program.web.command = '{command}'\nprogram.client.step = '{step}'\n{more}");
        Project::of(&text).with("web.py", web)
    };
    shop("503 200").says(Exit::Passed, RUN, &["delivery.acked 2,", "delivery.received 3,"]);
    shop("200 503").says(Exit::NotConverged, RUN, &["is not acknowledged: it got the reply HTTP 503"]);
    shop("404").says(Exit::Usage, SWEEP, &["no step of client-0 is acknowledged", "HTTP 404"]);

    let command = format!("command = '{PYTHON} -S web.py 200'\nfinally.received = 'cat ids'");
    let step = "step = 'curl -s --unix-socket /dev/shm/s web/{{step.id}}'";
    let local = web.replace("('', 8000)", "'/dev/shm/s', family=socket.AF_UNIX");
    let hidden = Project::of(&format!("{LIMITS}[program.web]\n{command}\n{step}")).with("web.py", &local);
    hidden.says(Exit::Usage, SWEEP, &["no step of web-0 is acknowledged", "add `-f`"]);
}

#[test]
fn an_assertion_of_a_server_fails_the_run_unless_an_error_explains_it() {
    if skip::lacks(PYTHON) {
        return;
    }
    let server = |code: &str, more: &str| {
        let command = format!("{PYTHON} -S server.py 2>log || true; sleep 999");
        project(&[("server.command", &command)], more).with("server.py", code)
    };
    let in_thread = "import threading\ndef work(): assert 0, 'no stock'\nthreading.Thread(target=work).start()";
    server(in_thread, "").says(Exit::Panicked, RUN, &["a server has broken an assertion: AssertionError: no stock"]);
    server(in_thread, "expect.panic = 'no stock'").expect(Exit::Passed, RUN);
    server("import _socket\nassert _socket.socket().connect_ex(('127.0.0.1', 9)) == 0", "").expect(Exit::Passed, RUN);
}

#[test]
fn a_server_that_exits_with_0_is_mentioned() {
    let sentence = "the server mailer-0 has exited with code 0";
    let quits = ("mailer.command", "echo usage");
    for line in [RUN, SWEEP] {
        project(&[quits], "").says(Exit::Passed, line, &[sentence]);
    }
    project(&[quits, ("client.step", "false")], "").says(Exit::NotConverged, RUN, &[sentence]);
}
