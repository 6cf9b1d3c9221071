//! A shrunk file stores only what shrinking changed, and passes only if its bug is gone.

use crate::fixture::{Folder, Printed, command, planted, registry, teller_without_defects};
use runner::{Exit, Registry, Scenario};
use scenario::file::write::Comments;
use scenario::run::Keep;
use search::shrink::explicit;

fn lossy() -> String {
    planted("T01", "")
}

/// Shrinks the first failure of `user.toml`, and returns the path of the result.
fn shrunk(folder: &Folder, text: &str) -> String {
    let (registry, file, small) = (registry(), folder.write("user.toml", text), folder.path("small.toml"));
    let scenario = Scenario::load(&file, &registry).unwrap();
    let seed = (0..300).find(|seed| scenario.run(&registry, *seed, Keep::LITTLE).unwrap().verdict.failed()).unwrap();
    let printed = command(&registry, &["shrink", &file, "--seed", &seed.to_string(), "--effort", "0", "--out", &small]);
    assert_eq!(printed.exit, Exit::Passed, "{}", printed.err);
    small
}

#[test]
fn the_changes_of_any_seed_read_back_as_the_same_run() {
    let (folder, registry) = (Folder::new("changes"), registry());
    let ranges = "title = 't'
        nodes = { teller = '1..3' }
        limits = { requests = '2..9', safety = '2s' }
        knobs.teller = { pad = '7..9', loud = true }
        workload = [{ name = 'burst', count = 2, rate = '10..30' }]
        fault = [{ kind = 'power_loss' }, { kind = 'partition' }, { kind = 'host_loss' }]
        budget.damage.teller = 1
        network.latency = '1ms..3ms'
        disk.capacity = '1MiB..4MiB'
        host.mailbox = '100..200'";
    let scenario = Scenario::load(&folder.write("user.toml", ranges), &registry).unwrap();
    for seed in 0..60 {
        let written = explicit(&scenario, &scenario.draw(seed, 1, false).unwrap());
        let text = written.shrunk_text(&Comments::default(), &[]);
        assert!(text.starts_with("shrunk_from = ") && !text.contains("loud") && !text.contains("title"), "{text}");
        let read = Scenario::load(&folder.write("run.toml", &text), &registry).unwrap();
        let [before, after] = [&scenario, &read].map(|it| it.run(&registry, seed, Keep::LITTLE).unwrap().verdict);
        assert_eq!((before.fingerprint, read.load_warnings()), (after.fingerprint, Vec::new()), "{text}");
    }
}

#[test]
fn a_shrunk_file_follows_what_its_scenario_rules_out() {
    let folder = Folder::new("follows");
    let small = shrunk(&folder, &lossy());
    for (changed, warning) in [
        (lossy().replace("power_loss", "pause"), "has no power_loss for teller-"),
        (lossy() + "[disk]\nwrite = '70ms'\nsync = '70ms'\nread = '70ms'", "states another `"),
    ] {
        folder.write("user.toml", &changed);
        let Printed { err, .. } = command(&registry(), &["replay", &small]);
        assert!(err.contains(warning), "{err}");
    }
    folder.write("user.toml", &lossy().replace("power_loss", "pause"));
    assert_eq!(command(&registry(), &["replay", &small]).exit, Exit::Passed);
    let with_program = folder.write("own.toml", "shrunk_from = 'user.toml'\nenv.A = 'b'");
    assert!(command(&registry(), &["check", &with_program]).err.contains("`env` beside `shrunk_from`"));
}

#[test]
fn a_loss_is_found_again_after_a_harmless_change_and_not_after_its_fix() {
    let folder = Folder::new("retried");
    let small = shrunk(&folder, &lossy());
    let mut retried = 0;
    for change in ["[network]\nlatency = '900ms'", "[disk]\nwrite = '400ms'", "[disk]\nsync = '300ms'"] {
        folder.write("user.toml", &(lossy() + change));
        let Printed { exit, out, .. } = command(&registry(), &["replay", &small, "--json"]);
        assert_eq!(exit, Exit::Violated, "{change}: {out}");
        retried += usize::from(out.contains("nearby_runs"));
    }
    assert!(retried > 0, "no change has moved the power loss");

    let mut roles = registry().roles;
    roles[0] = teller_without_defects();
    folder.write("user.toml", &lossy());
    let Printed { exit, out, .. } = command(&Registry { roles, ..registry() }, &["replay", &small]);
    assert!(exit == Exit::Passed && out.contains("runs with shifted faults and other schedules"), "{out}");
}

#[test]
fn a_fault_that_never_fired_does_not_keep_a_barely_shrunk_file_from_passing() {
    let folder = Folder::new("idle");
    let idle = "[[fault]]\nkind = 'leap_second'\nevery = '1ms..2ms'\n[swarm]";
    let (file, small) = (folder.write("user.toml", &lossy().replace("[swarm]", idle)), folder.path("small.toml"));
    let scenario = Scenario::load(&file, &registry()).unwrap();
    let seed = (0..300).find(|seed| scenario.run(&registry(), *seed, Keep::LITTLE).unwrap().verdict.failed()).unwrap();
    let no_time = search::shrink::Options::new(Some(std::time::Duration::ZERO), 1);
    folder.write(
        "small.toml",
        &search::shrink::shrink(&scenario, &registry(), seed, &no_time, &mut |_| {}).unwrap().text,
    );
    assert_eq!(command(&registry(), &["replay", &small]).exit, Exit::Violated);

    let mut roles = registry().roles;
    roles[0] = teller_without_defects();
    let Printed { exit, out, .. } = command(&Registry { roles, ..registry() }, &["replay", &small]);
    assert_eq!(exit, Exit::Passed, "{out}");
}

#[test]
fn another_failure_near_a_saved_run_is_named_and_does_not_keep_it_from_passing() {
    let folder = Folder::new("other");
    let small = shrunk(&folder, &lossy());
    let text = std::fs::read_to_string(&small).unwrap();
    folder.write("small.toml", &text.replace("a kept number is gone after a restart", "an earlier symptom"));
    let mut retried = 0;
    for change in ["[network]\nlatency = '900ms'", "[disk]\nwrite = '400ms'", "[disk]\nsync = '300ms'"] {
        folder.write("user.toml", &(lossy() + change));
        let Printed { exit, out, err } = command(&registry(), &["replay", &small]);
        if out.contains("it no longer fails") {
            assert!(exit == Exit::Passed && err.contains("with other timing fails in another way"), "{change}: {err}");
            retried += 1;
        }
    }
    assert!(retried > 0, "no change has moved the power loss");
}
