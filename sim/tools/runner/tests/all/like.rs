//! The key `like`: it adds a defect to a sound scenario, both files count as one scenario, and errors in either are
//! reported.

#![allow(clippy::disallowed_methods, reason = "a test makes its own files")]

use crate::fixture::{Folder, PASSING, command, planted, registry};
use runner::{Exit, Scenario};

const LIKE: &str = r#"
title = "a number is acknowledged before it is durable"
like  = "sound.toml"
[expect]
defect    = "T01"
caught_by = "promise"
"#;

/// A folder with the sound scenario and one that is `like` it, and the paths of both.
fn pair(test: &str, like: &str) -> (Folder, String, String) {
    let folder = Folder::new(test);
    let (sound, like) = (folder.write("sound.toml", PASSING), folder.write("like.toml", like));
    (folder, sound, like)
}

fn load(path: &str) -> Scenario {
    Scenario::load(path, &registry()).unwrap_or_else(|error| panic!("{path}: {error:?}"))
}

#[test]
fn everything_but_the_defect_is_the_sound_scenarios() {
    let (_folder, sound, like) = pair("like-same", LIKE);
    let (sound, like) = (load(&sound), load(&like));
    assert_eq!((sound.expect.defect, like.expect.defect, like.expect.caught_by), (None, Some("T01"), Some("promise")));
    assert_eq!((&like.expect.oracles, &like.limits), (&sound.expect.oracles, &sound.limits));
    assert_eq!(like.title, "a number is acknowledged before it is durable");
    for seed in 0..50 {
        let [sound, like] = [&sound, &like].map(|scenario| scenario.draw(seed, 16, false).unwrap());
        assert_eq!((sound.settings, sound.knobs, sound.safety), (like.settings, like.knobs, like.safety));
    }
}

#[test]
fn a_failure_comes_back_by_token_recording_and_shrunk_file_and_each_file_is_part_of_the_token() {
    let (folder, sound, like) = pair("like-found", LIKE);
    let recording = folder.path("found.recording");
    let run = |seed: u64| command(&registry(), &["run", &like, "--seed", &seed.to_string(), "--record", &recording]);
    let (seed, printed) = (0..200).map(|seed| (seed, run(seed))).find(|(_, it)| it.exit == Exit::Violated).unwrap();
    let token = printed.out.lines().last().unwrap().split(' ').next_back().unwrap().to_owned();
    let small = folder.path("small.toml");
    command(&registry(), &["shrink", &like, "--seed", &seed.to_string(), "--time", "2s", "--out", &small]);
    for again in [&token, &recording, &small] {
        let replayed = command(&registry(), &["replay", again]);
        assert!(replayed.out.contains("it still fails the same way"), "{again}: {}{}", replayed.out, replayed.err);
    }
    let warned = || command(&registry(), &["replay", &token]).err.contains("has changed since the token was made");
    assert!(!warned());
    for (file, text) in [(&sound, PASSING), (&like, LIKE)] {
        std::fs::write(file, format!("{text}# another line\n")).unwrap();
        assert!(warned(), "{file} is part of the scenario");
        std::fs::write(file, text).unwrap();
    }
    assert!(!warned());
}

#[test]
fn a_sweep_of_a_scenario_that_is_like_another_must_find_its_defect() {
    let (_folder, _, like) = pair("like-sweep", LIKE);
    let printed = command(&registry(), &["sweep", &like, "--seeds", "0..200"]);
    assert_eq!(printed.exit, Exit::Passed, "{}", printed.out);
}

/// The errors that `check` reports for a file beside the sound scenario, without the folder's name.
fn complaint(folder: &Folder, text: &str) -> String {
    let file = folder.write("wrong.toml", text);
    let printed = command(&registry(), &["check", &file]);
    assert_eq!(printed.exit, Exit::Usage, "{text}");
    printed.err.replace(&folder.path(""), "")
}

#[test]
fn what_is_wrong_is_said_of_the_file_in_which_it_is() {
    let (folder, ..) = pair("like-wrong", LIKE);
    folder.write("planted.toml", &planted("T01", ""));
    folder.write("broken.toml", "title = \"t\"\nnodes = { tailor = 1 }\n");
    folder.write("itself.toml", &LIKE.replace("sound.toml", "itself.toml"));
    let named = |name: &str| LIKE.replace("sound.toml", name);
    for (text, place, why) in [
        (named("absent.toml"), "wrong.toml:3:9", "cannot read scenario `absent.toml`"),
        (named("like.toml"), "wrong.toml:3:9", "`like.toml` is itself like another scenario"),
        (named("itself.toml"), "wrong.toml:3:9", "`itself.toml` is itself like another scenario"),
        (named("planted.toml"), "wrong.toml:3:9", "`planted.toml` plants T01 itself"),
        (named("broken.toml"), "broken.toml:2:11", "unknown role `tailor`"),
        (LIKE.replace("[expect]", "nodes = { teller = 1 }\n[expect]"), "wrong.toml:4:1", "`nodes` beside `like`"),
        (LIKE.replace("[expect]", "nods = 1\n[expect]"), "wrong.toml:4:1", "unknown key `nods`"),
        (LIKE.replace("defect    = \"T01\"", ""), "wrong.toml:4:1", "`defect` is missing"),
        (LIKE.split("[expect]").next().unwrap().to_owned(), "wrong.toml:1:1", "`expect` is missing"),
        (LIKE.replace("\"promise\"", "\"idle\""), "wrong.toml:6:1", "`idle` is not an oracle of the sound scenario"),
        (format!("{LIKE}oracles = [\"promise\", \"idle\"]"), "wrong.toml:7:1", "`idle` is not an oracle"),
    ] {
        let said = complaint(&folder, &text);
        assert!(said.contains(why) && said.contains(&format!(" {place}\n")), "{place} {why}:\n{said}");
    }
}
