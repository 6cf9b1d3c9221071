//! Writes that are done at most once: each is the next operation of a session that no other open write uses.
//!
//! This is the protocol of [`consensus::rcs::client`], for async callers.

use super::error::Error;
use super::{Client, Written};
use consensus::rcs::bulk::Request;
use consensus::rcs::message::{Answer, Ask, Done, Operation, OperationId, Refusal};
use contract::Duration;
use std::sync::{Mutex, PoisonError};

/// The last operation of each idle session. There are as many sessions as writes were open at a time.
#[derive(Debug, Default)]
pub(crate) struct Sessions(Mutex<Vec<OperationId>>);

impl Sessions {
    fn with<R>(&self, change: impl FnOnce(&mut Vec<OperationId>) -> R) -> R {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// A session in use. It becomes idle when this is dropped, even if its operation was not answered: the next operation
/// has a higher number and ensures that this one is not done later.
struct Taken<'s> {
    sessions: &'s Sessions,
    last: Option<OperationId>,
}

impl Drop for Taken<'_> {
    fn drop(&mut self) {
        self.sessions.with(|idle| idle.extend(self.last));
    }
}

impl Client {
    /// Does `operation` at most once.
    pub(super) async fn write(&self, operation: Operation, deadline: Duration) -> Result<Written, Error> {
        if let (Some(guard), Operation::Transact(transaction)) = (&self.guard, &operation) {
            Box::pin(guard.check(self, transaction)).await?;
        }
        self.write_as(|id| Request::Plain(Ask::Do { id, operation: operation.clone() }), deadline).await
    }

    /// Does the write that `request` makes of an id, at most once.
    pub(super) async fn write_as(
        &self,
        request: impl Fn(OperationId) -> Request,
        deadline: Duration,
    ) -> Result<Written, Error> {
        let idle = self.sessions.with(Vec::pop);
        let reused = idle.is_some();
        let first = match idle {
            Some(idle) => idle,
            None => self.open_session(deadline).await?,
        };
        match self.write_in(first, &request, deadline).await? {
            // The service keeps only the sessions that were used last. The operation was sent once and not found, so it
            // was not done.
            (Answer::Refused(Refusal::NoSession), 1) if reused => {
                let session = self.open_session(deadline).await?;
                let (answer, _) = self.write_in(session, &request, deadline).await?;
                Written::of(answer)
            }
            (answer, _) => Written::of(answer),
        }
    }

    async fn open_session(&self, deadline: Duration) -> Result<OperationId, Error> {
        let id = OperationId { session: self.asks.random(), ..OperationId::default() };
        let open = Ask::Do { id, operation: Operation::OpenSession };
        match self.request(open, Duration::ZERO, Some(deadline)).await? {
            (Answer::Done { done: Done::Session(session), .. }, _) => {
                Ok(OperationId { session, ..OperationId::default() })
            }
            (answer, _) => Err(Error::of(answer)),
        }
    }

    async fn write_in(
        &self,
        last: OperationId,
        request: &impl Fn(OperationId) -> Request,
        deadline: Duration,
    ) -> Result<(Answer, u32), Error> {
        let id = OperationId { number: last.number + 1, ..last };
        let mut session = Taken { sessions: &self.sessions, last: Some(id) };
        let answered = match request(id) {
            Request::Plain(ask) => self.request(ask, Duration::ZERO, Some(deadline)).await,
            request => self.request_in_parts(request, Duration::ZERO, Some(deadline)).await,
        };
        let answered = answered.map_err(Error::of_write)?;
        if answered.0 == Answer::Refused(Refusal::NoSession) {
            session.last = None;
            // The other idle sessions have probably ended too.
            self.sessions.with(Vec::clear);
        }
        Ok(answered)
    }
}

impl Written {
    fn of(answer: Answer) -> Result<Written, Error> {
        match answer {
            Answer::Done { revision, done } => Ok(Written { revision, done }),
            other => Err(Error::of(other)),
        }
    }
}
