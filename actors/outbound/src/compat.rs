//! The paths and services of earlier releases.

pub use crate::testing::workload;

/// See [`crate::facts`] and [`crate::testing::oracles`].
pub mod judge {
    pub use crate::facts::Fact;
    pub use crate::testing::oracles::Outbound;
}

/// See [`crate::testing::world`].
#[deprecated(since = "0.1.1", note = "use `testing::world::WorldV2`")]
pub mod world {
    pub use crate::testing::world::{Config, Input, WorldV2};

    use crate::message::Transmit;
    use component::Request;

    component::forward! {
        World => WorldV2, Request<Transmit>, Input::Transmit
    }
}

#[deprecated(since = "0.1.1", note = "use `BoundaryV2` and `Input`")]
pub(crate) mod boundary {
    use crate::boundary::{BoundaryV2, Config, Input};
    use crate::message::{Backlog, Cancel, Release, Reserve, Settle, Transmit};
    use component::{Reply, Request};
    use edge_protocol::message::Ingest;

    component::hears! {
        /// The messages of 0.1.0. [`Input`] replaces this type.
        pub enum Heard {
            /// From senders.
            Release(Request<Release>),
            /// From reports.
            Backlog(Request<Backlog>),
            /// The purse grants or refuses.
            Reserved(Reply<Reserve>),
            /// The purse knows what some transmissions have cost.
            Settled(Reply<Settle>),
            /// The purse has barred a transmission.
            Cancelled(Reply<Cancel>),
            /// From a carrier.
            Returned(Reply<Transmit>),
            /// Custody has a piece of evidence.
            Kept(Reply<Ingest>),
        }
    }

    component::forward! {
        Boundary => BoundaryV2, Heard => Input { Release, Backlog, Reserved, Settled, Cancelled, Returned, Kept }
    }
}

#[deprecated(since = "0.1.1", note = "use `PurseV2` and `Input`")]
pub(crate) mod purse {
    use crate::message::{Balances, Cancel, Reserve, Settle};
    use crate::purse::{Config, Input, PurseV2};
    use component::Request;

    component::hears! {
        /// The messages of 0.1.0. [`Input`] replaces this type.
        pub enum Heard {
            /// A boundary wants to release a transmission.
            Reserve(Request<Reserve>),
            /// A boundary reports what transmissions have cost.
            Settle(Request<Settle>),
            /// A boundary will not release a transmission.
            Cancel(Request<Cancel>),
            /// From reports.
            Balances(Request<Balances>),
        }
    }

    component::forward! {
        Purse => PurseV2, Heard => Input { Reserve, Settle, Cancel, Balances }
    }
}
