//! A lock covers all processes that its command started.

use crate::running::Running;
use crate::service::until;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// Prints the ids of the watchdog, the command, a child and a daemon.
const FAMILY: &str = "sleep 90 & echo $PPID $$ $! $(setsid sh -c 'sleep 90 >&- & echo $!'); wait";

/// A `lock` command whose script has printed a line of process ids.
struct Holder {
    process: Child,
    printed: Vec<String>,
}

impl Holder {
    fn start(setup: &Running, lock: &str, script: &str) -> Holder {
        let mut command = command(setup, lock, script);
        let mut process = command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(process.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
        Holder { process, printed: line.split(' ').map(str::to_owned).collect() }
    }

    /// Whether any process but the watchdog exists.
    fn job_runs(&self) -> bool {
        self.printed[1..].iter().any(|pid| exists(pid))
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn command(setup: &Running, lock: &str, script: &str) -> Command {
    setup.command(&lock.split(' ').chain(["--", "sh", "-c", script]).collect::<Vec<_>>())
}

fn exists(pid: &str) -> bool {
    Path::new("/proc").join(pid).exists()
}

fn send(signal: &str, target: impl std::fmt::Display) {
    assert!(Command::new("sh").args(["-c", &format!("kill -s {signal} -- {target}")]).status().unwrap().success());
}

fn start(test: &str) -> Running {
    let setup = Running::start(test, &["rcs-0"], "");
    setup.check(&["workspace", "init", "w"], 0);
    setup
}

fn locks(name: &str) -> [String; 2] {
    [format!("rcs lock {name}"), format!("workspace lock {name} w")]
}

#[test]
fn no_process_survives_a_signal_to_the_holder_its_group_or_the_watchdog() {
    let setup = start("lock-signals");
    for lock in locks("released") {
        let mut holder = Holder::start(&setup, &lock, FAMILY);
        send("TERM", holder.process.id());
        assert_eq!(holder.process.wait().unwrap().signal(), Some(15), "{lock}");
        assert!(!holder.job_runs(), "{lock}");

        let mut holder = Holder::start(&setup, &lock, &format!("trap 'exit 9' TERM; {FAMILY}"));
        send("TERM", holder.process.id());
        assert_eq!(holder.process.wait().unwrap().code(), Some(9), "{lock}");
        assert!(!holder.job_runs(), "{lock}");

        let mut holder = Holder::start(&setup, &lock, FAMILY);
        send("KILL", &holder.printed[0]);
        assert_eq!(holder.process.wait().unwrap().code(), Some(137), "{lock}");
        assert!(!holder.job_runs(), "{lock}");
    }
    setup.check(&["rcs", "get", "elections/released"], 1);
    for (signal, group) in [("KILL", ""), ("KILL", "-"), ("USR1", "")] {
        for lock in locks(&format!("{}{}", signal.to_lowercase(), group.len())) {
            let holder = Holder::start(&setup, &lock, FAMILY);
            let watchdog = &holder.printed[0];
            let stat = || std::fs::read_to_string(format!("/proc/{watchdog}/stat")).unwrap();
            until("the watchdog's own group", || (stat().split(' ').nth(4) == Some(watchdog)).then_some(()));
            send(signal, format!("{group}{}", holder.process.id()));
            until("the end of the job", || (!holder.job_runs()).then_some(()));
        }
    }
}

#[test]
fn a_lost_lock_ends_all_processes() {
    let setup = start("lock-lost");
    let mut holder = Holder::start(&setup, "rcs lock deleted", FAMILY);
    assert!(setup.check(&["rcs", "delete", "elections/deleted"], 5).contains("the holder of a lock"));
    setup.check(&["rcs", "delete", "elections/deleted", "--force"], 0);
    assert_eq!(holder.process.wait().unwrap().code(), Some(4));
    assert!(!holder.job_runs());

    let mut holder = Holder::start(&setup, "workspace lock removed w", FAMILY);
    std::fs::remove_file(setup.folder.join("w/locks/removed.lock")).unwrap();
    let is_alone = format!("! test -e /proc/{}", holder.printed[3]);
    assert!(command(&setup, "workspace lock removed w", &is_alone).status().unwrap().success());
    assert_eq!(holder.process.wait().unwrap().code(), Some(6));

    let mut holder = Holder::start(&setup, "rcs lock expired --ttl 4", FAMILY);
    send("STOP", holder.process.id());
    until("the end of the job", || (!holder.job_runs()).then_some(()));
    send("CONT", holder.process.id());
    assert_eq!(holder.process.wait().unwrap().code(), Some(4));
}

#[test]
fn the_next_holder_waits_for_one_that_a_restore_has_lost() {
    let setup = start("lock-restored");
    for command in ["down", "backup monday", "up"] {
        setup.check(&Vec::from_iter(["cluster"].into_iter().chain(command.split(' '))), 0);
    }
    let holder = Holder::start(&setup, "rcs lock report --ttl 6", FAMILY);
    // Like one behind a partition, this holder never hears that its lease is gone.
    send("STOP", holder.process.id());
    for command in ["down", "restore monday", "up"] {
        setup.check(&Vec::from_iter(["cluster"].into_iter().chain(command.split(' '))), 0);
    }
    let is_alone = format!("! test -e /proc/{}", holder.printed[1]);
    assert!(command(&setup, "rcs lock report --ttl 6", &is_alone).status().unwrap().success());
}

#[test]
fn the_next_holder_waits_for_a_command_that_is_not_killed_yet() {
    let setup = start("lock-overlap");
    for lock in locks("slow") {
        let mut holder = Holder::start(&setup, &lock, FAMILY);
        let watchdog = holder.printed[0].clone();
        // The kernel would wake it if it were still in the group that the holder's death orphans.
        let stat = || std::fs::read_to_string(format!("/proc/{watchdog}/stat")).unwrap();
        until("the watchdog's own group", || (stat().split(' ').nth(4) == Some(&watchdog)).then_some(()));
        send("STOP", &watchdog);
        if lock.starts_with("rcs") {
            setup.check(&["rcs", "delete", "elections/slow", "--force"], 0);
        } else {
            holder.process.kill().unwrap();
        }
        let early = command(&setup, &format!("{lock} --patience 1"), "true").output().unwrap();
        send("CONT", &watchdog);
        assert_eq!(early.status.code(), Some(3), "{lock}");
        until("the end of the job", || (!holder.job_runs()).then_some(()));
        assert!(command(&setup, &lock, "true").status().unwrap().success(), "{lock}");
    }
}

#[test]
fn background_processes_keep_the_lock_unless_they_are_left_behind() {
    let setup = start("lock-background");
    // `cat` runs until the test closes its input.
    let script = "exec 3<&0; cat <&3 & echo $$ $!; exit 7";
    for lock in locks("daemon") {
        let mut holder = Holder::start(&setup, &lock, script);
        until("the end of the command", || (!exists(&holder.printed[0])).then_some(()));
        let second = command(&setup, &format!("{lock} --patience 1"), "true").output().unwrap();
        assert_eq!(second.status.code(), Some(3), "{lock}");
        assert_eq!(holder.process.wait().unwrap().code(), Some(7), "{lock}");

        let mut holder = Holder::start(&setup, &lock, "sleep 90 & echo $$ $!");
        until("the end of the command", || (!exists(&holder.printed[0])).then_some(()));
        send("TERM", holder.process.id());
        assert_eq!(holder.process.wait().unwrap().signal(), Some(15), "{lock}");
        assert!(!holder.job_runs(), "{lock}");

        let mut holder = Holder::start(&setup, &format!("{lock} --leave-background"), script);
        let _input = holder.process.stdin.take();
        assert_eq!(holder.process.wait().unwrap().code(), Some(7), "{lock}");
        assert!(holder.job_runs(), "{lock}");
    }
}

#[test]
fn a_command_reads_from_the_terminal() {
    if skip::lacks("script") {
        return;
    }
    let setup = start("lock-terminal");
    for lock in locks("prompt") {
        let line = format!("\"$PROGRAM\" {lock} -- sh -c 'test -t 0 && read code </dev/tty && exit $code'");
        let mut script = Command::new("script");
        script.args(["-qec", &line, "/dev/null"]).env("PROGRAM", crate::program::PROGRAM);
        script.env("SHELL", "/bin/sh").current_dir(&setup.folder).stdin(Stdio::piped()).stdout(Stdio::null());
        let mut terminal = script.spawn().expect("`script` of util-linux is installed");
        let mut keyboard = terminal.stdin.take().unwrap();
        keyboard.write_all(b"42\n").unwrap();
        assert_eq!(terminal.wait().unwrap().code(), Some(42), "{lock}");
    }
}
