//! Limits that seeds lower: constants that keep their value in production, and are small in some simulated runs.
//!
//! A simulated run is too short to reach a threshold of ten thousand entries, so the code behind it would never run.

use crate::time::{Duration, nanos};

/// A type that a limit can have: an unsigned integer or a [`Duration`].
pub trait Limit: Copy {
    /// The value as a count, or in nanoseconds.
    fn to_units(self) -> u64;
    /// The inverse of [`Limit::to_units`].
    fn from_units(units: u64) -> Self;
}

macro_rules! integers {
    ($($type:ty),+) => {$(
        impl Limit for $type {
            fn to_units(self) -> u64 {
                u64::try_from(self).unwrap_or(u64::MAX)
            }
            fn from_units(units: u64) -> Self {
                Self::try_from(units).unwrap_or(Self::MAX)
            }
        }
    )+};
}
integers!(u8, u16, u32, u64, usize);

impl Limit for Duration {
    fn to_units(self) -> u64 {
        nanos(self)
    }
    fn from_units(units: u64) -> Self {
        Duration::from_nanos(units)
    }
}

/// The value of a constant in this run: itself in production, and as low as `least` in some seeds.
///
/// ```
/// # use contract::{Actor, Context, limit};
/// const COMPACT_AFTER: usize = 10_000;
///
/// fn is_due<A: Actor>(entries: usize, ctx: &mut Context<'_, A>) -> bool {
///     entries >= limit!(ctx, COMPACT_AFTER, 2)
/// }
/// ```
///
/// Every process gets the same value for the whole run, wherever it asks with the same constant and the same `least`.
#[macro_export]
macro_rules! limit {
    ($ctx:expr, $constant:path, $least:expr $(,)?) => {
        $ctx.limit(stringify!($constant), $least, $constant)
    };
}
