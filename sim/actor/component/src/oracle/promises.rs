//! What a system promised, and how much of that an oracle could test.

use contract::Time;

/// An oracle's count of promises, which verdicts print as `durability: 240 acknowledged, 240 read back`.
///
/// A promise is *tested* once an observation could have shown that it was broken. A run in which no oracle tested
/// anything is inconclusive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Promises(Report);

/// The contents of [`Promises`], for the code that gives verdicts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Report {
    /// The number of promises.
    pub made: usize,
    /// The number of promises that were tested.
    pub tested: usize,
    /// The words that follow those two numbers.
    pub labels: [&'static str; 2],
    /// Each promise, if the oracle follows them through faults.
    pub timed: Option<Vec<Promise>>,
    /// See [`Promises::expecting_some`].
    pub expects_some: bool,
    /// See [`Promises::expecting_all`].
    pub expects_all: bool,
    /// See [`Promises::with_advice`].
    pub advice: Option<&'static str>,
    /// See [`Promises::with_warning`].
    pub warning: Option<String>,
}

impl Promises {
    /// Takes both numbers, each with the words that follow it in a verdict.
    pub fn new(made: usize, made_label: &'static str, tested: usize, tested_label: &'static str) -> Self {
        Promises(Report { made, tested, labels: [made_label, tested_label], ..Report::default() })
    }

    /// Counts promises that must outlast faults. A sweep that tests them only before its faults is inconclusive.
    pub fn of(each: impl IntoIterator<Item = Promise>, made_label: &'static str, tested_label: &'static str) -> Self {
        let each = Vec::from_iter(each);
        let tested = each.iter().filter(|promise| promise.tested.is_some()).count();
        let mut promises = Promises::new(each.len(), made_label, tested, tested_label).expecting_some();
        promises.0.timed = Some(each);
        promises
    }

    /// Makes a run inconclusive if it tested none of these promises, even if other oracles tested theirs.
    #[must_use]
    pub fn expecting_some(mut self) -> Self {
        self.0.expects_some = true;
        self
    }

    /// Says that a sound workload tests every promise. A sweep then warns if it missed more than a tenth of them, and
    /// is inconclusive if it missed nine tenths.
    #[must_use]
    pub fn expecting_all(mut self) -> Self {
        self.0.expects_all = true;
        self.expecting_some()
    }

    /// Says what to change if too little was tested, such as `"read every account at the end"`.
    #[must_use]
    pub fn with_advice(mut self, advice: &'static str) -> Self {
        self.0.advice = Some(advice);
        self
    }

    /// Adds a warning to a run that passes, about something that looks like a broken promise but does not prove one.
    #[must_use]
    pub fn with_warning(mut self, warning: String) -> Self {
        self.0.warning = Some(warning);
        self
    }
}

impl Report {
    /// Unwraps an oracle's count.
    pub fn of(promises: Promises) -> Report {
        promises.0
    }
}

/// The times of one promise, for [`Promises::of`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Promise {
    made: Time,
    tested: Option<Time>,
    withdrawn: Option<Time>,
}

impl Promise {
    /// A promise that was made at this time.
    pub fn new(at: Time) -> Self {
        Promise { made: at, tested: None, withdrawn: None }
    }

    /// Records an observation that could have shown the promise to be broken.
    pub fn test(&mut self, at: Time) {
        self.tested = self.tested.max(Some(at));
    }

    /// Records that the promise no longer holds, for example because its data was deleted on purpose.
    pub fn withdraw(&mut self, at: Time) {
        self.withdrawn.get_or_insert(at);
    }

    /// The time of the latest test.
    pub fn tested_at(&self) -> Option<Time> {
        self.tested
    }

    /// Whether the promise had been made by this time, and not yet withdrawn.
    pub fn holds_at(&self, time: Time) -> bool {
        self.made <= time && self.withdrawn.is_none_or(|withdrawn| time < withdrawn)
    }
}
