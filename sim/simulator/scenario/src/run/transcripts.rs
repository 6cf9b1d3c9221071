//! The whole log of each node: what its programs printed, its facts, and its starts and exits.

use crate::engine::{Ended, Engine};
use crate::programs::host_files;
use contract::{Observed, ProcessId, Time};

impl Engine {
    /// Makes the run keep what [`Ended::take_logs`] needs. Call it before the first event.
    pub fn keeping_logs(mut self) -> Engine {
        for process in (0..).map(ProcessId).take(self.world().plan().processes.len()) {
            self.judge.logs.of(process).transcript = Some(Vec::new());
        }
        self.recording()
    }
}

impl Ended {
    /// The log of each node, if the run was [keeping them](Engine::keeping_logs).
    pub fn take_logs(&mut self) -> Vec<String> {
        let mut logs = vec![Vec::new(); self.world.plan().nodes.len()];
        for (process, plan) in (0..).map(ProcessId).zip(&self.world.plan().processes) {
            let facts = Vec::from_iter(
                self.history.iter().filter(|it| it.process == process && it.mark.kind != host_files::KIND),
            );
            let (exits, others): (Vec<&Observed>, Vec<&Observed>) =
                facts.iter().partition(|it| it.mark.kind == "system.exit");
            let fact = |seen: &&Observed| (seen.at, format!("# {} {}", plan.name, seen.mark));
            let log = &mut logs[plan.node.0 as usize];
            log.extend(others.iter().map(fact));
            for (nth, writes) in self.judge.logs.of(process).transcript.take().into_iter().flatten().enumerate() {
                // A program runs ahead during its disk calls, and a crash undoes what it did in that time.
                log.extend(lines(writes.iter().filter(|(at, _)| exits.get(nth).is_none_or(|exit| *at <= exit.at))));
            }
            log.extend(exits.iter().map(fact));
        }
        let texts = logs.into_iter().map(|mut log| {
            log.sort_by_key(|(at, _)| *at);
            Vec::from_iter(log.iter().map(|(at, line)| format!("{at} {line}\n"))).concat()
        });
        texts.collect()
    }
}

fn lines<'a>(writes: impl Iterator<Item = &'a (Time, Vec<u8>)>) -> impl Iterator<Item = (Time, String)> {
    let mut lines = Vec::<(Time, Vec<u8>)>::new();
    for (at, part) in
        writes.flat_map(|(at, bytes)| bytes.split_inclusive(|byte| *byte == b'\n').map(|part| (*at, part)))
    {
        match lines.last_mut().filter(|(_, line)| !line.ends_with(b"\n")) {
            Some((_, line)) => line.extend(part),
            None => lines.push((at, part.to_vec())),
        }
    }
    lines.into_iter().map(|(at, line)| (at, format!("| {}", String::from_utf8_lossy(&line).trim_end())))
}
