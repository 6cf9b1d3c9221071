//! The duel on moonpool: its builder with the default faults of the network, and crashes and partitions from an injector.
//!
//! Its swarms stay off. That of the network never heals, so correct code does not finish. That of the storage damages
//! synced data, which this log does not claim to survive.

use std::io::{self, SeekFrom};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use futures::channel::mpsc::{Receiver, Sender, channel};
use futures::future::{join_all, select};
use futures::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};
use futures::{SinkExt, StreamExt, stream};
use moonpool_core::{OpenOptions, StorageFile, StorageProvider};
use moonpool_sim::{
    FaultContext, FaultInjector, NetworkProvider, Process, RebootKind, SimContext, SimStorageProvider,
    SimulationBuilder, SimulationResult, TcpListenerTrait, TimeProvider, Workload,
};
use stormproof_peers::duel::{Defect, END, Fact, Fault, Host, Judge, Message, Node, STORM, Storm, TICK};
use stormproof_peers::quorum::{CLIENTS_NODE, NODES, REPLICAS};

/// moonpool can lose a connection without telling either end, so none is used for longer.
const CONNECTION_LIFE: Duration = Duration::from_secs(1);

pub fn run(seed: u64, defect: Option<Defect>) -> Result<(), String> {
    let program = Program { defect, judge: Arc::default() };
    let judge = Arc::clone(&program.judge);
    SimulationBuilder::new()
        .workload(program.clone())
        .processes(REPLICAS, move || Box::new(program.clone()))
        .fault(Injector(Storm::draw(seed)))
        .chaos_duration(STORM)
        .set_debug_seeds(vec![seed])
        .set_iterations(1)
        .run();
    judge.lock().expect("one thread").verdict()
}

/// The addresses that the builder gives to processes and to the workload.
fn ip(node: usize) -> String {
    if node == CLIENTS_NODE { "10.0.0.1".to_owned() } else { format!("10.0.1.{}", node + 1) }
}

struct Injector(Storm);

#[async_trait]
impl FaultInjector for Injector {
    fn name(&self) -> &str {
        "storm"
    }

    async fn inject(&mut self, ctx: &FaultContext) -> SimulationResult<()> {
        while let Some(next) = self.0.next().filter(|_| !ctx.chaos_shutdown().is_cancelled()) {
            let _ = ctx.time().sleep(next.saturating_sub(ctx.time().now())).await;
            let Some((fault, node, begins)) = self.0.due(next) else { continue };
            let mut others = (0..NODES).filter(|other| *other != node).map(ip);
            match (fault, begins) {
                (Fault::Crash, true) => ctx.reboot_with_delays(&ip(node), RebootKind::Crash, &(20..300), &(0..1))?,
                (Fault::Cut, true) => others.try_for_each(|other| ctx.partition(&ip(node), &other))?,
                (Fault::Cut, false) => others.try_for_each(|other| ctx.heal_partition(&ip(node), &other))?,
                // The network delays messages and closes connections by itself.
                _ => {}
            }
        }
        Ok(())
    }
}

#[derive(Clone)]
struct Program {
    defect: Option<Defect>,
    judge: Arc<Mutex<Judge>>,
}

#[async_trait]
impl Process for Program {
    fn name(&self) -> &str {
        "replica"
    }

    async fn run(&mut self, ctx: &SimContext) -> SimulationResult<()> {
        self.live(ctx).await
    }
}

#[async_trait]
impl Workload for Program {
    fn name(&self) -> &str {
        "clients"
    }

    async fn run(&mut self, ctx: &SimContext) -> SimulationResult<()> {
        self.live(ctx).await
    }
}

impl Program {
    /// Runs a node and its connections in one task, so that a crash ends them all.
    async fn live(&self, ctx: &SimContext) -> SimulationResult<()> {
        let me = (0..NODES).find(|node| ip(*node) == ctx.my_ip()).expect("the builder numbers its nodes");
        let (arrivals, mut inbox) = channel(256);
        let (outboxes, writers): (Vec<_>, Vec<_>) = (0..NODES).map(|_| channel(256)).unzip();
        let writers = join_all(writers.into_iter().enumerate().map(|(to, outbox)| write_to(to, outbox, ctx)));
        let mut host = Machine { ctx, outboxes, file: None, judge: &self.judge };
        let supervise = async {
            // After an error of its disk, the node starts again.
            while self.serve(me, &mut inbox, &mut host).await.is_err() {
                let _ = ctx.time().sleep(TICK).await;
            }
        };
        select(Box::pin(supervise), select(Box::pin(listen(arrivals, ctx)), writers)).await;
        Ok(())
    }

    async fn serve(&self, me: usize, inbox: &mut Receiver<Message>, host: &mut Machine<'_>) -> io::Result<()> {
        let (mut node, time) = (Node::start(me, self.defect, host).await?, host.ctx.time());
        while !self.judge.lock().expect("one thread").is_over() && time.now() < END {
            let mut tick = Box::pin(time.sleep(TICK));
            while let futures::future::Either::Right((Some(message), _)) = select(&mut tick, inbox.next()).await {
                node.hear(message, host).await?;
            }
            node.tick(host).await;
        }
        Ok(())
    }
}

async fn listen(arrivals: Sender<Message>, ctx: &SimContext) {
    let Ok(listener) = ctx.network().bind(&format!("{}:700", ctx.my_ip())).await else { return };
    let accepted = stream::unfold(listener, |listener| async { Some((listener.accept().await, listener)) });
    let read = accepted.for_each_concurrent(None, |accepted| {
        let (mut arrivals, mut bytes) = (arrivals.clone(), [0; Message::BYTES]);
        async move {
            let Ok((mut connection, _)) = accepted else { return };
            while let Some(message) =
                connection.read_exact(&mut bytes).await.ok().and_then(|()| Message::decode(&bytes))
            {
                let _ = arrivals.send(message).await;
            }
        }
    });
    read.await;
}

async fn write_to(to: usize, mut outbox: Receiver<Message>, ctx: &SimContext) {
    while let Some(mut message) = outbox.next().await {
        let write = async {
            let mut connection = ctx.network().connect(&format!("{}:700", ip(to))).await.ok()?;
            while connection.write_all(&message.encode()).await.is_ok() {
                message = outbox.next().await?;
            }
            Some(())
        };
        let _ = ctx.time().timeout(CONNECTION_LIFE, write).await;
    }
}

struct Machine<'m> {
    ctx: &'m SimContext,
    outboxes: Vec<Sender<Message>>,
    file: Option<<SimStorageProvider as StorageProvider>::File>,
    judge: &'m Mutex<Judge>,
}

impl Host for Machine<'_> {
    async fn send(&mut self, to: usize, message: Message) {
        let _ = self.outboxes[to].try_send(message);
    }

    async fn open(&mut self) -> io::Result<Vec<u8>> {
        let (options, mut bytes) = (OpenOptions::new().read(true).write(true).create(true), Vec::new());
        // All processes of a world share one path namespace.
        let file = self.ctx.storage().open(&format!("log-of-{}", self.ctx.my_ip()), options).await?;
        let file = self.file.insert(file);
        file.seek(SeekFrom::Start(0)).await?;
        file.read_to_end(&mut bytes).await?;
        Ok(bytes)
    }

    async fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let file = self.file.as_mut().expect("it is open");
        file.seek(SeekFrom::Start(offset)).await?;
        file.write_all(bytes).await
    }

    async fn sync(&mut self) -> io::Result<()> {
        self.file.as_ref().expect("it is open").sync_all().await
    }

    async fn sync_directory(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn state(&mut self, fact: Fact) {
        self.judge.lock().expect("one thread").see(&fact);
    }
}
