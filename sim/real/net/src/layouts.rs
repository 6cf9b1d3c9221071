//! Tells a receiver the [layout](contract::layout) of each message type, so that it never misreads another build's messages.
//!
//! A connection carries each layout once, before the first message of its type. Earlier releases close a connection or log
//! a refusal for any frame that they do not know, except for a heartbeat. So an announcement is a heartbeat whose body
//! begins with [`TAG`].

use crate::stats::End;
use contract::codec;
use contract::layout::Layout;
use contract::message::Description;
use contract::{Blob, Protocol};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The name and version of announcements.
const TAG: &[u8] = b"host.layout/1";
/// A connection that announces more bytes than this in all is closed.
const ANNOUNCED_BYTES_MAX: usize = 2 << 20;
/// A [`Refusal`] repeats this many bytes of the message.
const HEAD_BYTES: usize = 16;

#[derive(Serialize, Deserialize)]
struct Announcement {
    name: String,
    protocol: Protocol,
    layout: Blob,
}

/// The message types that were ever queued for one peer. Each new connection announces them all again.
#[derive(Debug, Default)]
pub(crate) struct SentLayouts(Mutex<(BTreeSet<Protocol>, Vec<Description>)>);

impl SentLayouts {
    /// Call this before a message of the type is queued.
    pub(crate) fn add(&self, description: Description) {
        let (known, in_order) = &mut *self.lock();
        if known.insert(description.protocol) {
            in_order.push(description);
        }
    }

    /// The bodies of the announcements that follow the first `sent`.
    pub(crate) fn after(&self, sent: usize) -> Vec<Vec<u8>> {
        let announce = |&Description { name, protocol, layout }: &Description| {
            let mut body = TAG.to_vec();
            let announcement = Announcement { name: name.to_owned(), protocol, layout: layout.as_bytes().into() };
            assert!(codec::encode_into(&announcement, &mut body).is_ok(), "a layout fits into a frame");
            body
        };
        self.lock().1[sent..].iter().map(announce).collect()
    }

    fn lock(&self) -> MutexGuard<'_, (BTreeSet<Protocol>, Vec<Description>)> {
        // No change can stop half-way.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The message types that the other end of a connection has announced.
#[derive(Debug, Default)]
pub struct PeerLayouts {
    types: BTreeMap<Protocol, (String, Arc<Layout>)>,
    bytes: usize,
}

impl PeerLayouts {
    /// Takes the body of a heartbeat, which may be an announcement.
    ///
    /// # Errors
    /// Why the connection must end.
    pub fn hear(&mut self, heartbeat: &[u8]) -> Result<(), End> {
        let Some(body) = heartbeat.strip_prefix(TAG) else { return Ok(()) };
        self.bytes += heartbeat.len();
        if self.bytes > ANNOUNCED_BYTES_MAX {
            return Err(End::Oversized);
        }
        let Announcement { name, protocol, layout } = codec::decode(body)?;
        self.types.insert(protocol, (name, Arc::new(Layout::from_bytes(&layout)?)));
        Ok(())
    }

    /// `None` if the peer runs a release that announces nothing.
    pub(crate) fn layout(&self, protocol: Protocol) -> Option<&Arc<Layout>> {
        self.types.get(&protocol).map(|(_, layout)| layout)
    }

    pub(crate) fn name(&self, protocol: Protocol) -> Option<&str> {
        self.types.get(&protocol).map(|(name, _)| name.as_str())
    }
}

/// Tells a client that a node has dropped its message without acting on it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Refusal {
    /// The protocol of the message.
    pub protocol: Protocol,
    /// Its first bytes, which for a request begin with the id.
    pub head: Vec<u8>,
    /// The reason, for a person.
    pub why: String,
}
contract::message!(Refusal = "host.refusal/1");

impl Refusal {
    pub(crate) fn of(protocol: Protocol, body: &[u8], why: String) -> Refusal {
        Refusal { protocol, head: body[..body.len().min(HEAD_BYTES)].to_vec(), why }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn announcement() -> Vec<u8> {
        let sent = SentLayouts::default();
        sent.add(Description::of::<Refusal>());
        sent.add(Description::of::<Refusal>());
        assert!(sent.after(1).is_empty(), "a type is announced once");
        sent.after(0).remove(0)
    }

    #[test]
    fn announcements_are_read_up_to_their_limit() {
        let (body, ours) = (announcement(), Description::of::<Refusal>());
        let mut peer = PeerLayouts::default();
        for _ in 0..ANNOUNCED_BYTES_MAX / body.len() {
            assert_eq!(peer.hear(&body), Ok(()));
        }
        assert_eq!(peer.layout(ours.protocol).map(Arc::as_ref), Some(ours.layout));
        assert_eq!(peer.hear(&body), Err(End::Oversized));
    }

    #[test]
    fn a_cut_announcement_is_an_error_and_no_flipped_bit_panics() {
        let body = announcement();
        for len in TAG.len()..body.len() {
            assert!(PeerLayouts::default().hear(&body[..len]).is_err(), "{len}");
        }
        for bit in 0..body.len() * 8 {
            let mut damaged = body.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let _ = PeerLayouts::default().hear(&damaged);
        }
    }
}
