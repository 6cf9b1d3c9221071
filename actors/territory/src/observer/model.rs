//! The whole graph, as far as sketches show it.

use crate::observer::message::{Group, Overview, Sketch};
use crate::observer::sketch::{Parts, is_kept, least};
use contract::{Duration, Time};
use std::collections::BTreeMap;

/// The newest sketch of each subgraph, and when it was last found to be up to date.
#[derive(Clone, Debug, Default)]
pub struct Model {
    /// The last host of each territory.
    hosts: BTreeMap<u32, u64>,
    sketches: BTreeMap<u32, (Sketch, Time)>,
    /// How many subgraphs there are: they are numbered from 0.
    pub subgraphs: u32,
}

/// A connected part of the graph.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Component {
    /// How many vertices it has.
    pub size: u64,
    /// The vertices where edges begin, each with its subgraph.
    pub sources: Vec<(u32, u32)>,
}

impl Component {
    /// Its least source, by which it is known while it is apart.
    pub fn name(&self) -> Option<u32> {
        self.sources.iter().map(|(_, source)| *source).min()
    }
}

impl Model {
    /// An empty one, of so many subgraphs.
    pub fn of(subgraphs: u32) -> Model {
        Model { subgraphs, ..Model::default() }
    }

    /// Whether no later host of that territory is known.
    pub fn is_newest(&mut self, (territory, epoch): (u32, u64)) -> bool {
        let known = self.hosts.entry(territory).or_default();
        *known = epoch.max(*known);
        *known == epoch
    }

    /// The subgraph versions that hosts need not send again.
    pub fn known(&self) -> BTreeMap<u32, (u32, u64)> {
        self.sketches.iter().map(|(subgraph, (sketch, _))| (*subgraph, (sketch.territory, sketch.version))).collect()
    }

    /// Takes a sketch in, unless a newer one is known.
    pub fn learn(&mut self, sketch: Sketch, now: Time) {
        let version = |known: &(Sketch, Time)| known.0.version;
        if self.sketches.get(&sketch.subgraph).is_none_or(|known| version(known) <= sketch.version) {
            self.sketches.insert(sketch.subgraph, (sketch, now));
        }
    }

    /// A subgraph was still so, when its host was asked then.
    pub fn confirm(&mut self, subgraph: u32, asked: Time) {
        self.sketches.entry(subgraph).and_modify(|(_, at)| *at = asked.max(*at));
    }

    /// How long ago the subgraph was asked about that was not asked about for longest; `None` if one is unknown.
    pub fn age(&self, now: Time) -> Option<Duration> {
        let is_complete = self.subgraphs > 0 && self.sketches.len() == self.subgraphs as usize;
        let oldest = self.sketches.values().map(|(_, at)| *at).min().filter(|_| is_complete)?;
        Some(now.since(oldest))
    }

    /// The connected parts, the largest first.
    pub fn components(&self) -> Vec<Component> {
        let level = self.level();
        let kept =
            |vertices: &Vec<u32>| vertices.iter().copied().filter(move |it| is_kept(*it, level)).collect::<Vec<_>>();
        let mut groups = Vec::new();
        for (subgraph, (sketch, _)) in &self.sketches {
            for Group { sources, others } in &sketch.groups {
                groups.push((*subgraph, kept(sources), kept(others)));
            }
        }
        let members = |(_, sources, others): &(u32, Vec<u32>, Vec<u32>)| [&sources[..], others].concat();
        let mut parts = Parts::new(groups.iter().flat_map(members).collect());
        for group in &groups {
            for pair in members(group).windows(2) {
                parts.join(pair[0], pair[1]);
            }
        }
        let component = |(part, size): (usize, u64)| (part, Component { size: size << level, sources: Vec::new() });
        let mut all: BTreeMap<usize, Component> = parts.sizes().into_iter().map(component).collect();
        for (subgraph, sources, _) in groups {
            let part = sources.first().and_then(|source| all.get_mut(&parts.of(*source)));
            if let Some(part) = part {
                part.sources.extend(sources.iter().map(|source| (subgraph, *source)));
            }
        }
        let mut all: Vec<Component> = all.into_values().filter(|it| it.size >= least(level)).collect();
        all.sort_by_key(|it| std::cmp::Reverse(it.size));
        all
    }

    /// The vertices of a part that a sketch names only as the end of an edge.
    pub(super) fn targets(&self, part: &Component) -> Vec<u32> {
        let mut sources: Vec<u32> = part.sources.iter().map(|(_, source)| *source).collect();
        sources.sort_unstable();
        let groups = self.sketches.values().flat_map(|(sketch, _)| &sketch.groups);
        let own = groups.filter(|group| group.sources.iter().any(|source| sources.binary_search(source).is_ok()));
        own.flat_map(|group| group.others.iter().copied()).collect()
    }

    /// The version of a subgraph, as far as it is known.
    pub fn version(&self, subgraph: u32) -> Option<u64> {
        self.sketches.get(&subgraph).map(|(sketch, _)| sketch.version)
    }

    /// Everything in numbers, with these [components](Self::components).
    pub fn overview(&self, components: &[Component], now: Time) -> Overview {
        let weights = |(subgraph, (sketch, _)): (&u32, &(Sketch, Time))| {
            let from = *subgraph;
            sketch.weights.iter().map(move |(to, weight)| (from, *to, *weight)).collect::<Vec<_>>()
        };
        Overview {
            components: components.iter().map(|it| it.size).take(Overview::PARTS).collect(),
            count: components.len() as u64,
            least: least(self.level()),
            subgraphs: self.sketches.iter().map(|(it, (sketch, _))| (*it, (sketch.territory, sketch.edges))).collect(),
            weights: self.sketches.iter().flat_map(weights).collect(),
            // As for proxies, this clock may be a fifth slower than the reader's.
            age_ms: self.age(now).map_or(u64::MAX, |age| u64::try_from(age.as_millis() * 5 / 4).unwrap_or(u64::MAX)),
        }
    }

    /// All sketches must keep the same vertices, or those of one would seem to be apart in another.
    fn level(&self) -> u32 {
        self.sketches.values().map(|(sketch, _)| sketch.level).max().unwrap_or(0)
    }
}
