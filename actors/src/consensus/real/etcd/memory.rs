//! Limits the size of all responses together, from their first row until their last byte is sent.

use super::Result;
use hyper::body::{Body, Bytes, Frame};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use tonic::Status;

/// A response of up to this many bytes is always served, so that large reads cannot end leases.
const SMALL_BYTES: usize = 16 << 10;

/// The budget of a server, in bytes.
#[derive(Clone)]
pub(super) struct Memory {
    used: Arc<AtomicUsize>,
    most: usize,
}

/// The share of one response. Dropping it frees that share.
pub(super) struct Room {
    memory: Memory,
    bytes: usize,
}

impl Memory {
    pub(super) fn new(most: usize) -> Memory {
        Memory { used: Arc::default(), most }
    }

    pub(super) fn room(&self) -> Room {
        Room { memory: self.clone(), bytes: 0 }
    }

    fn count(&self, bytes: Bytes) -> Bytes {
        if bytes.len() <= SMALL_BYTES {
            return bytes;
        }
        let mut room = self.room();
        room.count(bytes.len());
        Bytes::from_owner(Unsent { bytes, _room: room })
    }
}

impl Room {
    pub(super) fn take(&mut self, bytes: usize) -> Result<()> {
        let used = self.count(bytes);
        if self.bytes > self.memory.most {
            return Err(Status::resource_exhausted("the response is too large: read fewer keys"));
        }
        if used > self.memory.most && self.bytes > SMALL_BYTES {
            return Err(Status::resource_exhausted("too many large responses are being sent: try again"));
        }
        Ok(())
    }

    /// Returns the size of all responses.
    fn count(&mut self, bytes: usize) -> usize {
        self.bytes += bytes;
        self.memory.used.fetch_add(bytes, Ordering::Relaxed) + bytes
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        self.memory.used.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// A body whose large frames count until the connection has sent them, however slowly its client reads.
pub(super) struct Counted {
    pub(super) body: tonic::body::Body,
    pub(super) memory: Memory,
}

struct Unsent {
    bytes: Bytes,
    _room: Room,
}

impl AsRef<[u8]> for Unsent {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Body for Counted {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>>>> {
        let polled = Pin::new(&mut self.body).poll_frame(context);
        polled.map_ok(|frame| frame.map_data(|bytes| self.memory.count(bytes)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsent_bytes_keep_out_large_responses_but_not_small_ones() {
        let memory = Memory::new(100_000);
        let rest = memory.count(vec![0; 99_999].into()).split_off(50_000);
        assert!(memory.room().take(SMALL_BYTES + 1).is_err() && memory.room().take(SMALL_BYTES).is_ok());
        drop(rest);
        assert!(memory.room().take(100_000).is_ok() && memory.room().take(100_001).is_err());
    }
}
