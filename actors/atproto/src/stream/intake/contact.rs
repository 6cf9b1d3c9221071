//! Tells a server's past from a gap in its stream.
//!
//! A new server is read from the cursor 0, and the reference server answers that with `OutdatedCursor` once its first event has
//! expired. Nothing is lost then, because consumers have had nothing from that server. The relay remembers where the past ends,
//! so that a later gap does not bring up the accounts that have been idle all along.

use super::Intake;
use crate::identity::syntax::Tid;
use crate::planted::Defect;
use crate::stream::store::records::Contact;
use crate::wire::Frame;
use component::{Ctx, Service};
use contract::{Blob, mark};

/// How far a server's first commit may move the end of its past back. That commit is not verified yet, and may have any date.
const CORRECTION_MICROSECONDS_MAX: u64 = 30 * 86_400_000_000;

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
            }
        }
        if let Some(Contact::Late { microseconds, is_calibrated: false }) = source.contact
            && let Some(rev) = frames(messages).find_map(|frame| revision(&frame))
        {
            let earliest = microseconds.saturating_sub(CORRECTION_MICROSECONDS_MAX);
            let microseconds = rev.microseconds().clamp(earliest, microseconds);
            source.contact = Some(Contact::Late { microseconds, is_calibrated: true });
        }
        if source.contact != before {
            self.resync.store_contact(server);
        }
    }

    /// Whether an account with this last revision has been idle since before the first contact with its server.
    pub(super) fn is_dormant(&self, server: usize, did: &str, rev: Tid) -> bool {
        let Some(Contact::Late { microseconds, .. }) = self.sources[server].contact else { return false };
        let is_unknown = self.accounts.get(did).is_none_or(|it| it.server.is_none() && it.inactive.is_empty());
        is_unknown && rev.microseconds() < microseconds
    }
}

fn frames(messages: &[Blob]) -> impl Iterator<Item = Frame<'_>> {
    messages.iter().filter_map(|message| Frame::decode(message).ok())
}

/// The revision of a `#commit`. That of a `#sync` may be years old.
fn revision(frame: &Frame<'_>) -> Option<Tid> {
    let Frame::Commit(event) = frame else { return None };
    Tid::parse(event.rev).ok()
}
