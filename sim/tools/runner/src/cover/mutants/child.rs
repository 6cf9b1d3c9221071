//! Runs the program with a mutant, which may make it loop or fill the memory.

use std::io::{self, BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

pub const POLL: Duration = Duration::from_millis(20);
/// How long to wait for the streams to close. A process that the child has started may keep them open.
const DRAIN: Duration = Duration::from_secs(2);
/// A sweep on one thread needs a few hundred megabytes.
pub const MEMORY_KIB_MAX: u64 = 4 << 20;
/// Linux reports processor time in these ticks on every common architecture.
const TICK: Duration = Duration::from_millis(10);

/// How a child ended.
#[derive(Debug, PartialEq, Eq)]
pub enum End {
    /// It printed this line of JSON.
    Printed(serde_json::Value),
    /// It exited without one, with this code or by a signal.
    Exited(Option<i32>),
    /// Its time was up.
    Stopped,
    /// It did not stop when its time was up.
    Hung,
    /// It used too much memory.
    OutOfMemory,
}

/// A child that has ended.
pub struct Ended {
    pub end: End,
    /// Its processor time; on other systems than Linux, the time that has passed.
    pub took: Duration,
    /// What it printed on standard error.
    pub notes: Vec<String>,
    /// The last line of JSON that it printed after it was asked to stop.
    pub last: Option<serde_json::Value>,
}

enum Line {
    Out(String),
    Err(String),
}

/// Runs a command until it prints a line of JSON. After `time` it is asked to stop, and after `grace` more it is killed.
pub fn run(command: &mut Command, time: Duration, grace: Duration, interrupted: &AtomicBool) -> io::Result<Ended> {
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let (sender, lines) = mpsc::channel();
    forward(child.stdout.take(), Line::Out, sender.clone());
    forward(child.stderr.take(), Line::Err, sender);
    let begun = Instant::now();
    let mut notes = Vec::new();
    let mut took = Duration::ZERO;
    let mut is_stopping = false;
    let mut last = None;
    let end = loop {
        let line = lines.recv_timeout(POLL);
        took = processor_time(child.id()).unwrap_or_else(|| begun.elapsed()).max(took);
        match line {
            Ok(Line::Out(line)) if !is_stopping => match serde_json::from_str(&line) {
                Ok(value) => break End::Printed(value),
                Err(_) => continue,
            },
            Ok(Line::Out(line)) => last = serde_json::from_str(&line).ok().or(last),
            Ok(Line::Err(line)) => notes.push(line),
            Err(RecvTimeoutError::Disconnected) if is_stopping => break End::Stopped,
            Err(RecvTimeoutError::Disconnected) => break End::Exited(child.wait()?.code()),
            Err(RecvTimeoutError::Timeout) => {}
        }
        if interrupted.load(Relaxed) {
            break End::Stopped;
        } else if memory_kib(child.id()) > Some(MEMORY_KIB_MAX) {
            break End::OutOfMemory;
        } else if took > time + grace {
            break End::Hung;
        } else if took > time && !std::mem::replace(&mut is_stopping, true) && !terminate(child.id()) {
            break End::Stopped;
        }
    };
    // It may have ended by itself.
    let _ = child.kill();
    child.wait()?;
    // The two streams are read apart, so a note may arrive after the result that followed it.
    while let Ok(line) = lines.recv_timeout(DRAIN) {
        if let Line::Err(note) = line {
            notes.push(note);
        }
    }
    Ok(Ended { end, took, notes, last })
}

fn forward(from: Option<impl io::Read + Send + 'static>, wrap: fn(String) -> Line, to: mpsc::Sender<Line>) {
    let Some(from) = from else { return };
    std::thread::spawn(move || BufReader::new(from).lines().map_while(Result::ok).try_for_each(|it| to.send(wrap(it))));
}

/// Asks a sweep to end after its current run; `false` if this system cannot.
fn terminate(process: u32) -> bool {
    let mut kill = Command::new("sh");
    kill.args(["-c", "kill \"$0\""])
        .arg(process.to_string())
        .stderr(Stdio::null())
        .status()
        .is_ok_and(|it| it.success())
}

fn processor_time(process: u32) -> Option<Duration> {
    let status = std::fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // After the name come the state and ten numbers, then the time in user mode and in the kernel.
    let ticks = status.rsplit_once(')')?.1.split_whitespace().skip(11).take(2).map(|it| it.parse::<u32>().ok());
    Some(TICK * ticks.sum::<Option<u32>>()?)
}

pub fn memory_kib(process: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    status.split_once("VmRSS:")?.1.split_whitespace().next()?.parse().ok()
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    fn end(script: &str) -> End {
        let time = Duration::from_millis(100);
        run(Command::new("sh").args(["-c", script]), time, time, &AtomicBool::new(false)).expect("a shell").end
    }

    #[test]
    fn a_child_ends_at_its_first_result_or_when_its_time_is_up() {
        assert_eq!(end("echo text; echo 7; while :; do :; done"), End::Printed(7.into()));
        assert_eq!(end("exit 3"), End::Exited(Some(3)));
        assert_eq!(end("while :; do :; done"), End::Stopped);
        assert_eq!(end("trap '' TERM; while :; do :; done"), End::Hung);
    }
}
