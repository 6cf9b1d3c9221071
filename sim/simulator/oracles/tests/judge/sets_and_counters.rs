//! The oracles `set` and `counter`, on examples and against every choice of the updates that a read includes.

use crate::kind;
use crate::linearizability::{complete, invoke};
use component::trial::{Random, Teller, check, each_case, told, verdict};
use contract::Value;
use contract::history::Outcome;

#[test]
fn each_anomaly_is_rejected_by_its_name() {
    for (oracle, update, read, outputs) in [
        (
            kind("set"),
            "insert",
            "members",
            ["[2]", "[] <- LOST", "[2 3] <- PHANTOM", "[2 2] <- DUPLICATE", "2 <- MARKS"],
        ),
        (kind("counter"), "add", "sum", ["2", "[] <- LOW", "-1 <- LOW", "4 <- HIGH", "two <- MARKS"]),
    ] {
        let start = format!(
            "a history.invoke id=1 action={update} input=[k 2]
             a history.complete id=1 outcome=ok output=[]
             a history.invoke id=2 action={update} input=[other 3]
             a history.invoke id=3 action={read} input=k"
        );
        for output in outputs {
            check(oracle, &format!("{start}\na history.complete id=3 outcome=ok output={output}"));
        }
        check(oracle, &format!("a history.invoke id=1 action={update} input=2 <- MARKS"));
    }
}

/// An update by `number`, or a read that returns it. For a set, the number's bits stand for elements.
struct Operation {
    is_read: bool,
    number: i64,
    outcome: Outcome,
    begin: usize,
    end: usize,
}

fn draw(count: usize, updates: [i64; 2], reads: &[i64], random: &mut Random) -> Vec<Operation> {
    let mut times: Vec<usize> = (0..2 * count).collect();
    let operation = |_| {
        let is_read = random.below(3) == 0;
        let number = if is_read { reads[random.below(reads.len())] } else { updates[random.below(2)] };
        let outcome = [Outcome::Failed, Outcome::Unknown, Outcome::Ok][random.below(5).min(2)];
        let begin = times.remove(0);
        Operation { is_read, number, outcome, begin, end: times.remove(random.below(times.len().min(4))) }
    };
    (0..count).map(operation).collect()
}

/// Whether some choice of updates gives the read's result.
fn is_explained(read: &Operation, all: &[Operation], combine: fn(i64, i64) -> i64) -> bool {
    let mut results = vec![0];
    for update in all.iter().filter(|it| !it.is_read && it.outcome != Outcome::Failed && it.begin < read.end) {
        let with_it: Vec<i64> = results.iter().map(|result| combine(*result, update.number)).collect();
        if update.outcome == Outcome::Ok && update.end < read.begin {
            results.clear();
        }
        results.extend(with_it);
    }
    results.contains(&read.number)
}

fn reads(all: &[Operation]) -> impl Iterator<Item = &Operation> {
    all.iter().filter(|it| it.is_read && it.outcome == Outcome::Ok)
}

fn compare([oracle, update, read]: [&'static str; 3], all: &[Operation], output: fn(i64) -> Value, is_valid: bool) {
    let mut teller = Teller::default();
    for time in 0..2 * all.len() {
        let (id, it) = (0..).zip(all).find(|(_, it)| it.begin == time || it.end == time).expect("all are used");
        let fact = match (it.begin == time, it.is_read) {
            (true, true) => invoke(id, read, "k"),
            (true, false) => invoke(id, update, vec!["k".into(), text(it.number)]),
            (false, _) => complete(id, it.outcome, output(it.number)),
        };
        teller.tell(1, fact);
    }
    let found = verdict(kind(oracle), &teller.facts).0;
    assert_eq!(found.is_none(), is_valid, "{found:?}\n{}", told(&teller.facts));
}

fn text(number: i64) -> Value {
    Value::Text(number.to_string())
}

#[test]
fn the_set_agrees_with_brute_force() {
    let mut valid = 0;
    each_case(3_000, 7, |steps, random| {
        let all = draw(steps.len(), [1, 2], &[0, 1, 2, 3], random);
        let keeps = |read: &Operation| reads(&all).all(|old| old.end > read.begin || old.number & !read.number == 0);
        let is_valid = reads(&all).all(|read| is_explained(read, &all, |a, b| a | b) && keeps(read));
        let members = |bits| Value::List([1, 2].into_iter().filter(|bit| bits & bit != 0).map(text).collect());
        compare(["set", "insert", "members"], &all, members, is_valid);
        valid += usize::from(is_valid);
    });
    assert!((500..2_500).contains(&valid), "{valid}");
}

#[test]
fn the_counter_agrees_with_brute_force() {
    let mut valid = 0;
    each_case(3_000, 7, |steps, random| {
        let all = draw(steps.len(), [1, -1], &[-1, 0, 1, 2], random);
        let is_valid = reads(&all).all(|read| is_explained(read, &all, |a, b| a + b));
        compare(["counter", "add", "sum"], &all, text, is_valid);
        valid += usize::from(is_valid);
    });
    assert!((500..2_500).contains(&valid), "{valid}");
}
