//! Sockets and pipes.

use super::Os;
use super::call::{Call, Reply};
use super::descriptors::Handle;
use crate::machine::memory::Buffers;
use crate::outside::Outside;
use crate::role::Setup;
use contract::cell::Farewell;
use contract::{ProcessId, Time};
use serde::{Deserialize, Serialize};

/// What travels between nodes.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub struct Packet;
contract::message!(Packet = "ip.packet/1");

impl Packet {
    /// What a machine answers while its process is down.
    pub fn refusal(self) -> Option<Packet> {
        None
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SocketId(usize);

#[derive(Debug)]
pub struct Net;

impl Net {
    pub fn new(_: &Setup, _: &mut Outside) -> Net {
        Net
    }
    /// When `Os::expire_sockets` has something to do. Called after every turn.
    pub fn due(&self) -> Option<Time> {
        None
    }
    /// The events of `poll` that hold now. Whoever adds one pushes the socket's handle to `Os::changed`.
    pub fn readiness(&self, _: SocketId) -> u32 {
        0
    }
    /// `FIONREAD`.
    pub fn unread(&self, _: SocketId) -> usize {
        0
    }
}

impl Os {
    /// `None` for a call that is not about sockets.
    pub(super) fn socket_call(&mut self, _: &mut Call) -> Option<Reply> {
        None
    }
    pub(super) fn socket_read(&mut self, _: &mut Call, _: Handle, _: SocketId, _: Buffers) -> Reply {
        Ok(0)
    }
    pub(super) fn socket_write(&mut self, _: &mut Call, _: Handle, _: SocketId, _: Buffers) -> Reply {
        Ok(0)
    }
    /// Its last descriptor has been closed.
    pub(super) fn socket_close(&mut self, _: SocketId) {}
    pub(super) fn receive(&mut self, _: ProcessId, _: Packet) {}
    pub(super) fn expire_sockets(&mut self) {}
    /// What the machine sends when the process is killed or exits with an error.
    pub fn farewells(&self) -> Vec<Farewell> {
        Vec::new()
    }
}
