//! Leadership (Q2): what it must reject and accept.

use crate::kind;
use component::trial::{Step, Teller, check, check_generated, find};
use contract::{Fact, Observed};

#[test]
fn leaders_of_different_epochs_are_accepted_in_any_order() {
    check(
        kind("leadership"),
        "
        edge leader.elected group=a epoch=1
        other leader.elected group=a epoch=3
        # Its votes of the second epoch were late.
        edge leader.elected group=a epoch=2
        edge system.exit reason=power
        edge#2 leader.elected group=a epoch=4
        finish",
    );
}

#[test]
fn groups_have_nothing_to_do_with_each_other() {
    check(kind("leadership"), "edge leader.elected group=a epoch=1\nother leader.elected group=b epoch=1\nfinish");
}

#[test]
fn two_win_one_epoch() {
    check(
        kind("leadership"),
        "
        edge leader.elected group=a epoch=1
        other leader.elected group=a epoch=2
        primary leader.elected group=a epoch=2   <- Q2",
    );
}

#[test]
fn the_first_leader_is_gone_when_the_epoch_is_won_again() {
    check(
        kind("leadership"),
        "
        edge leader.elected group=a epoch=1
        edge system.exit reason=power
        other leader.elected group=a epoch=1   <- Q2",
    );
}

#[test]
fn a_leader_comes_back_without_its_vote_and_wins_again() {
    check(
        kind("leadership"),
        "
        edge leader.elected group=a epoch=1
        edge system.exit reason=power
        edge#2 system.boot
        edge#2 leader.elected group=a epoch=1   <- Q2",
    );
}

#[test]
fn an_old_epoch_is_not_forgotten() {
    let mut story: String = (0..50).map(|epoch| format!("edge leader.elected group=a epoch={epoch}\n")).collect();
    story.push_str("other leader.elected group=a epoch=0   <- Q2");
    check(kind("leadership"), &story);
}

#[test]
fn facts_that_make_no_sense_are_reported() {
    for story in [
        "edge leader.elected group=a   <- MARKS",
        "edge leader.elected epoch=1   <- MARKS",
        "edge leader.elected group=a epoch=first   <- MARKS",
        "edge leader.elected group=7 epoch=1   <- MARKS",
    ] {
        check(kind("leadership"), story);
    }
}

/// Three processes win the epochs of two groups, some after a restart. Some epochs have no winner.
fn generate(steps: &[Step]) -> Vec<Observed> {
    let mut teller = Teller::default();
    let (mut epochs, mut incarnations) = ([0_u64; 2], [1; 3]);
    for &(who, group, skipped) in steps {
        let (who, group) = (usize::from(who % 3), usize::from(group % 2));
        incarnations[who] += u32::from(skipped > 200);
        epochs[group] += 1 + u64::from(skipped % 3);
        let fact = Fact::new("leader.elected").with("group", ["a", "b"][group]).with("epoch", epochs[group]);
        teller.tell_as(who as u32, incarnations[who], fact);
    }
    teller.facts
}

fn another_process(facts: &mut Vec<Observed>, pick: usize) -> bool {
    let Some(at) = find(facts, "leader.elected", pick, |_, _| true) else { return false };
    let mut other = facts[at].clone();
    other.process.0 += 1;
    facts.push(other);
    true
}

fn its_next_life(facts: &mut Vec<Observed>, pick: usize) -> bool {
    let Some(at) = find(facts, "leader.elected", pick, |_, _| true) else { return false };
    let mut later = facts[at].clone();
    later.incarnation += 1;
    facts.push(later);
    true
}

#[test]
fn generated_histories() {
    check_generated(
        kind("leadership"),
        60,
        generate,
        &[
            ("another process wins the epoch too", "Q2", another_process),
            ("its next life wins the epoch again", "Q2", its_next_life),
        ],
    );
}
