//! Reading and writing frames, and the control frames: greetings, heartbeats and traces.
//!
//! Both sides use [`contract::codec::Frame`]. The dialling side greets first; the listening side checks the greeting and
//! answers it. A peer's connection carries messages only from the dialling side; the other direction carries heartbeats,
//! which tell a slow peer from a dead one. A client's connection carries messages both ways.

use crate::planted::{self, Defect};
use crate::problems::Problem;
use crate::stats::End;
use contract::codec::{self, BODY_MAX, FRAME_HEADER, Frame};
use contract::{Duration, ProcessId, Protocol};
use serde::{Deserialize, Serialize};
use std::{fmt, io};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

/// The number of a request that is followed through all processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trace(pub u64);

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The receiving half of a connection.
pub(crate) type ReadHalf = Box<dyn AsyncRead + Send + Unpin>;
/// The sending half of a connection.
pub(crate) type WriteHalf = Box<dyn AsyncWrite + Send + Unpin>;

/// Splits a connection into its two directions.
pub(crate) fn halves(stream: impl AsyncRead + AsyncWrite + Send + 'static) -> (ReadHalf, WriteHalf) {
    let (reader, writer) = tokio::io::split(stream);
    (Box::new(reader), Box::new(writer))
}

/// Classifies a read error.
pub(crate) fn ended(error: &io::Error) -> End {
    match error.kind() {
        // TLS says this of a peer that closes without a word, as ours do: frames show whether something is missing.
        io::ErrorKind::UnexpectedEof => End::Closed,
        io::ErrorKind::InvalidData => End::Tls,
        _ => End::System,
    }
}

/// The receiver of what a client sends: the first process of the node that accepts the message.
pub(crate) const ANYONE: ProcessId = ProcessId(u32::MAX);

/// The protocol of [`Greeting`].
pub(crate) const GREETING: Protocol = Protocol::of("host.greeting/1");
/// The protocol of [`NamedGreeting`] and [`NamedAnswer`].
pub(crate) const NAMED_GREETING: Protocol = Protocol::of("host.greeting/2");
/// If its greeting by name goes unanswered, a node of 0.1.2 greets by number, and sends a heartbeat with this body
/// before any message. Its numbers may differ from ours, so we close that connection, and it tries by name again.
pub(crate) const KNOWS_NAMES: &[u8] = b"host.greeting/2";
/// The protocol of heartbeats. Their body is empty, a [cookie](crate::gate), a [layout](crate::layouts) or [`KNOWS_NAMES`].
pub(crate) const HEARTBEAT: Protocol = Protocol::of("host.heartbeat/1");

/// The protocol in which both sides prove that they can read [the node's key](crate::owner), before they greet.
pub(crate) const PROOF: Protocol = Protocol::of("host.proof/1");

/// The protocol of traces. The body is the number of the request to which the next frame belongs.
pub(crate) const TRACE: Protocol = Protocol::of("host.trace/1");

/// A TLS handshake record begins with its content type and the major version (RFC 8446, section 5.1).
const TLS_HANDSHAKE: &[u8] = &[22, 3];
/// The fatal TLS alert `handshake_failure`.
pub(crate) const TLS_ALERT: &[u8] = &[21, 3, 3, 0, 2, 2, 40];

/// Free space in the buffer before each read.
const READ_CHUNK: usize = 64 * 1024;

/// The body of the first frame in each direction. The frame itself names sender and receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Greeting {
    /// Distinguishes clusters on one network.
    pub(crate) cluster: u64,
    /// The sender's incarnation, from 1.
    pub(crate) incarnation: u32,
}

impl Greeting {
    pub(crate) fn of(frame: &Frame) -> Option<Greeting> {
        codec::decode(&frame.body).ok().filter(|_| frame.protocol == GREETING)
    }
}

/// The first frame of a node that knows its peers by name.
#[derive(Debug, Serialize, Deserialize)]
pub struct NamedGreeting {
    pub(crate) cluster: u64,
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) digest: u64,
}

/// The answer to a [`NamedGreeting`].
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum NamedAnswer {
    /// Both sides number their processes alike.
    SameNumbers,
    /// The listening side knows these processes, in the order of their numbers.
    OtherNumbers(Vec<String>),
    /// The listening side closes the connection for this reason.
    Refused(Problem),
}

/// Returns the frame of a [`NamedGreeting`] or a [`NamedAnswer`].
pub(crate) fn named(from: ProcessId, to: ProcessId, body: &impl Serialize) -> Result<Vec<u8>, End> {
    Ok(control(from, to, NAMED_GREETING, codec::encode(body)?))
}

/// The bytes of a greeting.
pub(crate) fn greeting(from: ProcessId, to: ProcessId, greeting: Greeting) -> Vec<u8> {
    let body = codec::encode(&greeting).unwrap_or_default();
    assert!(!body.is_empty(), "two numbers can be encoded");
    control(from, to, GREETING, body)
}

/// The bytes of a step in the exchange of proofs.
pub(crate) fn proof(body: Vec<u8>) -> Vec<u8> {
    control(ANYONE, ANYONE, PROOF, body)
}

/// The bytes of a heartbeat.
pub(crate) fn heartbeat(from: ProcessId, to: ProcessId) -> Vec<u8> {
    control(from, to, HEARTBEAT, Vec::new())
}

/// The bytes of a heartbeat that carries a cookie.
pub(crate) fn cookie(from: ProcessId, to: ProcessId, cookie: Vec<u8>) -> Vec<u8> {
    control(from, to, HEARTBEAT, cookie)
}

/// The bytes of a heartbeat that announces a layout.
pub(crate) fn announcement(from: ProcessId, to: ProcessId, body: Vec<u8>) -> Vec<u8> {
    control(from, to, HEARTBEAT, body)
}

/// The bytes that go before a frame which belongs to the request `trace`; none if it belongs to no request.
pub(crate) fn trace(from: ProcessId, to: ProcessId, trace: Option<Trace>) -> Vec<u8> {
    trace.map_or_default(|Trace(number)| control(from, to, TRACE, number.to_le_bytes().to_vec()))
}

/// The next frame, and the request to which it belongs.
pub(crate) async fn receive_traced<R: AsyncRead + Unpin>(
    reader: &mut FrameReader<R>,
    idle: Duration,
) -> Result<(Frame, Option<Trace>), End> {
    let frame = receive(reader, idle).await?;
    if frame.protocol != TRACE {
        return Ok((frame, None));
    }
    let number = frame.body.try_into().map_err(|_| End::Garbage)?;
    Ok((receive(reader, idle).await?, Some(Trace(u64::from_le_bytes(number)))))
}

fn control(from: ProcessId, to: ProcessId, protocol: Protocol, body: Vec<u8>) -> Vec<u8> {
    let mut bytes = Vec::new();
    let written = Frame { from, to, protocol, body }.write(&mut bytes);
    assert!(written.is_ok(), "a control frame is short");
    bytes
}

/// The next frame, or why the connection has ended. A peer that is silent for longer than `idle` is given up.
pub(crate) async fn receive<R: AsyncRead + Unpin>(reader: &mut FrameReader<R>, idle: Duration) -> Result<Frame, End> {
    // Most frames arrive together with others, and need no timer.
    if let Some(frame) = reader.buffered()? {
        return Ok(frame);
    }
    let idle = if planted::has(Defect::NoIdleTimeout) { Duration::from_secs(3600) } else { idle };
    let heard = timeout(idle, reader.next()).await;
    heard.map_err(|_| End::IdleTimeout)??.ok_or(End::Closed)
}

/// Writes all of `bytes`. Fails if that takes longer than `limit`.
pub(crate) async fn write<W: AsyncWrite + Unpin>(writer: &mut W, bytes: &[u8], limit: Duration) -> Result<(), End> {
    let written = async {
        writer.write_all(bytes).await?;
        writer.flush().await
    };
    match timeout(limit, written).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_)) => Err(End::System),
        Err(_) => Err(End::WriteTimeout),
    }
}

/// Reads frames from a byte stream. Buffers at most one frame and one chunk, whatever a length field claims.
#[derive(Debug)]
pub(crate) struct FrameReader<R> {
    stream: R,
    buffer: Vec<u8>,
    /// Bytes at the front of the buffer that belong to frames already returned.
    used: usize,
}

impl<R: AsyncRead + Unpin> FrameReader<R> {
    pub(crate) fn new(stream: R) -> Self {
        FrameReader { stream, buffer: Vec::new(), used: 0 }
    }

    /// Whether the bytes that are no frame begin a TLS handshake.
    pub(crate) fn is_at_tls_handshake(&self) -> bool {
        self.buffer[self.used..].starts_with(TLS_HANDSHAKE)
    }

    /// The next frame, if all of it has been read from the stream.
    fn buffered(&mut self) -> Result<Option<Frame>, End> {
        let Some((frame, len)) = Frame::read(&self.buffer[self.used..])? else { return Ok(None) };
        self.used += len;
        Ok(Some(frame))
    }

    /// The next frame; `None` if the stream ended between two frames. Cancel safe. After an error the stream is
    /// unusable.
    pub(crate) async fn next(&mut self) -> Result<Option<Frame>, End> {
        loop {
            if let Some(frame) = self.buffered()? {
                return Ok(Some(frame));
            }
            self.buffer.drain(..self.used);
            self.used = 0;
            assert!(self.buffer.len() < FRAME_HEADER + BODY_MAX, "a whole frame would have been taken");
            self.buffer.reserve(READ_CHUNK);
            match self.stream.read_buf(&mut self.buffer).await.map_err(|error| ended(&error)) {
                Ok(0) | Err(End::Closed) if self.buffer.is_empty() => return Ok(None),
                Ok(0) | Err(End::Closed) => return Err(End::Torn),
                // A peer that closes with unread heartbeats resets the connection.
                Err(End::System) if !self.buffer.is_empty() => return Err(End::Torn),
                Ok(_) => {}
                Err(end) => return Err(end),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(body: &[u8]) -> Frame {
        Frame { from: ProcessId(1), to: ProcessId(2), protocol: Protocol(3), body: body.to_vec() }
    }

    async fn read_all(bytes: &[u8], chunk: usize) -> (Vec<Frame>, Result<(), End>) {
        let (mut near, far) = tokio::io::duplex(chunk);
        let bytes = bytes.to_vec();
        let writer = tokio::spawn(async move { near.write_all(&bytes).await });
        let mut reader = FrameReader::new(far);
        let mut frames = Vec::new();
        let end = loop {
            match reader.next().await {
                Ok(Some(frame)) => frames.push(frame),
                Ok(None) => break Ok(()),
                Err(end) => break Err(end),
            }
        };
        drop(reader);
        let _ = writer.await;
        (frames, end)
    }

    #[tokio::test]
    async fn frames_survive_any_chunking_and_every_cut_is_torn() {
        let mut bytes = Vec::new();
        let sent = [frame(b""), frame(&[7; 300]), frame(b"last")];
        for frame in &sent {
            frame.write(&mut bytes).unwrap();
        }
        for chunk in [1, 2, 27, 64, 4096] {
            assert_eq!(read_all(&bytes, chunk).await, (sent.to_vec(), Ok(())));
        }
        let boundaries = [0, FRAME_HEADER, 2 * FRAME_HEADER + 300, bytes.len()];
        for cut in 0..bytes.len() {
            let (frames, end) = read_all(&bytes[..cut], 4096).await;
            let whole = boundaries.iter().filter(|&&boundary| boundary <= cut).count() - 1;
            assert_eq!(frames, sent[..whole]);
            assert_eq!(end, if boundaries.contains(&cut) { Ok(()) } else { Err(End::Torn) }, "cut at {cut}");
        }
    }

    #[tokio::test]
    async fn a_reset_is_torn_only_inside_a_frame() {
        use std::task::{Context, Poll};
        struct Reset;
        impl AsyncRead for Reset {
            fn poll_read(
                self: std::pin::Pin<&mut Self>,
                _: &mut Context<'_>,
                _: &mut tokio::io::ReadBuf<'_>,
            ) -> Poll<io::Result<()>> {
                Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()))
            }
        }
        let mut bytes = Vec::new();
        frame(b"cut").write(&mut bytes).unwrap();
        for (cut, end) in [(0, End::System), (bytes.len() - 1, End::Torn)] {
            assert_eq!(FrameReader::new(bytes[..cut].chain(Reset)).next().await, Err(end));
        }
    }

    #[tokio::test]
    async fn every_flipped_bit_ends_the_stream_and_yields_nothing() {
        let mut bytes = Vec::new();
        frame(b"payload").write(&mut bytes).unwrap();
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let (frames, end) = read_all(&damaged, 4096).await;
            // A flip of the padding byte is covered by the checksum like any other.
            assert!(frames.is_empty(), "bit {bit}");
            assert!(end.is_err(), "bit {bit}");
        }
    }

    #[tokio::test]
    async fn a_length_beyond_the_limit_is_refused_from_the_header_alone() {
        let mut bytes = Vec::new();
        frame(b"").write(&mut bytes).unwrap();
        bytes[4..8].copy_from_slice(&(BODY_MAX as u32 + 1).to_le_bytes());
        assert_eq!(read_all(&bytes, 4096).await, (Vec::new(), Err(End::Oversized)));
    }
}
