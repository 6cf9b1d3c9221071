//! The time to look an identity up in the mapped table, beside a bare random read of the same mapping: `lookups [ACCOUNTS]`.
//!
//! Each look-up of the first kind depends on the one before, so it takes its full latency. A bare read does the same.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a measurement")]

use archive::identities::{Identities, Identity, Name, Server, Status};
use archive::words::Words;
use contract::Wall;
use std::hint::black_box;
use std::sync::atomic::Ordering;
use std::time::Instant;
use stormproof_systems::archive::real::Mapped;

const LOOKUPS: usize = 2_000_000;
const BATCH: usize = 64;
const ROUNDS: usize = 5;

fn mix(value: u64) -> u64 {
    let product = u128::from(value ^ 0x9e37_79b9_7f4a_7c15) * 0xd6e8_feb8_6659_fd93;
    (product >> 64) as u64 ^ product as u64
}

fn name(account: u64) -> anyhow::Result<Name> {
    let bits = u128::from(mix(account)) << 64 | u128::from(mix(!account));
    let letters = (0..24).map(|at| char::from(b"abcdefghijklmnopqrstuvwxyz234567"[(bits >> (5 * at)) as usize % 32]));
    Ok(Name::of(&format!("did:plc:{}", String::from_iter(letters)).parse()?))
}

/// The median of several rounds, in nanoseconds for each look-up.
fn time(mut round: impl FnMut() -> u64) -> f64 {
    let mut times = [(); ROUNDS].map(|()| {
        let began = Instant::now();
        black_box(round());
        began.elapsed()
    });
    times.sort_unstable();
    times[ROUNDS / 2].as_secs_f64() * 1e9 / LOOKUPS as f64
}

fn main() -> anyhow::Result<()> {
    let accounts: u64 = std::env::args().nth(1).map_or(Ok(10_000_000), |text| text.parse())?;
    let folder = tempfile::tempdir()?;
    let memory = Mapped::create(&folder.path().join("table"), Identities::<Mapped>::words_for(accounts as usize))?;
    let mut table = Identities::create(memory, 7);
    let identity = Identity { key: None, server: Server::default(), status: Status::Active, expires: Wall(i64::MAX) };
    for account in 0..accounts {
        table.put(name(account)?, &identity, Wall(0))?;
    }
    let wanted = (0..LOOKUPS as u64).map(|nth| name(mix(nth) % accounts)).collect::<Result<Vec<_>, _>>()?;
    // Each server's number is 0, but the processor cannot know that.
    let next = |nth: usize, found: u64| wanted[nth + found as usize];
    let server = |name| u64::from(table.get(name, Wall(0)).expect("each account is there").server.number());
    let one = time(|| (0..LOOKUPS).fold(0, |found, nth| server(next(nth, found))));
    let mut found = Vec::new();
    let many = time(|| {
        let batches = wanted.chunks(BATCH).map(|batch| {
            table.get_many(batch, Wall(0), &mut found);
            found.iter().flatten().count() as u64
        });
        batches.sum()
    });
    let words = table.memories().next().expect("a table has a memory").words();
    let place = |hash: u64| ((u128::from(hash) * words.len() as u128) >> 64) as usize;
    let bare = time(|| (0..LOOKUPS as u64).fold(0, |word, nth| words[place(mix(nth ^ word))].load(Ordering::Relaxed)));
    println!("{accounts} identities in {} MB; a bare random read takes {bare:.0} ns", size_of_val(words) / 1_000_000);
    println!("one look-up after the other: {one:.0} ns, or {:.2} times that", one / bare);
    println!("in batches of {BATCH}: {many:.0} ns each, or {:.2} times that", many / bare);
    Ok(())
}
