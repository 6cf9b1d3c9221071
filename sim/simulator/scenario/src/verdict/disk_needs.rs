//! The weaknesses of its disk that a failure needs, as reports show them. `disk_diagnosis` finds them.

use contract::machine::LinuxFs;
use kernel::{Profile, UsedWeaknesses, Weakness};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// A line of text names at most this many paths.
const PATHS_SHOWN: usize = 2;

/// What a failing run needs from its disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskNeeds {
    /// The name of the run's own profile.
    profile: String,
    needs: Vec<Need>,
    /// The file systems whose models have all of those weaknesses.
    file_systems: Vec<LinuxFs>,
    /// Whether another schedule after the loss also ends the failure, so that the cause may be a race.
    may_be_timing: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Need {
    #[serde(serialize_with = "write_name", deserialize_with = "read_name")]
    weakness: Weakness,
    /// Some of the paths that the weakness affected. The failure need not depend on each of them.
    paths: Vec<String>,
}

impl DiskNeeds {
    pub(crate) fn new(profile: Profile, needed: UsedWeaknesses, may_be_timing: bool) -> DiskNeeds {
        let has_all = |linux: &LinuxFs| needed.keys().all(|weakness| weakness.file_systems().contains(linux));
        let file_systems = LinuxFs::ALL.into_iter().filter(has_all).collect();
        let needs =
            needed.into_iter().map(|(weakness, uses)| Need { weakness, paths: Vec::from_iter(uses.paths) }).collect();
        DiskNeeds { profile: profile.name().to_owned(), needs, file_systems, may_be_timing }
    }

    /// The lines of a report.
    pub fn lines(&self) -> Vec<String> {
        let verb = if self.may_be_timing { "may need" } else { "needs" };
        let mut lines: Vec<String> =
            self.needs.iter().map(|need| format!("this failure {verb}: {}", need.describe())).collect();
        let lacking: Vec<LinuxFs> = LinuxFs::ALL.into_iter().filter(|it| !self.file_systems.contains(it)).collect();
        let models = match (&self.file_systems[..], &lacking[..]) {
            (having, []) => format!("possible on {}", names(having, "and")),
            ([], lacking) => format!("allowed by POSIX, but not by the model of {}", names(lacking, "or")),
            (having, lacking) => {
                format!("possible on {}, but not in the model of {}", names(having, "and"), names(lacking, "or"))
            }
        };
        lines.push(format!("that is {models}; this run had {}", self.profile));
        if self.may_be_timing {
            let conclusion = if lacking.is_empty() { "blame a missing sync" } else { "rule out a file system" };
            lines.push(format!("the loss may only have changed the timing, so shrink the run before you {conclusion}"));
            return lines;
        }
        // What one real file system allows is a bug of the program, and another profile would only hide it.
        let way_out = if self.file_systems.is_empty() { "; to rule it out, set disk.profile = \"ext4\"" } else { "" };
        let remedy = self.needs.first().map(|need| need.weakness.remedy());
        lines.extend(remedy.map(|remedy| format!("to withstand it, {remedy}{way_out}")));
        lines
    }

    /// The weaknesses and their file systems in a few words, by which a sweep groups its failures.
    pub fn label(&self) -> String {
        let weaknesses: Vec<&str> = self.needs.iter().map(|need| need.weakness.name()).collect();
        let having: Vec<&str> = self.file_systems.iter().map(|it| it.name()).collect();
        let having = if having.is_empty() { "POSIX only".to_owned() } else { having.join(", ") };
        let doubt = if self.may_be_timing { ", or just its timing" } else { "" };
        format!("{} ({having}){doubt}", weaknesses.join(" + "))
    }
}

impl Need {
    fn describe(&self) -> String {
        let mut paths: Vec<String> =
            self.paths.iter().take(PATHS_SHOWN).map(|it| it.escape_debug().to_string()).collect();
        paths.extend((self.paths.len() > PATHS_SHOWN).then(|| "...".to_owned()));
        let affected = if paths.is_empty() { String::new() } else { format!(" (affects {})", paths.join(", ")) };
        format!("{}{affected}", self.weakness.about())
    }
}

fn names(file_systems: &[LinuxFs], conjunction: &str) -> String {
    let names: Vec<&str> = file_systems.iter().map(|it| it.name()).collect();
    match &names[..] {
        [others @ .., last] if !others.is_empty() => format!("{} {conjunction} {last}", others.join(", ")),
        _ => names.concat(),
    }
}

fn write_name<S: Serializer>(weakness: &Weakness, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(weakness.name())
}

fn read_name<'de, D: Deserializer<'de>>(from: D) -> Result<Weakness, D::Error> {
    let name = String::deserialize(from)?;
    let known = Weakness::ALL.iter().copied().find(|it| it.name() == name);
    known.ok_or_else(|| de::Error::custom(format!("there is no weakness `{name}`")))
}
