//! A test in Rust alone. It writes the scenario, so a failure is shrunk and explained like any other.

use component::oracle::OracleKind;
use component::{Oracle, oracle};
use contract::plan::{Role, RoleKind};
use contract::program::ProgramSpec;
use hosted::store::{self, Store};
use hosted::{Main, client, executable, system};
use kernel::{FaultKind, FaultVariant};
use runner::Registry;
use runner::test::Test;
use scenario::file::program;
use std::collections::BTreeMap;
use std::ops::Range;
use toml::{Table, Value};

/// The time between two occurrences of a fault. A test is over much sooner than most scenarios.
const EVERY: &str = "0s..2s";
/// A fault also comes after so many messages of the clients, because a test may be over within milliseconds.
const OPERATIONS: &str = "1..30";

/// Servers, clients and faults. A run passes when every client has returned `Ok`, nothing has panicked, and no oracle
/// objects. The general oracles check whichever of their facts the nodes report.
#[must_use = "call `run`"]
#[derive(Default)]
pub struct Sim {
    groups: Vec<Group>,
    oracles: Vec<OracleKind>,
    faults: Vec<FaultKind>,
    variants: Vec<FaultVariant>,
    programs: BTreeMap<String, ProgramSpec>,
    /// By role.
    paths: BTreeMap<String, String>,
    date: Option<String>,
    /// The keys from [`Sim::with`].
    more: Table,
    seeds: Option<Range<u64>>,
}

#[derive(Clone, Copy)]
struct Group {
    role: Role,
    count: usize,
}

impl Sim {
    /// A test without nodes or faults.
    pub fn new() -> Sim {
        Sim::default()
    }

    /// Adds a node that runs `main`, also after each crash. Others reach it as `name`.
    ///
    /// Its result is [`Result`](hosted::Result), so that `?` works in an `async` block. For any other, use [`Sim::servers`].
    pub fn server<F, R>(self, name: &'static str, main: F) -> Sim
    where
        F: Fn() -> R + Copy + 'static,
        R: Future<Output = hosted::Result>,
    {
        self.nodes(1, system(name, "a server", main))
    }

    /// Adds a node that runs `main` once. Crashes and disk faults spare it.
    ///
    /// For a function with another result than [`Result`](hosted::Result), use [`Sim::clients`].
    pub fn client<F, R>(self, name: &'static str, main: F) -> Sim
    where
        F: Fn() -> R + Copy + 'static,
        R: Future<Output = hosted::Result>,
    {
        self.nodes(1, client(name, "a client", main))
    }

    /// Adds `count` nodes that run `main`, named `name-0`, `name-1` and so on. It may be any [`Main`].
    pub fn servers<F: Main<K>, K>(self, name: &'static str, count: usize, main: F) -> Sim {
        self.nodes(count, system(name, "a server", main))
    }

    /// Adds `count` nodes that each run `main` once. It may be any [`Main`].
    pub fn clients<F: Main<K>, K>(self, name: &'static str, count: usize, main: F) -> Sim {
        self.nodes(count, client(name, "a client", main))
    }

    /// Adds `count` servers that run an executable of this machine: a path from the current folder, or a name in `PATH`.
    pub fn executable(mut self, name: &'static str, count: usize, path: &str) -> Sim {
        self.program(name);
        self.paths.insert(name.to_owned(), path.to_owned());
        self.nodes(count, Role { name, ..executable() })
    }

    /// Adds arguments for the nodes of `role`.
    ///
    /// Arguments, variables and text files may have the placeholders `{{node.name}}`, `{{node.index}}`, `{{node.number}}`
    /// and `{{node.address}}`, and lists such as `{{each ROLE}}{{peer.name}}:80{{end}}`.
    pub fn args(mut self, role: &str, args: impl IntoIterator<Item: Into<String>>) -> Sim {
        self.program(role).args.extend(args.into_iter().map(Into::into));
        self
    }

    /// Sets an environment variable for the nodes of `role`.
    pub fn env(mut self, role: &str, name: &str, value: &str) -> Sim {
        self.program(role).env.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Puts a file on the disk of each node of `role`, before its first start. Use `include_bytes!` for a fixture.
    pub fn file(mut self, role: &str, path: &str, contents: impl AsRef<[u8]>) -> Sim {
        let contents = program::contents_of(contents.as_ref());
        self.program(role).files.insert(path.trim_start_matches('/').to_owned(), contents);
        self
    }

    /// Lets each run begin at this date, such as `2027-03-01` or `2027-03-01T12:00:00Z`; by default on 2026-01-01.
    pub fn date(mut self, date: &str) -> Sim {
        self.date = Some(date.to_owned());
        self
    }

    fn program(&mut self, role: &str) -> &mut ProgramSpec {
        self.programs.entry(role.to_owned()).or_default()
    }

    /// Adds `count` nodes of a role: one from [`system`] or [`client`], or one of ordinary actors.
    pub fn nodes(mut self, count: usize, role: Role) -> Sim {
        self.groups.push(Group { role, count });
        self
    }

    /// Adds a node that works on a [`Store`], and the oracle that checks what it finds there.
    pub fn store<S: Store>(self) -> Sim {
        self.nodes(1, store::role::<S>()).oracle::<store::Commits>()
    }

    /// Lets the seed inject these faults, each at intervals of up to two seconds or 30 messages of the clients.
    /// Some seeds also aim a pause or a partition at a request or its reply.
    pub fn faults(mut self, kinds: impl IntoIterator<Item = FaultKind>) -> Sim {
        self.faults.extend(kinds);
        self
    }

    /// Lets the seed restart servers as often as it injects [faults](Sim::faults): with `SIGTERM`, and `SIGKILL` 10 s later.
    pub fn restarts(mut self) -> Sim {
        self.variants.push(FaultVariant::Sigterm);
        self
    }

    /// Lets the seed fail the name lookups of a server or a client for a while.
    pub fn dns_failures(mut self) -> Sim {
        self.variants.push(FaultVariant::DnsFailure);
        self
    }

    /// Adds an oracle for the facts that the nodes report.
    pub fn oracle<O: Oracle>(mut self) -> Sim {
        self.oracles.push(oracle::<O>());
        self
    }

    /// Adds keys and tables of a scenario file, such as `limits`, `[program.ROLE]` or a `[[fault]]` with its times.
    ///
    /// Each text is a TOML document of its own. Tables are merged with those that the test has already, lists of tables
    /// and `expect.oracles` are extended, and any other value replaces the earlier one.
    ///
    /// # Panics
    /// If the text is not TOML.
    #[track_caller]
    pub fn with(mut self, toml: &str) -> Sim {
        match toml.parse() {
            Ok(keys) => merge(&mut self.more, keys),
            Err(error) => panic!("the text for `Sim::with` is not TOML: {error}"),
        }
        self
    }

    /// Runs these seeds; by default 0..1000.
    pub fn seeds(mut self, seeds: Range<u64>) -> Sim {
        self.seeds = Some(seeds);
        self
    }

    /// The roles and oracles, for `stormproof::main`.
    pub fn registry(&self) -> Registry {
        let roles = self.groups().iter().map(|group| group.role).chain([executable()]).collect();
        Registry::of(roles, self.oracles.iter().copied())
    }

    /// A scenario needs a node besides its clients.
    fn groups(&self) -> Vec<Group> {
        let mut groups = self.groups.clone();
        if groups.iter().all(|group| group.role.kind == RoleKind::Workload) {
            groups.push(Group { role: system("no_server", "stands in for the servers", || ()), count: 1 });
        }
        groups
    }

    /// The text of the scenario file.
    pub fn scenario(&self) -> String {
        let mut file = self.nodes_and_programs();
        merge(&mut file, self.more.clone());
        // These come last, so that a call of `faults` does not change what the seed draws for a `[[fault]]`.
        let kinds = self.faults.iter().map(|kind| fault(*kind, None));
        let variants = self.variants.iter().map(|variant| fault(variant.kind(), Some(*variant)));
        let aimed = self.faults.iter().filter(|kind| kind.is_partition() || **kind == FaultKind::Pause);
        for fault in kinds.chain(variants).chain(aimed.map(|kind| untimed(*kind))) {
            merge(&mut file, entry("fault", vec![fault]));
        }
        file.to_string()
    }

    fn nodes_and_programs(&self) -> Table {
        let oracles: Vec<&str> = self.oracles.iter().map(|it| it.name).chain(["convergence"]).collect();
        let mut file = entry("title", "a test");
        file.extend(entry("expect", entry("oracles", oracles)));
        file.extend(self.date.iter().flat_map(|date| entry("date", &**date)));
        for Group { role, count } in self.groups() {
            let count = i64::try_from(count).unwrap_or(i64::MAX);
            let group = match role.kind {
                RoleKind::System => entry("nodes", entry(role.name, count)),
                RoleKind::Workload => {
                    let workload: Table = entry("name", role.name).into_iter().chain(entry("count", count)).collect();
                    entry("workload", vec![workload])
                }
            };
            merge(&mut file, group);
        }
        for (role, spec) in &self.programs {
            let table = program::write(role, spec, &BTreeMap::new());
            merge(&mut file, table.parse().expect("a program's table is TOML"));
        }
        for (role, path) in &self.paths {
            merge(&mut file, entry("program", entry(role, entry("path", &**path))));
        }
        file
    }

    /// Runs the seeds on all cores. The variables of [`Test`] apply.
    ///
    /// # Panics
    /// If a run fails. The message says how, and names the shrunk scenario file.
    #[track_caller]
    pub fn run(self) {
        let registry = self.registry();
        Test::text(&registry, &self.scenario()).seeds(self.seeds.unwrap_or(0..1_000)).run();
    }
}

fn fault(kind: FaultKind, variant: Option<FaultVariant>) -> Table {
    let keys = [("kind", kind.name()), ("every", EVERY), ("operations", OPERATIONS)];
    let variant = variant.map(|variant| ("variant", variant.name()));
    keys.into_iter().chain(variant).flat_map(|(key, value)| entry(key, value)).collect()
}

/// Only a fault without a schedule is aimed at the programs' requests and replies.
fn untimed(kind: FaultKind) -> Table {
    entry("kind", kind.name()).into_iter().chain(entry("limit", 2)).collect()
}

/// A table with one key.
fn entry(key: &str, value: impl Into<Value>) -> Table {
    Table::from_iter([(key.to_owned(), value.into())])
}

/// Follows the rules of [`Sim::with`].
fn merge(table: &mut Table, more: Table) {
    for (key, value) in more {
        match (table.get_mut(&key), value) {
            (Some(Value::Table(known)), Value::Table(more)) => merge(known, more),
            (Some(Value::Array(known)), Value::Array(mut more)) if key == "oracles" => {
                more.retain(|oracle| !known.contains(oracle));
                known.extend(more);
            }
            (Some(Value::Array(known)), Value::Array(more)) if known.iter().any(Value::is_table) => known.extend(more),
            (_, value) => _ = table.insert(key, value),
        }
    }
}
