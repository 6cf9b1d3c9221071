//! The rare ways to deliver a message, kept out of the code that every event runs.

use crate::event::Message;
use crate::syscall::ProcessHost;
use contract::cell::{Cell, Stop};

impl ProcessHost<'_> {
    /// Runs the handler of a process that a crash is waiting for, or for a message that arrives as its encoding.
    #[inline(never)]
    pub(crate) fn deliver_with_care(
        &mut self,
        cell: &mut (dyn Cell + 'static),
        message: Message,
        as_bytes: bool,
    ) -> Result<(), Stop> {
        let Message { from, to, .. } = message;
        if as_bytes && self.world.codec_mask == 0 {
            self.world.follow_other_builds(&message);
        }
        let payload = message.payload;
        if self.awaits_crash {
            self.world.follow_delivery(from, to, &*payload);
        }
        if !as_bytes {
            return self.run(|host| cell.deliver(from, payload, host));
        }
        let bytes = std::mem::take(&mut self.world.scratch);
        let written = (!self.world.plan.other_builds.is_empty()).then(|| payload.describe().layout);
        let result = self.run(|host| cell.deliver_checked(from, (payload.protocol(), &bytes), written, host));
        self.world.scratch = bytes;
        result
    }
}
