//! A [`FileProtocol`] without its types, so that the search is compiled once and not for each protocol.
//!
//! Values are shared and never changed: an operation returns a new state, and an event a new model.

use super::disk::TrialDisk;
use super::{Counts, Options, Report};
use crate::failure::panics;
use crate::failure::panics::Caught;
use contract::file_protocol::Event;
use contract::{Disk, FileProtocol};
use std::any::Any;
use std::cmp::Ordering;
use std::fmt::Debug;
use std::rc::Rc;

/// A file protocol in the registry. Every [`FileProtocol`] is one.
pub trait Subject: Send + Sync {
    /// The name on the command line.
    fn name(&self) -> &'static str;
    /// What it stores, in a few words.
    fn about(&self) -> &'static str;
    /// Searches until the first failure or to the end. Calls `tick` at intervals with the counts so far.
    fn explore(&self, options: &Options, tick: &mut dyn FnMut(&Counts)) -> Report;
}

impl<P: FileProtocol> Subject for P {
    fn name(&self) -> &'static str {
        FileProtocol::name(self)
    }
    fn about(&self) -> &'static str {
        FileProtocol::about(self)
    }
    fn explore(&self, options: &Options, tick: &mut dyn FnMut(&Counts)) -> Report {
        super::explore(self, options, tick)
    }
}

/// A value that can be printed.
pub trait Show: Any + Debug {}
impl<T: Any + Debug> Show for T {}

/// An operation, or its acknowledgement.
pub type Shown = Rc<dyn Show>;
/// The memory of a process.
pub type State = Rc<dyn Any>;
/// Determines what a recovery may find.
pub type Model = Ordered;

/// What a recovery read back.
#[derive(Clone)]
pub struct Found {
    value: Ordered,
    pub shown: Shown,
}

/// A value that can be compared with others of its type.
#[derive(Clone)]
pub struct Ordered {
    value: Rc<dyn Any>,
    compare: fn(&dyn Any, &dyn Any) -> Ordering,
}

impl Ordered {
    fn new<T: Any + Ord>(value: Rc<T>) -> Ordered {
        Ordered { value, compare: |one, other| typed::<T>(one).cmp(typed(other)) }
    }
}

impl Ord for Ordered {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.compare)(&*self.value, &*other.value)
    }
}

impl PartialOrd for Ordered {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Ordered {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Ordered {}

impl PartialEq for Found {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

/// Why a recovery or an operation did not finish.
#[derive(Clone, PartialEq)]
pub(crate) enum Abort {
    /// The protocol returned this error.
    Failed(String),
    Panicked {
        place: String,
        message: String,
    },
}

impl std::fmt::Display for Abort {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Abort::Failed(why) => f.write_str(why),
            Abort::Panicked { place, message } => write!(f, "panicked at {place}: {message}"),
        }
    }
}

/// The methods of a [`FileProtocol`]. Panics of recoveries and operations become errors.
pub(crate) trait Protocol {
    fn tells_boots_apart(&self) -> bool;
    fn operations(&self, step: usize) -> Vec<Shown>;
    fn empty_model(&self) -> Model;
    fn recover(&self, boot: u64, disk: &mut TrialDisk) -> Result<(State, Found), Abort>;
    fn apply(&self, state: &State, op: &Shown, disk: &mut TrialDisk) -> Result<(State, Shown), Abort>;
    /// The model after an operation, which was cut short if it has no acknowledgement.
    fn judge_operation(&self, model: &Model, op: &Shown, ack: Option<&Shown>) -> Result<Model, String>;
    /// The model after a recovery.
    fn judge_recovery(&self, model: &Model, found: &Found) -> Result<Model, String>;
}

impl<P: FileProtocol> Protocol for P {
    fn tells_boots_apart(&self) -> bool {
        FileProtocol::tells_boots_apart(self)
    }

    fn operations(&self, step: usize) -> Vec<Shown> {
        FileProtocol::operations(self, step).into_iter().map(|op| Rc::new(op) as Shown).collect()
    }

    fn empty_model(&self) -> Model {
        Ordered::new(Rc::new(P::Model::default()))
    }

    fn recover(&self, boot: u64, disk: &mut TrialDisk) -> Result<(State, Found), Abort> {
        let (state, found) = caught(|| self.restart(boot, &mut Disk::new(disk)))?;
        let found = Rc::new(found);
        Ok((Rc::new(state), Found { value: Ordered::new(Rc::clone(&found)), shown: found }))
    }

    fn apply(&self, state: &State, op: &Shown, disk: &mut TrialDisk) -> Result<(State, Shown), Abort> {
        let mut state = typed::<P::State>(&**state).clone();
        let ack = caught(|| FileProtocol::apply(self, &mut state, typed(&**op), &mut Disk::new(disk)))?;
        Ok((Rc::new(state), Rc::new(ack)))
    }

    fn judge_operation(&self, model: &Model, op: &Shown, ack: Option<&Shown>) -> Result<Model, String> {
        let op = typed(&**op);
        judge(self, model, ack.map_or(Event::Cut(op), |ack| Event::Acknowledged(op, typed(&**ack))))
    }

    fn judge_recovery(&self, model: &Model, found: &Found) -> Result<Model, String> {
        judge(self, model, Event::Found(typed(&*found.shown)))
    }
}

fn judge<P: FileProtocol>(protocol: &P, model: &Model, event: Event<'_, P>) -> Result<Model, String> {
    let mut model = typed::<P::Model>(&*model.value).clone();
    protocol.judge(&mut model, event)?;
    Ok(Ordered::new(Rc::new(model)))
}

fn typed<T: Any>(value: &dyn Any) -> &T {
    value.downcast_ref().expect("a search has the values of only one protocol")
}

/// Turns a panic into an error. The protocol's state is not used after that; the disk is, as after any crash.
fn caught<T>(body: impl FnOnce() -> Result<T, String>) -> Result<T, Abort> {
    match panics::caught(body).map_err(|caught| *caught) {
        Ok(result) => result.map_err(Abort::Failed),
        Err(Caught { place, message, .. }) => Err(Abort::Panicked { place, message }),
    }
}
