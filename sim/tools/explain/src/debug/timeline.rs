//! A run that can be stepped in both directions, with the manual interventions made in it.
//!
//! Going forward is a sequence of moves: engine steps and manual acts. Going back restores the nearest checkpoint, a
//! clone of the whole run, and replays the moves since then; this gives the same state because runs are deterministic.
//! Older checkpoints are thinned out, so their number grows only with the logarithm of the run's length.

use super::act::act;
use contract::{Observed, Time};
use oracles::Outline;
use scenario::engine::{Engine, Phase};
use std::collections::BTreeMap;

/// Moves between recent checkpoints. A step back replays at most this many moves.
const STRIDE: u64 = 1024;
/// The binary logarithm of how many checkpoints are kept for each doubling of age.
const DENSITY: u32 = 2;

/// A position in a run.
#[derive(Clone)]
pub struct Moment {
    /// The run at this position.
    pub engine: Engine,
    /// Moves since the start.
    pub moves: u64,
    /// The facts stated during the last move.
    pub facts: Vec<Observed>,
    /// The children so far.
    pub outline: Outline,
}

/// Where to go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// Right after the move that produced this event. One move can produce several, for example if a handler's messages
    /// are lost.
    Event(u64),
    /// Right after the last move up to this virtual time.
    Time(Time),
}

/// A run with its history.
pub struct Timeline {
    /// The current position.
    pub here: Moment,
    /// Manual acts as commands, by the number of their move. None is later than `here`.
    pub acts: BTreeMap<u64, String>,
    /// Checkpoints, oldest first. The first is the start, and none is later than `here`.
    pub checkpoints: Vec<Moment>,
}

impl Moment {
    /// Makes the next move, which repeats a manual act if there was one; `false` once the run is over.
    fn redo(&mut self, acts: &BTreeMap<u64, String>) -> bool {
        if let Phase::Over(_) = self.engine.phase() {
            return false;
        }
        self.moves += 1;
        match acts.get(&self.moves) {
            Some(line) => {
                // The act succeeded at this position before, and the state is the same, so it cannot fail.
                let _ = act(&line.split(' ').collect::<Vec<_>>(), &mut self.engine);
                self.facts.clear();
            }
            None => {
                self.engine.step();
                self.facts = self.engine.take_history();
                for seen in &self.facts {
                    self.outline.see(seen);
                }
            }
        }
        true
    }

    /// Whether a fact whose kind contains `kind` was stated during the last move.
    fn has_fact(&self, kind: &str) -> bool {
        self.facts.iter().any(|seen| seen.mark.kind.contains(kind))
    }
}

impl Target {
    /// Whether the target is ahead of this position.
    fn is_after(self, moment: &mut Moment) -> bool {
        match self {
            Target::Event(event) => moment.engine.world().events() < event,
            Target::Time(time) => moment.engine.next_at().is_some_and(|next| next <= time),
        }
    }

    /// Whether the target is behind this position.
    fn is_past(self, moment: &Moment) -> bool {
        let world = moment.engine.world();
        match self {
            Target::Event(event) => world.events() > event,
            Target::Time(time) => world.now() > time,
        }
    }
}

impl Timeline {
    /// A timeline that starts at the engine's current state.
    pub fn new(engine: Engine) -> Timeline {
        let here = Moment { engine: engine.recording(), moves: 0, facts: Vec::new(), outline: Outline::default() };
        Timeline { checkpoints: vec![here.clone()], here, acts: BTreeMap::new() }
    }

    /// Makes one move; `false` once the run is over.
    pub fn step(&mut self) -> bool {
        let moved = self.here.redo(&self.acts);
        if moved && self.here.moves.is_multiple_of(STRIDE) {
            self.checkpoints.push(self.here.clone());
            self.thin();
        }
        moved
    }

    /// Executes a manual act, given as the words of a command, as a move of its own.
    pub fn act(&mut self, words: &[&str]) -> Result<(), String> {
        act(words, &mut self.here.engine)?;
        self.here.moves += 1;
        self.here.facts.clear();
        self.acts.insert(self.here.moves, words.join(" "));
        Ok(())
    }

    /// Steps until a fact whose kind contains `kind`; `false` if the run ends first.
    pub fn to_fact(&mut self, kind: &str) -> bool {
        while self.step() {
            if self.here.has_fact(kind) {
                return true;
            }
        }
        false
    }

    /// Goes back this many moves, at most to the start. Manual acts on the way are undone for good.
    pub fn back(&mut self, moves: u64) {
        let target = self.here.moves.saturating_sub(moves);
        self.back_to(target);
    }

    /// Goes to a position, forward or back.
    pub fn go(&mut self, target: Target) {
        if target.is_past(&self.here) {
            let mut from = self.checkpoints.len() - 1;
            while from > 0 && target.is_past(&self.checkpoints[from]) {
                from -= 1;
            }
            return self.redo_from(from, |here| target.is_after(here));
        }
        while target.is_after(&mut self.here) && self.step() {}
    }

    /// Goes back to the nearest earlier fact whose kind contains `kind`. If there is none, stays and returns `false`.
    pub fn back_to_fact(&mut self, kind: &str) -> bool {
        let mut end = self.here.moves;
        for from in (0..self.checkpoints.len()).rev() {
            let mut moment = self.checkpoints[from].clone();
            let start = moment.moves;
            let mut found = None;
            while moment.moves + 1 < end && moment.redo(&self.acts) {
                if moment.has_fact(kind) {
                    found = Some(moment.moves);
                }
            }
            if let Some(moves) = found {
                self.back_to(moves);
                return true;
            }
            end = start + 1;
        }
        false
    }

    fn back_to(&mut self, target: u64) {
        let from = self.checkpoints.partition_point(|moment| moment.moves <= target) - 1;
        self.redo_from(from, |here| here.moves < target);
    }

    /// Restores a checkpoint and replays moves while `on` returns `true`. Later acts and checkpoints are dropped.
    fn redo_from(&mut self, from: usize, mut on: impl FnMut(&mut Moment) -> bool) {
        self.checkpoints.truncate(from + 1);
        self.here = self.checkpoints[from].clone();
        while on(&mut self.here) && self.step() {}
        self.acts.retain(|at, _| *at <= self.here.moves);
    }

    /// Drops old checkpoints. One stays if its number is a multiple of a power of two that grows with its age.
    fn thin(&mut self) {
        let now = self.here.moves / STRIDE;
        self.checkpoints.retain(|moment| {
            let number = moment.moves / STRIDE;
            let octave = (now - number).checked_ilog2().unwrap_or(0);
            number.is_multiple_of(1 << octave.saturating_sub(DENSITY))
        });
    }
}
