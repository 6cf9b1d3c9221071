//! Runs that an earlier simulator stored get the current one, and their reports say so if they end differently.

#![allow(clippy::disallowed_methods, reason = "a test makes its own files")]

use crate::fixture::{Folder, PASSING, Printed, command, planted, registry};
use explain::recording::Recording;
use runner::Exit;
use serde_json::Value;

const CORRECTED: &str = "the simulator has been corrected since this run was stored";

/// The versions and the difference that a report names, if it has the notice.
fn notice(printed: &Printed) -> Option<&str> {
    printed.out.lines().find_map(|line| line.split_once(CORRECTED)).map(|(_, rest)| rest.trim())
}

fn object(args: &[&str]) -> Value {
    serde_json::from_str(&command(&registry(), &[args, &["--json"]].concat()).out).unwrap()
}

/// The first run of the file that fails.
fn failure(file: &str) -> Value {
    (0..200).map(|seed| object(&["run", file, "--seed", &seed.to_string()])).find(|run| run["exit"] == 1).unwrap()
}

fn token_of(run: &Value) -> &str {
    run["replay"].as_str().unwrap().rsplit(' ').next().unwrap()
}

#[test]
fn no_run_depends_on_its_stamp() {
    let folder = Folder::new("stamps");
    // Simulators before 4 lost this crash in some seeds.
    let text = format!("{PASSING}[[fault]]\nkind = 'process_crash'\nat = '0s'\n");
    for seed in ["0", "1", "2", "3"] {
        let current = object(&["run", &folder.write("a.toml", &text), "--seed", seed]);
        for stamp in 1..=13 {
            let run =
                object(&["run", &folder.write("a.toml", &format!("behaviour = {stamp}\n{text}")), "--seed", seed]);
            assert_eq!(run["fingerprint"], current["fingerprint"], "seed {seed}, behaviour {stamp}");
            assert!(token_of(&run).ends_with(":behaviour=13"), "{run}");
        }
    }
    let later = command(&registry(), &["run", &folder.write("a.toml", &format!("behaviour = 14\n{text}"))]);
    assert!(later.exit == Exit::Usage && later.err.contains("upgrade Stormproof"), "{}", later.err);
}

#[test]
fn a_file_that_ends_differently_names_the_correction_unless_this_simulator_stored_it() {
    let folder = Folder::new("corrected-file");
    let failing = planted("T01", "");
    let run = failure(&folder.write("a.toml", &failing));
    let (seed, same) = (run["seed"].as_u64().unwrap(), format!("signature = {}", run["signature"]));
    for (text, expect, difference) in [
        (&*failing, &*same, None),
        (&failing, "signature = 'other'", Some("it fails in another way")),
        (&failing, "reached = ['fixture.kept']", Some("it fails")),
        (PASSING, &same, Some("it no longer fails")),
        (PASSING, "reached = ['fixture.kept']", None),
        (PASSING, "reached = ['fixture.kept', 'fixture.all']", Some("it does not reach fixture.all")),
    ] {
        // Without a signature, a user has written the file.
        let unstated = expect.starts_with("signature").then_some(3);
        for (key, then) in [("", unstated), ("behaviour = 8", Some(8)), ("behaviour = 13", None)] {
            let head = format!("seed = {seed}\nseeds = '{seed}..{}'\n{key}", seed + 1);
            let file = folder.write("a.toml", &format!("{head}\n{text}{expect}"));
            let expected = difference
                .zip(then)
                .map(|(how, then)| format!("(behaviour {then} then, 13 now), which may be why {how}"));
            let sweep = format!("stormproof sweep {file} --seeds {seed}..{}\n", seed + 100);
            for name in ["run", "replay", "sweep"] {
                let printed = command(&registry(), &[name, &file]);
                let context = format!("{name}, {key}, {expect}\n{}{}", printed.out, printed.err);
                assert_eq!(notice(&printed), expected.as_deref(), "{context}");
                assert_eq!(printed.out.contains(&sweep), expected.is_some(), "{context}");
                assert_eq!(printed.out.contains("state `behaviour = 13` in the file"), expected.is_some(), "{context}");
            }
            assert_eq!(command(&registry(), &["run", &file, "--json"]).err.contains(CORRECTED), expected.is_some());
            assert_eq!(notice(&command(&registry(), &["run", &file, "--seed", "1000"])), None);
        }
    }
}

#[test]
fn a_token_of_any_version_replays_and_names_the_correction_if_its_run_differs() {
    let folder = Folder::new("corrected-token");
    let run = failure(&folder.write("a.toml", &planted("T01", "")));
    let fields = token_of(&run).strip_prefix("SP3:").unwrap().strip_suffix(":behaviour=13").unwrap();
    let other = fields.replace(run["fingerprint"].as_str().unwrap(), "0000000000000001");
    for (prefix, end, then) in
        [("SP1", "", 3), ("SP2", ":files=", 3), ("SP3", ":behaviour=7", 7), ("SP3", ":behaviour=13", 13)]
    {
        let token = format!("{prefix}:{fields}{end}");
        assert_eq!(object(&["replay", &token])["replay"], run["replay"]);
        let same = command(&registry(), &["replay", &token]);
        assert_eq!((same.exit, notice(&same), &*same.err), (Exit::Violated, None, ""));
        let page = folder.path("report.html");
        let explained = command(&registry(), &["explain", &token, "--out", &page]).out;
        assert!(explained.contains(token_of(&run)), "{explained}");
        let changed = command(&registry(), &["replay", &format!("{prefix}:{other}{end}")]);
        let expected = format!("(behaviour {then} then, 13 now), which may be why its events differ");
        assert_eq!(notice(&changed), (then < 13).then_some(&*expected));
        assert_eq!(changed.out.contains("the code or the scenario has changed"), then == 13, "{}", changed.out);
    }
}

#[test]
fn a_recording_has_the_stamp_of_the_simulator_that_made_it() {
    let folder = Folder::new("corrected-recording");
    let (source, path) = (planted("T01", ""), folder.path("a.recording"));
    let file = folder.write("a.toml", &format!("behaviour = 3\n{source}"));
    let seed = failure(&file)["seed"].to_string();
    command(&registry(), &["run", &file, "--seed", &seed, "--record", &path]);
    let made = Recording::decode(&std::fs::read(&path).unwrap()).unwrap();
    for (text, then) in [(made.text.clone(), 13), (format!("behaviour = 7\n{source}"), 7), (source, 3)] {
        for fingerprint in [made.fingerprint, 1] {
            let recording = Recording { text: text.clone(), fingerprint, ..made.clone() };
            std::fs::write(&path, recording.encode().unwrap()).unwrap();
            let printed = command(&registry(), &["replay", &path]);
            let expected = format!("(behaviour {then} then, 13 now), which may be why its events differ");
            assert_eq!(notice(&printed), (then < 13 && fingerprint == 1).then_some(&*expected));
            assert_eq!((printed.exit, &*printed.err), (Exit::Violated, ""));
        }
    }
}
