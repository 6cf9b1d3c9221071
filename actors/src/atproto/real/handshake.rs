//! Keeps the response to a WebSocket handshake, because the library reports a refusal without its headers.

use super::admission::{lock, wall};
use super::dial::Stream;
use super::http::named_pause;
use hyper::header::{HeaderName, HeaderValue};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio_util::io::InspectReader;

/// Headers beyond this many bytes are ignored.
const HEAD_BYTES_MAX: usize = 16 * 1024;
/// So are those beyond this count, which is hyper's default limit.
const HEADERS_MAX: usize = 100;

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
        let head = lock(&self.0);
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut response = httparse::Response::new(&mut headers);
        // Even a response that is cut off or malformed has its status, and the headers before that point.
        let _ = response.parse(&head);
        named_pause(response.code?.try_into().ok()?, &response.headers.iter().filter_map(header).collect(), wall())
    }
}

fn header(header: &httparse::Header<'_>) -> Option<(HeaderName, HeaderValue)> {
    Some((header.name.parse().ok()?, HeaderValue::from_bytes(header.value).ok()?))
}
