//! The plan of one hosted process.

use crate::addresses;
use crate::application::shell;
use crate::layout::Layout;
use crate::linux::capabilities::Capabilities;
use crate::mounts::Mounts;
use crate::volume::Volume;
use contract::disk::Disk;
use contract::knobs::Knobs;
use contract::plan::{self, RoleKind};
use contract::program::{
    Application, Checkpoints, Container, Contents, InitialFiles, Main, ProgramSpec, QUIET, Start, directories_above,
};
use contract::{DiskError, Halt, Host, Open, ProcessId};
use scenario::application_readers::shell::plain_words;
use scenario::template::{self, Node};
use scenario::{Mask, PROJECT, SHELL, Surroundings, resolve_in};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::CString;
use std::path::PathBuf;
use std::sync::Arc;

/// With this program, a test template asks for some seconds without faults.
const STOP_FAULTS: &str = ".stop-faults";

/// The main function of a process.
pub(crate) type Entry = fn(&Setup) -> Result<(), String>;

/// What a node runs.
#[derive(Clone)]
pub(crate) enum Code {
    Function(Entry),
    Executable(Arc<Executable>),
}

pub(crate) struct Executable {
    /// The path is that on the node, and not on this machine.
    pub path: String,
    pub mounts: Mounts,
    /// The key `mounts`.
    named_mounts: BTreeMap<String, PathBuf>,
    /// The numbers of each step, with their bounds.
    pub draws: BTreeMap<String, u64>,
    application: Application,
    container: Option<Container>,
    start: Start,
    checkpoints: Checkpoints,
    search_path: String,
    /// See [`Surroundings::programs`].
    programs: Vec<String>,
}

impl Executable {
    pub fn new(spec: contract::program::Executable, role: &str) -> std::io::Result<Executable> {
        let Surroundings { installation, search_path, programs, .. } = Surroundings::of(&spec, role)?;
        let mut application = spec.application;
        if spec.start.is_once && !spec.start.is_set_up {
            application.main = Main::Idle;
        }
        Ok(Executable {
            path: installation.path,
            mounts: Mounts::new(spec.container.as_ref(), &installation.mounts, &spec.mounts)?,
            named_mounts: spec.mounts,
            draws: spec.draws,
            application,
            container: spec.container,
            start: spec.start,
            checkpoints: spec.checkpoints,
            search_path,
            programs,
        })
    }

    /// Lets a single program replace its shell, so that it gets the signal of a planned stop.
    fn with_exec(&self, command: &str) -> String {
        let command = command.trim();
        let is_single = !command.replace(">&", "").contains([';', '&', '|', '\n']);
        let is_program = self.programs.iter().any(|name| command.split_whitespace().next() == Some(name));
        if is_single && is_program { format!("exec {command}") } else { command.to_owned() }
    }
}

/// Whose shell command something is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    /// It runs as it was written, as in production.
    System,
    /// It fails if any of its parts does.
    Test,
}

/// The arguments of `execve`.
#[derive(Clone)]
pub(crate) struct Command {
    pub path: String,
    pub args: Vec<CString>,
    pub env: Vec<CString>,
}

impl Command {
    /// Whether this is the shell of a command of the test.
    pub fn is_guarded(&self) -> bool {
        self.args.get(2).is_some_and(|script| script.as_bytes().starts_with(shell::PRELUDE.as_bytes()))
    }
}

/// All that the plan says about a process. The process reads it across copies, and so must keep no part of it.
#[derive(Clone)]
pub(crate) struct Setup {
    pub code: Code,
    pub capabilities: Capabilities,
    pub kind: RoleKind,
    pub me: ProcessId,
    pub role: &'static str,
    /// The name of its node.
    pub name: String,
    /// What `hostname` prints.
    pub hostname: String,
    /// How often its container has been recreated.
    pub generation: u32,
    pub layout: Arc<Layout>,
    pub processes: Vec<plan::Entry>,
    /// The roles that have an image.
    pub containers: Vec<&'static str>,
    /// Further host names, each with its role.
    pub aliases: Vec<(String, &'static str)>,
    pub index: usize,
    pub knobs: Knobs,
    pub defects: BTreeSet<String>,
    pub requests: u64,
    /// The first argument is the executable's path, or else the name of the node.
    pub args: Vec<CString>,
    /// Each variable of the environment has the form `NAME=value`.
    pub env: Vec<CString>,
    pub files: InitialFiles,
    pub mask: Mask,
}

impl Setup {
    pub fn new(site: &plan::Site<'_>, kind: RoleKind, code: Code, capabilities: Capabilities) -> Result<Setup, String> {
        let role = site.directory.entries()[site.me.0 as usize].role;
        let name = format!("{role}-{}", site.index);
        let mut setup = Setup {
            args: vec![c_string(if let Code::Executable(executable) = &code { &executable.path } else { &name })?],
            code,
            capabilities,
            kind,
            me: site.me,
            role,
            env: Vec::new(),
            files: InitialFiles::new(),
            mask: Mask::of_programs(site.directory),
            hostname: name.clone(),
            generation: 0,
            layout: Arc::default(),
            name,
            containers: executables(site.directory).filter(|(_, it)| it.container.is_some()).map(|it| it.0).collect(),
            processes: site.directory.entries().to_vec(),
            aliases: aliases(site.directory),
            index: site.index,
            knobs: site.knobs.clone(),
            defects: site.defects.clone(),
            requests: site.requests,
        };
        if let Some(Executable { container: Some(container), named_mounts, .. }) = setup.executable() {
            (setup.layout, setup.hostname) =
                (Layout::of(container, named_mounts, &setup.name).into(), setup.own_name(0));
        }
        if let Some(program) = site.directory.program(role) {
            setup.add_program(program)?;
        }
        Ok(setup)
    }

    fn own_name(&self, generation: u32) -> String {
        match self.container().and_then(|it| it.hostname.as_deref()) {
            Some("") => container_id(&self.name, generation),
            stated => stated.unwrap_or(&self.name).to_owned(),
        }
    }

    /// The same node after its container has been recreated this often.
    pub fn recreated(&self, generation: u32) -> Setup {
        let mut setup = Setup { generation, hostname: self.own_name(generation), ..self.clone() };
        let [old, new] = [self, &setup].map(|it| c_string(&format!("HOSTNAME={}", it.hostname)).unwrap_or_default());
        setup.env.iter_mut().filter(|variable| **variable == old).for_each(|variable| variable.clone_from(&new));
        setup
    }

    /// Whether its program is process 1 of a container, and not the child of an init.
    pub fn is_process_one(&self) -> bool {
        self.container().is_some_and(|it| !it.has_init) && self.application().is_some_and(|it| it.main != Main::Idle)
    }

    /// The files of this machine that the node can read.
    pub fn mounts(&self) -> Option<&Mounts> {
        Some(&self.executable()?.mounts)
    }

    /// The names and bounds of the numbers that `/dev/steps` draws for each step.
    pub fn draws(&self) -> impl Iterator<Item = (&String, &u64)> {
        self.executable().into_iter().flat_map(|executable| &executable.draws)
    }

    fn executable(&self) -> Option<&Executable> {
        if let Code::Executable(executable) = &self.code { Some(executable) } else { None }
    }

    pub fn application(&self) -> Option<&Application> {
        Some(&self.executable()?.application)
    }

    /// Whether the node may still run commands after its own program has ended.
    pub fn has_later_commands(&self) -> bool {
        self.application().is_some_and(|it| it.finally.is_some() || it.takes_steps())
    }

    /// Whether the node is an outside service, which answers on all TCP ports without a program.
    pub fn is_served_by_observer(&self) -> bool {
        self.application().is_some_and(|it| it.outside.is_some())
    }

    /// Whether its `localhost` may lead to other nodes.
    pub fn shares_loopback(&self) -> bool {
        self.application().is_some_and(|it| !it.has_own_loopback)
    }

    /// The folder of its test template. All its files may be executed: often only a Dockerfile sets their mode.
    pub fn folder_of_scripts(&self) -> Option<&str> {
        Some(&self.application()?.test_template.as_ref()?.folder)
    }

    pub fn checkpoints(&self) -> &Checkpoints {
        &self.executable().expect("only executables load programs").checkpoints
    }

    /// The node's image, if it has one.
    pub fn container(&self) -> Option<&Container> {
        self.executable()?.container.as_ref()
    }

    /// The key `health`.
    pub fn health(&self) -> Option<&str> {
        self.executable()?.start.health.as_deref()
    }

    /// Whether the node prepares its disk for all seeds.
    pub fn is_set_up(&self) -> bool {
        self.executable().is_some_and(|it| it.start.is_set_up)
    }

    pub fn stop_signal(&self) -> i32 {
        self.container().map_or(libc::SIGTERM, |it| it.stop_signal)
    }

    /// The path at which the node's programs start, without a leading slash.
    pub fn working_directory(&self) -> &str {
        let project = || self.application()?.project.as_ref().map(|_| PROJECT);
        self.container().map(|it| &*it.workdir).or_else(project).unwrap_or_default()
    }

    /// Whether a server that has exited with 0 is started again. In a set-up, it has done its part.
    pub fn always_restarts(&self) -> bool {
        self.executable().is_some_and(|it| it.start.always_restarts && !it.start.is_set_up)
    }

    /// Runs a command of the scenario in the shell, or by itself in an image that has none.
    pub fn shell_command(&self, command: &str, author: Author) -> Result<Command, String> {
        let words = if self.container().is_some_and(|it| !it.has_shell) {
            plain_words(&self.fill(command)?)
                .ok_or_else(|| format!("`{command}` needs a shell, but the image has none"))?
        } else {
            let script = self.fill(&self.executable().map_or_default(|it| it.with_exec(command)))?;
            vec![
                SHELL.to_owned(),
                "-c".to_owned(),
                if author == Author::Test { shell::guarded(&script) } else { script },
            ]
        };
        let args = words.iter().map(|word| c_string(word)).collect::<Result<_, _>>()?;
        Ok(Command { path: words[0].clone(), args, env: self.env.clone() })
    }

    /// Fills in the placeholders for this node.
    fn fill(&self, text: &str) -> Result<String, String> {
        // A node of actors has several processes, and is known by the first.
        let by_node = self.processes.chunk_by(|one, next| (one.role, one.index) == (next.role, next.index));
        let nodes =
            Vec::from_iter(by_node.map(|all| Node::new(all[0].role, all[0].index, addresses::v4(all[0].id, 0))));
        template::fill(text, &Node::new(self.role, self.index, addresses::v4(self.me, 0)), &nodes)
    }

    /// What the first process runs.
    pub fn command(&self) -> Command {
        let path = match self.executable() {
            Some(_) => self.args[0].to_string_lossy().into_owned(),
            None => format!("/usr/bin/{}", self.role),
        };
        Command { path, args: self.args.clone(), env: self.env.clone() }
    }

    /// The variables that a service manager would set.
    fn usual_env(&self) -> BTreeMap<String, String> {
        let Some(Executable { search_path, application, container, .. }) = self.executable() else {
            return BTreeMap::new();
        };
        let mut usual = vec![("HOME", "/"), ("HOSTNAME", &self.hostname), ("PATH", search_path)];
        // A crash would discard the buffered lines that explain a failure.
        usual.extend((application.main != Main::Path || container.is_some()).then_some(("PYTHONUNBUFFERED", "1")));
        usual.extend(container.iter().flat_map(|it| &it.env).map(|(name, value)| (&**name, &**value)));
        usual.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// Adds what the scenario gives its role, with the placeholders filled in for this node.
    fn add_program(&mut self, program: &ProgramSpec) -> Result<(), String> {
        match (self.application().map(|it| &it.main), self.container()) {
            (Some(Main::Command(command)), _) => {
                let is_test = self.kind == RoleKind::Workload && self.executable().is_some_and(|it| !it.start.is_once);
                self.args = self.shell_command(command, if is_test { Author::Test } else { Author::System })?.args;
            }
            (Some(Main::Path), Some(it)) => {
                self.args = it.entry.iter().map(|it| c_string(it)).collect::<Result<_, _>>()?;
            }
            _ => {}
        }
        for arg in &program.args {
            self.args.push(c_string(&self.fill(arg)?)?);
        }
        if let Some(first) = self.executable().and_then(|it| it.start.before_start.as_deref()) {
            let script = format!("({}\n); exec \"$@\"", self.fill(first)?);
            let words = [SHELL, "-c", &script, "before_start"].into_iter().map(c_string);
            self.args.splice(..0, words.collect::<Result<Vec<_>, _>>()?);
        }
        let mut env = self.usual_env();
        if self.application().is_some_and(|it| it.is_beside_test_template)
            && self.container().is_none_or(|it| it.has_shell)
        {
            let fact = format!(r#"{{"kind": "{QUIET}", "seconds": %d}}\n"#);
            let script = format!("#!/bin/sh\nprintf '{fact}' \"${{1%.*}}\" >/dev/facts\n");
            env.insert("ANTITHESIS_STOP_FAULTS".to_owned(), format!("/{STOP_FAULTS}"));
            self.files.insert(STOP_FAULTS.to_owned(), script.as_bytes().into());
        }
        for (name, value) in &program.env {
            env.insert(name.clone(), self.fill(value)?);
        }
        for (name, value) in env {
            self.env.push(c_string(&format!("{name}={value}"))?);
        }
        for (path, contents) in &program.files {
            if self.capabilities.has_tmpfs && self.container().is_none() && self.layout.volume(path) == Volume::Memory {
                return Err(format!("/{path} would be lost at each boot: put the file outside /dev/shm"));
            }
            let bytes = match contents {
                Contents::Template(text) => self.fill(text)?.into_bytes().into(),
                Contents::Bytes(bytes) => Arc::clone(bytes),
                _ => contents.as_bytes().into(),
            };
            let path = self.container().map_or_else(|| path.clone(), |it| resolve_in(&it.image.root, path));
            self.files.insert(path, bytes);
        }
        Ok(())
    }

    /// On a real host, writes those of its files that are missing. A simulated machine comes with them.
    pub fn install_files(&self, host: &mut dyn Host) -> Result<(), Halt> {
        if host.machine().is_some() {
            return Ok(());
        }
        for (path, bytes) in &self.files {
            let installed = install(&mut Disk::new(host.storage()), path, bytes);
            installed.map_err(|error| Halt::new(format!("cannot put /{path} on the disk: {error}")))?;
        }
        Ok(())
    }
}

fn executables(directory: &plan::Directory) -> impl Iterator<Item = (&'static str, &contract::program::Executable)> {
    let roles = BTreeSet::from_iter(directory.entries().iter().map(|it| it.role));
    roles.into_iter().filter_map(|role| Some((role, directory.program(role)?.executable.as_deref()?)))
}

fn aliases(directory: &plan::Directory) -> Vec<(String, &'static str)> {
    let names = |(role, it): (_, &contract::program::Executable)| {
        let hostname = it.container.iter().filter_map(|it| it.hostname.clone()).filter(|name| !name.is_empty());
        Vec::from_iter(it.aliases.iter().cloned().chain(hostname).map(move |alias| (alias, role)))
    };
    executables(directory).flat_map(names).collect()
}

/// The short form, which is Docker's default for a host name.
pub(crate) fn container_id(node: &str, generation: u32) -> String {
    format!("{:012x}", xxhash_rust::xxh3::xxh3_64_with_seed(node.as_bytes(), generation.into()) >> 16)
}

fn c_string(text: &str) -> Result<CString, String> {
    CString::new(text).map_err(|_| format!("{text:?} has a zero byte"))
}

/// The file gets its name last, so that a crash leaves no part of it.
fn install(disk: &mut Disk<'_>, path: &str, bytes: &[u8]) -> Result<(), DiskError> {
    const UNFINISHED: &str = ".installing";
    if disk.exists(path)? {
        return Ok(());
    }
    for directory in directories_above(path) {
        if !disk.exists(directory)? {
            disk.mkdir(directory)?;
        }
    }
    let file = disk.open(UNFINISHED, Open::Create)?;
    disk.truncate(file, 0)?;
    disk.append_all(file, bytes)?;
    disk.sync(file)?;
    disk.close(file);
    disk.rename(UNFINISHED, path)
}
