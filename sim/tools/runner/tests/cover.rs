//! Instruments and builds a small project. Its program stands in for the command line, so that no simulator is compiled.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::unwrap_used,
    reason = "it writes and runs a project"
)]

use runner::cover;
use runner::cover::coverage::Coverage;
use runner::cover::mutants::trial::{Outcome, Trials};
use runner::cover::mutants::{self, Finds, Journal, Judgement, Mutant, ProbedSample, Score, Suite};
use runner::cover::probes::Kind;
use runner::cover::project::{Project, Scope};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use textio::output;

const LIBRARY: &str = r#"const ITEMS_MAX: usize = 100;

pub fn total(items: &[&str]) -> Result<u32, std::num::ParseIntError> {
    let (mut sum, unit);
    sum = outside::ZERO;
    unit = 1;
    if items.len() > ITEMS_MAX {
        return Ok(sum);
    }
    for item in items {
        sum += item.parse::<u32>()? * unit;
    }
    Ok(sum)
}

pub fn unused(flag: &mut bool) {
    *flag = true;
}
"#;

/// Only `sets_the_flag` may count. `broken` fails without a mutant too.
const TESTS: &str = r#"#[test]
fn broken() {
    panic!();
}

#[test]
fn fails_the_second_time() {
    let marker = concat!(env!("CARGO_TARGET_TMPDIR"), "/runs");
    let runs = std::fs::read_to_string(marker).unwrap_or_default() + "x";
    std::fs::write(marker, &runs).unwrap();
    assert_ne!(runs, "xx");
}

#[test]
fn sets_the_flag() {
    let mut flag = false;
    shop::unused(&mut flag);
    assert!(flag && std::path::Path::new("src/lib.rs").exists());
}
"#;

const PROGRAM: &str = r##"fn main() {
    if std::env::args().any(|it| it == "vacuous.toml") {
        let new = if shop::total(&["x"; 100]).is_ok() { r#", "new""# } else { "" };
        let old = format!("old in {} runs", std::process::id());
        let swept = r#""scenario": "vacuous.toml", "verdict": "vacuous", "runs": 9"#;
        return println!(r#"{{"scenarios": [{{{swept}, "why": ["{old}"{new}]}}]}}"#);
    }
    let is_right = shop::total(&["3", "4"]) == Ok(7);
    match std::env::args().nth(1).as_deref() {
        None => for count in probe::totals() { print!("{count} ") },
        Some("explain") => println!(r#"{{"places": [{{"file": "src/lib.rs", "line": 2}}]}}"#),
        Some(_) if is_right => println!("{{}}"),
        Some(_) => println!(r#"{{"signature": "wrong sum", "replay": "shop replay SP1:a"}}"#),
    }
}
"##;

/// One test, because the project is found from the current folder.
#[test]
fn a_project_gets_probes_and_mutants_and_stays_as_it_is() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("cover a project");
    let _ = fs::remove_dir_all(&folder);
    let probe = Path::new(env!("CARGO_MANIFEST_DIR")).join("../probe");
    let package = |name: &str, rest: &str| format!("[package]\nname = '{name}'\nedition = '2024'\n{rest}");
    let tool = format!(
        "[dependencies]\nshop.path = '..'\nprobe = {{ package = 'stormproof-probe', path = '{}' }}",
        probe.display()
    );
    for (file, text) in [
        ("outside/Cargo.toml", package("outside", "[workspace]")),
        ("outside/src/lib.rs", "pub const ZERO: u32 = 0;".to_owned()),
        (
            "shop/Cargo.toml",
            package("shop", "[workspace]\nmembers = ['tool']\n[dependencies]\noutside.path = '../outside'"),
        ),
        ("shop/src/lib.rs", LIBRARY.to_owned()),
        ("shop/src/orphan.rs", "fn never_compiled() { a(); }".to_owned()),
        ("shop/tests/flags.rs", TESTS.to_owned()),
        ("shop/tool/Cargo.toml", package("tool", &tool)),
        ("shop/tool/src/main.rs", PROGRAM.to_owned()),
    ] {
        output::replace(&folder.join(file), text.as_bytes()).unwrap();
    }
    std::env::set_current_dir(folder.join("shop/tool")).unwrap();
    let (project, scope) = (Project::open(&[]).unwrap(), Scope { only: Vec::new(), skip: vec!["src".into()] });
    assert!(Project::open(&[]).is_err_and(|why| why.contains("wait for it")));
    check_coverage(&project, &scope);
    check_mutants(&project, &scope, &folder);
    assert_eq!(fs::read_to_string("../src/lib.rs").unwrap(), LIBRARY);
    check_equipment(&project);
}

fn check_equipment(project: &Project) {
    let add = |file: &str| output::replace(&project.root().join(file), b"").unwrap();
    let scope = |only: &str| Scope { only: vec![project.root().join(only)], skip: Vec::new() };
    let sources = |only: &str| Vec::from_iter(project.sources(&scope(only)).unwrap().into_keys());
    for file in ["src/planted.rs", "src/price_oracle/mod.rs", "src/price_oracle/tests.rs"] {
        add(file);
    }
    assert_eq!(sources("src"), ["src/lib.rs", "src/orphan.rs"]);
    let lines = project.left_out(&scope("src"));
    assert!(lines[1].contains("suggests test equipment: src/price_oracle; to include"), "{lines:?}");
    assert_eq!(sources("src/price_oracle"), ["src/price_oracle/mod.rs"]);

    add("src/testing/oracles.rs");
    assert_eq!(sources("src"), ["src/lib.rs", "src/orphan.rs", "src/price_oracle/mod.rs"]);
    let expected = "left out as test equipment: src/planted.rs, src/price_oracle/tests.rs, src/testing; \
        to include a path, name it with --only";
    assert_eq!(project.left_out(&scope("src")), [expected]);
    assert_eq!(sources("src/testing"), ["src/testing/oracles.rs"]);
}

fn counts(program: &Path, coverage: &Coverage) -> Vec<u64> {
    let mut command = Command::new(program);
    coverage.arm(&mut command);
    let printed = String::from_utf8(command.output().unwrap().stdout).unwrap();
    printed.split_whitespace().map(|count| count.parse().unwrap()).collect()
}

fn check_coverage(project: &Project, scope: &Scope) {
    let (program, mut coverage) = cover::coverage::build(project, scope, &mut |_| {}).unwrap();
    coverage.add_counts(&counts(&program, &coverage), 1);
    let gaps: Vec<_> = coverage.gaps().iter().map(|gap| (gap.kind, gap.file, gap.line)).collect();
    assert_eq!(
        gaps,
        [(Kind::Limit, "src/lib.rs", 7), (Kind::Exit, "src/lib.rs", 11), (Kind::Function, "src/lib.rs", 16)]
    );
}

fn check_mutants(project: &Project, scope: &Scope, folder: &Path) {
    let ProbedSample { sample, coverage, .. } =
        mutants::build_with_probes(project, scope, 0, 100, &mut |_| {}).unwrap();
    let percentages = coverage.percentages(&counts(&sample.program, &coverage));
    assert_eq!(percentages["src/lib.rs"].round(), 85.0, "`total` has 11 of the 13 lines of functions");
    let trials = Trials {
        program: &sample.program,
        root: project.root(),
        paths: &[],
        knows_reach: false,
        time: Duration::from_secs(60),
        shrink_time: Some(Duration::from_secs(1)),
        folder,
        interrupted: &AtomicBool::new(false),
    };
    let mut outcomes: Vec<Outcome> = sample.mutants.iter().map(|mutant| trials.run(mutant).unwrap()).collect();
    outcomes.sort_by(|a, b| (a.line, &a.change).cmp(&(b.line, &b.change)));
    let found: Vec<_> = outcomes.iter().map(|it| (it.line, it.reached, it.found.is_some())).collect();
    // Without the assignments in lines 5 and 6, the code does not compile.
    let unused = (17, false, false);
    assert_eq!(found, [(6, true, true), (7, true, false), (7, true, false), (11, true, true), unused, unused]);
    assert_eq!(Score::of(&outcomes), Score { mutants: 6, reached: 4, found: 2, named: 1, places: 2, wrong_places: 1 });

    let journal = |basis: &str| Journal { file: folder.join("mutants.jsonl"), basis: basis.to_owned() };
    fs::write(journal("").file, "{\"basis\": \"cut sh").unwrap();
    for outcome in &outcomes {
        journal("a").add(outcome).unwrap();
    }
    assert_eq!(["a", "b"].map(|basis| journal(basis).read().unwrap().len()), [outcomes.len(), 0]);

    let paths = ["vacuous.toml".to_owned()];
    let judgements = check_reports_and_tests(project, &Trials { paths: &paths, ..trials }, &sample.mutants);
    for judgement in &judgements {
        journal("a").add_judgement(judgement).unwrap();
    }
    let stored = journal("a").judgements().unwrap();
    assert!(judgements.iter().all(|it| stored[&it.outcome.id].tests == it.tests), "the last line counts");
}

/// No run fails here. The sweep has one complaint anyway, and another if a hundred words are accepted.
fn check_reports_and_tests(project: &Project, trials: &Trials<'_>, mutants: &[Mutant]) -> Vec<Judgement> {
    let mut judgements: Vec<Judgement> = mutants.iter().map(|mutant| trials.judge(mutant, None).unwrap()).collect();
    let _ = fs::remove_file(project.scratch("target/tmp/runs"));
    let package = project.package_of("src/lib.rs");
    let suite = Suite::build(project, &package, trials.time, true, trials.interrupted, &mut |_| {}).unwrap();
    assert_eq!(suite.left_out(), ["flags: broken fails without a mutant"]);
    let mut found = Vec::new();
    for (mutant, judgement) in mutants.iter().zip(&mut judgements) {
        judgement.tests = Some(suite.run(mutant).unwrap());
        let why = judgement.reported.as_deref().or(judgement.failed_test());
        found.extend(why.map(|why| format!("{} {why}", judgement.outcome.line)));
    }
    found.sort();
    assert_eq!(
        found,
        ["11 vacuous.toml: new", "17 flags: sets_the_flag", "17 flags: sets_the_flag", "7 vacuous.toml: new"]
    );
    let Finds { found_by_sweeps, reported, found_by_tests, survived, untested, .. } = Finds::of(&judgements);
    assert_eq!([found_by_sweeps, reported, found_by_tests, survived, untested], [2, 2, 2, 2, 0]);
    judgements
}
