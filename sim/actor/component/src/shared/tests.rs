//! Tests that an operation behaves the same in a program and in an actor.

use crate::shared::{Journal, Over, Pace, Process, Step, Stop, Tried, Turn};
use contract::{Disk, DiskError, Duration, Fact, Open};
use local_kit::FakeDisk;
use std::ops::ControlFlow::{Break, Continue};

const SECOND: Duration = Duration::from_secs(1);

fn process() -> Process {
    Process::start(1, 1)
}

fn sum(turn: &mut Turn<'_>) -> Step<u64> {
    let first = turn.random()?;
    turn.mark(Fact::new("bench.first"))?;
    turn.wait(SECOND)?;
    let second = turn.random()?;
    Ok(first * 10 + second)
}

#[test]
fn a_program_runs_an_operation_to_its_end() {
    let mut process = process();
    assert_eq!(process.run(&mut Disk::new(&mut FakeDisk::default()), sum), Ok(12));
    assert_eq!((process.now.0, process.said), (1_000_000_000, 1));
}

#[test]
fn an_actor_runs_it_turn_by_turn_with_the_same_answers_and_says_everything_once() {
    let (mut disk, mut process, mut journal) = (FakeDisk::default(), process(), Journal::default());
    let disk = &mut Disk::new(&mut disk);
    assert_eq!(process.turn(disk, &mut journal, (), sum), Err(Stop::Over(Over(SECOND))));
    let fork = journal.clone();
    assert_eq!(process.turn(disk, &mut journal, (), sum), Ok(12));
    assert_eq!((process.said, process.drawn, fork.len(), journal.len()), (1, 2, 3, 4));
}

/// Draws two numbers in a part that starts with a nested part, then a third. `runs` counts how often the outer part
/// finished.
fn in_parts(turn: &mut Turn<'_>, runs: &mut u32) -> Step<u64> {
    let both = turn.part("both", |turn| {
        let first = turn.part("one", |turn| -> Step<u64> { Ok(turn.random()?) })?;
        turn.wait(SECOND)?;
        *runs += 1;
        Step::Ok(first * 10 + turn.random()?)
    })?;
    turn.wait(SECOND)?;
    Ok(both * 10 + turn.random()?)
}

#[test]
fn a_part_that_has_returned_is_not_run_again() {
    let mut disk = FakeDisk::default();
    let disk = &mut Disk::new(&mut disk);
    assert_eq!(process().run(disk, |turn| in_parts(turn, &mut 0)), Ok(123));
    let (mut process, mut journal, mut runs) = (process(), Journal::default(), 0);
    let mut lengths = Vec::new();
    let result = loop {
        let outcome = process.turn(disk, &mut journal, (), |turn| in_parts(turn, &mut runs));
        lengths.push(journal.len());
        if let Ok(result) = outcome {
            break result;
        }
    };
    assert_eq!((result, runs, process.drawn), (123, 1, 3));
    assert_eq!(lengths, [2, 2, 3], "one answer stands for each part that has returned");
}

/// Adds up random numbers, with a wait after each, until the sum has three digits.
fn in_rounds(turn: &mut Turn<'_>) -> Step<u64> {
    let sum = turn.repeat(0, |turn, sum| {
        let sum = sum + turn.random()?;
        turn.wait(SECOND)?;
        Step::Ok(if sum < 100 { Continue(sum) } else { Break(sum) })
    })?;
    turn.wait(SECOND)?;
    Ok(sum)
}

#[test]
fn the_journal_of_a_loop_does_not_grow() {
    let mut disk = FakeDisk::default();
    let disk = &mut Disk::new(&mut disk);
    assert_eq!(process().run(disk, in_rounds), Ok(105));
    let (mut process, mut journal) = (process(), Journal::default());
    while process.turn(disk, &mut journal, (), in_rounds) != Ok(105) {
        assert!(journal.len() <= 4 && process.drawn <= 14, "{journal:?}");
    }
}

#[test]
fn a_failure_is_the_outcome_of_a_part_and_says_what_and_where() {
    let (mut disk, mut process, mut journal) = (FakeDisk::default(), process(), Journal::default());
    let disk = &mut Disk::new(&mut disk);
    for _ in 0..2 {
        let failed = process.turn(disk, &mut journal, (), |turn| turn.part("it", |turn| turn.open("gone", Open::Read)));
        let Ok(Err(failed)) = failed.tried() else { panic!("there is no such file") };
        assert_eq!(
            (failed.to_string().as_str(), failed.error),
            ("cannot open gone: no such file or directory (ENOENT)", DiskError::NotFound)
        );
        assert_eq!(journal.len(), 1);
    }
}

#[test]
fn the_pace_says_how_many_turns_an_operation_takes() {
    let operation = |turn: &mut Turn<'_>| -> Step<()> {
        turn.unlink("a")?;
        turn.stat("a")?;
        turn.now()?;
        turn.stat("b")?;
        turn.unlink("b").map(drop)
    };
    let turns = [Pace::OneCall, Pace::OneChange, Pace::Alone].map(|pace| {
        let (mut disk, mut process, mut journal) = (FakeDisk::default(), process(), Journal::default());
        let mut turn = || {
            process.turn(&mut Disk::new(&mut disk), &mut journal, (), |turn| {
                turn.pace = pace;
                operation(turn)
            })
        };
        (1..).find(|_| turn().is_ok())
    });
    assert_eq!(turns, [Some(4), Some(3), Some(1)]);
}

/// Runs two operations, the second with the journal of the first.
fn confuse(first: fn(&mut Turn<'_>) -> Step<()>, second: fn(&mut Turn<'_>) -> Step<()>) {
    let (mut disk, mut process, mut journal) = (FakeDisk::default(), process(), Journal::default());
    let disk = &mut Disk::new(&mut disk);
    let _ = process.turn(disk, &mut journal, (), first);
    let _ = process.turn(disk, &mut journal, (), second);
}

#[test]
#[should_panic(
    expected = "what: \"wall\", path: \"\", with: Nothing } where its earlier runs asked for Call { what: \"random\""
)]
fn an_operation_that_makes_another_call_is_found_out() {
    confuse(|turn| Ok(turn.random().map(drop)?), |turn| Ok(turn.wall().map(drop)?));
}

#[test]
#[should_panic(expected = "with: Facts(")]
fn an_operation_that_gives_a_fact_other_facts_is_found_out() {
    fn tell(turn: &mut Turn<'_>, count: u64) -> Step<()> {
        Ok(turn.mark_of(count, |count| contract::mark!("test.told", count = count))?)
    }
    confuse(|turn| tell(turn, 1), |turn| tell(turn, 2));
}

#[test]
#[should_panic(
    expected = "path: \"b\", with: Mode(Create) } where its earlier runs asked for Call { what: \"open\", path: \"a\""
)]
fn an_operation_that_gives_a_call_another_argument_is_found_out() {
    confuse(|turn| turn.open("a", Open::Create).map(drop), |turn| turn.open("b", Open::Create).map(drop));
}
