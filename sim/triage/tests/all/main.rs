//! One cause, one issue, whatever happens to the jobs. The runner's tests do the same with real sweeps.

#![allow(clippy::unwrap_used, clippy::disallowed_types, clippy::disallowed_methods, reason = "tests with a server")]

mod stand_in;

use proptest::proptest;
use serde_json::json;
use stand_in::Refusal;
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::time::{Duration, SystemTime};
use triage::{Action, Cause, GitHub, Issue, Night, State, Tracker};
use xxhash_rust::xxh3::xxh3_64;

fn night(number: u64, seen: impl IntoIterator<Item = u64>, checked: impl IntoIterator<Item = u64>) -> Night {
    let cause = |key: u64| (key.to_string(), Cause { title: key.to_string(), runs: 1, ..Cause::default() });
    Night {
        name: format!("{number:04}"),
        causes: seen.into_iter().map(cause).collect(),
        checked: checked.into_iter().map(|key| key.to_string()).collect(),
    }
}

fn file(night: &Night, tracker: &GitHub) -> Vec<Action> {
    triage::file(night, tracker, |_| Ok(())).unwrap().iter().map(|change| change.action).collect()
}

#[test]
fn nights_with_killed_jobs_lose_nothing_and_file_nothing_twice() {
    let (api, hub) = stand_in::start();
    let tracker = GitHub::new(&api, "acme/store", "good");
    let mut draws = (0_u64..).map(|nth| xxh3_64(&nth.to_le_bytes()));
    let mut below = |end: u64| draws.next().unwrap() % end;
    let (mut model, mut kills, mut actions) = (BTreeMap::new(), 0, BTreeSet::new());
    let mut nights = Vec::new();
    // `make sweep` asks for a thousand.
    let count = std::env::var("STORMPROOF_NIGHTS").map_or(120, |count| count.parse().unwrap());
    for number in 0..count {
        // New causes keep coming, until they need more than one page.
        let mut some = |keys| (0..keys).map(|_| number * 130 / count + below(8)).collect::<Vec<_>>();
        let tonight = night(number, some(2), some(3));
        for key in &tonight.checked {
            model.entry(key.clone()).and_modify(|(state, _)| *state = State::Closed);
        }
        for key in tonight.causes.keys() {
            model.insert(key.clone(), (State::Open, model.get(key).map_or(1, |(_, nights)| nights + 1)));
        }
        // Each attempt gets one step further than the one before.
        for steps in below(8).. {
            hub.lock().unwrap().fuse = Some(steps);
            let announce = |change: &triage::Change| {
                actions.insert(change.action);
                Ok(())
            };
            if triage::file(&tonight, &tracker, announce).is_ok() {
                break;
            }
            kills += 1;
        }
        hub.lock().unwrap().fuse = None;
        nights.push(tonight);
        let issues = tracker.issues().unwrap();
        assert_eq!(hub.lock().unwrap().issues.len(), model.len(), "night {number}");
        assert_eq!(model, issues.iter().map(|it| (it.title.clone(), (it.state, it.record.nights))).collect());
        let repeated = &nights[number.saturating_sub(below(5)) as usize];
        assert!(triage::changes(repeated, issues).is_empty(), "night {} after {number}", repeated.name);
    }
    println!("{} issues, {kills} killed jobs", model.len());
    assert!(model.len() > 100 && kills > count && actions.len() == 4, "{actions:?}");
}

#[test]
fn what_people_do_to_issues_is_respected() {
    let (api, hub) = stand_in::start();
    let tracker = GitHub::new(&api, "acme/store", "good");
    file(&night(1, [1, 2, 3], []), &tracker);
    {
        let issues = &mut hub.lock().unwrap().issues;
        issues[0]["title"] = json!("renamed");
        issues[0]["body"] = issues[0]["body"].as_str().unwrap().replace('\n', "\r\n").into();
        issues[1]["state"] = json!("closed");
        (issues[2]["state"], issues[2]["state_reason"]) = (json!("closed"), json!("not_planned"));
        // A stranger's copy has no label.
        issues.push(json!({ "number": 4, "state": "open", "title": "1", "body": issues[0]["body"] }));
    }
    assert_eq!(file(&night(2, [1, 2, 3], []), &tracker), [Action::Update, Action::Reopen]);
    assert_eq!(tracker.issues().unwrap()[0].title, "renamed");
}

#[test]
fn an_issue_that_two_jobs_filed_at_once_is_merged() {
    let tracker = GitHub::new(&stand_in::start().0, "acme/store", "good");
    file(&night(1, [1], []), &tracker);
    tracker.write(&triage::changes(&night(1, [1], []), Vec::new())[0].issue).unwrap();
    assert_eq!(file(&night(2, [1], []), &tracker), [Action::Merge, Action::Update]);
    assert_eq!(file(&night(3, [], [1]), &tracker), [Action::Close]);
    assert_eq!(file(&night(3, [1], [1]), &tracker), [Action::Reopen]);
}

#[test]
fn a_flood_of_signatures_shares_an_issue() {
    let tracker = GitHub::new(&stand_in::start().0, "acme/store", "good");
    assert_eq!(file(&night(1, 0..20_000, []), &tracker), [Action::File; 21]);
    assert_eq!(file(&night(1, 0..20_000, []), &tracker), []);
}

#[test]
fn the_command_reports_a_night_without_results_and_explains_a_refusal() {
    let (api, hub) = stand_in::start();
    let run = |token| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stormproof-triage"));
        command.args(["file", "missing-1", "missing-2", "--night", "2026-12-25", "--github", "acme/store"]);
        command.args(["--webhook", &format!("{api}/hook")]).envs([("GITHUB_API_URL", &*api), ("GITHUB_TOKEN", token)]);
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let (code, said) = run("expired");
    assert!(code == Some(7) && said.contains("401 Bad credentials; check") && !said.contains("expired"), "{said}");
    assert_eq!(run("good"), (Some(0), "file #1: A sweep did not finish\ncauses: 1, changes: 1\n".into()));
    assert_eq!(run("good"), (Some(0), "causes: 1, changes: 0\n".into()));
    let posts = &hub.lock().unwrap().posts;
    assert_eq!((posts.len(), &posts[0]["id"]), (1, &json!("2026-12-25/unfinished/file")));
}

#[test]
fn a_rate_limit_is_waited_out_or_named_and_a_missing_permission_is_not() {
    let (api, hub) = stand_in::start();
    let tracker = GitHub::new(&api, "acme/store", "good");
    let now = || SystemTime::UNIX_EPOCH.elapsed().unwrap();
    let refusal = |status, headers: &str, message| Refusal { status, headers: headers.to_owned(), message };
    let quota = |left: u64, reset: u64| format!("x-ratelimit-remaining: {left}\r\nx-ratelimit-reset: {reset}\r\n");
    let list = |refusals: Vec<Refusal>| {
        hub.lock().unwrap().refusals = refusals;
        tracker.issues()
    };

    let began = now();
    assert_eq!(list(vec![refusal(403, "retry-after: 1\r\n", "Slow down")]), Ok(Vec::new()));
    assert!(now() >= began + Duration::from_secs(1));
    let reset = now().as_secs() + 2;
    assert_eq!(list(vec![refusal(403, &quota(0, reset), "Slow down")]), Ok(Vec::new()));
    assert!(now().as_secs() >= reset);

    let later = now().as_secs() + 3_600;
    let at_once = refusal(429, "retry-after: 0\r\n", "Slow down");
    for (refusals, remedy) in [
        (vec![refusal(403, &quota(0, later), "Slow down")], "run the command again in 3"),
        (vec![refusal(403, "retry-after: 301\r\n", "Slow down")], "run the command again in 301 s"),
        ([vec![refusal(403, "", "A secondary rate limit")], vec![at_once; 3]].concat(), "again in 480 s"),
        (vec![refusal(403, &quota(9, later), "Not accessible")], "the permission `issues: write`"),
    ] {
        let why = list(refusals).unwrap_err();
        assert!(why.contains(remedy), "{why}");
    }
}

#[test]
fn an_enterprise_server_is_trusted_if_the_system_trusts_its_authority() {
    let (api, certificate) = stand_in::start_private();
    let file = tempfile::NamedTempFile::new().unwrap();
    let run = |authority: &str| {
        std::fs::write(&file, authority).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_stormproof-triage"));
        command.args(["file", "missing", "--night", "2026-12-25", "--github", "acme/store"]);
        command
            .envs([("GITHUB_API_URL", &*api), ("GITHUB_TOKEN", "good")])
            .env("SSL_CERT_FILE", file.path())
            .output()
            .unwrap()
    };
    let refused = run("");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("name it in SSL_CERT_FILE"), "{refused:?}");
    let trusted = run(&certificate);
    assert!(trusted.status.success() && trusted.stdout.starts_with(b"file #1"), "{trusted:?}");
}

proptest! {
    #[test]
    fn an_issue_reads_back_and_a_part_of_it_does_no_harm(
        text in "(\\PC|\n|`````| -->|\n\n### Smallest scenario\n\n`````toml\n){0,20}",
        end in 0..400_usize,
    ) {
        let mut night = night(1, [], []);
        night.causes.insert("key".into(), Cause { lines: vec![text.clone()], scenario: Some(text), ..Cause::default() });
        let issue = Issue { number: Some(1), ..triage::changes(&night, Vec::new()).remove(0).issue };
        let parse = |body: &str| Issue::parse(1, "", State::Open, body);
        assert_eq!(parse(&issue.body()).as_ref(), Some(&issue));
        assert_eq!(parse(&issue.body().replace(":\"key\"", ":\"../key\"")), None);
        parse(&issue.body().chars().take(end).collect::<String>());
    }
}
