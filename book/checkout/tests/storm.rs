//! The checkout under faults, with its own planted mistakes and with those of the journal.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "it runs the example's program")]

use checkout::testing::registry;
use component::entity::Defect;
use std::process::Command;
use stormproof::testing::Test;

#[test]
fn the_books_agree_after_any_storm() {
    Test::file(&registry(), "scenarios/checkout.toml").seeds(0..200).run();
}

#[test]
fn the_story_of_each_mistake_shows_its_step() {
    for (scenario, seed, steps) in [
        ("late_payment", "1", ["wakes for reminder GiveUp", "hears from outside: true (reply to Charge("]),
        ("paid_order_expires", "1", ["wakes for reminder GiveUp", "persists Cancelled"]),
        ("second_checkout", "0", ["Checkout {", "persists Open("]),
    ] {
        let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let small = folder.path().join("small.toml").display().to_string();
        let run = |args: &[&str]| Command::new(env!("CARGO_BIN_EXE_checkout")).args(args).output().unwrap();
        run(&["shrink", &format!("scenarios/{scenario}.toml"), "--seed", seed, "--effort", "0", "--out", &small]);
        let story = String::from_utf8(run(&["explain", &small, "--text"]).stdout).unwrap();
        assert!(story.contains("/order-7") && steps.iter().all(|step| story.contains(step)), "{scenario}: {story}");
    }
}

#[test]
fn each_defect_of_the_journal_is_found() {
    for (defect, id) in
        [(Defect::RepliesEarly, "P214"), (Defect::SnapshotLacksReplies, "P215"), (Defect::SnapshotLacksCalls, "P216")]
    {
        let path = format!("scenarios/journal/{}.toml", id.to_lowercase());
        let registry = registry().with_defect(defect, "delivery", path.clone().leak());
        Test::file(&registry, &path).seeds(0..500).run();
    }
}
