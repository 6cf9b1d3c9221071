//! A depth-first search for one order of a key's whole history, for keys on which [`super::search`] gives up.
//!
//! That search keeps every order, because it does not know what will be read later. This one knows, and so it has
//! hardly any choices if the written values are unique. None of its rules excludes the last valid order:
//!
//! - An operation that changes nothing takes effect as soon as the value fits.
//! - A value is not overwritten while an operation needs it and nothing can write it again in time.
//! - A write that no later operation can observe goes before all other writes, which then hide it.
//! - Of several operations with the same effect, the one that returns first goes first.
//! - An operation of unknown outcome takes effect only if another one can observe that.

use super::search::{Step, Verdict};
use std::collections::BTreeSet;

/// The end of an operation that never returns, and so need not take effect.
pub(super) const NEVER: u64 = u64::MAX;
/// One search visits at most this many configurations, plus [`STEPS_PER_OPERATION`] for each operation.
const STEPS_BASE: usize = 200_000;
const STEPS_PER_OPERATION: usize = 10;
/// The visited configurations may list this many operations in all, which takes 256 MiB.
const REMEMBERED_MAX: usize = 32 << 20;

/// An operation, with the positions of its invocation and its return in the key's history.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub(super) step: Step,
    pub(super) begin: u64,
    pub(super) end: u64,
}

/// Whether some order explains all returns up to the position `until`. The history is sorted by invocation.
pub(super) fn decide(history: &[Span], until: u64) -> Verdict {
    let mut spans: Vec<Span> = history.iter().copied().take_while(|span| span.begin < until).collect();
    for span in spans.iter_mut().filter(|span| span.end > until) {
        span.end = NEVER;
    }
    spans.retain(|span| span.end != NEVER || span.step.written().is_some());
    // A refused `cas` can observe any write, which disables the third rule. So two cheaper searches come first: one
    // that applies the rule anyway and may miss an order, and one without refusals that may miss a violation.
    let whole = Index::new(&spans);
    let verdict = whole.search(Hiding::Eager);
    if verdict == Verdict::Explained || whole.refusals.is_empty() {
        return verdict;
    }
    let relaxed: Vec<Span> = spans.iter().copied().filter(|span| !matches!(span.step, Step::Differs(_))).collect();
    match Index::new(&relaxed).search(Hiding::Exact) {
        Verdict::Impossible => Verdict::Impossible,
        Verdict::Explained | Verdict::Undecided => whole.search(Hiding::Exact),
    }
}

/// Whether a write is hidden even if a later refused `cas` may depend on it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Hiding {
    Eager,
    Exact,
}

/// A history, with tables to look ahead in it. All lists of operations hold ascending indexes of `spans`.
struct Index<'h> {
    spans: &'h [Span],
    /// The operations that write each value.
    writers: Vec<Vec<usize>>,
    /// The operations that need each value.
    readers: Vec<Vec<usize>>,
    refusals: Vec<usize>,
    /// The position by which each operation's value has certainly been overwritten.
    expiry: Vec<u64>,
    initial_expiry: u64,
}

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Configuration {
    /// The first operation that has to wait, because it began after a ready one returned.
    next: usize,
    state: u32,
    /// The operations before `next` that have not taken effect.
    ready: Vec<usize>,
}

impl<'h> Index<'h> {
    fn new(spans: &'h [Span]) -> Self {
        let highest = spans.iter().filter_map(|span| span.step.written().max(span.step.needed())).max();
        let mut writers = vec![Vec::new(); highest.unwrap_or(0) as usize + 1];
        let mut readers = writers.clone();
        let mut refusals = Vec::new();
        for (at, span) in spans.iter().enumerate() {
            if let Some(value) = span.step.written() {
                writers[value as usize].push(at);
            }
            if let Some(value) = span.step.needed() {
                readers[value as usize].push(at);
            }
            if let Step::Differs(_) = span.step {
                refusals.push(at);
            }
        }
        let mut first_overwrite = vec![NEVER; spans.len() + 1];
        for (at, span) in spans.iter().enumerate().rev() {
            first_overwrite[at] = first_overwrite[at + 1].min(span.step.written().map_or(NEVER, |_| span.end));
        }
        let expiry = |span: &Span| first_overwrite[spans.partition_point(|later| later.begin < span.end)];
        let expiry = spans.iter().map(expiry).collect();
        Index { spans, writers, readers, refusals, expiry, initial_expiry: first_overwrite[0] }
    }

    fn search(&self, hiding: Hiding) -> Verdict {
        if (0..self.readers.len()).any(|value| self.has_reader_without_writer(value)) {
            return Verdict::Impossible;
        }
        let mut first = Configuration::default();
        let Some(urgent) = self.settle(&mut first) else { return Verdict::Explained };
        let mut stack = vec![(self.choices(&first, urgent, hiding), first)];
        let mut visited = BTreeSet::new();
        let mut remembered = 0;
        while let Some((choices, current)) = stack.last_mut() {
            let Some(choice) = choices.pop() else {
                stack.pop();
                continue;
            };
            let mut next = current.clone();
            next.ready.retain(|&at| at != choice);
            next.state = self.spans[choice].step.written().unwrap_or(current.state);
            if next.state != current.state && self.is_irreplaceable(current.state, &next) {
                continue;
            }
            let Some(urgent) = self.settle(&mut next) else { return Verdict::Explained };
            if visited.insert(next.clone()) {
                remembered += next.ready.len();
                if visited.len() > STEPS_BASE + STEPS_PER_OPERATION * self.spans.len() || remembered > REMEMBERED_MAX {
                    return Verdict::Undecided;
                }
                stack.push((self.choices(&next, urgent, hiding), next));
            }
        }
        Verdict::Impossible
    }

    /// Finds plainly stale and invented values, which the search would only reject after trying all earlier orders.
    fn has_reader_without_writer(&self, value: usize) -> bool {
        let writers = &self.writers[value];
        let mut latest_expiry = vec![if value == 0 { self.initial_expiry } else { 0 }];
        for (count, &writer) in writers.iter().enumerate() {
            latest_expiry.push(latest_expiry[count].max(self.expiry[writer]));
        }
        self.readers[value].iter().map(|&at| self.spans[at]).any(|reader| {
            let in_time = writers.partition_point(|&writer| self.spans[writer].begin < reader.end);
            reader.end != NEVER && latest_expiry[in_time] <= reader.begin
        })
    }

    /// Completes the observations that fit, and admits the operations that no longer have to wait. Returns the ready
    /// operation that returns first, or `None` if every return is explained.
    fn settle(&self, Configuration { next, state, ready }: &mut Configuration) -> Option<Span> {
        let stays = |span: &Span| span.step.changes() || !span.step.fits(*state);
        ready.retain(|&at| stays(&self.spans[at]));
        let mut horizon = ready.iter().map(|&at| self.spans[at].end).min().unwrap_or(NEVER);
        while let Some(span) = self.spans.get(*next).filter(|span| span.begin < horizon) {
            if stays(span) {
                ready.push(*next);
                horizon = horizon.min(span.end);
            }
            *next += 1;
        }
        ready.iter().map(|&at| self.spans[at]).find(|span| span.end == horizon && horizon != NEVER)
    }

    /// Whether an operation still needs the value, and no remaining one can write it in time.
    fn is_irreplaceable(&self, value: u32, Configuration { next, ready, .. }: &Configuration) -> bool {
        let rewritten = self.first_begin(&self.writers[value as usize], *next);
        let ready_writers = ready.iter().filter(|&&at| self.spans[at].step.written() == Some(value));
        let available_until = ready_writers.map(|&at| self.expiry[at]).max().unwrap_or(0);
        let readers = &self.readers[value as usize];
        let later = &readers[readers.partition_point(|at| at < next)..];
        let remaining = ready.iter().chain(later).map(|&at| self.spans[at]);
        remaining
            .take_while(|span| span.begin < rewritten)
            .any(|span| span.step.needed() == Some(value) && span.end < rewritten && available_until <= span.begin)
    }

    /// The operations that are worth trying next, with the most promising one last.
    fn choices(&self, current: &Configuration, urgent: Span, hiding: Hiding) -> Vec<usize> {
        let hidden = current.ready.iter().copied().find(|&at| self.can_hide(at, current, hiding));
        let has_refusal = current.ready.iter().any(|&at| matches!(self.spans[at].step, Step::Differs(_)));
        let mut choices = current.ready.clone();
        choices.retain(|&at| match self.spans[at] {
            Span { step: Step::Write(_), .. } if hidden.is_some() => hidden == Some(at),
            Span { step, end, .. } => {
                step.fits(current.state) && (end != NEVER || has_refusal || self.is_awaited(step, current))
            }
        });
        choices.sort_by_key(|&at| (self.spans[at].step, self.spans[at].end));
        choices.dedup_by_key(|at| self.spans[*at].step);
        choices.sort_by_key(|&at| {
            let Span { step, end, .. } = self.spans[at];
            // A swap may not get another chance, whereas a write always fits and may be needed later.
            let is_due_swap = step.needed().is_some() && end != NEVER;
            (is_due_swap, step.written() == urgent.step.needed(), NEVER - end)
        });
        choices
    }

    /// Whether the operation is a write that only reads which are ready can observe.
    fn can_hide(&self, at: usize, current: &Configuration, hiding: Hiding) -> bool {
        let Span { step: step @ Step::Write(value), end, .. } = self.spans[at] else { return false };
        let come_too_late = |observers: &[usize]| self.first_begin(observers, current.next) >= self.expiry[at];
        let swaps_it =
            |&other: &usize| matches!(self.spans[other].step, Step::Swap { expected, .. } if expected == value);
        come_too_late(&self.readers[value as usize])
            && (come_too_late(&self.refusals)
                || (hiding == Hiding::Eager && (end != NEVER || self.is_awaited(step, current))))
            && !current.ready.iter().any(swaps_it)
    }

    /// Whether a ready operation needs the value that the step writes.
    fn is_awaited(&self, step: Step, current: &Configuration) -> bool {
        current.ready.iter().any(|&at| self.spans[at].step.needed() == step.written())
    }

    /// The invocation of the first of these operations whose index is at least `next`.
    fn first_begin(&self, operations: &[usize], next: usize) -> u64 {
        operations.get(operations.partition_point(|&at| at < next)).map_or(NEVER, |&at| self.spans[at].begin)
    }
}
