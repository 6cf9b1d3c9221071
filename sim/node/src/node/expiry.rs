//! Tells the operator in time that a certificate expires, because no new connection can be made afterwards.

use super::cluster::{Cluster, Node};
use super::folder;
use super::obstacles::StatusFile;
use host::tls::Credentials;
use std::collections::BTreeMap;
use std::time::SystemTime;

const DAY_SECONDS: u64 = 86_400;
/// Warnings begin so many days before the end. The alert rules in `deploy/monitoring` have the same number.
const WARNING_DAYS: u64 = 30;
const REMEDY: &str = "issue new certificates and restart the nodes (`stormproof certs --help`)";

/// The last second in which a certificate is valid, counted from 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Expiry(u64);

impl Expiry {
    pub(crate) fn of(credentials: &Credentials) -> Expiry {
        Expiry(credentials.expires())
    }

    pub(crate) fn seconds_left(self) -> u64 {
        self.0.saturating_sub(now())
    }

    pub(crate) fn has_passed(self) -> bool {
        now() > self.0
    }

    /// Continues a sentence that begins with the certificate, if its end is near. The text changes once a day.
    pub(crate) fn warning(self) -> Option<String> {
        self.warning_at(now())
    }

    fn warning_at(self, now: u64) -> Option<String> {
        let when = match self.0.checked_sub(now) {
            Some(left) if left >= WARNING_DAYS * DAY_SECONDS => return None,
            Some(..=DAY_SECONDS) => "expires within a day".to_owned(),
            Some(left) => format!("expires within {} days", left.div_ceil(DAY_SECONDS)),
            None => "has expired".to_owned(),
        };
        let end = jiff::Timestamp::from_second(i64::try_from(self.0).ok()?).ok()?;
        Some(format!("{when}, at {end}: {REMEDY}"))
    }
}

/// The warnings for the certificates of those `nodes` that run, and for the one that commands use on this machine.
pub(crate) fn warnings(cluster: &Cluster, nodes: &[&Node]) -> Vec<String> {
    let running = nodes.iter().filter(|node| folder::holder(&cluster.folder(node)).is_some());
    let of_nodes = running.filter_map(|node| Some((&*node.name, StatusFile::read(&cluster.folder(node)).expiry?)));
    let program = cluster.tls.as_ref().and_then(|folder| Credentials::of_program(folder, &cluster.name).ok());
    let mut holders: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (holder, expiry) in of_nodes.chain(program.map(|it| ("this client", Expiry::of(&it)))) {
        // One that has expired is an obstacle.
        if let Some(warning) = expiry.warning().filter(|_| !expiry.has_passed()) {
            holders.entry(warning).or_default().push(holder);
        }
    }
    holders.iter().map(|(warning, holders)| format!("the certificate of {} {warning}", holders.join(", "))).collect()
}

/// Logs the warning for a node's certificate whenever it changes.
#[derive(Default)]
pub(crate) struct Reminder(Option<String>);

impl Reminder {
    pub(crate) fn check(&mut self, node: &str, expiry: Expiry) {
        let Some(warning) = expiry.warning().filter(|warning| self.0.as_ref() != Some(warning)) else { return };
        if expiry.has_passed() {
            tracing::error!(node, "the node's certificate {warning}");
        } else {
            tracing::warn!(node, "the node's certificate {warning}");
        }
        self.0 = Some(warning);
    }
}

fn now() -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expired_certificate_is_an_obstacle() {
        let scratch = tempfile::tempdir().unwrap();
        let reasons = |end| {
            folder::write_status(scratch.path(), &StatusFile { expiry: Some(Expiry(end)), ..StatusFile::default() })
                .unwrap();
            StatusFile::read(scratch.path()).obstacles.explain(scratch.path(), "rcs-0").concat()
        };
        assert_eq!(reasons(now() + DAY_SECONDS), "");
        assert!(reasons(now() - 1).starts_with("its certificate has expired"));
    }

    #[test]
    fn warnings_begin_thirty_days_before_the_end() {
        let end = 40 * DAY_SECONDS;
        let said = |now| Some(Expiry(end).warning_at(now)?.strip_suffix(REMEDY)?.to_owned());
        assert_eq!(said(end - 30 * DAY_SECONDS), None);
        assert_eq!(said(end - 30 * DAY_SECONDS + 1).unwrap(), "expires within 30 days, at 1970-02-10T00:00:00Z: ");
        assert_eq!(said(end).unwrap(), "expires within a day, at 1970-02-10T00:00:00Z: ");
        assert_eq!(said(end + 1).unwrap(), "has expired, at 1970-02-10T00:00:00Z: ");
    }
}
