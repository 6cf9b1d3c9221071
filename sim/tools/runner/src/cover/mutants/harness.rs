//! Runs a test program within limits, and reads from its output which tests fail.

use super::child::{self, MEMORY_KIB_MAX, POLL};
use super::confinement::Confinement;
use std::collections::BTreeSet;
use std::io::{self, Read};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

/// How long to wait for the output of a program that has ended. A process that it has started may keep the stream open.
const DRAIN: Duration = Duration::from_millis(200);
/// Only the start of a line is kept, because a test may print without end.
const LINE_BYTES_MAX: usize = 4096;

/// How a test program ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exit {
    Passed,
    /// It ran all its tests, and some failed.
    Failed,
    /// It crashed, used too much memory, or was stopped at its first failure.
    Aborted,
    /// Its time was up, or the user interrupted.
    Late,
}

/// A run of a test program.
pub(super) struct Run {
    pub exit: Exit,
    /// The time that has passed. A test that waits for ever uses no processor time.
    pub took: Duration,
    pub output: Output,
}

/// What the standard test harness has printed with one thread.
#[derive(Default)]
pub(super) struct Output {
    pub failed: BTreeSet<String>,
    /// The test that began last.
    pub last: Option<String>,
    line: Vec<u8>,
    is_in_list: bool,
    is_complete: bool,
}

/// When to stop a test program.
pub(super) struct Limits<'a> {
    pub time: Duration,
    pub stops_at_failure: bool,
    pub interrupted: &'a AtomicBool,
}

pub(super) fn run(command: &mut Command, confinement: Option<&Confinement>, limits: &Limits<'_>) -> io::Result<Run> {
    // In a group of its own, it can be stopped together with the processes that its tests have started.
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(command, 0);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut program = match confinement {
        Some(confinement) => confinement.spawn(command)?,
        None => command.spawn()?,
    };
    let printed = forward(&mut program);
    let begun = Instant::now();
    let mut output = Output::default();
    let stopped = loop {
        match printed.recv_timeout(POLL) {
            Ok(bytes) => output.add(&bytes),
            Err(RecvTimeoutError::Disconnected) => std::thread::sleep(POLL / 10),
            Err(RecvTimeoutError::Timeout) => {}
        }
        let has_failed = limits.stops_at_failure && !output.failed.is_empty();
        if program.try_wait()?.is_some() {
            break None;
        } else if begun.elapsed() > limits.time || limits.interrupted.load(Relaxed) {
            break Some(Exit::Late);
        } else if has_failed || child::memory_kib(program.id()) > Some(MEMORY_KIB_MAX) {
            break Some(Exit::Aborted);
        }
    };
    if stopped.is_some() {
        kill(&mut program);
    }
    let status = program.wait()?;
    let took = begun.elapsed();
    while let Ok(bytes) = printed.recv_timeout((took + DRAIN).saturating_sub(begun.elapsed())) {
        output.add(&bytes);
    }
    // A test that hangs or crashes leaves its line unfinished.
    output.add(b"\n");
    let exit = match stopped {
        Some(exit) => exit,
        None if status.success() => Exit::Passed,
        None if output.is_complete && !output.failed.is_empty() => Exit::Failed,
        None => Exit::Aborted,
    };
    Ok(Run { exit, took, output })
}

fn forward(program: &mut Child) -> Receiver<Vec<u8>> {
    let (sender, receiver) = mpsc::sync_channel(16);
    if let Some(mut stream) = program.stdout.take() {
        std::thread::spawn(move || {
            let mut buffer = vec![0; 1 << 16];
            while let Ok(length @ 1..) = stream.read(&mut buffer)
                && sender.send(buffer[..length].to_vec()).is_ok()
            {}
        });
    }
    receiver
}

fn kill(program: &mut Child) {
    // Either may fail: it may just have ended, and not every system has a shell.
    let group = format!("-{}", program.id());
    let _ = Command::new("sh").args(["-c", "kill -s KILL -- \"$0\"", &group]).stderr(Stdio::null()).status();
    let _ = program.kill();
}

impl Output {
    fn add(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            if byte == b'\n' {
                let line = std::mem::take(&mut self.line);
                self.read(String::from_utf8_lossy(&line).trim_end());
            } else if self.line.len() < LINE_BYTES_MAX {
                self.line.push(byte);
            }
        }
    }

    fn read(&mut self, line: &str) {
        // The output of a test's own children may separate its name from its result, so the final list counts too.
        if let Some(name) = line.strip_prefix("    ").filter(|_| self.is_in_list) {
            self.failed.insert(name.to_owned());
            return;
        }
        self.is_in_list = line == "failures:";
        self.is_complete |= line.starts_with("test result: ");
        if let Some((name, result)) = line.strip_prefix("test ").and_then(|rest| rest.split_once(" ...")) {
            let name = name.trim_suffix(" - should panic");
            if result.trim() == "FAILED" {
                self.failed.insert(name.to_owned());
            }
            self.last = Some(name.to_owned());
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    fn check(script: &str, exit: Exit, failed: &[&str], last: Option<&str>) {
        let time = Duration::from_secs(if exit == Exit::Late { 1 } else { 60 });
        let limits = Limits { time, stops_at_failure: false, interrupted: &AtomicBool::new(false) };
        let Run { exit: actual, output, .. } =
            run(Command::new("sh").args(["-c", script]), None, &limits).expect("a shell");
        assert_eq!((actual, output.last.as_deref()), (exit, last), "{script}");
        assert_eq!(Vec::from_iter(&output.failed), failed, "{script}");
    }

    #[test]
    fn failed_tests_are_named_and_so_is_one_that_hangs_or_crashes() {
        check("echo 'test a ... ok'", Exit::Passed, &[], Some("a"));
        let both = r"printf 'test a - should panic ... FAILED\ntest b ... noise\nFAILED\n\nfailures:\n    b\n\ntest result: FAILED\n'";
        check(&format!("{both}; exit 101"), Exit::Failed, &["a", "b"], Some("b"));
        check("printf 'test a ... '; sleep 60", Exit::Late, &[], Some("a"));
        check("printf 'test a ... '; kill -s KILL $$", Exit::Aborted, &[], Some("a"));
        check("exit 1", Exit::Aborted, &[], None);
    }
}
