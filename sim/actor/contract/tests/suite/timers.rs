//! The timer table against a model: a map from each name to its latest setting.

use contract::Time;
use contract::timer::{Alarm, Timers};
use proptest::prelude::*;
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug)]
enum Step {
    Set(u8),
    Cancel(u8),
    /// Fires the n-th alarm ever handed out.
    Fire(usize),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        (0_u8..5).prop_map(Step::Set),
        (0_u8..5).prop_map(Step::Cancel),
        (0_usize..40).prop_map(Step::Fire),
    ];
    prop::collection::vec(step, 0..80)
}

proptest! {
    /// An alarm fires its timer if and only if it is the latest setting of that name and has not
    /// fired yet. An old alarm never fires another timer.
    #[test]
    fn only_the_latest_setting_of_a_name_fires(steps in steps()) {
        let mut timers = Timers::default();
        let mut latest: BTreeMap<u8, Alarm> = BTreeMap::new();
        let mut given: Vec<(Alarm, u8)> = Vec::new();
        for step in steps {
            match step {
                Step::Set(name) => {
                    let alarm = timers.set(name);
                    prop_assert!(given.iter().all(|(old, _)| *old != alarm), "an alarm was handed out twice");
                    latest.insert(name, alarm);
                    given.push((alarm, name));
                }
                Step::Cancel(name) => prop_assert_eq!(timers.cancel(name), latest.remove(&name).is_some()),
                Step::Fire(index) if !given.is_empty() => {
                    let (alarm, name) = given[index % given.len()];
                    let expected = (latest.get(&name) == Some(&alarm)).then_some(name);
                    prop_assert_eq!(timers.fire(alarm), expected);
                    if expected.is_some() {
                        latest.remove(&name);
                    }
                }
                Step::Fire(_) => prop_assert_eq!(timers.fire(Alarm { slot: 0, generation: 0 }), None),
            }
            for (alarm, name) in &given {
                prop_assert_eq!(timers.is_live(*alarm), latest.get(name) == Some(alarm));
            }
            for name in 0..5 {
                prop_assert_eq!(timers.is_set(name), latest.contains_key(&name));
            }
        }
    }
}

#[test]
fn thousands_of_timers_are_found_while_their_names_move_on() {
    let (mut timers, mut latest) = (Timers::default(), BTreeMap::new());
    for step in 0..60_000_u64 {
        let name = step / 10 + (step.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 52);
        assert_eq!(timers.is_set(name), latest.contains_key(&name));
        if step % 7 == 0 {
            assert_eq!(timers.cancel(name), latest.remove(&name).is_some());
        } else {
            latest.insert(name, timers.set(name));
        }
        if latest.len() > 2_000 {
            let (lowest, alarm) = latest.pop_first().expect("there are many");
            assert_eq!(timers.fire(alarm), Some(lowest));
        }
    }
    assert!(latest.len() > 1_900 && latest.iter().all(|(name, alarm)| timers.is_set(*name) && timers.is_live(*alarm)));
}

#[test]
fn slots_are_used_again_so_that_many_names_in_turn_need_few() {
    let mut timers = Timers::default();
    let mut highest = 0;
    for name in 0..1_000_u32 {
        let alarm = timers.set(name);
        highest = highest.max(alarm.slot);
        assert_eq!(timers.fire(alarm), Some(name));
    }
    assert_eq!(highest, 0, "one timer at a time needs one slot");
}

#[test]
fn a_copy_keeps_its_alarms_whatever_the_original_does() {
    let mut original = Timers::default();
    let alarm = original.set('a');
    let mut copy = original.clone();
    original.cancel('a');
    assert!(!original.is_live(alarm));
    assert_eq!(copy.fire(alarm), Some('a'));
}

/// A process may set its timer again in every handler. If it is due and waits behind other
/// events, it has to stay live, or it would never fire.
#[test]
fn a_timer_that_is_due_is_not_put_off_by_setting_it_again() {
    let mut timers = Timers::default();
    let alarm = timers.set_at('a', Time(100), Time(0)).unwrap();
    assert_eq!(timers.set_at('a', Time(100), Time(50)), None, "the same moment");
    assert_eq!(timers.set_at('a', Time(90), Time(120)), None, "both moments have passed");
    assert_eq!(timers.set_at('a', Time(130), Time(120)), None, "it waits for its turn, and fires early");
    assert!(timers.is_live(alarm));
    let later = timers.set_at('a', Time(130), Time(99)).unwrap();
    assert!(!timers.is_live(alarm) && timers.is_live(later), "before it is due, another moment replaces it");
    let plain = timers.set('a');
    assert!(timers.set_at('a', Time(130), Time(121)).is_some(), "a timer that was set for a while has no moment");
    assert!(!timers.is_live(plain));
}
