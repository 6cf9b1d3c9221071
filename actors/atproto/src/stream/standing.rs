//! Asks a relay why it has omitted one commit.
//!
//! The request is an [`Ask`] whose DID has a fragment that names the commit, and the reply's status starts with `#`. Other relays
//! do not reply like that, and are asked about the account instead.

use crate::identity::syntax::Tid;
use crate::message::Ask;

/// The status of an account beyond `server_accounts` or `public_accounts`.
pub(crate) const THROTTLED: &str = "throttled";
/// The status of an account that the relay has taken down.
pub(crate) const TAKEN_DOWN: &str = "takendown";
/// The relay cannot tell why something is missing.
pub(crate) const UNKNOWN: &str = "unknown";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CommitRequest<'a> {
    pub(crate) did: &'a str,
    pub(crate) server: &'a str,
    /// The event's number on that server.
    pub(crate) seq: u64,
    pub(crate) rev: Tid,
}

impl<'a> CommitRequest<'a> {
    /// A request about an event that is no commit, or with an empty `did` about the server alone.
    pub(crate) fn without_commit(did: &'a str, server: &'a str, seq: u64) -> Self {
        let rev = Tid::new(0, 0).unwrap_or_else(|| unreachable!("0 is a valid revision"));
        CommitRequest { did, server, seq, rev }
    }

    /// False for a request from [`Self::without_commit`].
    pub(crate) fn has_commit(self) -> bool {
        self != Self::without_commit(self.did, self.server, self.seq)
    }

    /// `None` if `request` is about an account.
    pub(crate) fn of(request: &'a Ask) -> Option<Self> {
        let (did, fragment) = request.did.split_once('#')?;
        let (seq, rev) = fragment.split_once('-')?;
        Some(CommitRequest { did, server: &request.server, seq: seq.parse().ok()?, rev: Tid::parse(rev).ok()? })
    }

    pub(crate) fn request(self) -> Ask {
        Ask { did: format!("{}#{}-{}", self.did, self.seq, self.rev), server: self.server.to_owned() }
    }

    /// The status of a reply. `why` is `None` if the relay has no reason to omit the commit.
    pub(crate) fn reply(why: Option<&str>) -> String {
        format!("#{}", why.unwrap_or_default())
    }

    /// Reverses [`Self::reply`].
    pub(crate) fn read(status: Option<&str>) -> Result<Option<String>, NotUnderstood> {
        let why = status.and_then(|status| status.strip_prefix('#')).ok_or(NotUnderstood)?;
        Ok((!why.is_empty()).then(|| why.to_owned()))
    }
}

/// The relay only answers requests about accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NotUnderstood;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

        #[test]
        fn a_request_survives_its_encoding(did in "[^#]{0,20}", seq: u64, time in 0..1_u64 << 53, fragment in "[0-9]{0,22}-?.{0,14}") {
            let commit = CommitRequest { did: &did, server: "s", seq, rev: Tid::new(time, 7).unwrap() };
            let request = commit.request();
            prop_assert_eq!(CommitRequest::of(&request), Some(commit));
            let damaged = Ask { did: format!("{did}#{fragment}"), ..request };
            prop_assert!(CommitRequest::of(&damaged).is_none_or(|it| it.did == did));
        }
    }

    #[test]
    fn the_status_of_an_account_is_not_taken_for_that_of_a_commit() {
        assert_eq!([None, Some(THROTTLED)].map(CommitRequest::read), [Err(NotUnderstood), Err(NotUnderstood)]);
        for why in [None, Some(THROTTLED)] {
            assert_eq!(CommitRequest::read(Some(&CommitRequest::reply(why))).unwrap().as_deref(), why);
        }
    }
}
