//! Reports of failures in healed copies, and of stalls with long tails.

use crate::fixture::{Folder, command, planted, registry};
use crate::quorum::{needs_the_first, quorum_registry};
use explain::{Report, story};
use kernel::What;
use runner::{Exit, Registry, Scenario};
use scenario::run::Keep;
use serde_json::Value;

/// The reports of the failing seeds. Each has the verdict of its run.
fn reports<'r>(text: &str, registry: &'r Registry) -> impl Iterator<Item = Report> + use<'r> {
    let scenario = Scenario::parse("a.toml", text, registry).unwrap();
    (0..120).filter_map(move |seed| {
        let verdict = scenario.run(registry, seed, Keep::LITTLE).unwrap().verdict;
        let drawn = scenario.draw(seed, Keep::LITTLE.trace, false).unwrap();
        let report = verdict.failed().then(|| Report::new(&scenario, registry, &drawn, |_| {}))?;
        assert_eq!(report.failing.verdict.record(), verdict.record());
        Some(report.with_deciding_event(&scenario, registry, &drawn))
    })
}

#[test]
fn a_failure_in_a_healed_copy_is_explained_by_the_events_of_that_copy() {
    let reports: Vec<Report> = reports(&needs_the_first(), &quorum_registry()).take(2).collect();
    assert_eq!(reports.len(), 2);
    for report in &reports {
        let (run, text) = (&report.failing, story::text(report));
        let healed = run.healed.unwrap();
        assert!(run.end > healed && run.windows.iter().all(|window| window.from <= healed), "{text}");
        let mut crashes = run.events.iter().filter(|event| event.what == What::Crash);
        assert!(crashes.all(|event| !event.met.is_empty()), "each crash has its fault: {text}");
        let lasts = |did: &str| did.contains("keeper-0") && did.contains(" to the end, ");
        assert!(report.faults.iter().any(|fault| lasts(&fault.did)), "{text}");
        assert!(report.curve.is_some() && report.passing.is_some(), "{text}");
    }
}

#[test]
fn a_long_stall_is_reported_from_its_beginning_and_without_its_tail() {
    let text = planted("T04", "").replace("liveness = \"30s\"", "liveness = \"600s\"");
    let report = reports(&text, &registry()).next().unwrap();
    let (run, text) = (&report.failing, story::text(&report));
    assert!(run.left_out == 0 && 5 * run.events.len() < run.verdict.events as usize, "{text}");
    assert!(text.lines().count() < 200 && text.contains("more events without converging"), "{text}");
    assert!(text.lines().any(|line| line.contains(" decides, at ") && line.contains("power_loss")), "{text}");
    assert!(story::look(&report).iter().any(|line| line == "  restarted: false -> true"), "{text}");
    assert!(!text.contains("shows the failure"), "no event is evidence of a stall: {text}");
}

#[test]
fn without_tracing_the_report_says_why_it_names_no_place() {
    let folder = Folder::new("explain-untraced");
    let file = folder.write("T02.toml", &planted("T02", "caught_by = 'promise'"));
    let printed = command(&registry(), &["explain", &file, "--json", "--guess"]);
    let json: Value = serde_json::from_str(&printed.out).unwrap();
    assert_eq!((printed.exit, &json["places"]), (Exit::Panicked, &Value::Array(Vec::new())));
    let why = json["no_place"].as_str().unwrap();
    assert!(why.starts_with("The code could not be traced line by line: "), "{why}");
    let text = command(&registry(), &["explain", &file, "--text", "--guess"]).out;
    assert!(text.contains(&format!("No place in the code was found. {why}")), "{text}");
}
