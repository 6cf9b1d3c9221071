//! `close` on a TCP socket with `SO_LINGER`, which waits until the peer has acknowledged everything.

use super::Kind;
use super::connection::State;
use crate::linux::Os;
use crate::linux::call::{Call, Reply, Stop, Wait};
use crate::linux::ids::{Handle, SocketId};

impl Os {
    /// As on Linux, the wait ignores `O_NONBLOCK`, and neither a signal nor the timeout makes the call fail.
    pub(in crate::linux) fn close_socket(
        &mut self,
        call: &mut Call,
        descriptor: i32,
        handle: Handle,
        id: SocketId,
    ) -> Reply {
        let Some(linger) = self.net[id].options.linger() else { return self.close(descriptor) };
        if call.held.is_none() {
            let lingers = matches!(&self.net[id].kind, Kind::Connection(it) if it.closes_in_order());
            if !lingers || self.descriptors.is_shared(handle) {
                return self.close(descriptor);
            }
            // The call keeps the socket, and closes it for good when it returns.
            self.hold(call, descriptor);
            self.close(descriptor)?;
            self.descriptors[handle].interests.clear();
            self.net.change(id, &mut self.outside, |connection, outside| connection.shut(true, true, outside));
            self.net.settle(id);
        }
        let until = call.began + linger;
        let is_interrupted = self.has_signal() || self.threads.running_mut().was_stopped;
        let connection = self.net.connection(id);
        let is_done = connection.state != State::Established || connection.sender.is_finished();
        if is_done || is_interrupted || until <= self.outside.now {
            return Ok(0);
        }
        Err(Stop::Wait { on: Wait::Description(handle), until: Some(until) })
    }
}
