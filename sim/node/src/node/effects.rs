//! Performs the effects of entities on a thread beside their process.

use component::entity::{Effect, Perform, Performed};
use contract::cell::Blueprint;
use contract::{Duration, Halt, Message, Payload, Protocol};
use host::{ProcessHandle, work_beside};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::pin::Pin;
use std::sync::Arc;
use tokio::sync::mpsc::Receiver;
use tokio::task::{JoinSet, LocalSet};

/// An attempt that takes longer is dropped, and another one follows.
const ATTEMPT_TIME: Duration = Duration::from_secs(60);
/// The most attempts of one process that run at once. Further ones wait, or are made again later.
const ATTEMPTS_MAX: usize = 256;
const WAITING_MAX: usize = 4_096;

/// The key of an effect, and an attempt that passes the reply to a process.
type Attempt = (u128, Pin<Box<dyn Future<Output = ()>>>);
type Begin = dyn Fn(Box<dyn Payload>, ProcessHandle) -> Option<Attempt> + Send + Sync;

/// The code that performs one type of effect; see [`perform`].
#[derive(Clone)]
pub struct Performer {
    pub(super) name: &'static str,
    reply: Protocol,
    begin: Arc<Begin>,
}

/// Lets nodes perform an effect with this code, which runs on tokio.
///
/// It gets the effect's key, and must pass that on as the service's idempotency key. After an error, a panic, a minute
/// without a result or a crash, it is called again with the same key.
pub fn perform<F: Effect, E: Display>(
    code: impl AsyncFn(u128, F) -> Result<F::Answer, E> + Send + Sync + 'static,
) -> Performer {
    let code = Arc::new(code);
    let begin = move |payload: Box<dyn Payload>, process: ProcessHandle| {
        let (Perform { key, effect }, code) = (*payload.into_any().downcast::<Perform<F>>().ok()?, Arc::clone(&code));
        let attempt = async move {
            match tokio::time::timeout(ATTEMPT_TIME, code(key, effect)).await {
                Ok(Ok(reply)) => _ = process.put(Performed::<F> { key, reply }),
                Ok(Err(error)) => {
                    tracing::warn!(effect = F::ASKED, %key, %error, "an effect has failed, and will be repeated");
                }
                Err(_) => tracing::warn!(effect = F::ASKED, %key, "an effect has timed out, and will be repeated"),
            }
        };
        Some((key, Box::pin(attempt) as _))
    };
    Performer { name: F::ASKED, reply: Performed::<F>::PROTOCOL, begin: Arc::new(begin) }
}

/// The handle for one start of a process, if it has effects. The thread ends with that start.
pub(super) fn door(all: &[Performer], process: &dyn Blueprint) -> Result<Option<ProcessHandle>, Halt> {
    let own = Vec::from_iter(all.iter().filter(|it| process.accepts(it.reply)).cloned());
    if own.is_empty() {
        return Ok(None);
    }
    let handle = ProcessHandle::default();
    let inside = handle.clone();
    let serve = async move |asked| LocalSet::new().run_until(serve(&own, asked, &inside)).await;
    let thread = work_beside("effects", WAITING_MAX, serve)?;
    Ok(Some(handle.leading_to(move |effect| drop(thread.try_send(effect)))))
}

async fn serve(performers: &[Performer], mut asked: Receiver<Box<dyn Payload>>, process: &ProcessHandle) {
    let (mut tasks, mut keys, mut running) = (JoinSet::new(), BTreeMap::new(), BTreeSet::new());
    loop {
        tokio::select! {
            Some(ended) = tasks.join_next_with_id() => {
                let id = ended.map_or_else(|panic| panic.id(), |(id, ())| id);
                running.remove(&keys.remove(&id).unwrap_or_default());
            }
            effect = asked.recv(), if tasks.len() < ATTEMPTS_MAX => {
                let Some(effect) = effect else { return };
                let performer = performers.iter().find(|it| it.name == effect.name());
                if let Some((key, attempt)) = performer.and_then(|it| (it.begin)(effect, process.clone()))
                    && running.insert(key)
                {
                    keys.insert(tasks.spawn_local(attempt).id(), key);
                }
            }
        }
    }
}
