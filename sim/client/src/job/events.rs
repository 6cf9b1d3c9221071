//! The events that wake the holder and the watchdog: signals, and the lines of the pipe between them.

use crate::cli::stop::ignored_signals;
use rustix::process::Signal;
use signal_hook::iterator::SignalsInfo;
use signal_hook::iterator::exfiltrator::WithRawSiginfo;
use std::io::{self, BufRead};
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

/// The signals that the command may handle. Any other fatal signal kills the holder, and so the job.
const FORWARDED: [Signal; 4] = [Signal::HUP, Signal::INT, Signal::QUIT, Signal::TERM];
/// Linux's `si_code` of a signal that the terminal driver sent.
const SI_KERNEL: i32 = 0x80;
/// The longest time between two checks of the lock.
const POLL: Duration = Duration::from_millis(50);

pub(super) enum Event {
    /// The lock is held until that reading of [`super::now`].
    HeldUntil(Duration),
    Stop(Stop),
    ChildChanged,
}

/// A signal that asks the job to end.
#[derive(Clone, Copy)]
pub(super) struct Stop {
    pub(super) signal: Signal,
    /// It came from the keyboard, so the command has received it already.
    pub(super) is_typed: bool,
}

impl Event {
    pub(super) fn line(&self) -> String {
        match self {
            Event::HeldUntil(time) => format!("until {}\n", u64::try_from(time.as_micros()).unwrap_or(u64::MAX)),
            Event::Stop(Stop { signal, is_typed: true }) => format!("typed {}\n", signal.as_raw()),
            Event::Stop(Stop { signal, is_typed: false }) => format!("signal {}\n", signal.as_raw()),
            Event::ChildChanged => String::new(),
        }
    }

    pub(super) fn parse(line: &str) -> Option<Event> {
        let (kind, number) = line.trim_end().split_once(' ')?;
        Some(match kind {
            "until" => Event::HeldUntil(Duration::from_micros(number.parse().ok()?)),
            _ => Event::Stop(Stop { signal: Signal::from_named_raw(number.parse().ok()?)?, is_typed: kind == "typed" }),
        })
    }
}

pub(super) struct Events {
    sender: Sender<Event>,
    receiver: Receiver<Event>,
}

impl Events {
    /// Catches signals from now on. Those that are ignored, as under `nohup`, stay ignored for the command too.
    pub(super) fn listen() -> io::Result<Events> {
        let ignored = ignored_signals()?;
        let caught = FORWARDED.map(Signal::as_raw).into_iter().filter(|signal| ignored & (1 << (signal - 1)) == 0);
        let mut signals = SignalsInfo::<WithRawSiginfo>::new(caught.chain([Signal::CHILD.as_raw()]))?;
        let (sender, receiver) = mpsc::channel();
        let events = Events { sender: sender.clone(), receiver };
        std::thread::Builder::new().spawn(move || {
            for info in signals.forever() {
                let signal = FORWARDED.into_iter().find(|signal| signal.as_raw() == info.si_signo);
                // The kernel reports a hangup to the session leader alone.
                let stop = |signal| Stop { signal, is_typed: info.si_code == SI_KERNEL && signal != Signal::HUP };
                let _ = sender.send(signal.map(stop).map_or(Event::ChildChanged, Event::Stop));
            }
        })?;
        Ok(events)
    }

    /// Adds the events of the holder's pipe. Its end means that the lock is lost.
    pub(super) fn follow(&self, pipe: impl BufRead + Send + 'static) -> io::Result<()> {
        let sender = self.sender.clone();
        let events = pipe.lines().map_while(|line| Event::parse(&line.ok()?));
        let mut events = events.chain([Event::HeldUntil(Duration::ZERO)]);
        std::thread::Builder::new().spawn(move || events.try_for_each(|event| sender.send(event))).map(drop)
    }

    /// The next event, if one comes before the timeout and before the lock is due to be checked.
    pub(super) fn next(&self, timeout: Duration) -> Option<Event> {
        self.receiver.recv_timeout(timeout.min(POLL)).ok()
    }
}
