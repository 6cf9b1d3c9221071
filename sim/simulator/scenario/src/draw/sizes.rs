//! Draws the numbers of nodes and of requests that a file gives as ranges.

use super::{Draws, below};
use crate::file::Scenario;
use crate::file::sizes::spare_nodes;
use crate::units::Bounds;
use rand_chacha::ChaCha8Rng;
use std::borrow::Cow;

impl Scenario {
    /// The scenario with the numbers of nodes and requests that this seed draws. Node IDs in a run refer to it. It has no
    /// ranges left, so sizing it again changes nothing.
    pub fn sized(&self, seed: u64) -> Cow<'_, Scenario> {
        let requests = self.requests();
        if requests.least == requests.most && self.groups.iter().all(|group| group.counts().least == group.count as u64)
        {
            return Cow::Borrowed(self);
        }
        let draws = Draws { seed };
        let mut sized = self.clone();
        if requests.least < requests.most {
            sized.set_requests(Bounds::exactly(logarithmic(&mut draws.stream("requests"), requests)));
        }
        for (group, damage) in sized.groups.iter_mut().zip(&mut sized.budget.damage) {
            let Bounds { least, most } = group.counts();
            let count = least + below(&mut draws.stream(&format!("nodes/{}", group.role.name)), most - least + 1);
            group.set_counts(Bounds::exactly(count));
            // The budget was written for the most nodes. With fewer, a core of intact ones must remain.
            if count < most {
                *damage = spare_nodes(group).min(*damage);
            }
        }
        sized.renumber_nodes(self);
        sized.disarm_without_budget();
        Cow::Owned(sized)
    }
}

/// A number within the bounds, with all octaves equally likely. The last one counts only as far as it reaches: unlike
/// [`between`](crate::draw::between), this does not favour the most, which is the costliest run.
fn logarithmic(rng: &mut ChaCha8Rng, Bounds { least, most }: Bounds) -> u64 {
    let octaves = u64::from((most / least).ilog2()) + 1;
    loop {
        let floor = least << below(rng, octaves);
        let width = if octaves == 1 { most - least + 1 } else { floor };
        let drawn = floor + below(rng, width);
        if drawn <= most {
            return drawn;
        }
    }
}
