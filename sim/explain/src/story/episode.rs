//! Joins the events of a hosted program into the steps of a story.
//!
//! A program has an event each time that a thread continues, so one commit may take dozens. An actor's event stands alone.

use super::watch::{Watched, is_handler};
use crate::model::Run;
use kernel::What;

/// A thread that can go on waits at most this long for a processor, in nanoseconds.
const GAP_MAX: u64 = 5_000_000;
/// A program that never rests begins a new episode after this time.
const LENGTH_MAX: u64 = 100_000_000;

/// An episode begins with a start, a packet, a signal or a step of the workload, and lasts while the program stays busy.
#[derive(Default)]
pub(super) struct Episodes {
    /// For each event, the first one of its episode.
    firsts: Vec<usize>,
    /// For each event that begins an episode, all of its events.
    events: Vec<Vec<usize>>,
}

impl Episodes {
    pub fn new(run: &Run, watched: &[Watched]) -> Episodes {
        let mut episodes = Episodes { firsts: Vec::new(), events: vec![Vec::new(); run.events.len()] };
        let mut latest: Vec<Option<usize>> = vec![None; run.processes.len()];
        for (index, event) in run.events.iter().enumerate() {
            let mut first = index;
            if let Some(process) = event.process.filter(|_| event.what != What::Drop) {
                let before = std::mem::replace(&mut latest[process], is_handler(event).then_some(index));
                if let Some(before) = before.filter(|_| watched[index].is_program && event.what == What::Timer) {
                    let began = episodes.firsts[before];
                    let is_busy = event.at <= run.events[before].until + GAP_MAX;
                    let is_new = watched[index].typed.begins_step() || watched[index].typed.notice.is_some();
                    if is_busy && event.at <= run.events[began].at + LENGTH_MAX && !is_new {
                        first = began;
                    }
                }
            }
            episodes.firsts.push(first);
            episodes.events[first].push(index);
        }
        episodes
    }

    /// The event that stands for the episode of this one.
    pub fn first(&self, event: usize) -> usize {
        self.firsts[event]
    }

    /// The events of the episode that begins with `first`; none if it begins no episode.
    pub fn events(&self, first: usize) -> &[usize] {
        &self.events[first]
    }
}
