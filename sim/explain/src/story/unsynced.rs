//! Finds the changes on a disk that no sync had covered when the power went.

use crate::model::{Deed, Event, Run};
use kernel::{DiskNote, FaultKind, What};

/// A change, and the path whose sync would make it durable.
struct Pending<'r> {
    event: usize,
    call: &'r DiskNote,
    path: &'r str,
}

/// Each such call with its event, latest first. Empty unless event `crash` is a power loss.
pub(super) fn at(run: &Run, crash: usize) -> Vec<(usize, &DiskNote)> {
    let is_power_loss = |event: &Event| {
        event.what == What::Crash && event.met.iter().any(|window| run.windows[*window].kind == FaultKind::PowerLoss)
    };
    if !is_power_loss(&run.events[crash]) {
        return Vec::new();
    }
    let mut pending = Vec::new();
    for (index, event) in run.events[..crash].iter().enumerate().filter(|(_, it)| it.node == run.events[crash].node) {
        if is_power_loss(event) {
            pending.clear();
        }
        for effect in event.effects.iter().filter(|effect| !effect.taken_back) {
            if let Deed::Disk(call) = &effect.deed
                && call.outcome.is_ok()
            {
                apply(&mut pending, index, call);
            }
        }
    }
    pending.iter().rev().map(|it| (it.event, it.call)).collect()
}

fn apply<'r>(pending: &mut Vec<Pending<'r>>, event: usize, call: &'r DiskNote) {
    let path = call.path.trim_matches('/');
    let folder = |path: &'r str| path.rsplit_once('/').map_or("", |(folder, _)| folder);
    match call.call {
        // A sync of some bytes follows the write that it is for.
        "sync" if call.missing == 0 && !call.detail.is_empty() => {
            if let Some(last) = pending.iter().rposition(|it| it.path == path) {
                pending.remove(last);
            }
        }
        "sync" | "sync_dir" if call.missing == 0 => pending.retain(|it| it.path != path.trim_start_matches('.')),
        "append" | "write" | "truncate" => pending.push(Pending { event, call, path }),
        "rename" | "link" => {
            let to = call.detail.trim_start_matches("-> ").trim_matches('/');
            for moved in pending.iter_mut().filter(|it| it.path == path && call.call == "rename") {
                moved.path = to;
            }
            pending.push(Pending { event, call, path: folder(to) });
        }
        "create" | "mkdir" => pending.push(Pending { event, call, path: folder(path) }),
        "unlink" | "rmdir" => {
            pending.retain(|it| it.path != path);
            pending.push(Pending { event, call, path: folder(path) });
        }
        _ => {}
    }
}
