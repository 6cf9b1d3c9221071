//! The items of the framework that the manual names only in its text and tables.

mod actors {
    use serde::{Deserialize, Serialize};
    use std::sync::Arc;
    use stormproof::actor::*;
    use stormproof::general::history::{Done, Op, Outcome};
    use stormproof::metrics;
    use stormproof::oracle::mark;
    use stormproof::storage::{Failure, Log, Open};
    use stormproof::supervision::*;
    use stormproof::workload::*;

    #[derive(Clone, Debug, Serialize, Deserialize)]
    pub struct Get(pub u64);
    request!(Get => Result<u64, String> = "prose.get/1");

    #[derive(Clone, Debug, Serialize, Deserialize)]
    pub struct Note;
    message!(Note = "prose.note/1");

    hears! {
        pub enum Heard {
            Get(Request<Get>),
            Got(Reply<Get>),
            Note(Note),
            Ended(Ended),
            Stopping(Stopping),
        }
    }

    facts! {
        pub enum Fact {
            Fields { number: u64, flag: bool, text: String, list: Vec<u64> } = "prose.fields",
            Damage {} = "prose.damage" as Damage,
            TornWrite {} = "prose.torn_write" as TornWrite,
            BackPressure {} = "prose.back_pressure" as BackPressure,
            Failure {} = "prose.failure" as Failure,
            Notice {} = "prose.notice" as Notice,
            Retry {} = "prose.retry" as Retry,
            Full {} = "hotel.full" as Ordinary,
        }
    }

    defects! { X01 BookedTwice = "a retried credit is booked again" }

    config! {
        pub struct Inner {
            segment: u64 = bytes(4096, 1..=65_536, "a size"),
            speed: u64 = rate(50, 1..=1_000, "a rate"),
            syncs: bool = flag(true, "a flag"),
            hurries: bool = shortcut("a flag for shrinking"),
        }
    }

    config! {
        pub struct Config {
            inner: Inner = part(),
            nth: usize = nth(),
            peers: Vec<To<Get>> = at("voter", "main"),
            notes: Addr<Note> = at("voter", "main"),
        }
    }

    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Timer {
        Tick,
    }

    #[derive(Clone, Debug)]
    pub struct Voter {
        config: Arc<Config>,
        log: Log<u64>,
        backoff: Backoff,
        waiting: Option<Call<Get>>,
    }

    const PAUSE: Duration = Duration::from_secs(1);

    impl Service for Voter {
        type Config = Config;
        type Heard = Heard;
        type Timer = Timer;

        fn supervision(_: &Config) -> Option<Supervision> {
            let _ = [Restart::One, Restart::All, Restart::Later, Restart::Never];
            let _ = [Beyond::Escalate, Beyond::GiveUp];
            Some(Supervision {
                restart: Restart::All,
                times: 5,
                within: PAUSE,
                then: Beyond::GiveUp,
                pause: PAUSE,
                stop_within: PAUSE,
                children: 100,
                mailbox: 100,
            })
        }

        fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
            let log = Log::open("voter.log", ctx, |_| {})?;
            Ok(Voter { config: Arc::clone(config), log, backoff: Backoff::default(), waiting: None })
        }

        fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
            match heard {
                Heard::Get(request) => self.waiting = Some(request.call),
                Heard::Got(reply) => {
                    let _: (u64, &Get, Option<&Result<u64, String>>) = (reply.id, reply.request(), reply.body());
                    self.backoff.observe(&reply, ctx.now());
                }
                Heard::Note(Note) => {
                    let child: Handle<Voter> = ctx.spawn::<Voter>("child", Arc::clone(&self.config))?;
                    let _: Option<Handle<Voter>> = ctx.child::<Voter>("child");
                    let _: (To<Get>, Addr<Note>, Handle<Voter>) = (child.to(), child.addr(), ctx.myself());
                    ctx.watch(&child);
                    ctx.stop(&child);
                    ctx.kill(&child);
                }
                Heard::Ended(ended) => drop((ended.name(), &ended.why)),
                Heard::Stopping(Stopping) => ctx.exit(),
            }
            Ok(())
        }

        fn wake(&mut self, timer: Self::Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
            let _: (ProcessId, Time, Wall) = (ctx.me(), ctx.now(), ctx.wall());
            let _ = ctx.liveness(ctx.identity().pid);
            let _: (u64, u64, Duration) = (ctx.random(), ctx.random_below(2), ctx.random_between(PAUSE, PAUSE));
            let _: (bool, usize, Duration) = (ctx.choose("rare"), ctx.message_bytes_max(), limit!(ctx, PAUSE, PAUSE));

            let retry = Retry { first: PAUSE, longest: PAUSE, deadline: Some(self.backoff.timeout(PAUSE, ctx.now())) };
            let _: u64 = ctx.request(self.config.peers[0], Get(1), self.backoff.retry(retry, ctx.now()));
            ctx.send(self.config.notes, Note);

            ctx.set_timer(timer, PAUSE);
            ctx.wake_at(timer, ctx.now() + PAUSE);
            ctx.cancel_timer(timer);

            ctx.emit(Fact::Full {});
            ctx.emit(stormproof::general::delivery::order::Fact::Sent { message: 1_u64.into(), key: None });
            ctx.mark(mark!("prose.marked", id = 7_u64));
            ctx.invoke(Op { id: 1, action: "read", input: 1_u64.into() });
            ctx.complete(Done { id: 1, outcome: Outcome::Ok, output: 1_u64.into() });

            match self.log.append(&1, ctx) {
                Ok(_) => self.log.guard(&mut ctx.disk()),
                Err(Failure::Refused(_)) => {}
                Err(failure) => return Err(failure.into()),
            }
            let mut disk = ctx.disk();
            let file = disk.open("draft", Open::Read)?;
            let _: usize = disk.append(file, b"a")? + disk.write_at(file, 0, b"b")?;
            disk.append_all(file, b"c")?;
            disk.sync(file)?;
            disk.rename("draft", "file")?;
            disk.sync_dir(".")?;
            let _: Option<Wall> = stormproof::storage::restored_at(&mut disk)?;
            Ok(())
        }
    }

    fn own_address<A: stormproof::contract::Actor<Inbox: From<Note>>>(ctx: &Context<'_, A>) -> Addr<Note> {
        let _: Option<stormproof::contract::calls::Calls<u64, Note>> = None;
        ctx.addr()
    }

    #[derive(Clone, Debug)]
    pub struct Reader(Vec<To<Get>>);

    impl Client for Reader {
        type Config = Config;
        type Question = Get;

        fn new(config: &Config) -> Self {
            Reader(config.peers.clone())
        }

        fn next(&mut self, _: &mut Ctx<'_, Driver<Self>>) -> (To<Get>, Get) {
            (self.0[0], Get(1))
        }

        fn fallbacks(&self) -> &[To<Self::Question>] {
            &self.0
        }

        fn answered(&mut self, _: u64, _: Get, _: Result<u64, String>, _: &mut Ctx<'_, Driver<Self>>) {}

        fn action_of(_: &Get) -> &'static str {
            "get"
        }

        fn outcome_of(_: &Result<u64, String>) -> Outcome {
            Outcome::Failed
        }
    }

    const METRICS: &[metrics::Role] = &[metrics::Role {
        role: "voter",
        metrics: &[metrics::count("voter_full", "refusals", &["hotel.full"]).needed()],
    }];

    roles! {
        system "voter": "votes" core Core::Majority, { "main" => Voter }
        system "keeper": "keeps" core Core::AtLeast(1), { "main" => Voter }
        system "owner": "owns" core Core::All, { "main" => Voter }
        system "bank": "..." ready METRICS, { "main" => Voter }
        client "reader": "reads" { "main" => Driver<Reader> }
    }
}

mod oracles {
    use stormproof::actor::ProcessId;
    use stormproof::general::{agreement, bounded_growth, delivery, durability, fold, leadership};
    use stormproof::general::{causal, counter, cycles, linearizability, mutual_exclusion, prefix, sessions, set};
    use stormproof::oracle::*;

    type Facts = (agreement::Fact, bounded_growth::Fact, delivery::Fact, fold::Fact, leadership::Fact);
    type MoreFacts = (mutual_exclusion::Fact, prefix::Fact);

    #[derive(Clone, Default)]
    struct Reads(Vec<Promise>);

    impl Oracle for Reads {
        type Fact = durability::Fact;
        const NAME: &'static str = "reads";
        const ABOUT: &'static str = "entries are read";
        const INVARIANTS: &'static [&'static str] = &[Violation::MARKS];

        fn see(&mut self, fact: durability::Fact, seen: &Observed) -> Result<(), Violation> {
            let _: (ProcessId, u64) = (seen.process, seen.event);
            if let durability::Fact::Read { .. } = fact {
                self.0.push(Promise::new(seen.at));
            }
            Ok(())
        }

        fn promises(&self) -> Option<Promises> {
            Some(Promises::of(self.0.clone(), "made", "read").expecting_some().with_warning("few".into()))
        }

        fn ended(&mut self, _: ProcessId) {}

        fn excuse(&mut self, _: ProcessId) {}

        fn wants_files(&self) -> bool {
            true
        }
    }
}

mod testing {
    use std::sync::Arc;
    use stormproof::actor::{Duration, ProcessId};
    use stormproof::contract::FileProtocol;
    use stormproof::oracle::Violation;
    use stormproof::storage::{Disk, DiskError};
    use stormproof::testing::*;

    fn step(mut stepper: Stepper, process: ProcessId) -> Result<(), Violation> {
        let held = stepper.hold_if::<RequestMessage<super::actors::Get>>(|held| held.from != held.to)?;
        stepper.run_for(Duration::from_secs(1))?;
        stepper.disk(process).fail("sync", "voter.log", 1, DiskError::Io);
        stepper.clone().crash(process)?;
        let _: Vec<_> = stepper.marks().iter().map(|seen| (&seen.mark.kind, seen.mark.number("id"))).collect();
        stepper.deliver(&held)
    }

    fn others(explorer: Explorer, _: Option<Alone<super::actors::Voter>>, _: Option<stormproof::shared::Turn>) {
        let _ = (explorer.explore(), FakeHost::default(), optional_oracles());
        let _ = [FaultKind::PowerLoss, FaultKind::DiskFull, FaultKind::FsyncFailure];
    }

    struct Files;

    impl FileProtocol for Files {
        type Op = ();
        type Ack = ();
        type State = ();
        type Found = ();
        type Model = ();

        fn name(&self) -> &'static str {
            "files"
        }

        fn about(&self) -> &'static str {
            "nothing"
        }

        fn operations(&self, _: usize) -> Vec<()> {
            vec![()]
        }

        fn recover(&self, _: &mut Disk<'_>) -> Result<((), ()), String> {
            Ok(((), ()))
        }

        fn tells_boots_apart(&self) -> bool {
            true
        }

        fn restart(&self, _: u64, disk: &mut Disk<'_>) -> Result<((), ()), String> {
            self.recover(disk)
        }

        fn apply(&self, _: &mut (), _: &(), _: &mut Disk<'_>) -> Result<(), String> {
            Ok(())
        }

        fn judge(&self, _: &mut (), _: stormproof::contract::file_protocol::Event<'_, Self>) -> Result<(), String> {
            Ok(())
        }
    }

    fn registry() -> Registry {
        Registry { file_protocols: vec![Arc::new(Files)], ..Registry::default() }
    }
}

mod programs {
    use std::ops::Range;
    use std::path::Path;
    use stormproof::hosted::store::{self, Batch, Pair, Store, Survives};
    use stormproof::hosted::{self, Result, Sim};

    fn program() {
        for step in hosted::steps(40) {
            let _: (String, Vec<String>, u64) = (hosted::node(), hosted::nodes("shop"), hosted::choose([1, 5, 100]));
            hosted::report(super::actors::Fact::Full {});
        }
    }

    fn main() -> std::process::ExitCode {
        Sim::new()
            .servers("shop", 3, program)
            .executable("redis", 1, "redis-server")
            .args("shop", ["--id", "{{node.index}}"])
            .env("shop", "RUST_LOG", "debug")
            .file("shop", "/etc/shop.toml", "text")
            .date("2027-03-01")
            .restarts()
            .dns_failures()
            .run();
        let _ = vec![hosted::system("shop", "sells", program), hosted::executable()];
        stormproof::main(&Sim::new().store::<YourStore>().registry())
    }

    struct YourStore;

    impl Store for YourStore {
        const BUFFERED: Survives = Survives::Crash;
        const RECOVERS_CREATION: bool = true;

        fn open(_: &Path) -> Result<Self> {
            let _: bool = store::setting("compresses", [false, true]);
            Ok(YourStore)
        }

        fn commit(&mut self, batch: &Batch) -> Result {
            let _: bool = batch.is_durable;
            Ok(())
        }

        fn get(&mut self, _: &[u8]) -> Result<Option<Vec<u8>>> {
            Ok(None)
        }

        fn abandon(&mut self, _: &Batch) -> Result {
            store::tag("rollback");
            Ok(())
        }

        fn maintain(&mut self) -> Result {
            Ok(())
        }

        fn sync_commits(&mut self) -> Result {
            Ok(())
        }

        fn scan_range(&mut self, _: Range<&[u8]>, _: bool) -> Result<Vec<Pair>> {
            Ok(Vec::new())
        }

        fn self_check(&mut self) -> Result {
            Ok(())
        }

        fn back_up(&mut self, _: &Path) -> Result {
            Ok(())
        }

        fn take_snapshot(&mut self) -> Result {
            Ok(())
        }

        fn read_snapshot(&mut self) -> Result<Option<Vec<Pair>>> {
            Ok(None)
        }

        fn close(self) -> Result {
            Ok(())
        }
    }
}

mod production {
    use stormproof_node::node::{self, Catalog, Cluster, Embedded, FileError, Node, Removal, StartError};
    use stormproof_node::{actor, metrics, oracle, storage, supervision, workload};

    fn launch(catalog: &Catalog, node: &Node) -> Result<(), FileError> {
        let cluster = Cluster::load("cluster.toml".as_ref(), catalog)?;
        let _ = (cluster.address_of(node), node.address);
        match Embedded::launch_nodes(cluster, &["account-0"], catalog) {
            Ok(nodes) => drop(nodes.stop()),
            Err(StartError::UnknownNode(..) | StartError::InUse(..) | StartError::Invalid(..)) => {}
            Err(StartError::System(..) | StartError::NotReady(..) | StartError::Ended(..)) => {}
            Err(_) => {}
        }
        node::cluster_with(catalog, |_: &Cluster, _: usize, _: Removal| Ok("it stores nothing".into()), &[]);
        Ok(())
    }

    fn ask(retry: actor::Retry) -> Result<(), Box<dyn std::error::Error>> {
        let cluster = client::Cluster::read("cluster.toml")?.traced(7);
        let _ = client::blocking::Client::new(&cluster.role("voter")?)?.ask(super::actors::Get(1), retry)?;
        Ok(())
    }
}
