//! Joins the events of a hosted program into the steps of a story.
//!
//! A program has an event each time that a thread continues, so one commit may take dozens. An actor's event stands alone.

use super::watch::is_handler;
use super::watched::Watched;
use crate::model::Run;
use kernel::What;

/// A thread that can go on waits at most this long for a processor, in nanoseconds.
const GAP_MAX: u64 = 5_000_000;
/// A reply that takes longer begins a new episode.
const ROUND_TRIP_MAX: u64 = 50_000_000;
/// A program that never rests begins a new episode after this time.
const LENGTH_MAX: u64 = 100_000_000;

/// An episode begins with a start, a packet, a signal or a step of the workload, and lasts while the program stays busy.
/// It includes the prompt replies of a database, except the one that brings the subject.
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
        let mut last_fault = 0;
        for (index, event) in run.events.iter().enumerate() {
            let mut first = index;
            if matches!(event.what, What::Crash | What::Halt) {
                last_fault = index;
            }
            if let Some(process) = event.process.filter(|_| event.what != What::Drop) {
                let before = std::mem::replace(&mut latest[process], is_handler(event).then_some(index));
                // A step is told at its beginning, so a reply must not carry it past a crash.
                let before = before.filter(|before| event.what == What::Timer || *before >= last_fault);
                if let Some(before) = before.filter(|before| episodes.continues(run, watched, *before, index)) {
                    first = episodes.firsts[before];
                }
            }
            episodes.firsts.push(first);
            episodes.events[first].push(index);
        }
        episodes
    }

    /// Whether an event belongs to the episode of its process's previous event.
    fn continues(&self, run: &Run, watched: &[Watched], before: usize, index: usize) -> bool {
        let (event, seen, began) = (&run.events[index], &watched[index], self.firsts[before]);
        let knows_subject = || self.events[began].iter().any(|event| watched[*event].carries_subject());
        let gap_max = match &seen.heard {
            _ if !watched[index].is_program || seen.begins_step() || seen.notice.is_some() => return false,
            None if event.what == What::Timer => GAP_MAX,
            Some(said)
                if said.text.is_empty()
                    || said.is_reply && said.is_database && (!said.has_subject || knows_subject()) =>
            {
                ROUND_TRIP_MAX
            }
            _ => return false,
        };
        event.at <= run.events[before].until + gap_max && event.at <= run.events[began].at + LENGTH_MAX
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
