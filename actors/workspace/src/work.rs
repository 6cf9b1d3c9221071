//! The operations of a program, each from its first call to its outcome.

mod ledger;
mod planted;

use crate::atomic::{self, Durability, Saved};
use crate::lock::{self, Locker};
use crate::message::{Answer, Ask};
use crate::program::Config;
use crate::{Step, Turn};
use component::shared::Tried;
use contract::Open;
use ledger::wanted;
use serde_json::Value;

pub use ledger::Memory;

/// A request and the call to answer.
pub type Request = component::Request<Ask>;

/// An operation.
#[derive(Clone, Debug)]
pub enum Work {
    /// Create the directories and a ticket.
    Start,
    /// Remove residue.
    Sweep,
    /// Repair the ledger's end.
    Open,
    /// Append the events of these requests as one batch; the flag says whether to keep the lock for the next one.
    Append(Vec<Request>, bool),
    /// Serve one request.
    Serve(Request),
}

/// The outcome of an operation.
#[derive(Clone, Debug)]
pub enum Outcome {
    /// The program has started.
    Started(Box<Locker>),
    /// The sweep is done.
    Swept,
    /// The new memory of the ledger, and the replies to the requests, in order.
    Done(Memory, Vec<Answer>),
    /// Run the same operation again, with this memory.
    Onward(Memory),
}

impl Work {
    /// The requests that it serves.
    pub fn requests(&self) -> &[Request] {
        match self {
            Work::Start | Work::Sweep | Work::Open => &[],
            Work::Append(requests, _) => requests,
            Work::Serve(request) => std::slice::from_ref(request),
        }
    }
}

/// How many requests at the head of a queue form the next batch of at most `events` events. The first append always
/// fits; a request of another kind ends the batch.
pub fn group<'q>(queue: impl Iterator<Item = &'q Ask>, events: usize) -> usize {
    let mut sum = 0;
    let fits = queue.map(|ask| wanted(ask).len()).enumerate().take_while(|(nth, count)| {
        sum += count;
        *count > 0 && (*nth == 0 || sum <= events)
    });
    fits.count()
}

/// Runs an operation; `memory` is what the program remembers of the ledger.
pub fn run(
    turn: &mut Turn<'_>,
    config: &Config,
    locker: Option<&Locker>,
    memory: &Memory,
    work: &Work,
) -> Step<Outcome> {
    let Some(locker) = locker else {
        config.paths.prepare(turn)?;
        let locker = lock::locker(turn, &config.paths, config.limits)?;
        return Ok(Outcome::Started(Box::new(Locker { alone: true, ..locker })));
    };
    match work {
        Work::Start => unreachable!("a program with a ticket has started"),
        Work::Sweep => {
            // The next sweep will find whatever is left now.
            let _ = lock::sweep::sweep(turn, locker).tried()?;
            Ok(Outcome::Swept)
        }
        Work::Open => ledger::open(turn, locker),
        Work::Append(requests, keep) => ledger::append(turn, locker, memory, requests, *keep),
        Work::Serve(request) => serve(turn, config, locker, memory, request),
    }
}

fn serve(turn: &mut Turn<'_>, config: &Config, locker: &Locker, memory: &Memory, request: &Request) -> Step<Outcome> {
    let answer = match &request.question {
        Ask::Append { .. } => return ledger::append(turn, locker, memory, std::slice::from_ref(request), false),
        Ask::Read { from } => return ledger::read(turn, locker, memory, *from, config.read_bytes),
        Ask::Save { name, text } => {
            let Saved { version, durability } = atomic::save(turn, locker, name, &Value::from(&**text))?;
            Answer::Saved { version, weak: durability == Durability::NameWeak }
        }
        Ask::Load { name } => {
            let loaded = atomic::load(turn, locker, name)?;
            let (version, data) = loaded.map_or((0, Value::Null), |loaded| (loaded.version, loaded.data));
            Answer::Loaded { version, text: data.as_str().unwrap_or_default().to_owned() }
        }
        Ask::Hold { domain, time } => {
            let held = lock::acquire(turn, locker, domain)?;
            turn.wait(*time)?;
            lock::release(turn, locker, &held)?;
            Answer::Done
        }
        Ask::Litter { domain } => {
            // An existing lock is left unchanged.
            let file = turn.open(&locker.paths.lock(domain), Open::Create)?;
            turn.close(&file)?;
            Answer::Done
        }
    };
    Ok(Outcome::Done(memory.clone(), vec![answer]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::NewEvent;

    /// An append of that many events; for 0, a request of another kind.
    fn question(events: usize) -> Ask {
        let event = NewEvent { domain: String::new(), key: String::new(), payload: "1".to_owned() };
        if events > 0 { Ask::Append { events: vec![event; events].into() } } else { Ask::Read { from: 1 } }
    }

    #[test]
    fn appends_at_the_head_of_the_queue_make_a_batch_until_it_is_full() {
        for (sizes, most, expected) in [
            (&[][..], 8, 0),
            (&[0, 3], 8, 0),
            (&[3, 3, 0, 3], 8, 2),
            (&[3, 3, 3], 8, 2),
            (&[4, 4, 1], 8, 2),
            (&[9, 1], 8, 1),
            (&[1, 8], 8, 1),
        ] {
            let queue: Vec<Ask> = sizes.iter().map(|size| question(*size)).collect();
            assert_eq!(group(queue.iter(), most), expected, "{sizes:?}");
        }
    }
}
