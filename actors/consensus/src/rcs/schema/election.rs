//! Elections and locks: a key that one candidate can create, and that is deleted with its creator's lease.
//!
//! The revision that created the key is the fencing token. Tokens only increase, so whoever receives them can refuse a
//! former winner. [`Guard`] makes a transaction depend on the token, so a former winner changes nothing here either.

use super::{Invalid, if_absent, keys, outcome};
use crate::rcs::message::{Answer, Compare, Keys, Relation, Row, Step, Target, Transaction};
use contract::Blob;

/// The result of standing for election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The candidate has won.
    Won {
        /// The fencing token: the revision that created the key.
        token: u64,
    },
    /// Another candidate has won. Its key is deleted when its lease ends, which a watch reports.
    Lost(Row),
}

/// Stands for election: creates the key with the candidate's name and lease if it does not exist.
pub fn stand(name: &str, candidate: &str, lease: u64) -> Result<Transaction, Invalid> {
    let key = keys::election(name)?;
    Ok(if_absent(key.clone(), Step::Put { key, value: candidate.as_bytes().into(), lease }))
}

/// Reads the reply to [`stand`].
///
/// # Errors
/// If it is another kind of answer, or the transaction was refused.
pub fn standing(answer: &Answer) -> Result<Standing, Invalid> {
    match outcome(answer)? {
        Ok(token) => Ok(Standing::Won { token }),
        Err(Some(winner)) => Ok(Standing::Lost(winner.clone())),
        Err(None) => Err(Invalid("the answer to another transaction".to_owned())),
    }
}

/// Gives up an election that was won with `token`.
pub fn resign(name: &str, token: u64) -> Result<Transaction, Invalid> {
    let guard = Guard::new(name, token)?;
    let step = Step::Delete(Keys::One(guard.key.clone()));
    Ok(Transaction { compare: vec![guard.holds()], then: vec![step], otherwise: Vec::new() })
}

/// A condition for every write of a leader: it still holds the election that it won with this token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Guard {
    key: Blob,
    token: u64,
}

impl Guard {
    /// The guard of an election that was won with `token`.
    pub fn new(name: &str, token: u64) -> Result<Self, Invalid> {
        Ok(Guard { key: keys::election(name)?, token })
    }

    /// Adds the condition to `transaction`, which then does nothing once another candidate has won.
    pub fn over(&self, mut transaction: Transaction) -> Transaction {
        transaction.compare.push(self.holds());
        transaction
    }

    fn holds(&self) -> Compare {
        Compare { key: self.key.clone(), target: Target::Created(self.token), relation: Relation::Equal }
    }
}
