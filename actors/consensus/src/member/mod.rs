//! A member: one replica of the service, its peers, its clients and its append process.
//!
//! ```text
//!            the disk is read        the disk belongs to a cluster
//!   Opening ------------------> Founding ------------------------> Serving
//!      ^                                                              |
//!      +--------------------- the append process restarted -----------+
//! ```
//!
//! A member never syncs the disk. It sends writes to the append process of its node, so heartbeats continue while a
//! sync hangs. If that process restarts, the member starts over from what the disk then holds.
//!
//! To follow a write: `requests.rs` proposes it to Raft, `serving.rs` sends Raft's messages, and `disk.rs` its writes.
//! Once the entry is committed, `applying.rs` applies it to the store and replies. Reads and watches are in `waiting.rs`.

pub mod admin;
pub mod change;
pub mod founding;

mod applying;
mod backlog;
mod disk;
mod facts;
mod forwarding;
mod leases;
mod logged;
mod minority;
mod outgoing;
mod outlines;
mod refusals;
mod relay;
mod requests;
mod serving;
mod snapshots;
mod space;
mod transfers;
mod waiting;

use crate::planted::Planted;
use crate::raft::{Envelope, Tuning};
use crate::rcs::limits::ITEM_BYTES;
use crate::rcs::message::{Answer, Ask};
use crate::rcs::{Limits, bulk};
use crate::wal::message::Request;
use component::config::Place;
use component::{Ctx, Service, Settings, To};
use contract::knobs::Knob;
use contract::plan::PlanError;
use contract::{Addr, Duration, Halt, mark};
use disk::{Disk, Event};
use founding::{Bootstrap, Hello};
pub use outlines::Restored;
use serving::Serving;
pub use space::{Full, SpaceLacking};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use transfers::Caller;

component::config! {
    /// Configuration of a member.
    pub struct Config {
        me: u32 = index(),
        /// By slot, including this member.
        peers: Vec<Addr<Envelope>> = at("rcs", "member"),
        log: To<Request> = here("log"),
        tuning: Tuning = part(),
        writes: usize = count(2, 1..=16, "the most writes in flight to the write-ahead log"),
        log_retry: Duration = millis(200, 20..=5_000, "time until a request to the write-ahead log is retried"),
        snapshot_entries: u64 = count(1_000, 10..=1_000_000, "entries between two snapshots; a large store waits for more"),
        poll: Duration = millis(2_000, 100..=10_000, "the longest wait of a watch before it gets a reply without changes"),
        polls: usize = count(256, 8..=65_536, "the most waiting watches; further ones must try another member"),
        reads: usize = count(256, 8..=65_536, "the most unconfirmed reads; further ones must try another member"),
        history: u64 = count(10_000, 20..=1_000_000, "revisions that the store keeps"),
        sessions: usize = count(1_024, 16..=65_536, "sessions that the store keeps"),
        answer_bytes: usize = bytes(262_144, 16_384..=393_216, "the most bytes of data in a reply; a value may have half"),
        /// The node's etcd server reads it too.
        etcd_guard: bool = flag(true, "whether etcd clients and `rcs::Client` protect the keys of components"),
        roles: RoleNames = part(),
        planted: Planted = planted(),
    }
}

/// The names of the cluster's roles, in order.
#[derive(Clone, Debug, Default)]
pub struct RoleNames(Vec<String>);

impl Settings for RoleNames {
    fn knobs() -> Vec<Knob> {
        Vec::new()
    }

    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        let roles: BTreeSet<&str> = place.site.directory.entries().iter().map(|entry| entry.role).collect();
        Ok(RoleNames(roles.into_iter().map(str::to_owned).collect()))
    }
}

impl Config {
    /// The limits that this member gives the store when it leads; see [`logged`].
    fn limits(&self, payload_max: usize) -> Limits {
        let &Config { history, sessions, .. } = self;
        let default = Limits::default();
        let answer_bytes = self.answer_bytes.min(payload_max);
        Limits {
            value_bytes: (answer_bytes / 2).min(answer_bytes - default.key_bytes - ITEM_BYTES),
            request_bytes: default.request_bytes.min(payload_max),
            answer_bytes,
            history,
            sessions,
            ttl_least_ms: 100,
            ..default
        }
    }

    /// How long a leader waits for the renewal of a lease of `ttl_ms` milliseconds. It adds a margin, since its clock
    /// may run faster than the holder's.
    pub(super) fn lease_timeout(&self, ttl_ms: u64) -> Duration {
        let margin = ttl_ms.saturating_mul(self.tuning.drift_ppm) / 1_000_000;
        Duration::from_millis(ttl_ms.saturating_add(margin).saturating_add(1))
    }
}

/// The most data that a member puts into a message. Half is left for the encoding.
fn payload_max(ctx: &Ctx<'_, Member>) -> usize {
    // A row with the longest key must fit.
    (ctx.message_bytes_max() / 2).max(1_280)
}

component::hears! {
    /// Messages that a member receives.
    pub enum Heard {
        /// From other members.
        Peer(Envelope),
        /// From replicas that look for their cluster.
        Hello(Hello),
        /// From the append process.
        Log(component::Reply<Request>),
        /// From clients.
        Client(component::Request<Ask>),
        /// The leader's replies to forwarded client requests.
        Relayed(component::Reply<Ask>),
        /// From operators.
        Admin(component::Request<admin::Ask>),
        /// From clients with large requests or replies.
        Bulk(component::Request<bulk::Step>),
        /// From operators, with tickets.
        Change(component::Request<change::Request>),
        /// The leader's reply to a forwarded step.
        Progress(component::ReplyMessage<bulk::Step>),
        /// From a member whose disk is full.
        Full(Full),
        /// From another member, after a restore.
        Restored(Restored),
        /// From an operator who wants to take another member away.
        Space(component::Request<SpaceLacking>),
    }
}

/// The member's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The core's next deadline.
    Raft,
    /// Time to send the next hello.
    Hello,
    /// A lease has run out by the leader's clock.
    Lease,
    /// A read or a watch has waited long enough, or the next slice of work is due.
    Wait,
}

/// One replica.
#[derive(Clone, Debug)]
pub struct Member {
    config: Arc<Config>,
    disk: Disk,
    phase: Phase,
    received: VecDeque<admin::Received>,
}

/// How far the member's start has come.
#[derive(Clone, Debug)]
enum Phase {
    Opening,
    Founding(Box<Bootstrap>),
    Serving(Box<Serving>),
}

impl Service for Member {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        assert!((config.me as usize) < config.peers.len(), "a member has a place among its peers");
        Ok(Member {
            config: Arc::clone(config),
            disk: Disk::open(config, ctx),
            phase: Phase::Opening,
            received: VecDeque::new(),
        })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match (heard, &mut self.phase) {
            (Heard::Log(answer), _) => self.on_disk(answer, ctx)?,
            (Heard::Hello(hello), _) => self.on_hello(hello, ctx),
            (Heard::Admin(component::Request { call, question }), _) => self.on_admin(call, question, ctx)?,
            (Heard::Client(component::Request { call, question }), Phase::Serving(serving)) => {
                serving.on_client(Caller::Plain(call), bulk::Request::Plain(question), ctx)?;
            }
            (Heard::Client(asked), _) => asked.call.reply(Answer::Retry { leader: None }, ctx),
            (Heard::Bulk(asked), Phase::Serving(serving)) => serving.on_bulk_step(asked.call, asked.question, ctx)?,
            (Heard::Bulk(asked), _) => asked.call.reply(bulk::Progress::Retry { leader: None }, ctx),
            (Heard::Peer(envelope), Phase::Serving(serving)) => serving.on_peer(envelope, ctx)?,
            (Heard::Relayed(answer), Phase::Serving(serving)) => serving.on_relayed(answer, ctx),
            (Heard::Change(asked), _) => self.on_change(asked.call, asked.question, ctx)?,
            (Heard::Progress(answer), Phase::Serving(serving)) => serving.on_progress(answer, ctx),
            (Heard::Full(full), Phase::Serving(serving)) => serving.on_full(&full, ctx.now()),
            (Heard::Restored(restored), Phase::Serving(serving)) => serving.on_restored(restored),
            (Heard::Space(asked), Phase::Serving(serving)) => asked.call.reply(serving.lacking_bytes(ctx), ctx),
            (
                Heard::Space(_)
                | Heard::Peer(_)
                | Heard::Relayed(_)
                | Heard::Progress(_)
                | Heard::Full(_)
                | Heard::Restored(_),
                _,
            ) => {}
        }
        self.finish_event(ctx)
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match (timer, &mut self.phase) {
            (Timer::Hello, _) => self.broadcast_hello(ctx),
            (Timer::Raft, Phase::Serving(serving)) => serving.tick(ctx)?,
            (Timer::Lease, Phase::Serving(serving)) => serving.expire_leases(ctx)?,
            (Timer::Wait, Phase::Serving(serving)) => {
                serving.resume(ctx)?;
                serving.expire_waits(ctx)?;
            }
            _ => {}
        }
        self.finish_event(ctx)
    }
}

impl Member {
    fn on_disk(&mut self, answer: component::Reply<Request>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match (self.disk.hear(answer, ctx), &mut self.phase) {
            (Event::Loaded { disk, founding, recovered }, _) => {
                self.phase = match founding {
                    Some(founding) => {
                        let serving = Serving::new(&self.config, disk, founding, *recovered, ctx)?;
                        Phase::Serving(Box::new(serving))
                    }
                    None => {
                        self.check_not_damaged(ctx)?;
                        Phase::Founding(Box::new(Bootstrap::new(self.config.me, disk, ctx.random().max(1))))
                    }
                };
                self.broadcast_hello(ctx);
            }
            (Event::Founded, _) => self.on_founded(ctx),
            (Event::Saved(seq), Phase::Serving(serving)) => serving.step(ctx, |raft, io| raft.saved(seq, io))?,
            (Event::Staged(index), Phase::Serving(serving)) => serving.snapshots.note_staged(index),
            (Event::Ended, _) => self.restart_from_disk(ctx),
            (Event::None | Event::Saved(_) | Event::Staged(_), _) => {}
        }
        Ok(())
    }

    /// The append process has ended the session. It is unknown which writes in flight are durable, so the member drops
    /// its state and reads the disk again, as after a crash.
    fn restart_from_disk(&mut self, ctx: &mut Ctx<'_, Self>) {
        ctx.mark(mark!("member.began_anew"));
        for timer in [Timer::Raft, Timer::Hello, Timer::Lease, Timer::Wait] {
            ctx.cancel_timer(timer);
        }
        self.disk = Disk::open(&self.config, ctx);
        self.phase = Phase::Opening;
    }

    /// Ends an event: reports readiness, and sends pending writes to the append process, a few at a time.
    fn finish_event(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Phase::Serving(serving) = &mut self.phase else { return Ok(()) };
        serving.check_space(ctx)?;
        serving.report_readiness(ctx);
        // This may complete a snapshot, which the writes below then include.
        if let Some(page) = serving.next_page(ctx) {
            self.disk.stage(page, ctx);
        }
        // While the disk is busy, entries collect in Raft's log and then share one sync.
        while let Some((seq, write, snapshot)) = serving.next_write() {
            let unwritten = snapshot.filter(|snapshot| !serving.snapshots.is_written(snapshot.meta.at.index));
            self.disk.write(seq, write, unwritten.as_ref(), ctx);
        }
        serving.schedule_slice(ctx);
        Ok(())
    }
}
