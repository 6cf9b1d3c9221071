//! Paths and types that only released programs use.

#![allow(deprecated)]

pub use crate::testing::oracles::oracles as judges;
pub use crate::testing::{conformance as exam, crash_points as files, workload};

/// See [`crate::testing::oracles`].
pub mod judges {
    pub use crate::testing::oracles::{leases, oracles as judges, watch};
}

#[deprecated(since = "0.1.1", note = "use `MemberV2` and `Input`")]
pub(crate) mod member {
    use crate::member::founding::Hello;
    use crate::member::{Config, Input, MemberV2, admin};
    use crate::raft::Envelope;
    use crate::rcs::message::Ask;
    use crate::wal::message::Request;

    component::hears! {
        /// Messages that a member receives.
        pub enum Heard {
            /// From other members.
            Peer(Envelope),
            /// From replicas that look for their cluster.
            Hello(Hello),
            /// From the append process.
            Log(component::Reply<Request>),
            /// From clients.
            Client(component::Request<Ask>),
            /// The leader's replies to forwarded client requests.
            Relayed(component::Reply<Ask>),
            /// From operators.
            Admin(component::Request<admin::Ask>),
        }
    }

    component::forward! {
        Member => MemberV2, Heard => Input { Peer, Hello, Log, Client, Relayed, Admin }
    }
}

#[deprecated(since = "0.1.1", note = "use the role `rcs_admin`")]
pub(crate) mod operator {
    use crate::member::admin;
    use crate::rcs::message::Ask;
    use crate::testing::workload::operator::{Config, Input, Workload};
    use component::{Ctx, Service};
    use contract::Halt;
    use std::sync::Arc;

    component::hears! {
        /// Messages that an operator receives.
        pub enum Heard {
            /// Replies to admin requests.
            Admin(component::Reply<admin::Ask>),
            /// Replies to client requests.
            Service(component::Reply<Ask>),
        }
    }

    /// An operator that uses the protocol without tickets.
    #[derive(Clone, Debug)]
    pub struct Operator(Workload<false>);

    impl Service for Operator {
        type Config = Config;
        type Heard = Heard;
        type Timer = ();

        fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
            Workload::boot(config, &mut ctx.lend()).map(Operator)
        }

        fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
            let input = match heard {
                Heard::Admin(answer) => Input::Admin(answer),
                Heard::Service(answer) => Input::Service(answer),
            };
            self.0.hear(input, &mut ctx.lend())
        }

        fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
            self.0.wake((), &mut ctx.lend())
        }
    }
}
