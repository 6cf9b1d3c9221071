//! Follows what each process of an executable prints, line by line, and its standard error wherever that leads.

use super::excuses::Excuses;
use super::jobs::Jobs;
use super::{Context, missing_programs, panics};
use crate::linux::Exit;
use scenario::Head;
use std::collections::BTreeMap;

/// A panic is recognised within this many lines, and this many bytes of each.
const LINES_KEPT: usize = 8;
const LINE_BYTES: usize = 500;

/// By process.
#[derive(Default)]
pub(super) struct Lines(BTreeMap<u32, Printed>);

#[derive(Default)]
struct Printed {
    latest: Vec<String>,
    unfinished: Head,
    /// Whether the last write went to `/dev/null`, so that nobody is meant to read it.
    is_discarded: bool,
}

impl Lines {
    /// Examines each line that the current process completes.
    pub fn hear(&mut self, cx: &mut Context<'_>, excuses: &mut Excuses, jobs: &Jobs, bytes: &[u8], is_discarded: bool) {
        if !cx.setup.capabilities.has_loader {
            return;
        }
        let printed = self.0.entry(cx.linux.process().id).or_default();
        printed.is_discarded = is_discarded;
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            printed.unfinished.push(part, LINE_BYTES, &cx.setup.mask);
            if part.ends_with(b"\n") && cx.linux.ending().is_none() {
                let line = std::mem::take(&mut printed.unfinished);
                let line = String::from_utf8_lossy(line.bytes()).trim_end().to_owned();
                missing_programs::examine_line(cx, &line, is_discarded);
                printed.latest.drain(..printed.latest.len().saturating_sub(LINES_KEPT - 1));
                printed.latest.push(line);
                panics::examine(cx, excuses, jobs, &printed.latest);
            }
        }
    }

    pub fn note_exit(&mut self, cx: &mut Context<'_>, process: u32, is_job: bool, exit: Exit) {
        if let Some(printed) = self.0.remove(&process)
            && let Some(line) = printed.latest.last()
        {
            missing_programs::examine_last_line(cx, line, exit, is_job, printed.is_discarded);
        }
    }
}
