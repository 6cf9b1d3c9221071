//! Declares the keys of a scenario file. The reader, the writer, error messages, the JSON Schema and the book's
//! reference all use these tables, and those of `settings.rs`.

pub(crate) use super::settings::PROGRAM;
pub use super::settings::{
    BUDGET, DISK, EXPECT, FAULT, HOST, LIMITS, MACHINES, NETWORK, OPERATOR, SWARM, TOP, WORKLOAD,
};
pub use super::{Limits, Swarm};

use crate::file::Scenario;
use crate::file::procedure::Procedure;
use crate::file::value::Field;
use crate::registry::Registry;
use contract::plan::RoleKind;
use kernel::{FaultKind, Profile, Scope};

/// One key of a table.
#[derive(Clone, Copy)]
pub struct Key {
    /// Its name in the file.
    pub name: &'static str,
    /// Its description in the schema and the book.
    pub about: &'static str,
    /// The kind of value that it takes.
    pub form: Form,
    /// Its field in the scenario, if it has one.
    pub field: Option<fn(&Scenario) -> &dyn Field>,
}

/// The kind of value that a key takes.
#[derive(Clone, Copy)]
pub enum Form {
    /// Any text.
    Text,
    /// A kind of fact, or a list of them.
    Facts,
    /// The path of a scenario file.
    File,
    /// A whole number between these two.
    Integer(u64, u64),
    /// The same, or a span from which each seed draws a number.
    Numbers(u64, u64),
    /// A list of whole numbers from 1.
    Occurrences,
    /// The identity of a message, or a list of them.
    Identities,
    /// A duration.
    Time,
    /// A duration, or a span of them.
    Span,
    /// A probability or a fraction, from 0 to 1.
    Chance,
    /// A size in bytes, or a span of sizes from which each seed draws one.
    Sizes,
    /// True or false.
    Switch,
    /// A range of seeds.
    Seeds,
    /// One name of a vocabulary.
    Name(Vocabulary),
    /// One name of a vocabulary or a list of them.
    Names(Vocabulary),
    /// A table with these keys.
    Table(&'static [Key]),
    /// Any number of tables with these keys.
    Tables(&'static [Key]),
    /// A table of role = count.
    Counts,
    /// A table of role = how many of its nodes may be damaged.
    Damage,
    /// A table of tables: the knobs of each role.
    Knobs,
    /// A table of knob = values, or of role.knob = values.
    Settings,
    /// Any number of tables: the name of a workload and its knobs.
    Workloads,
}

/// Which names a key accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Vocabulary {
    /// Kinds of faults.
    Fault,
    /// The operator's actions.
    Action,
    /// Roles and nodes of this scenario.
    Target,
    /// The registered oracles.
    Oracle,
    /// The registered workloads.
    Workload,
    /// The planted defects.
    Defect,
    /// How many nodes an occurrence affects.
    Scope,
    /// File systems that a disk may behave like.
    Profile,
    /// Kinds of facts: `component.name`.
    Fact,
}

/// A table of keys that code of their own reads: `name: form, "about";`.
macro_rules! keys {
    ($($name:ident: $form:expr, $about:literal;)*) => {
        &[$(Key { name: stringify!($name), about: $about, form: $form, field: None }),*]
    };
}

pub(super) const MANY: u64 = i64::MAX as u64;

/// Maximum number of nodes of one role.
pub const NODES_MAX: u64 = 4096;

/// The keys of [`TOP`] that a file with `like` may have; everything else comes from the sound scenario.
pub const BESIDE_LIKE: [&str; 5] = ["title", "like", "expect", "seed", "seeds"];

/// An entry of `files` that is a table.
pub(crate) const PROGRAM_FILE: &[Key] = keys! {
    from: Form::Text, "The file to copy, as a path from the scenario's folder.";
    fallback: Form::Text, "The text to use, with a warning, if the file of `from` does not exist.";
    raw: Form::Switch, "If true, placeholders in the copied file are not filled in. Those in a binary file never are.";
    hex: Form::Text, "The bytes, as two hexadecimal digits each.";
};

/// An entry of `steps`.
pub const STEP: &[Key] = keys! {
    node: Form::Name(Vocabulary::Target), "The node that takes the step.";
    process: Form::Integer(0, 4_095), "Which process of that node takes it, from 0.";
    id: Form::Integer(0, 1_000_000_000), "Its number among the steps of that process; by default the next one.";
    at: Form::Time, "It begins no earlier than this.";
    // `Form` has no other list of numbers. This one may hold any.
    draws: Form::Occurrences,
        "Its random numbers, in order. A missing one is 0, and one that is too large counts as the largest.";
};

impl Key {
    /// Like [`Form::expected`], with a better example where a value has a form of its own.
    pub(crate) fn expected(&self) -> (String, String) {
        let (words, example) = self.form.expected();
        match self.name {
            "date" => (words, "\"2027-03-01\"".to_owned()),
            "before" => (words, "\"sync\"".to_owned()),
            "behaviour" => (words, "1".to_owned()),
            "already_accepted" => ("a status or a list of them".to_owned(), "409".to_owned()),
            "restart" => (words, "\"always\"".to_owned()),
            "before_start" => (words, "\"rm -f server.lock\"".to_owned()),
            "compose" => ("a path or a list of them".to_owned(), "\"compose.yaml\"".to_owned()),
            "stand_ins" => (words, "{ \"db/password.txt\" = \"invented\" }".to_owned()),
            "run_once" => ("a command or a list of them".to_owned(), "\"./manage.py migrate\"".to_owned()),
            "volumes" | "tmpfs" => ("a path or a list of them".to_owned(), "[\"/data\"]".to_owned()),
            "dotenv" => (words, "{ API_KEY = \"invented\" }".to_owned()),
            _ => (words, example),
        }
    }
}

impl Form {
    /// The expected value in words, with an example.
    pub fn expected(self) -> (String, String) {
        let (words, example) = match self {
            Form::Text => ("text", "\"disk fills, then the power goes\""),
            Form::File => ("the path of a scenario file", "\"../fast/edge_custody.toml\""),
            Form::Integer(least, MANY..) => return (format!("a whole number from {least}"), "500".into()),
            Form::Integer(least, most) => return (format!("a whole number from {least} to {most}"), "500".into()),
            Form::Numbers(least, _) => {
                return (format!("a whole number from {least} or a span of them"), "\"100..5000\"".into());
            }
            Form::Occurrences => ("a list of whole numbers from 1", "[1, 4]"),
            Form::Facts => ("a kind of fact or a list of them", "[\"leader.elected\"]"),
            Form::Identities => ("one identity of 16 hexadecimal digits or a list of them", "[\"0123456789abcdef\"]"),
            Form::Time => ("a duration", "\"120s\""),
            Form::Span => ("a duration or a span of durations", "\"5s..20s\""),
            Form::Chance => ("a fraction from 0 to 1", "0.05"),
            Form::Sizes => ("a size in bytes or a span of sizes", "\"1MiB..64MiB\""),
            Form::Switch => ("true or false", "true"),
            Form::Seeds => ("a range of seeds", "\"0..1000\""),
            Form::Name(vocabulary) => vocabulary.expected(),
            Form::Names(vocabulary) => {
                let (noun, example) = vocabulary.expected();
                let example = if vocabulary == Vocabulary::Oracle { "[\"custody\", \"convergence\"]" } else { example };
                return (format!("{noun} or a list of them"), example.into());
            }
            Form::Table(keys) => {
                return ("a table".into(), format!("{{ {} = {} }}", keys[0].name, keys[0].form.expected().1));
            }
            Form::Counts => ("a table", "{ edge = 2, primary = 1 }"),
            Form::Damage => ("a table", "{ edge = 1 }"),
            Form::Knobs => ("a table", "{ edge = { workers = 2 } }"),
            Form::Settings => ("a table", "{ workers = 2 }"),
            Form::Tables(_) => ("an array of tables", "[{ kind = \"power_loss\" }]"),
            Form::Workloads => ("an array of tables", "[{ name = \"ingest\" }]"),
        };
        (words.into(), example.into())
    }
}

impl Vocabulary {
    /// The expected name in words, with an example.
    const fn expected(self) -> (&'static str, &'static str) {
        match self {
            Vocabulary::Fault => ("a fault kind", "\"power_loss\""),
            Vocabulary::Action => ("an action", "\"rolling_restart\""),
            Vocabulary::Target => ("a role or a node", "[\"edge\", \"primary-0\"]"),
            Vocabulary::Oracle => ("an oracle", "\"custody\""),
            Vocabulary::Workload => ("a workload", "\"ingest\""),
            Vocabulary::Defect => ("a planted defect", "\"P01\""),
            Vocabulary::Scope => ("a scope", "\"zone\""),
            Vocabulary::Profile => ("a file system profile", "\"posix-min\""),
            Vocabulary::Fact => ("a kind of fact", "\"system.boot\""),
        }
    }

    /// The noun for one of its names, without an article.
    pub fn noun(self) -> &'static str {
        self.expected().0.trim_prefix("an ").trim_prefix("a ")
    }

    /// The names known to this build; empty if they depend on the scenario.
    pub fn names(self, registry: &Registry) -> Vec<&'static str> {
        match self {
            Vocabulary::Fault => FaultKind::ALL.iter().map(|kind| kind.name()).collect(),
            Vocabulary::Action => Procedure::ALL.iter().map(|(word, _)| *word).collect(),
            Vocabulary::Oracle => registry.known_oracles().map(|oracle| oracle.name).collect(),
            Vocabulary::Workload => registry.role_names(RoleKind::Workload),
            Vocabulary::Defect => registry.defects.iter().map(|defect| defect.id).collect(),
            Vocabulary::Scope => Scope::ALL.iter().map(|(word, _)| *word).collect(),
            Vocabulary::Profile => Profile::all().map(Profile::name).collect(),
            Vocabulary::Target | Vocabulary::Fact => Vec::new(),
        }
    }
}
