//! The keys that an account had before its current one, from the directory's audit log.
//!
//! A replaced key may have been stolen, so it counts only for commits from before its replacement. A thief can backdate a
//! commit, but the store takes none that is older than the account's latest.

use crate::verifier::read_signed;
use atproto::identity::directory::{DirectoryError, Entry};
use atproto::identity::key::PublicKey;
use atproto::identity::syntax::Tid;
use atproto::wire::Frame;
use contract::Wall;

/// A server goes on with the old key until it learns of the new one, and its clock may be ahead of the directory's.
const GRACE_MICROSECONDS: i64 = 300_000_000;

/// Each key, and when it was replaced, in microseconds.
#[derive(Clone, Debug)]
pub struct FormerKeys(Vec<(PublicKey, i64)>);

impl FormerKeys {
    /// Reads an account's audit log, and trusts the directory as for the current key. A nullified operation's key never counted.
    ///
    /// # Errors
    /// If it is not a log of this account.
    pub fn read(did: &str, json: &[u8]) -> Result<FormerKeys, DirectoryError> {
        let mut log = Entry::parse_log(json)?;
        if log.iter().any(|entry| entry.did.as_str() != did) {
            return Err(DirectoryError::WrongDid);
        }
        log.retain(|entry| entry.nullified != Some(true));
        let term = |[entry, next]: &[Entry; 2]| {
            Some((entry.operation.profile()?.document(entry.did.clone()).key.ok()?, next.created_at.microseconds()))
        };
        Ok(FormerKeys(log.array_windows().filter_map(term).collect()))
    }

    /// Whether a key has signed this commit or `#sync` while it was valid. An `#identity` of the account ends the grace.
    pub fn has_signed(&self, message: &[u8], follows_identity: bool, now: Wall) -> bool {
        let Ok(frame) = Frame::decode(message) else { return false };
        let Ok(Some(commit)) = read_signed(&frame, now) else { return false };
        let Ok(rev) = Tid::parse(commit.rev) else { return false };
        let signed_at = rev.microseconds().cast_signed() - if follows_identity { 0 } else { GRACE_MICROSECONDS };
        self.0.iter().any(|(key, until)| signed_at <= *until && commit.verify(key).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use atproto::identity::directory::{Operation, Profile};
    use atproto::identity::key::SigningKey;
    use atproto::identity::syntax::Datetime;
    use atproto::testing::server::repository::{Envelope, Repository, Writes};

    const HOUR: i64 = 3_600_000_000_000;

    fn key(number: u8) -> SigningKey {
        SigningKey::k256(&[number; 32]).unwrap()
    }

    #[test]
    fn a_key_counts_until_it_is_replaced_and_that_of_a_nullified_operation_never() {
        let update = |signing: u8, previous: Option<&Operation>, signer: u8| {
            let profile = Profile {
                rotation_keys: [8, 9].map(|it| key(it).public().to_did_key()).into(),
                verification_methods: [("atproto".to_owned(), key(signing).public().to_did_key())].into(),
                ..Profile::default()
            };
            Operation::update(&profile, previous.map(Operation::cid), &key(signer)).unwrap()
        };
        let first = update(1, None, 9);
        let second = update(2, Some(&first), 9);
        let (stolen, recovered, did) = (update(3, Some(&second), 9), update(4, Some(&second), 8), first.did().unwrap());
        let entry = |(operation, hour): (&Operation, i64)| {
            let at = Datetime::new(hour * HOUR / 1000).unwrap().to_string();
            let (cid, nullified) = (operation.cid().to_string(), *operation == stolen);
            serde_json::json!({ "did": did, "operation": operation, "cid": cid, "createdAt": at, "nullified": nullified })
        };
        let log =
            serde_json::to_vec(&Vec::from_iter([&first, &second, &stolen, &recovered].into_iter().zip(1..).map(entry)));
        let (log, did) = (log.unwrap(), did.as_str());
        let keys = FormerKeys::read(did, &log).unwrap();
        let counts = |signer: u8, minute: u64, follows_identity| {
            let repository = Repository::new(did, Tid::new(0, 0).unwrap(), &key(signer));
            let writes = Writes::from([("a.b.c/1".to_owned(), Some(vec![1]))]);
            let (rev, envelope) = (Tid::new(minute * 60_000_000, 0).unwrap(), Envelope { seq: 1, did, time: "" });
            keys.has_signed(
                &repository.prepare(&writes, rev, &key(signer), envelope).unwrap().0,
                follows_identity,
                Wall(9 * HOUR),
            )
        };
        assert_eq!([counts(1, 119, true), counts(1, 122, false), counts(2, 150, true)], [true; 3]);
        assert_eq!(
            [counts(1, 122, true), counts(1, 126, false), counts(3, 190, false), counts(5, 90, false)],
            [false; 4]
        );
        assert_eq!(FormerKeys::read("did:plc:other", &log).unwrap_err(), DirectoryError::WrongDid);
    }
}
