//! Group commit: threads that write at the same time share one write and one sync.
//!
//! The first thread to arrive leads. It takes the waiting jobs, runs them as one batch and tells each thread its
//! outcome. Then the first thread that arrived in the meantime leads.
//!
//! ```text
//!            nobody leads                      its batch is done
//!   Waiting --------------> leads ------------------------------------> told
//!      |                                              ^
//!      +-- another leads: its batch has my job -------+
//!      +-- another leads, and hands the lead to me ---> leads
//! ```

use std::collections::VecDeque;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Jobs of type `J`, each with an outcome of type `R`.
pub struct Group<J, R>(Mutex<Queue<J, R>>);

struct Queue<J, R> {
    waiting: VecDeque<Waiting<J, R>>,
    /// Whether a thread leads or has been told to lead.
    led: bool,
}

/// A job, and the thread that waits for its outcome. If this is dropped without an outcome, the thread is told so.
pub struct Waiting<J, R> {
    /// The work to do.
    pub job: J,
    thread: SyncSender<News<R>>,
}

enum News<R> {
    Leads,
    Done(R),
}

impl<J, R> Default for Group<J, R> {
    fn default() -> Self {
        Group(Mutex::new(Queue { waiting: VecDeque::new(), led: false }))
    }
}

impl<J, R> Group<J, R> {
    /// Waits for the outcome of a job; `None` if the thread that ran it panicked. If this thread gets the lead, it
    /// calls `lead`, which [takes](Group::take) a batch and ends its jobs.
    pub fn join(&self, job: J, lead: impl Fn()) -> Option<R> {
        // A thread is told one thing at a time, so senders never block.
        let (thread, news) = sync_channel(1);
        let mut queue = locked(&self.0);
        let job = Waiting { job, thread };
        if !std::mem::replace(&mut queue.led, true) {
            job.tell(News::Leads);
        }
        queue.waiting.push_back(job);
        drop(queue);
        loop {
            match news.recv().ok()? {
                News::Done(outcome) => return Some(outcome),
                News::Leads => {
                    let _next = Next(self);
                    lead();
                }
            }
        }
    }

    /// For the leader: takes the next jobs in order, the first one always and others as long as they fit.
    pub fn take(&self, mut fits: impl FnMut(&J) -> bool) -> Vec<Waiting<J, R>> {
        let mut queue = locked(&self.0);
        let mut batch = Vec::new();
        while let Some(next) = queue.waiting.front() {
            if !fits(&next.job) && !batch.is_empty() {
                break;
            }
            batch.extend(queue.waiting.pop_front());
        }
        assert!(!batch.is_empty(), "a leader's own job waits");
        batch
    }

    /// Whether no job is waiting.
    pub fn is_empty(&self) -> bool {
        locked(&self.0).waiting.is_empty()
    }
}

impl<J, R> Waiting<J, R> {
    /// Tells the thread the outcome of its job.
    pub fn end(self, outcome: R) {
        self.tell(News::Done(outcome));
    }

    fn tell(&self, news: News<R>) {
        // If the thread has panicked, nobody is left to be told.
        let _ = self.thread.send(news);
    }
}

/// Sessions the lead to the next waiting thread, even if the leader panics.
struct Next<'g, J, R>(&'g Group<J, R>);

impl<J, R> Drop for Next<'_, J, R> {
    fn drop(&mut self) {
        let mut queue = locked(&self.0.0);
        match queue.waiting.front() {
            Some(next) => next.tell(News::Leads),
            None => queue.led = false,
        }
    }
}

/// Locks a mutex whose content stays consistent even if a holder panics.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
