//! Tells a real difference between two samples of runs from chance, with Fisher's exact test.

/// The customary level.
const LEVEL: f64 = 0.05;

/// In how many runs something happened.
#[derive(Clone, Copy)]
pub(crate) struct Share {
    pub hits: u64,
    pub runs: u64,
}

impl Share {
    /// Whether it is significantly greater than `other`. The best of many `candidates` looks good by chance alone, so the level
    /// is divided among them (Bonferroni's correction).
    pub fn exceeds(self, other: Share, candidates: usize) -> bool {
        self.p_value(other) * (candidates as f64) < LEVEL
    }

    /// The probability of at least this many hits if both samples are of one population.
    fn p_value(self, other: Share) -> f64 {
        let hits = self.hits + other.hits;
        let ways = (self.hits..=hits.min(self.runs)).map(|own| choose(self.runs, own) * choose(other.runs, hits - own));
        ways.sum::<f64>() / choose(self.runs + other.runs, hits)
    }
}

fn choose(n: u64, k: u64) -> f64 {
    (0..k).map(|nth| (n - nth) as f64 / (nth + 1) as f64).product()
}

#[cfg(test)]
mod tests {
    use super::Share;

    #[test]
    fn agrees_with_fishers_tea_tasting_experiment() {
        let cups = |hits| Share { hits, runs: 4 };
        assert!((cups(4).p_value(cups(0)) - 1.0 / 70.0).abs() < 1e-12);
        assert!((cups(3).p_value(cups(1)) - 17.0 / 70.0).abs() < 1e-12);
        assert!(cups(4).exceeds(cups(0), 1) && !cups(3).exceeds(cups(0), 1) && !cups(4).exceeds(cups(0), 4));
    }
}
