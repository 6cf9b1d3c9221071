//! Measures searches in a table.

use crate::accounts::{Accounts, Kind, Question};
use archive::identities::Name;
use std::hint::black_box;
use std::time::Instant;

const QUESTIONS: usize = 512_000;
const ROUNDS: usize = 5;
/// Questions that are measured together. Even, so that each one has a neighbour.
const BATCH: usize = 256;
const KINDS: [(&str, Kind); 3] = [("stored", Kind::Uniform), ("Zipf", Kind::Zipf), ("missing", Kind::Missing)];

/// Something to search.
pub trait Table {
    fn name(&self) -> &'static str;

    /// Part of the answer.
    fn find(&self, question: &Question) -> Option<u64>;

    /// How many of them were found, if the table can search for many together. Each table takes its own form of them.
    fn find_many(&self, _questions: &[Question], _names: &[Name]) -> Option<usize> {
        None
    }
}

/// Prints a line for each kind of question.
///
/// - `alone`: one search at a time, the clock read before and after it, less what that costs
/// - `chained`: the next question follows from the last answer, so nothing overlaps
/// - `in a row`: without waiting for the answer, so the processor overlaps what it can
/// - `together`: 256 questions in one call
pub fn report(accounts: &Accounts, table: &impl Table) {
    println!("{:<26}{:>24}{:>10}{:>10}{:>10}", "", "alone p50/p99/p99.9", "chained", "in a row", "together");
    let clock = percentiles(clock_spans(QUESTIONS, |_| None), 0)[0];
    for (title, kind) in KINDS {
        let questions = accounts.questions(kind, QUESTIONS);
        let mut best = [f64::MAX; 6];
        for _ in 0..ROUNDS {
            let [p50, p99, p999] =
                percentiles(clock_spans(QUESTIONS, |index| table.find(&questions[index])), clock).map(f64::from);
            let round =
                [p50, p99, p999, chained(table, &questions), row(table, &questions), together(table, &questions)];
            for (best, new) in best.iter_mut().zip(round) {
                *best = best.min(new);
            }
        }
        let [p50, p99, p999, chained, row, together] = best;
        let alone = format!("{p50:.0} / {p99:.0} / {p999:.0}");
        let together = if together == f64::MAX { "-".to_owned() } else { format!("{together:.0}") };
        println!("{:<26}{alone:>24}{chained:>10.0}{row:>10.0}{together:>10}", format!("{}, {title}", table.name()));
    }
}

fn clock_spans(count: usize, mut search: impl FnMut(usize) -> Option<u64>) -> Vec<u32> {
    let spans = (0..count).map(|index| {
        let start = Instant::now();
        black_box(search(index));
        start.elapsed().as_nanos().try_into().unwrap_or(u32::MAX)
    });
    spans.collect()
}

fn percentiles(mut spans: Vec<u32>, clock: u32) -> [u32; 3] {
    spans.sort_unstable();
    [0.5, 0.99, 0.999].map(|part| spans[(part * spans.len() as f64) as usize].saturating_sub(clock))
}

fn chained(table: &impl Table, questions: &[Question]) -> f64 {
    let mut odd = 0;
    each(questions, |batch| {
        for index in 0..batch.len() {
            // The low bit of an answer chooses between two neighbours.
            odd = table.find(&batch[index ^ odd]).unwrap_or(0) as usize & 1;
        }
    })
}

fn row(table: &impl Table, questions: &[Question]) -> f64 {
    each(questions, |batch| {
        black_box(batch.iter().filter_map(|question| table.find(question)).fold(0, u64::wrapping_add));
    })
}

fn together(table: &impl Table, questions: &[Question]) -> f64 {
    let names: Vec<Name> = questions.iter().map(|question| question.name).collect();
    if table.find_many(&questions[..1], &names[..1]).is_none() {
        return f64::MAX;
    }
    let round = |_| {
        let mut names = names.chunks(BATCH);
        each(questions, |batch| _ = black_box(table.find_many(batch, names.next().unwrap_or_default())))
    };
    // These rounds are short, so other work on the machine may cover a whole one.
    (0..4 * ROUNDS).map(round).fold(f64::MAX, f64::min)
}

/// Nanoseconds for each search: the median over all batches, so that it does not matter if some are interrupted.
fn each(questions: &[Question], mut run: impl FnMut(&[Question])) -> f64 {
    let batches = questions.chunks_exact(BATCH).map(|batch| {
        let start = Instant::now();
        run(batch);
        start.elapsed().as_nanos()
    });
    let mut spans: Vec<u128> = batches.collect();
    spans.sort_unstable();
    spans[spans.len() / 2] as f64 / BATCH as f64
}
