//! The general oracles, for scenario files and `stormproof list`.

use crate::agreement::Agreement;
use crate::bounded_growth::BoundedGrowth;
use crate::causal::Causal;
use crate::convergence::Announced;
use crate::counter::Counter;
use crate::cycles::levels;
use crate::delivery::order::DeliveryOrder;
use crate::delivery::{AtLeastOnce, Delivery};
use crate::durability::Durability;
use crate::fold::Fold;
use crate::leadership::Leadership;
use crate::linearizability::{Linearizability, LinearizationPoints};
use crate::mutual_exclusion::MutualExclusion;
use crate::prefix::Prefix;
use crate::sessions::Sessions;
use crate::set::Set;
use crate::supervision::Supervision;
use component::judge;
use component::oracle::OracleKind;
use std::sync::LazyLock;

/// The general oracles that run by default, in the order in which a panel should ask them.
pub fn all() -> Vec<OracleKind> {
    vec![
        crate::limits::kind(),
        judge::<Leadership>(),
        judge::<Agreement>(),
        judge::<Durability>(),
        judge::<Prefix>(),
        judge::<Fold>(),
        judge::<LinearizationPoints>(),
        OracleKind {
            name: Linearizability::NAME,
            about: "some order of reads, writes and swaps explains what clients saw, searched key by key",
            invariants: Linearizability::INVARIANTS,
            make: || Box::new(Linearizability::new()),
        },
        OracleKind {
            name: Causal::NAME,
            about: "no client sees an effect of reads and writes without its causes",
            invariants: Causal::INVARIANTS,
            make: || Box::new(Causal::default()),
        },
        judge::<Sessions>(),
        levels::by_default(),
        judge::<MutualExclusion>(),
        judge::<BoundedGrowth>(),
        judge::<Supervision>(),
        judge::<Announced>(),
        crate::alarms::kind(),
    ]
}

/// The general oracles that a scenario has to name, because they check a promise that only some systems make.
pub fn optional() -> &'static [OracleKind] {
    static KINDS: LazyLock<Vec<OracleKind>> = LazyLock::new(|| {
        let mut kinds = vec![judge::<Delivery>(), judge::<AtLeastOnce>(), judge::<DeliveryOrder>()];
        kinds.extend(levels::by_level());
        kinds.extend([judge::<Set>(), judge::<Counter>(), crate::assertions::assertions()]);
        kinds
    });
    &KINDS
}
