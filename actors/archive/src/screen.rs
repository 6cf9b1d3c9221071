//! Looks up the keys for a node's [`Verifier`].
//!
//! While the directory is down, the stream waits. But one account must not stop it for good. So a lookup that keeps failing
//! while the directory answers others is given up, and a repair fetches that account later.

use crate::fact::{Fact, id};
use crate::rules;
use crate::segment::Subject;
use crate::verifier::{KEYS_MAX, LONE_FAILURES, PROBE, Resolution, Screened, Verdict, Verifier, is_in_directory};
use atproto::message::Resolve;
use atproto::wire::Frame;
use component::{Ctx, Reply, Service, To, once};
use contract::{Blob, Duration, Halt, Time, limit, mark};
use std::collections::BTreeMap;

/// The bytes of the stream that may wait for keys. Further events stay on the relay.
const WAITING_BYTES_MAX: usize = 64 << 20;
/// Lookups at a time.
const LOOKUPS_MAX: usize = 64;
/// The time after which a lookup is repeated. It keeps its id, so a slower reply counts too.
pub(crate) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

/// A service that can ask the directory.
pub(crate) trait Resolver: Service<Heard: From<Reply<Resolve>>> {}

impl<S: Service<Heard: From<Reply<Resolve>>>> Resolver for S {}

/// What the keeper notes about a batch when it arrives, and acts on when it is stored.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Receipt {
    /// The time of its arrival, if it seemed to reach the end of the stream.
    pub caught_up: Option<Time>,
    /// Whether it ends neither with an error nor in the middle of an event.
    pub is_complete: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Screen {
    directory: Option<To<Resolve>>,
    verifier: Verifier<Receipt>,
    /// Whether the events of the cluster's own relay are verified again, so that simulations cover this code.
    distrusts_own_relay: bool,
    /// The running lookups, by request.
    lookups: BTreeMap<u64, Lookup>,
    /// Lookups that got an error page, and wait for [`Screen::repeat_lookups`].
    postponed: Vec<Lookup>,
    probe: Option<u64>,
    /// Counts the replies of the directory.
    replies: u64,
}

#[derive(Clone, Debug)]
struct Lookup {
    did: String,
    lone_failures: u32,
    /// The directory's replies before the last attempt.
    replies: u64,
}

impl Screen {
    pub fn new(directory: Option<To<Resolve>>, ctx: &mut Ctx<'_, impl Resolver>) -> Screen {
        Screen {
            directory,
            verifier: Verifier::new(limit!(ctx, KEYS_MAX, 1)),
            distrusts_own_relay: directory.is_some() && ctx.choose("archive.distrust_relay"),
            lookups: BTreeMap::new(),
            postponed: Vec::new(),
            probe: None,
            replies: 0,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.verifier.bytes() == 0
    }

    pub fn is_full(&self, ctx: &mut Ctx<'_, impl Resolver>) -> bool {
        !self.is_empty() && self.verifier.bytes() >= limit!(ctx, WAITING_BYTES_MAX, 1)
    }

    /// Whether even a batch of the cluster's own relay must pass. It may not overtake those that wait.
    pub fn is_required(&self) -> bool {
        self.distrusts_own_relay || !self.is_empty()
    }

    pub fn has_sent(&self, request: u64) -> bool {
        self.lookups.contains_key(&request) || self.probe == Some(request)
    }

    pub fn forget_keys(&mut self) {
        self.verifier.forget_keys();
    }

    pub fn push(
        &mut self,
        messages: Vec<Blob>,
        receipt: Receipt,
        ctx: &mut Ctx<'_, impl Resolver>,
    ) -> Result<(), Halt> {
        if self.directory.is_none() {
            return Err(Halt::new(
                "the events of another relay must be verified: add the node `directory-0` to the cluster file, \
                 and `directory = \"https://plc.directory\"` under [engines]",
            ));
        }
        self.verifier.push(messages, receipt, ctx.wall());
        Ok(())
    }

    /// The oldest batch, if it is verified. Also starts the lookups that are due, and reports what is refused.
    pub fn pop(&mut self, ctx: &mut Ctx<'_, impl Resolver>) -> Option<(Vec<Screened>, Receipt)> {
        let batch = self.verifier.pop(ctx.wall());
        while self.lookups.len() + self.postponed.len() < limit!(ctx, LOOKUPS_MAX, 1)
            && let Some(did) = self.verifier.next_lookup()
        {
            self.start(Lookup { did, lone_failures: 0, replies: self.replies }, ctx);
        }
        for Screened { message, verdict } in batch.iter().flat_map(|(messages, _)| messages) {
            if let Verdict::Refused(reason) = verdict
                && let Ok(frame) = Frame::decode(message)
            {
                let did = Subject::in_frame(&frame).did.chars().take(256).collect();
                let commit = rules::head(&frame).map_or(0, |head| id(&head.commit));
                ctx.emit(Fact::Rejected { did, commit, why: reason.to_string() });
            }
        }
        batch
    }

    pub fn has_postponed(&self) -> bool {
        !self.postponed.is_empty()
    }

    pub fn repeat_lookups(&mut self, ctx: &mut Ctx<'_, impl Resolver>) {
        for lookup in std::mem::take(&mut self.postponed) {
            self.start(lookup, ctx);
        }
    }

    fn start(&mut self, lookup: Lookup, ctx: &mut Ctx<'_, impl Resolver>) {
        let Some(directory) = self.directory else { unreachable!("no batch waits without a directory") };
        self.lookups.insert(ctx.request(directory, Resolve { did: lookup.did.clone() }, once(LOOKUP_TIMEOUT)), lookup);
    }

    pub fn on_key(&mut self, Reply { id, to, question, answer, .. }: Reply<Resolve>, ctx: &mut Ctx<'_, impl Resolver>) {
        let is_error_page = matches!(&answer, Some(Some(reply)) if !question.is_answered_by(reply));
        let document = answer.filter(|_| !is_error_page);
        self.replies += u64::from(document.is_some() && is_in_directory(&question.did));
        self.probe.take_if(|probe| *probe == id);
        let Some(mut lookup) = self.lookups.remove(&id) else { return };
        if let Some(document) = document {
            let home = document.and_then(|document| question.home(&document));
            return self.verifier.resolve(&lookup.did, Resolution::of(home.as_ref().map(|(key, _)| &**key)));
        }
        ctx.mark(mark!("archive.lookup_failed", did = lookup.did.clone()));
        let directory_works = std::mem::replace(&mut lookup.replies, self.replies) < self.replies;
        lookup.lone_failures += u32::from(directory_works || !is_in_directory(&lookup.did));
        if lookup.lone_failures >= LONE_FAILURES {
            return self.verifier.resolve(&lookup.did, Resolution::GivenUp(ctx.wall()));
        }
        if self.probe.is_none() {
            self.probe = Some(ctx.request(to, Resolve { did: PROBE.to_owned() }, once(LOOKUP_TIMEOUT)));
        }
        if is_error_page {
            self.postponed.push(lookup);
        } else {
            self.lookups.insert(id, lookup);
            ctx.request_with_id(id, to, question, once(LOOKUP_TIMEOUT));
        }
    }
}
