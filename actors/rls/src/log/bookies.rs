//! Which bookies can be used: what a log knows of their disks and health.

use crate::chain::{Member, are_related};
use contract::{Duration, Time};
use std::ops::RangeInclusive;

/// The bookies, by slot.
#[derive(Clone, Debug)]
pub(super) struct Bookies(Vec<Peer>);

#[derive(Clone, Copy, Debug)]
struct Peer {
    /// Its disk, if it has ever answered.
    disk: Option<u64>,
    /// It takes records, and no request has failed since it said so.
    up: bool,
    /// It has answered the last greeting, but has no room for records.
    full: bool,
    /// When it last said that it takes records.
    heard: Time,
}

impl Bookies {
    /// All bookies count as down until they reply.
    pub fn new(count: usize, now: Time) -> Self {
        Bookies(vec![Peer { disk: None, up: false, full: false, heard: now }; count])
    }

    /// A bookie can keep records on this disk.
    pub fn set_up(&mut self, slot: usize, disk: u64, now: Time) {
        self.0[slot] = Peer { disk: Some(disk), up: true, full: false, heard: now };
    }

    /// A bookie did not answer in time, or has another disk than expected.
    pub fn set_failed(&mut self, slot: usize) {
        self.0[slot].up = false;
    }

    /// A bookie serves the records on this disk, but takes no more.
    pub fn set_full(&mut self, slot: usize, disk: u64) {
        self.0[slot] = Peer { disk: Some(disk), up: false, full: true, ..self.0[slot] };
    }

    /// A bookie did not answer a greeting.
    pub fn set_silent(&mut self, slot: usize) {
        self.0[slot].full = false;
    }

    /// Whether the member serves its records.
    pub fn is_readable(&self, member: Member) -> bool {
        self.0.get(member.slot as usize).is_some_and(|peer| (peer.up || peer.full) && peer.disk == Some(member.disk))
    }

    /// Whether the bookie replies, under any disk id. After damage it still has most records of its former id.
    pub fn replies(&self, slot: u32) -> bool {
        self.0.get(slot as usize).is_some_and(|peer| peer.up || peer.full)
    }

    /// How many bookies reply, full or not.
    pub fn replying(&self) -> usize {
        self.replying_slots().count()
    }

    /// The slots of those bookies.
    pub fn replying_slots(&self) -> impl Iterator<Item = u32> {
        (0..self.0.len() as u32).filter(|slot| self.replies(*slot))
    }

    /// Whether some bookie has no room for records.
    pub fn any_full(&self) -> bool {
        self.0.iter().any(|peer| peer.full)
    }

    /// Whether only full disks keep `quorum` bookies from taking records.
    pub fn lack_space(&self, quorum: usize) -> bool {
        let up = self.0.iter().filter(|peer| peer.up).count();
        up < quorum && self.replying() >= quorum
    }

    /// The same bookies, as if the full ones had room.
    pub fn including_full(&self) -> Bookies {
        Bookies(self.0.iter().map(|peer| Peer { up: peer.up || peer.full, ..*peer }).collect())
    }

    /// Whether the member takes records.
    pub fn is_up(&self, member: Member) -> bool {
        self.0.get(member.slot as usize).is_some_and(|peer| peer.up && peer.disk == Some(member.disk))
    }

    /// Whether the member is up and can vouch for its ledgers, if only after abstaining for a while.
    pub fn can_seal(&self, member: Member) -> bool {
        let Some(&Peer { disk: Some(disk), up: true, .. }) = self.0.get(member.slot as usize) else { return false };
        disk == member.disk || are_related(disk, member.disk)
    }

    /// Whether the member has lost its disk, or has been silent for longer than `after`.
    pub fn is_lost(&self, member: Member, now: Time, after: Duration) -> bool {
        let silent = |peer: &Peer| !peer.up && now.since(peer.heard) > after;
        let lost = |peer: &Peer| peer.disk.is_some_and(|disk| disk != member.disk) || silent(peer);
        self.0.get(member.slot as usize).is_none_or(lost)
    }

    /// Picks an ensemble: the members of `current` that `keep` accepts, then other working bookies up to the largest
    /// `size`. `turn` rotates the candidates to spread the load. `None` if the result equals `current` or is too small.
    pub fn choose(
        &self,
        current: &[Member],
        keep: impl Fn(Member) -> bool,
        size: RangeInclusive<usize>,
        turn: u64,
    ) -> Option<Vec<Member>> {
        let mut chosen: Vec<Member> = current.iter().copied().filter(|member| keep(*member)).collect();
        let count = self.0.len();
        for slot in (0..count).map(|index| (index + turn as usize % count) % count) {
            let is_free = chosen.iter().all(|member| member.slot as usize != slot);
            if is_free
                && chosen.len() < *size.end()
                && let Peer { disk: Some(disk), up: true, .. } = self.0[slot]
            {
                chosen.push(Member { slot: slot as u32, disk });
            }
        }
        (chosen != current && chosen.len() >= *size.start()).then_some(chosen)
    }
}

#[cfg(test)]
mod tests {
    use super::Bookies;
    use crate::chain::Member;
    use contract::{Duration, Time};

    #[test]
    fn silent_and_wiped_bookies_are_replaced_if_others_are_there() {
        let (now, member) = (Time(0), |slot, disk| Member { slot, disk });
        let mut bookies = Bookies::new(4, now);
        for slot in 0..3 {
            bookies.set_up(slot, 7, now);
        }
        let first = [member(0, 7), member(1, 7), member(2, 7)];
        let better = |bookies: &Bookies| bookies.choose(&first, |member| bookies.is_up(member), 2..=3, 0);
        assert_eq!(bookies.choose(&[], |_| true, 2..=3, 0).as_deref(), Some(&first[..]));
        assert_eq!(better(&bookies), None);
        bookies.set_failed(1);
        assert_eq!(better(&bookies), Some(vec![member(0, 7), member(2, 7)]));
        bookies.set_up(1, 8, now);
        assert_eq!(better(&bookies), Some(vec![member(0, 7), member(2, 7), member(1, 8)]));
        assert!(
            bookies.is_lost(member(1, 7), now, Duration::MAX) && !bookies.is_lost(member(0, 7), now, Duration::MAX)
        );
        bookies.set_failed(0);
        bookies.set_failed(2);
        assert_eq!(better(&bookies), None, "one bookie is no quorum");
    }
}
