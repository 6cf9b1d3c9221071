//! Test templates in the layout of Antithesis. The files lack the permission to execute, as in many repositories.

use super::own_steps::token;
use super::tools::Project;
use runner::Exit;
use std::fs;

const RUN: &str = "run @/test.toml --seed";
const SWEEP: &str = "sweep @/test.toml --seeds 0..3 --stop-after-failures 1 --recheck 0";
const CRASHES: &str = "fault = [{ kind = 'process_crash' }]";

fn template(more: &str, scripts: &[(&str, &str)]) -> Project {
    let project = Project::of(&format!("limits.requests = 6\nprogram.tests.test_template = 'suite'\n{more}"));
    scripts.iter().fold(project, |project, (name, text)| project.with(&format!("suite/{name}"), text))
}

/// Moves a coin between two files. The mistake is to change one after the other.
fn bank(transfer: &str, more: &str) -> Project {
    template(
        more,
        &[
            ("first_open.sh", "echo 50 50 > coins"),
            ("helper_move", "#!/bin/sh\nread a b < coins; echo $((a + $1)) $((b + $2)) > new; mv new coins"),
            (
                "serial_driver_transfer",
                &format!("#!/bin/sh\nmove=/opt/antithesis/test/v1/suite/helper_move\n{transfer}"),
            ),
            ("finally_count.sh", "read a b < coins; test $((a + b)) = 100 || { echo error: coins are gone; exit 1; }"),
        ],
    )
}

#[test]
fn a_sweep_finds_shrinks_and_replays_a_mistake_and_passes_once_it_is_fixed() {
    let wrong = bank("$move -1 0; $move 0 1", CRASHES);
    let found = wrong.expect(Exit::Violated, SWEEP);
    assert!(found.contains("`finally_count.sh` fails: error: coins are gone"), "{found}");
    wrong.says(Exit::Violated, &format!("replay {}", token(&found)), &["the fingerprint is equal"]);
    wrong.expect(Exit::Passed, &format!("shrink {} --effort 0 --jobs 1 --out @/small.toml", token(&found)));
    let small = fs::read_to_string(wrong.0.path().join("small.toml")).unwrap();
    assert!(small.matches("{ node = ").count() <= 2, "{small}");
    wrong.says(Exit::Violated, "replay @/small.toml", &["it still fails the same way"]);
    bank("$move -1 1", CRASHES).expect(Exit::Passed, SWEEP);
}

#[test]
fn only_parallel_drivers_overlap_and_the_first_and_the_last_script_run_once() {
    let driver = |kind: &str, excluded: &str| {
        format!(
            "set -e; test -f first; touch {kind}.$$; sleep 0.2; ls > seen.$$; rm {kind}.$$; ! grep -v $$ seen.$$ | grep {excluded}"
        )
    };
    let scripts = |parallel_excludes: &str| {
        let scripts = [
            ("first_a.sh", "mkdir once && touch first"),
            ("first_b.py.sh", "mkdir once && touch first"),
            ("parallel_driver_p.sh", &driver("parallel", parallel_excludes)),
            ("serial_driver_s.sh", &driver("serial", "-e parallel -e serial")),
            ("eventually_e.sh", "cat /dev/healed; mkdir last"),
            ("finally_f.sh", "cat /dev/healed; mkdir last"),
            ("helper_fails.sh", "exit 1"),
            ("utils.sh", "exit 1"),
            ("anytime_folder/file", ""),
        ];
        template("", &scripts)
    };
    for seed in 0..3 {
        scripts("serial").expect(Exit::Passed, &format!("{RUN} {seed}"));
    }
    scripts("parallel").says(Exit::Violated, SWEEP, &["`parallel_driver_p.sh` fails"]);
}

#[test]
fn drivers_race_without_any_fault_or_sleep() {
    let scripts = [
        ("first_a.sh", "echo 0 > count"),
        ("parallel_driver_add.sh", "read n < count; echo >> done; echo $((n + 1)) > new.$$; mv new.$$ count"),
        ("finally_f.sh", "test $(cat count) = $(wc -l < done)"),
    ];
    template("", &scripts).says(Exit::Violated, SWEEP, &["`finally_f.sh` fails"]);
}

#[test]
fn scripts_wait_for_setup_complete_and_report_through_the_output_folder() {
    let server = r#"program.db.command = """sleep 2; echo '{"antithesis_setup": {"status": "complete"}}' \
        >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl; sleep infinity""""#;
    let record = r#"{"antithesis_assert": {"assert_type": "always", "hit": true, "must_hit": true, "condition": false, "message": "on time"}}"#;
    let script = format!("case $(date +%S) in 02) echo '{record}' >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl; esac");
    template(server, &[("singleton_driver_a.sh", &script)]).says(Exit::Violated, &format!("{RUN} 0"), &["on time"]);
}

#[test]
fn a_long_singleton_meets_faults_and_is_no_stall() {
    let more = format!(
        "{CRASHES}\nprogram.db = {{ command = 'echo >> starts; sleep infinity', finally = 'test $(wc -l < starts) -gt 1' }}"
    );
    template(&more, &[("singleton_driver_a.sh", "sleep 250")]).expect(Exit::Passed, &format!("{RUN} 3"));
}

#[test]
fn finally_is_left_out_if_a_driver_never_finishes() {
    let crash = "fault = [{ kind = 'process_crash', at = '1s' }]";
    for (more, warning) in [(crash, "`finally_f.sh` did not run"), ("program.tests.timeout = '2s'", "killed after")] {
        let scripts = [("singleton_driver_a.sh", "mkdir once && sleep 9"), ("finally_f.sh", "exit 1")];
        let project = template(&format!("expect.oracles = ['convergence']\n{more}"), &scripts);
        project.says(Exit::Passed, &format!("{RUN} 0"), &[warning]);
        project.with("suite/eventually_e.sh", "exit 3").says(Exit::Violated, &format!("{RUN} 0"), &["eventually_e.sh"]);
    }
}

#[test]
fn seeds_take_turns_among_several_templates() {
    let project = template("", &[("a/serial_driver_a.sh", ":"), ("b/serial_driver_b.sh", "exit 1")]);
    project.expect(Exit::Passed, &format!("{RUN} 0"));
    project.says(Exit::Violated, &format!("{RUN} 1"), &["`serial_driver_b.sh` exits with 0"]);
}

#[test]
fn wrong_templates_are_refused() {
    let driver = ("serial_driver_a.sh", ":");
    for (more, scripts, expected) in [
        ("", &[][..], "there is no folder \"suite\""),
        ("", &[("finally_a.sh", ":")], "has no script that runs during the faults"),
        ("program.tests.step = ':'", &[driver], "cannot be combined with `test_template`"),
        ("nodes.tests = 2", &[driver], "only one node can have a test template"),
        ("", &[driver, ("first_a.sh", "echo no schema; exit 1")], "the first script of the test template fails"),
    ] {
        template(more, scripts).says(Exit::Usage, SWEEP, &[expected]);
    }
    template("", &[("serial_driver_a.go", "package main")]).says(Exit::Infrastructure, SWEEP, &["has no `#!` line"]);
}

#[test]
fn a_driver_that_asks_for_a_quiet_period_gets_one() {
    let script = "\"$ANTITHESIS_STOP_FAULTS\" 10 && timeout 1 cat /dev/healed";
    let more = format!("{CRASHES}\nprogram.db.command = 'sleep infinity'");
    template(&more, &[("serial_driver_a.sh", script)]).expect(Exit::Passed, &format!("{RUN} 3"));
}
