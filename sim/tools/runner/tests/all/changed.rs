//! `sweep --changed` picks the scenarios that ran a changed file, and guesses only where that is not recorded.

use crate::fixture::{Folder, PASSING, Printed, command, registry};
use runner::Exit;
use search::sweep::ran;
use std::collections::BTreeMap;
use std::fs::{create_dir, read_to_string, remove_file};
use std::path::Path;

/// A project with three scenarios. By its facts, `src/client.rs` belongs to `marked.toml`, which does not run it.
fn project() -> Folder {
    let folder = Folder::new("ran");
    for name in ["src", "fast"] {
        create_dir(folder.path(name)).unwrap();
    }
    folder.write("Cargo.toml", "");
    for file in ["client", "dead", "new"] {
        folder.write(&format!("src/{file}.rs"), "mark!(\"fixture.kept\")");
    }
    let mut measured = BTreeMap::new();
    for (name, percent) in [("marked", 0.0), ("much", 81.0), ("little", 38.0)] {
        let files = [("src/client.rs".to_owned(), percent), ("src/dead.rs".to_owned(), 0.0)];
        measured.insert(folder.write(&format!("fast/{name}.toml"), PASSING), files.into());
    }
    ran::learn(Path::new(&folder.path("")), &measured).unwrap();
    folder
}

fn sweep(folder: &Folder, changed: &str) -> Printed {
    command(
        &registry(),
        &["sweep", &folder.path("fast"), "--time=60s", "--events=1", "--changed", &folder.path(changed)],
    )
}

#[track_caller]
fn check(folder: &Folder, changed: &str, method: &str, portions: &[&str]) {
    let err = sweep(folder, changed).err.replace(&folder.path("fast/"), "");
    assert!(err.contains(&format!("{changed}: {method}\n")), "{err}");
    let chosen = err.lines().filter(|line| line.contains(" % of the time for "));
    let chosen = chosen.map(|line| line.split(',').next().unwrap().trim().replace(" % of the time for", ""));
    assert_eq!(Vec::from_iter(chosen), portions, "{err}");
}

#[test]
fn the_scenarios_that_ran_more_of_a_file_get_more_time() {
    let folder = project();
    let (method, portions) = ("2 scenarios ran it, according to ran.txt", ["20 little.toml", "80 much.toml"]);
    check(&folder, "src/client.rs", method, &portions);
    folder.write("fast/reach.txt", "marked.toml fixture.kept 9/9\n");
    check(&folder, "src/client.rs", method, &portions);
    remove_file(folder.path("src/client.rs")).unwrap();
    check(&folder, "src/client.rs", method, &portions);
    let all = ["33 little.toml", "33 marked.toml", "33 much.toml"];
    check(&folder, "src/dead.rs", "no scenario ran it, according to ran.txt", &all);
}

#[test]
fn what_the_record_lacks_is_guessed_from_facts() {
    let folder = project();
    folder.write("fast/reach.txt", "marked.toml fixture.kept 9/9\nlater.toml fixture.kept 9/9\n");
    check(&folder, "src/new.rs", "not in ran.txt, so its scenarios are guessed from its facts", &["100 marked.toml"]);
    folder.write("fast/later.toml", PASSING);
    let method = "2 scenarios ran it, according to ran.txt; guessed from its facts for 1 scenario that ran.txt lacks";
    check(&folder, "src/client.rs", method, &["44 later.toml", "11 little.toml", "44 much.toml"]);
}

#[test]
fn learning_again_drops_what_is_gone_and_keeps_the_rest() {
    let folder = project();
    for file in ["fast/little.toml", "src/dead.rs"] {
        remove_file(folder.path(file)).unwrap();
    }
    let measured = [(folder.path("fast/marked.toml"), [("src/client.rs".to_owned(), 1.0)].into())].into();
    ran::learn(Path::new(&folder.path("")), &measured).unwrap();
    let expected =
        "root ..\nscenario marked.toml\nscenario much.toml\nfile src/client.rs\n  10% marked.toml\n  80% much.toml\n";
    assert_eq!(read_to_string(folder.path("fast/ran.txt")).unwrap().split_once('\n').unwrap().1, expected);
}

#[test]
fn a_malformed_record_is_refused_with_its_line() {
    let folder = project();
    folder.write("fast/ran.txt", "root ..\n<<<<<<< HEAD\n");
    let Printed { exit, err, .. } = sweep(&folder, "src/client.rs");
    assert!(exit == Exit::Usage && err.contains("ran.txt:2: expected") && err.contains("cover --learn"), "{err}");
}
