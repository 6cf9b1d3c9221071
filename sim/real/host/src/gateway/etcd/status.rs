//! The status of a server.

use super::{Etcd, EtcdError, convert};

/// The first release of each series without a known fault of consistency: lost deletions, old events, stale reads.
const SOUND: [[u32; 3]; 3] = [[3, 4, 42], [3, 5, 28], [3, 6, 9]];

/// The version and size of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// Such as `3.5.28`.
    pub version: String,
    /// The part of its database that is in use, by keys and their history.
    pub used_bytes: u64,
    /// The size at which it refuses writes. Servers before 3.6 do not say.
    pub quota_bytes: Option<u64>,
}

impl Etcd {
    /// Asks the current server. Some versions answer only `root`: others get [`EtcdError::Invalid`].
    pub fn status(&self) -> Result<Status, EtcdError> {
        let status = self.call(|client| async move { client.maintenance_client().status().await });
        let status = status.map_err(|failure| failure.of_administration("ask for its status"))?;
        Ok(Status {
            version: status.version().to_owned(),
            used_bytes: convert::unsigned(status.raft_used_db_size()),
            quota_bytes: Some(convert::unsigned(status.db_size_quota())).filter(|&bytes| bytes > 0),
        })
    }
}

impl Status {
    /// A warning for the operator, if this version has known faults of consistency.
    pub fn advice(&self) -> Option<String> {
        let numbers: Vec<u32> = self.version.split(['.', '-']).map_while(|part| part.parse().ok()).collect();
        let version: [u32; 3] = *numbers.first_chunk()?;
        let sound = SOUND.iter().find(|sound| version[..2] <= sound[..2]).filter(|sound| version < **sound)?;
        let [major, minor, patch] = sound;
        Some(format!("etcd {} has known consistency bugs: upgrade to {major}.{minor}.{patch} or later", self.version))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_version_is_pointed_to_the_fix_in_its_series() {
        let advice = |version: &str| Status { version: version.to_owned(), used_bytes: 0, quota_bytes: None }.advice();
        for (old, fixed) in [("3.3.27", "3.4.42"), ("3.4.32", "3.4.42"), ("3.5.27", "3.5.28"), ("3.6.0-rc.1", "3.6.9")]
        {
            assert!(advice(old).unwrap().contains(fixed), "{old}");
        }
        for fine in ["3.4.42", "3.5.28", "3.6.10", "3.7.0", "4.0.0", "", "3.x"] {
            assert_eq!(advice(fine), None, "{fine}");
        }
    }
}
