//! What a program leaves out of a larger one with the same name. Asked for such a part, it says how to get it.

use super::Error;
use scenario::diagnostic::FileErrors;
use toml::{Table, Value};

type Names = &'static [&'static str];

/// The parts that only the larger program has.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Omitted {
    /// The names of commands.
    pub(super) commands: Names,
    /// Flags of commands that both programs have. `--` stands for the arguments for Cargo.
    pub(super) flags: Names,
    /// The names of roles and workloads.
    pub roles: Names,
    install: fn() -> String,
}

impl Omitted {
    /// `install` returns the command that installs the larger program.
    pub fn new(commands: Names, flags: Names, roles: Names, install: fn() -> String) -> Omitted {
        Omitted { commands, flags, roles, install }
    }

    /// The error for a command line that needs the larger program. `arguments` excludes the program's name.
    pub(super) fn in_arguments(&self, arguments: &[String]) -> Option<Error> {
        let mut words = arguments.iter().filter_map(|word| word.split('=').next()).take_while(|word| *word != "--");
        let command = words.find(|word| *word != "help")?;
        let part =
            if self.commands.contains(&command) { command } else { words.find(|word| self.flags.contains(word))? };
        Some(Error::NotBuilt(format!("`{part}` is not part of this program")))
    }

    /// The error for a scenario that needs the larger program. It replaces the many errors about unknown names.
    pub(super) fn in_scenario(&self, file: &FileErrors) -> Option<Error> {
        let table: Table = file.source.parse().ok()?;
        // A scenario with executables is the user's own, even if it calls a role `primary` or `relay`.
        if table.contains_key("program") {
            return None;
        }
        let nodes = table.get("nodes").and_then(Value::as_table).into_iter().flat_map(Table::keys).map(String::as_str);
        let workloads = table.get("workload").and_then(Value::as_array).into_iter().flatten();
        let mut roles = nodes.chain(workloads.filter_map(|workload| workload.get("name")?.as_str()));
        let role = roles.find(|role| self.roles.contains(role))?;
        Some(Error::NotBuilt(format!(
            "{} needs `{role}`, a role of the shipped systems\n\
             help: if you mean an executable of your own, add [program.{role}] with a `path`",
            file.path
        )))
    }

    /// The lines that follow an [`Error::NotBuilt`].
    pub(super) fn remedy(&self) -> String {
        format!("help: this is the simulator alone; to install the whole program, run\n  {}", (self.install)())
    }
}
