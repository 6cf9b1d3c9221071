//! Downloads and schedules with which the relay and the archive repair an account that is out of step.

mod download;
mod export;
mod schedule;
mod search;

pub use download::{Chunk, ChunkRequest, Download, FetchError};
pub use export::Export;
pub(crate) use export::invalid;
pub use schedule::Schedule;
pub use search::BlockSearch;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b':').remove(b'.').remove(b'-').remove(b'_');
/// The largest repository that is fetched by default.
pub const REPOSITORY_BYTES: u64 = 512 << 20;

/// The URL of a method of `com.atproto.sync` with one parameter.
pub fn url(server: &str, method: &str, name: &str, value: &str) -> String {
    format!("{server}/xrpc/com.atproto.sync.{method}?{name}={}", utf8_percent_encode(value, ESCAPED))
}

#[cfg(test)]
mod tests;
