//! Alarms (CAUSE): what it must reject and accept.

use crate::kind;
use component::trial::{check, observed};
use contract::Time;
use oracles::DynOracle;
use oracles::alarms::{Alarms, Harm};

const KNOWN: &str = "host system.faults_known";
const DAMAGE: &str = "store store.bad_checksum mark.meaning=damage";
const TORN: &str = "store store.short_record mark.meaning=torn_write";

fn story(lines: &[&str]) -> String {
    lines.join("\n")
}

#[test]
fn damage_needs_a_fault_that_damages() {
    let weaker = ["host system.fault", "host system.fault tears=true", "store system.exit", "host operator.stop.asked"];
    for cause in weaker {
        check(kind("alarms"), &story(&[KNOWN, cause, DAMAGE, "finish   <- CAUSE"]));
    }
    for cause in ["host system.fault damages=true", "host operator.restore.asked"] {
        check(kind("alarms"), &story(&[KNOWN, cause, DAMAGE, TORN, "finish"]));
        check(kind("alarms"), &story(&[KNOWN, DAMAGE, cause, "finish   <- CAUSE"]));
    }
}

#[test]
fn a_torn_write_needs_an_interruption() {
    check(kind("alarms"), &story(&[KNOWN, "host system.fault", TORN, "finish   <- CAUSE"]));
    for cause in ["host system.fault tears=true", "store system.exit", "store actor.ended"] {
        check(kind("alarms"), &story(&[KNOWN, cause, TORN, "finish"]));
    }
}

#[test]
fn a_host_that_does_not_know_its_faults_is_not_judged() {
    check(kind("alarms"), &story(&[DAMAGE, TORN, "finish"]));
}

#[test]
fn a_fault_that_is_noted_early_explains_only_later_alarms() {
    let alarm = observed(DAMAGE).remove(0);
    for (fault_at, is_explained) in [(alarm.at, true), (Time(alarm.at.0 + 1), false)] {
        let mut alarms = Alarms::default();
        alarms.know_faults();
        alarms.note_cause(Harm::Damages, fault_at);
        alarms.see(&alarm);
        assert_eq!(alarms.finish().is_ok(), is_explained);
    }
}

#[test]
fn guesses_and_failures_only_warn() {
    let warns = |lines: &[&str]| {
        let mut alarms = Alarms::default();
        for seen in observed(&story(lines)) {
            alarms.see(&seen);
        }
        assert_eq!(alarms.finish(), Ok(()));
        alarms.warning().is_some()
    };
    assert!(warns(&[KNOWN, "store store.damaged"]));
    assert!(!warns(&[KNOWN, "garage car.damaged mark.meaning=ordinary"]));
    assert!(warns(&[KNOWN, "store store.gave_up mark.meaning=failure"]));
    assert!(!warns(&[KNOWN, "host system.fault", "store store.gave_up mark.meaning=failure"]));
    assert!(!warns(&[KNOWN, "shop shop.payment_failed"]));
}

#[test]
fn a_halt_needs_a_fault_and_must_end_with_the_faults() {
    let halt = observed("store system.exit reason=halt").remove(0);
    let verdict = |has_fault: bool, is_healed: bool, halts: usize| {
        let mut alarms = Alarms::default();
        alarms.know_faults();
        if has_fault {
            alarms.note_cause(Harm::Tears, Time::ZERO);
        }
        if is_healed {
            alarms.note_healing();
        }
        for _ in 0..halts {
            alarms.see_halt(&halt, "it gives up");
            alarms.see(&halt);
        }
        alarms.finish().err().map(|violation| violation.shape.to_string())
    };
    assert_eq!(verdict(false, false, 1).unwrap(), "an actor halts without a fault");
    assert_eq!([verdict(true, false, 50), verdict(true, true, 9)], [None, None]);
    assert_eq!(verdict(true, true, 10).unwrap(), "an actor keeps halting after the faults");
}
