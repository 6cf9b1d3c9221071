//! What the boundary does wrong when a planted defect is switched on.

use super::BoundaryV2;
use crate::cost::Amount;
use component::Ctx;

/// Sends the payload now, and not once its evidence is durable.
pub(super) fn send_early(boundary: &mut BoundaryV2, transmission: u64, ctx: &mut Ctx<'_, BoundaryV2>) {
    boundary.transmit(transmission, ctx);
    boundary.open.entry(transmission).and_modify(|open| open.cargo = None);
}

/// Grants `amount` from what the purse last reported, without asking it.
pub(super) fn spend_unreserved(
    boundary: &mut BoundaryV2,
    transmission: u64,
    amount: Amount,
    ctx: &mut Ctx<'_, BoundaryV2>,
) {
    boundary.on_granted(transmission, boundary.left - amount, ctx);
}
