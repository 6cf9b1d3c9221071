//! The gateway's line to its boundary, which runs in the same OS process. The gateway is both sender and carrier.
//!
//! The bytes that leave come out of a [`Permit`], which only the boundary's `Carry` creates. Dropping the permit
//! reports the outcome, so it is also reported when a client hangs up and its task is cancelled.

use component::{ReplyMessage, RequestMessage};
use contract::plan::Directory;
use contract::{Blob, Duration, Payload};
use host::ProcessHandle;
use outbound::evidence::TRANSMISSIONS;
use outbound::message::{Carry, Declare, Outcome, Receipt, Refusal, Transmit};
use outbound::request::Examined;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;

/// How long a request waits for its permit.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Asks the boundary for permits.
#[derive(Default)]
pub(super) struct Permits(Mutex<State>);

#[derive(Default)]
struct State {
    handle: ProcessHandle,
    /// The last transmission; `None` if a session has to begin.
    last: Option<u64>,
    waiting: BTreeMap<u64, oneshot::Sender<Result<Permit, Refusal>>>,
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
        self.permits.lock().waiting.remove(&self.transmission);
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
    pub(super) async fn ask(&self, examined: Examined) -> (u64, Result<Permit, Refusal>) {
        let question = examined.declare(Directory::known(ProcessHandle::OUTSIDE));
        let (tell, told) = oneshot::channel();
        let waiting = {
            let mut state = self.lock();
            let id = state.last.filter(|last| *last as u32 != u32::MAX).map_or_else(session, |last| last + 1);
            state.last = Some(id);
            if state.handle.put(RequestMessage { id, reply_to: Directory::known(ProcessHandle::OUTSIDE), question }) {
                state.waiting.insert(id, tell);
            } else {
                return (id, Err(Refusal::Unrecorded));
            }
            Waiting { permits: self, transmission: id }
        };
        let told = tokio::time::timeout(PERMIT_TIMEOUT, told).await.ok().and_then(Result::ok);
        (waiting.transmission, told.unwrap_or(Err(Refusal::Unrecorded)))
    }

    fn hear(&self, message: Box<dyn Payload>) {
        let mut state = self.lock();
        let (transmission, told) = match message.into_any().downcast::<RequestMessage<Carry>>() {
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
        if let Some(tell) = state.waiting.remove(&transmission) {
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
