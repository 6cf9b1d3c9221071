//! A reader: looks records up, follows the stream, fetches accounts and checks proofs.

use crate::fact::{Fact, id};
use crate::inspect;
use crate::message::{Packed, Read, Shown, What};
use crate::paging::{Fetch, Page, Pager};
use crate::rules;
use crate::segment::{Dictionary, Subject, Unpacker};
use crate::store::Doubts;
use atproto::wire::Frame;
use component::{Ctx, Reply, Service, To};
use contract::calls::Retry;
use contract::{Blob, Duration, Halt, mark};
use std::collections::BTreeSet;
use std::sync::Arc;

component::config! {
    /// Configuration of a reader.
    pub struct Config {
        archive: To<Read> = at("archive", "archive"),
        rate: Duration = rate(10, 1..=100_000, "requests a second of each reader"),
        page: u32 = count(20, 1..=1_000, "messages that a reader asks for at a time"),
        requests: u32 = share(),
        client: u32 = index(),
        number: u32 = client(),
    }
}

/// A reader. It has one open request at a time, and never gives up.
#[derive(Clone, Debug)]
pub struct Reader {
    config: Arc<Config>,
    asked: u32,
    /// The last message that it has followed the stream to.
    after: u64,
    /// Records that it has heard of.
    records: BTreeSet<(String, String)>,
}

const RETRY: Retry = Retry { first: Duration::from_millis(500), longest: Duration::from_secs(2), deadline: None };

impl Service for Reader {
    type Config = Config;
    type Heard = Reply<Read>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Reader::start(config, ctx))
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if let Some(question) = self.next(ctx) {
            ctx.request_with_id(self.id(), self.config.archive, question, RETRY);
        }
        Ok(())
    }

    fn hear(&mut self, Reply { question, answer, .. }: Reply<Read>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(shown) = answer else { unreachable!("readers never give up") };
        let doubts = Doubts::default();
        self.report(
            question,
            Page { shown, after: 0, more_after: None, last_gap: 0, doubts, is_out_of_step: false },
            ctx,
        )
    }
}

component::config! {
    /// Configuration of a reader that asks for pages.
    pub struct PagingConfig {
        pages: To<Fetch> = at("archive", "archive"),
        reader: Arc<Config> = part(),
        proofs: u64 = count(0, 0..=100, "percentage of requests that ask for the proof of a message that was seen to lack records"),
    }
}

/// A [`Reader`] that asks through a [`Pager`].
#[derive(Clone, Debug)]
pub(crate) struct PagingReader {
    config: Arc<PagingConfig>,
    reader: Reader,
    pager: Option<Pager>,
    /// The messages that were missing from the stream, or lacked a record.
    hidden: BTreeSet<u64>,
    /// Those whose proof is still to be asked for. The last one is the least likely to be erased by now.
    unproven: Vec<u64>,
}

impl Service for PagingReader {
    type Config = PagingConfig;
    type Heard = Reply<Fetch>;
    type Timer = ();

    fn boot(config: &Arc<PagingConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let reader = Reader::start(&config.reader, ctx);
        Ok(PagingReader {
            config: Arc::clone(config),
            reader,
            pager: None,
            hidden: BTreeSet::new(),
            unproven: Vec::new(),
        })
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.pager = self.reader.next(ctx).map(|read| Pager::new(self.proof(ctx).unwrap_or(read)));
        if let Some(pager) = &self.pager {
            ctx.request(self.config.pages, pager.request(), RETRY);
        }
        Ok(())
    }

    fn hear(&mut self, Reply { answer, .. }: Reply<Fetch>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let (Some(reply), Some(pager)) = (answer, &mut self.pager) else { unreachable!("readers never give up") };
        let page = pager.push(reply);
        if page.as_ref().is_none_or(|page| page.more_after.is_some()) {
            ctx.request(self.config.pages, pager.request(), RETRY);
        }
        let (read, Some(page)) = (pager.read().clone(), page) else { return Ok(()) };
        self.note_hidden(&read, &page);
        self.reader.report(read, page, ctx)
    }
}

impl PagingReader {
    /// Sometimes, a request for a proof that the archive must refuse.
    fn proof(&mut self, ctx: &mut Ctx<'_, Self>) -> Option<Read> {
        let is_due = self.config.proofs > 0 && ctx.random_below(100) < self.config.proofs;
        self.unproven.pop_if(|_| is_due).map(|seq| Read::Proof { seq })
    }

    fn note_hidden(&mut self, read: &Read, page: &Page) {
        let (Read::Stream { after, count }, What::Messages(messages)) = (read, &page.shown.what) else { return };
        let is_whole = |frame: Frame<'_>| {
            rules::changes(&frame).iter().filter(|(_, cid)| cid.is_some()).count() == rules::records(&frame).len()
        };
        let last = page.more_after.unwrap_or(page.shown.as_of).min(after + u64::from(*count));
        for seq in page.after.max(*after) + 1..=last {
            let message = messages.iter().find(|(it, _)| *it == seq);
            if !message.is_some_and(|(_, bytes)| Frame::decode(bytes).is_ok_and(is_whole)) && self.hidden.insert(seq) {
                self.unproven.push(seq);
            }
        }
    }
}

impl Reader {
    fn start(config: &Arc<Config>, ctx: &mut Ctx<'_, impl Service<Timer = ()>>) -> Reader {
        ctx.set_timer_about((), config.rate);
        Reader { config: Arc::clone(config), asked: 0, after: 0, records: BTreeSet::new() }
    }

    /// The number of the open request.
    fn id(&self) -> u64 {
        (u64::from(self.config.number) << 32) | u64::from(self.asked - 1)
    }

    fn next(&mut self, ctx: &mut Ctx<'_, impl Service>) -> Option<Read> {
        if self.asked == self.config.requests {
            ctx.mark(mark!("workload.done", client = self.config.client));
            return None;
        }
        self.asked += 1;
        ctx.emit(Fact::Asks { id: self.id() });
        Some(self.question(ctx))
    }

    /// States what a page shows. After the last one, schedules the next request.
    fn report(&mut self, question: Read, page: Page, ctx: &mut Ctx<'_, impl Service<Timer = ()>>) -> Result<(), Halt> {
        let Page { shown: Shown { as_of, what, missing }, after: skipped, more_after, .. } = page;
        let id = self.id();
        let last = more_after.unwrap_or(as_of);
        let records = inspect::reply(&what);
        let missing: Vec<String> = missing.iter().map(|(first, last)| format!("{first}-{last}")).collect();
        let missing = (!missing.is_empty()).then(|| missing.join(","));
        match (question, what) {
            (Read::Record { did, path }, What::Message(found)) => {
                let cid = found.map_or(0, |bytes| record(&bytes, &did, &path));
                ctx.emit(Fact::Got { id, as_of, did, path, cid, missing });
            }
            (Read::Stream { after, count }, What::Messages(messages)) => {
                let to = last.min(after + u64::from(count));
                let after = after.max(skipped);
                for (_, bytes) in &messages {
                    self.note(bytes);
                }
                self.after = if to == as_of { 0 } else { to };
                let messages = describe(&messages);
                ctx.emit(Fact::Saw { id, as_of, did: None, from: after + 1, to, messages, missing });
            }
            (Read::Account { did }, What::Packed(packed, open)) => {
                let mut messages = unpack(&packed)?;
                messages.extend(open);
                let messages = describe(&messages);
                ctx.emit(Fact::Saw { id, as_of, did: Some(did), from: skipped + 1, to: last, messages, missing });
            }
            (Read::Proof { seq }, What::Proof(Some(proven))) => {
                let is_valid = proven.proof.seq == seq && proven.proof.is_valid(&proven.root);
                ctx.emit(Fact::Proved { id, seq, is_valid });
            }
            (Read::Proof { .. }, What::Proof(None)) => {}
            (question, what) => return Err(Halt::new(format!("{question:?} was answered with {what:?}"))),
        }
        ctx.emit(inspect::Fact::Received { as_of, records });
        if more_after.is_none() {
            ctx.set_timer_about((), self.config.rate);
        }
        Ok(())
    }

    fn question(&self, ctx: &mut Ctx<'_, impl Service>) -> Read {
        let known = self.records.len() as u64;
        let choice = if known == 0 { 0 } else { ctx.random_below(10) };
        let nth = if known == 0 { 0 } else { ctx.random_below(known) };
        match (choice, self.records.iter().nth(nth as usize).cloned()) {
            (3..7, Some((did, path))) => Read::Record { did, path },
            (7..9, Some((did, _))) => Read::Account { did },
            (9, _) => Read::Proof { seq: 1 + ctx.random_below(self.after.max(known)) },
            _ => Read::Stream { after: self.after, count: self.config.page },
        }
    }

    fn note(&mut self, bytes: &[u8]) {
        if let Ok(Subject { did, paths }) = Subject::of(bytes) {
            let paths = paths.into_iter().filter(|path| !path.is_empty());
            self.records.extend(paths.map(|path| (did.to_owned(), path.to_owned())));
        }
    }
}

/// The identifier of a record in a commit; of another record if the commit is not the right one.
fn record(bytes: &[u8], did: &str, path: &str) -> u64 {
    let Ok(frame) = Frame::decode(bytes) else { return u64::MAX };
    let is_right = Subject::of(bytes).is_ok_and(|subject| subject.did == did);
    let found = rules::records(&frame).into_iter().find(|(it, _)| is_right && *it == path);
    found.map_or(u64::MAX, |(_, cid)| id(&cid))
}

fn unpack(packed: &[Packed]) -> Result<Vec<(u64, Blob)>, Halt> {
    let mut messages = Vec::new();
    for Packed { dictionary, cluster } in packed {
        let dictionary = dictionary.as_ref().and_then(|bytes| Dictionary::new(bytes.to_vec()));
        let unpacked = Unpacker::new(dictionary.as_ref()).unpack(cluster);
        let unpacked =
            unpacked.map_err(|error| Halt::new(format!("the archive has sent a broken cluster: {error}")))?;
        messages.extend(unpacked.into_iter().map(|message| (message.seq, Blob::from(message.bytes))));
    }
    Ok(messages)
}

/// Each message as `number:identifiers`, for [`Fact::Saw`].
fn describe(messages: &[(u64, Blob)]) -> Vec<String> {
    let text = |(seq, bytes): &(u64, Blob)| {
        let records = Frame::decode(bytes).map(|frame| {
            let cids: BTreeSet<u64> = rules::records(&frame).into_iter().map(|(_, cid)| id(&cid)).collect();
            cids.iter().map(u64::to_string).collect::<Vec<_>>().join(",")
        });
        format!("{seq}:{}", records.unwrap_or_else(|error| error.to_string()))
    };
    messages.iter().map(text).collect()
}
