//! The runs that a search keeps, and which of them to vary next.

use super::Input;
use scenario::verdict::Verdict;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

/// A finished run.
pub struct Run {
    pub input: Input,
    pub verdict: Verdict,
    /// How often each probe ran.
    pub counts: Vec<u32>,
    pub took: Duration,
}

/// Something that a run showed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Trait {
    /// The number of a probe, or the hash of a kind of mark.
    what: u64,
    /// See [`magnitude`].
    magnitude: u32,
}

/// A run that is kept.
pub struct Kept {
    pub input: Input,
    pub verdict: Verdict,
}

/// How many runs showed a trait, and which is kept for it.
struct Holder {
    runs: u64,
    kept: Arc<Kept>,
}

/// For each scenario, its traits and the time that it has had.
pub struct Corpus(Vec<Origin>);

#[derive(Default)]
struct Origin {
    traits: BTreeMap<Trait, Holder>,
    spent: Duration,
}

impl Corpus {
    pub fn new(scenarios: usize) -> Corpus {
        Corpus((0..scenarios).map(|_| Origin::default()).collect())
    }

    /// Keeps the run for each trait that is new, or that it shows in fewer events.
    pub fn add(&mut self, Run { input, verdict, counts, took }: &Run) {
        let probes =
            (0..).zip(counts).filter(|(_, count)| **count > 0).map(|(probe, count)| (probe, u64::from(*count)));
        let marks = verdict.coverage.iter().map(|(mark, count)| (xxh3_64(mark.as_bytes()), *count));
        let kept = Arc::new(Kept { input: input.clone(), verdict: verdict.clone() });
        let origin = &mut self.0[input.origin];
        origin.spent += *took;
        for (what, count) in probes.chain(marks) {
            let shown = Trait { what, magnitude: magnitude(count) };
            let holder = origin.traits.entry(shown).or_insert_with(|| Holder { runs: 0, kept: kept.clone() });
            holder.runs += 1;
            if verdict.events < holder.kept.verdict.events {
                holder.kept = kept.clone();
            }
        }
    }

    /// The scenario that has had the least time.
    pub fn least_tried(&self) -> usize {
        (0..self.0.len()).min_by_key(|origin| self.0[*origin].spent).unwrap_or_default()
    }

    /// A run to vary. The fewer runs showed a trait and the shorter its run is, the more likely that is chosen.
    pub fn choose(&self, origin: usize, below: &mut dyn FnMut(u64) -> u64) -> Option<Arc<Kept>> {
        let weight = |it: &Holder| (1 << 44) / it.runs.saturating_pow(2).saturating_mul(it.kept.verdict.events.max(1));
        let holders = || self.0[origin].traits.values();
        let mut left = below(holders().map(weight).sum::<u64>().max(1));
        let chosen = holders().find(|holder| left.checked_sub(weight(holder)).map(|rest| left = rest).is_none());
        chosen.map(|holder| holder.kept.clone())
    }

    /// Each kept run once.
    pub fn inputs(&self) -> impl Iterator<Item = Input> + use<> {
        let holders = self.0.iter().flat_map(|origin| origin.traits.values());
        let by_run = holders.map(|it| ((it.kept.input.origin, it.kept.verdict.fingerprint), it.kept.input.clone()));
        by_run.collect::<BTreeMap<_, _>>().into_values()
    }
}

/// Once, a few times, or often. Finer steps would make long runs look new.
fn magnitude(count: u64) -> u32 {
    match count {
        0..=1 => 0,
        2..=7 => 1,
        _ => 2,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use scenario::Scenario;

    fn run(seed: u64, events: u64, counts: &[u32]) -> Run {
        let input = Input { origin: 0, scenario: Arc::new(Scenario { seed: Some(seed), ..Scenario::default() }) };
        let verdict = Verdict { seed, events, fingerprint: Some(seed), ..Verdict::default() };
        Run { input, verdict, counts: counts.to_vec(), took: Duration::from_millis(1) }
    }

    #[test]
    fn the_shortest_run_of_each_trait_is_kept_and_rare_traits_are_varied_most() {
        let mut corpus = Corpus::new(2);
        assert!(corpus.choose(0, &mut |_| 0).is_none());
        (0..20).for_each(|seed| corpus.add(&run(seed, 100 - seed, &[1, 0])));
        corpus.add(&run(77, 200, &[1, 1]));
        assert_eq!(corpus.inputs().map(|it| it.scenario.seed).collect::<Vec<_>>(), [Some(19), Some(77)]);
        let chosen = |percent: u64| corpus.choose(0, &mut |bound| bound * percent / 100).unwrap().verdict.seed;
        assert_eq!([0, 1, 99].map(chosen), [19, 77, 77]);
        assert_eq!(corpus.least_tried(), 1);
    }
}
