//! Where the subgraphs should be, so that little weight lies between territories: by METIS, from what an observer has seen.
//!
//! A plan changes nothing. Whoever likes it migrates the subgraphs.

use super::Overview;
use std::collections::BTreeMap;

/// The smallest gain that is worth a plan: one part in so many of the weight between territories.
const GAIN: u64 = 20;

/// A plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Subgraphs that should move: which, from where, and to where.
    pub moves: Vec<(u32, u32, u32)>,
    /// The weight between territories now, and after that.
    pub crossing: (u64, u64),
}

/// Plans for so many territories, which get about the same number of edges.
///
/// # Errors
/// If the observer has not seen all subgraphs, or METIS fails.
pub fn plan(overview: &Overview, territories: u32) -> Result<Plan, String> {
    let places: Vec<u32> = overview.subgraphs.values().map(|(territory, _)| *territory).collect();
    let count = places.len();
    if overview.subgraphs.keys().copied().ne(0..count as u32) || count == 0 {
        return Err("the observer has not seen all subgraphs yet".to_owned());
    }
    let now = overview.crossing(|subgraph| places.get(subgraph as usize).copied());
    let parts = if territories < 2 {
        vec![0; count]
    } else {
        partition(overview, territories).map_err(|error| format!("METIS failed: {error:#}"))?
    };
    let names = name(&parts, overview, territories);
    let place = |subgraph: u32| names[parts[subgraph as usize] as usize];
    let after = overview.crossing(|subgraph| Some(place(subgraph)));
    // Each move costs a pause.
    if after + now / GAIN >= now {
        return Ok(Plan { moves: Vec::new(), crossing: (now, now) });
    }
    let all = (0..).zip(places).map(|(subgraph, from)| (subgraph, from, place(subgraph)));
    Ok(Plan { moves: all.filter(|(_, from, to)| from != to).collect(), crossing: (now, after) })
}

/// Gives each subgraph a part.
fn partition(overview: &Overview, parts: u32) -> anyhow::Result<Vec<i32>> {
    let mut weights = vec![BTreeMap::<i32, u64>::new(); overview.subgraphs.len()];
    for &(from, to, weight) in overview.weights.iter().filter(|(from, to, _)| from != to) {
        for (one, other) in [(from, to), (to, from)] {
            *weights[one as usize].entry(other as i32).or_default() += weight;
        }
    }
    // METIS takes 32 bits, and adds them up.
    let scale = |of: u64| 1 + of / (i32::MAX as u64 / 4);
    let links = weights.iter().flat_map(BTreeMap::values);
    let edges = overview.subgraphs.values().map(|(_, edges)| *edges);
    let link = scale(links.sum());
    let edge = scale(edges.clone().sum());
    let mut starts = vec![0];
    for (index, neighbours) in weights.iter().enumerate() {
        starts.push(starts[index] + neighbours.len() as i32);
    }
    let ends: Vec<i32> = weights.iter().flat_map(BTreeMap::keys).copied().collect();
    let links: Vec<i32> = weights.iter().flat_map(BTreeMap::values).map(|it| (it / link).max(1) as i32).collect();
    let edges: Vec<i32> = edges.map(|it| (it / edge).max(1) as i32).collect();
    let mut found = vec![0; weights.len()];
    let graph = metis::Graph::new(1, parts as i32, &starts, &ends)?;
    graph.set_vwgt(&edges).set_adjwgt(&links).part_recursive(&mut found)?;
    Ok(found)
}

/// Gives each part the territory that has most of its edges already.
fn name(parts: &[i32], overview: &Overview, territories: u32) -> Vec<u32> {
    let mut shared = BTreeMap::<(usize, u32), u64>::new();
    for (part, (territory, edges)) in parts.iter().zip(overview.subgraphs.values()) {
        *shared.entry((*part as usize, *territory)).or_default() += 1 + edges;
    }
    let mut shared: Vec<((usize, u32), u64)> = shared.into_iter().collect();
    shared.sort_by_key(|(_, edges)| std::cmp::Reverse(*edges));
    let mut names = vec![None; territories as usize];
    let mut free: Vec<u32> = (0..territories).collect();
    for ((part, territory), _) in shared {
        if names[part].is_none() && free.contains(&territory) {
            names[part] = Some(territory);
            free.retain(|other| *other != territory);
        }
    }
    names.into_iter().map(|name| name.or_else(|| free.pop()).unwrap_or(0)).collect()
}

#[cfg(test)]
mod tests {
    use super::{Plan, plan};
    use crate::territory::real::Overview;

    fn overview(places: [u32; 4], weights: &[(u32, u32, u64)]) -> Overview {
        let subgraphs = (0..).zip(places.map(|territory| (territory, 100))).collect();
        Overview { subgraphs, weights: weights.to_vec(), ..Overview::default() }
    }

    #[test]
    fn subgraphs_with_much_in_common_come_together() {
        let weights = [(0, 1, 500), (2, 3, 500), (1, 2, 7), (0, 0, 900)];
        let found = plan(&overview([0, 1, 0, 1], &weights), 2).unwrap();
        assert_eq!(found.crossing, (1_007, 7));
        assert_eq!(found.moves.len(), 2, "{found:?}");
        let settled = plan(&overview([1, 1, 0, 0], &weights), 2).unwrap();
        assert_eq!(settled, Plan { moves: Vec::new(), crossing: (7, 7) });
    }

    #[test]
    fn a_plan_needs_all_subgraphs() {
        let mut partial = overview([0, 1, 0, 1], &[]);
        partial.subgraphs.remove(&2);
        assert!(plan(&partial, 2).unwrap_err().contains("all subgraphs"));
        assert!(plan(&Overview::default(), 2).is_err());
        assert_eq!(plan(&overview([0; 4], &[]), 1).unwrap(), Plan::default());
    }
}
