//! The cluster file: which nodes there are, where they listen, and their settings.
//!
//! ```toml
//! name = "demo"                    # processes of other clusters are refused
//! data = "data"                    # optional; relative to this file; each node has a folder in it
//! tls = "certs"                    # optional; relative to this file: the folder of the certificates
//! open = false                     # optional, without `tls`: true, or sections such as ["metrics"], admits anyone
//! existing = true                  # optional: no node starts in an empty folder
//! [nodes]                          # ROLE-INDEX = host name or IP address, and port
//! rcs-0 = "localhost:7100"
//! [listen]                         # optional: where a node listens, if not at the address that others use
//! rcs-0 = "127.0.0.1:7100"
//! [metrics]                        # optional: where /metrics, /healthz and /readyz are served
//! rcs-0 = "127.0.0.1:9100"
//! [settings.rcs]                   # optional: the role's settings, as in scenario files
//! snapshot_entries = 5000
//! [engines]                        # optional: outside services that take the place of a role's own processes
//! rcs = "etcd://10.0.0.1:2379"
//! ```

use super::defaults::{self, Defaults};
use super::section::{Section, Text, listed, suggestion};
use super::{Catalog, Frontend, StartError, Store, UnknownNode, settings};
use contract::knobs::Knobs;
use contract::plan::{Plan, Population, Role, RoleKind};
use contract::{NodeId, ProcessId, Protocol};
use host::engine::{Engines, Replaced, StandIn};
use host::gateway::access;
use host::{Address, ProcessHandle};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use textio::input;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// Only an [edge](super::edges) accepts this protocol.
pub(crate) const EDGE_PROTOCOL: &str = "edge.drain/1";
/// Where data is kept if the file does not say it.
const DATA: &str = "data";
/// The engine that keeps a role's own processes, although they only simulate an outside service.
const SIMULATED: &str = "simulated";
/// The top-level keys of a file.
const KEYS: [&str; 10] =
    ["name", "data", "tls", "open", "existing", "nodes", "listen", "metrics", "settings", "engines"];
const NODES_HELP: &str = "write ROLE-INDEX = \"HOST:PORT\" under [nodes], for example rcs-0 = \"127.0.0.1:7100\"";

/// A cluster as its file describes it.
pub struct Cluster {
    /// The file.
    pub path: PathBuf,
    /// Its name.
    pub name: String,
    /// The folder of the nodes' data.
    pub data: PathBuf,
    /// The folder of the certificates, if all connections use mutual TLS.
    pub tls: Option<PathBuf>,
    /// The sections whose ports admit anyone.
    pub(crate) open: BTreeSet<&'static str>,
    /// Whether the nodes that are started keep [recordings](super::recordings).
    pub record: bool,
    pub(crate) source: String,
    /// Whether all nodes have started before, so that an empty folder is a missing volume.
    pub(crate) existing: bool,
    /// The nodes, in the order of the plan.
    pub nodes: Vec<Node>,
    /// The processes that run on the nodes.
    pub plan: Plan,
    settings: BTreeMap<&'static str, Knobs>,
    /// The URLs of the services that take the place of roles.
    pub(crate) engines: BTreeMap<&'static str, String>,
    /// The roles whose engine is [`SIMULATED`].
    simulated: BTreeSet<&'static str>,
    pub(crate) ports: Ports,
    pub(crate) stand_ins: Option<&'static dyn Engines>,
    pub(crate) stores: &'static [Store],
    pub(crate) effects: Vec<super::Performer>,
    /// Makes the handles of processes that the embedding program talks to directly.
    pub(crate) handles: BTreeMap<ProcessId, Box<dyn Fn() -> ProcessHandle + Send + Sync>>,
}

/// One node of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Role and index, for example `rcs-0`.
    pub name: String,
    /// Its IP address, or [`Address::PLACEHOLDER`] if it has a host name. [`Cluster::address_of`] covers both.
    pub address: SocketAddr,
    /// Where its metrics are served. [`Cluster::metrics_address_of`] also covers host names.
    pub metrics: Option<SocketAddr>,
}

/// An error in a cluster file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileError {
    /// The file.
    pub path: PathBuf,
    /// The line, from 1, and its text; `None` if the file cannot be read.
    pub line: Option<(usize, String)>,
    /// What is wrong.
    pub message: String,
    /// What to do.
    pub help: String,
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.path.display())?;
        if let Some((number, text)) = &self.line {
            write!(f, ":{number}: {}\n  {number} | {text}", self.message)?;
        } else {
            write!(f, ": {}", self.message)?;
        }
        write!(f, "\n  help: {}", self.help)
    }
}

impl std::error::Error for FileError {}

impl Cluster {
    /// Reads a cluster file.
    ///
    /// # Errors
    /// The first error in it.
    pub fn load(path: &Path, catalog: &Catalog) -> Result<Cluster, FileError> {
        let source = input::read(path).map_err(|error| FileError {
            path: path.to_owned(),
            line: None,
            message: format!("cannot read it: {}", error.reason()),
            help: "name a cluster file; the book's chapter \"Start a cluster\" has one to start from".to_owned(),
        })?;
        Cluster::parse(path, &source, catalog)
    }

    /// Parses the text of a cluster file. `path` is for errors, and `data` is relative to its folder.
    ///
    /// # Errors
    /// The first error in it.
    pub fn parse(path: &Path, source: &str, catalog: &Catalog) -> Result<Cluster, FileError> {
        Cluster::parse_with(path, source, catalog, defaults::real)
    }

    pub(crate) fn parse_with(
        path: &Path,
        source: &str,
        catalog: &Catalog,
        defaults: Defaults,
    ) -> Result<Cluster, FileError> {
        let text = Text { path, source };
        let table = DeTable::parse(source).map_err(|error| {
            let message = error.message().lines().collect::<Vec<_>>().join(", ");
            let span = error.span().unwrap_or(0..0);
            let help = input::lookalike_at(source, span.start).unwrap_or("correct the syntax");
            text.error(&span, format!("not TOML: {message}"), help)
        })?;
        let file = Section { text: &text, name: "this file", table: table.get_ref() };
        file.only(&KEYS.into_iter().chain(catalog.frontends.iter().map(|it| it.section)).collect::<Vec<_>>())?;
        let name = file.string("name")?.ok_or_else(|| {
            text.error(&(0..0), "the cluster has no name".to_owned(), "write name = \"demo\" at the top")
        })?;
        let beside = |name| path.parent().unwrap_or(Path::new("")).join(name);
        let data = beside(file.string("data")?.unwrap_or(DATA));
        let tls = file.string("tls")?.map(beside);
        let (places, addresses) = read_nodes(&file, catalog)?;
        let knobs = read_settings(&file, &places, catalog, defaults)?;
        let populations: Vec<Population<'_>> = catalog
            .roles
            .iter()
            .filter_map(|role| {
                let count = places.iter().filter(|(known, _)| *known == role.name).count();
                let knobs = knobs.get(role.name).cloned().unwrap_or_else(|| Knobs::defaults(&defaults(role)));
                (count > 0).then_some(Population { role, count, knobs })
            })
            .collect();
        let at = file.place("nodes");
        let plan = Plan::of_nodes(&populations, catalog.effects.iter().map(|it| it.name).collect());
        let mut plan = plan.map_err(|error| text.error(&at, error.0, NODES_HELP))?;
        name_edges(&file, &places, &mut plan)?;
        let ports = read_ports(&file, addresses, catalog)?;
        let nodes = plan.nodes.iter().map(|node| Node {
            name: node.name.clone(),
            address: ports.nodes[&node.name].ip_or_placeholder(),
            metrics: ports.metrics.get(&node.name).map(Address::ip_or_placeholder),
        });
        let nodes = nodes.collect();
        let path = path.to_owned();
        let name = name.to_owned();
        let stand_ins = catalog.engines;
        let mut cluster = Cluster {
            path,
            name,
            data,
            tls,
            open: read_open(&file, catalog)?,
            record: false,
            existing: file.flag("existing")?,
            source: source.to_owned(),
            nodes,
            plan,
            settings: populations.iter().map(|it| (it.role.name, it.knobs.clone())).collect(),
            engines: BTreeMap::new(),
            simulated: BTreeSet::new(),
            ports,
            stand_ins,
            stores: catalog.stores,
            effects: catalog.effects.clone(),
            handles: BTreeMap::new(),
        };
        cluster.read_engines(&file, &populations)?;
        Ok(cluster)
    }

    fn read_engines(&mut self, file: &Section<'_>, populations: &[Population<'_>]) -> Result<(), FileError> {
        let Some(section) = file.section("engines", "engines")? else { return Ok(()) };
        section.only(&populations.iter().map(|population| population.role.name).collect::<Vec<_>>())?;
        for role in populations.iter().map(|population| population.role.name) {
            let Some(url) = section.string(role)? else { continue };
            if url == SIMULATED && self.simulated_service(role).is_some() {
                self.simulated.insert(role);
                continue;
            }
            self.engines.insert(role, access::beside(url, self.path.parent().unwrap_or(Path::new(""))));
            let node = self.plan.nodes.iter().position(|node| node.role == role).unwrap_or_default();
            for process in self.plan.on_node(NodeId(node as u32)) {
                if let Err(why) = self.stand_in(process) {
                    let message = format!("`{}` cannot be the engine for `{role}`", access::redacted(url));
                    return Err(file.text.error(&section.table[role].span(), message, &why.to_string()));
                }
            }
        }
        Ok(())
    }

    fn simulated_service(&self, role: &str) -> Option<&'static str> {
        self.stand_ins?.simulated_service(role)
    }

    /// Refuses a node that would feed invented data to the others, unless the file asks for that.
    pub(crate) fn require_engine(&self, node: usize) -> Result<(), StartError> {
        let role = self.plan.nodes[node].role;
        let is_chosen = self.has_engine(role) || self.simulated.contains(role);
        let Some(url) = self.simulated_service(role).filter(|_| !is_chosen) else { return Ok(()) };
        Err(StartError::Invalid(format!(
            "the role `{role}` has no engine, and would only simulate its service: write {role} = \"{url}\" under \
             [engines] in {}, or {role} = \"{SIMULATED}\" for a trial with invented data",
            self.path.display()
        )))
    }

    /// The gateway that replaces a process, if an outside service takes the place of its role.
    pub(crate) fn stand_in(&self, process: ProcessId) -> Result<Option<StandIn>, StartError> {
        let replaced = Replaced::of(&self.plan, process);
        let Some(url) = self.engines.get(replaced.role) else { return Ok(None) };
        let missing = || StartError::Invalid("this program supports no engines: remove [engines]".to_owned());
        self.stand_ins.ok_or_else(missing)?.stand_in(url, &replaced).map(Some).map_err(StartError::Invalid)
    }

    /// Lets this program talk to a process that it [embeds](super::Embedded) without a socket. `handle` is called at each
    /// start of the process.
    pub fn attach(&mut self, process: ProcessId, handle: impl Fn() -> ProcessHandle + Send + Sync + 'static) {
        self.handles.insert(process, Box::new(handle));
    }

    /// The number that processes greet each other with.
    pub fn number(&self) -> u64 {
        xxhash_rust::xxh3::xxh3_64(self.name.as_bytes())
    }

    /// The index of the node with that name.
    ///
    /// # Errors
    /// If there is none.
    pub fn index_of(&self, name: &str) -> Result<usize, UnknownNode> {
        let names = || self.nodes.iter().map(|node| &*node.name);
        names().position(|known| known == name).ok_or_else(|| {
            let help = format!("{}; {}", self.path.display(), suggestion(name, names()));
            UnknownNode { name: name.to_owned(), help }
        })
    }

    /// The value of a role's setting, or its default; `None` if the cluster has no such role or setting.
    pub fn setting(&self, role: &str, name: &str) -> Option<u64> {
        self.settings.get(role)?.iter().find_map(|(known, value)| (known == name).then_some(value))
    }

    /// Whether an outside service takes the place of a role.
    pub fn has_engine(&self, role: &str) -> bool {
        self.engines.contains_key(role)
    }

    /// The folder of a node.
    pub fn folder(&self, node: &Node) -> PathBuf {
        self.data.join(&node.name)
    }
}

/// Addresses by the names of nodes.
pub(crate) type AddressTable = BTreeMap<String, Address>;

/// The sections of the file that hold addresses.
pub(crate) struct Ports {
    pub(crate) nodes: AddressTable,
    pub(crate) listen: AddressTable,
    pub(crate) metrics: AddressTable,
    /// These are the other protocols that the nodes serve.
    pub(crate) frontends: Vec<(Frontend, AddressTable)>,
}

/// The role and index of each node.
type Members = BTreeSet<(&'static str, usize)>;

fn read_nodes(file: &Section<'_>, catalog: &Catalog) -> Result<(Members, AddressTable), FileError> {
    let mut places = Members::new();
    let mut addresses = AddressTable::new();
    let mut seen = BTreeSet::new();
    let section = file.section("nodes", "nodes")?.filter(|section| !section.table.is_empty());
    let section = section
        .ok_or_else(|| file.text.error(&file.place("nodes"), "the cluster has no nodes".to_owned(), NODES_HELP))?;
    for (key, value) in section.table.iter() {
        let (role, index) = node_name(&section, key, catalog)?;
        let address = section.address(value)?;
        if !seen.insert(address.to_string()) {
            let message = format!("{address} is the address of two nodes");
            return Err(section.text.error(&value.span(), message, "give each node a port of its own"));
        }
        places.insert((role.name, index));
        addresses.insert(key.get_ref().to_string(), address);
    }
    Ok((places, addresses))
}

/// A plan numbers the nodes of a role without gaps. Edges do not depend on their index, and must keep their names when
/// another edge is removed, so they get the names in the file.
fn name_edges(file: &Section<'_>, places: &Members, plan: &mut Plan) -> Result<(), FileError> {
    let mut unnamed = places.clone();
    for (id, node) in (0..).map(NodeId).zip(&mut plan.nodes) {
        let Some(&(role, index)) = unnamed.range((node.role, 0)..).next() else { continue };
        unnamed.remove(&(role, index));
        let name = format!("{role}-{index}");
        if name == node.name {
            continue;
        }
        if !plan.processes.iter().any(|it| it.node == id && it.blueprint.accepts(Protocol::of(EDGE_PROTOCOL))) {
            let at = file.section("nodes", "nodes")?.map_or(0..0, |section| section.place(&name));
            let message = format!("there is a node {name}, but no {role}-{}", index - 1);
            return Err(file.text.error(&at, message, "number the nodes of a role from 0, without gaps"));
        }
        for process in plan.processes.iter_mut().filter(|process| process.node == id) {
            process.name.replace_range(..node.name.len(), &name);
        }
        node.name = name;
    }
    Ok(())
}

/// The role and the index in a node's name.
fn node_name<'a>(
    section: &Section<'_>,
    key: &Spanned<impl AsRef<str>>,
    catalog: &'a Catalog,
) -> Result<(&'a Role, usize), FileError> {
    let name = key.get_ref().as_ref();
    let wrong = |message: String, help: &str| section.text.error(&key.span(), message, help);
    let parts = name.rsplit_once('-').and_then(|(role, index)| Some((role, index.parse::<usize>().ok()?)));
    // A name such as `rcs-01` would be a second name of `rcs-1`.
    let Some((role, index)) = parts.filter(|(role, index)| format!("{role}-{index}") == name) else {
        return Err(wrong(format!("`{name}` is not the name of a node"), NODES_HELP));
    };
    let services = || catalog.roles.iter().filter(|role| is_service(role, catalog)).map(|role| role.name);
    match catalog.roles.iter().find(|known| known.name == role) {
        Some(known) if is_service(known, catalog) => Ok((known, index)),
        Some(known) if known.kind == RoleKind::Workload => {
            Err(wrong(format!("`{role}` is a workload of scenarios, not a service"), &listed(services())))
        }
        Some(_) => Err(wrong(
            format!("`{role}` cannot be a service: each of its processes must be an OS process of its own"),
            "use it as a library or on the command line",
        )),
        None => Err(wrong(format!("there is no role `{role}`"), &suggestion(role, services()))),
    }
}

fn is_service(role: &Role, catalog: &Catalog) -> bool {
    role.kind == RoleKind::System && !catalog.apart.contains(&role.name)
}

/// Reads the further addresses of the nodes.
fn read_ports(file: &Section<'_>, nodes: AddressTable, catalog: &Catalog) -> Result<Ports, FileError> {
    let mut seen: BTreeSet<String> = nodes.values().map(Address::to_string).collect();
    let mut read = |key: &'static str, prefix: &str| {
        let mut addresses = AddressTable::new();
        let Some(section) = file.section(key, key)? else { return Ok(addresses) };
        section.only(&nodes.keys().filter(|name| name.starts_with(prefix)).collect::<Vec<_>>())?;
        for (name, value) in section.table {
            let address = section.address(value)?;
            // Nodes on different machines may all listen on 0.0.0.0 and the same port.
            if key != "listen" && !seen.insert(address.to_string()) {
                let message = format!("{address} is used twice in this file");
                return Err(section.text.error(&value.span(), message, "choose another port"));
            }
            addresses.insert(name.get_ref().to_string(), address);
        }
        Ok(addresses)
    };
    let metrics = read("metrics", "")?;
    let listen = read("listen", "")?;
    let frontends = catalog.frontends.iter().map(|it| Ok((*it, read(it.section, &format!("{}-", it.role))?)));
    let frontends = frontends.collect::<Result<_, FileError>>()?;
    Ok(Ports { nodes, listen, metrics, frontends })
}

/// The sections that `open` names; all of them if it is true.
fn read_open(file: &Section<'_>, catalog: &Catalog) -> Result<BTreeSet<&'static str>, FileError> {
    let Some(value) = file.table.get("open") else { return Ok(BTreeSet::new()) };
    let known = || ["nodes", "metrics"].into_iter().chain(catalog.frontends.iter().map(|it| it.section));
    let wrong = |message: &str, help: &str| file.text.error(&value.span(), message.to_owned(), help);
    let open: Option<BTreeSet<_>> = match value.get_ref() {
        DeValue::Boolean(is_open) => Some(known().filter(|_| *is_open).collect()),
        DeValue::Array(names) => {
            names.iter().map(|it| known().find(|name| it.get_ref().as_str() == Some(name))).collect()
        }
        _ => None,
    };
    let help = format!("write open = true, or for example open = [\"metrics\"]; {}", listed(known()));
    let open = open.ok_or_else(|| wrong("`open` must be a Boolean, or a list of sections", &help))?;
    if !open.is_empty() && file.table.contains_key("tls") {
        return Err(wrong(
            "with `tls`, every port demands a certificate, so none can be open",
            "remove `open` or `tls`",
        ));
    }
    Ok(open)
}

/// The settings of each role that the file mentions; defaults for the others of its settings.
fn read_settings(
    file: &Section<'_>,
    places: &Members,
    catalog: &Catalog,
    defaults: Defaults,
) -> Result<BTreeMap<&'static str, Knobs>, FileError> {
    let mut all = BTreeMap::new();
    let Some(section) = file.section("settings", "settings")? else { return Ok(all) };
    let roles: Vec<&Role> = catalog.roles.iter().filter(|role| places.iter().any(|it| it.0 == role.name)).collect();
    section.only(&roles.iter().map(|role| role.name).collect::<Vec<_>>())?;
    for role in roles {
        let Some(of_role) = section.section(role.name, role.name)? else { continue };
        of_role.only(&role.knobs.iter().map(|knob| knob.name).collect::<Vec<_>>())?;
        let known = defaults(role);
        let mut knobs = Knobs::defaults(&known);
        for knob in &known {
            let Some(value) = of_role.table.get(knob.name) else { continue };
            if settings::set(&mut knobs, knob, value.get_ref()).is_none() {
                let message = format!("invalid value for `{}` ({})", knob.name, knob.about);
                return Err(file.text.error(&value.span(), message, &settings::help(knob)));
            }
        }
        all.insert(role.name, knobs);
    }
    Ok(all)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use contract::knobs::Knob;
    use contract::plan::{Core, PlanError};

    const KNOBS: &[Knob] = &[Knob::millis("timeout", "how long it waits", 300, 50, 5_000)];

    fn role(name: &'static str, kind: RoleKind) -> Role {
        Role {
            name,
            about: "",
            kind,
            core: Core::All,
            knobs: KNOBS,
            processes: |_| Vec::new(),
            build: |_| Err(PlanError("it has no processes".to_owned())),
            other_build: None,
        }
    }

    pub(crate) fn parse(text: &str) -> Result<Cluster, FileError> {
        let roles =
            vec![role("store", RoleKind::System), role("gate", RoleKind::System), role("load", RoleKind::Workload)];
        let frontends = &[Frontend { section: "web", role: "store", start: |_, _, _| Ok(Box::new(())) }];
        let catalog = Catalog { roles, apart: &["gate"], frontends, ..Catalog::default() };
        Cluster::parse(Path::new("etc/c.toml"), text, &catalog)
    }

    #[test]
    fn a_file_describes_its_nodes_in_order() {
        let text = "name = \"n\"\ndata = \"d\"\n[nodes]\nstore-1 = \"[::1]:2\"\nstore-0 = \"127.0.0.1:1\"\n\
            [metrics]\nstore-1 = \"127.0.0.1:9\"\n[settings.store]\ntimeout = \"1s\"\n";
        let cluster = parse(text).unwrap();
        let names: Vec<&str> = cluster.nodes.iter().map(|node| &*node.name).collect();
        assert_eq!(names, ["store-0", "store-1"]);
        assert_eq!(cluster.nodes[1].metrics, Some("127.0.0.1:9".parse().unwrap()));
        assert_eq!(cluster.folder(&cluster.nodes[0]), Path::new("etc/d/store-0"));
        let unknown = cluster.index_of("store-9").unwrap_err();
        assert_eq!(unknown.to_string(), "no node `store-9` in etc/c.toml; did you mean `store-0`?");
    }

    #[test]
    fn an_error_names_its_line_and_the_remedy() {
        let node = "name = \"n\"\n[nodes]\nstore-0 = \"127.0.0.1:1\"\n";
        let cases = [
            ("nodes = 3\nname = \"n\"".to_owned(), 1, "`nodes` must be a table", "write [nodes]"),
            ("[nodes]\nstore-0 = \"127.0.0.1:1\"".to_owned(), 1, "the cluster has no name", "write name = "),
            ("name = \"n\"\n\nnode = 1".to_owned(), 3, "unknown key `node` in this file", "did you mean `nodes`?"),
            ("name = \"n\"\n[nodes]".to_owned(), 2, "the cluster has no nodes", "write ROLE-INDEX"),
            (format!("{node}store-2 = \"127.0.0.1:2\""), 4, "there is a node store-2, but no store-1", "from 0"),
            (format!("{node}store-01 = \"127.0.0.1:2\""), 4, "`store-01` is not the name of a node", "ROLE-INDEX"),
            (format!("{node}store-1 = \"127.0.0.1:1\""), 4, "127.0.0.1:1 is the address of two nodes", "of its own"),
            (format!("{node}store-1 = \"127.0.0.1\""), 4, "this is not an address", "write host and port"),
            (format!("{node}store-1 = \"127.0.0.1:0\""), 4, "this is not an address", "write host and port"),
            (format!("{node}stor-0 = \"127.0.0.1:2\""), 4, "there is no role `stor`", "did you mean `store`?"),
            (format!("{node}load-0 = \"127.0.0.1:2\""), 4, "`load` is a workload of scenarios", "known: store"),
            (format!("{node}gate-0 = \"127.0.0.1:2\""), 4, "`gate` cannot be a service", "library"),
            (
                format!("{node}[metrics]\nstore-1 = \"127.0.0.1:2\""),
                5,
                "unknown key `store-1`",
                "did you mean `store-0`?",
            ),
            (format!("{node}[metrics]\nstore-0 = \"127.0.0.1:1\""), 5, "127.0.0.1:1 is used twice", "another port"),
            (format!("{node}[web]\nstore-0 = \"127.0.0.1:1\""), 5, "127.0.0.1:1 is used twice", "another port"),
            (format!("{node}[settings.gate]"), 4, "unknown key `gate` in settings", "known: store"),
            (format!("{node}[settings.store]\ntimeut = 1"), 5, "unknown key `timeut` in store", "`timeout`?"),
            (
                format!("{node}[settings.store]\ntimeout = \"9s\""),
                5,
                "invalid value for `timeout`",
                "from \"50ms\" to \"5s\"",
            ),
            (format!("{node}[engines]\ngate = \"a://b\""), 5, "unknown key `gate` in engines", "known: store"),
            (format!("{node}[engines]\nstore = 7"), 5, "`store` must be a non-empty string", "write store = "),
            (
                format!("open = ['webs']\n{node}"),
                1,
                "`open` must be a Boolean, or a list",
                "known: nodes, metrics, web",
            ),
            (format!("open = 'yes'\n{node}"), 1, "`open` must be a Boolean, or a list", "write open = true"),
            (format!("tls = 'c'\nopen = true\n{node}"), 2, "none can be open", "remove `open` or `tls`"),
            (format!("{node}x"), 4, "not TOML", "correct the syntax"),
        ];
        for (text, line, message, help) in cases {
            let error = parse(&text).map(drop).unwrap_err().to_string();
            assert!(error.starts_with(&format!("etc/c.toml:{line}: ")), "{error}");
            assert!(error.contains(message) && error.contains(help), "{text}\n{error}");
        }
    }
}
