//! Lets nodes with different cluster files talk to each other.
//!
//! A process's number is its position in the plan, so it changes when a node is added or removed. Its name does not.
//! A connection uses the numbers of the listening side, and the dialling side translates what it sends.

use crate::address::Address;
use contract::ProcessId;
use contract::codec::{self, Frame};
use std::collections::BTreeMap;

/// Replaces a process that the receiver does not know. No plan, handle or client has this id.
pub(crate) const NOBODY: ProcessId = ProcessId((u32::MAX >> 1) - 1);

/// The names and addresses of all processes in a node's cluster file.
#[derive(Debug)]
pub struct Names {
    pub(crate) names: Vec<String>,
    addresses: Vec<Address>,
    /// Two nodes with the same digest number their processes alike.
    pub(crate) digest: u64,
    /// These links stay connected even without messages.
    pub(crate) standing_links: Vec<(ProcessId, ProcessId)>,
}

impl Names {
    /// Takes the processes in the order of their numbers, and the links that stay connected.
    pub fn new(processes: Vec<(String, Address)>, standing_links: Vec<(ProcessId, ProcessId)>) -> Names {
        let (names, addresses): (Vec<String>, _) = processes.into_iter().unzip();
        let fnv1a = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        let digest = names.join("\0").bytes().fold(0xcbf2_9ce4_8422_2325, fnv1a);
        Names { names, addresses, digest, standing_links }
    }

    pub(crate) fn name(&self, process: ProcessId) -> &str {
        &self.names[process.0 as usize]
    }

    pub(crate) fn address(&self, process: ProcessId) -> &Address {
        &self.addresses[process.0 as usize]
    }

    pub(crate) fn find(&self, name: &str) -> Option<ProcessId> {
        self.names.iter().position(|known| known == name).map(|index| ProcessId(index as u32))
    }
}

/// Maps this node's process numbers to those of a peer.
#[derive(Debug)]
pub(crate) struct Renumbering(Vec<ProcessId>);

impl Renumbering {
    pub(crate) fn new(ours: &Names, theirs: &[String]) -> Renumbering {
        let theirs: BTreeMap<&String, ProcessId> = theirs.iter().zip((0..).map(ProcessId)).collect();
        Renumbering(ours.names.iter().map(|name| theirs.get(name).copied().unwrap_or(NOBODY)).collect())
    }

    /// Ids outside the plan, such as those of clients, stay as they are.
    pub(crate) fn process(&self, ours: ProcessId) -> ProcessId {
        self.0.get(ours.0 as usize).copied().unwrap_or(ours)
    }

    /// Translates a message's frame, and the trace before it if there is one. `ids` are offsets into the message's body.
    /// Returns `None` if longer numbers make the message too long.
    pub(crate) fn frames(&self, mut bytes: &[u8], ids: &[usize]) -> Option<Vec<u8>> {
        let mut translated = Vec::with_capacity(bytes.len());
        while let Some((Frame { from, to, protocol, body }, len)) = Frame::read(bytes).ok()? {
            bytes = &bytes[len..];
            let body = if bytes.is_empty() { self.body(&body, ids)? } else { body };
            Frame { from: self.process(from), to: self.process(to), protocol, body }.write(&mut translated).ok()?;
        }
        Some(translated)
    }

    fn body(&self, body: &[u8], ids: &[usize]) -> Option<Vec<u8>> {
        let mut translated = Vec::with_capacity(body.len());
        let mut copied = 0;
        for &offset in ids {
            translated.extend_from_slice(body.get(copied..offset)?);
            // An address is one number, with the process in its low 32 bits and the child above them.
            let (address, len) = codec::decode_front::<u128>(&body[offset..]).ok()?;
            let process = self.process(ProcessId(address as u32));
            codec::encode_into(&(address >> 32 << 32 | u128::from(process.0)), &mut translated).ok()?;
            copied = offset + len;
        }
        translated.extend_from_slice(&body[copied..]);
        Some(translated)
    }
}
