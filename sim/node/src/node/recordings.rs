//! The files that `--record` keeps in the folder `recordings` of a node, for each start of each process.
//!
//! | file | content |
//! |---|---|
//! | `PROCESS-START.recording` | its inputs, for `replay`; the label has its name and the cluster file |
//! | `PROCESS-START.marks` | its facts as JSON lines, with the time of day, for `judge` |

use super::cluster::{Cluster, Node};
use super::{Catalog, defaults, folder};
use contract::{Fact, Observed, Time};
use host::{FactSink, LocalProcess};
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// The last fact of a file that has reached its size.
pub const ENDED: &str = "system.recording_ended";
/// All files of one node take at most this many bytes.
const NODE_MAX: u64 = 4 << 30;

/// The folder of a node's recordings.
pub fn folder(cluster: &Cluster, node: &Node) -> PathBuf {
    cluster.folder(node).join("recordings")
}

/// The time of day, as facts in these files have it.
pub fn now() -> Time {
    Time::ZERO + SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// The cluster, and the index of the process, that a recording with this label is of.
///
/// # Errors
/// If this program does not have that process.
pub fn subject(label: &str, catalog: &Catalog) -> Result<(Cluster, usize), String> {
    let (name, source) = label.split_once('\n').unwrap_or_default();
    let path = Path::new("the recorded cluster file");
    let cluster = Cluster::parse_with(path, source, catalog, defaults::declared).map_err(|error| error.to_string())?;
    let process = cluster.plan.processes.iter().position(|process| process.name == name);
    Ok((cluster, process.ok_or_else(|| format!("this program has no process `{name}`: use the one that recorded it"))?))
}

/// Makes the processes of a node record this start. They share half of the room that is left, so that later starts have some.
pub(crate) fn begin(cluster: &Cluster, node: &Node, processes: &mut [LocalProcess]) -> io::Result<()> {
    let folder = folder(cluster, node);
    folder::make(&folder)?;
    let used: u64 = folder.read_dir()?.map(|entry| Ok(entry?.metadata()?.len())).sum::<io::Result<u64>>()?;
    let room = NODE_MAX.saturating_sub(used) / (4 * processes.len().max(1) as u64);
    // Only what makes the plan: the URL of an engine may hold a password.
    let mut file: toml::Table = cluster.source.parse().map_err(io::Error::other)?;
    file.retain(|key, _| ["name", "nodes", "settings"].contains(&key));
    defaults::spell_out(cluster, &mut file);
    for process in processes {
        let name = &cluster.plan.processes[process.id.0 as usize].name;
        let stem = folder.join(format!("{}-{}", name.rsplit('/').next().unwrap_or(name), process.incarnation));
        let lines = Some(File::create_new(stem.with_extension("marks"))?);
        let next = std::mem::replace(&mut process.facts, Box::new(host::local::Silent));
        process.facts = Box::new(FactFile { next, lines, room, last: Time::ZERO });
        let blueprint = process.blueprint.clone();
        let label = format!("{name}\n{file}");
        process.blueprint = host::recording::recorded(blueprint, stem.with_extension("recording"), label, room);
    }
    Ok(())
}

/// Writes facts to a file on their way. If it cannot, the process goes on without.
struct FactFile {
    next: Box<dyn FactSink>,
    lines: Option<File>,
    room: u64,
    last: Time,
}

impl FactSink for FactFile {
    fn state(&mut self, observed: &Observed) {
        self.next.state(observed);
        let Some(lines) = &mut self.lines else { return };
        // The facts of one process stay in order when the clock is set back.
        self.last = now().max(self.last);
        let line = |fact| format!("{}\n", serde_json::json!(Observed { at: self.last, mark: fact, ..*observed }));
        let text = line(observed.mark.clone());
        self.room = self.room.saturating_sub(text.len() as u64);
        if self.room == 0 || lines.write_all(text.as_bytes()).is_err() {
            tracing::warn!(
                process = observed.process.0,
                "the facts file is full or unwritable: `judge` will stop here"
            );
            // If this fails too, the warning is all that is left.
            let _ = lines.write_all(line(Fact::new(ENDED)).as_bytes());
            self.lines = None;
        }
    }
}
