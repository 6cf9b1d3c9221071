//! The isolation levels, on their classic anomalies and against a database that tries every order of commits.

use crate::kind;
use crate::linearizability::{complete, invoke};
use component::trial::{Random, Teller, check, each_case, told, verdict};
use contract::history::Outcome;
use contract::{Observed, Value};

const LEVELS: [&str; 4] = ["read_committed", "snapshot_isolation", "serializable", "strict_serializable"];

/// Checks transactions that commit one after another. A part that is no transaction is a line of the story.
fn check_serial(level: &str, parts: &str, anomaly: &str) {
    let line = |part: &str| match part.starts_with('[') {
        true => format!(
            "a history.invoke id=1 action=txn input=[{part}]\na history.complete id=1 outcome=ok output=[{part}]\n"
        ),
        false => format!("{part}\n"),
    };
    let story: String = parts.split("; ").map(line).collect();
    check(kind(level), &format!("{story}finish {}{anomaly}", if anomaly.is_empty() { "" } else { "<- " }));
}

#[test]
fn each_level_forbids_its_anomalies_without_a_final_read() {
    let long_fork = "[append x 1]; [append y 1]; [r x [1]] [r y []]; [r x []] [r y [1]]";
    for (history, anomalies) in [
        ("[append x 1] [append x 2]; [r x [2]]", ["ORDER"; 4]),
        ("[r x []] [append x 1]; [r x []] [append x 2]", ["", "G-single", "G-single", "G-single"]),
        ("[append x 1] [append y 1]; [r x [1]] [r y []]", ["", "G-single", "G-single", "G-single"]),
        (long_fork, ["", "G-nonadjacent", "G2-item", "G2-item"]),
        ("[r x []] [append y 1]; [r y []] [append x 1]", ["", "", "G2-item", "G2-item"]),
        ("[append x 1]; [r x []]", ["", "", "", "REALTIME"]),
    ] {
        for (level, anomaly) in LEVELS.into_iter().zip(anomalies) {
            check_serial(level, history, anomaly);
        }
    }
}

#[test]
fn a_commit_must_survive_a_crash_and_healing() {
    for level in LEVELS.into_iter().chain(["cycles"]) {
        check_serial(level, "[append x 1]; [r x [1]]; db system.exit; [r x []]", "LOST");
        check_serial(level, "[append x 1]; db system.healed; [append x 2]; [r x [2]]", "LOST");
    }
    for only_stale in [
        "[append x 1]; db system.exit; [r x []]; [r x [1]]",
        "[append x 1]; db system.exit; [r x [1]]; [r x []]",
        "[append x 1]; db system.exit; [r x []]; [append x 2]",
        "[append x 1]; db system.exit; [r x []]; [append y 2]",
        "[append x 1]; db system.exit; [r x []]; excuse a",
        "[append x 1]; b workload.done; b system.exit; [r x []]",
        "db system.exit; [append x 1]; [r x []]",
        "replica system.boot; [append x 1]; db system.exit; [r x []]",
        "db system.boot; [append x 1]; a system.exit; [r x []]",
    ] {
        check_serial("cycles", only_stale, "");
    }
}

type Lists = [Vec<u64>; 2];

enum Micro {
    Append(usize, u64),
    Read(usize, Vec<u64>),
}

struct Transaction {
    micros: Vec<Micro>,
    outcome: Outcome,
    begin: usize,
    end: usize,
}

/// Transactions of a careless database, which reads from any earlier state and sometimes from a later one.
fn draw(count: usize, random: &mut Random) -> Vec<Transaction> {
    let mut states = vec![Lists::default()];
    let mut times: Vec<usize> = (0..2 * count).collect();
    let transaction = |number: usize| {
        let mut latest = states[number].clone();
        let mut view = states[random.below(number + 1)].clone();
        let mut micros = Vec::new();
        for step in 0..=random.below(4).min(2) {
            let (key, value) = (random.below(2), (number * 3 + step) as u64);
            micros.push(match random.below(40) {
                0 => Micro::Read(key, [&view[key][..], &[value + 1]].concat()),
                1..5 => Micro::Read(key, states[random.below(number + 1)][key].clone()),
                5..22 => Micro::Read(key, view[key].clone()),
                _ => {
                    view[key].push(value);
                    latest[key].push(value);
                    Micro::Append(key, value)
                }
            });
        }
        states.push(latest);
        let outcome = [Outcome::Failed, Outcome::Unknown, Outcome::Ok][random.below(12).min(2)];
        let begin = times.remove(0);
        Transaction { micros, outcome, begin, end: times.remove(random.below(times.len())) }
    };
    (0..count).map(transaction).collect()
}

impl Transaction {
    /// The state after the commit, if the level lets the transaction read from `snapshot` and commit after `states`.
    fn run(&self, level: &str, snapshot: &Lists, states: &[Lists]) -> Option<Lists> {
        let (mut view, mut latest) = (snapshot.clone(), states.last()?.clone());
        for micro in &self.micros {
            match micro {
                Micro::Append(key, _) if view[*key] != latest[*key] => return None,
                Micro::Append(key, value) => {
                    view[*key].push(*value);
                    latest[*key].push(*value);
                }
                Micro::Read(key, values) if self.outcome == Outcome::Ok && *values != view[*key] => {
                    let may_be_stale = level == "read_committed" && view[*key] == snapshot[*key];
                    states.iter().find(|state| may_be_stale && state[*key] == *values)?;
                }
                Micro::Read(..) => {}
            }
        }
        Some(latest)
    }

    fn reads(&self, value: u64) -> bool {
        let has_it = |micro: &Micro| matches!(micro, Micro::Read(_, values) if values.contains(&value));
        self.outcome == Outcome::Ok && self.micros.iter().any(has_it)
    }

    fn appends(&self, to: usize) -> impl Iterator<Item = u64> {
        self.micros.iter().filter_map(move |micro| match micro {
            Micro::Append(key, value) if *key == to => Some(*value),
            _ => None,
        })
    }
}

fn has_order(level: &str, left: &[&Transaction], states: &[Lists]) -> bool {
    let Some(first_commit) = left.iter().filter(|it| it.outcome == Outcome::Ok).map(|it| it.end).min() else {
        return true;
    };
    let snapshots = if level == "snapshot_isolation" { states } else { &states[states.len() - 1..] };
    (0..left.len()).any(|at| {
        let mut rest = left.to_vec();
        let next = rest.remove(at);
        if next.outcome == Outcome::Failed || (level == "strict_serializable" && next.begin > first_commit) {
            return false;
        }
        let after = snapshots.iter().find_map(|snapshot| next.run(level, snapshot, states));
        after.is_some_and(|after| has_order(level, &rest, &[states, &[after]].concat()))
    })
}

fn tell(all: &[Transaction]) -> Vec<Observed> {
    let micro = |micro: &Micro| match micro {
        Micro::Append(key, value) => Value::List(vec!["append".into(), (*key).into(), (*value).into()]),
        Micro::Read(key, values) => Value::List(vec!["r".into(), (*key).into(), values.clone().into()]),
    };
    let mut teller = Teller::default();
    for time in 0..2 * all.len() {
        let (id, it) = (0..).zip(all).find(|(_, it)| it.begin == time || it.end == time).expect("all are used");
        let micros = Value::List(it.micros.iter().map(micro).collect());
        teller.tell(1, if it.begin == time { invoke(id, "txn", micros) } else { complete(id, it.outcome, micros) });
    }
    teller.facts
}

#[test]
fn each_level_agrees_with_brute_force() {
    let oracles = LEVELS.map(kind);
    let mut valid = [0; 4];
    each_case(2_000, 4, |steps, random| {
        let all = draw(steps.len() + 1, random);
        let facts = tell(&all);
        let is_clairvoyant = all.iter().any(|writer| {
            let mut values = writer.appends(0).chain(writer.appends(1));
            values.any(|value| all.iter().any(|reader| reader.end < writer.begin && reader.reads(value)))
        });
        let is_unread = |value| !all.iter().any(|reader| reader.reads(value));
        let is_order_known = (0..2).all(|key| all.iter().filter(|it| it.appends(key).any(is_unread)).count() < 2);
        for (oracle, count) in oracles.into_iter().zip(&mut valid) {
            let is_valid = !is_clairvoyant && has_order(oracle.name, &Vec::from_iter(&all), &[Lists::default()]);
            let found = verdict(oracle, &facts).0;
            // Snapshot isolation is exact only if the reads reveal the order of each key's appends.
            if is_valid || is_order_known || oracle.name != "snapshot_isolation" {
                assert_eq!(found.is_none(), is_valid, "{}: {found:?}\n{}", oracle.name, told(&facts));
            }
            *count += usize::from(is_valid);
        }
    });
    assert!(valid.is_sorted_by(|weak, strong| *weak > strong + 10) && valid[3] > 300, "{valid:?}");
}
