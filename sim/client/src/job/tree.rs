//! The descendants of this process.

use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, set_child_subreaper, wait};
use std::collections::HashMap;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

/// How long to try killing a process. It may belong to another user, or be stuck in the kernel.
pub(super) const KILL_TIMEOUT: Duration = Duration::from_secs(5);
pub(super) const RETRY: Duration = Duration::from_millis(5);

/// Makes this process, instead of init, the parent of its orphaned descendants.
pub(super) fn adopt_orphans() -> io::Result<()> {
    Ok(set_child_subreaper(Some(getpid()))?)
}

/// All descendants except `spared` and theirs. Parents come first, so that a script is killed before it can react to
/// the death of its current step.
pub(super) fn descendants(spared: &[Pid]) -> Vec<Pid> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let all = entries.filter_map(|entry| Pid::from_raw(entry.file_name().to_str()?.parse().ok()?));
    let mut children: HashMap<Option<Pid>, Vec<Pid>> = HashMap::new();
    for pid in all.filter(|pid| !spared.contains(pid)) {
        children.entry(parent(pid)).or_default().push(pid);
    }
    let mut found = Vec::new();
    let mut pending = vec![getpid()];
    while let Some(pid) = pending.pop() {
        let below = children.remove(&Some(pid)).unwrap_or_default();
        found.extend(&below);
        pending.extend(below);
    }
    found
}

fn parent(pid: Pid) -> Option<Pid> {
    let stat = std::fs::read(format!("/proc/{pid}/stat")).ok()?;
    // The program's name, in parentheses, may contain any bytes.
    Pid::from_raw(String::from_utf8_lossy(&stat).rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()?)
}

/// Reports the children that have exited. Returns whether any are left.
pub(super) fn reap(mut exited: impl FnMut(Pid, ExitStatus)) -> bool {
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some((pid, status))) => exited(pid, ExitStatus::from_raw(status.as_raw())),
            Ok(None) => return true,
            Err(_) => return false,
        }
    }
}

pub(super) fn signal(processes: &[Pid], signal: Signal) {
    for pid in processes {
        // It may have just exited.
        let _ = kill_process(*pid, signal);
    }
}

/// Kills all descendants except `spared`, including those that are forked meanwhile, and waits until they are gone.
pub(super) fn kill_all(spared: &[Pid]) {
    let started = Instant::now();
    while reap(|_, _| ()) {
        let left = descendants(spared);
        if left.is_empty() {
            return;
        }
        signal(&left, Signal::KILL);
        if started.elapsed() > KILL_TIMEOUT {
            return super::notify(&format!("warning: cannot kill {}: still running, without the lock", list(&left)));
        }
        std::thread::sleep(RETRY);
    }
}

/// For example `processes 17, 18`.
pub(super) fn list(processes: &[Pid]) -> String {
    let numbers: Vec<String> = processes.iter().map(Pid::to_string).collect();
    format!("{} {}", if numbers.len() == 1 { "process" } else { "processes" }, numbers.join(", "))
}
