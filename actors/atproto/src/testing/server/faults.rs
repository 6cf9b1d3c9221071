//! The faults that the workload `mishaps` injects into a server, and the replies that consumers need to recover.

use super::account::Status;
use super::repository::Envelope;
use super::{Entry, Server, address, date, encode};
use crate::fact::{self, BY_SERVER, id};
use crate::identity::syntax::Datetime;
use crate::message::{Batch, Change, Subscribe, Write};
use crate::repair::ChunkRequest;
use crate::stream::status::StatusRequest;
use crate::stream::{outlet, parts};
use crate::testing::oracles::accounts::{Fact, Notice};
use crate::testing::workload::mishaps::{Mishap, UNRESOLVABLE};
use crate::wire::car::write_car;
use crate::wire::frame::{AccountEvent, COMMIT_BLOCKS_BYTES_MAX, CommitEvent, IdentityEvent};
use crate::wire::{Blocks, Cid, Frame};
use component::{Ctx, Request};
use contract::{Blob, Duration, Halt, Time, mark};
use std::collections::BTreeSet;

/// An event that will be lost is numbered downwards from here. No later one catches up with it, so a consumer that has seen it
/// always gets `FutureCursor`.
const LOST_SEQ: u64 = 1 << 40;
/// Bad responses end after this time. Otherwise a client that backs off would draw them out beyond the end of the faults.
const BAD_FOR: Duration = Duration::from_secs(10);

/// The lasting effects of injected faults.
#[derive(Clone, Debug, Default)]
pub(super) struct Faults {
    /// Connections that have ended in a rollback.
    pub(super) closed: BTreeSet<u64>,
    /// Whether commits carry the records that they replace or delete.
    carries: bool,
    /// How many of the next events expire unread.
    pub(super) expiring: u64,
    /// The commits that were sent while their accounts were inactive.
    pub(super) careless: BTreeSet<u64>,
    /// The accounts of those commits.
    pub(super) careless_accounts: BTreeSet<String>,
    /// Whether the next event is left out silently.
    pub(super) is_omitting: bool,
    /// How many of the next HTTP responses are errors, cut off or forged.
    pub(super) bad_responses: u64,
    pub(super) bad_until: Time,
    /// The forged commit that `getLatestCommit` has last named, for `getBlocks`.
    pub(super) forged_commit: Option<(Cid, Blob)>,
}

impl Server {
    /// Injects a fault into a random account, and returns that account; `None` if it is inactive or changing.
    pub(super) fn inject(&mut self, mishap: Mishap, ctx: &mut Ctx<'_, Self>) -> Result<Option<String>, Halt> {
        let account = ctx.random_below(self.accounts.len() as u64) as u32;
        let is_usable = |it: &&super::Account| it.status == Status::Active && it.plan.is_none();
        let Some(own) = self.accounts.values().nth(account as usize).filter(is_usable).map(|it| it.did.clone()) else {
            return Ok(None);
        };
        let seq = self.outlet.seq() + 1;
        let time = &*date(ctx);
        let off = |did: &str, status| {
            Frame::Account(AccountEvent { seq, did, time, active: false, status: Some(status) }).encode().into()
        };
        match mishap {
            // A record has at most 1 MB.
            Mishap::Large { bytes } => self.post(account, &[bytes / 2; 2], ctx)?,
            Mishap::Burst { commits } => (0..commits as u32).try_for_each(|n| self.post(account + n, &[0], ctx))?,
            Mishap::Unresolvable => {
                self.write(vec![Entry::Noise(off(&format!("did:web:a{account}{UNRESOLVABLE}"), "deactivated"))], ctx)?;
            }
            Mishap::Foreign { did: Some(did) } if !self.accounts.contains_key(&did) => {
                let hint = Frame::Identity(IdentityEvent { seq: seq + 1, did: &did, time, handle: Some("mine.test") });
                self.write(vec![Entry::Noise(off(&did, "suspended")), Entry::Noise(hint.encode().into())], ctx)?;
            }
            Mishap::Reactivation if self.config.forged == 0 => {
                self.write(vec![Entry::Sent(off(&own, "deactivated")), Entry::Activated(own.clone())], ctx)?;
                self.post(account, &[0], ctx)?;
            }
            Mishap::Purge if !self.revived.contains(&own) => {
                self.post(account, &[0], ctx)?;
                // Another account's commit may come between the purged one and the deletion.
                self.post(account + 1, &[0], ctx)?;
                self.announce(&own, false, Some("deleted"), ctx)?;
                self.write(vec![Entry::Purged(own.clone())], ctx)?;
            }
            Mishap::Restore => {
                ctx.emit(Fact::WentBack { server: address(self.config.index) });
                self.backup = Some(self.outlet.clone());
                let lost = Frame::Identity(IdentityEvent { seq: LOST_SEQ - seq, did: &own, time, handle: None });
                self.sent(lost.encode().into(), false, ctx);
                self.outlet.tell(seq - 1, ctx);
            }
            Mishap::Rollback => {
                self.roll_back(&own, ctx)?;
                for nth in 0..ctx.random_below(5) as u32 {
                    self.post(account + nth, &[0], ctx)?;
                }
            }
            Mishap::Carry => self.faults.carries = true,
            Mishap::Gap if !self.past.awaits_commit => {
                self.write(vec![Entry::Expiring(1 + ctx.random_below(5))], ctx)?;
            }
            Mishap::BrokenChain => self.break_chain(&own, ctx)?,
            Mishap::BadResponses => {
                self.faults.bad_responses = 1 + ctx.random_below(3);
                self.faults.bad_until = ctx.now() + BAD_FOR;
            }
            _ => {}
        }
        Ok(Some(own))
    }

    /// Makes two commits. Either consumers miss the first one, or the repository loses it as in a restore.
    fn break_chain(&mut self, did: &str, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let is_omitted = ctx.random_below(2) == 0;
        let (key, _) = self.account(did).signer();
        let mut repository = self.accounts[did].repository.clone();
        let time = date(ctx);
        let mut rev = repository.rev();
        let mut entries = Vec::from_iter(is_omitted.then_some(Entry::Omitting));
        for seq in self.outlet.seq() + 1..=self.outlet.seq() + 2 {
            let mut writes = Vec::new();
            for text in [None, Some(format!("{:016x}", ctx.random()))] {
                writes.push((format!("app.bsky.feed.post/{}", ctx.random_below(4)), text));
            }
            rev = self.rev(Some(rev), ctx);
            let prepared = repository.prepare(&encode(writes), rev, &key, Envelope { seq, did, time: &time });
            let (message, _) = prepared.unwrap_or_else(|error| unreachable!("the paths are valid: {error}"));
            if is_omitted && let Ok(Frame::Commit(event)) = Frame::decode(&message) {
                repository.take(&event);
            }
            entries.push(Entry::Sent(message.into()));
        }
        self.write(entries, ctx)
    }

    /// Puts an event on the stream, unless a mishap loses it.
    pub(super) fn publish(&mut self, seq: u64, message: Blob, ctx: &mut Ctx<'_, Self>) {
        let is_omitted = std::mem::take(&mut self.faults.is_omitting);
        // An event that is not in the log must not count, or a restart would lose other events.
        if !is_omitted && self.faults.expiring == 0 || self.backup.is_some() {
            if self.past.awaits_commit {
                self.past.awaits_commit = !matches!(Frame::decode(&message), Ok(Frame::Commit(_)));
            }
            return self.add_to_window(seq, message, ctx);
        }
        let server = address(self.config.index);
        if let Ok(Frame::Commit(event)) = Frame::decode(&message) {
            ctx.emit(withdrawn(&server, &event, "lost"));
        }
        if !is_omitted {
            self.faults.expiring -= 1;
            ctx.emit(Fact::WentBack { server });
            self.add_to_window(seq, outlet::outdated(outlet::TOO_OLD), ctx);
        }
    }

    /// Also tells the oracle which events no consumer can get any more.
    fn add_to_window(&mut self, seq: u64, message: Blob, ctx: &mut Ctx<'_, Self>) {
        let gone = self.outlet.gone();
        self.outlet.add(seq, message, &self.config.outlet);
        if self.outlet.gone() > gone {
            ctx.mark(mark!("server.left_window", server = self.config.index, seq = self.outlet.gone()));
        }
    }

    /// Lets a commit of an inactive account expire with the deactivation. It is signed, so nothing else shows that it is wrong.
    pub(super) fn expire_careless_commits(&mut self) {
        if self.faults.careless.is_empty() {
            return;
        }
        let mut deactivated = BTreeSet::new();
        let careless = &self.faults.careless;
        self.outlet.retain(|message| match Frame::decode(message) {
            Ok(Frame::Account(event)) if !event.active => {
                deactivated.insert(event.did.to_owned());
                true
            }
            Ok(Frame::Commit(event)) => !careless.contains(&id(&event.commit)) || deactivated.contains(event.repo),
            _ => true,
        });
    }

    /// Sends events to the consumers that wait, and loses them, so that their numbers are used again.
    fn roll_back(&mut self, did: &str, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.emit(Fact::WentBack { server: address(self.config.index) });
        self.write(vec![Entry::Closed(self.outlet.connections())], ctx)?;
        // A restore takes time, so what follows it has a later date.
        let time = Datetime::new(ctx.wall().0 / 1_000 - 1_000).map_or_default(|date| date.to_string());
        let mut lost = self.outlet.clone();
        for _ in 0..=ctx.random_below(3) {
            let seq = lost.seq() + 1;
            let event = Frame::Identity(IdentityEvent { seq, did, time: &time, handle: None });
            self.report(&event, seq, ctx);
            lost.add(seq, event.encode().into(), &self.config.outlet);
        }
        lost.keep_alive(ctx);
        Ok(())
    }

    /// Serves the stream, or reports a lost connection as the gateway to real servers does.
    pub(super) fn serve(&mut self, ask: &Request<Subscribe>, ctx: &mut Ctx<'_, Self>) {
        if ask.question.cursor == Some(0) && ChunkRequest::of(&ask.question).is_none() {
            self.report_expired(ctx);
        }
        if let Some(request) = ChunkRequest::of(&ask.question) {
            ask.call.reply(self.chunk(request, ctx).into(), ctx);
        } else if self.faults.closed.contains(&ask.question.connection) {
            let cursor = ask.question.cursor.map_or(0, parts::plain);
            ask.call.reply(Batch { messages: vec![parts::reconnected()], cursor }, ctx);
        } else if ask.question.cursor == Some(0) && self.past.expired > 0 {
            // The reference server makes no exception for the cursor 0.
            ask.call.reply(Batch { messages: vec![outlet::outdated(outlet::TOO_OLD)], cursor: self.past.expired }, ctx);
        } else if ask.question.cursor == Some(0) && self.outlet.oldest().is_none() && self.outlet.gone() > 0 {
            // No event is left whose number would show that others came before it.
            ask.call
                .reply(Batch { messages: vec![outlet::outdated(outlet::TOO_OLD)], cursor: self.outlet.gone() }, ctx);
        } else {
            self.outlet.serve(ask, &self.config.outlet, ctx);
        }
    }

    /// Adds the records that a commit replaces or deletes, after [`Mishap::Carry`].
    pub(super) fn pad(&self, message: Vec<u8>) -> Blob {
        if self.faults.carries
            && let Ok(Frame::Commit(event)) = Frame::decode(&message)
            && let Ok(blocks) = Blocks::read(event.blocks)
        {
            let stored = self.accounts[event.repo].repository.blocks();
            let mut all: Vec<_> = blocks.iter().collect();
            all.extend(event.ops.iter().filter_map(|op| op.prev).map(|cid| (cid, &stored[&cid][..])));
            let blocks = write_car(&event.commit, all.iter().map(|(cid, block)| (cid, *block)));
            if blocks.len() <= COMMIT_BLOCKS_BYTES_MAX {
                return Frame::Commit(CommitEvent { blocks: &blocks, ..event }).encode().into();
            }
        }
        message.into()
    }

    /// Commits a record of about each size.
    fn post(&mut self, account: u32, sizes: &[u64], ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let record = |size: &u64| {
            let text = format!("{:016x}", ctx.random()).repeat(1 + *size as usize / 16);
            (format!("app.bsky.feed.post/{}", ctx.random_below(20)), Some(text))
        };
        let change = Change::Records(sizes.iter().map(record).collect());
        self.change(Write { account, change }, ctx).map(drop)
    }

    /// Removes an account's commits from the stream, as the reference server does after a deletion.
    pub(super) fn purge(&mut self, did: &str, ctx: &mut Ctx<'_, Self>) {
        let server = address(self.config.index);
        self.outlet.retain(|message| match Frame::decode(message) {
            Ok(Frame::Commit(event)) if event.repo == did => {
                ctx.emit(withdrawn(&server, &event, "deleted"));
                false
            }
            _ => true,
        });
    }

    /// Loses what was sent since the backup, if there is one.
    pub(super) fn go_back(&mut self, ctx: &mut Ctx<'_, Self>) {
        if let Some(backup) = self.backup.take() {
            std::mem::replace(&mut self.outlet, backup).keep_alive(ctx);
        }
    }

    /// After a commit of an inactive account, the server does not say: once the account is active, it would vouch for that commit.
    pub(super) fn status(&self, request: StatusRequest<'_>, ctx: &mut Ctx<'_, Self>) -> Batch {
        let is_active = self.accounts.get(request.did).is_some_and(|account| account.status == Status::Active);
        let vouches = is_active && !self.faults.careless_accounts.contains(request.did);
        if !vouches {
            let (server, did) = (address(self.config.index), request.did.to_owned());
            ctx.mark(mark!("server.status_denied", server = server, did = did, seq = self.outlet.seq()));
        }
        let reply = request.reply(vouches, &date(ctx));
        let events = reply.messages.iter().filter_map(|message| Frame::decode(message).ok());
        for event in events {
            self.report(&event, 0, ctx);
        }
        reply
    }

    pub(super) fn report(&self, event: &Frame<'_>, seq: u64, ctx: &mut Ctx<'_, Self>) {
        if let Some(Notice { did, what, .. }) = Notice::of(event) {
            ctx.emit(Fact::Announced { server: address(self.config.index), seq, did, what });
        }
    }
}

/// The fact that a commit is not on its server's stream.
fn withdrawn(server: &str, event: &CommitEvent<'_>, why: &str) -> fact::Fact {
    fact::Fact::Refused {
        by: BY_SERVER.to_owned(),
        server: server.to_owned(),
        did: event.repo.to_owned(),
        rev: event.rev.to_owned(),
        commit: id(&event.commit),
        why: why.to_owned(),
    }
}
