//! A service of actix actors that issues rising ids from blocks, which it reserves in a file.

use actix::prelude::*;
use std::fs::{self, File};
use std::io::{self, Write};
use std::ops::Range;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const BLOCK: u64 = 3;
/// The two requests. Each is one byte, and is answered with an id.
const NEXT: u8 = 0;
const FAIL_THEN_NEXT: u8 = 1;

#[actix::main]
pub async fn main() -> io::Result<()> {
    fs::create_dir_all("/data")?;
    File::open("/")?.sync_all()?;
    tracing::info!(fact = "ids.started");
    let store = Store::start_in_arbiter(&Arbiter::new().handle(), |_| Store);
    let issuer = Supervisor::start(|_| Issuer { store, block: 0..0 });
    let listener = TcpListener::bind("[::]:7000").await?;
    loop {
        actix::spawn(answer(listener.accept().await?.0, issuer.clone()));
    }
}

async fn answer(mut stream: TcpStream, issuer: Addr<Issuer>) -> io::Result<()> {
    loop {
        if stream.read_u8().await? == FAIL_THEN_NEXT {
            issuer.do_send(Fail);
        }
        Meter::from_registry().do_send(Count);
        let id = issuer.send(Next).await.map_err(io::Error::other)?;
        stream.write_u64(id).await?;
    }
}

/// Blocks on the disk, and so has its own thread.
struct Store;

#[derive(Message)]
#[rtype(result = "io::Result<Range<u64>>")]
struct Reserve;

impl Actor for Store {
    type Context = Context<Self>;
}

impl Handler<Reserve> for Store {
    type Result = io::Result<Range<u64>>;

    fn handle(&mut self, _: Reserve, _: &mut Context<Self>) -> Self::Result {
        let start = match fs::read_to_string("/data/reserved") {
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            text => text?.parse().map_err(io::Error::other)?,
        };
        let mut file = File::create("/data/reserved.new")?;
        file.write_all((start + BLOCK).to_string().as_bytes())?;
        file.sync_all()?;
        fs::rename("/data/reserved.new", "/data/reserved")?;
        File::open("/data")?.sync_all()?;
        Ok(start..start + BLOCK)
    }
}

struct Issuer {
    store: Addr<Store>,
    block: Range<u64>,
}

#[derive(Message)]
#[rtype(result = "u64")]
struct Next;

#[derive(Message)]
#[rtype(result = "()")]
struct Fail;

impl Actor for Issuer {
    type Context = Context<Self>;
}

impl Supervised for Issuer {
    fn restarting(&mut self, _: &mut Context<Self>) {
        tracing::info!(fact = "ids.restarted");
        self.block = 0..0;
    }
}

impl Handler<Next> for Issuer {
    type Result = AtomicResponse<Self, u64>;

    fn handle(&mut self, _: Next, _: &mut Context<Self>) -> Self::Result {
        let (block, store) = (self.block.clone(), self.store.clone());
        let block = async move {
            if !block.is_empty() {
                return block;
            }
            store.send(Reserve).await.expect("the store runs").expect("the disk works")
        };
        AtomicResponse::new(Box::pin(block.into_actor(self).map(|block, issuer, _| {
            issuer.block = block.start + 1..block.end;
            block.start
        })))
    }
}

impl Handler<Fail> for Issuer {
    type Result = ();

    fn handle(&mut self, _: Fail, context: &mut Context<Self>) {
        context.stop();
    }
}

/// Counts the requests since the start of the process.
#[derive(Default)]
struct Meter(u64);

#[derive(Message)]
#[rtype(result = "()")]
struct Count;

impl Actor for Meter {
    type Context = Context<Self>;
}

impl Supervised for Meter {}

impl SystemService for Meter {}

impl Handler<Count> for Meter {
    type Result = ();

    fn handle(&mut self, _: Count, _: &mut Context<Self>) {
        self.0 += 1;
        tracing::info!(fact = "ids.counted", count = self.0);
    }
}

pub async fn take(requests: Range<u64>) {
    let mut idle = None;
    for request in requests {
        tracing::info!(fact = "ids.asked", request);
        let kind = if request % 4 == 3 { FAIL_THEN_NEXT } else { NEXT };
        let id = loop {
            match tokio::time::timeout(Duration::from_millis(500), ask(&mut idle, kind)).await {
                Ok(Ok(id)) => break id,
                _ => tokio::time::sleep(Duration::from_millis(300)).await,
            }
        };
        tracing::info!(fact = "ids.taken", request, id);
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
}

/// A call that fails or is cancelled takes its connection with it.
async fn ask(idle: &mut Option<TcpStream>, kind: u8) -> io::Result<u64> {
    let mut stream = match idle.take() {
        Some(stream) => stream,
        None => TcpStream::connect("issuer:7000").await?,
    };
    stream.write_u8(kind).await?;
    let id = stream.read_u64().await?;
    *idle = Some(stream);
    Ok(id)
}
