//! The duel on turmoil: crashes, partitions, held and lost messages, and a disk that fails, tears and forgets.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;

use stormproof_peers::duel::{Defect, END, Fact, Fault, Host, Judge, Message, Node, Storm, TICK};
use stormproof_peers::quorum::{DISK_LATENCY_MAX, DISK_LATENCY_MIN, NODES};
use stormproof_peers::random::Stream;
use tokio::time::{Instant, sleep, timeout_at};
use turmoil::fs::shim::tokio::fs;
use turmoil::net::UdpSocket;

use crate::{LATENCY_CURVE, PORT, address, builder};

pub fn run(seed: u64, defect: Option<Defect>) -> Result<(), String> {
    let (mut builder, mut random) = (builder(seed, 256), Stream::new(seed, u64::MAX));
    let mut sometimes = |chance| if random.below(2) == 0 { chance } else { 0.0 };
    builder.enable_random_order().repair_rate(0.5);
    builder.fs().block_size(32).sync_probability(sometimes(0.3)).io_error_probability(sometimes(0.02));
    builder.fs().io_latency().min_latency(DISK_LATENCY_MIN).max_latency(DISK_LATENCY_MAX);
    let (mut simulation, mut storm) = (builder.build(), Storm::draw(seed));
    simulation.set_message_latency_curve(LATENCY_CURVE);
    let judge = Rc::new(RefCell::new(Judge::default()));
    for me in 0..NODES {
        let judge = Rc::clone(&judge);
        simulation.host(address(me), move || supervise(me, defect, Rc::clone(&judge)));
    }
    while !judge.borrow().is_over() && simulation.elapsed() < END {
        simulation.step().expect("no host ends");
        while let Some((fault, node, begins)) = storm.due(simulation.elapsed()) {
            let (node, others) = (address(node), (0..NODES).filter(|other| *other != node).map(address));
            match (fault, begins) {
                (Fault::Crash, true) => simulation.crash(node),
                (Fault::Crash, false) => simulation.bounce(node),
                (Fault::Cut, true) => others.for_each(|other| simulation.partition(node, other)),
                (Fault::Cut, false) => others.for_each(|other| simulation.repair(node, other)),
                (Fault::Hold, true) => others.for_each(|other| simulation.hold(node, other)),
                (Fault::Hold, false) => others.for_each(|other| simulation.release(node, other)),
                (Fault::Loss, _) => simulation.set_fail_rate(if begins { 0.2 } else { 0.0 }),
            }
        }
    }
    judge.borrow().verdict()
}

/// Starts the node again after an error of its disk.
async fn supervise(me: usize, defect: Option<Defect>, judge: Rc<RefCell<Judge>>) -> turmoil::Result {
    let mut host = Machine { socket: UdpSocket::bind(("0.0.0.0", PORT)).await?, file: None, judge };
    loop {
        let _ = serve(me, defect, &mut host).await;
        sleep(TICK).await;
    }
}

async fn serve(me: usize, defect: Option<Defect>, host: &mut Machine) -> io::Result<()> {
    let mut node = Node::start(me, defect, host).await?;
    let (mut tick, mut bytes) = (Instant::now() + TICK, [0; Message::BYTES]);
    loop {
        if timeout_at(tick, host.socket.recv_from(&mut bytes)).await.is_ok() {
            node.hear(Message::decode(&bytes).expect("the network damages nothing"), host).await?;
        }
        if tick <= Instant::now() {
            node.tick(host).await;
            tick = Instant::now() + TICK;
        }
    }
}

struct Machine {
    socket: UdpSocket,
    file: Option<fs::File>,
    judge: Rc<RefCell<Judge>>,
}

impl Host for Machine {
    async fn send(&mut self, to: usize, message: Message) {
        let _ = self.socket.send_to(&message.encode(), (address(to), PORT)).await;
    }

    async fn open(&mut self) -> io::Result<Vec<u8>> {
        self.file = Some(fs::OpenOptions::new().read(true).write(true).create(true).open("/log").await?);
        fs::read("/log").await
    }

    async fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let written = self.file.as_ref().expect("it is open").write_at(bytes, offset).await?;
        if written < bytes.len() { Err(io::ErrorKind::WriteZero.into()) } else { Ok(()) }
    }

    async fn sync(&mut self) -> io::Result<()> {
        self.file.as_ref().expect("it is open").sync_all().await
    }

    async fn sync_directory(&mut self) -> io::Result<()> {
        fs::sync_dir("/").await
    }

    fn state(&mut self, fact: Fact) {
        self.judge.borrow_mut().see(&fact);
    }
}
