//! Cluster bootstrap: replicas that know one another by slot learn which disk is behind each slot, once.
//!
//! A replica with a new disk keeps sending hellos to all others until one of them tells it which cluster it belongs to.
//! If there is no cluster yet, the replica in slot 0 founds one as soon as all replicas know the same disks, which form
//! the first configuration. So a machine that lost its disk cannot pass for the member that voted: its new disk is in
//! no configuration until the leader adds it.
//!
//! A hello can be older than the loss of a disk. A founder that trusted it could found a second cluster beside the one
//! that its own lost disk had founded. So a hello counts only if it repeats the listener's nonce, which is drawn at
//! each start and whenever a slot reports another disk. The founder also requires that all replicas know the same
//! disks. This proves that there was a time when every disk of the first configuration existed and no replica belonged
//! to a cluster.

use super::disk::Disk;
use super::serving::Serving;
use super::{Member, Phase, Timer};
use crate::raft::{Change, Configuration, MemberId};
use crate::wal::message::Founding;
use component::Ctx;
use contract::plan::Directory;
use contract::{Halt, mark, message};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A replica's identity, and the cluster that it belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The sender.
    pub from: MemberId,
    /// The listener must repeat this for its hello to count; 0 from a replica that has a cluster and needs no reply.
    pub nonce: u64,
    /// The last nonce received from the listener; 0 if there was none.
    pub answers: u64,
    /// All replicas without a cluster that the sender knows, including itself.
    pub knows: BTreeSet<MemberId>,
    /// The sender's cluster; `None` if it has none yet.
    pub founding: Option<Founding>,
}
message!(Hello = "consensus.hello/2");

/// A replica whose disk belongs to no cluster yet.
#[derive(Clone, Debug)]
pub(super) struct Bootstrap {
    me: MemberId,
    /// Others must repeat this for their hellos to count.
    nonce: u64,
    /// The other replicas, by slot.
    peers: BTreeMap<u32, Peer>,
    /// The founding that is being made durable.
    chosen: Option<Founding>,
}

/// Another replica, as its hellos describe it.
#[derive(Clone, Debug, Default)]
struct Peer {
    /// The nonce of its last hello, which this replica repeats.
    nonce: u64,
    /// Its last hello that repeated this replica's nonce.
    confirmed: Option<Hello>,
}

/// The effect of a hello on a [`Bootstrap`].
#[derive(Debug, PartialEq, Eq)]
struct Receipt {
    /// The hello repeats the current nonce, so it is recent enough to trust.
    counts: bool,
    /// This replica's own hellos have changed, and should be sent at once.
    is_news: bool,
}

impl Bootstrap {
    pub(super) fn new(me: u32, disk: u64, nonce: u64) -> Self {
        Bootstrap { me: MemberId { slot: me, disk }, nonce, peers: BTreeMap::new(), chosen: None }
    }

    /// All replicas whose hellos count, including this one.
    fn known(&self) -> BTreeSet<MemberId> {
        let others = self.peers.values().filter_map(|peer| peer.confirmed.as_ref());
        others.map(|hello| hello.from).chain([self.me]).collect()
    }

    fn hello(&self, to: u32) -> Hello {
        let answers = self.peers.get(&to).map_or(0, |peer| peer.nonce);
        Hello { from: self.me, nonce: self.nonce, answers, knows: self.known(), founding: None }
    }

    /// Records another replica's hello. `next_nonce` replaces the nonce if the hello shows that a disk was lost.
    fn hear(&mut self, hello: &Hello, next_nonce: u64) -> Receipt {
        let peer = self.peers.entry(hello.from.slot).or_default();
        let has_new_nonce = peer.nonce != hello.nonce;
        peer.nonce = hello.nonce;
        if hello.answers != self.nonce {
            return Receipt { counts: false, is_news: has_new_nonce };
        }
        let is_news = has_new_nonce || peer.confirmed.is_none();
        match &mut peer.confirmed {
            Some(earlier) if earlier.from != hello.from => {
                // One of the two disks is gone, and earlier hellos may be from it: all replicas must confirm theirs.
                self.nonce = next_nonce;
                self.peers.clear();
                return Receipt { counts: false, is_news: true };
            }
            // Under one nonce a replica forgets nobody, so a delayed hello must not shrink the set.
            Some(earlier) if earlier.nonce == hello.nonce => earlier.knows.extend(&hello.knows),
            _ => peer.confirmed = Some(hello.clone()),
        }
        Receipt { counts: true, is_news }
    }

    /// The first configuration, if this replica is the founder and all know the same disks.
    fn genesis(&self, count: usize) -> Option<Configuration> {
        let voters = self.known();
        let agrees = |peer: &Peer| peer.confirmed.as_ref().is_some_and(|hello| hello.knows == voters);
        let is_ready = self.me.slot == 0 && voters.len() == count && self.peers.values().all(agrees);
        is_ready.then(|| Configuration { voters, learners: BTreeSet::new() })
    }
}

impl Member {
    /// No peer can refill an only member, so it would replace a damaged store with an empty one.
    pub(super) fn check_not_damaged(&self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.config.peers.len() > 1 {
            return Ok(());
        }
        match ctx.disk().list(".")?.iter().find(|name| name.ends_with("-damaged")) {
            None => Ok(()),
            Some(name) => Err(Halt::new(format!(
                "the only member's log is damaged: restore a backup, or move {name} away to start with an empty store"
            ))),
        }
    }

    /// Sends hellos to all others until this member is in the configuration and hears a leader.
    pub(super) fn broadcast_hello(&mut self, ctx: &mut Ctx<'_, Self>) {
        if let Phase::Serving(serving) = &mut self.phase {
            // A follower that hears its leader never ticks, so this is its only periodic timer.
            serving.forget_abandoned(ctx.now());
        }
        for slot in (0..self.config.peers.len() as u32).filter(|slot| *slot != self.config.me) {
            let hello = match &self.phase {
                Phase::Founding(bootstrap) => bootstrap.hello(slot),
                // A member that was replaced while it was away is not told, and only notices the silence.
                Phase::Serving(serving) if !serving.is_member() || !serving.raft.hears_leader(ctx.now()) => {
                    serving.hello(0)
                }
                _ => {
                    // This replica may be removed later, and must then introduce itself again.
                    ctx.set_timer(Timer::Hello, self.config.tuning.longest_election() * 4);
                    return;
                }
            };
            self.send_hello(slot, hello, ctx);
        }
        ctx.set_timer(Timer::Hello, self.config.tuning.longest_election());
        self.try_bootstrap(ctx);
    }

    /// The founding is durable. The others are told only now, since a crash could have taken it back, and at once,
    /// since this disk may be its only record.
    pub(super) fn on_founded(&mut self, ctx: &mut Ctx<'_, Self>) {
        if let Phase::Founding(bootstrap) = &self.phase {
            for &slot in bootstrap.peers.keys() {
                let founding = bootstrap.chosen.clone();
                let hello = Hello { nonce: 0, knows: BTreeSet::new(), founding, ..bootstrap.hello(slot) };
                self.send_hello(slot, hello, ctx);
            }
        }
        self.disk = Disk::open(&self.config, ctx);
    }

    fn send_hello(&self, slot: u32, hello: Hello, ctx: &mut Ctx<'_, Self>) {
        ctx.send(Directory::known(self.config.peers[slot as usize].process()), hello);
    }

    pub(super) fn on_hello(&mut self, hello: Hello, ctx: &mut Ctx<'_, Self>) {
        let from = hello.from;
        if from.slot as usize >= self.config.peers.len() || from.slot == self.config.me {
            ctx.mark(mark!("member.stranger"));
            return;
        }
        match &mut self.phase {
            Phase::Serving(serving) => {
                serving.on_newcomer(&hello);
                if hello.founding.is_none() {
                    let answer = serving.hello(hello.nonce);
                    self.send_hello(from.slot, answer, ctx);
                }
            }
            Phase::Founding(bootstrap) if bootstrap.chosen.is_none() => {
                let Receipt { counts, is_news } = bootstrap.hear(&hello, ctx.random().max(1));
                match hello.founding {
                    Some(founding) if counts => {
                        let founder = founding.genesis.voters.contains(&bootstrap.me);
                        ctx.mark(if founder { mark!("member.joined") } else { mark!("member.came_with_a_new_disk") });
                        bootstrap.chosen = Some(founding.clone());
                        self.disk.found(founding, ctx);
                    }
                    _ if is_news => self.broadcast_hello(ctx),
                    _ => self.try_bootstrap(ctx),
                }
            }
            Phase::Founding(_) | Phase::Opening => {}
        }
    }

    /// Founds the cluster if this replica is the founder and knows that there is none yet.
    fn try_bootstrap(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Phase::Founding(bootstrap) = &mut self.phase else { return };
        if bootstrap.chosen.is_some() {
            return;
        }
        if let Some(genesis) = bootstrap.genesis(self.config.peers.len()) {
            let founding = Founding { cluster: ctx.random().max(1), genesis };
            ctx.mark(mark!("member.founded"));
            bootstrap.chosen = Some(founding.clone());
            self.disk.found(founding, ctx);
        }
    }
}

impl Serving {
    /// A hello that repeats the listener's nonce, `answers`.
    pub(super) fn hello(&self, answers: u64) -> Hello {
        let founding = Some(self.founding.clone());
        Hello { from: self.raft.me(), nonce: 0, answers, knows: BTreeSet::new(), founding }
    }

    /// Remembers a replica that said hello and is not in the configuration.
    pub(super) fn on_newcomer(&mut self, hello: &Hello) {
        let ours = hello.founding.as_ref().is_none_or(|founding| founding.cluster == self.founding.cluster);
        if ours && !self.raft.configuration().has(hello.from) {
            self.newcomers.insert(hello.from.slot, hello.from);
        }
    }

    /// A leader adds the new disks of known machines, and promotes learners that have caught up.
    pub(super) fn repair_configuration(&mut self, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        if !self.raft.leads() {
            self.newcomers.clear();
            return Ok(());
        }
        let configuration = self.raft.configuration();
        // A late hello from a lost disk must not evict its successor. A disk that is really new says hello again.
        self.newcomers.retain(|slot, member| !configuration.has(*member) && !self.raft.hears_slot(*slot, ctx.now()));
        let replaced = self.newcomers.values().find_map(|new| {
            let old = configuration.all().find(|old| old.slot == new.slot)?;
            // Keeps at least a majority of the founding voters.
            let spare =
                !configuration.voters.contains(&old) || configuration.voters.len() > self.founding.genesis.majority();
            spare.then_some(Change::Replace { old, new: *new })
        });
        let learner = configuration.learners.first().map(|learner| Change::Promote(*learner));
        let Some(change) = replaced.or(learner) else { return Ok(()) };
        if self.step(ctx, |raft, io| raft.change(change, io))?.is_ok() {
            self.ticket = None;
            let promoted = matches!(change, Change::Promote(_));
            ctx.mark(if promoted { mark!("member.promoted") } else { mark!("member.replaced") });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_hello_takes_nothing_back() {
        let members = [0, 1].map(|slot| MemberId { slot, disk: 7 });
        let mut founder = Bootstrap::new(0, 7, 100);
        let hello = |knows: &[MemberId]| Hello {
            from: members[1],
            nonce: 200,
            answers: 100,
            knows: knows.iter().copied().collect(),
            founding: None,
        };
        assert_eq!(founder.hear(&hello(&members), 1), Receipt { counts: true, is_news: true });
        assert!(founder.genesis(2).is_some());
        assert_eq!(founder.hear(&hello(&members[1..]), 1), Receipt { counts: true, is_news: false });
        assert!(founder.genesis(2).is_some());
        // With another nonce, the replica has begun anew, and may have lost what it knew.
        let anew = Hello { nonce: 201, ..hello(&members[1..]) };
        founder.hear(&Hello { answers: 0, ..anew.clone() }, 1);
        founder.hear(&anew, 1);
        assert!(founder.genesis(2).is_none());
    }
}
