//! `stormproof worker`: runs ranges of seeds that sweeps post to a queue.

use super::{Error, Outcome, Pace, Session, listen_for_interrupt};
use clap::Args;
use contract::time::Duration;
use scenario::units::counted;
use scenario::{Exit, parallel, units};
use search::sweep::journal;
use search::sweep::queue::serve::{News, Trouble, Worker};

#[derive(Args)]
pub struct WorkerArgs {
    /// The NATS JetStream server: nats://HOST:PORT, or nats://HOST:PORT/NAME if its streams are not named `stormproof`.
    /// For TLS and a login, add ?ca=PATH&user=NAME&password=file:PATH.
    #[arg(long, value_name = "URL")]
    queue: String,
    /// Worker threads; by default one per core.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Exits after this long without work; by default it keeps waiting.
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    idle: Option<Duration>,
    /// This machine's name in error messages.
    #[arg(long, env = "HOSTNAME", default_value = "an unnamed machine", hide = true)]
    host: String,
}

/// Runs until Ctrl-C, or until it has been idle for too long.
pub fn worker(session: &mut Session<'_, '_>, args: &WorkerArgs) -> Outcome {
    let interrupt = listen_for_interrupt()?;
    let queue = session.queue(&args.queue)?;
    let worker = Worker {
        registry: session.registry,
        queue: &*queue,
        name: format!("worker {} on {}", std::process::id(), args.host),
        build: journal::build(),
        jobs: parallel::threads(args.jobs),
        idle: args.idle,
        interrupted: &interrupt.asked,
    };
    let url = session.secrets.hide(&args.queue);
    session.console.note(format!("waiting for ranges of seeds at {url}, {}", counted(worker.jobs, "thread")));
    let mut sums = Sums::default();
    let mut last_note = String::new();
    let mut pace = Pace::start();
    let console = &mut *session.console;
    let ended = worker.work(&mut |news| match news {
        Some(News::Note(note)) => {
            if note != last_note {
                console.note(&note);
            }
            last_note = note;
        }
        Some(News::Done { runs, failed }) => {
            sums = Sums { ranges: sums.ranges + 1, runs: sums.runs + runs, failed: sums.failed + failed };
            pace.tell(console, || sums.to_string());
        }
        None => {}
    });
    session.console.note(sums);
    match ended {
        Ok(()) => Ok(Exit::Passed),
        Err(Trouble::Refused(why)) => Err(Error::usage(why)),
        Err(Trouble::Lost(why)) => Err(Error::infrastructure(why)),
    }
}

#[derive(Clone, Copy, Default)]
struct Sums {
    ranges: u64,
    runs: u64,
    failed: u64,
}

impl std::fmt::Display for Sums {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Sums { ranges, runs, failed } = self;
        write!(f, "{}, {}, {failed} failed", counted(ranges, "range"), counted(runs, "run"))
    }
}
