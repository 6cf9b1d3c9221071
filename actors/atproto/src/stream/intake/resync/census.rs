//! Notes the revision of each account of a server whose first events had expired at the first contact.
//!
//! A listed revision belongs to the past only if the relay has missed nothing until then. So a census begins and ends at the
//! end of the server's stream, while none of its accounts awaits a check, and a gap makes it begin again.

use super::IDLE_REPLIES;
use super::check::{JSON_BYTES, parse};
use super::pass::{COMPARED_MAX, ListReply, PAGE_PAUSE, list_url};
use crate::identity::syntax::{Did, Tid};
use crate::message::Subscribe;
use crate::repair::{Download, FetchError};
use crate::stream::intake::{Intake, Owner};
use crate::stream::store::records::{Baseline, Contact, Record, Throttled};
use component::{Ctx, Reply};
use contract::{Duration, Time, mark};

/// Pages that are requested at a time, of all servers.
const DOWNLOADS_MAX: usize = 16;
/// The wait after a server's first failure. It doubles up to [`DOUBLINGS_MAX`] times, which makes 18 hours.
const FIRST_WAIT: Duration = Duration::from_secs(2);
const DOUBLINGS_MAX: u32 = 15;

#[derive(Clone, Debug, Default)]
pub(super) struct Census {
    stage: Stage,
    pages: u32,
    failures: u32,
    paused_until: Time,
}

#[derive(Clone, Debug, Default)]
enum Stage {
    /// It waits for the end of the stream.
    #[default]
    Due,
    /// The page at this cursor comes next.
    Listing { cursor: String, download: Option<Download> },
    /// All pages are read. By then, the end of the stream had been reached so often.
    Listed { idle_replies: u64 },
}

impl Census {
    fn download(&mut self) -> Option<&mut Download> {
        if let Stage::Listing { download, .. } = &mut self.stage { download.as_mut() } else { None }
    }

    /// The pages so far may show what was written in a gap.
    pub(super) fn begin_again(&mut self) {
        self.stage = Stage::Due;
        self.pages = 0;
    }
}

impl Intake {
    pub(super) fn advance_censuses<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) {
        let mut running = self.resync.censuses.values_mut().filter_map(Census::download).count();
        for (server, mut census) in std::mem::take(&mut self.resync.censuses) {
            let gateway = self.gateway(server);
            let source = &mut self.sources[server];
            let is_in_step =
                source.queue.is_empty() && source.held.is_empty() && !self.resync.backlogs.contains_key(&server);
            if matches!(census.stage, Stage::Due) && is_in_step && source.is_at_end {
                census.stage = Stage::Listing { cursor: String::new(), download: None };
            }
            match &mut census.stage {
                Stage::Listing { cursor, download: download @ None }
                    if running < DOWNLOADS_MAX && census.paused_until <= ctx.now() =>
                {
                    running += 1;
                    *download = Some(Download::start(gateway, list_url(&source.address, cursor), JSON_BYTES, ctx));
                }
                Stage::Listed { idle_replies } if is_in_step && source.idle_replies >= *idle_replies + IDLE_REPLIES => {
                    ctx.mark(mark!("relay.census_taken", server = source.address.clone()));
                    source.contact = Some(Contact::Listed);
                    self.resync.store_contact(server, source.contact);
                    continue;
                }
                _ => {}
            }
            self.resync.censuses.insert(server, census);
        }
    }

    /// Takes in a reply, if a census waits for it.
    pub(super) fn take_census_chunk<S: Owner>(&mut self, reply: Reply<Subscribe>, ctx: &mut Ctx<'_, S>) {
        let mut censuses = self.resync.censuses.iter_mut();
        let Some((server, census)) = censuses.find_map(|(server, census)| {
            census.download().is_some_and(|download| download.has_sent(&reply.question)).then_some((*server, census))
        }) else {
            return;
        };
        let Stage::Listing { cursor, download } = &mut census.stage else { return };
        let Some(body) = download.as_mut().and_then(|it| it.advance(reply.answer, ctx).transpose()) else { return };
        *download = None;
        let source = &self.sources[server];
        let pause = match body.and_then(|body| parse::<ListReply>(&body)) {
            Ok(page) => {
                census.pages += 1;
                match page.next_cursor(cursor, census.pages) {
                    Some(next) => *cursor = next,
                    None => census.stage = Stage::Listed { idle_replies: source.idle_replies },
                }
                for listed in page.repos.iter().take(COMPARED_MAX).filter(|it| Did::check(&it.did).is_ok()) {
                    let rev = listed.rev.as_ref().and_then(|rev| Tid::parse(rev).ok());
                    self.resync
                        .rows
                        .extend(rev.map(|rev| Baseline(rev).row(&Throttled::key(&listed.did, &source.address))));
                }
                PAGE_PAUSE
            }
            Err(FetchError::RateLimited(pause)) => pause,
            Err(_) => {
                census.failures += 1;
                FIRST_WAIT * (1 << (census.failures - 1).min(DOUBLINGS_MAX))
            }
        };
        census.paused_until = ctx.now() + pause;
    }
}
