//! Decompresses a reply while it arrives. The gateway asks for no compression, but proxies may ignore that.

use bytes::{Buf, Bytes};
use flate2::bufread::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use std::io::{self, BufRead, ErrorKind, Read};

/// The most that is decompressed at once, so that a small reply cannot fill the memory.
const STEP_BYTES: usize = 64 << 10;

/// Bytes that have arrived. Reading beyond them fails with `WouldBlock` until the body has ended.
#[derive(Default)]
pub(super) struct Arrived {
    pub bytes: Bytes,
    pub has_ended: bool,
}

impl BufRead for Arrived {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.bytes.is_empty() && !self.has_ended { Err(ErrorKind::WouldBlock.into()) } else { Ok(&self.bytes) }
    }

    fn consume(&mut self, count: usize) {
        self.bytes.advance(count);
    }
}

impl Read for Arrived {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

pub(super) enum Decoder {
    Identity(Arrived),
    /// The first byte will tell the format. Servers send `deflate` with and without its zlib header.
    Compressed(Arrived),
    Gzip(Box<MultiGzDecoder<Arrived>>),
    Zlib(ZlibDecoder<Arrived>),
    Deflate(DeflateDecoder<Arrived>),
}

impl Decoder {
    /// `None` for an unknown `Content-Encoding`.
    pub fn new(encoding: &str) -> Option<Decoder> {
        match encoding.to_ascii_lowercase().trim() {
            // Some servers put the character set here, which clients ignore.
            "" | "identity" | "none" | "utf-8" => Some(Decoder::Identity(Arrived::default())),
            "gzip" | "x-gzip" | "deflate" => Some(Decoder::Compressed(Arrived::default())),
            _ => None,
        }
    }

    pub fn input(&mut self) -> &mut Arrived {
        match self {
            Decoder::Identity(input) | Decoder::Compressed(input) => input,
            Decoder::Gzip(decoder) => decoder.get_mut(),
            Decoder::Zlib(decoder) => decoder.get_mut(),
            Decoder::Deflate(decoder) => decoder.get_mut(),
        }
    }

    /// The next bytes, or none at the end. Fails with `WouldBlock` once it has used all its input.
    pub fn read(&mut self) -> io::Result<Bytes> {
        let decoder: &mut dyn Read = match self {
            Decoder::Identity(input) => {
                input.fill_buf()?;
                return Ok(std::mem::take(&mut input.bytes));
            }
            Decoder::Compressed(input) => {
                let Some(&first) = input.fill_buf()?.first() else { return Ok(Bytes::new()) };
                let input = std::mem::take(input);
                *self = match first {
                    0x1f => Decoder::Gzip(Box::new(MultiGzDecoder::new(input))),
                    _ if first & 0x0f == 8 => Decoder::Zlib(ZlibDecoder::new(input)),
                    _ => Decoder::Deflate(DeflateDecoder::new(input)),
                };
                return self.read();
            }
            Decoder::Gzip(decoder) => decoder,
            Decoder::Zlib(decoder) => decoder,
            Decoder::Deflate(decoder) => decoder,
        };
        let mut bytes = vec![0; STEP_BYTES];
        let count = decoder.read(&mut bytes)?;
        bytes.truncate(count);
        Ok(bytes.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::Compression;
    use flate2::read::{DeflateEncoder, GzEncoder, ZlibEncoder};

    fn decode(body: &[u8], packet: usize) -> io::Result<Vec<u8>> {
        let (mut decoder, mut packets, mut text) = (Decoder::new("GZip").unwrap(), body.chunks(packet), Vec::new());
        loop {
            match decoder.read() {
                Ok(bytes) if bytes.is_empty() => return Ok(text),
                Ok(bytes) => text.extend_from_slice(&bytes),
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    let bytes = Bytes::copy_from_slice(packets.next().unwrap_or_default());
                    *decoder.input() = Arrived { has_ended: bytes.is_empty(), bytes };
                }
                Err(error) => return Err(error),
            }
        }
    }

    #[test]
    fn a_body_is_decoded_in_any_packets_and_a_cut_is_an_error() {
        let (text, level) = (&b"many words ".repeat(7_000)[..], Compression::default());
        let encoders: [&mut dyn Read; 3] = [
            &mut GzEncoder::new(text, level),
            &mut ZlibEncoder::new(text, level),
            &mut DeflateEncoder::new(text, level),
        ];
        for encoder in encoders {
            let mut body = Vec::new();
            encoder.read_to_end(&mut body).unwrap();
            for packet in [1, 7, body.len()] {
                assert!(decode(&body, packet).unwrap() == text);
            }
            for at in (1..body.len()).step_by(9) {
                assert!(decode(&body[..at], 50).is_err());
                let _ = decode(&[&body[..at], &[!body[at]], &body[at + 1..]].concat(), 50);
            }
        }
        assert_eq!(decode(b"", 1).unwrap(), b"");
    }
}
