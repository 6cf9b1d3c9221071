//! Checks determinism: runs one seed several times in lock-step and reports the first difference.
//!
//! Two of the runs are drawn separately. The third is copied from the first at intervals and must behave the same,
//! because forks, stepping back and liveness checks rely on copies.

use crate::{difference, record};
use contract::Time;
use contract::plan::{Plan, PlanError};
use kernel::{Details, TraceLine, World};
use scenario::engine::{Engine, Phase};
use scenario::places::Symbols;
use scenario::run::Keep;
use scenario::units::counted;
use scenario::verdict::hex;
use scenario::{Registry, Scenario};

/// Describes the first difference between two runs of one seed, one sentence per line; `None` if there is none.
pub fn rerun_difference(scenario: &Scenario, registry: &Registry, seed: u64) -> Result<Option<Vec<String>>, PlanError> {
    // No event texts: copying them would get slower as the run grows. Digests already tell payloads apart.
    let keep = Keep { trace: 64, narrate: false };
    let start = || Ok(scenario.checked_engine(registry, &scenario.draw(seed, keep.trace, keep.narrate)?));
    let (mut first, mut second): (Engine, Engine) = (start()?, start()?);
    first.world_mut().keep_details();
    second.world_mut().keep_details();
    let mut copy = first.clone();
    for slice in 1u64.. {
        let before = [&first, &second, &copy].map(|engine| engine.world().clone());
        first.advance();
        second.advance();
        copy.advance();
        let [one, two, three] = before;
        let [of_first, of_second, of_copy] =
            [&mut first, &mut second, &mut copy].map(|engine| engine.world_mut().take_details());
        let plan = first.world().plan();
        if differ(&first, &second) || of_first.digest != of_second.digest {
            let named = differing_detail("a second run", plan, &of_first, &of_second);
            let mut lines = named.unwrap_or_else(|| explain("a second run", one, two, &first, &second));
            lines.extend(reasons(scenario, registry, seed)?);
            return Ok(Some(lines));
        }
        if differ(&first, &copy) || of_first.digest != of_copy.digest {
            let named = differing_detail("a copied world", plan, &of_first, &of_copy);
            let mut lines = named.unwrap_or_else(|| explain("a copied world", one, three, &first, &copy));
            lines.push(format!("likely: {SHARED}"));
            return Ok(Some(lines));
        }
        if matches!(first.phase(), Phase::Over(_)) {
            break;
        }
        if slice.is_power_of_two() {
            copy = first.clone();
        }
    }
    Ok(None)
}

/// Names the first listed detail in which two runs differ, with both values. `other` is what to call the second run.
/// Returns `None` if there is none, or if the runs had diverged before its event.
pub fn differing_detail(other: &str, plan: &Plan, one: &Details, two: &Details) -> Option<Vec<String>> {
    let (one, two) = one.listed.iter().zip(&two.listed).find(|(one, two)| one != two)?;
    if one.fingerprint != two.fingerprint {
        return None;
    }
    let process = &plan.processes.get(one.process.0 as usize)?.name;
    Some(vec![
        format!("{other} differs first at event {} of {process}, in a {}", one.event, one.what),
        format!("first: {}", one.values),
        format!("other: {}", two.values),
    ])
}

/// What makes a copied world differ.
const SHARED: &str =
    "an actor shares data with its copy (Rc, Arc with a lock, a static variable); a clone must own all its data";
/// What makes two runs differ if the same things happen in another order.
const ORDER: &str = "the order of a HashMap or HashSet; use a BTreeMap or BTreeSet";
/// What else makes two runs differ.
const OUTSIDE: &str = "the real time, a static or thread-local variable, random numbers not from the context, or the order of a \
                       HashMap or HashSet";

/// Records two more runs, and says where in the code they part, and what the usual reasons for that are.
fn reasons(scenario: &Scenario, registry: &Registry, seed: u64) -> Result<Vec<String>, PlanError> {
    let drawn = scenario.draw(seed, Keep::ALL.trace, true)?;
    let one = record::with_notes(scenario, registry, &drawn);
    let other = record::with_notes(scenario, registry, &drawn);
    let Some(found) = difference::first(&one, &other) else { return Ok(vec![format!("likely: {OUTSIDE}")]) };
    let letters = |text: &str| {
        let mut letters: Vec<char> = text.chars().filter(|c| c.is_alphanumeric()).collect();
        letters.sort_unstable();
        letters
    };
    let deed = difference::deed(&one, &other, &found);
    let is_order = found.here_says != found.there_says && letters(&found.here_says) == letters(&found.there_says);
    let mut lines = Vec::new();
    if let Some(place) = deed.and_then(|deed| Symbols::default().of(&deed.origin).into_iter().next()) {
        lines.push(format!("in the code: {}:{} in {}", place.file, place.line, place.function));
    }
    lines.push(format!("likely: {}", if is_order { ORDER } else { OUTSIDE }));
    Ok(lines)
}

/// Whether two engines that should be in the same state differ.
fn differ(one: &Engine, other: &Engine) -> bool {
    let state = |engine: &Engine| (engine.world().fingerprint(), engine.world().events(), engine.world().now());
    state(one) != state(other) || one.phase() != other.phase() || one.judge.coverage() != other.judge.coverage()
}

/// Steps both worlds from their last common state to the first event that differs.
fn explain(other: &str, mut one: World, mut two: World, after_one: &Engine, after_two: &Engine) -> Vec<String> {
    let end = after_one.world().now().max(after_two.world().now());
    loop {
        let stepped = (one.step_until(end), two.step_until(end));
        let of_one = one.take_details();
        let of_two = two.take_details();
        if let Some(lines) = differing_detail(other, one.plan(), &of_one, &of_two) {
            return lines;
        }
        if one.fingerprint() != two.fingerprint() || of_one.digest != of_two.digest || stepped.0 != stepped.1 {
            return compare(other, &one, &two);
        }
        if stepped.0.is_some() {
            break;
        }
    }
    vec![
        format!("{other} ends differently after the same events"),
        format!("first: {:?}, {}", after_one.phase(), state_line(after_one.world())),
        format!("other: {:?}, {}", after_two.phase(), state_line(after_two.world())),
    ]
}

fn state_line(world: &World) -> String {
    let Time(nanos) = world.now();
    format!("{}, {nanos} ns, fingerprint {}", counted(world.events(), "event"), hex(world.fingerprint()))
}

fn compare(other: &str, one: &World, two: &World) -> Vec<String> {
    let (Some(one), Some(two)) = (one.trace().pop(), two.trace().pop()) else {
        return vec![format!("{other} has other events")];
    };
    let field = differing_field(&one, &two).unwrap_or("the payload, or state that the trace does not show");
    vec![
        format!("{other} differs first at event {} of {}, in its {field}", one.event, one.process),
        format!("first: {}", line(&one)),
        format!("other: {}", line(&two)),
    ]
}

/// The first field in which two lines differ, most informative first.
fn differing_field(one: &TraceLine, two: &TraceLine) -> Option<&'static str> {
    let fields = [
        ("number", one.event != two.event),
        ("process", one.process != two.process),
        ("kind", one.what != two.what),
        ("time", one.at != two.at),
        ("cause", one.cause != two.cause),
        ("detail", one.detail != two.detail),
    ];
    fields.into_iter().find(|(_, differs)| *differs).map(|(name, _)| name)
}

/// Formats a trace line for the terminal.
pub fn line(line: &TraceLine) -> String {
    let TraceLine { event, at, process, what, detail, cause, fingerprint } = line;
    let cause = if *cause == 0 { String::new() } else { format!("  <- {cause}") };
    format!("{event:>8}  {at}  {process:<18} {what:<8} {detail}{cause}  {fingerprint:016x}")
}
