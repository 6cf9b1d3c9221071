//! Keeps the response to a WebSocket handshake, because the library reports a refusal without its headers.

use crate::admission::{lock, wall};
use crate::dial::Stream;
use crate::http::named_pause;
use hyper::header::{HeaderName, HeaderValue};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio_util::io::InspectReader;

/// Headers beyond this many bytes are ignored.
const HEAD_BYTES_MAX: usize = 16 * 1024;

pub(crate) type Recorded = InspectReader<Stream, Box<dyn FnMut(&[u8]) + Send + Sync>>;

/// The first bytes that a server has sent. Dropping this ends the recording.
#[derive(Default)]
pub(crate) struct ResponseHead(Arc<Mutex<Vec<u8>>>);

impl ResponseHead {
    pub(crate) fn record(&self, stream: Stream) -> Recorded {
        let head = Arc::downgrade(&self.0);
        let copy = move |bytes: &[u8]| {
            let Some(head) = head.upgrade() else { return };
            let mut head = lock(&head);
            let room = HEAD_BYTES_MAX - head.len();
            head.extend(bytes.iter().take(room));
        };
        InspectReader::new(stream, Box::new(copy))
    }

    /// The pause that the response asks for.
    pub(crate) fn pause(&self) -> Option<Duration> {
        let head = String::from_utf8_lossy(&lock(&self.0)).into_owned();
        let mut lines = head.lines().take_while(|line| !line.is_empty());
        let status = lines.next()?.split(' ').nth(1)?.parse().ok()?;
        named_pause(status, &lines.filter_map(header).collect(), wall())
    }
}

fn header(line: &str) -> Option<(HeaderName, HeaderValue)> {
    let (name, value) = line.split_once(':')?;
    Some((name.parse().ok()?, value.trim().parse().ok()?))
}
