//! Why a call failed, by what the client does next. etcd's sentences are part of its interface (`rpctypes/error.go`).

use super::types::EtcdError;
use etcd_client::Error;

/// gRPC's code for a request that is wrong whatever the state of the server.
const INVALID_ARGUMENT: i32 = 3;

/// etcd's errors when it cannot serve, each with the operator's remedy.
const REMEDIES: [(&str, &str); 7] = [
    (
        "database space exceeded",
        "its quota is used up (alarm NOSPACE): run `etcdctl compact REVISION`, `etcdctl defrag --cluster` and \
         `etcdctl alarm disarm`, or raise --quota-backend-bytes and disarm",
    ),
    ("corrupt cluster", "its members disagree (alarm CORRUPT): replace the member that `etcdctl alarm list` names"),
    ("no leader", "it has no leader: start or reconnect a majority of its members"),
    ("request timed out", "it cannot commit in time: check its disks, and that a majority of its members is running"),
    ("authentication failed", "it refuses the login: correct `user` and `password`"),
    ("user name is empty", "it demands a login: add `user=NAME&password=file:PATH` to the URL"),
    ("authentication is not enabled", "it has no logins: run `etcdctl auth enable`, or remove `user` and `password`"),
];

/// The same for a connection that fails. The words are those of rustls and of the operating system.
const CONNECTION_REMEDIES: [(&str, &str); 3] = [
    ("refused", "is it running?"),
    ("invalid peer certificate", "name its authority with `ca=PATH`, and use a host that its certificate names"),
    ("received fatal alert", "give a client certificate that it trusts, with `cert=PATH&key=PATH`"),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// The request itself has failed. Another server would say the same.
    Request(EtcdError),
    /// The token has expired or was forgotten, and nothing was done. Log in again.
    Token,
    /// The user lacks a right.
    Denied,
    /// The server cannot serve now. Try the next.
    Server(String),
    /// The connection is of no more use. Close it, and try the next server.
    Connection(String),
}

impl Failure {
    pub(super) fn of(error: &Error) -> Failure {
        match error {
            // Only a status that was made on this side has a source.
            Error::GRpcStatus(status) if std::error::Error::source(status).is_some() => Failure::broken(status),
            Error::GRpcStatus(status) => Failure::said(status.code() as i32, status.message()),
            Error::TransportError(error) => Failure::broken(error),
            Error::LeaseKeepAliveError(why) if why.contains("lease not found") => Failure::Request(EtcdError::NoLease),
            Error::InvalidArgs(why) => Failure::Request(EtcdError::Invalid(why.clone())),
            other => Failure::Connection(other.to_string()),
        }
    }

    fn broken(error: &(dyn std::error::Error + 'static)) -> Failure {
        let cause = std::iter::successors(Some(error), |error| error.source()).last().unwrap_or(error).to_string();
        let remedy = CONNECTION_REMEDIES.iter().find(|(words, _)| cause.contains(words)).map(|(_, remedy)| *remedy);
        let remedy = remedy.unwrap_or("check that it is running, and whether it needs `tls`, `ca` or `cert`");
        Failure::Connection(format!("{cause} ({remedy})"))
    }

    pub(super) fn said(code: i32, message: &str) -> Failure {
        let contains = |words: &str| message.contains(words);
        let invalid = |remedy: &str| EtcdError::Invalid(format!("{message}{remedy}"));
        // etcd reports several of these as invalid arguments, although the request is not at fault.
        if let Some((_, remedy)) = REMEDIES.iter().find(|(words, _)| contains(words)) {
            return Failure::Server((*remedy).to_owned());
        } else if contains("invalid auth token")
            || contains("revision of auth store is old")
            || contains("in header is old")
        {
            return Failure::Token;
        } else if contains("permission denied") {
            return Failure::Denied;
        }
        Failure::Request(if contains("required revision has been compacted") {
            EtcdError::Compacted(0)
        } else if contains("required revision is a future revision") {
            EtcdError::Future
        } else if contains("requested lease not found") {
            EtcdError::NoLease
        } else if contains("lease already exists") {
            EtcdError::LeaseExists
        } else if contains("too many operations in txn") {
            invalid("; shorten the transaction, or raise etcd's --max-txn-ops")
        } else if contains("request is too large") || contains("received message larger than max") {
            invalid("; send less, or raise etcd's --max-request-bytes")
        } else if code == INVALID_ARGUMENT || contains("too large lease TTL") {
            invalid("")
        } else {
            return Failure::Server(message.to_owned());
        })
    }

    /// For calls that only etcd's role `root` may make: no right on keys would help, so retrying is futile.
    pub(super) fn of_administration(self, action: &str) -> EtcdError {
        match self {
            Failure::Denied => EtcdError::Invalid(format!("only a user with etcd's role `root` may {action}")),
            other => other.into(),
        }
    }

    /// The cause and the remedy.
    pub(super) fn reason(self) -> String {
        match self {
            Failure::Request(error) => error.to_string(),
            Failure::Token => "it has rejected a new token: give all members the same --auth-token".to_owned(),
            Failure::Denied => {
                "permission denied: give the user's role `readwrite` on the prefix of the keys".to_owned()
            }
            Failure::Server(why) | Failure::Connection(why) => why,
        }
    }
}

impl From<Failure> for EtcdError {
    fn from(failure: Failure) -> EtcdError {
        match failure {
            Failure::Request(error) => error,
            other => EtcdError::Unavailable(other.reason()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(code: i32, message: &str) -> EtcdError {
        Failure::said(code, message).into()
    }

    #[test]
    fn errors_are_told_apart_by_what_the_caller_does_next() {
        assert_eq!(said(11, "etcdserver: mvcc: required revision has been compacted"), EtcdError::Compacted(0));
        assert_eq!(said(11, "etcdserver: mvcc: required revision is a future revision"), EtcdError::Future);
        assert_eq!(said(5, "etcdserver: requested lease not found"), EtcdError::NoLease);
        assert_eq!(said(9, "etcdserver: lease already exists"), EtcdError::LeaseExists);
        assert!(matches!(said(3, "etcdserver: duplicate key given in txn request"), EtcdError::Invalid(_)));
        assert!(matches!(said(8, "grpc: received message larger than max (3 vs. 2)"), EtcdError::Invalid(_)));
        assert!(matches!(said(14, "etcdserver: request timed out"), EtcdError::Unavailable(_)));
        assert!(matches!(said(11, "message too long"), EtcdError::Unavailable(_)));
    }

    #[test]
    fn a_failed_login_is_not_the_fault_of_the_request() {
        for message in ["authentication failed, invalid user ID or password", "user name is empty"] {
            assert!(matches!(said(3, message), EtcdError::Unavailable(why) if why.contains("password")), "{message}");
        }
        assert_eq!(Failure::said(3, "etcdserver: revision of auth store is old"), Failure::Token);
        assert_eq!(Failure::said(2, "auth: revision in header is old"), Failure::Token);
    }

    #[test]
    fn a_compaction_that_only_root_may_make_is_refused_for_good() {
        let denied = Failure::said(7, "etcdserver: permission denied");
        assert!(matches!(denied.clone().into(), EtcdError::Unavailable(_)));
        assert!(matches!(denied.of_administration("compact"), EtcdError::Invalid(why) if why.contains("root")));
    }
}
