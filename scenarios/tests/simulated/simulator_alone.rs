//! The simulator alone knows what only the whole program has. `make installed` tests the installed program.

#[path = "../../../sim/src/cli/parts.rs"]
mod parts;

use crate::program::{root, scratch};
use runner::{Console, Exit};
use std::ffi::OsString;

const INSTALL: &str = "install the rest";

/// Runs a command of the simulator alone, and returns all that it prints.
#[track_caller]
fn check(arguments: &[&str], expected: Exit) -> String {
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let mut console = Console { out: &mut out, err: &mut err, colour: false, live: false };
    let arguments = ["stormproof"].iter().chain(arguments).map(OsString::from).collect();
    let omitted = parts::omitted(|| INSTALL.to_owned());
    let exit = runner::cli::execute_in(&parts::registry(), None, Some(omitted), arguments, &mut console);
    let printed = String::from_utf8([out, err].concat()).unwrap();
    assert_eq!(exit, expected, "{printed}");
    printed
}

#[track_caller]
fn needs_the_whole_program(arguments: &[&str]) {
    let printed = check(arguments, Exit::Usage);
    assert!(printed.lines().count() <= 4 && printed.ends_with(&format!("\n  {INSTALL}\n")), "{arguments:?}: {printed}");
}

#[test]
fn it_lists_exactly_the_shipped_roles() {
    let mut shipped: Vec<&str> = scenarios::registry().roles.iter().map(|role| role.name).collect();
    shipped.sort_unstable();
    assert_eq!(parts::omitted(String::new).roles, shipped);
}

#[test]
fn each_shipped_command_says_how_to_install_the_whole_program() {
    let shipped = scenarios::registry().extras.into_iter().map(|extra| extra.name);
    for name in shipped.filter(|name| *name != parts::JUDGE.name).chain(["cover"]) {
        needs_the_whole_program(&[name, "--help"]);
        needs_the_whole_program(&["help", name]);
    }
    needs_the_whole_program(&["run", "a.toml", "--real"]);
    needs_the_whole_program(&["explain", "--guess", "a.toml"]);
    needs_the_whole_program(&["sweep", "--queue=nats://127.0.0.1:1"]);
}

#[test]
fn each_shipped_scenario_says_how_to_install_the_whole_program() {
    for folder in ["fast", "negative", "regress", "slow"].map(|name| root().join("scenarios").join(name)) {
        needs_the_whole_program(&["sweep", folder.to_str().unwrap()]);
        for file in folder.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
            if file.extension().is_some_and(|extension| extension == "toml") {
                needs_the_whole_program(&["run", file.to_str().unwrap()]);
            }
        }
    }
}

#[test]
fn a_mistake_of_the_user_is_not_blamed_on_a_missing_part() {
    let folder = scratch("alone");
    let file = folder.path().join("own.toml");
    std::fs::write(&file, "title = 'own'\nnodes = { primary = 1 }\nsead = 1\n[program.primary]\npath = '/bin/true'")
        .unwrap();
    let misspelt_key = check(&["check", file.to_str().unwrap()], Exit::Usage);
    assert!(misspelt_key.contains("did you mean `seed`") && !misspelt_key.contains(INSTALL), "{misspelt_key}");
    let misspelt_command = check(&["swep", "edge"], Exit::Usage);
    assert!(misspelt_command.contains("sweep") && !misspelt_command.contains(INSTALL), "{misspelt_command}");
}

#[test]
fn its_help_lists_only_the_commands_that_it_has() {
    let help = check(&["--help"], Exit::Passed);
    assert!(help.contains("\n  sweep ") && !help.contains("\n  compare "), "{help}");
}

#[test]
fn its_help_and_completions_offer_nothing_that_it_refuses() {
    let mut offered = ["bash", "zsh", "fish"].map(|shell| check(&["completions", shell], Exit::Passed)).concat();
    assert!(offered.contains("--stop-after-failures"), "{offered}");
    for command in ["run", "sweep", "replay", "explain", "bisect", "prove", "check"] {
        offered += &check(&[command, "--help"], Exit::Passed);
    }
    for word in ["--queue", "--real", "--engine", "--guess", "[CARGO]", "mutants:", "real-process", "scenarios/fast"] {
        assert!(!offered.contains(word), "{word}");
    }
    assert!(offered.contains("\n  stormproof sweep stormproof.toml --time 10m"), "{offered}");
}
