//! `epoll`, `poll` and `select`. The seed orders the events, and with them the tasks that they wake.

use super::Os;
use super::call::{Call, Reply, Stop, Wait, duration, errno};
use super::descriptors::Object;
use super::ids::Handle;
use crate::abi::memory::{In, Out};
use crate::abi::syscall::{PollCall, Select};
use contract::{Duration, Time};
use libc::{epoll_event, pollfd};

/// The events that are reported without being asked for.
const ALWAYS: u32 = (libc::EPOLLERR | libc::EPOLLHUP) as u32;

#[derive(Debug, Default)]
pub struct Epoll {
    /// The descriptors that may have events.
    pub ready: Vec<Candidate>,
}

#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    handle: Handle,
    descriptor: i32,
}

/// A registration with an epoll instance.
#[derive(Clone, Copy, Debug)]
pub struct Interest {
    pub epoll: Handle,
    descriptor: i32,
    /// Empty once a one-shot registration has been reported.
    events: u32,
    token: u64,
    is_queued: bool,
}

impl Os {
    #[inline]
    pub(super) fn poll_call(&mut self, call: &Call, operation: PollCall<'_>) -> Reply {
        match operation {
            PollCall::EpollCtl { epoll, operation, descriptor, event } => {
                self.epoll_ctl(self.epoll(epoll)?, operation, descriptor, event)
            }
            PollCall::EpollWait { epoll, into, millis } => {
                self.epoll_wait(self.epoll(epoll)?, into, after_millis(call.began, millis))
            }
            PollCall::Poll { requests, into, millis } => self.poll(requests, into, after_millis(call.began, millis)),
            PollCall::Select(select) => self.select(call, &select),
            PollCall::Ppoll { requests, into, timeout } => {
                let timeout = timeout.read_optional()?.map(duration).transpose()?;
                self.poll(requests, into, timeout.map(|span| call.began + span))
            }
        }
    }

    /// Tells threads and epoll instances what has changed.
    #[inline]
    pub fn announce(&mut self) {
        while let Some(handle) = self.changed.pop() {
            self.threads.wake_for(handle);
            let Some(description) = self.descriptors.get(handle) else { continue };
            for nth in 0..description.interests.len() {
                let Interest { epoll, descriptor, events, is_queued, .. } = self.descriptors[handle].interests[nth];
                if !is_queued && events & self.readiness(handle) != 0 {
                    self.descriptors[handle].interests[nth].is_queued = true;
                    self.candidates(epoll).push(Candidate { handle, descriptor });
                    self.changed.push(epoll);
                }
            }
        }
    }

    #[inline]
    fn candidates(&mut self, epoll: Handle) -> &mut Vec<Candidate> {
        let Object::Epoll(epoll) = &mut self.descriptors[epoll].object else { unreachable!("it is an epoll instance") };
        &mut epoll.ready
    }

    /// Whether a wait would return anything: a candidate may have been closed or drained.
    pub(super) fn has_events(&self, epoll: Handle, state: &Epoll) -> bool {
        state.ready.iter().any(|&Candidate { handle, descriptor }| {
            let mut interests = self.descriptors.peek(handle).into_iter().flat_map(|it| &it.interests);
            let interest = interests.find(|it| it.epoll == epoll && it.descriptor == descriptor);
            interest.is_some_and(|it| it.events & self.readiness(handle) != 0)
        })
    }

    /// Whether an epoll instance watches `other`, directly or through further instances.
    fn watches(&self, epoll: Handle, other: Handle) -> bool {
        self.descriptors[other].interests.iter().any(|it| it.epoll == epoll || self.watches(epoll, it.epoll))
    }

    fn epoll(&self, descriptor: i32) -> Result<Handle, Stop> {
        let handle = self.handle(descriptor)?;
        if let Object::Epoll(_) = self.descriptors[handle].object { Ok(handle) } else { errno(libc::EINVAL) }
    }

    fn epoll_ctl(&mut self, epoll: Handle, operation: i32, descriptor: i32, event: In<'_, epoll_event>) -> Reply {
        let handle = self.handle(descriptor)?;
        if operation == libc::EPOLL_CTL_ADD && self.watches(handle, epoll) {
            return errno(libc::ELOOP);
        }
        let description = &mut self.descriptors[handle];
        if handle == epoll {
            return errno(libc::EINVAL);
        } else if matches!(
            description.object,
            Object::File(_)
                | Object::Null
                | Object::Zero
                | Object::Random
                | Object::Output
                | Object::Facts(..)
                | Object::Feed(_)
        ) {
            return errno(libc::EPERM);
        }
        let interests = &mut description.interests;
        let known = interests.iter().position(|it| it.epoll == epoll && it.descriptor == descriptor);
        let interest = || -> Result<Interest, Stop> {
            let epoll_event { events, u64: token } = event.read()?;
            Ok(Interest { epoll, descriptor, events: events | ALWAYS, token, is_queued: false })
        };
        match (operation, known) {
            (libc::EPOLL_CTL_ADD, None) => interests.push(interest()?),
            (libc::EPOLL_CTL_ADD, Some(_)) => return errno(libc::EEXIST),
            (libc::EPOLL_CTL_MOD, Some(at)) => {
                interests[at] = Interest { is_queued: interests[at].is_queued, ..interest()? };
            }
            (libc::EPOLL_CTL_DEL, Some(at)) => {
                interests.remove(at);
            }
            (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, None) => return errno(libc::ENOENT),
            _ => return errno(libc::EINVAL),
        }
        self.changed.push(handle);
        Ok(0)
    }

    fn epoll_wait(&mut self, epoll: Handle, into: Out<'_, epoll_event>, until: Option<Time>) -> Reply {
        if into.len() == 0 {
            return errno(libc::EINVAL);
        }
        let mut count = 0;
        while count < into.len()
            && let waiting @ 1.. = self.candidates(epoll).len()
        {
            let drawn = if waiting == 1 { 0 } else { self.outside.random.below(waiting) };
            let candidate = self.candidates(epoll).swap_remove(drawn);
            if let Some(event) = self.event(epoll, candidate) {
                into.write_at(count, &[event])?;
                count += 1;
            }
        }
        self.found(count, Wait::Description(epoll), until)
    }

    /// Takes the event of a candidate, unless it has been closed, removed or drained meanwhile.
    #[inline]
    fn event(&mut self, epoll: Handle, Candidate { handle, descriptor }: Candidate) -> Option<epoll_event> {
        let is_it = |it: &Interest| it.epoll == epoll && it.descriptor == descriptor && it.is_queued;
        let nth = self.descriptors.get(handle)?.interests.iter().position(is_it)?;
        let readiness = self.readiness(handle);
        let interest = &mut self.descriptors[handle].interests[nth];
        interest.is_queued = false;
        let event = epoll_event { events: interest.events & readiness, u64: interest.token };
        if event.events == 0 {
            return None;
        } else if interest.events & libc::EPOLLONESHOT as u32 != 0 {
            interest.events = 0;
        } else if interest.events & libc::EPOLLET as u32 == 0 {
            self.changed.push(handle);
        }
        Some(event)
    }

    fn poll(&mut self, requests: In<'_, pollfd>, into: Out<'_, pollfd>, until: Option<Time>) -> Reply {
        if requests.len() > self.process().descriptor_limit() {
            return errno(libc::EINVAL);
        }
        let mut count = 0;
        for (nth, asked) in requests.to_vec()?.into_iter().enumerate() {
            let revents = match self.handle(asked.fd) {
                Ok(handle) => (self.readiness_for_caller(handle) & (u32::from(asked.events as u16) | ALWAYS)) as i16,
                Err(_) if asked.fd < 0 => 0,
                Err(_) => libc::POLLNVAL,
            };
            into.write_at(nth, &[pollfd { revents, ..asked }])?;
            count += usize::from(revents != 0);
        }
        self.found(count, Wait::Descriptions, until)
    }

    fn select(&mut self, call: &Call, select: &Select<'_>) -> Reply {
        const EVENTS: [i32; 3] =
            [libc::EPOLLIN | libc::EPOLLHUP | libc::EPOLLERR, libc::EPOLLOUT | libc::EPOLLERR, libc::EPOLLPRI];
        let Ok(count) = usize::try_from(select.count) else { return errno(libc::EINVAL) };
        let until = match select.timeout.read_optional()? {
            Some([seconds, fraction]) if (seconds | fraction) >> 63 != 0 => return errno(libc::EINVAL),
            Some([seconds, fraction]) => {
                Some(call.began + (Duration::from_secs(seconds) + Duration::from_nanos(fraction) * select.unit_nanos))
            }
            None => None,
        };
        let count = count.min(self.process().descriptor_limit());
        let mut found = 0;
        let mut results = Vec::new();
        for (set, events) in select.sets.into_iter().zip(EVENTS) {
            let asked = set.truncated(count.div_ceil(64)).to_vec()?;
            let mut ready = vec![0; asked.len()];
            for descriptor in (0..count.min(64 * asked.len())).filter(|nth| asked[nth / 64] >> (nth % 64) & 1 == 1) {
                if self.readiness_for_caller(self.handle(descriptor as i32)?) & events as u32 != 0 {
                    ready[descriptor / 64] |= 1 << (descriptor % 64);
                    found += 1;
                }
            }
            results.push(ready);
        }
        self.found(found, Wait::Descriptions, until)?;
        for (into, ready) in select.into.into_iter().zip(results) {
            into.write_at(0, &ready)?;
        }
        if let Some(left) = until.map(|until| until.since(self.outside.now)) {
            select.left.write([left.as_secs(), (left.subsec_nanos() / select.unit_nanos).into()])?;
        }
        Ok(found)
    }

    #[inline]
    fn found(&mut self, count: usize, on: Wait, until: Option<Time>) -> Reply {
        if count > 0 || until.is_some_and(|until| until <= self.outside.now) {
            return Ok(count);
        }
        Err(Stop::Wait { on, until })
    }
}

fn after_millis(start: Time, millis: i32) -> Option<Time> {
    u64::try_from(millis).ok().map(|millis| start + Duration::from_millis(millis))
}
