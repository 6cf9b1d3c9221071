//! Which scripts of a test template one run uses. That follows from the seed alone, so it outlasts crashes and shrinking.

use contract::program::{Script, ScriptKind};

/// The scripts of one run.
#[derive(Default)]
pub(super) struct Plan {
    pub first: Option<Script>,
    pub singleton: Option<Script>,
    /// Each step starts one of these.
    pub steps: Vec<Script>,
    /// The last script if all drivers have finished, and the one if they have not.
    pub last: [Option<Script>; 2],
}

impl Plan {
    /// `None` if there is no template.
    pub fn draw(mut templates: Vec<Vec<Script>>, seed: u64) -> Option<Plan> {
        // Consecutive seeds take turns. The shift keeps a choice from always meeting the same seed of a round.
        let mut turn = (seed % (1 << 32) + seed % (1 << 32) / kernel::SEEDS_A_ROUND) as usize;
        let mut choose = |count: usize| {
            let nth = turn.checked_rem(count)?;
            turn /= count;
            Some(nth)
        };
        let scripts = templates.swap_remove(choose(templates.len())?);
        let of = |kinds: &[ScriptKind]| Vec::from_iter(scripts.iter().filter(|it| kinds.contains(&it.kind)).cloned());
        let (singletons, drivers) =
            (of(&[ScriptKind::SingletonDriver]), of(&[ScriptKind::ParallelDriver, ScriptKind::SerialDriver]));
        let singleton = choose(singletons.len() + usize::from(!drivers.is_empty())).and_then(|it| singletons.get(it));
        // Checks must not crowd the work out.
        let drivers = if singleton.is_some() { Vec::new() } else { [&drivers[..], &drivers].concat() };
        let [last, first, eventually] =
            [&[ScriptKind::Eventually, ScriptKind::Finally][..], &[ScriptKind::First], &[ScriptKind::Eventually]]
                .map(of)
                .map(|scripts| choose(scripts.len()).map(|nth| scripts[nth].clone()));
        let steps = [drivers, of(&[ScriptKind::Anytime])].concat();
        Some(Plan { first, singleton: singleton.cloned(), steps, last: [last, eventually] })
    }
}
