//! Tells a server's past from a gap in its stream.
//!
//! A new server is read from the cursor 0, and the reference server answers that with `OutdatedCursor` once its first event has
//! expired. Nothing is lost then, because consumers have had nothing from that server. A later gap must not bring up the
//! accounts that have been idle all along. So the relay takes a [census](super::resync) of their revisions, and needs no clock
//! to tell which ones have written since. Until then, it spares only the accounts that have been idle for a long time.

use super::Intake;
use crate::identity::syntax::Tid;
use crate::planted::Defect;
use crate::stream::store::records::{Baseline, Contact, Record, Throttled};
use crate::wire::Frame;
use component::{Ctx, Service};
use contract::{Blob, mark};

/// Without a census, a revision belongs to the past if it precedes the first contact by this much. Clocks may differ by less.
const CLOCK_ERROR_MICROSECONDS_MAX: u64 = 30 * 86_400_000_000;

impl Intake {
    /// Examines a reply before its events are queued, and removes the notice that only reports the server's past.
    pub(super) fn note_contact<S: Service>(&mut self, server: usize, messages: &mut Vec<Blob>, ctx: &mut Ctx<'_, S>) {
        if self.config.planted.has(Defect::FirstContactIsGap) {
            return;
        }
        let source = &mut self.sources[server];
        let before = source.contact;
        let is_unread = source.cursor == 0 && source.anchor() == 0 && source.rewound.seq == 0;
        if is_unread && before != Some(Contact::Missed) {
            let is_notice =
                |first: &Blob| matches!(Frame::decode(first), Ok(Frame::Info(it)) if it.name == "OutdatedCursor");
            let has_notice = messages.first().is_some_and(is_notice);
            // Other servers send what they still have without a notice.
            let has_past = has_notice || frames(messages).find_map(|frame| frame.seq()).is_some_and(|seq| seq > 1);
            source.contact = match before {
                Some(Contact::Empty) if has_notice => Some(Contact::Missed),
                None | Some(Contact::Empty) if has_past => {
                    ctx.mark(mark!("intake.joined_late", by = self.owner, server = source.address.clone()));
                    let microseconds = u64::try_from(ctx.wall().0 / 1_000).unwrap_or(0);
                    Some(Contact::Late { microseconds, is_calibrated: false })
                }
                None if messages.is_empty() && !source.joiner.is_joining() => Some(Contact::Empty),
                _ => before,
            };
            if has_notice && source.contact != Some(Contact::Missed) {
                messages.remove(0);
                // The same notice would report events that have come and expired since the census.
                if before == Some(Contact::Listed) {
                    self.resync.mark_server(server);
                }
            }
        }
        if source.contact != before {
            self.resync.store_contact(server, source.contact);
        }
    }

    /// Whether an account with this last revision has been idle since before the first contact with its server.
    pub(super) fn is_dormant<S: Service>(&mut self, server: usize, did: &str, rev: Tid, ctx: &mut Ctx<'_, S>) -> bool {
        if self.accounts.get(did).is_some_and(|it| it.server.is_some() || !it.inactive.is_empty()) {
            return false;
        }
        let source = &self.sources[server];
        match (source.contact, &self.accounts.store) {
            (Some(Contact::Late { microseconds, .. }), _) => {
                // If our clock was far ahead at the contact, the other two dates are earlier.
                let dates = [ctx.wall().0 / 1_000, source.latest.time].into_iter().filter(|date| *date > 0);
                let contact = dates.map(i64::cast_unsigned).fold(microseconds, u64::min);
                rev.microseconds() < contact.saturating_sub(CLOCK_ERROR_MICROSECONDS_MAX)
            }
            (Some(Contact::Listed), Some(store)) => {
                match Baseline::get(&Throttled::key(did, &source.address), store, &mut ctx.disk()) {
                    Ok(baseline) => baseline.is_some_and(|Baseline(listed)| listed == rev),
                    Err(failure) => {
                        self.accounts.failure = Some(failure);
                        false
                    }
                }
            }
            _ => false,
        }
    }
}

fn frames(messages: &[Blob]) -> impl Iterator<Item = Frame<'_>> {
    messages.iter().filter_map(|message| Frame::decode(message).ok())
}
