//! Verifies commits for an intake. Signatures take nearly all the time that an event costs, so there are several workers.

use super::store::keys::Keys;
use crate::identity::key::PublicKey;
use crate::message::{Verified, Verify};
use crate::wire::commit::CommitError;
use crate::wire::frame::CommitEvent;
use crate::wire::verify::{Rejection, verify_first, verify_signer};
use crate::wire::{Commit, Frame, verify_commit, verify_sync};
use component::{Ctx, Request, Service};
use contract::Halt;
use std::collections::BTreeMap;
use std::sync::Arc;

component::config! {
    /// Configuration of a worker.
    pub struct Config {
        /// Parsing a key takes a fifth of the time of checking a signature.
        keys: usize = count(10_000, 1..=10_000_000, "accounts' keys that a worker remembers"),
        /// Real relays still accept them.
        lenient: bool = flag(false, "accept commits without proof of what they change, as servers sent them before 2025"),
    }
}

/// A worker.
#[derive(Clone, Debug)]
pub struct Worker {
    config: Arc<Config>,
    keys: BTreeMap<String, PublicKey>,
    cache: Keys,
}

impl Service for Worker {
    type Config = Config;
    type Heard = Request<Verify>;
    type Timer = ();

    fn boot(config: &Arc<Config>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Worker { config: Arc::clone(config), keys: BTreeMap::new(), cache: Keys::default() })
    }

    fn hear(&mut self, Request { call, question }: Request<Verify>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Verify { key, message } = question;
        // After a miss, the intake sends the key itself.
        let key = self.cache.resolve(key, &mut ctx.disk());
        call.reply(key.map_or(Verified::OtherKey, |key| self.verify(key, &message)), ctx);
        Ok(())
    }
}

impl Worker {
    fn verify(&mut self, text: String, message: &[u8]) -> Verified {
        let key = match self.keys.get(&text) {
            Some(key) => *key,
            None => match PublicKey::from_did_key(&text) {
                Ok(key) => {
                    if self.keys.len() == self.config.keys {
                        self.keys.pop_first();
                    }
                    self.keys.insert(text, key);
                    key
                }
                Err(error) => return Verified::Invalid(error.to_string()),
            },
        };
        match check(message, &key, self.config.lenient) {
            Ok(commit) => Verified::Valid(commit.data),
            Err(Rejection::Commit(CommitError::Signature(_))) => Verified::OtherKey,
            Err(rejection) => Verified::Invalid(rejection.to_string()),
        }
    }
}

/// Verifies a `#commit` or a `#sync`; `is_lenient` accepts commits without a proof of their changes.
///
/// # Errors
/// The reason why the event is invalid.
pub fn check<'a>(message: &'a [u8], key: &PublicKey, is_lenient: bool) -> Result<Commit<'a>, Rejection> {
    match Frame::decode(message) {
        Ok(Frame::Commit(event @ CommitEvent { since: None, prev_data: None, .. })) if event.ops.is_empty() => {
            verify_first(&event, key)
        }
        Ok(Frame::Commit(event)) if is_lenient && event.prev_data.is_none() => verify_signer(&event, key),
        Ok(Frame::Commit(event)) => verify_commit(&event, key),
        Ok(Frame::Sync(event)) => verify_sync(&event, key),
        _ => Err(Rejection::CommitMissing),
    }
}
