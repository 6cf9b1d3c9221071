//! The bare program: records go to three files, each kept by a program of its own, and two answers acknowledge a record.
//!
//! A frame is the length of the payload, 24 bytes for what a log also sends (producer, number, ledger), and the payload.
//! A reply is the number of all records that the file has.

use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{mpsc, oneshot};

const HEAD: usize = 4 + 24;
/// The most bytes that are written at once.
const GROUP: usize = 1 << 20;

/// Keeps the records of one connection in a file. What has arrived shares a write and a sync.
pub fn keep(path: &Path) {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    // The name appears when the address is complete.
    std::fs::write(path.with_extension("new"), listener.local_addr().unwrap().to_string()).unwrap();
    std::fs::rename(path.with_extension("new"), path.with_extension("address")).unwrap();
    let (mut connection, _) = listener.accept().unwrap();
    connection.set_nodelay(true).unwrap();
    let mut file = std::fs::File::create(path).unwrap();
    let (mut buffer, mut filled, mut records) = (vec![0; GROUP], 0, 0_u64);
    loop {
        match connection.read(&mut buffer[filled..]) {
            Ok(read @ 1..) => filled += read,
            _ => return,
        }
        let mut whole = 0;
        while let Some(head) = buffer[whole..filled].first_chunk::<HEAD>() {
            let end = whole + HEAD + u32::from_le_bytes([head[0], head[1], head[2], head[3]]) as usize;
            if end > filled {
                break;
            }
            (whole, records) = (end, records + 1);
        }
        if whole > 0 {
            file.write_all(&buffer[..whole]).unwrap();
            file.sync_data().unwrap();
            if connection.write_all(&records.to_le_bytes()).is_err() {
                return;
            }
            buffer.copy_within(whole..filled, 0);
            filled -= whole;
        }
    }
}

/// Sends records to the three programs.
pub struct Sender {
    queues: Vec<mpsc::UnboundedSender<Arc<[u8]>>>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// How many records each file has.
    has: [u64; 3],
    /// The writers that wait for the records after the acknowledged ones, in order.
    waiting: std::collections::VecDeque<oneshot::Sender<()>>,
    acknowledged: u64,
}

impl Sender {
    pub async fn connect(files: &[PathBuf]) -> Sender {
        let (state, mut queues) = (Arc::new(Mutex::new(State::default())), Vec::new());
        for (index, file) in files.iter().enumerate() {
            let address = loop {
                match std::fs::read_to_string(file.with_extension("address")) {
                    Ok(address) => break address,
                    Err(_) => tokio::time::sleep(Duration::from_millis(5)).await,
                }
            };
            let connection = tokio::net::TcpStream::connect(address).await.unwrap();
            connection.set_nodelay(true).unwrap();
            let (answers, records) = connection.into_split();
            let (queue, waiting) = mpsc::unbounded_channel();
            tokio::spawn(send(waiting, records));
            tokio::spawn(hear(index, answers, Arc::clone(&state)));
            queues.push(queue);
        }
        Sender { queues, state }
    }

    pub async fn append(&self, payload: Arc<[u8]>) {
        let (done, acknowledged) = oneshot::channel();
        {
            // All files get the records in the same order.
            let mut state = self.state.lock().unwrap();
            state.waiting.push_back(done);
            for queue in &self.queues {
                queue.send(Arc::clone(&payload)).unwrap();
            }
        }
        acknowledged.await.unwrap();
    }
}

async fn send(mut records: mpsc::UnboundedReceiver<Arc<[u8]>>, mut connection: OwnedWriteHalf) {
    let mut buffer = Vec::new();
    while let Some(first) = records.recv().await {
        buffer.clear();
        let mut next = Some(first);
        while let Some(payload) = next {
            buffer.extend((payload.len() as u32).to_le_bytes());
            buffer.extend([7; 24]);
            buffer.extend_from_slice(&payload);
            next = if buffer.len() < GROUP / 2 { records.try_recv().ok() } else { None };
        }
        if connection.write_all(&buffer).await.is_err() {
            return;
        }
    }
}

async fn hear(file: usize, mut answers: OwnedReadHalf, state: Arc<Mutex<State>>) {
    while let Ok(has) = answers.read_u64_le().await {
        let mut state = state.lock().unwrap();
        state.has[file] = has;
        let mut sorted = state.has;
        sorted.sort_unstable();
        while state.acknowledged < sorted[1] {
            state.acknowledged += 1;
            let _ = state.waiting.pop_front().unwrap().send(());
        }
    }
}
