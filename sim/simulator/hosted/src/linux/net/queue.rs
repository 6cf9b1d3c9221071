//! Receive queues: a stream of bytes, or datagrams.

use crate::abi::memory::Sink;
use crate::linux::call::Reply;
use contract::{Blob, Time};
use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};

/// About what Linux charges to a buffer for each datagram, beyond its data.
const DATAGRAM_OVERHEAD: usize = 768;

/// Bytes, in the pieces in which they arrived.
#[derive(Clone, Default)]
pub struct Queue {
    pieces: VecDeque<Blob>,
    /// The bytes already read of the first piece.
    offset: usize,
    len: usize,
}

impl Queue {
    #[inline]
    pub fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[inline]
    pub fn push(&mut self, piece: Blob) {
        self.len += piece.len();
        self.pieces.push_back(piece);
    }

    pub fn bytes(&self) -> impl Iterator<Item = u8> {
        self.pieces.iter().flat_map(|piece| piece.iter().copied()).skip(self.offset)
    }

    /// A copy of the first `count` bytes, or of all.
    pub fn first(&self, count: usize) -> Vec<u8> {
        let (mut bytes, mut skip) = (Vec::new(), self.offset);
        for piece in &self.pieces {
            if bytes.len() == count {
                break;
            }
            let piece = &piece[std::mem::take(&mut skip)..];
            bytes.extend_from_slice(&piece[..piece.len().min(count - bytes.len())]);
        }
        bytes
    }

    /// Copies the first `count` bytes, and stores them after the first `skip` of `into`.
    #[inline]
    pub fn copy(&self, into: Sink<'_>, skip: usize, count: usize) -> Reply {
        let mut copied = 0;
        let mut offset = self.offset;
        for piece in &self.pieces {
            if copied == count {
                break;
            }
            let rest = &piece[std::mem::take(&mut offset)..];
            copied += into.scatter(skip + copied, &rest[..rest.len().min(count - copied)])?;
        }
        assert_eq!(copied, count, "the bytes are there, and fit");
        Ok(copied)
    }

    #[inline]
    pub fn consume(&mut self, count: usize) {
        assert!(count <= self.len, "only queued bytes are read");
        self.len -= count;
        self.offset += count;
        while let Some(first) = self.pieces.front().map(|piece| piece.len()).filter(|first| *first <= self.offset) {
            self.offset -= first;
            self.pieces.pop_front();
        }
    }
}

#[derive(Clone)]
pub struct Datagram {
    pub origin: Origin,
    pub data: Blob,
}

#[derive(Clone)]
pub(crate) enum Origin {
    /// The name of the sender, which may be empty.
    Unix(Vec<u8>),
    Udp(Envelope),
}

#[derive(Clone, Copy)]
pub(crate) struct Envelope {
    pub from: SocketAddr,
    pub to: IpAddr,
    /// The traffic class, with the bits of ECN.
    pub class: u8,
    pub arrived: Time,
}

#[derive(Default)]
pub struct Datagrams {
    all: VecDeque<Datagram>,
    bytes: usize,
}

impl Datagrams {
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// How much of the socket's buffer they take.
    pub fn charged(&self) -> usize {
        self.bytes + self.all.len() * DATAGRAM_OVERHEAD
    }

    pub fn next_len(&self) -> usize {
        self.all.front().map_or(0, |first| first.data.len())
    }

    pub fn push(&mut self, datagram: Datagram) {
        self.bytes += datagram.data.len();
        self.all.push_back(datagram);
    }

    pub fn take(&mut self, is_peek: bool) -> Option<Datagram> {
        if is_peek {
            return self.all.front().cloned();
        }
        self.bytes -= self.next_len();
        self.all.pop_front()
    }
}
