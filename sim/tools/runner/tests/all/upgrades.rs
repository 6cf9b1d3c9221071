//! An upgrade test passes only if the other build does the work.

use crate::fixture::{Folder, command};
use component::requests::{Request, To};
use component::{Client, Ctx, Driver, Service, config, hears, request, roles};
use contract::Halt;
use contract::plan::{Core, Role};
use runner::Registry;
use scenario::Exit;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Ping;
request!(Ping => u64 = "echo.ping/1");

hears! {
    pub enum Heard {
        Ping(Request<Ping>),
    }
}

config! {
    pub struct Newer {
        answer: u64 = count(2, 1..=9, "a knob that the first build lacks"),
    }
}

const WORKS: u8 = 0;
const HALTS: u8 = 1;
const IGNORES: u8 = 2;

#[derive(Clone, Debug)]
pub struct Echo<const MANNER: u8, C>(std::marker::PhantomData<C>);

impl<const MANNER: u8, C: Clone + std::fmt::Debug + Send + Sync + 'static> Service for Echo<MANNER, C> {
    type Config = C;
    type Heard = Heard;
    type Timer = ();

    fn boot(_: &Arc<C>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        if MANNER == HALTS { Err(Halt::new("unknown format")) } else { Ok(Echo(std::marker::PhantomData)) }
    }

    fn hear(&mut self, Heard::Ping(request): Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if MANNER == WORKS {
            request.call.reply(1, ctx);
        }
        Ok(())
    }
}

config! {
    pub struct Target {
        echo: To<Ping> = at("counter", "main"),
    }
}

#[derive(Clone, Debug)]
pub struct Pinger(To<Ping>);

impl Client for Pinger {
    type Config = Target;
    type Question = Ping;

    fn new(config: &Target) -> Self {
        Pinger(config.echo)
    }

    fn next(&mut self, _: &mut Ctx<'_, Driver<Self>>) -> (To<Ping>, Ping) {
        (self.0, Ping)
    }
}

/// The guide quotes the roles below, with these names.
mod released {
    pub type Counter = super::Echo<{ super::WORKS }, ()>;
    pub type Adder = super::Pinger;
}

/// The roles of a first build whose other build behaves in this manner.
macro_rules! upgrade {
    ($manner:expr) => {{
        mod counter {
            use super::*;
            roles! { system "counter": "answers" { "main" => Echo<{ $manner }, Newer> } }
        }
        roles! {
            system "counter": "the last release" other_build counter::roles() { "main" => released::Counter }
            client "adder": "asks as that release does" { "main" => Driver<released::Adder> }
        }
        Registry::of(roles(), [])
    }};
}

/// Sweeps 40 seeds with these further keys for the fault.
fn sweep(registry: &Registry, name: &str, keys: &str) -> (Exit, String) {
    let folder = Folder::new(&format!("upgrade-{name}"));
    let text = format!(
        "title = 'an upgrade'
        nodes = {{ counter = 1 }}
        workload = [{{ name = 'adder' }}]
        limits = {{ requests = 100, safety = '20s' }}
        fault = [{{ kind = 'version_skew', {keys} }}]
        expect.oracles = ['convergence']"
    );
    let (file, out) = (folder.write("upgrade.toml", &text), folder.path("out"));
    let printed = command(registry, &["sweep", &file, "--seeds", "0..40", "--out", &out]);
    let mut said = printed.out + &printed.err;
    for failure in std::fs::read_dir(folder.path("out/failures")).into_iter().flatten() {
        let shrunk = failure.unwrap().path().join("minimal.toml");
        assert_eq!(command(registry, &["replay", shrunk.to_str().unwrap()]).exit, printed.exit, "{said}");
        said += &std::fs::read_to_string(shrunk).unwrap();
    }
    (printed.exit, said)
}

const OFTEN: &str = "every = '100ms..2s'";

#[test]
fn an_other_build_that_works_passes() {
    let (exit, said) = sweep(&upgrade!(WORKS), "works", OFTEN);
    assert!(exit == Exit::Passed && !said.contains("other build"), "{said}");
}

#[test]
fn one_that_cannot_start_or_never_answers_fails_in_an_upgrade_that_stays() {
    for (name, registry) in [("halts", upgrade!(HALTS)), ("ignores", upgrade!(IGNORES))] {
        let (exit, said) = sweep(&registry, name, OFTEN);
        assert!(exit == Exit::NotConverged && said.contains("\"stays\""), "{said}");
        assert!(name != "halts" || said.contains("unknown format"), "{said}");
    }
}

#[test]
fn if_it_is_always_rolled_back_the_sweep_is_inconclusive() {
    let scripted = "at = '200ms', lasts = '2s'";
    assert_eq!(sweep(&upgrade!(WORKS), "works-once", scripted).0, Exit::Passed);
    for (name, registry) in [("halts-once", upgrade!(HALTS)), ("ignores-once", upgrade!(IGNORES))] {
        let (exit, said) = sweep(&registry, name, scripted);
        assert!(exit == Exit::Vacuous && said.contains("the other build of counter never answered"), "{said}");
    }
}

#[test]
fn an_other_build_without_the_role_is_refused() {
    roles! {
        system "counter": "answers" other_build Vec::new() { "main" => Echo<WORKS, ()> }
        client "adder": "asks" { "main" => Driver<Pinger> }
    }
    let (exit, said) = sweep(&Registry::of(roles(), []), "nameless", OFTEN);
    assert!(exit == Exit::Usage && said.contains("the other build has no role \"counter\""), "{said}");
}

#[test]
fn commas_between_roles_and_around_options_are_optional() {
    type Main = Echo<WORKS, ()>;
    roles! {
        system "a": "" core Core::Majority { "main" => Main },
        system "b": "", core Core::AtLeast(1), only 1 node, { "main" => Main, },
        system "c": "" core contract::plan::Core::AtLeast(2) only 2 node fixed_membership true { "main" => Main }
        system "d": "", { "main"[n = count(1, 1..=2, "",)] => Main },
    }
    let cores = Vec::from_iter(roles().iter().map(|role: &Role| role.core));
    assert_eq!(cores, [Core::Majority, Core::AtLeast(1), Core::AtLeast(2), Core::All]);
}
