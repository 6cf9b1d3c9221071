//! The node's output: shows it, passes it on to the run, and keeps its end for the reports of failures.

use super::{blame, quotes};
use crate::linux::Control;
use crate::setup::Setup;
use contract::report::ProcessEvent;
use scenario::{Blame, Mask, Report, Tail, is_output_shown};

/// This many bytes of the latest output are kept, so that an error's message outlasts its stack trace.
const KEPT_BYTES: usize = 4096;
/// The reason for a halt has this many of those bytes.
const REASON_BYTES: usize = 300;
/// All output of an incarnation. Each write counts as at least a short line.
const OUTPUT_MAX: usize = 128 << 20;
const LINE_BYTES: usize = 64;

#[derive(Default)]
pub(super) struct Output {
    latest: Tail,
    printed: usize,
    /// Whether the shown output ends in the middle of a line.
    is_in_line: bool,
}

impl Output {
    pub fn print(&mut self, linux: &mut Control<'_>, setup: &Setup, bytes: &[u8]) {
        self.printed += bytes.len().max(LINE_BYTES);
        if self.printed > OUTPUT_MAX && linux.outside().is_simulated {
            let (size, writes) = (OUTPUT_MAX >> 20, OUTPUT_MAX / LINE_BYTES);
            let message = format!("a process has printed more than {size} MiB or {writes} times: let it log less");
            return blame::fail_here(linux, setup, Blame::Limit, message);
        }
        let (outside, mask) = (linux.outside(), &setup.mask);
        outside.narrate_event(&|| ProcessEvent::Output(mask.applied_to_bytes(bytes).into_owned()));
        self.latest.push(bytes, KEPT_BYTES, mask);
        if outside.is_replay() {
            return;
        }
        let at = outside.true_time();
        outside.report(Report::Output { at, bytes, mask });
        if !is_output_shown() {
            return;
        }
        for part in String::from_utf8_lossy(bytes).split_inclusive('\n') {
            if !std::mem::replace(&mut self.is_in_line, !part.ends_with('\n')) {
                eprint!("{at} {} | ", setup.name);
            }
            eprint!("{part}");
        }
    }

    /// The end of the output, still with its secrets.
    pub fn latest(&self) -> &[u8] {
        self.latest.bytes()
    }

    pub fn is_in_line(&self) -> bool {
        self.latest().last().is_some_and(|last| *last != b'\n')
    }

    pub fn quote(&self, mask: &Mask) -> Vec<String> {
        quotes::last_lines(&quotes::masked(mask, self.latest()))
    }

    /// `what` and the end of the output, where only one text fits.
    pub fn appended_to(&self, what: &str, mask: &Mask) -> String {
        match quotes::masked(mask, mask.tail(self.latest(), REASON_BYTES)).trim() {
            "" => what.to_owned(),
            output => format!("{what}\nits last output: {}", output.escape_debug()),
        }
    }
}
