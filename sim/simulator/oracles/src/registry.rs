//! The general oracles, for scenario files and `stormproof list`.

use crate::agreement::Agreement;
use crate::bounded_growth::BoundedGrowth;
use crate::causal::Causal;
use crate::convergence::Convergence;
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
use component::oracle;
use component::oracle::OracleKind;
use std::sync::LazyLock;

/// The general oracles that run by default, in the order in which a panel should ask them.
pub fn all() -> Vec<OracleKind> {
    vec![
        crate::limits::kind(),
        oracle::<Leadership>(),
        oracle::<Agreement>(),
        oracle::<Durability>(),
        oracle::<Prefix>(),
        oracle::<Fold>(),
        oracle::<LinearizationPoints>(),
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
        oracle::<Sessions>(),
        levels::by_default(),
        oracle::<MutualExclusion>(),
        oracle::<BoundedGrowth>(),
        oracle::<Supervision>(),
        oracle::<Convergence>(),
        crate::alarms::kind(),
    ]
}

/// The general oracles that a scenario has to name, because they check a promise that only some systems make.
pub fn optional() -> &'static [OracleKind] {
    static KINDS: LazyLock<Vec<OracleKind>> = LazyLock::new(|| {
        let mut kinds = vec![oracle::<Delivery>(), oracle::<AtLeastOnce>(), oracle::<DeliveryOrder>()];
        kinds.extend(levels::by_level());
        kinds.extend([oracle::<Set>(), oracle::<Counter>(), crate::assertions::assertions()]);
        kinds
    });
    &KINDS
}
