//! Copies a guest that has no `Clone`: the copy keeps the inputs so far, and replays them when it is first used.

use crate::guest::{Guest, Input, Output, Start};
use contract::Duration;
use std::fmt;

/// A guest with everything that has happened to it since its start.
pub struct Rebuilt<G: Guest> {
    start: Start<G::Record>,
    /// Each input with its time and the number of its outputs.
    inputs: Vec<(Duration, Input<G::Message>, usize)>,
    /// `None` in a copy that has not run yet. Most copies never do.
    live: Option<G>,
}

impl<G: Guest> Rebuilt<G> {
    /// A guest that has just started.
    pub fn new(start: Start<G::Record>) -> Self {
        Rebuilt { start, inputs: Vec::new(), live: None }
    }

    /// Lets the guest handle an input.
    ///
    /// # Panics
    /// If this is a copy, and the guest does not repeat what it did the first time.
    pub fn step(&mut self, now: Duration, input: Input<G::Message>) -> Vec<Output<G>> {
        let mut guest = self.live.take().unwrap_or_else(|| self.replayed());
        let mut outputs = Vec::new();
        guest.step(now, input.clone(), &mut outputs);
        self.inputs.push((now, input, outputs.len()));
        self.live = Some(guest);
        outputs
    }

    fn replayed(&self) -> G {
        let (mut guest, mut outputs) = (G::start(&self.start), Vec::new());
        for (now, input, count) in &self.inputs {
            outputs.clear();
            guest.step(*now, input.clone(), &mut outputs);
            assert!(
                outputs.len() == *count,
                "the guest is not deterministic: {input:?} had {count} outputs, and {} when it was replayed. \
                 Look for a clock, a random number or a hash map in the crate",
                outputs.len()
            );
        }
        guest
    }
}

impl<G: Guest> Clone for Rebuilt<G> {
    fn clone(&self) -> Self {
        Rebuilt { start: self.start.clone(), inputs: self.inputs.clone(), live: None }
    }
}

impl<G: Guest> fmt::Debug for Rebuilt<G> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.live {
            Some(guest) => guest.state().fmt(f),
            None => self.replayed().state().fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::guest::Datagram;
    use std::sync::atomic::{AtomicBool, Ordering};

    /// Decides the sum of all proposals. With `HONEST` false, only its first instance ever does.
    struct Sum<const HONEST: bool>(u64, bool);

    impl<const HONEST: bool> Guest for Sum<HONEST> {
        type Message = Datagram;
        type Record = u64;

        fn start(start: &Start<u64>) -> Self {
            static IS_FIRST: AtomicBool = AtomicBool::new(true);
            Sum(start.records.iter().sum(), HONEST || IS_FIRST.swap(false, Ordering::Relaxed))
        }

        fn step(&mut self, _: Duration, input: Input<Datagram>, outputs: &mut Vec<Output<Self>>) {
            if let (Input::Propose(value), true) = (input, self.1) {
                self.0 += value;
                outputs.push(Output::Decided(self.0));
            }
        }

        fn state(&self) -> impl fmt::Debug {
            self.0
        }
    }

    fn after_one_proposal<const HONEST: bool>() -> Rebuilt<Sum<HONEST>> {
        let mut guest = Rebuilt::new(Start { me: 0, nodes: 1, seed: 0, records: vec![100] });
        guest.step(Duration::ZERO, Input::Propose(1));
        guest
    }

    #[test]
    fn a_copy_goes_on_from_the_same_state_and_leaves_the_original_alone() {
        let original = after_one_proposal::<true>();
        let mut copy = original.clone();
        assert_eq!(format!("{copy:?}"), "101");
        assert!(matches!(copy.step(Duration::ZERO, Input::Propose(2))[..], [Output::Decided(103)]));
        assert_eq!(format!("{original:?} {:?}", copy.clone()), "101 103");
    }

    #[test]
    #[should_panic(expected = "the guest is not deterministic: Propose(1) had 1 outputs, and 0")]
    fn a_guest_that_does_not_repeat_itself_is_refused() {
        after_one_proposal::<false>().clone().step(Duration::ZERO, Input::Tick);
    }
}
