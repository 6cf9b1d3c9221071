//! Named actors: ask any node, and the one incarnation with that name answers.
//!
//! ```text
//!   client --question--> any registry --claims the name--> routing service: owner (under a lease), state
//!                           |  it has another owner: relayed there
//!                           +--spawns--> actor --commit: state and answer--> registry --fenced write--> answer
//! ```
//!
//! | id | invariant | kept by |
//! |---|---|---|
//! | N1 | an incarnation commits nothing once a later one has claimed the name | each commit compares the claim's revision |
//! | N2 | no reply is taken back by a move, a failure or a sleep | answers leave after their state is durable |

pub mod fact;
mod keys;
pub mod registry;
pub mod testing;

pub use registry::Registry;
pub use testing::oracles::oracles;

use component::{Call, Ctx, Driver, Question, ReplyMessage, Request, Service};
use contract::{Addr, Blob, Message};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A service that is started by name. It is a child of its node's [`Registry`], and may have children and timers.
pub trait Named: Service<Config = Activation<Self>, Heard: From<Request<Self::Question>>> {
    /// Separates its names from those of other types.
    const KIND: &'static str;
    /// The type of its requests. Requests may be repeated, and their ids must be unique among all clients.
    type Question: Addressed;
    /// The configuration that all actors of this type share.
    type Settings: component::Settings + std::fmt::Debug;
}

/// A request to a named actor.
pub trait Addressed: Question {
    /// The receiver's name; see [`component::family::is_name`].
    fn name(&self) -> &str;
}

/// The configuration of one incarnation.
#[derive(Debug)]
pub struct Activation<A: Named> {
    /// Its name.
    pub name: String,
    /// A fencing token for other resources. It is higher than that of any earlier incarnation.
    pub token: u64,
    /// The last state that was committed.
    pub state: Option<Blob>,
    /// See [`Named::Settings`].
    pub settings: Arc<A::Settings>,
    registry: Addr<Commit<A::Question>>,
}

impl<A: Named> Activation<A> {
    /// Makes `state` durable and then sends the reply. If this incarnation has been replaced, neither happens, and it
    /// is killed. Reads must be answered this way too, or they may be stale.
    pub fn commit(
        &self,
        state: Blob,
        call: Call<A::Question>,
        answer: <A::Question as Question>::Answer,
        ctx: &mut Ctx<'_, A>,
    ) {
        let answer = (call.reply_to(), ReplyMessage { id: call.id, answer });
        ctx.send(self.registry, Commit { name: self.name.clone(), token: self.token, state, answer });
    }
}

/// See [`Activation::commit`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Commit<Q: Question> {
    name: String,
    token: u64,
    state: Blob,
    answer: Withheld<Q>,
}

impl<Q: Question> Message for Commit<Q> {
    const NAME: &'static str = "names.commit/1";
}

/// A reply that waits for its commit.
type Withheld<Q> = (Addr<ReplyMessage<Q>>, ReplyMessage<Q>);

component::defects! { P76 UnfencedCommit = "a named actor trusts its lease and commits without the fence" }

component::roles! {
    system "team": "a node for named teams, each a supervised tree of actors" core contract::plan::Core::AtLeast(1), {
        "registry" => Registry<testing::workload::Team>,
    }
    client "team_client": "clients that order work from teams by name" { "client" => Driver<testing::workload::Customer> }
}
