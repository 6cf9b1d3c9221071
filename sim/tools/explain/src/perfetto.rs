//! Converts a run to the Chrome trace event format, which <https://ui.perfetto.dev> and `chrome://tracing` open.
//!
//! Each process has a track, grouped by node. Handlers are slices, messages are flow arrows, and facts, crashes and
//! lost messages are instants. Fault windows are on an asynchronous track per node. Times are virtual, in microseconds.

use crate::causes::{Near, Slice};
use crate::difference::phrase;
use crate::model::{Deed, Event, Run, WAKE_UP};
use kernel::What;
use serde_json::{Value, json};

/// The trace as one JSON object.
pub fn trace(run: &Run, slice: &Slice) -> Value {
    let mut events = names(run);
    events.extend(run.windows.iter().enumerate().flat_map(|(index, _)| window(run, index)));
    for index in 0..run.events.len() {
        event(run, slice, index, &mut events);
    }
    json!({
        "displayTimeUnit": "ns",
        "otherData": {
            "scenario": run.verdict.scenario,
            "seed": run.verdict.seed.to_string(),
            "verdict": run.verdict.exit().word(),
            "signature": run.verdict.signature(),
            "replay": run.verdict.replay(),
        },
        "traceEvents": events,
    })
}

/// Converts nanoseconds to the format's microseconds.
fn micros(nanos: u64) -> f64 {
    nanos as f64 / 1e3
}

/// The format's process ID stands for a node. 0 is not used.
fn pid(node: usize) -> usize {
    node + 1
}

/// The format's thread ID stands for a process.
fn tid(process: usize) -> usize {
    process + 1
}

fn names(run: &Run) -> Vec<Value> {
    let nodes = run.nodes.iter().enumerate().map(
        |(node, name)| json!({"ph": "M", "name": "process_name", "pid": pid(node), "tid": 0, "args": {"name": name}}),
    );
    let processes = run.processes.iter().enumerate().map(|(process, it)| {
        let pid = pid(it.node);
        let tid = tid(process);
        json!({"ph": "M", "name": "thread_name", "pid": pid, "tid": tid, "args": {"name": it.name}})
    });
    nodes.chain(processes).collect()
}

/// The beginning and end of a fault on each node it affected.
fn window(run: &Run, index: usize) -> Vec<Value> {
    let it = &run.windows[index];
    let name = format!("{} #{}", it.kind_name(), it.number);
    let half = |phase: &str, at: u64, node: usize| {
        let id = format!("fault-{index}-{node}");
        json!({"ph": phase, "cat": "fault", "name": name, "id": id, "pid": pid(node), "tid": 0, "ts": micros(at)})
    };
    it.nodes.iter().flat_map(|node| [half("b", it.from, *node), half("e", it.to, *node)]).collect()
}

fn event(run: &Run, slice: &Slice, index: usize, out: &mut Vec<Value>) {
    let it = &run.events[index];
    let (Some(process), Some(node)) = (it.process, it.node) else { return };
    let track = Track { pid: pid(node), tid: tid(process) };
    let near = match slice.near[index] {
        Near::Evidence => "evidence",
        Near::Direct => "direct cause",
        Near::Before => "happened before",
        Near::Outside => "outside",
    };
    let args = json!({"event": it.number, "causality": near, "text": it.text});
    match it.what {
        What::Deliver | What::Timer | What::Boot => {
            let name = slice_name(run, it);
            // A handler that takes no time still needs a visible width.
            let lasts = micros((it.until - it.at).max(1));
            out.push(json!({"ph": "X", "cat": it.what.word(), "name": name, "pid": track.pid, "tid": track.tid,
                "ts": micros(it.at), "dur": lasts, "args": args}));
            effects(run, it, track, out);
        }
        _ => out.push(track.instant(it.what.word(), &phrase(run, it), it.at, &args)),
    }
}

fn slice_name(run: &Run, event: &Event) -> String {
    match (&event.message, event.what) {
        (Some(message), _) => run.kinds[message.kind].to_owned(),
        (None, What::Timer) if event.tag == WAKE_UP => "wake-up".to_owned(),
        (None, What::Timer) if event.is_notice() => "signal".to_owned(),
        (None, What::Timer) => format!("timer {}", event.tag),
        _ => event.what.word().to_owned(),
    }
}

/// The track of a process.
#[derive(Clone, Copy)]
struct Track {
    pid: usize,
    tid: usize,
}

impl Track {
    fn instant(self, category: &str, name: &str, at: u64, args: &Value) -> Value {
        json!({"ph": "i", "s": "t", "cat": category, "name": name, "pid": self.pid, "tid": self.tid,
            "ts": micros(at), "args": args})
    }
}

fn effects(run: &Run, event: &Event, track: Track, out: &mut Vec<Value>) {
    for effect in event.effects.iter().filter(|effect| !effect.taken_back) {
        let words = effect.words(run);
        match &effect.deed {
            Deed::Disk(call) => {
                let lasts = micros((effect.until - effect.at).max(1));
                out.push(
                    json!({"ph": "X", "cat": "disk", "name": call.operation.name(), "pid": track.pid, "tid": track.tid,
                    "ts": micros(effect.at), "dur": lasts, "args": {"call": words}}),
                );
            }
            Deed::Fact { kind, .. } => out.push(track.instant("mark", kind, effect.at, &json!({"mark": words}))),
            Deed::Send { kind, fate, .. } => {
                let end = fate.map(|fate| &run.events[fate]).filter(|end| end.what == What::Deliver);
                let Some((end, receiver)) = end.and_then(|end| Some((end, end.process?))) else { continue };
                let name = run.kinds[*kind];
                let id = end.number;
                let to_pid = pid(run.processes[receiver].node);
                out.push(
                    json!({"ph": "s", "cat": "message", "name": name, "id": id, "pid": track.pid, "tid": track.tid,
                    "ts": micros(effect.at)}),
                );
                out.push(json!({"ph": "f", "bp": "e", "cat": "message", "name": name, "id": id, "pid": to_pid,
                    "tid": tid(receiver), "ts": micros(end.at)}));
            }
        }
    }
}
