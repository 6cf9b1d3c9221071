//! Declares the keys of a scenario file. The reader, the writer, error messages, the JSON Schema and the book's
//! reference all use these tables, and those of `settings.rs`.

pub use super::settings::{BUDGET, DISK, EXPECT, HOST, LIMITS, MACHINES, NETWORK, SWARM, TOP};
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
    pub name: &'static str,
    /// Its description in the schema and the book.
    pub about: &'static str,
    pub form: Form,
    /// Its field in the released struct, if it has one.
    pub field: Option<fn(&mut Scenario) -> &mut dyn Field>,
}

/// The kind of value that a key takes.
#[derive(Clone, Copy)]
pub enum Form {
    Text,
    /// A kind of mark, or a list of them.
    Marks,
    File,
    /// A whole number between these two.
    Integer(u64, u64),
    /// The same, or a span from which each seed draws a number.
    Numbers(u64, u64),
    /// A list of whole numbers from 1.
    Occurrences,
    /// The identity of a message, or a list of them.
    Identities,
    Time,
    Span,
    /// A probability or a fraction, from 0 to 1.
    Chance,
    /// A size in bytes, or a span of sizes from which each seed draws one.
    Sizes,
    Switch,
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
    Fault,
    Action,
    /// Roles and nodes of this scenario.
    Target,
    Oracle,
    Workload,
    Defect,
    /// How many nodes an occurrence affects.
    Scope,
    /// File systems that a disk may behave like.
    Profile,
    /// Kinds of marks: `component.name`.
    Mark,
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

/// `[[fault]]`
pub const FAULT: &[Key] = keys! {
    kind: Form::Name(Vocabulary::Fault), "The kind of fault; `stormproof list faults` explains each. Required.";
    variant: Form::Text, "A variant of the kind; `stormproof list faults` shows them.";
    target: Form::Names(Vocabulary::Target),
        "The roles or nodes that the fault affects; every system node if left out.";
    peers: Form::Names(Vocabulary::Target),
        "Limits a network fault to the links with these roles or nodes. If left out, it affects all links, or in some \
         seeds those to one role.";
    scope: Form::Name(Vocabulary::Scope),
        "Whether an occurrence affects one target (the default), the targets in one zone, or all of them.";
    after: Form::Name(Vocabulary::Mark),
        "Delays each occurrence until just after a target reports a fact of this kind.";
    every: Form::Span, "The time from the end of one occurrence to the start of the next.";
    operations: Form::Numbers(1, MANY),
        "Starts an occurrence early, once the clients have begun this many operations since the last one ended.";
    at: Form::Span,
        "When a single occurrence is due, in every seed. A crash or power loss may then wait for the node's next \
         sends or writes, and so miss an idle node, unless `scope` is `zone` or `all`.";
    lasts: Form::Span, "How long an occurrence lasts.";
    relief: Form::Span, "Another word for `lasts`.";
    chance: Form::Chance, "Probability for each message or disk call; for clock drift the fraction.";
    amount: Form::Span, "The length of a delay, or the size of a clock error.";
    limit: Form::Integer(0, u32::MAX as u64), "At most this many occurrences; 0 switches the fault off.";
    key: Form::Integer(0, u32::MAX as u64),
        "Written by `shrink`: keeps this entry's random choices the same when other entries are removed. Its position \
         if left out.";
    occurrences: Form::Occurrences, "Written by `shrink`: only these occurrences happen, counted from 1.";
    messages: Form::Identities, "Written by `shrink`: only the messages with these ids are affected.";
};

/// `[[operator]]`
pub const OPERATOR: &[Key] = keys! {
    action: Form::Name(Vocabulary::Action),
        "What the operator does; `stormproof list actions` explains each action. Required.";
    target: Form::Names(Vocabulary::Target), "Roles or nodes; every system node if left out. For `run`, workloads.";
    check: Form::Names(Vocabulary::Target), "Workloads that run as commands before and after each step.";
    scope: Form::Name(Vocabulary::Scope),
        "Whether an occurrence affects one target, the targets in one zone, or all of them.";
    set: Form::Settings, "The knobs that `reconfigure` may change, with their new values; all open ones if left out.";
    every: Form::Span, "The time from the end of one occurrence to the start of the next.";
    at: Form::Span, "When a single occurrence is due, in every seed.";
    lasts: Form::Span, "How long nodes stay stopped, full or on the wrong volume.";
    grace: Form::Time, "How long a hosted program may run on after SIGTERM before it is killed; 10s if left out.";
    free: Form::Sizes, "The bytes that `fill_disk` leaves free; none if left out.";
    permanent: Form::Switch, "Whether `fill_disk` lasts for the rest of the run, even after healing.";
    from: Form::Text,
        "Where a `foreign_volume` comes from: another `cluster` (the default), or a `peer` of the same role.";
    admission: Form::Switch,
        "If false, a node starts on a wrong volume or backup without the identity check of real nodes.";
    limit: Form::Integer(0, u32::MAX as u64), "At most this many occurrences; 0 switches the action off.";
    key: Form::Integer(0, u32::MAX as u64),
        "Written by `shrink`: keeps this entry's random choices the same when other entries are removed. Its position \
         if left out.";
    occurrences: Form::Occurrences, "Written by `shrink`: only these occurrences happen, counted from 1.";
};

/// `[program.ROLE]`. The released `Form` has nothing for these values, so reader and schema know them by name.
pub(crate) const PROGRAM: &[Key] = keys! {
    path: Form::Text,
        "The executable or `#!` script that each node runs: a path from the scenario's folder, or a name in PATH.";
    other_path: Form::Text, "The executable that a node runs during the fault `version_skew`.";
    mounts: Form::Settings,
        "Files and folders of this machine that an executable may read, as path on the node = path on this machine.";
    draws: Form::Settings, "Adds random numbers to each line of /dev/steps, as name = exclusive upper bound.";
    core: Form::Text,
        "How many nodes of an executable's role must work for the system to make progress: `all` (the default), \
         `majority` or `one`.";
    args: Form::Settings, "The list of arguments after the program's name.";
    env: Form::Settings, "Environment variables, as name = text. Nothing is inherited from your shell.";
    files: Form::Settings, "The files on a new disk: path = text, or a table with `from` or `hex`.";
};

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
    // The released `Form` has no other list of numbers. This one may hold any.
    draws: Form::Occurrences,
        "Its random numbers, in order. A missing one is 0, and one that is too large counts as the largest.";
};

/// The keys of `[[workload]]` apart from the knobs.
pub const WORKLOAD: &[Key] = keys! {
    name: Form::Name(Vocabulary::Workload),
        "A workload of `stormproof list workloads`, or a role whose `program` table has a `path`. Required.";
    count: Form::Integer(1, NODES_MAX), "How many client nodes.";
    on_demand: Form::Switch,
        "The workload starts only when the operator runs it; implied if an `[[operator]]` names it.";
    ends_bootstrap: Form::Switch,
        "Implies `budget.after_bootstrap`, and makes it wait for a successful operation of this workload.";
};

impl Key {
    /// Like [`Form::expected`], with a better example where a value has a form of its own.
    pub(crate) fn expected(&self) -> (String, String) {
        let (words, example) = self.form.expected();
        match self.name {
            "date" => (words, "\"2027-03-01\"".to_owned()),
            "behaviour" => (words, "1".to_owned()),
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
            Form::Marks => ("a kind of mark or a list of them", "[\"leader.elected\"]"),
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
            Vocabulary::Mark => ("a kind of mark", "\"system.boot\""),
        }
    }

    /// The noun for one of its names, without an article.
    pub fn noun(self) -> &'static str {
        self.expected().0.trim_start_matches("an ").trim_start_matches("a ")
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
            Vocabulary::Profile => Profile::ALL.iter().map(|(word, _)| *word).collect(),
            Vocabulary::Target | Vocabulary::Mark => Vec::new(),
        }
    }
}
