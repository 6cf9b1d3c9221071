//! What reports see of a process between two events.

use crate::actor::Handlers;
use crate::timer::Alarm;
use std::fmt::{self, Debug, Display, Formatter};

/// A place at which a program is blocked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    /// Who is blocked.
    pub waiter: Waiter,
    /// The program's own frames, or `None` if the whole stack is in libraries.
    pub call_chain: Option<String>,
}

/// A thread by its name, or the number of async tasks that wait at one place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Waiter {
    /// One thread.
    Thread(String),
    /// This many tasks.
    Tasks(usize),
}

impl Display for Wait {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let place = self.call_chain.as_deref().unwrap_or("a library");
        match &self.waiter {
            Waiter::Thread(name) => write!(f, "{name} waits in {place}"),
            Waiter::Tasks(1) => write!(f, "a task waits in {place}"),
            Waiter::Tasks(count) => write!(f, "{count} tasks wait in {place}"),
        }
    }
}

/// A process between two events.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The `Debug` text of the user's state.
    pub state: String,
    /// The `Debug` text of each service's map of open requests.
    pub requests: Vec<String>,
    /// The timers that are set.
    pub timers: Vec<TimerView>,
    /// Where an actor's handlers are in the program.
    pub handlers: Option<Handlers>,
    /// Whether the actor is the framework's driver of a client.
    pub is_driver: bool,
}

/// A timer that is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimerView {
    /// What the host knows the timer by.
    pub alarm: Alarm,
    /// The `Debug` text of the whole timer, which identifies it in every build.
    pub key: String,
    /// The user's name for the timer, or `None` for the framework's timer of requests.
    pub name: Option<String>,
}

/// The parts of an actor from which its [`View`] is made.
pub struct Parts<'a> {
    /// The user's state.
    pub state: &'a dyn Debug,
    /// A service's open requests.
    pub requests: Option<&'a dyn Debug>,
    /// Whether the actor is the framework's driver of a client.
    pub is_driver: bool,
}
