//! How fast to ask a server that limits its readers without saying how.
//!
//! A limit can only be found by exceeding it, and each attempt costs refusals. If one request in a hundred may be
//! refused, there can be one attempt in a hundred requests at most. At two requests a second, that is one in 50 s, so
//! no reader could find every new limit there within a minute.
//!
//! ```text
//!            few enough were refused                refused
//!   Steady ---------------------------> Climbing -----------> Searching: halves the range that holds the limit
//!      ^                                    |                     |
//!      +--- refused as early as usual ------+                     |
//!      +------------- the range is small enough ------------------+
//! ```
//!
//! [`Pace`] promises this for limits from 2 to 500 requests a second that change by a factor of up to 8:
//!
//! - It finds a new limit within 60 s, or within the time of 500 requests at the lower of the old and the new limit.
//! - From then on, at least 90 % of the requests that the limit allows are accepted, counted over two minutes.
//! - From then on, less than 1 % of its requests are refused, counted over 3,000 requests.
//!
//! It does so if the server counts requests in windows of a second, and also if readers can save up requests (a token
//! bucket), but no more than a second's. If the server counts over minutes, or if the network delays some requests by
//! 50 ms more than others, few requests are refused, but the rate may stay far below the limit.

use contract::{Duration, Time};

/// The longest time over which a server adds up requests.
const WINDOW: Duration = Duration::from_secs(1);
/// Rates are in requests per 1,000 s.
const PER_SECOND: u64 = 1_000;
const RATE_MIN: u64 = PER_SECOND / 10;
const RATE_MAX: u64 = 10_000 * PER_SECOND;
/// The search ends when the refused rate is at most this many percent of the allowed one.
const PRECISION: u64 = 109;
/// For each refusal, so many requests are sent before the next climb.
const REQUESTS_PER_REFUSAL: u64 = 170;
/// The next climb waits for no more requests and no more time than this. A search that ended too low is corrected then.
const REQUESTS_MAX: u64 = 600;
const STEADY_MAX: Duration = Duration::from_secs(30);
const STEADY_MIN: Duration = Duration::from_secs(10);
/// By how many percent the rate falls when it is no longer allowed. Doubles until a rate is accepted.
const CUT: u64 = 6;
const CUT_MAX: u64 = 50;
/// A reader that is later than this does not use its rate, so the replies say nothing about the limit.
const LATE: Duration = Duration::from_millis(50);

/// When to send the next request.
#[derive(Clone, Debug)]
pub struct Pace {
    due: Time,
    rate: u64,
    /// When this rate began. Answers to earlier requests say nothing about it.
    since: Time,
    /// Requests that were accepted at this rate.
    accepted: u64,
    /// The highest rate that seems to be allowed.
    allowed: u64,
    phase: Phase,
    cut: u64,
    /// All requests since the last climb began, and the refused ones.
    sent: u64,
    refused: u64,
    /// The rate from which the last climb began.
    bottom: u64,
    /// How many requests are accepted during a climb if the limit has not changed.
    usual: u64,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    /// The limit is known since that time.
    Steady(Time),
    /// Raises the rate by `step` percent again and again, until it is refused.
    Climbing { began: Time, accepted: u64, step: u64 },
    /// The limit is between the allowed rate and `refused`. `climbed` requests were accepted during the climb.
    Searching { refused: u64, climbed: u64 },
}

impl Pace {
    /// Starts with a rate, in requests a second, that any server allows.
    pub fn new(rate: u32, now: Time) -> Self {
        let rate = u64::from(rate) * PER_SECOND;
        Pace {
            due: now,
            rate: rate.clamp(RATE_MIN, RATE_MAX),
            since: now,
            accepted: 0,
            allowed: rate,
            phase: Phase::Climbing { began: now, accepted: 0, step: 50 },
            cut: CUT,
            sent: 0,
            refused: 0,
            bottom: 0,
            usual: 0,
        }
    }

    /// When the next request is due.
    pub fn due(&self) -> Time {
        self.due
    }

    /// Notes that a request is sent.
    pub fn sent(&mut self, now: Time) {
        self.sent += 1;
        if now.since(self.due) > LATE {
            self.since = now;
            self.accepted = 0;
        }
        let interval = Duration::from_nanos(1_000_000_000 * PER_SECOND / self.rate);
        self.due = self.due.max(now - LATE) + interval;
    }

    /// Notes that the request of the time `sent` was accepted.
    pub fn accepted(&mut self, sent: Time, now: Time) {
        if let Phase::Climbing { accepted, .. } = &mut self.phase {
            *accepted += 1;
        }
        if sent < self.since {
            return;
        }
        self.accepted += 1;
        // Just above the limit, saved requests last longer.
        let is_close = matches!(self.phase, Phase::Searching { .. }) && self.allowed == self.bottom;
        let (requests, windows) = if is_close { (64, 8) } else { (16, 2) };
        if self.accepted >= requests && now.since(self.since) >= windows * WINDOW {
            self.pass(now);
        }
    }

    /// Notes that the request of the time `sent` was refused.
    pub fn refused(&mut self, sent: Time, now: Time) {
        self.refused += 1;
        if sent < self.since {
            return;
        }
        let refused = self.rate;
        match self.phase {
            Phase::Climbing { began, accepted, .. } => {
                // A token bucket's savings explain a second's requests, but no more.
                let span = (now.since(began) + WINDOW).as_millis() as u64;
                let certain = accepted * 1_000 * PER_SECOND / span;
                self.allowed = self.allowed.max(certain.min(percent(refused, 95)));
                if self.allowed > self.bottom {
                    self.search(refused, accepted, now);
                } else if accepted <= self.usual {
                    self.settle(now);
                } else {
                    self.phase = Phase::Searching { refused, climbed: accepted };
                    self.set_rate(percent(self.allowed, 108), now);
                }
            }
            Phase::Searching { climbed, .. } if refused > self.allowed => self.search(refused, climbed, now),
            Phase::Steady(_) | Phase::Searching { .. } => return self.fall(now),
        }
        // A window that was filled at this rate ends after this time.
        let rest = 1_000_000_000 * refused.saturating_sub(self.allowed) / refused;
        self.pause(Duration::from_nanos(rest), now);
    }

    /// The present rate seems to be allowed.
    fn pass(&mut self, now: Time) {
        self.cut = CUT;
        match self.phase {
            Phase::Steady(since) => {
                let steady = now.since(since);
                let is_paid = self.sent > REQUESTS_PER_REFUSAL * self.refused;
                if steady > STEADY_MIN && (is_paid || self.sent > REQUESTS_MAX && steady > STEADY_MAX) {
                    self.sent = 0;
                    self.refused = 0;
                    self.bottom = self.allowed;
                    self.phase = Phase::Climbing { began: now, accepted: 0, step: 10 };
                    self.set_rate(percent(self.allowed, 110), now);
                }
            }
            Phase::Climbing { began, accepted, step } => {
                let step = (2 * step).min(100);
                self.phase = Phase::Climbing { began, accepted, step };
                self.set_rate(percent(self.rate, 100 + step), now);
            }
            Phase::Searching { refused, climbed } => {
                self.allowed = self.rate;
                self.search(refused, climbed, now);
            }
        }
    }

    /// Tries the middle of the range that holds the limit, unless the range is small.
    fn search(&mut self, refused: u64, climbed: u64, now: Time) {
        if refused > percent(self.allowed, PRECISION) {
            self.phase = Phase::Searching { refused, climbed };
            return self.set_rate(self.allowed.midpoint(refused).min(percent(self.allowed, 150)), now);
        }
        self.usual = if self.allowed == self.bottom { self.usual.max(climbed) } else { 0 };
        if !(percent(self.bottom, 80)..=percent(self.bottom, 125)).contains(&self.allowed) {
            // Refusals are the price of a new limit, and it may still be wrong by some percent.
            self.sent = 0;
            self.refused = 1;
        }
        self.settle(now);
    }

    fn settle(&mut self, now: Time) {
        self.phase = Phase::Steady(now);
        self.set_rate(self.allowed, now);
    }

    /// The limit is lower than it was.
    fn fall(&mut self, now: Time) {
        self.phase = Phase::Searching { refused: self.rate, climbed: 0 };
        self.set_rate(percent(self.rate, 100 - self.cut), now);
        self.allowed = self.rate;
        self.cut = (2 * self.cut).min(CUT_MAX);
        self.pause(WINDOW, now);
    }

    fn set_rate(&mut self, rate: u64, now: Time) {
        self.rate = rate.clamp(RATE_MIN, RATE_MAX);
        self.since = self.due.max(now);
        self.accepted = 0;
    }

    fn pause(&mut self, pause: Duration, now: Time) {
        self.due = self.due.max(now + pause);
        self.since = self.due;
    }
}

fn percent(rate: u64, percent: u64) -> u64 {
    rate * percent / 100
}
