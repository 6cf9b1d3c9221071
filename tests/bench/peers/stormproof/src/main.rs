//! The duel on Stormproof, through the runner that `sweep` uses. With any other command, it is the usual command line.

use std::io;
use std::process::ExitCode;

use contract::plan::Directory;
use futures::FutureExt;
use scenario::Scenario;
use scenario::run::Keep;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use stormproof::actor::{Ctx, Halt, ProcessId, Service, config, facts, message, roles};
use stormproof::oracle::{Observed, Oracle, Violation, oracle};
use stormproof::storage::{DiskError, File, Open};
use stormproof::testing::Registry;
use stormproof_peers::duel::{self, DEFECTS, Host, Node, TICK};

fn main() -> ExitCode {
    let registry = Registry::of(roles(), [oracle::<Judging>()]);
    let contest = duel::contest(|defect| {
        let number = DEFECTS.iter().position(|it| Some(it.0) == defect).map_or(0, |nth| nth + 1);
        let text = include_str!("../duel.toml").replace("defect = 0", &format!("defect = {number}"));
        let (scenario, registry) = (Scenario::parse("duel.toml", &text, &registry).expect("it is valid"), &registry);
        move |seed| {
            let verdict = scenario.run(registry, seed, Keep::LITTLE).expect("it has a plan").verdict;
            if verdict.failed() { Err(verdict.signature().unwrap_or_default().to_owned()) } else { Ok(()) }
        }
    });
    contest.unwrap_or_else(|| stormproof::main(&registry))
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Wire(duel::Message);
message!(Wire = "duel/1");

config! {
    struct Config {
        defect: usize = count(0, 0..=12, "the number of the planted defect; 0 for none"),
    }
}

roles! {
    system "replica": "a replica of the log" { "main" => Process }
    client "clients": "all clients" { "main" => Process }
}

#[derive(Clone, Debug)]
struct Process(Node, Option<File>);

/// The host's calls return at once, so the node's futures are ready when they are first polled.
fn ready<T>(future: impl Future<Output = io::Result<T>>) -> Result<T, Halt> {
    future.now_or_never().expect("nothing waits").map_err(|error| Halt::new(error.to_string()))
}

impl Service for Process {
    type Config = Config;
    type Heard = Wire;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let (me, defect) = (ctx.me().0 as usize, config.defect.checked_sub(1).map(|nth| DEFECTS[nth].0));
        ctx.set_timer((), TICK);
        let mut host = Machine(ctx, None);
        Ok(Process(ready(Node::start(me, defect, &mut host))?, host.1))
    }

    fn hear(&mut self, Wire(message): Wire, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ready(self.0.hear(message, &mut Machine(ctx, self.1)))
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.set_timer((), TICK);
        ready(self.0.tick(&mut Machine(ctx, self.1)).map(Ok))
    }
}

struct Machine<'m, 'c>(&'m mut Ctx<'c, Process>, Option<File>);

impl Host for Machine<'_, '_> {
    async fn send(&mut self, to: usize, message: duel::Message) {
        self.0.send(Directory::known(ProcessId(to as u32)), Wire(message));
    }

    async fn open(&mut self) -> io::Result<Vec<u8>> {
        let file = *self.1.insert(self.0.disk().open("log", Open::Create).map_err(failed)?);
        self.0.disk().read_all(file).map_err(failed)
    }

    async fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let written = self.0.disk().write_at(self.1.expect("it is open"), offset, bytes).map_err(failed)?;
        if written < bytes.len() { Err(io::ErrorKind::WriteZero.into()) } else { Ok(()) }
    }

    async fn sync(&mut self) -> io::Result<()> {
        self.0.disk().sync(self.1.expect("it is open")).map_err(failed)
    }

    async fn sync_directory(&mut self) -> io::Result<()> {
        self.0.disk().sync_dir("").map_err(failed)
    }

    fn state(&mut self, fact: duel::Fact) {
        self.0.emit(match fact {
            duel::Fact::Recovered { log, .. } => Fact::Recovered { log: log.into_iter().map(packed).collect() },
            duel::Fact::Stored { index, entry, .. } => Fact::Stored { index: index as u64, entry: packed(entry) },
            duel::Fact::Acknowledged(entry) => Fact::Acknowledged { entry: packed(entry) },
        });
    }
}

fn failed(error: DiskError) -> io::Error {
    io::Error::other(error.to_string())
}

fn packed((client, serial): duel::Entry) -> u64 {
    u64::from(client) << 32 | u64::from(serial)
}

fn unpacked(entry: u64) -> duel::Entry {
    ((entry >> 32) as u32, entry as u32)
}

facts! {
    enum Fact {
        /// A replica has started with this log.
        Recovered { log: Vec<u64> } = "duel.recovered",
        /// A replica counts a record as durable.
        Stored { index: u64, entry: u64 } = "duel.stored",
        /// A client counts its record as committed.
        Acknowledged { entry: u64 } = "duel.acknowledged",
    }
}

#[derive(Clone, Debug, Default)]
struct Judging(duel::Judge);

impl Oracle for Judging {
    type Fact = Fact;
    const NAME: &'static str = "log";
    const ABOUT: &'static str = "the judge that all simulators of the duel share";
    const INVARIANTS: &'static [&'static str] = &["LOG", "LIVE", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let replica = seen.process.0 as usize;
        self.0.see(&match fact {
            Fact::Recovered { log } => duel::Fact::Recovered { replica, log: log.into_iter().map(unpacked).collect() },
            Fact::Stored { index, entry } => {
                duel::Fact::Stored { replica, index: index as usize, entry: unpacked(entry) }
            }
            Fact::Acknowledged { entry } => duel::Fact::Acknowledged(unpacked(entry)),
        });
        self.0.violation.map_or(Ok(()), |why| Err(Self::broken("LOG", why, format!("on node {replica}"))))
    }

    fn is_waiting(&self) -> bool {
        !self.0.is_finished()
    }

    fn waits_for(&self) -> Option<String> {
        self.is_waiting().then(|| "the work is not finished".to_owned())
    }
}
