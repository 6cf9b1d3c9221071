//! How long it takes to find an identity, beside other tables and beside the memory alone.
//!
//! ```sh
//! cargo run --release -p stormproof-archives --features peers --example identities -- [accounts] [folder]
//! ```
//!
//! While the table is read, another thread replaces 1,000 identities a second. Nothing writes to the other tables.
//! Other work on the machine only ever adds time, so each number is the lowest of several rounds.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it measures time, with threads and files")]

mod accounts;
mod deletions;
mod flat;
mod peers;
mod rounds;

use accounts::{Accounts, Question, identity};
use archive::identities::{Identities, Name, Reader};
use archive::words::Words;
use archives::Mapped;
use contract::Wall;
use rounds::{Table, report};
use std::error::Error;
use std::hint::black_box;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{env, fs, process, thread};

const ACCOUNTS: usize = 10_000_000;
/// Others are slower to fill, or need more memory.
const PEER_ACCOUNTS_MAX: usize = 10_000_000;
const UPDATE_INTERVAL: Duration = Duration::from_millis(1);
const NOW: Wall = Wall(0);

type Shared = Arc<Mapped>;

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let count = arguments.next().map_or(Ok(ACCOUNTS), |count| count.replace('_', "").parse())?;
    let folder = arguments.next().map_or_else(env::temp_dir, PathBuf::from);
    let accounts = Accounts { count };
    let words = Identities::<Shared>::words_for(count);
    println!("{count} accounts in {:.2} GB; nanoseconds for each search", words as f64 * 8e-9);

    let path = folder.join(format!("identities-{}", process::id()));
    let file = Mapped::create(&path, words)?;
    // The file stays until it is unmapped.
    fs::remove_file(&path)?;
    measure("mapped file", &accounts, &Arc::new(file))?;
    measure("memory, with huge pages if there are any", &accounts, &Arc::new(Mapped::anonymous(words)?))?;
    if count <= PEER_ACCOUNTS_MAX {
        peers::measure(&accounts, &folder)?;
    }
    deletions::measure();
    Ok(())
}

fn measure(title: &str, accounts: &Accounts, memory: &Shared) -> Result<(), Box<dyn Error>> {
    let start = Instant::now();
    let mut identities = Identities::create(Arc::clone(memory), 7);
    for number in 0..accounts.count {
        identities.put(accounts.question(number).name, &identity(number), NOW)?;
    }
    println!("\n{title}: filled in {:.1} s", start.elapsed().as_secs_f64());
    let reader = identities.reader();
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| update(&mut identities, accounts, &stop));
        report(accounts, &reader);
        report(accounts, &Slots(memory));
        stop.store(true, Ordering::Relaxed);
    });
    report(accounts, &flat::Flat::fill(memory, accounts));
    Ok(())
}

/// Replaces identities until it is stopped.
fn update(identities: &mut Identities<Shared>, accounts: &Accounts, stop: &AtomicBool) {
    for number in accounts::draws(accounts.count) {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let stored = identities.put(accounts.question(number).name, &identity(number), NOW);
        stored.expect("the account is there already");
        thread::sleep(UPDATE_INTERVAL);
    }
}

impl Table for Reader<Shared> {
    fn name(&self) -> &'static str {
        "this table"
    }

    fn find(&self, question: &Question) -> Option<u64> {
        let found = self.get(question.name, NOW).expect("the table does not grow")?;
        Some(found.server.number().into())
    }

    fn find_many(&self, _: &[Question], names: &[Name]) -> Option<usize> {
        let mut found = Vec::with_capacity(names.len());
        self.get_many(names, NOW, &mut found).expect("the table does not grow");
        Some(black_box(found).iter().flatten().count())
    }
}

/// The same memory without a table: each question has a slot of its own, which holds its answer.
struct Slots<'m>(&'m Shared);

impl Table for Slots<'_> {
    fn name(&self) -> &'static str {
        "one read of it"
    }

    fn find(&self, question: &Question) -> Option<u64> {
        let words = self.0.words();
        let slot = (u128::from(question.bits as u64) * (words.len() as u128 / 8)) >> 64;
        Some(words[slot as usize * 8].load(Ordering::Relaxed))
    }
}
