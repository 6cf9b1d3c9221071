//! A reader against limits that it does not know.

use atproto::crawler::pace::Pace;
use contract::{Duration, Time};
use proptest::collection::vec;
use proptest::prelude::{Just, ProptestConfig, Strategy, prop_assert, prop_oneof, proptest};
use std::collections::BTreeSet;

const SECOND: u64 = 1_000_000_000;

/// How a server counts.
#[derive(Clone, Copy, Debug)]
enum Limiter {
    /// In windows of a second. The last window, and its requests.
    Window { number: u64, count: u64 },
    /// Readers save up requests for up to `most` milliseconds. What is saved, in nanoseconds, and since when.
    Bucket { most: u64, saved: u64, at: u64 },
}

impl Limiter {
    fn allows(&mut self, limit: u64, now: u64) -> bool {
        match self {
            Limiter::Window { number, count } => {
                if *number != now / SECOND {
                    (*number, *count) = (now / SECOND, 0);
                }
                *count += 1;
                *count <= limit
            }
            Limiter::Bucket { most, saved, at } => {
                let interval = SECOND / limit;
                *saved = (*saved + now - *at).min((*most * 1_000_000).max(2 * interval));
                *at = now;
                let has_enough = *saved >= interval;
                *saved -= if has_enough { interval } else { 0 };
                has_enough
            }
        }
    }
}

/// A reader that keeps to its pace, and its server.
struct Run {
    pace: Pace,
    limiter: Limiter,
    /// The longest time until a reply, in milliseconds.
    latency: u64,
    now: u64,
    /// Requests on their way: when the reply comes, when they were sent, and whether they were accepted.
    open: BTreeSet<(u64, u64, bool)>,
    random: u64,
}

impl Run {
    fn new(limiter: Limiter, latency: u64, random: u64) -> Run {
        Run { pace: Pace::new(2, Time::ZERO), limiter, latency, now: 0, open: BTreeSet::new(), random }
    }

    /// Runs for some seconds. Returns how many requests were accepted and refused.
    fn run(&mut self, limit: u64, seconds: u64) -> (u64, u64) {
        let (mut accepted, mut refused, end) = (0, 0, self.now + seconds * SECOND);
        loop {
            let due = self.pace.due().0.max(self.now);
            if let Some(&(at, sent, was_accepted)) = self.open.first().filter(|open| open.0 <= due.min(end)) {
                self.open.pop_first();
                self.now = at;
                let heard = if was_accepted { Pace::accepted } else { Pace::refused };
                heard(&mut self.pace, Time(sent), Time(at));
            } else if due >= end {
                self.now = end;
                return (accepted, refused);
            } else {
                self.now = due;
                let is_allowed = self.limiter.allows(limit, due);
                *(if is_allowed { &mut accepted } else { &mut refused }) += 1;
                self.random =
                    self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                let latency = 1 + (self.random >> 33) % self.latency;
                self.open.insert((due + latency * 1_000_000, due, is_allowed));
                self.pace.sent(Time(due));
            }
        }
    }
}

fn limiters() -> impl Strategy<Value = Limiter> {
    let bucket = |most| Limiter::Bucket { most, saved: most * 1_000_000, at: 0 };
    prop_oneof![Just(Limiter::Window { number: 0, count: 0 }), (0..=1_000_u64).prop_map(bucket)]
}

/// From 2 to 500, each order of magnitude equally often.
fn limits() -> impl Strategy<Value = u64> {
    (1..9_u32, 0..1_000_u64).prop_map(|(power, part)| ((1 << power) * (1_000 + part) / 1_000).min(500))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_hidden_limit_is_found_and_followed(
        limiter in limiters(),
        latency in 1..=300_u64,
        first in limits(),
        changes in vec((125..=8_000_u64, 0..60_u64), 1..5),
        random: u64,
    ) {
        let mut run = Run::new(limiter, latency, random);
        let (mut before, mut limit) = (2, first);
        for (factor, seconds) in changes {
            run.run(limit, (500 / limit.min(before)).max(60));
            let (mut sent, mut all_refused) = (0, 0);
            while sent < 3_000 {
                let (accepted, refused) = run.run(limit, 120);
                prop_assert!(accepted * 10 >= limit * 120 * 9, "{accepted} of {} after {before}", limit * 120);
                (sent, all_refused) = (sent + accepted + refused, all_refused + refused);
            }
            prop_assert!(all_refused * 100 < sent, "{all_refused} of {sent} refused at {limit} after {before}");
            run.run(limit, seconds);
            (before, limit) = (limit, (limit * factor / 1_000).clamp(2, 500));
        }
    }
}

#[test]
fn a_reader_that_pauses_learns_nothing_from_it() {
    let mut run = Run::new(Limiter::Window { number: 0, count: 0 }, 10, 1);
    run.run(50, 120);
    let mut pace = run.pace;
    let mut now = Time(run.now);
    for _ in 0..1_000 {
        now = now + Duration::from_secs(5);
        pace.sent(now);
        pace.accepted(now, now);
    }
    let before = pace.due();
    for _ in 0..100 {
        pace.sent(pace.due());
    }
    let span = pace.due().since(before);
    assert!(span > Duration::from_millis(1_800), "100 requests in {span:?}");
}
