//! A host serves for 100 s, and the next one logs the outage 10 s later.

use crate::fact::OutageFact;
use crate::testing::oracles::outages::Outages;
use component::Facts;
use component::trial::check;
use contract::{Duration, Observed, ProcessId, Time};

fn accepts(lasted: u64) -> bool {
    let mut oracle = (component::oracle::<Outages>().make)();
    let mut state = |second, fact: OutageFact| {
        let at = Time::default() + Duration::from_secs(second);
        oracle.observe(&Observed { at, process: ProcessId(0), incarnation: 1, event: 0, mark: fact.into_fact() })
    };
    state(0, OutageFact::Leads { token: 5 }).unwrap();
    for second in 1..=100 {
        state(second, OutageFact::Watched { token: 5, silent: vec![], settled: vec![0] }).unwrap();
    }
    for second in 101..=109 {
        state(second, OutageFact::Watched { token: 5, silent: vec![0], settled: vec![] }).unwrap();
        state(second, OutageFact::Watched { token: 4, silent: vec![], settled: vec![0] }).unwrap();
    }
    state(109, OutageFact::Appointed { token: 5, territory: 0, epoch: 2 }).unwrap();
    state(110, OutageFact::Recovered { territory: 0, epoch: 2, lasted }).is_ok()
}

#[test]
fn only_a_length_near_the_truth_passes() {
    assert_eq!([400, 10_000, 20_000, u64::MAX].map(accepts), [false, true, false, false]);
}

#[test]
fn an_outage_cannot_be_longer_than_the_run() {
    check(component::oracle::<Outages>(), "host0 territory.recovered territory=0 epoch=2 lasted=60000 <- R5");
}
