//! Tests with generated histories: an oracle must accept valid ones and reject those with a broken rule.

use crate::oracle::{DynOracle, OracleKind, Violation};
use contract::{Fact, Observed, ProcessId, Time, Value};
use std::borrow::Cow;

/// Random numbers that are the same on every machine, so that a failing test can be repeated.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// Any number below `bound`, which is not zero (splitmix64).
    pub fn below(&mut self, bound: usize) -> usize {
        assert!(bound > 0, "no number is below zero");
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((u128::from(mixed ^ (mixed >> 31)) * bound as u128) >> 64) as usize
    }

    /// Any byte.
    pub fn byte(&mut self) -> u8 {
        self.below(256) as u8
    }
}

/// The input for each step of a generator: three random numbers.
pub type Step = (u8, u8, u8);

/// Runs `test` on this many cases of up to `longest` steps, each with its own random numbers. The cases get longer, so
/// that the first failure is a short one.
pub fn each_case(cases: usize, longest: usize, mut test: impl FnMut(&[Step], &mut Random)) {
    for case in 0..cases {
        let mut random = Random((case as u64) << 32);
        let steps: Vec<Step> =
            (0..=case * longest / cases).map(|_| (random.byte(), random.byte(), random.byte())).collect();
        test(&steps, &mut random);
    }
}

/// Collects facts. Each is one event, one millisecond after the one before.
#[derive(Clone, Debug, Default)]
pub struct Teller {
    /// The facts so far.
    pub facts: Vec<Observed>,
}

impl Teller {
    /// Adds a fact of the process in its first incarnation.
    pub fn tell(&mut self, process: u32, fact: Fact) {
        self.tell_as(process, 1, fact);
    }

    /// Adds a fact of the process in that incarnation.
    pub fn tell_as(&mut self, process: u32, incarnation: u32, fact: Fact) {
        let event = self.facts.len() as u64 + 1;
        let at = Time(event * 1_000_000);
        self.facts.push(Observed { at, process: ProcessId(process), incarnation, event, mark: fact });
    }
}

/// The facts as a list, for messages of failed tests.
pub fn told(facts: &[Observed]) -> String {
    let lines =
        facts.iter().map(|seen| format!("{} {}#{} {}", seen.event, seen.process.0, seen.incarnation, seen.mark));
    lines.collect::<Vec<_>>().join("\n")
}

/// Runs a new oracle on the whole history: returns the first violation, if any, and how many facts were judged.
pub fn verdict(oracle: OracleKind, facts: &[Observed]) -> (Option<Violation>, u64) {
    let mut oracle = (oracle.make)();
    let said = tell(&mut *oracle, facts);
    (said.err(), oracle.judged())
}

fn tell(oracle: &mut dyn DynOracle, facts: &[Observed]) -> Result<(), Violation> {
    facts.iter().try_for_each(|seen| oracle.observe(seen))?;
    oracle.finish()
}

/// One way to break a valid history: its name, the invariant that it breaks, and a function that does it. The function
/// gets a number that selects one of several places, and returns false if it does not apply to this history.
pub type Mutation = (&'static str, &'static str, fn(&mut Vec<Observed>, usize) -> bool);

/// Checks that the oracle accepts histories of up to `longest` steps, and rejects each mutation of them for its
/// invariant. Also damages histories at random, and checks that the oracle does not panic and that a clone of it gives
/// the same results.
#[track_caller]
pub fn check_generated(
    oracle: OracleKind,
    longest: usize,
    generate: fn(&[Step]) -> Vec<Observed>,
    mutations: &[Mutation],
) {
    let mut judged = 0;
    each_case(300, longest, |steps, _| {
        let facts = generate(steps);
        let (violation, count) = verdict(oracle, &facts);
        judged += count;
        assert!(violation.is_none(), "{violation:?}\n{}", told(&facts));
    });
    assert!(judged > 300, "{} judged only {judged} facts of good histories", oracle.name);
    for (name, invariant, mutate) in mutations {
        let mut struck = 0;
        each_case(150, longest, |steps, random| {
            let mut facts = generate(steps);
            if mutate(&mut facts, random.below(1_000_000)) {
                struck += 1;
                let found = verdict(oracle, &facts).0.map(|violation| violation.invariant);
                assert_eq!(found, Some(*invariant), "{name}\n{}", told(&facts));
            }
        });
        assert!(struck >= 30, "{}, {name}: struck in only {struck} of 150 histories", oracle.name);
    }
    each_case(200, longest, |steps, random| {
        let mut facts = generate(steps);
        damage(&mut facts, 7, random);
        let (early, late) = facts.split_at(random.below(facts.len() + 1));
        let mut first = (oracle.make)();
        if early.iter().try_for_each(|seen| first.observe(seen)).is_ok() {
            let mut second = first.clone();
            assert_eq!(tell(&mut *first, late), tell(&mut *second, late), "{}", told(&facts));
            assert_eq!(first.pending(), second.pending());
            assert_eq!((first.judged(), first.undecided()), (second.judged(), second.undecided()));
        }
    });
}

/// Removes, duplicates or swaps from one to `most` facts.
pub fn damage(facts: &mut Vec<Observed>, most: usize, random: &mut Random) {
    for _ in 0..=random.below(most) {
        if facts.is_empty() {
            return;
        }
        let (at, other) = (random.below(facts.len()), random.below(facts.len()));
        match random.below(4) {
            0 => drop(facts.remove(at)),
            1 => facts.insert(at, facts[at].clone()),
            2 => facts.swap(at.saturating_sub(1), at),
            _ => facts.swap(other, at),
        }
    }
}

/// The index of a fact of that kind for which `fits` holds: of several, the one that `pick` selects.
pub fn find(facts: &[Observed], kind: &str, pick: usize, fits: impl Fn(usize, &Fact) -> bool) -> Option<usize> {
    let places = facts.iter().enumerate().filter(|(at, seen)| seen.mark.kind == kind && fits(*at, &seen.mark));
    let places: Vec<usize> = places.map(|(at, _)| at).collect();
    (!places.is_empty()).then(|| places[pick % places.len()])
}

/// Sets a field of the fact.
pub fn set(seen: &mut Observed, name: &'static str, value: impl Into<Value>) {
    seen.mark.fields.retain(|(known, _)| known != name);
    seen.mark.fields.push((Cow::Borrowed(name), value.into()));
}

/// Whether both facts have the same values in these fields.
pub fn same(fact: &Fact, that: &Fact, names: &[&str]) -> bool {
    names.iter().all(|name| fact.get(name) == that.get(name))
}
