//! Too little and too much: work that is never done, alarms without a cause, shifted counts, and growth.

#![allow(clippy::disallowed_methods, reason = "the tests read what a sweep wrote")]

mod shop;

use crate::fixture::{Folder, Printed, command};
use runner::Exit;
use shop::Mistake;

const CRASH: &str = "[[fault]]\nkind = 'process_crash'\nevery = '50ms..100ms'\nlasts = '10ms..20ms'\n";
const DISK_ERROR: &str = "[[fault]]\nkind = 'disk_error'\nevery = '10ms..20ms'\nlasts = '1ms..2ms'\n";
/// Long enough to look for growth.
const LONG: &str = "--seeds=0..1000";

fn run(folder: &Folder, mistake: Mistake, faults: &str, args: &[&str]) -> Printed {
    let file = folder.write("shop.toml", &shop::scenario(mistake, faults));
    command(&shop::registry(), &[&[args[0], &file], &args[1..]].concat())
}

fn sweep(folder: &Folder, mistake: Mistake, args: &[&str]) -> Printed {
    run(folder, mistake, "", &[&["sweep"], args].concat())
}

#[track_caller]
fn check(printed: &Printed, exit: Exit, words: &str) {
    assert!(printed.exit == exit && printed.out.contains(words), "{:?}\n{}{}", printed.exit, printed.out, printed.err);
}

#[test]
fn a_run_without_faults_in_which_nothing_succeeds_is_vacuous() {
    let folder = Folder::new("undone");
    check(&run(&folder, Mistake::RefusesAll, "", &["run"]), Exit::Vacuous, "none of 12 operations succeeded");
    assert_eq!(run(&folder, Mistake::RefusesAll, CRASH, &["run"]).exit, Exit::Passed, "a fault may be the reason");
    assert_eq!(run(&folder, Mistake::RefusesCancels, "", &["run"]).exit, Exit::Passed);
    check(&sweep(&folder, Mistake::RefusesAll, &["--seeds=3..5"]), Exit::Vacuous, "no operation succeeded in 2 runs");
}

#[test]
fn an_operation_that_never_succeeds_is_named_until_that_is_learned() {
    let folder = Folder::new("refused");
    let printed = sweep(&folder, Mistake::RefusesCancels, &["--seeds=0..20", "--learn"]);
    check(&printed, Exit::Vacuous, "operation cancel never succeeded: 120 attempts in 20 runs");
    assert!(!printed.out.contains("operation buy"), "{}", printed.out);
    assert_eq!(sweep(&folder, Mistake::RefusesCancels, &["--seeds=0..20"]).exit, Exit::Passed);
    check(&sweep(&folder, Mistake::RefusesAll, &["--seeds=0..20"]), Exit::Vacuous, "operation buy never succeeded");
}

#[test]
fn an_operation_that_hardly_ever_succeeds_is_named_until_that_is_learned() {
    let folder = Folder::new("mostly-refused");
    let printed = sweep(&folder, Mistake::RefusesMostCancels, &["--seeds=0..40", "--learn"]);
    check(&printed, Exit::Passed, "warning: operation cancel succeeded in only");
    assert!(printed.out.contains("of 240 attempts") && !printed.out.contains("operation buy"), "{}", printed.out);
    let printed = sweep(&folder, Mistake::RefusesMostCancels, &["--seeds=0..40"]);
    assert!(printed.exit == Exit::Passed && !printed.out.contains("warning"), "{}", printed.out);
}

#[test]
fn a_fault_that_never_takes_effect_is_named_beside_another_of_its_kind() {
    let folder = Folder::new("idle-fault");
    let sweep = |second: &str| run(&folder, Mistake::None, &format!("{CRASH}{second}"), &["sweep", "--seeds=0..20"]);
    let printed = sweep(&CRASH.replace("50ms..100ms", "1h"));
    check(&printed, Exit::Passed, "warning: fault process_crash number 2 never took effect in 20 runs");
    assert!(!printed.out.contains("number 1"), "{}", printed.out);
    let printed = sweep(CRASH);
    assert!(printed.exit == Exit::Passed && !printed.out.contains("never took effect"), "{}", printed.out);
}

#[test]
fn a_count_that_shifts_far_from_what_was_learned_is_named() {
    let folder = Folder::new("shifted");
    let sweep = |mistake, args: &[&str]| run(&folder, mistake, CRASH, &[&["sweep"], args].concat());
    assert_eq!(sweep(Mistake::None, &["--seeds=0..160", "--learn"]).exit, Exit::Passed);
    assert_eq!(sweep(Mistake::None, &["--seeds=200..400"]).exit, Exit::Passed);
    check(
        &sweep(Mistake::AuditsTooOften, &["--seeds=0..60"]),
        Exit::Vacuous,
        "shop.audited has become much more common",
    );
    check(&sweep(Mistake::AuditsTooRarely, &["--seeds=0..60"]), Exit::Vacuous, "shop.audited has become much rarer");
}

#[test]
fn an_alarm_fails_a_run_unless_a_fault_explains_it() {
    let folder = Folder::new("alarms");
    let damage = Mistake::ReportsDamageAfterRestart;
    check(&run(&folder, damage, CRASH, &["run"]), Exit::Violated, "alarms/CAUSE: shop.bad_checksum has no cause");
    let explained = run(&folder, damage, &format!("{CRASH}{DISK_ERROR}"), &["run", "--json"]);
    assert!(explained.out.contains("\"signature\":null"), "{}", explained.out);
    let torn = run(&folder, Mistake::ReportsTornWriteAtFirstStart, CRASH, &["run"]);
    check(&torn, Exit::Violated, "shop.short_record has no cause");
    check(&run(&folder, Mistake::None, CRASH, &["run"]), Exit::Passed, "shop.short_record");
    check(&run(&folder, Mistake::NamesDamage, "", &["run"]), Exit::Passed, "its meaning is guessed from its name");
}

#[test]
fn a_shrunk_scenario_still_shows_the_alarm() {
    let folder = Folder::new("shrunk-alarm");
    let small = folder.path("small.toml");
    run(&folder, Mistake::ReportsDamageAfterRestart, CRASH, &["shrink", "--seed=0", "--out", &small]);
    check(&command(&shop::registry(), &["run", &small]), Exit::Violated, "shop.bad_checksum has no cause");
}

#[test]
fn growth_is_a_warning_of_long_sweeps_until_it_is_learned() {
    let folder = Folder::new("growth");
    let grows = |printed: Printed| {
        assert_eq!(printed.exit, Exit::Passed, "{}", printed.out);
        printed.out.lines().filter(|line| line.contains(" grows ") || line.contains("growth was")).collect::<String>()
    };
    assert_eq!(grows(sweep(&folder, Mistake::KeepsOrders, &["--seeds=0..50"])), "");
    let warning = grows(sweep(&folder, Mistake::KeepsOrders, &[LONG]));
    let expected =
        "`shop/main field recent` grows with the requests: 12, 48 and 192 at rest after 12, 48 and 192 requests";
    assert_eq!(warning.trim(), format!("{expected}; if that is intended, sweep with --learn"));
    assert_eq!(grows(sweep(&folder, Mistake::KeepsOrders, &["--seeds=0..5", "--learn", "--jobs=1"])), warning);
    assert_eq!(grows(sweep(&folder, Mistake::KeepsOrders, &[LONG])), "");
}

#[test]
fn growth_is_measured_beside_a_client_that_only_watches() {
    let folder = Folder::new("watched-growth");
    let learn = ["sweep", "--seeds=0..2", "--learn"];
    let printed = run(&folder, Mistake::KeepsOrders, "[[workload]]\nname = 'visitor'\n", &learn);
    check(&printed, Exit::Passed, "`shop/main field recent` grows with the requests: 12, 48 and 192 at rest");
}

#[test]
fn growth_is_not_measured_if_no_client_ever_finishes() {
    let folder = Folder::new("only-watched");
    let scenario = shop::scenario(Mistake::KeepsOrders, "").replace("'buyer'", "'visitor'");
    let file = folder.write("shop.toml", &scenario.replace("['convergence']", "['assertions']"));
    let printed = command(&shop::registry(), &["sweep", &file, "--seeds=0..2", "--learn"]);
    let why = "does not finish its work (visitor-0/main has not reported `workload.done`)";
    assert!(printed.out.contains(why), "{}{}", printed.out, printed.err);
}

#[test]
fn growth_is_measured_if_the_only_workload_is_a_command() {
    let folder = Folder::new("commanded-growth");
    let action = "[[operator]]\naction = 'run'\ntarget = 'buyer'\nat = '1ms'\n";
    let printed = run(&folder, Mistake::KeepsOrders, action, &["sweep", "--seeds=0..2", "--learn"]);
    check(&printed, Exit::Passed, "`shop/main field recent` grows with the requests: 12, 48 and 192 at rest");
}

#[test]
fn timers_open_files_and_files_are_measured_too() {
    let folder = Folder::new("holdings");
    let mistakes = [
        (Mistake::KeepsTimers, "shop/main timers"),
        (Mistake::KeepsFilesOpen, "shop/main open files"),
        (Mistake::KeepsFiles, "shop files"),
        (Mistake::None, "nothing"),
    ];
    for (mistake, what) in mistakes {
        assert_eq!(sweep(&folder, mistake, &["--seeds=0..2", "--learn"]).exit, Exit::Passed);
        let learned = std::fs::read_to_string(folder.path("reach.txt")).unwrap();
        let growth: Vec<&str> = learned.lines().filter_map(|line| line.strip_prefix("shop.toml grows: ")).collect();
        assert_eq!(growth, [what]);
    }
}

#[test]
fn new_growth_keeps_a_sweep_from_passing_also_when_it_is_resumed() {
    let folder = Folder::new("new-growth");
    assert_eq!(sweep(&folder, Mistake::None, &["--seeds=0..2", "--learn"]).exit, Exit::Passed);
    let out = format!("--out={}", folder.path("out"));
    for more in ["--jobs=3", "--resume"] {
        check(&sweep(&folder, Mistake::KeepsOrders, &[LONG, &out, more]), Exit::Vacuous, "field recent` now grows");
    }
}
