//! Manual interventions in a run: crashes, other faults, healing, and a new seed.

use super::command::{Error, node, process};
use contract::time::Duration;
use kernel::{FaultKind, FaultSpec, Span};
use scenario::engine::{Engine, Phase};
use scenario::units::duration;

/// How long a fault lasts by default.
const USUALLY: Duration = Duration::from_secs(1);

/// Executes a command, given as words. If that is not possible, returns the reason and changes nothing.
pub fn act(words: &[&str], engine: &mut Engine) -> Result<(), Error> {
    if let Phase::Over(_) = engine.phase() {
        return Err(Error::RunOver);
    }
    let plan = engine.world().plan();
    match words {
        ["crash", victim, rest @ ..] => {
            let victim = process(plan, victim)?;
            let lasts = lasts(rest)?;
            if !engine.world().is_running(victim) {
                return Err(Error::AlreadyDown);
            }
            engine.world_mut().crash(victim, lasts);
        }
        ["power", name, rest @ ..] => {
            let node = node(plan, name)?;
            let lasts = lasts(rest)?;
            // Each power loss of a run draws anew which unsynced changes survive.
            let variant = engine.world().events() as u32;
            engine.world_mut().power_loss(node, lasts, variant);
        }
        ["heal"] => engine.world_mut().relieve_all(),
        ["fork", seed] => {
            let seed = seed.parse().map_err(|_| Error::Number((*seed).to_owned()))?;
            engine.world_mut().reseed(seed);
        }
        ["pause", rest @ ..] => return inject(engine, FaultKind::Pause, rest),
        ["cut", rest @ ..] => return inject(engine, FaultKind::Partition, rest),
        ["inject" | "strike", name, rest @ ..] => {
            let kind = FaultKind::from_name(name).ok_or_else(|| Error::UnknownFault((*name).to_owned()))?;
            return inject(engine, kind, rest);
        }
        _ => return Err(Error::NotAnAct(words.join(" "))),
    }
    Ok(())
}

fn lasts(words: &[&str]) -> Result<Duration, Error> {
    words.first().map_or(Ok(USUALLY), |word| duration(word).map_err(Error::Time))
}

/// Injects a fault of the usual strength into the node named by the first word.
fn inject(engine: &mut Engine, kind: FaultKind, words: &[&str]) -> Result<(), Error> {
    let node = node(engine.world().plan(), words[0])?;
    let spec = FaultSpec { lasts: Span::exactly(lasts(&words[1..])?), ..kind.usual(vec![node]) };
    if engine.world_mut().inject(spec) { Ok(()) } else { Err(Error::Healed) }
}
