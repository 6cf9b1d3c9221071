//! Notices a workload whose writes are all alike. Any one of them then explains a read, so no loss of another shows.

use contract::history::{COMPLETE, INVOKE, Outcome};
use contract::{Fact, Value};
use std::collections::BTreeMap;

/// Fewer equal writes may be the retries of one.
const REPEATS_MIN: u64 = 10;

/// The acknowledged writes of one run.
#[derive(Clone, Default)]
pub(crate) struct Sameness {
    /// By what should tell the writes apart.
    series: BTreeMap<&'static str, Series>,
    /// The series and the input of each open write, by its id.
    open: BTreeMap<u64, (&'static str, Value)>,
}

#[derive(Clone)]
enum Series {
    Alike { identity: Value, count: u64 },
    Varied,
}

impl Sameness {
    pub fn see(&mut self, fact: &Fact) {
        let Some((name, new)) = self.acknowledged_by(fact) else { return };
        match self.series.entry(name).or_insert_with(|| Series::Alike { identity: new.clone(), count: 0 }) {
            Series::Alike { identity, count } if *identity == new => *count += 1,
            series => *series = Series::Varied,
        }
    }

    pub fn warning(&self) -> Option<String> {
        self.series.iter().find_map(|(name, series)| match series {
            Series::Alike { count: count @ REPEATS_MIN.., .. } => {
                Some(format!("all {count} acknowledged {name}, which hides a loss: make each one different"))
            }
            _ => None,
        })
    }

    fn acknowledged_by(&mut self, fact: &Fact) -> Option<(&'static str, Value)> {
        let field = |name| fact.get(name).cloned();
        match &*fact.kind {
            "log.acked" => Some(("entries have the same `index`", Value::List(vec![field("log")?, field("index")?]))),
            "delivery.acked" => Some(("messages are equal", field("message")?)),
            INVOKE => {
                let name = match fact.text("action")? {
                    "write" | "cas" => "writes have the same key and value",
                    "insert" => "inserts have the same element",
                    _ => return None,
                };
                // Operations that only `convergence` follows need no input.
                let input = field("input").filter(|input| matches!(input, Value::List(items) if items.len() > 1))?;
                self.open.insert(fact.number("id")?, (name, input));
                None
            }
            COMPLETE => {
                self.open.remove(&fact.number("id")?).filter(|_| fact.text("outcome") == Some(Outcome::Ok.word()))
            }
            _ => None,
        }
    }
}
