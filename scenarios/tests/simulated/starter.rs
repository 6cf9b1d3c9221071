//! Compiles and sweeps the project that `stormproof new` makes, and checks what a failing test says.

#![cfg(feature = "planted")]

#[path = "../../../sim/tools/runner/src/cli/new/lib.rs"]
mod project;
#[path = "../../../sim/tools/runner/src/cli/new/entity/lib.rs"]
#[allow(clippy::needless_pass_by_value, reason = "`apply` takes its event")]
mod wallets;

use crate::program::{command, printed, scratch};
use project::{Fact, registry};
use std::path::Path;
use std::process::Command;
use stormproof::oracle::{Observed, Oracle, Violation, oracle};
use stormproof::testing::Test;

fn scenario(name: &str) -> String {
    format!("{}/../sim/tools/runner/src/cli/new/{name}", env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn the_wallets_survive_all_faults_and_their_defect_is_found() {
    for name in ["entity/wallets.toml", "entity/impatient.toml"] {
        Test::file(&wallets::registry(), &scenario(name)).seeds(0..200).run();
    }
}

#[test]
fn the_counter_survives_all_faults() {
    Test::file(&registry(), &scenario("counter.toml")).seeds(0..500).run();
}

#[test]
fn the_oracle_finds_the_planted_defect() {
    Test::file(&registry(), &scenario("forgetful.toml")).seeds(0..500).run();
}

/// Objects to a large sum, so that a sound counter fails.
#[derive(Clone, Debug, Default)]
struct Small;

impl Oracle for Small {
    type Fact = Fact;
    const NAME: &'static str = "small";
    const ABOUT: &'static str = "the sum stays small";
    const INVARIANTS: &'static [&'static str] = &["S1", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Added { sum, .. } if sum > 300 => Err(Self::broken("S1", "the sum is large", format!("it is {sum}"))),
            _ => Ok(()),
        }
    }
}

/// Tells the test below to fail.
const FAIL: &str = "STARTER_FAILS";

fn fail() {
    let mut registry = registry();
    registry.oracles.push(oracle::<Small>());
    let text = std::fs::read_to_string(scenario("counter.toml")).unwrap();
    Test::text(&registry, &text.replace("\"delivery\"", "\"small\", \"delivery\""))
        .seeds(0..20)
        .shrink_time(std::time::Duration::from_millis(500))
        .run();
}

#[test]
fn a_failing_test_names_the_change_of_state_and_how_to_repeat_it() {
    if std::env::var_os(FAIL).is_some() {
        return fail();
    }
    let test = std::thread::current().name().unwrap().to_owned();
    let run = |scenario: Option<&str>| {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command
            .args([&test, "--exact"])
            .env_remove("RUST_TEST_NOCAPTURE")
            .env(FAIL, "1")
            .envs(scenario.map(|file| ("STORMPROOF_SCENARIO", file)));
        let output = command.output().unwrap();
        assert_eq!(output.status.code(), Some(101), "the test fails");
        String::from_utf8(output.stdout).unwrap()
    };
    let said = run(None);
    assert!(said.contains("small/S1: the sum is large (20 of 20 runs)"), "{said}");
    assert!(said.contains("counter-0 hears from ") && said.contains("~ sum: "), "{said}");
    assert!(!said.contains("place in the code") && !said.contains("look first at"), "no guess by default: {said}");
    let again = said.lines().find_map(|line| line.strip_prefix("once more: STORMPROOF_SCENARIO=")).unwrap();
    let (file, command) = again.split_once(' ').unwrap();
    assert!(command.ends_with(&format!(" {test} -- --exact")), "{command}");
    assert!(Path::new(file).with_file_name("report.html").exists());
    let kept = Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("stormproof");
    assert!(Path::new(file).starts_with(&kept), "{file} is not in {}, which CI is told to keep", kept.display());
    let again = run(Some(file));
    assert!(again.contains("small/S1: the sum is large (1 of 1 run)"), "{again}");
}

#[test]
fn the_help_names_the_program_and_a_scenario_of_its_own() {
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let mut console = runner::Console { out: &mut out, err: &mut err, colour: false, live: false };
    let args = ["target/debug/counter", "run", "--help"].map(std::ffi::OsString::from);
    runner::cli::execute(&registry(), None, args, &mut console);
    let help = String::from_utf8(out).unwrap();
    assert!(help.contains("  counter run scenarios/forgetful.toml --seed 43"), "{help}");
    assert!(!help.contains("stormproof run") && !help.contains("edge_custody"), "{help}");
}

#[test]
fn a_new_project_has_its_name_and_never_overwrites_another() {
    let scratch = scratch("new");
    let folder = scratch.path();
    let new = |name: &str| {
        let output = command(folder, &["new", name]).output().unwrap();
        (output.status.code(), printed(&output))
    };
    let (code, said) = new("my-counter");
    assert_eq!(code, Some(0), "{said}");
    let read = |file: &str| std::fs::read_to_string(folder.join("my-counter").join(file)).unwrap();
    assert!(read("Cargo.toml").contains("name = \"my-counter\""));
    assert!(read("src/main.rs").contains("my_counter::registry()"));
    assert!(read("tests/storm.rs").contains("use my_counter::registry;"));
    let (code, said) = new("my-counter");
    assert!(code == Some(2) && said.contains("exists already"), "{said}");
    std::fs::create_dir(folder.join("empty")).unwrap();
    assert!(command(folder.join("empty"), &["new", "."]).output().unwrap().status.success());
    assert!(read("../empty/Cargo.toml").contains("name = \"empty\""));
    let (code, said) = new("My Counter");
    assert!(code == Some(2) && said.contains("cannot be the name"), "{said}");
}

/// `make new` builds and sweeps it.
#[test]
fn an_async_project_has_its_name_and_a_service_without_the_simulator() {
    let scratch = scratch("async");
    let folder = scratch.path();
    let project = folder.join("my-shop");
    let made = command(".", &["new", "--async"]).arg(&project).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    let read = |file: &str| std::fs::read_to_string(project.join(file)).unwrap();
    assert!(read("src/main.rs").contains("my_shop_sim::registry()"));
    assert!(read("service/src/main.rs").contains("my_shop::serve("));
    assert!(read("stormproof/sim/simulator/hosted/Cargo.toml").contains("stormproof-hosted"));
    for folder in ["scenarios", "service/src", "src", "tests"] {
        for entry in std::fs::read_dir(scenario(&format!("async/{folder}"))).unwrap() {
            let file = format!("{folder}/{}", entry.unwrap().file_name().display());
            assert!(!read(&file).contains("starter"), "{file}");
        }
    }
    let mut cargo = Command::new(env!("CARGO"));
    let output = cargo.current_dir(&project).args(["metadata", "--no-deps", "--format-version=1"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let service = metadata["packages"].as_array().unwrap().iter().find(|it| it["name"] == "my-shop").unwrap();
    let names: Vec<_> = service["dependencies"].as_array().unwrap().iter().map(|it| it["name"].clone()).collect();
    assert_eq!(names, ["axum", "tokio", "tracing"]);
}

#[test]
fn a_new_project_depends_on_a_copy_unless_a_flag_names_another_source() {
    let scratch = scratch("sources");
    let folder = scratch.path();
    let new = |name: &str, flags: &[&str]| {
        let output = command(".", &["new"]).arg(folder.join(name)).args(flags).output().unwrap();
        let manifest = std::fs::read_to_string(folder.join(name).join("Cargo.toml"));
        manifest.map_err(|_| output.status.code())
    };
    assert!(new("copy", &[]).unwrap().contains("stormproof = { path = \"stormproof/sim\", "));
    assert!(folder.join("copy/stormproof/sim/client/src/lib.rs").exists(), "the guide's front end depends on it");
    // Cargo reads every manifest of the copy, and finds no crate of the framework outside it.
    std::fs::rename(folder.join("copy"), folder.join("moved")).unwrap();
    std::fs::copy(concat!(env!("CARGO_MANIFEST_DIR"), "/../Cargo.lock"), folder.join("moved/Cargo.lock")).unwrap();
    let mut tree = Command::new(env!("CARGO"));
    let tree = tree.current_dir(folder.join("moved")).args(["tree", "--offline", "--prefix=none"]).output().unwrap();
    let crates = String::from_utf8_lossy(&tree.stdout);
    assert!(crates.contains("stormproof-kernel"), "{tree:?}");
    let mut ours = crates.lines().filter(|line| line.starts_with("stormproof"));
    assert!(ours.all(|line| line.contains("/moved/stormproof/sim")), "{crates}");

    let manifest = new("git", &["--git", "https://example.org/a.git", "--rev", "v1\""]).unwrap();
    assert!(manifest.contains(r#"{ git = "https://example.org/a.git", rev = 'v1"', "#), "{manifest}");
    assert!(!folder.join("git/stormproof").exists());
    let sim = Path::new(env!("CARGO_MANIFEST_DIR")).join("../sim").canonicalize().unwrap();
    assert!(new("path", &["--source", sim.to_str().unwrap()]).unwrap().contains(&format!("{{ path = {sim:?}, ")));
    for flags in [&["--git", "git@example.org:a"][..], &["--rev", "v1"], &["--copy", "--rev", "v1"]] {
        assert_eq!(new("refused", flags), Err(Some(2)), "{flags:?}");
    }
}
