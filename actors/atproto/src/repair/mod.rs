//! What the relay and the archive share to repair an account that is out of step.

mod download;
mod export;
mod schedule;

pub use download::{Chunk, ChunkRequest, Download, FetchError};
pub use export::Export;
pub use schedule::Schedule;

/// The largest repository that is fetched by default.
pub const REPOSITORY_BYTES: u64 = 512 << 20;

/// The URL of a method of `com.atproto.sync` with one parameter.
pub fn url(server: &str, method: &str, name: &str, value: &str) -> String {
    let mut url = format!("{server}/xrpc/com.atproto.sync.{method}?{name}=");
    for byte in value.bytes() {
        if byte.is_ascii_alphanumeric() || b":.-_".contains(&byte) {
            url.push(char::from(byte));
        } else {
            url += &format!("%{byte:02X}");
        }
    }
    url
}

#[cfg(test)]
mod tests;
