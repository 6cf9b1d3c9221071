//! Reads and writes a log's list of ledgers in the routing service, one operation at a time.
//!
//! A list is one value until that is refused as too long, and in [pages](crate::pages) from then on. New pages are written
//! before the head that names them, or with it. Pages are deleted only together with a change of the head, and every
//! transaction requires an unchanged head. So the pages of the current head always exist.

use super::TerritoryLog;
use crate::chain::{Chain, NO_REVISION};
use crate::limits::ENVELOPE;
use crate::pages::{self, Pages, Unreadable};
use component::Ctx;
use consensus::rcs::InvalidKind;
use consensus::rcs::client::{Client, Outcome};
use consensus::rcs::message::{Answer, Ask, Done, Keys, Operation, Range, Read, Refusal, Row, Step, StepDone};
use contract::{Blob, codec, limit, mark};
use std::collections::BTreeSet;

/// Half of the longest value at the lowest `answer_bytes`.
const PAGE_BYTES: usize = 4_096;
/// The bytes that one transaction puts, unless it has a single value. With its deletions it fits the lowest `answer_bytes`.
const PUT_BYTES: usize = 13 << 10;
/// The size of a step without its value.
const STEP_BYTES: usize = 128;
/// The most pages that one transaction writes, and that it deletes.
const STEPS_MAX: usize = 16;

#[derive(Clone, Debug)]
pub(super) struct Metadata {
    log: u32,
    service: Client,
    /// The pages that may be in the routing service, needed or not.
    pages: Pages,
    /// The pages of the list that was last read or written.
    current: BTreeSet<u64>,
    /// The list was too long for one value.
    is_paged: bool,
    /// Identifies the open request of `job`.
    ticket: u64,
    job: Option<Job>,
}

#[derive(Clone, Debug)]
enum Job {
    Writing(Write),
    /// The key `logs/N` is being read. A page of the head of revision `failed` was missing before.
    Reading {
        failed: Option<u64>,
    },
    /// The pages of this head are being read, from `wanted` on.
    Loading {
        head: Row,
        wanted: u64,
    },
}

#[derive(Clone, Debug)]
struct Write {
    /// The revision that is being replaced.
    revision: u64,
    /// The list, or the head that names its pages.
    value: Blob,
    /// The pages that the head names.
    named: BTreeSet<u64>,
    /// The named pages that have yet to be written.
    unsent: Vec<u64>,
    /// The pages that the transaction with the head deletes, once it is sent.
    deleted: Option<Vec<u64>>,
}

/// Why a list was not sent to the routing service.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unwritable {
    #[error(transparent)]
    Encoding(#[from] codec::CodecError),
    #[error("it does not fit into a message")]
    TooLong,
}

/// How an operation ended.
#[derive(Debug)]
pub(super) enum Finished {
    Written {
        revision: u64,
    },
    /// This is the list; its revision is 0 if there is none. A write has not changed it.
    Found {
        chain: Chain,
        revision: u64,
    },
    /// The routing service has no room for the list.
    Refused(String),
    /// No reply came.
    Unknown,
    /// The list is damaged, or the reply makes no sense.
    Failed,
}

impl Metadata {
    pub(super) fn new(log: u32, service: Client) -> Self {
        Metadata {
            log,
            service,
            pages: Pages::default(),
            current: BTreeSet::new(),
            is_paged: false,
            ticket: 0,
            job: None,
        }
    }

    /// Ignores the outcome of the current operation.
    pub(super) fn cancel(&mut self) {
        self.job = None;
    }

    pub(super) fn read(&mut self, ctx: &mut Ctx<'_, TerritoryLog>) {
        self.ask(Keys::One(Chain::key(self.log)), 0, Job::Reading { failed: None }, ctx);
    }

    /// Replaces the list that was last read or written, which has that revision.
    pub(super) fn write(
        &mut self,
        chain: &Chain,
        revision: u64,
        ctx: &mut Ctx<'_, TerritoryLog>,
    ) -> Result<(), Unwritable> {
        let room = ctx.message_bytes_max().saturating_sub(2 * ENVELOPE);
        // With smaller pages, the head of a long list would not fit into a value.
        let page_bytes = limit!(ctx, PAGE_BYTES, 256).min(room / 4).max(1);
        let list = codec::encode_large(chain)?;
        self.is_paged = list.len() > room || (self.is_paged && list.len() > page_bytes);
        let value = match self.is_paged {
            // The transaction is bound to fail, and only fetches the current list.
            _ if revision == NO_REVISION => Vec::new().into(),
            true => self.pages.split(&list, page_bytes),
            false => list.into(),
        };
        if value.len() > room {
            return Err(Unwritable::TooLong);
        }
        let named = BTreeSet::from_iter(pages::named_by(&value).unwrap_or_default());
        let unsent = named.difference(&self.current).copied().collect();
        self.send(Write { revision, value, named, unsent, deleted: None }, ctx);
        Ok(())
    }

    /// Sends the next transaction of a write.
    fn send(&mut self, mut write: Write, ctx: &mut Ctx<'_, TerritoryLog>) {
        // The routing service takes transactions of half a message, including the comparison and the read.
        let room = (ctx.message_bytes_max() / 2).saturating_sub(2 * STEP_BYTES);
        let put_bytes = limit!(ctx, PUT_BYTES, 128).min(room / 4 * 3);
        let fits = |used: usize, value: &Blob| used == 0 || used + value.len() + STEP_BYTES <= put_bytes;
        let mut steps = Vec::new();
        let mut used = 0;
        while steps.len() < STEPS_MAX
            && let Some(id) = write.unsent.pop_if(|id| fits(used, &self.pages.0[id]))
        {
            let value = self.pages.0[&id].clone();
            used += value.len() + STEP_BYTES;
            steps.push(Step::Put { key: pages::key(self.log, id), value, lease: 0 });
        }
        if write.unsent.is_empty() && fits(used, &write.value) {
            steps.push(Step::Put { key: Chain::key(self.log), value: write.value.clone(), lease: 0 });
            let most = STEPS_MAX.min(room.saturating_sub(used + write.value.len() + STEP_BYTES) / STEP_BYTES);
            let mut deleted = Vec::new();
            for &id in self.pages.0.keys().filter(|id| !write.named.contains(id)).take(most) {
                steps.push(Step::Delete(Keys::One(pages::key(self.log, id))));
                deleted.push(id);
            }
            write.deleted = Some(deleted);
        }
        let transaction = Chain::if_unchanged(self.log, write.revision, steps);
        self.ticket = self.service.write(Operation::Transact(transaction), 0, ctx);
        self.job = Some(Job::Writing(write));
    }

    fn ask(&mut self, keys: Keys, limit: u64, job: Job, ctx: &mut Ctx<'_, TerritoryLog>) {
        self.ticket = self.service.read(Read { keys, revision: 0, limit, linearizable: true, traced: 0 }, ctx);
        self.job = Some(job);
    }

    pub(super) fn hear(&mut self, reply: component::Reply<Ask>, ctx: &mut Ctx<'_, TerritoryLog>) -> Option<Finished> {
        let ended = self.service.hear(reply, ctx).filter(|ended| ended.ticket == self.ticket)?;
        let job = self.job.take()?;
        let Outcome::Answered(answer) = ended.outcome else { return Some(Finished::Unknown) };
        match (job, answer) {
            (Job::Writing(write), Answer::Done { revision, done: Done::Transacted { held, mut steps } }) => {
                match steps.pop() {
                    _ if held => self.on_written(write, revision, ctx),
                    Some(StepDone::Range(range)) => self.on_head(range, None, ctx),
                    _ => Some(Finished::Failed),
                }
            }
            (Job::Writing(_), Answer::Refused(Refusal::Invalid(why))) => {
                // Pages do not help against a full disk.
                self.is_paged |= InvalidKind::of(&why) == InvalidKind::Oversized;
                Some(Finished::Refused(why))
            }
            (Job::Reading { failed }, Answer::Range(range)) => self.on_head(range, failed, ctx),
            (Job::Loading { head, wanted }, Answer::Range(range)) => {
                for row in &range.rows {
                    self.pages.add(self.log, row);
                }
                if self.pages.0.contains_key(&wanted) {
                    return self.load(head, ctx);
                }
                // A writer may have replaced the head and deleted the page. If the head is unchanged, the list is damaged.
                self.ask(Keys::One(head.key), 0, Job::Reading { failed: Some(head.modified) }, ctx);
                None
            }
            _ => Some(Finished::Failed),
        }
    }

    fn on_written(&mut self, write: Write, revision: u64, ctx: &mut Ctx<'_, TerritoryLog>) -> Option<Finished> {
        let Some(deleted) = &write.deleted else {
            self.send(write, ctx);
            return None;
        };
        if self.current.is_empty() && !write.named.is_empty() {
            ctx.mark(mark!("rls.list_paged", log = self.log));
        }
        self.pages.0.retain(|id, _| !deleted.contains(id));
        self.current = write.named;
        Some(Finished::Written { revision })
    }

    fn on_head(&mut self, mut range: Range, failed: Option<u64>, ctx: &mut Ctx<'_, TerritoryLog>) -> Option<Finished> {
        match range.rows.pop() {
            Some(head) if Some(head.modified) == failed => Some(Finished::Failed),
            Some(head) => self.load(head, ctx),
            None => {
                self.current.clear();
                Some(Finished::Found { chain: Chain::default(), revision: 0 })
            }
        }
    }

    fn load(&mut self, head: Row, ctx: &mut Ctx<'_, TerritoryLog>) -> Option<Finished> {
        match self.pages.join(&head.value) {
            Ok(chain) => {
                self.current = BTreeSet::from_iter(pages::named_by(&head.value).unwrap_or_default());
                self.is_paged |= !self.current.is_empty();
                // Some unneeded pages are remembered for the next write to delete: a failed writer may have left them.
                let mut spare = 0..4 * STEPS_MAX;
                self.pages.0.retain(|id, _| self.current.contains(id) || spare.next().is_some());
                Some(Finished::Found { chain, revision: head.modified })
            }
            Err(Unreadable::Missing { first, count }) => {
                ctx.mark(mark!("rls.pages_read", log = self.log));
                let limit = count.max(STEPS_MAX as u64);
                self.ask(pages::keys_from(self.log, first), limit, Job::Loading { head, wanted: first }, ctx);
                None
            }
            Err(Unreadable::Invalid) => Some(Finished::Failed),
        }
    }
}
