//! Ctrl-C: the first lets the sweep finish its current runs, the second ends the program at once.

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::{SigId, flag, low_level};
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// Listens for Ctrl-C until it is dropped. SIGTERM, which batch systems send to end a job, has the same effect.
pub struct Interrupt {
    /// Set by the first signal.
    pub asked: Arc<AtomicBool>,
    registered: Vec<SigId>,
}

impl Interrupt {
    /// Starts listening.
    pub fn listen() -> io::Result<Interrupt> {
        let asked = Arc::new(AtomicBool::new(false));
        let mut interrupt = Interrupt { asked: asked.clone(), registered: Vec::new() };
        for signal in [SIGINT, SIGTERM] {
            // The order matters: the first signal must find the flag unset, and only set it.
            interrupt.registered.push(flag::register_conditional_default(signal, asked.clone())?);
            interrupt.registered.push(flag::register(signal, asked.clone())?);
        }
        Ok(interrupt)
    }
}

impl Drop for Interrupt {
    fn drop(&mut self) {
        for id in self.registered.drain(..) {
            low_level::unregister(id);
        }
    }
}
