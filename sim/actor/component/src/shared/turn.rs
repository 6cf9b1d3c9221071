//! Turns of an operation, and the journal that lets it resume.

use crate::shared::stop::{Over, Step, Stop, Tried};
use contract::host::Host;
use contract::{Duration, Fact, Open};
use std::any::Any;
use std::borrow::Cow;
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::ops::{ControlFlow, Range};
use std::panic::Location;
use std::sync::Arc;

/// The calls that an operation has made so far, with their answers.
#[derive(Clone, Debug, Default)]
pub struct Journal {
    entries: Vec<Entry>,
    /// The paths of all calls, one after the other.
    paths: String,
}

#[derive(Clone, Debug)]
struct Entry {
    what: &'static str,
    path: Range<usize>,
    with: With<'static>,
    answer: Arc<dyn Answer>,
}

impl Journal {
    /// The number of answered calls. A finished part counts as one.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether no call has been answered yet.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Forgets all calls, and keeps the memory for the next operation.
    pub fn clear(&mut self) {
        self.truncate(0);
    }

    /// Whether `entry` is about this call. Every run compares all its earlier calls, so this avoids `memcmp` where it can.
    #[inline]
    fn matches(&self, entry: &Entry, call: &Call<'_>) -> bool {
        let same = |a: &[u8], b: &[u8]| a.len() == b.len() && (a.is_empty() || a.as_ptr() == b.as_ptr() || a == b);
        let path = &self.paths.as_bytes()[entry.path.clone()];
        same(entry.what.as_bytes(), call.what.as_bytes()) && entry.with == call.with && same(path, call.path.as_bytes())
    }

    fn call(&self, entry: &Entry) -> Call<'_> {
        Call::of(entry.what, &self.paths[entry.path.clone()], entry.with.clone())
    }

    fn push(&mut self, Call { what, path, with }: Call<'_>, answer: Arc<dyn Answer>) {
        if self.entries.capacity() == 0 {
            self.entries.reserve(16);
            self.paths.reserve(512);
        }
        let start = self.paths.len();
        self.paths.push_str(path);
        self.entries.push(Entry { what, path: start..self.paths.len(), with: with.into_owned(), answer });
    }

    fn truncate(&mut self, len: usize) {
        self.entries.truncate(len);
        self.paths.truncate(self.entries.last().map_or(0, |entry| entry.path.end));
    }
}

/// A call with its arguments.
#[derive(Clone, Debug)]
pub(crate) struct Call<'c> {
    pub what: &'static str,
    /// The path of the file concerned; empty if there is none.
    pub path: &'c str,
    pub with: With<'c>,
}

/// The other arguments of a call.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum With<'c> {
    Nothing,
    Number(u64),
    Range(u64, usize),
    Mode(Open),
    Path(Cow<'c, str>),
    Bytes(u64, Cow<'c, [u8]>),
    Fact(Cow<'c, Fact>),
    /// Where a fact is made in the code, and a hash of what it is made of.
    Facts(&'static Location<'static>, u64),
    /// Where the part starts in the code, and how deeply it is nested.
    Place(&'static Location<'static>, usize),
}

impl<'c> Call<'c> {
    pub fn of(what: &'static str, path: &'c str, with: With<'c>) -> Call<'c> {
        Call { what, path, with }
    }
}

impl With<'_> {
    fn into_owned(self) -> With<'static> {
        match self {
            With::Nothing => With::Nothing,
            With::Number(number) => With::Number(number),
            With::Range(from, len) => With::Range(from, len),
            With::Mode(mode) => With::Mode(mode),
            With::Path(path) => With::Path(Cow::Owned(path.into_owned())),
            With::Bytes(at, bytes) => With::Bytes(at, Cow::Owned(bytes.into_owned())),
            With::Fact(fact) => With::Fact(Cow::Owned(fact.into_owned())),
            With::Facts(place, hash) => With::Facts(place, hash),
            With::Place(place, depth) => With::Place(place, depth),
        }
    }
}

/// The result of a call or a part, as the journal keeps it.
pub trait Answer: Any + fmt::Debug + Send + Sync {}

impl<T: Any + fmt::Debug + Send + Sync> Answer for T {}

fn recall<T: Answer + Clone>(answer: &Arc<dyn Answer>) -> T {
    let answer: &dyn Any = &**answer;
    answer.downcast_ref::<T>().expect("equal calls have answers of one type").clone()
}

/// One run of an operation. `P` holds the component's planted defects, if it has any.
pub struct Turn<'t, P = ()> {
    pub(crate) host: &'t mut dyn Host,
    /// The planted defects that are active.
    pub planted: P,
    run: Run<'t>,
    /// The index of the next journal entry to answer from.
    next: usize,
    /// How much this turn does.
    pub pace: Pace,
    /// The most that the next new call may do in this turn; `None` once the turn is over.
    room: Option<Access>,
    /// How many nested parts are running.
    depth: usize,
}

/// How much one turn of an actor does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// One disk call, so that other processes can run between any two.
    OneCall,
    /// One disk call and the reads that follow it. Runs are shorter, and some races cannot happen in them.
    OneChange,
    /// Everything up to the next wait. Only for operations on files that no other process uses.
    Alone,
}

/// The effect of a call on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Access {
    Nothing,
    Reads,
    Changes,
}

enum Run<'t> {
    /// Runs to the end without a journal, and waits with this function.
    Through(&'t dyn Fn(Duration)),
    Once(&'t mut Journal),
}

impl<'t, P> Turn<'t, P> {
    /// Starts a run that makes at most one new disk call, unless [`Turn::pace`] is changed.
    pub fn once(host: &'t mut dyn Host, journal: &'t mut Journal, planted: P) -> Self {
        Turn::new(host, planted, Run::Once(journal))
    }

    fn new(host: &'t mut dyn Host, planted: P, run: Run<'t>) -> Self {
        Turn { host, planted, run, next: 0, pace: Pace::OneCall, room: Some(Access::Changes), depth: 0 }
    }

    /// Runs `operation` to its end. `sleep` must block for the given time.
    ///
    /// # Errors
    /// Those of the operation.
    pub fn through<T, E>(
        host: &mut dyn Host,
        sleep: &dyn Fn(Duration),
        operation: impl FnOnce(&mut Turn<'_, P>) -> Step<T, E>,
    ) -> Result<T, E>
    where
        P: Default,
    {
        let mut turn = Turn::new(host, P::default(), Run::Through(sleep));
        operation(&mut turn).tried().unwrap_or_else(|Over(_)| unreachable!("without a journal no call ends the turn"))
    }

    /// The journal's answer to this call, or `None` if the call has to be made now.
    fn known<T: Answer + Clone>(&mut self, access: Access, call: &Call<'_>) -> Result<Option<T>, Over> {
        let Run::Once(journal) = &self.run else { return Ok(None) };
        let Some(entry) = journal.entries.get(self.next) else {
            return self.spend(access).map(|()| None);
        };
        assert!(
            journal.matches(entry, call),
            "an operation asks for {call:?} where its earlier runs asked for {:?}",
            journal.call(entry)
        );
        self.next += 1;
        Ok(Some(recall(&entry.answer)))
    }

    /// Ends the turn unless there is room in it for a new call.
    fn spend(&mut self, access: Access) -> Result<(), Over> {
        let room = self.room.filter(|room| access <= *room).ok_or(Over(Duration::ZERO))?;
        self.room = match (self.pace, access) {
            (Pace::Alone, _) => Some(room),
            (_, Access::Nothing) if room == Access::Changes => Some(room),
            // Other processes may run between any two calls, also between a disk call and a look at the clock.
            (Pace::OneCall, _) => None,
            // All calls of a turn see the disk as it was when the turn began, so none may follow a later fact or time.
            (Pace::OneChange, _) => Some(access.min(Access::Reads)),
        };
        Ok(())
    }

    fn note<T: Answer + Clone>(&mut self, call: Call<'_>, answer: &T) {
        if let Run::Once(journal) = &mut self.run {
            journal.push(call, Arc::new(answer.clone()));
            self.next += 1;
        }
    }

    /// Answers from the journal, or makes the call and records its answer.
    pub(crate) fn ask<T: Answer + Clone>(
        &mut self,
        access: Access,
        call: Call<'_>,
        act: impl FnOnce(&mut dyn Host) -> T,
    ) -> Result<T, Over> {
        if let Some(answer) = self.known(access, &call)? {
            return Ok(answer);
        }
        let answer = act(self.host);
        self.note(call, &answer);
        Ok(answer)
    }

    /// Runs a part of the operation, which does not run again once it has an outcome: the journal then keeps the
    /// outcome in place of the part's calls. `of` distinguishes parts that start at the same line of code, such as one
    /// part per file.
    ///
    /// # Errors
    /// Those of `run`.
    #[track_caller]
    pub fn part<T, E>(&mut self, of: &str, run: impl FnOnce(&mut Self) -> Step<T, E>) -> Step<T, E>
    where
        T: Answer + Clone,
        E: Answer + Clone,
    {
        let with = With::Place(Location::caller(), self.depth);
        self.as_one(Call::of("part", of, with), run)
    }

    /// Runs `round` until it breaks, each time with the state that the round before left. The journal keeps that state in
    /// place of all earlier rounds, so a turn costs the same however long the loop has run.
    ///
    /// # Errors
    /// Those of `round`.
    #[track_caller]
    pub fn repeat<S: Answer + Clone, T, E>(
        &mut self,
        mut state: S,
        mut round: impl FnMut(&mut Self, S) -> Step<ControlFlow<T, S>, E>,
    ) -> Step<T, E> {
        let call = Call::of("rounds", "", With::Place(Location::caller(), self.depth));
        let start = self.next;
        state = self.kept(&call).unwrap_or(state);
        loop {
            self.depth += 1;
            let outcome = round(self, state);
            self.depth -= 1;
            match outcome? {
                ControlFlow::Break(done) => return Ok(done),
                ControlFlow::Continue(next) => state = next,
            }
            self.keep(start, call.clone(), &state);
        }
    }

    /// The result that the journal keeps in place of the calls that `call` stands for, if they have been made.
    fn kept<T: Answer + Clone>(&mut self, call: &Call<'_>) -> Option<T> {
        let Run::Once(journal) = &self.run else { return None };
        let entry = journal.entries.get(self.next).filter(|entry| journal.matches(entry, call))?;
        self.next += 1;
        Some(recall(&entry.answer))
    }

    /// Replaces the journal's entries from `start` on with one.
    fn keep<T: Answer + Clone>(&mut self, start: usize, call: Call<'_>, answer: &T) {
        if let Run::Once(journal) = &mut self.run {
            assert!(self.next == journal.len(), "{call:?} ends where its earlier runs asked for more");
            journal.truncate(start);
            self.next = start;
        }
        self.note(call, answer);
    }

    /// Records several calls as one.
    pub(crate) fn as_one<T, E>(&mut self, call: Call<'_>, run: impl FnOnce(&mut Self) -> Step<T, E>) -> Step<T, E>
    where
        T: Answer + Clone,
        E: Answer + Clone,
    {
        let start = self.next;
        if let Some(outcome) = self.kept::<Result<T, E>>(&call) {
            return outcome.map_err(Stop::Failed);
        }
        self.depth += 1;
        let outcome = run(self).tried();
        self.depth -= 1;
        let outcome = outcome?;
        self.keep(start, call, &outcome);
        outcome.map_err(Stop::Failed)
    }

    /// Waits for `time` while others run.
    ///
    /// # Errors
    /// [`Over`].
    pub fn wait(&mut self, time: Duration) -> Result<(), Over> {
        let call = Call::of("wait", "", With::Number(time.as_nanos() as u64));
        if let Run::Through(sleep) = self.run {
            sleep(time);
            return Ok(());
        }
        // Waiting does not touch the disk, so it may follow a disk call in the same turn.
        self.room = self.room.or(Some(Access::Nothing));
        if self.known::<()>(Access::Nothing, &call)?.is_some() {
            return Ok(());
        }
        self.note(call, &());
        Err(Over(time))
    }

    /// Emits a fact, only once however often the operation runs.
    ///
    /// # Errors
    /// [`Over`].
    pub fn mark(&mut self, fact: Fact) -> Result<(), Over> {
        let call = Call::of("mark", "", With::Fact(Cow::Borrowed(&fact)));
        if self.known::<()>(Access::Nothing, &call)?.is_none() {
            self.note(call, &());
            self.host.mark(fact);
        }
        Ok(())
    }

    /// Like [`Turn::mark`], for paths that run often: the fact is built only once. Later turns compare a hash of `fields`,
    /// which is all that `make` can know.
    ///
    /// # Errors
    /// [`Over`].
    #[track_caller]
    pub fn mark_of<F: Hash>(&mut self, fields: F, make: fn(F) -> Fact) -> Result<(), Over> {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(&fields);
        let call = Call::of("mark", "", With::Facts(Location::caller(), hash));
        self.ask(Access::Nothing, call, |host| host.mark(make(fields)))
    }
}
