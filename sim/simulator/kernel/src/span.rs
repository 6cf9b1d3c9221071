//! Ranges of virtual time.

use contract::time::{Duration, nanos};

/// Later than any run gets, and small enough that sums of times do not overflow.
pub const FOREVER: u64 = u64::MAX / 8;

/// A duration drawn uniformly from `least..=most`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The shortest.
    pub least: Duration,
    /// The longest.
    pub most: Duration,
}

impl Span {
    /// From `least` to `most` milliseconds.
    pub const fn millis(least: u64, most: u64) -> Span {
        Span { least: Duration::from_millis(least), most: Duration::from_millis(most) }
    }
    /// From `least` to `most` microseconds.
    pub const fn micros(least: u64, most: u64) -> Span {
        Span { least: Duration::from_micros(least), most: Duration::from_micros(most) }
    }
    /// Always `exactly`.
    pub const fn exactly(exactly: Duration) -> Span {
        Span { least: exactly, most: exactly }
    }
    /// Draws a time in nanoseconds. No run reaches `FOREVER`, so longer times are capped there and sums cannot overflow.
    pub(crate) fn draw(self, bits: u64) -> u64 {
        crate::draw::within(bits, nanos(self.least), nanos(self.most)).min(FOREVER)
    }
    /// Like [`Span::draw`], with all octaves equally likely.
    pub(crate) fn draw_logarithmically(self, bits: u64) -> u64 {
        let (least, most) = (nanos(self.least).clamp(1, FOREVER), nanos(self.most).clamp(1, FOREVER));
        let floor = least << (bits % u64::from((most / least).ilog2() + 1));
        crate::draw::within(bits, floor, most.min(2 * floor))
    }
    /// Lets an exact time vary by half in both directions. Leaves other spans as they are.
    pub fn loosen(&mut self) {
        if self.least == self.most {
            *self = Span { least: self.least - self.least / 2, most: self.most + self.most / 2 };
        }
    }
}
