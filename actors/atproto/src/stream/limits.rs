//! How many events a relay accepts from a server. Beyond that the server waits, so nothing is lost.
//!
//! A server can use up a whole period's events at once. Then it gets new ones evenly. Each account adds to the limits.

use contract::{Duration, Time};

component::config! {
    /// The limits for a server without accounts. The defaults are those of the network's largest relay.
    pub struct Config {
        /// One more for every thousand accounts.
        per_second: u64 = count(50, 1..=1_000_000, "events of a server that are accepted in a second"),
        /// One more for each account.
        per_hour: u64 = count(2_500, 1..=1_000_000_000, "events of a server that are accepted in an hour"),
        /// Ten more for each account.
        per_day: u64 = count(20_000, 1..=1_000_000_000, "events of a server that are accepted in a day"),
    }
}

/// A server's use of its limits.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    /// How many accounts the server has.
    pub accounts: u64,
    /// For each period: when the server could again send a whole period's events at once.
    unused: [Time; 3],
}

impl Limits {
    /// Counts an event.
    pub fn count(&mut self, config: &Config, now: Time) {
        let each = self.each(config);
        for (unused, (_, each)) in self.unused.iter_mut().zip(each) {
            *unused = (*unused).max(now) + each;
        }
    }

    /// How long the server has to wait before its next event is accepted.
    pub fn wait(&self, config: &Config, now: Time) -> Option<Duration> {
        let waits = self.unused.iter().zip(self.each(config)).map(|(unused, (period, each))| {
            let full = (*unused).max(now) + each;
            full.since(now).saturating_sub(period)
        });
        waits.max().filter(|wait| !wait.is_zero())
    }

    /// Each period, and its part for one event.
    fn each(&self, config: &Config) -> [(Duration, Duration); 3] {
        let accounts = self.accounts;
        let second = (1, config.per_second + accounts / 1_000);
        let hour = (3_600, config.per_hour + accounts);
        let day = (86_400, config.per_day + 10 * accounts);
        [second, hour, day].map(|(seconds, events)| {
            let period = Duration::from_secs(seconds);
            (period, period / u32::try_from(events).unwrap_or(u32::MAX))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many events pass within the first seconds, if the server always has more.
    fn passed(config: &Config, accounts: u64, seconds: u64) -> u64 {
        let (mut limits, mut now, mut count) = (Limits { accounts, ..Limits::default() }, Time::ZERO, 0);
        while now < Time::ZERO + Duration::from_secs(seconds) {
            match limits.wait(config, now) {
                Some(wait) => now = now + wait,
                None => {
                    limits.count(config, now);
                    count += 1;
                }
            }
        }
        count
    }

    #[test]
    fn each_limit_holds_in_its_turn() {
        let config = Config { per_second: 50, per_hour: 2_500, per_day: 20_000 };
        assert_eq!(passed(&config, 0, 1), 99, "a second's events at once, and those of the first second");
        // The hour's events last for 50 seconds. After that, there is one every 1.44 seconds.
        assert_eq!(passed(&config, 0, 600), 2_500 + 416);
        // After the first day, the day's limit is the only one that counts.
        let days = |days: u64| passed(&config, 0, days * 86_400);
        assert_eq!(days(3) - days(2), 20_000);
        assert_eq!(passed(&config, 10_000, 1), 120);
    }
}
