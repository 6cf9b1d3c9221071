//! What the slow runs of a sweep are doing. The workers write it, and the collecting thread shows it.

use super::Watcher;
use super::early_story::Suspect;
use super::recipe::Narrator;
use scenario::engine::{Engine, Onlooker};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

const RENEW_EVERY: Duration = Duration::from_millis(200);
const ROLES_SHOWN: usize = 4;

#[derive(Clone, Default)]
pub(super) struct Board(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// What each run is doing, by the number of its chunk, and when it has said so.
    runs: BTreeMap<u64, (String, Instant)>,
    notices: Vec<String>,
    /// By the number of the chunk.
    suspects: BTreeMap<u64, Suspect>,
    /// The scenarios that have had an overdue step. A correct queue has one in most runs, so only the first is told.
    warned: BTreeSet<usize>,
}

impl Board {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lists a run of the scenario with this index, until [`Board::remove`].
    pub fn add(&self, chunk: u64, index: usize, seed: u64) -> Onlooker {
        self.state().runs.insert(chunk, (format!("seed {seed}: preparing"), Instant::now()));
        let board = self.clone();
        Arc::new(move |run| {
            let state = &mut *board.state();
            if let Some(id) = run.overdue_steps().first()
                && state.warned.insert(index)
            {
                state
                    .notices
                    .push(format!("seed {seed}: step {id} was acknowledged, and is missing so far; watching for it"));
            }
            if let Some(entry) = state.runs.get_mut(&chunk).filter(|(_, at)| at.elapsed() >= RENEW_EVERY) {
                *entry = (format!("seed {seed}: {}{}", run.activity(), costs(run)), Instant::now());
            }
        })
    }

    pub fn remove(&self, chunk: u64) {
        let mut state = self.state();
        state.runs.remove(&chunk);
        state.suspects.remove(&chunk);
    }

    /// Keeps the unconfirmed failure of a listed run.
    pub fn narrator(&self, chunk: u64, index: usize) -> Narrator {
        let board = self.clone();
        Arc::new(move |verdict, narration| {
            board.state().suspects.insert(chunk, Suspect { index, verdict, narration });
        })
    }

    pub fn take_suspect(&self, chunk: u64) -> Option<Suspect> {
        self.state().suspects.remove(&chunk)
    }

    pub fn show_notices(&self, watcher: &mut dyn Watcher) {
        let notices = std::mem::take(&mut self.state().notices);
        notices.iter().for_each(|notice| watcher.note(notice));
    }

    /// Shows the new notices, and the run that the sweep is waiting for.
    pub fn show(&self, watcher: &mut dyn Watcher) {
        self.show_notices(watcher);
        let first = self.state().runs.values().next().cloned();
        first.into_iter().for_each(|(activity, _)| watcher.waits_for(&activity));
    }
}

fn costs(run: &Engine) -> String {
    let roles = run.real_time_by_role();
    let all: Duration = roles.iter().map(|(_, time)| *time).sum();
    let share = |(role, time): &(&str, Duration)| format!("{role} {:.0} %", 100.0 * time.div_duration_f64(all));
    let shares = Vec::from_iter(roles.iter().take(ROLES_SHOWN).map(share));
    if all.is_zero() { String::new() } else { format!("; time goes to {}", shares.join(", ")) }
}
