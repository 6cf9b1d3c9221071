//! Writes coverage as a tracefile of LCOV (`man geninfo`), which editors and CI services read.

use super::{Coverage, File, Totals};
use crate::cover::probes::Kind;

impl Coverage {
    /// The tracefile. Its paths begin at the workspace's root.
    pub fn lcov(&self) -> String {
        self.files.iter().flat_map(record).map(|line| line + "\n").collect()
    }
}

fn record(file: &File) -> Vec<String> {
    let mut lines = vec!["TN:".to_owned(), format!("SF:{}", file.path)];
    let functions: Vec<_> = file.probes.iter().filter(|probe| probe.kind == Kind::Function).collect();
    // A name must be unique in its file, and methods of several types may share one.
    lines.extend(functions.iter().map(|it| format!("FN:{0},{1}@{0}", it.line, it.what)));
    lines.extend(functions.iter().map(|it| format!("FNDA:{},{}@{}", it.count, it.what, it.line)));
    lines.push(format!("FNF:{}", functions.len()));
    lines.push(format!("FNH:{}", functions.iter().filter(|it| it.count > 0).count()));
    let mut counts: std::collections::BTreeMap<u32, u64> =
        file.lines.iter().map(|(line, probe)| (*line, file.probes[*probe].count)).collect();
    for (nth, probe) in file.probes.iter().enumerate().filter(|(_, probe)| probe.kind.is_branch()) {
        let around = probe.within.map_or(0, |outer| file.probes[outer].count);
        let taken = if around == 0 && probe.count == 0 { "-".to_owned() } else { probe.count.to_string() };
        lines.push(format!("BRDA:{},0,{nth},{taken}", probe.line));
        // LCOV rejects a branch or function on a line without a count.
        counts.entry(probe.line).or_insert(around.max(probe.count));
    }
    for function in &functions {
        counts.entry(function.line).or_insert(function.count);
    }
    let branches = Totals::of([file].into_iter()).branches;
    lines.extend([format!("BRF:{}", branches.of), format!("BRH:{}", branches.reached)]);
    lines.extend(counts.iter().map(|(line, count)| format!("DA:{line},{count}")));
    lines.push(format!("LF:{}", counts.len()));
    lines.push(format!("LH:{}", counts.values().filter(|count| **count > 0).count()));
    lines.push("end_of_record".to_owned());
    lines
}
