//! The checkout on real processes, with a payment service that knows its keys.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, clippy::unwrap_used, reason = "it runs real processes")]

use checkout::{Checkout, Order, Status};
use client::{Client, Cluster};
use host::ReservedPort;
use host::disk_fill::SmallDisk;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use stormproof::actor::{Duration, Retry};
use tokio::time::sleep;

const RETRY: Retry = Retry {
    first: Duration::from_millis(100),
    longest: Duration::from_millis(500),
    deadline: Some(Duration::from_secs(120)),
};

/// The keys with which each order was charged.
type Charges = Arc<Mutex<BTreeMap<u64, BTreeSet<String>>>>;

/// Declines every fifth order.
fn payment_service() -> (SocketAddr, Charges) {
    let (listener, charges) = (TcpListener::bind("127.0.0.1:0").unwrap(), Charges::default());
    let service = (listener.local_addr().unwrap(), Arc::clone(&charges));
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
            // A node may be killed within its request.
            let Some(key) = head.iter().find_map(|line| line.strip_prefix("idempotency-key: ")) else { continue };
            let order: u64 =
                head[0].strip_prefix("POST /charges/").unwrap().split(' ').next().unwrap().parse().unwrap();
            charges.lock().unwrap().entry(order).or_default().insert(key.to_owned());
            let status = if order.is_multiple_of(5) { "402 Payment Required" } else { "200 OK" };
            _ = write!(stream, "HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        }
    });
    service
}

/// A node, which is killed when this is dropped.
struct Node(Child);

impl Drop for Node {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

struct Shop {
    file: PathBuf,
    payments: SocketAddr,
    charges: Charges,
    client: Client,
    _ports: [ReservedPort; 2],
}

impl Shop {
    fn new(folder: &Path, data: &Path) -> Shop {
        let (ports, file) = ([(); 2].map(|()| ReservedPort::on_loopback().unwrap()), folder.join("cluster.toml"));
        let [first, second] = ports.each_ref().map(ReservedPort::address);
        let nodes = format!("nodes = {{ shop-0 = '{first}', shop-1 = '{second}' }}");
        std::fs::write(&file, format!("name = 't'\ndata = {data:?}\n{nodes}\nsettings.shop.stock = 1000000")).unwrap();
        let (client, (payments, charges)) = (Client::new(&Cluster::read(&file).unwrap()), payment_service());
        Shop { file, payments, charges, client, _ports: ports }
    }

    fn command(&self, node: usize) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_checkout-node"));
        command.args(["node", "--node", &format!("shop-{node}"), "--config"]).arg(&self.file);
        command.env("RUST_LOG", "off").env("PAYMENTS", format!("http://{}", self.payments)).env("NO_PROXY", "*");
        command
    }

    fn start(&self, node: usize) -> Node {
        Node(self.command(node).spawn().unwrap())
    }

    /// Orders while `trouble` lasts, and then checks each order.
    async fn survives(&self, trouble: impl Future<Output = [Node; 2]>) {
        let (is_over, mut orders) = (AtomicBool::new(false), 0);
        let customer = async {
            while !is_over.load(Ordering::Relaxed) {
                self.client.ask(Checkout { key: orders, item: format!("item {}", orders % 7) }, RETRY).await.unwrap();
                orders += 1;
                sleep(Duration::from_millis(5)).await;
            }
        };
        let trouble = async { (trouble.await, is_over.store(true, Ordering::Relaxed)) };
        let _nodes = tokio::join!(customer, trouble);
        assert!(orders > 10, "only {orders} orders");
        for key in 0..orders {
            let paid = Order::Paid(format!("item {}", key % 7));
            assert_eq!(self.outcome(key).await, if key % 5 == 0 { Order::Cancelled } else { paid }, "order {key}");
            assert_eq!(self.charges.lock().unwrap()[&key].len(), 1, "the payments of order {key}");
        }
    }

    async fn outcome(&self, key: u64) -> Order {
        for _ in 0..1_200 {
            match self.client.ask(Status { key }, RETRY).await.unwrap() {
                Order::Open(_) => sleep(Duration::from_millis(100)).await,
                outcome => return outcome,
            }
        }
        panic!("order {key} stays open")
    }

    /// Waits until both nodes serve, since each has some of these keys.
    async fn is_up(&self) {
        for key in u64::MAX - 8..u64::MAX {
            self.client.ask(Status { key }, RETRY).await.unwrap();
        }
    }
}

#[tokio::test]
async fn every_order_is_charged_once_across_fifty_kills() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let shop = Shop::new(folder.path(), &folder.path().join("data"));
    let kills = async {
        let mut nodes = [0, 1].map(|node| Some(shop.start(node)));
        for kill in 0..50 {
            shop.is_up().await;
            sleep(Duration::from_millis(20 + kill as u64 * 7 % 50)).await;
            nodes[kill % 2] = None;
            nodes[kill % 2] = Some(shop.start(kill % 2));
        }
        nodes.map(Option::unwrap)
    };
    shop.survives(kills).await;
}

#[tokio::test]
async fn every_order_is_charged_once_across_a_full_disk() {
    let mut disk = match SmallDisk::new(64 << 20) {
        Ok(disk) => disk,
        Err(why) => return skip::optional(why),
    };
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let shop = Shop::new(folder.path(), &disk.data_dir());
    let full_disk = async {
        let nodes = [0, 1].map(|node| shop.start(node));
        shop.is_up().await;
        sleep(Duration::from_millis(500)).await;
        disk.fill().unwrap();
        // It has no room for a single order of this size.
        let large = Checkout { key: u64::MAX, item: "x".repeat(20_000) };
        let brief = Retry { deadline: Some(Duration::from_secs(2)), ..RETRY };
        shop.client.ask(large, brief).await.unwrap_err();
        disk.heal().unwrap();
        sleep(Duration::from_millis(500)).await;
        nodes
    };
    shop.survives(full_disk).await;
}
