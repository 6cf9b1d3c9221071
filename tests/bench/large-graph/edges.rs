//! The generated graph, and its comparison with exports. Shares no code with the program under test.

use crate::Result;
use std::collections::HashMap;
use std::fs::File;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{BufWriter, Write};
use std::path::Path;

/// Has no random key, so each run writes the same file.
type Hasher = BuildHasherDefault<DefaultHasher>;

/// Weights by the names of both ends.
#[derive(Default, PartialEq, Eq)]
pub struct Edges(HashMap<[u64; 2], u32, Hasher>);

impl Edges {
    /// Every vertex has an edge, and a few have many. No weight is small enough to decay to nothing.
    pub fn generate(vertices: u64, count: usize) -> Edges {
        let skewed = |random: u64| (((random >> 32).pow(2) >> 32) * vertices) >> 32;
        let name = |vertex: u64| 720_575_940_600_000_000 + 331 * vertex;
        let (mut edges, mut draw) = (Edges::default(), 0);
        while edges.0.len() < count {
            let [from, to, weight] = [0, 1, 2].map(|part| Hasher::default().hash_one([draw, part]));
            let from = if draw < vertices { draw } else { skewed(from) };
            edges.0.insert([from, skewed(to)].map(name), 1_000 + (weight % 9_000) as u32);
            draw += 1;
        }
        edges
    }

    pub fn write(&self, path: &Path) -> Result<()> {
        let mut file = BufWriter::new(File::create(path)?);
        writeln!(file, "pre,post,weight")?;
        self.0.iter().try_for_each(|([from, to], weight)| writeln!(file, "{from},{to},{weight}"))?;
        Ok(file.flush()?)
    }

    pub fn read(path: &Path) -> Result<Edges> {
        let mut edges = Edges::default();
        for line in std::fs::read_to_string(path)?.lines().skip(1) {
            // An export may mark long numbers as text.
            let mut cells = line.split(',').map(|cell| cell.trim_matches(['"', '\'', '=']));
            let mut cell = || cells.next().unwrap_or_default();
            if edges.0.insert([cell().parse()?, cell().parse()?], cell().parse()?).is_some() {
                return Err(format!("an edge is exported twice: {line}").into());
            }
        }
        Ok(edges)
    }

    /// Checks that `after` has the same edges, scaled by one factor and rounded up or down. Returns that factor.
    pub fn decay_to(&self, after: &Edges) -> Result<f64> {
        if after.0.len() != self.0.len() {
            return Err(format!("{} edges have become {}", self.0.len(), after.0.len()).into());
        }
        let (mut least, mut most) = (0.0_f64, 1.0_f64);
        for (ends, &before) in &self.0 {
            let now = f64::from(*after.0.get(ends).ok_or_else(|| format!("the edge {ends:?} is lost"))?);
            least = least.max((now - 1.0) / f64::from(before));
            most = most.min((now + 1.0) / f64::from(before));
            if least > most {
                return Err(format!("the edge {ends:?} went from {before} to {now}, unlike the others").into());
            }
        }
        Ok(most)
    }
}
