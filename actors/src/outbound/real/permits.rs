//! The gateway's line to its boundary, which runs in the same OS process. The gateway is both sender and carrier.
//!
//! The bytes that leave come out of a [`Permit`], which only the boundary's `Carry` creates. Dropping the permit
//! reports the outcome, so it is also reported when a client hangs up and its task is cancelled.

use component::{ReplyMessage, RequestMessage};
use contract::plan::Directory;
use contract::{Blob, Duration, Payload};
use host::ProcessHandle;
use outbound::evidence::TRANSMISSIONS;
use outbound::message::{Carry, Declare, Delayed, Outcome, Receipt, Refusal, Transmit};
use outbound::request::Examined;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;
use tokio::time::timeout;

/// How long a request waits for its permit.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// How much longer it waits if other calls have reserved its budget. The sum is below the timeouts of common clients.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);

/// Asks the boundary for permits.
#[derive(Default)]
pub(super) struct Permits(Mutex<State>);

#[derive(Default)]
struct State {
    handle: ProcessHandle,
    /// The last transmission; `None` if a session has to begin.
    last: Option<u64>,
    waiting: BTreeMap<u64, Waiter>,
}

impl State {
    fn note_delay(&mut self, delay: RequestMessage<Delayed>) {
        match self.waiting.get_mut(&delay.question.transmission) {
            Some(waiter) => waiter.delay = Some(delay),
            None => _ = self.handle.put(ReplyMessage::<Delayed> { id: delay.id, answer: () }),
        }
    }
}

struct Waiter {
    tell: oneshot::Sender<Result<Permit, Refusal>>,
    /// The boundary's notice that the request waits for room in a budget. A reply to it ends the wait.
    delay: Option<RequestMessage<Delayed>>,
}

/// Why a request has no permit.
pub(super) enum NoPermit {
    Refused(Refusal),
    /// Open calls have reserved this account, so the client should try again.
    Reserved(String),
}

/// The right to send a payload once.
pub(super) struct Permit {
    pub(super) payload: Blob,
    /// The receipt that the boundary gets when the permit is dropped.
    pub(super) receipt: Receipt,
    handle: ProcessHandle,
    question: u64,
}

impl Drop for Permit {
    fn drop(&mut self) {
        // If this is lost, the boundary records the outcome as unknown.
        self.handle.put(ReplyMessage::<Carry> { id: self.question, answer: self.receipt.clone() });
    }
}

/// Withdraws a request when it is dropped. A permit that comes later is returned unused.
struct Waiting<'p> {
    permits: &'p Permits,
    transmission: u64,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let mut state = self.permits.lock();
        if let Some(delay) = state.waiting.remove(&self.transmission).and_then(|waiter| waiter.delay) {
            state.handle.put(ReplyMessage::<Delayed> { id: delay.id, answer: () });
        }
    }
}

impl Waiting<'_> {
    /// The account in which the request waits for room, if it does.
    fn account(&self) -> Option<String> {
        Some(self.permits.lock().waiting.get(&self.transmission)?.delay.as_ref()?.question.account.clone())
    }
}

impl Permits {
    /// The handle for another start of the boundary.
    pub(super) fn handle(self: &Arc<Self>) -> ProcessHandle {
        let permits = Arc::downgrade(self);
        let handle = ProcessHandle::with_outlet(move |message| {
            if let Some(permits) = permits.upgrade() {
                permits.hear(message);
            }
        });
        self.lock().handle = handle.clone();
        handle
    }

    /// Returns the transmission's id, and its permit once the evidence is durable. After a refusal nothing leaves.
    pub(super) async fn ask(&self, examined: Examined) -> (u64, Result<Permit, NoPermit>) {
        let question = examined.declare(Directory::known(ProcessHandle::OUTSIDE));
        let (tell, mut told) = oneshot::channel();
        let waiting = {
            let mut state = self.lock();
            let id = state.last.filter(|last| *last as u32 != u32::MAX).map_or_else(session, |last| last + 1);
            state.last = Some(id);
            if state.handle.put(RequestMessage { id, reply_to: Directory::known(ProcessHandle::OUTSIDE), question }) {
                state.waiting.insert(id, Waiter { tell, delay: None });
            } else {
                return (id, Err(NoPermit::Refused(Refusal::Unrecorded)));
            }
            Waiting { permits: self, transmission: id }
        };
        let mut answer = timeout(PERMIT_TIMEOUT, &mut told).await;
        if answer.is_err() && waiting.account().is_some() {
            answer = timeout(QUEUE_TIMEOUT, &mut told).await;
        }
        let permit = match answer {
            Ok(Ok(told)) => told.map_err(NoPermit::Refused),
            _ => Err(waiting.account().map_or(NoPermit::Refused(Refusal::Unrecorded), NoPermit::Reserved)),
        };
        (waiting.transmission, permit)
    }

    fn hear(&self, message: Box<dyn Payload>) {
        let mut state = self.lock();
        let message = match message.into_any().downcast::<RequestMessage<Delayed>>() {
            Ok(delay) => return state.note_delay(*delay),
            Err(other) => other,
        };
        let (transmission, told) = match message.downcast::<RequestMessage<Carry>>() {
            Ok(asked) => {
                let RequestMessage { id: question, question: Carry(Transmit { transmission, payload }), .. } = *asked;
                let receipt = Outcome::Refused(Refusal::Unsent).into();
                let handle = state.handle.clone();
                (transmission, Ok(Permit { payload, receipt, handle, question }))
            }
            Err(other) => match other.downcast::<ReplyMessage<Declare>>().map(|answered| *answered) {
                Ok(ReplyMessage { id, answer: Outcome::Refused(why) }) => (id, Err(why)),
                // An outcome without a permit: another session has used this id.
                Ok(ReplyMessage { id, .. }) if state.waiting.contains_key(&id) => {
                    state.last = None;
                    (id, Err(Refusal::Unrecorded))
                }
                _ => return,
            },
        };
        if let Some(Waiter { tell, .. }) = state.waiting.remove(&transmission) {
            let _ = tell.send(told);
        }
    }

    /// No change of the state can stop half-way.
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The first id of a new session. If two sessions draw the same one, the purse grants each id to only one of them.
fn session() -> u64 {
    let seed = format!("{} {}", super::now().0, std::process::id());
    (outbound::short(blake3::hash(seed.as_bytes()).as_bytes()) << 32) % TRANSMISSIONS
}
