//! The planted defects of an egress. Nothing here is correct.

use super::{Config, Egress};
use crate::hubs::message::Publish;
use crate::planted::Defect;
use component::{Ctx, once};
use contract::calls::Retry;

/// Sends batches that do not say where they belong, so the stream cannot refuse one that is out of order.
pub(super) fn publish_unnumbered(egress: &mut Egress, ctx: &mut Ctx<'_, Egress>) {
    let Config { planted, retry, .. } = *egress.config;
    let at_once = if planted.has(Defect::OverlappingBatches) { 4 } else { 1 };
    let retry = if planted.has(Defect::PublishesOnce) { once(retry.first) } else { Retry { deadline: None, ..retry } };
    while !egress.queue.is_empty() && egress.sending.len() < at_once {
        let (batch, last) = egress.take_batch(ctx);
        egress.sending.insert(ctx.request(egress.config.stream, Publish { first: None, ..batch }, retry), last);
        // Defects are also swept in pairs.
        if planted.has(Defect::ReleasesUnpublished) {
            egress.release(last, ctx);
        }
    }
}
