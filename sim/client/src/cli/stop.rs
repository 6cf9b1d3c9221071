//! Lets a command end in good order at SIGINT or SIGTERM.

use super::USAGE;
use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{fmt, io};
use textio::input;

/// Why a command has not read all of its input.
#[derive(Debug)]
pub enum Stop {
    /// A line cannot be used.
    Unreadable(input::Error),
    /// This signal asked the command to end.
    Signal(i32),
}

impl Stop {
    /// The exit code. For a signal it is the one that shells report.
    pub fn code(&self) -> u8 {
        match self {
            Stop::Unreadable(_) => USAGE,
            Stop::Signal(signal) => u8::try_from(128 + signal).unwrap_or(u8::MAX),
        }
    }
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Stop::Unreadable(error) => error.fmt(f),
            Stop::Signal(signal) => write!(f, "stopped by signal {signal}"),
        }
    }
}

/// Calls `stop` on a thread of its own at the first SIGINT or SIGTERM. A second signal ends the process.
pub fn on_stop_signal(stop: impl FnOnce(Stop) + Send + 'static) {
    // Without a handler the first signal ends the process, which loses nothing that was acknowledged.
    let Ok(mut signals) = Signals::new(stop_signals()) else { return };
    spawn_without_stop_signals(move || {
        let mut signals = signals.forever();
        if let Some(first) = signals.next() {
            std::thread::spawn(move || stop(Stop::Signal(first)));
        }
        let _ = signals.try_for_each(signal_hook::low_level::emulate_default_handler);
    });
}

/// Starts a thread that leaves SIGINT and SIGTERM to its caller.
///
/// Any thread that does not block a signal may take it. That thread could be preempted before its handler has set a
/// [`StopFlag`], while the caller sees the end of the input and reports success.
pub fn spawn_without_stop_signals(work: impl FnOnce() + Send + 'static) {
    // The new thread inherits the mask, so there is no moment at which it could take one.
    let usual = SigSet::from_iter([Signal::SIGINT, Signal::SIGTERM]).thread_swap_mask(SigmaskHow::SIG_BLOCK);
    std::thread::spawn(work);
    usual.and_then(|mask| mask.thread_set_mask()).expect("both masks are valid");
}

/// The stop signal that has arrived, or 0. The handler itself sets it, so no input can overtake it, provided that other
/// threads come from [`spawn_without_stop_signals`].
#[derive(Debug, Default)]
pub struct StopFlag(Arc<AtomicUsize>);

impl StopFlag {
    /// Starts to record SIGINT and SIGTERM.
    pub fn watch(&self) {
        for number in stop_signals() {
            let _ = signal_hook::flag::register_usize(number, Arc::clone(&self.0), number.unsigned_abs() as usize);
        }
    }

    /// Call this after each read, because Ctrl-C also ends the program that feeds the pipe, perhaps within a line.
    pub fn get(&self) -> Option<Stop> {
        i32::try_from(self.0.load(Ordering::SeqCst)).ok().filter(|signal| *signal > 0).map(Stop::Signal)
    }
}

fn stop_signals() -> impl Iterator<Item = i32> {
    let ignored = ignored_signals().unwrap_or(0);
    [SIGINT, SIGTERM].into_iter().filter(move |signal| ignored & (1 << (signal - 1)) == 0)
}

/// The signals that this process ignores, as a mask with bit 0 for signal 1.
pub(crate) fn ignored_signals() -> io::Result<u128> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    Ok(mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0))
}
