//! Generated histories: legal ones are accepted, and a broken rule is reported at the fact that breaks it. On arbitrary
//! damage, custody agrees with a slow reference and no oracle panics.

use super::all;
use super::legal::{Step, World};
use super::planted::Plant;
use super::reference;
use component::trial::{Random, damage, each_case, told};
use contract::Observed;
use oracles::{Panel, Violation};

/// Converts random numbers to steps. Half of the operations are never interrupted.
fn steps(drawn: &[(u8, u8, u8)], random: &mut Random) -> Vec<Step> {
    let step = |&(what, pick, cut): &(u8, u8, u8)| {
        let cut = if cut < 128 { cut % 12 } else { u8::MAX };
        Step { what, pick, cut, power: random.below(2) == 0 }
    };
    drawn.iter().map(step).collect()
}

/// The oracles for records and clients. These histories contain nothing for the others.
const OF_RECORDS: [&str; 3] = ["custody", "exactly_once", "convergence"];

/// The index of the first fact that breaks an invariant, and the violation.
fn first_violation(oracle: &str, facts: &[Observed]) -> Option<(usize, Violation)> {
    let mut judge = Panel::by_name(&all(), &[oracle]).expect("the oracle exists");
    facts.iter().enumerate().find_map(|(index, seen)| Some((index, judge.observe(seen).err()?)))
}

#[test]
fn legal_histories_are_accepted_and_come_to_an_end() {
    each_case(600, 120, |drawn, random| {
        let world = World::run(&steps(drawn, random), None);
        let mut panel = Panel::new(&all());
        let said = panel.observe_all(&world.facts);
        assert!(said.is_ok(), "{said:?}\n{}", told(&world.facts));
        assert_eq!(panel.pending(), [], "{}", told(&world.facts));
        assert_eq!(panel.finish(), Ok(()));
        let idle = |(oracle, judged): &(&str, u64)| OF_RECORDS.contains(oracle) && *judged == 0;
        assert!(world.accepted.is_empty() || !panel.judged().iter().any(idle));
    });
}

#[test]
fn every_broken_rule_is_found_where_it_is_broken() {
    for plant in Plant::ALL {
        let mut struck = 0;
        each_case(150, 120, |drawn, random| {
            let world = World::run(&steps(drawn, random), Some(plant));
            let Some(expected) = &world.expected else { return };
            struck += 1;
            let found = first_violation(expected.oracle, &world.facts);
            let found = found.map(|(at, violation)| (at, violation.invariant));
            assert_eq!(found, Some((expected.at, expected.invariant)), "{plant:?}\n{}", told(&world.facts));
        });
        assert!(struck >= 30, "{plant:?} struck in only {struck} of 150 histories");
    }
}

#[test]
fn on_any_damage_custody_agrees_with_the_slow_reference() {
    let mut broken = 0;
    each_case(1_500, 80, |drawn, random| {
        let mut facts = World::run(&steps(drawn, random), None).facts;
        damage(&mut facts, 5, random);
        let found = first_violation("custody", &facts).map(|(at, violation)| (at, violation.invariant));
        assert_eq!(found, reference::verdict(&facts), "{}", told(&facts));
        broken += u32::from(found.is_some());
    });
    assert!((200..1_400).contains(&broken), "{broken} of 1500 damaged histories are broken");
}

#[test]
fn on_any_damage_no_oracle_panics() {
    each_case(600, 80, |drawn, random| {
        let mut facts = World::run(&steps(drawn, random), None).facts;
        damage(&mut facts, 11, random);
        for kind in all() {
            let mut judge = (kind.make)();
            let told_all = facts.iter().try_for_each(|seen| judge.observe(seen));
            judge.pending();
            if told_all.is_ok() {
                // The result does not matter here, but the call must not panic.
                judge.finish().err();
            }
        }
    });
}
