//! Reads the body of an HTTP response, and decompresses it in small steps so that limits apply to the decompressed size.

use flate2::write::MultiGzDecoder;
use http_body_util::BodyExt;
use hyper::Response;
use hyper::body::{Buf, Bytes, Incoming};
use hyper::header::CONTENT_ENCODING;
use std::io::{self, Write};

pub(crate) struct Body {
    incoming: Incoming,
    /// The decoder of a compressed body, until that has ended.
    gzip: Option<MultiGzDecoder<Vec<u8>>>,
    /// Bytes that have arrived and are not decoded yet.
    pending: Bytes,
}

impl Body {
    pub(crate) fn decoding(response: Response<Incoming>) -> Response<Body> {
        let encoding = response.headers().get(CONTENT_ENCODING).map(|name| name.as_bytes().to_ascii_lowercase());
        let gzip = matches!(encoding.as_deref(), Some(b"gzip" | b"x-gzip")).then(|| MultiGzDecoder::new(Vec::new()));
        response.map(|incoming| Body { incoming, gzip, pending: Bytes::new() })
    }

    /// The next bytes, which may be none, or `None` at the end. Cancelling the future loses nothing.
    pub(crate) async fn next(&mut self) -> io::Result<Option<Bytes>> {
        while self.pending.is_empty() {
            match self.incoming.frame().await {
                Some(frame) => self.pending = frame.map_err(io::Error::other)?.into_data().unwrap_or_default(),
                None => return self.gzip.take().map(|gzip| gzip.finish().map(Bytes::from)).transpose(),
            }
        }
        let Some(gzip) = &mut self.gzip else { return Ok(Some(std::mem::take(&mut self.pending))) };
        // One write consumes only as much as fills the decoder's own buffer.
        match gzip.write(&self.pending)? {
            0 => return Err(io::Error::other("the response is not valid gzip")),
            consumed => self.pending.advance(consumed),
        }
        Ok(Some(std::mem::take(gzip.get_mut()).into()))
    }

    pub(crate) async fn read_to_end(mut self, bytes_max: usize) -> io::Result<Bytes> {
        let mut all = Vec::new();
        while let Some(bytes) = self.next().await? {
            if all.len() + bytes.len() > bytes_max {
                return Err(io::Error::other(format!("the response has more than {bytes_max} bytes")));
            }
            all.extend_from_slice(&bytes);
        }
        Ok(all.into())
    }
}
