//! A program with every common kind of thread, which reports the order in which they ran.

use rayon::prelude::{IntoParallelIterator, ParallelIterator};
use std::sync::{Arc, Barrier, mpsc};
use std::time::Duration;
use stormproof::hosted::{Result, Sim, client, mark};
use stormproof::oracle::mark;

const WORKERS: u64 = 4;
/// std, rayon and tokio.
const KINDS: u64 = 3;

#[tokio::main]
async fn program() -> Result {
    let order = Arc::new(parking_lot::Mutex::new(Vec::new()));
    let (sender, done) = mpsc::channel();
    let work = Arc::new({
        let order = Arc::clone(&order);
        move |worker: u64| {
            let mut order = order.lock();
            // The others must wait for the lock.
            std::thread::sleep(Duration::from_micros(100));
            order.push(worker);
            sender.send(()).expect("the main thread waits");
        }
    });
    let start = Arc::new(Barrier::new(WORKERS as usize));
    for worker in 0..WORKERS {
        let (work, start, task) = (Arc::clone(&work), Arc::clone(&start), Arc::clone(&work));
        std::thread::spawn(move || {
            start.wait();
            work(worker);
        });
        tokio::spawn(async move { task(WORKERS + worker) });
    }
    tokio::task::spawn_blocking(move || (2 * WORKERS..KINDS * WORKERS).into_par_iter().for_each(&*work)).await?;
    (0..KINDS * WORKERS).try_for_each(|_| done.recv())?;
    let mut order = order.lock().clone();
    mark(&mark!("threads.ran", order = format!("{order:?}")));
    order.sort_unstable();
    assert!(order.into_iter().eq(0..KINDS * WORKERS), "each worker ran once");
    Ok(())
}

fn main() -> std::process::ExitCode {
    let program = client("program", "starts threads of std, rayon and tokio", program);
    stormproof::main(&Sim::new().servers("idle", 1, || ()).nodes(1, program).registry())
}
