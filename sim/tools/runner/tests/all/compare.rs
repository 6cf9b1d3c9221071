//! `compare`, with a host on which every process panics at once.

use crate::fixture::{Folder, PASSING, registry};
use contract::{Duration, ProcessId};
use runner::{Console, Exit, Inputs, Judge, RealJob, RealReport, RealWorld, Registry};
use search::sweep::queue::WorkQueue;
use std::collections::BTreeMap;
use std::sync::Arc;

struct PanickingHost;

impl RealWorld for PanickingHost {
    fn run(&self, _: &RealJob<'_>, _: &mut Judge, _: &mut dyn FnMut(&str)) -> Result<RealReport, String> {
        Ok(RealReport {
            elapsed: Duration::from_secs(1),
            faults: Vec::new(),
            skipped: Vec::new(),
            panics: vec![("teller-0/main".to_owned(), "out of numbers".to_owned())],
            converged: false,
            facts: Vec::new(),
        })
    }

    fn measure(&self) -> Result<BTreeMap<String, Vec<u64>>, String> {
        Ok(BTreeMap::new())
    }

    fn process(&self, _: &RealJob<'_>, _: ProcessId) -> Result<!, String> {
        unreachable!("`compare` starts no single process")
    }

    fn quiet(&self, _: &RealJob<'_>, _: &mut Judge, _: &mut dyn FnMut(&str)) -> Result<(), String> {
        unreachable!("`compare` keeps the faults")
    }

    fn replay(&self, _: &Registry, _: &Inputs<'_>, _: &mut Console<'_>) -> Result<Exit, String> {
        unreachable!("`compare` reads no recording")
    }

    fn queue(&self, _: &str) -> Result<Arc<dyn WorkQueue>, String> {
        unreachable!("`compare` has no workers")
    }
}

#[test]
fn each_run_has_its_own_blame_and_the_simulated_ones_obey_the_run_limit() {
    let folder = Folder::new("compare");
    let file = folder.write("passing.toml", PASSING);
    for (limit, expected, limited) in [("0", Exit::Panicked, 0), ("1ns", Exit::NotConverged, 2)] {
        let (mut out, mut err) = (Vec::new(), Vec::new());
        let mut console = Console { out: &mut out, err: &mut err, colour: false, live: false };
        let arguments = ["stormproof", "compare", &file, "--run-limit", limit].map(Into::into);
        let exit = runner::cli::execute(&registry(), Some(&PanickingHost), arguments, &mut console);
        let said = String::from_utf8([out, err].concat()).unwrap();
        let counts = ["LIMIT REACHED", "blame: a limit", "PANICKED"].map(|text| said.matches(text).count());
        assert_eq!((exit, counts), (expected, [limited, limited, 1]), "{said}");
    }
}
