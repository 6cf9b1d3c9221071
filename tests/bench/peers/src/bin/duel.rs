//! Runs the duel and prints its table: `duel [RANGES [SECONDS]]`. The contestants are in the program's own folder.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use stormproof_peers::duel::{DEFECTS, Search};

const CONTESTANTS: [&str; 4] = ["stormproof", "madsim", "turmoil", "moonpool"];
/// A contestant that has missed a defect in this many ranges, and never found it, does not get the other ranges.
const MISSES_MAX: usize = 3;

fn main() -> Result<()> {
    let number = |nth, default| std::env::args().nth(nth).map_or(Ok(default), |it| it.parse::<u64>());
    let usage = "usage: duel [RANGES [SECONDS]]";
    let (ranges, limit) = (number(1, 21).context(usage)?, Duration::from_secs(number(2, 2).context(usage)?));
    ensure!(ranges > 0, usage);
    println!("Median seeds and processor time to the first failure, of {ranges} ranges with {limit:?} each.\n");
    println!("| defect | {} |\n|---|{}", CONTESTANTS.join(" | "), "--:|".repeat(CONTESTANTS.len()));
    let controls = CONTESTANTS.iter().map(|contestant| {
        let Search { seeds, failure, .. } = search(contestant, 0, 0, 10 * limit)?;
        ensure!(failure.is_none(), "without a defect, {contestant} fails at seed {}: {failure:?}", seeds - 1);
        Ok(format!("{seeds} pass in {:?}", 10 * limit))
    });
    println!("| none | {} |", controls.collect::<Result<Vec<_>>>()?.join(" | "));
    let mut firsts = [0; CONTESTANTS.len()];
    for (defect, (_, title)) in (1..).zip(DEFECTS) {
        let mut all = CONTESTANTS.map(|_| Vec::<Search>::new());
        // By turns, so that a slow minute of the machine meets everybody.
        for range in 0..ranges {
            for (contestant, searches) in CONTESTANTS.iter().zip(&mut all) {
                if searches.len() < MISSES_MAX || searches.iter().any(|it| it.failure.is_some()) {
                    searches.push(search(contestant, defect, range, limit)?);
                }
            }
        }
        let medians = all.each_ref().map(|searches| median(searches));
        let best = medians.iter().flatten().map(|(_, time)| *time).min();
        let cells = medians.iter().zip(&all).zip(&mut firsts).map(|((median, searches), firsts)| {
            let Some((seeds, time)) = *median else {
                let found = searches.iter().filter(|it| it.failure.is_some()).count();
                return format!("{found} in {} seeds", searches.iter().map(|it| it.seeds).sum::<u64>());
            };
            let bold = if Some(time) == best { "**" } else { "" };
            *firsts += usize::from(Some(time) == best);
            format!("{bold}{seeds}, {:.2} ms{bold}", time.as_secs_f64() * 1e3)
        });
        println!("| {defect} {title} | {} |", cells.collect::<Vec<_>>().join(" | "));
    }
    println!("| first | {} |", firsts.map(|count| count.to_string()).join(" | "));
    Ok(())
}

fn search(contestant: &str, defect: u64, range: u64, limit: Duration) -> Result<Search> {
    let program = std::env::current_exe()?.with_file_name(format!("peer-{contestant}"));
    let numbers = [defect, range, limit.as_millis() as u64].map(|it| it.to_string());
    let output = Command::new(&program).arg("duel").args(&numbers).output();
    let output =
        output.with_context(|| format!("cannot start {}: `make bench NAME=duel` builds it", program.display()))?;
    serde_json::from_slice(&output.stdout).with_context(|| {
        format!("{contestant} duel {}: {}", numbers.join(" "), String::from_utf8_lossy(&output.stderr))
    })
}

/// The median seeds and time; `None` if half of the ranges found nothing.
fn median(searches: &[Search]) -> Option<(u64, Duration)> {
    let found = searches.iter().filter(|it| it.failure.is_some());
    let (mut seeds, mut times): (Vec<_>, Vec<_>) = found.map(|it| (it.seeds, it.processor_time)).unzip();
    seeds.sort_unstable();
    times.sort_unstable();
    Some((*seeds.get(searches.len() / 2)?, times[searches.len() / 2]))
}
