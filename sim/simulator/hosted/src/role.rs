//! Roles whose nodes run a function or an executable.

use crate::backend::{executable, function};
use crate::cell::Program;
use crate::setup::{Code, Executable, Setup};
use component::Settings;
use component::config::Place;
use contract::cell::Blueprint;
use contract::plan::{Core, Directory, PlanError, Role, RoleKind, Site};
use std::fmt::Debug;
use std::process::ExitCode;
use std::sync::Arc;

/// The name of the one process on each node.
const PROCESS: &str = "main";

/// A system under test: each node of the role runs `main`, from the start and after every crash.
///
/// If it returns an error, the process exits and is restarted.
pub fn system<F: Main<K>, K>(name: &'static str, about: &'static str, main: F) -> Role {
    role(name, about, RoleKind::System, main)
}

/// A workload: each node of the role runs `main`, and is done when that returns. An error fails the run.
pub fn client<F: Main<K>, K>(name: &'static str, about: &'static str, main: F) -> Role {
    role(name, about, RoleKind::Workload, main)
}

/// Adds executables to a registry, and makes `delivery` one of the oracles that run unless a scenario names some.
pub fn with_executables(mut registry: scenario::Registry) -> scenario::Registry {
    registry.roles.push(executable());
    registry.oracles.push(component::oracle::<oracles::delivery::Delivery>());
    registry
}

/// Lets scenario files run executables of this machine: any role whose `[program.ROLE]` has a `path`.
///
/// Add it to the roles of your registry. `Sim` and the installed `stormproof` have it already.
pub fn executable() -> Role {
    Role {
        name: scenario::file::executable::ROLE,
        about: "any Linux program, under any name: set `path` in [program.ROLE]",
        kind: RoleKind::System,
        core: Core::All,
        knobs: &[],
        processes: |_| vec![PROCESS.to_owned()],
        build: |site| build_executable(site, false).map_err(PlanError),
        other_build: Some(|site| build_executable(site, true).map_err(PlanError)),
    }
}

fn build_executable(site: &Site<'_>, is_other: bool) -> Result<Arc<dyn Blueprint>, String> {
    let role = site.directory.entries()[site.me.0 as usize].role;
    let spec = site.directory.program(role).and_then(|program| program.executable.as_ref());
    let spec = spec.ok_or_else(|| format!("`{role}` has nothing to run: add [program.{role}] with a `path`"))?;
    let chosen = if is_other { spec.other_build() } else { (**spec).clone() };
    let source = &chosen.path.clone();
    let refusal = |why: &dyn std::fmt::Display| format!("cannot run `{}` as `{role}`: {why}", source.display());
    if spec.container.is_none() {
        executable::check(source).map_err(|why| refusal(&why))?;
    }
    let mut program = Executable::new(chosen, role).map_err(|error| refusal(&error))?;
    if spec.application.project.is_some() {
        program.mounts.mark_project();
    }
    let code = Code::Executable(Arc::new(program));
    Ok(Arc::new(Program(Arc::new(Setup::new(site, spec.kind, code, executable::CAPABILITIES)?))))
}

fn role<F: Main<K>, K>(name: &'static str, about: &'static str, kind: RoleKind, _: F) -> Role {
    const {
        assert!(
            size_of::<F>() == 0,
            "a hosted function cannot capture variables, because processes share no memory: use constants or knobs"
        );
    }
    Role {
        name,
        about,
        kind,
        core: Core::All,
        knobs: F::Config::knobs().leak(),
        processes: |_| vec![PROCESS.to_owned()],
        build: match kind {
            RoleKind::System => |site| build::<F, K>(site, RoleKind::System),
            RoleKind::Workload => |site| build::<F, K>(site, RoleKind::Workload),
        },
        other_build: None,
    }
}

/// What a node runs: a function without captured variables, which may take a configuration declared with `config!`.
///
/// An `async fn` runs on a current-thread runtime of tokio. A plain `fn` starts its own, as `#[tokio::main]` and
/// `#[actix::main]` do. `Kind` only tells these forms apart.
pub trait Main<Kind>: Copy + 'static {
    #[doc(hidden)]
    type Config: Settings;
    #[doc(hidden)]
    fn run(self, config: Self::Config) -> Result<(), String>;
}

/// What a hosted function may return: `()`, an [`ExitCode`], or a `Result` of either.
pub trait Outcome {
    #[doc(hidden)]
    fn into_result(self) -> Result<(), String>;
}

impl Outcome for () {
    fn into_result(self) -> Result<(), String> {
        Ok(())
    }
}

impl<E: Debug> Outcome for Result<(), E> {
    fn into_result(self) -> Result<(), String> {
        self.map_err(|error| format!("{error:?}"))
    }
}

impl Outcome for ExitCode {
    fn into_result(self) -> Result<(), String> {
        // An `ExitCode` does not tell its number, but can be compared.
        match (0..=u8::MAX).find(|code| ExitCode::from(*code) == self) {
            Some(0) => Ok(()),
            code => std::process::exit(code.map_or(1, i32::from)),
        }
    }
}

impl<E: Debug> Outcome for Result<ExitCode, E> {
    fn into_result(self) -> Result<(), String> {
        self.map_err(|error| format!("{error:?}"))?.into_result()
    }
}

/// The kinds of [`Main`], by their parameters.
pub struct Plain<P>(P);
pub struct Async<P>(P);

impl<F: Fn() -> O + Copy + 'static, O: Outcome> Main<Plain<()>> for F {
    type Config = ();
    fn run(self, (): ()) -> Result<(), String> {
        self().into_result()
    }
}

impl<F: Fn(C) -> O + Copy + 'static, C: Settings, O: Outcome> Main<Plain<(C,)>> for F {
    type Config = C;
    fn run(self, config: C) -> Result<(), String> {
        self(config).into_result()
    }
}

impl<F: Fn() -> R + Copy + 'static, R: Future<Output: Outcome>> Main<Async<()>> for F {
    type Config = ();
    fn run(self, (): ()) -> Result<(), String> {
        block_on(async { self().await })
    }
}

impl<F: Fn(C) -> R + Copy + 'static, C: Settings, R: Future<Output: Outcome>> Main<Async<(C,)>> for F {
    type Config = C;
    fn run(self, config: C) -> Result<(), String> {
        block_on(async { self(config).await })
    }
}

fn block_on(main: impl Future<Output: Outcome>) -> Result<(), String> {
    use std::hash::{BuildHasher, RandomState};
    // tokio runs tasks in the order of their wake-ups. What it lets us vary is how often it looks for other work.
    let draws = RandomState::new();
    let interval = |which: u8, usual: u32| [1, 2, 7, usual][draws.hash_one(which) as usize % 4];
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_all().event_interval(interval(0, 61)).global_queue_interval(interval(1, 31));
    let runtime = builder.build().map_err(|error| format!("cannot start tokio: {error}"))?;
    let tasks = tokio::task::LocalSet::new();
    tasks.block_on(&runtime, main).into_result()
}

fn build<F: Main<K>, K>(site: &Site<'_>, kind: RoleKind) -> Result<Arc<dyn Blueprint>, PlanError> {
    function::check().map_err(|why| PlanError(format!("cannot host a program: {}", why.0)))?;
    let role = site.directory.entries()[site.me.0 as usize].role;
    F::Config::read(&Place { site, role, number: 0, each: 1 })?;
    let setup = Setup::new(site, kind, Code::Function(enter::<F, K>), function::CAPABILITIES).map_err(PlanError)?;
    Ok(Arc::new(Program(Arc::new(setup))))
}

/// Runs in the copy. It reads the configuration again, so that the process owns all of it.
fn enter<F: Main<K>, K>(setup: &Setup) -> Result<(), String> {
    let Setup { me, role, index, requests, .. } = *setup;
    let directory = Directory::of(setup.processes.clone());
    let site = Site {
        me,
        process: PROCESS,
        index,
        knobs: &setup.knobs,
        directory: &directory,
        defects: &setup.defects,
        requests,
    };
    let config = F::Config::read(&Place { site: &site, role, number: 0, each: 1 }).map_err(|error| error.0)?;
    #[allow(unsafe_code, reason = "`Role::build` is a plain function, which cannot capture the main function")]
    // SAFETY: only `role` leads here. It was given a value of `F`, which is `Copy`, and has checked that it has no bytes.
    let main: F = unsafe { std::mem::zeroed() };
    function::runtime::start::scrub_stack();
    main.run(config)
}
