//! The protocol between senders, boundaries, the purse and carriers.

use super::cost::{Account, Amount, Usage};
use super::coverage::Coverage;
use super::evidence::{Declaration, Details, Job};
use component::{Question, To, request};
use contract::plan::Directory;
use contract::{Blob, Wall};
use serde::{Deserialize, Serialize};

/// Asks a boundary to let a payload out; [`prepare`](super::request::prepare) makes one.
///
/// The request's id names the transmission, so a repeated request is the same transmission. Its upper 32 bits name
/// the sender's session and the lower ones count up. It is below [`TRANSMISSIONS`](super::evidence::TRANSMISSIONS).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// The description of the request, for its evidence.
    pub declaration: Box<Declaration>,
    /// The accounts that pay for it, or why the policy forbids it. Then only the attempt is recorded.
    pub accounts: Result<Vec<Account>, String>,
    /// The reduced payload.
    pub payload: Blob,
    /// The carrier that takes it to its destination.
    pub via: To<Transmit>,
}
request!(Release => Outcome = "outbound.release/2");

/// Tells a carrier to send a payload. It is asked once and never repeated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transmit {
    /// The transmission.
    pub transmission: u64,
    /// The reduced payload.
    pub payload: Blob,
}
request!(Transmit => Outcome = "outbound.transmit/2");

/// A [`Release`] with details for the evidence and the purse. Its carrier is asked to [`Carry`] the payload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declare {
    pub(super) release: Release,
    pub(super) details: Details,
    pub(super) coverage: Coverage,
}
request!(Declare => Outcome = "outbound.release/4");

/// A [`Transmit`] whose reply also states the charge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Carry(pub Transmit);
request!(Carry => Receipt = "outbound.transmit/3");

/// An outcome and its charge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Receipt {
    /// The outcome.
    pub outcome: Outcome,
    /// The charge; `None` leaves it to [`Declaration::cost`].
    pub cost: Option<Amount>,
    /// For the evidence.
    pub details: Details,
}

impl From<Outcome> for Receipt {
    fn from(outcome: Outcome) -> Receipt {
        Receipt { outcome, cost: None, details: Details::default() }
    }
}

/// The same receiver, for another version of a request.
pub(super) fn readdress<A: Question, B: Question>(to: To<A>) -> To<B> {
    Directory::known(to.process()).of_child(to.child())
}

/// The outcome of a transmission.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The destination has answered.
    Answered {
        /// The HTTP status.
        status: u16,
        /// The length of the reply, as far as it arrived.
        back: u64,
        /// The tokens that it used. `None` if the reply does not say, or broke off.
        usage: Option<Usage>,
    },
    /// It may have left.
    Unknown,
    /// Nothing has left.
    Refused(Refusal),
}

impl Outcome {
    /// The word in facts and reports.
    pub fn word(&self) -> &'static str {
        match self {
            Outcome::Answered { .. } => "answered",
            Outcome::Unknown => "unknown",
            Outcome::Refused(_) => "refused",
        }
    }
}

/// Why nothing has left.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// The policy forbids it, for this reason.
    Policy(String),
    /// This account has too little left.
    Budget(String),
    /// The reservation or the evidence could not be written. Try again later, as a new transmission.
    Unrecorded,
    /// The carrier did not send it: it had no connection, or the sender had given up.
    Unsent,
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Refusal::Policy(why) => f.write_str(why),
            Refusal::Budget(account) => write!(f, "the budget `{account}` has too little left"),
            Refusal::Unrecorded => f.write_str("the evidence could not be written"),
            Refusal::Unsent => f.write_str("the destination was not reached"),
        }
    }
}

/// Reserves the most that a transmission can cost. Unless it is part of a [`Claim`], only its accounts count it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reserve {
    /// The transmission.
    pub transmission: u64,
    /// The incarnation of the boundary. Only it may use the reservation or cancel it.
    pub holder: u64,
    /// The amount to reserve.
    pub amount: Amount,
    /// Each of these is charged the whole amount.
    pub accounts: Vec<Account>,
}
request!(Reserve => Grant = "outbound.reserve/2");

/// A [`Reserve`] that gets no reply while only open reservations are in its way. It keeps its place in the purse's queue
/// as long as it is repeated. Boundaries up to 0.1.2 send it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReserveInTurn(pub(crate) Reserve);
request!(ReserveInTurn => Grant = "outbound.reserve/3");

impl From<Reserve> for ReserveInTurn {
    fn from(reserve: Reserve) -> ReserveInTurn {
        ReserveInTurn(reserve)
    }
}

/// A [`Reserve`] that every budget counts which covers it, now or after a change of the policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub(crate) reserve: Reserve,
    pub(crate) coverage: Coverage,
    /// Whether it waits in the purse's queue, like a [`ReserveInTurn`].
    pub(crate) waits: bool,
}
request!(Claim => Grant = "outbound.reserve/4");

impl Claim {
    /// A claim that is answered at once.
    pub fn new(reserve: Reserve, coverage: Coverage) -> Claim {
        Claim { reserve, coverage, waits: false }
    }

    /// The same claim, which gets no reply while only open calls are in its way.
    #[must_use]
    pub fn in_turn(self) -> Claim {
        Claim { waits: true, ..self }
    }
}

/// Tells a carrier that a transmission waits for room in a budget. The carrier replies when its sender gives up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Delayed {
    /// The transmission.
    pub transmission: u64,
    /// The account that has too little left.
    pub account: String,
}
request!(Delayed => () = "outbound.delayed/1");

/// The reply to [`Reserve`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Grant {
    /// The amount is reserved, and this is left in the tightest account.
    Given(Amount),
    /// It is not reserved.
    Refused(Refusal),
    /// The transmission may have left before.
    Taken,
}

/// Says what transmissions have cost, and frees the rest of their reservations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settle(pub Vec<(u64, Amount)>);
request!(Settle => () = "outbound.settle/2");

/// A [`Settle`] with news of jobs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettleJobs(pub Vec<Settlement>);
request!(SettleJobs => () = "outbound.settle/3");

/// The final cost of one transmission.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settlement {
    /// The transmission.
    pub transmission: u64,
    /// Its own cost.
    pub cost: Amount,
    /// The job that its reply started or reported.
    pub job: Option<Job>,
}

/// Bars a transmission for good. The reply is `false` if it may have left before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cancel {
    /// The transmission.
    pub transmission: u64,
    /// See [`Reserve::holder`].
    pub holder: u64,
}
request!(Cancel => bool = "outbound.cancel/1");

/// Asks the purse what is spent or reserved in the latest period of each budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Balances;
request!(Balances => Vec<(Account, Amount)> = "outbound.balances/1");

/// Asks the purse how many transmissions it has settled. Each has evidence, so the ledger must have as many.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count;
request!(Count => Option<Tally> = "outbound.count/1");

/// The reply to [`Count`]. It leaves out the transmissions of boundaries up to 0.1.2.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Tally {
    /// The time of the earliest one.
    pub since: Wall,
    /// Their number.
    pub transmissions: u64,
}

/// Asks a boundary how many pieces of evidence it has not yet handed to custody.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backlog;
request!(Backlog => u64 = "outbound.backlog/1");
