//! What the boundary does wrong when a planted defect is switched on.

use super::Boundary;
use crate::cost::Amount;
use component::Ctx;

/// Sends the payload now, and not once its evidence is durable.
pub(super) fn send_early(boundary: &mut Boundary, transmission: u64, ctx: &mut Ctx<'_, Boundary>) {
    boundary.transmit(transmission, ctx);
    boundary.open.entry(transmission).and_modify(|open| open.cargo = None);
}

/// Grants `amount` from what the purse last reported, without asking it.
pub(super) fn spend_unreserved(
    boundary: &mut Boundary,
    transmission: u64,
    amount: Amount,
    ctx: &mut Ctx<'_, Boundary>,
) {
    boundary.on_granted(transmission, boundary.left - amount, ctx);
}
