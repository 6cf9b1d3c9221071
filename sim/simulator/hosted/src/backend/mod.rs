//! The two back ends, which run a program's code and pass its system calls to [`crate::linux`].
//!
//! Neither [`function`] nor [`executable`] imports the other. The remaining modules hold what they share.

mod endless;
pub mod executable;
#[allow(unsafe_code, reason = "it maps memory, switches stacks, handles signals and implements a C library")]
pub mod function;
mod integer;
mod interpreter;
mod layout;
mod mapping;
#[allow(unsafe_code, reason = "it maps memory")]
mod region;
mod spin;
pub mod x86;

use crate::lent::Lent;
use crate::linux::Os;
use crate::outside::Input;
use contract::{Host, Time};

/// One incarnation of a node.
pub(crate) trait Backend: Send {
    /// Returns the node's Linux, which must be the same one at every call.
    fn os(&mut self) -> &mut Os;
    /// Runs threads, one at a time, until all of them wait.
    fn run_threads(&mut self);
    /// Abandons all threads. As after `kill -9`, no destructor runs.
    fn release(&mut self);
    /// Where each thread waits, if that shows without running them.
    fn waits(&mut self) -> Option<Vec<contract::report::Wait>> {
        None
    }

    /// Handles one input, for `host` or as a replay.
    #[allow(unsafe_code, reason = "system calls reach the host from other stacks")]
    fn turn(&mut self, now: Time, input: Input, host: Option<&mut dyn Host>) {
        /// This guard ends the loan of the host, even after a panic.
        struct Turn<'b, B: Backend + ?Sized>(&'b mut B);
        impl<B: Backend + ?Sized> Drop for Turn<'_, B> {
            fn drop(&mut self) {
                self.0.os().outside.set_host(Lent::default());
            }
        }
        let turn = Turn(self);
        // SAFETY: `turn` ends the loan before this function returns or unwinds, and `host` is borrowed until then.
        turn.0.os().outside.set_host(host.map(|host| unsafe { Lent::new(host) }).unwrap_or_default());
        turn.0.os().begin(now, input);
        turn.0.run_threads();
        if turn.0.os().conclude() {
            turn.0.release();
        }
    }
}
