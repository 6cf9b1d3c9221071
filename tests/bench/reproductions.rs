//! `make bench NAME=reproductions`: shrinks three failing seeds of each planted defect. Each file must fail with the defect, pass
//! without it, and hold only faults that its scenario asks for.
//!
//! Arguments, all optional: the first seed (0), the seconds for each search (3), and the ids of some defects.

use anyhow::{anyhow, bail, ensure};
use runner::{DefectInfo, Registry, Scenario};
use scenario::run::Keep;
use search::shrink;
use search::shrink::{Options, Shrunk};
use std::error::Error;
use std::time::Duration;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const WANTED: usize = 3;
/// How many seeds are tried to find the failing ones.
const SEEDS: u64 = 20_000;

fn main() -> Result<(), Box<dyn Error>> {
    let mut args = std::env::args().skip(1);
    let first: u64 = args.next().map_or(Ok(0), |text| text.parse())?;
    let seconds: u64 = args.next().map_or(Ok(3), |text| text.parse())?;
    let only: Vec<String> = args.collect();
    let options = Options::new(Some(Duration::from_secs(seconds)), 1);
    let registry = scenarios::registry();
    let (mut right, mut wanted) = (Vec::new(), 0);
    for defect in registry.defects.iter().filter(|it| only.is_empty() || only.iter().any(|id| id == it.id)) {
        right.extend(reproduce(defect, &registry, first, &options)?);
        wanted += WANTED;
    }
    let median = |of: fn(&Shrunk) -> u64| {
        let mut numbers: Vec<u64> = right.iter().map(of).collect();
        numbers.sort_unstable();
        numbers.get(numbers.len() / 2).copied().unwrap_or_default()
    };
    println!(
        "{} of {wanted} files are right, {} certified; medians: events {} -> {}, occurrences {} -> {}",
        right.len(),
        right.iter().filter(|shrunk| shrunk.minimal).count(),
        median(|it| it.before.events),
        median(|it| it.after.events),
        median(|it| it.before.occurrences),
        median(|it| it.after.occurrences),
    );
    if wanted > 0 && right.len() == wanted { Ok(()) } else { Err("some reproductions are wrong or missing".into()) }
}

/// Prints a line for each of the defect's first failing seeds, and returns the files that are right.
fn reproduce(defect: &DefectInfo, registry: &Registry, first: u64, options: &Options) -> Result<Vec<Shrunk>, String> {
    let scenario = Scenario::load(defect.scenario, registry).map_err(|error| format!("{error:?}"))?;
    let fails = |seed: &u64| scenario.run(registry, *seed, Keep::LITTLE).is_ok_and(|it| it.verdict.failed());
    let mut right = Vec::new();
    for seed in (first..first + SEEDS).filter(fails).take(WANTED) {
        print!("{} seed {seed}: ", defect.id);
        match shrink::shrink(&scenario, registry, seed, options, &mut |_| {}) {
            Err(refusal) => println!("REFUSED: {}", refusal.why),
            Ok(shrunk) => match check(&scenario, &shrunk, registry) {
                Err(why) => println!("WRONG: {why:#}\n{}", shrunk.text),
                Ok(()) => {
                    let Shrunk { before, after, .. } = &shrunk;
                    println!(
                        "events {} -> {}, occurrences {} -> {}, requests {} -> {}",
                        before.events,
                        after.events,
                        before.occurrences,
                        after.occurrences,
                        before.requests,
                        after.requests
                    );
                    right.push(shrunk);
                }
            },
        }
    }
    Ok(right)
}

fn check(origin: &Scenario, shrunk: &Shrunk, registry: &Registry) -> anyhow::Result<()> {
    let mut small =
        Scenario::parse("small.toml", &shrunk.text, registry).map_err(|errors| anyhow!(errors.render(false)))?;
    if let Some(fault) =
        small.faults.iter().find(|fault| origin.faults.iter().all(|asked| asked.name() != fault.name()))
    {
        bail!("the scenario does not ask for {}", fault.name());
    }
    let signature = |scenario: &Scenario| {
        let finished = scenario.run(registry, scenario.seed.unwrap_or_default(), Keep::LITTLE);
        finished.map(|it| it.verdict.signature().map(str::to_owned)).map_err(|error| anyhow!("{error}"))
    };
    ensure!(signature(&small)?.as_ref() == Some(&shrunk.signature), "it does not show the failure");
    small.expect.defect = None;
    signature(&small)?.map_or(Ok(()), |signature| Err(anyhow!("it fails without the defect: {signature}")))
}
