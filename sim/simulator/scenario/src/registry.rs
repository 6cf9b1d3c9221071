//! What scenario files may name. The program fills the registry.

use crate::exhaust::Subject;
use contract::plan::{Role, RoleKind};
use oracles::OracleKind;
use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::Arc;

/// A defect that was planted on purpose, and that an oracle must catch.
#[derive(Clone, Copy, Debug)]
pub struct DefectInfo {
    /// The id in `[expect]`, for example `"P01"`.
    pub id: &'static str,
    /// What is wrong, in a few words.
    pub title: &'static str,
    /// The oracle that must catch it.
    pub oracle: &'static str,
    /// The scenario that triggers it, as a path from the project's root.
    pub scenario: &'static str,
}

/// A command that a component adds to the runner's own.
#[derive(Clone, Copy, Debug)]
pub struct Extra {
    /// The command's name, which follows `stormproof` on the command line.
    pub name: &'static str,
    /// Its description in the list of commands.
    pub about: &'static str,
    /// Runs it with all of the program's arguments, including the program's name.
    pub main: fn(&[OsString]) -> ExitCode,
}

/// Every role, oracle and planted defect of this build.
#[derive(Clone, Default)]
pub struct Registry {
    /// Systems and workloads.
    pub roles: Vec<Role>,
    /// The oracles that run unless a scenario names some. See also [`Registry::known_oracles`].
    pub oracles: Vec<OracleKind>,
    /// The oracles that a scenario must not leave out if facts are reported that only they read.
    pub required: Vec<OracleKind>,
    /// Planted defects that this build contains.
    pub defects: Vec<DefectInfo>,
    /// The file protocols of components, for `stormproof exhaust`.
    pub file_protocols: Vec<Arc<dyn Subject>>,
    /// Commands of components.
    pub extras: Vec<Extra>,
    /// A scenario file of the program, for the examples in its help.
    pub example: Option<&'static str>,
}

impl Registry {
    /// An application's roles and oracles, together with the oracles that suit every application. Its own oracles
    /// are [`required`](Registry::required).
    pub fn of(roles: Vec<Role>, own: impl IntoIterator<Item = OracleKind>) -> Registry {
        // Of several that object to the same fact, the first is reported. General ones come last.
        let required = Vec::from_iter(own);
        let oracles = required.iter().copied().chain(oracles::all()).collect();
        Registry { roles, oracles, required, ..Registry::default() }
    }

    /// Adds a planted defect that `oracle` must catch in `scenario`, a path from the project's root. The examples in the
    /// program's help name the first such scenario, unless [`Registry::example`] is set.
    #[must_use]
    pub fn with_defect(
        mut self,
        defect: impl Into<(&'static str, &'static str)>,
        oracle: &'static str,
        scenario: &'static str,
    ) -> Registry {
        let (id, title) = defect.into();
        self.defects.push(DefectInfo { id, title, oracle, scenario });
        self.example.get_or_insert(scenario);
        self
    }

    /// The role of that name.
    pub fn role(&self, name: &str) -> Option<&Role> {
        self.roles.iter().find(|role| role.name == name)
    }

    /// The oracle of that name.
    pub fn oracle(&self, name: &str) -> Option<&OracleKind> {
        self.known_oracles().find(|oracle| oracle.name == name)
    }

    /// Every oracle that a scenario may name: the registered ones, then the optional general ones. A registered oracle
    /// hides an optional one of the same name.
    pub fn known_oracles(&self) -> impl Iterator<Item = &OracleKind> {
        let is_visible = |optional: &&OracleKind| self.oracles.iter().all(|own| own.name != optional.name);
        self.oracles.iter().chain(oracles::optional().iter().filter(is_visible))
    }

    /// The defect of that id.
    pub fn defect(&self, id: &str) -> Option<&DefectInfo> {
        self.defects.iter().find(|defect| defect.id == id)
    }

    /// The names of all roles of a kind.
    pub fn role_names(&self, kind: RoleKind) -> Vec<&'static str> {
        self.roles.iter().filter(|role| role.kind == kind).map(|role| role.name).collect()
    }
}
