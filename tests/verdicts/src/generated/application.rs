//! Draws the features of `shared/orders.c`, and perhaps one mistake.

use std::collections::BTreeMap;
use std::fmt;

/// Each mistake, and the role that a report of its loss must name.
const MISTAKES: [(&str, Option<&str>); 12] = [
    ("no_sync", Some("queue")),
    ("swallow", Some("web")),
    ("early_answer", Some("web")),
    ("early_done", Some("worker")),
    ("no_lease", Some("worker")),
    ("give_up", Some("worker")),
    ("any_status", Some("worker")),
    ("deaf", Some("worker")),
    ("no_timeout", Some("worker")),
    ("no_key", None),
    ("wipe", Some("ledger")),
    ("stale", None),
];

/// An application whose right verdict is known.
pub struct Application {
    /// The variables of the program, with times in seconds:
    ///
    /// | variable | feature |
    /// |---|---|
    /// | `LEASE` | an unfinished job is handed out again after this time |
    /// | `POLL`, `BACKOFF` | the worker's wait for a job, and its longest wait after an error |
    /// | `PERIOD`, `OFFSET`, `CRON` | it works in batches; with `CRON`, it watches the clock instead of sleeping |
    /// | `JOBS` | it exits with 0 after this many |
    /// | `RATE` | the web service takes this many requests a minute |
    /// | `CONFLICT` | it answers a repeated order with 409 |
    /// | `READ_BACK` | the step asserts that its order exists |
    /// | `START`, `RECOVERY` | the queue needs this long for each start, and longer if it has a log |
    /// | `EXPIRY` | the ledger lists an order for this long |
    pub(super) variables: BTreeMap<&'static str, u64>,
    pub(super) workers: u64,
    /// Whether the ledger is an outside service.
    pub(super) is_outside: bool,
    /// Whether a plain `finally` demands an empty queue.
    pub(super) checks_queue: bool,
    /// Without one, the application is correct.
    pub mistake: Option<&'static str>,
    pub(super) culprit: Option<&'static str>,
}

/// `SplitMix64`, so that a seed names the same application in every build.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let bits = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((bits ^ (bits >> 31)) % bound as u64) as usize
    }

    fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        values[self.below(values.len())]
    }

    /// One of the values in one of `n` draws, and otherwise 0.
    fn sometimes(&mut self, n: usize, values: &[u64]) -> u64 {
        self.pick(values) * u64::from(self.below(n) == 0)
    }
}

impl Application {
    /// Odd seeds have a mistake.
    pub fn draw(seed: u64) -> Application {
        let random = &mut Random(seed);
        let drawn = random.pick(&MISTAKES);
        let (mistake, culprit) = (seed % 2 == 1).then_some(drawn).unzip();
        let is_outside = random.below(3) == 0 && mistake != Some("wipe");
        let period = random.sometimes(5, &[20, 20, 60, 3_600, 86_400]);
        let mut variables = BTreeMap::from([
            ("LEASE", random.pick(&[5, 60, 600, 14_400])),
            ("POLL", random.pick(&[2, 10, 20])),
            ("BACKOFF", random.pick(&[1, 30, 300])),
            ("PERIOD", period),
            ("OFFSET", if period >= 3_600 { random.pick(&[period / 12, period / 2]) } else { 0 }),
            ("CRON", if period >= 3_600 { random.pick(&[0, 1]) } else { 0 }),
            ("JOBS", random.sometimes(6, &[3, 10])),
            ("RATE", random.sometimes(6, &[5, 30])),
            ("CONFLICT", random.sometimes(10, &[1])),
            ("READ_BACK", random.sometimes(4, &[1]).max((mistake == Some("stale")).into())),
            ("START", random.sometimes(6, &[20, 100])),
            ("RECOVERY", random.sometimes(10, &[10, 90])),
            ("EXPIRY", if is_outside || mistake == Some("wipe") { 0 } else { random.sometimes(8, &[3_600, 21_600]) }),
        ]);
        variables.retain(|_, value| *value > 0);
        let (workers, checks_queue) = (random.pick(&[1, 1, 2]), random.below(10) == 0);
        Application { variables, workers, is_outside, checks_queue, mistake, culprit: culprit.flatten() }
    }

    /// The lines that its author could truthfully add to a scenario.
    pub(super) fn declarations(&self) -> Vec<(&'static str, String)> {
        let variable = |name| self.variables.get(name).copied().unwrap_or(0);
        let recovery = variable("START") + variable("RECOVERY") + variable("BACKOFF") + 120;
        let work = if self.checks_queue { 2 * (variable("LEASE") + variable("PERIOD")) } else { 0 };
        let mut lines = vec![("limits.liveness", format!("\"{}s\"", recovery + work))];
        lines.extend((variable("CONFLICT") > 0).then(|| ("program.client.already_accepted", "409".to_owned())));
        lines.extend(
            (variable("EXPIRY") > 0).then(|| ("program.ledger.expires", format!("\"{}s\"", variable("EXPIRY")))),
        );
        lines
    }
}

impl fmt::Display for Application {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {} workers", self.mistake.unwrap_or("correct"), self.workers)?;
        f.write_str(if self.is_outside { ", outside" } else { "" })?;
        f.write_str(if self.checks_queue { ", plain check" } else { "" })?;
        self.variables.iter().try_for_each(|(name, value)| write!(f, " {name}={value}"))
    }
}
