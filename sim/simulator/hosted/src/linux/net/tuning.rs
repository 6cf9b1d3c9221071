//! The buffer sizes that the seed draws for a process, and the settings of a connection.

use crate::outside::Outside;
use crate::packet::HEADER_BYTES;
use contract::Duration;

/// The sizes that Linux grows the buffers to, and its segments on loopback.
pub const LARGE: Sizes = Sizes { send_bytes: 4 << 20, receive_bytes: 2 << 20, segment_bytes: 65_483 };
/// The sizes that a new connection over Ethernet has on Linux. No program that works there needs more.
const SMALL: Sizes = Sizes { send_bytes: 87_040, receive_bytes: 131_072, segment_bytes: 1_448 };
/// If a process has short reads and writes, this is the mean number of transfers per short one.
const SHORT_ONE_IN: usize = 16;

#[derive(Clone, Copy)]
pub(crate) struct Sizes {
    pub send_bytes: usize,
    pub receive_bytes: usize,
    pub segment_bytes: usize,
}

/// How the network of one incarnation behaves.
pub struct Profile {
    /// For connections to other nodes.
    pub sizes: Sizes,
    /// The most data in a packet.
    pub payload_bytes: usize,
    has_short_calls: bool,
}

impl Profile {
    pub fn draw(outside: &mut Outside) -> Profile {
        let mut sizes = || if outside.random.one_in(4) { SMALL } else { LARGE };
        let sizes = Sizes { segment_bytes: sizes().segment_bytes, ..sizes() };
        let payload_bytes = outside.message_bytes.saturating_sub(HEADER_BYTES).max(1);
        Profile { sizes, payload_bytes, has_short_calls: outside.random.one_in(2) }
    }

    /// How many of `count` bytes a read or write transfers.
    #[inline]
    pub fn shorten(&self, count: usize, outside: &mut Outside) -> usize {
        let is_short = self.has_short_calls && count > 1 && outside.random.one_in(SHORT_ONE_IN);
        if is_short { 1 + outside.random.below(count - 1) } else { count }
    }
}

/// A connection's settings, from the profile and the socket's options.
#[derive(Clone, Copy)]
pub struct Tuning {
    pub send_bytes: usize,
    pub receive_bytes: usize,
    pub segment_bytes: usize,
    /// The least input that makes it readable.
    pub low_water: usize,
    pub keepalive: Option<Keepalive>,
    pub user_timeout: Option<Duration>,
}

#[derive(Clone, Copy)]
pub struct Keepalive {
    pub idle: Duration,
    pub interval: Duration,
    pub probes: u32,
}
