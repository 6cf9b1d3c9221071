//! The duel on madsim: kills, pauses, clogged nodes and lost packets. Its disk neither fails nor loses anything.

use std::io;
use std::sync::{Arc, Mutex};

use madsim::fs::File;
use madsim::net::{Endpoint, NetSim};
use madsim::runtime::{Handle, Runtime};
use madsim::time::{Instant, sleep_until, timeout};
use stormproof_peers::duel::{Defect, END, Fact, Fault, Host, Judge, Message, Node, Storm, TICK};
use stormproof_peers::quorum::NODES;

use crate::{TAG, address, config};

pub fn run(seed: u64, defect: Option<Defect>) -> Result<(), String> {
    let runtime = Runtime::with_seed_and_config(seed, config());
    let judge = Arc::new(Mutex::new(Judge::default()));
    let create = |me| {
        let judge = Arc::clone(&judge);
        runtime.create_node().ip(address(me).ip()).init(move || serve(me, defect, Arc::clone(&judge))).build().id()
    };
    let nodes: Vec<_> = (0..NODES).map(create).collect();
    runtime.block_on(async {
        let (mut storm, begun, handle, net) = (Storm::draw(seed), Instant::now(), Handle::current(), NetSim::current());
        while !judge.lock().expect("one thread").is_over() && begun.elapsed() < END {
            sleep_until(begun + storm.next().unwrap_or(END).min(begun.elapsed() + TICK)).await;
            while let Some((fault, node, begins)) = storm.due(begun.elapsed()) {
                match (fault, begins) {
                    (Fault::Crash, true) => handle.kill(nodes[node]),
                    (Fault::Crash, false) => {
                        // Two crashes may overlap, and only a kill frees the node's port.
                        handle.kill(nodes[node]);
                        handle.restart(nodes[node]);
                    }
                    (Fault::Cut, true) => net.clog_node(nodes[node]),
                    (Fault::Cut, false) => net.unclog_node(nodes[node]),
                    (Fault::Hold, true) => handle.pause(nodes[node]),
                    (Fault::Hold, false) => handle.resume(nodes[node]),
                    (Fault::Loss, _) => net.update_config(|it| it.packet_loss_rate = if begins { 0.2 } else { 0.0 }),
                }
            }
        }
    });
    judge.lock().expect("one thread").verdict()
}

async fn serve(me: usize, defect: Option<Defect>, judge: Arc<Mutex<Judge>>) {
    let endpoint = Endpoint::bind(address(me)).await.expect("every node has an address of its own");
    let mut host = Machine { endpoint, file: None, judge };
    let mut node = Node::start(me, defect, &mut host).await.expect("the disk does not fail");
    let mut tick = Instant::now() + TICK;
    loop {
        if let Ok(Ok((payload, _))) = timeout(tick - Instant::now(), host.endpoint.recv_from_raw(TAG)).await {
            let message = *payload.downcast().expect("nodes send nothing else");
            node.hear(message, &mut host).await.expect("the disk does not fail");
        }
        if tick <= Instant::now() {
            node.tick(&mut host).await;
            tick = Instant::now() + TICK;
        }
    }
}

struct Machine {
    endpoint: Endpoint,
    file: Option<File>,
    judge: Arc<Mutex<Judge>>,
}

impl Host for Machine {
    async fn send(&mut self, to: usize, message: Message) {
        let _ = self.endpoint.send_to_raw(address(to), TAG, Box::new(message)).await;
    }

    /// A file can only be opened for writing by truncating it. No time passes before it has its bytes again.
    async fn open(&mut self) -> io::Result<Vec<u8>> {
        let bytes = madsim::fs::read("log").await.unwrap_or_default();
        self.file.insert(File::create("log").await?).write_all_at(&bytes, 0).await?;
        Ok(bytes)
    }

    async fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.as_ref().expect("it is open").write_all_at(bytes, offset).await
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
