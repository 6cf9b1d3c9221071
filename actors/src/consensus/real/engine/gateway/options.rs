//! The options of an etcd's URL.

use host::gateway::access::Access;

/// The smallest `quota`. Anything less is a number in another unit.
const QUOTA_BYTES_MIN: u64 = 1 << 20;

/// How to reach etcd, and whether to compact it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    pub access: Access,
    /// `compact=false` forbids the gateway to compact on its own.
    pub compacts: bool,
    /// `compact=true` allows it on a server that others use too.
    pub compacts_shared: bool,
    /// `quota=BYTES`: etcd's `--quota-backend-bytes`.
    pub quota_bytes: Option<u64>,
}

impl Options {
    /// Splits a URL into the part before its options, and the options.
    pub fn split(url: &str) -> Result<(&str, Options), String> {
        let (base, access) = Access::split(url, &["user", "password", "compact", "quota"])?;
        let compacts = access.option("compact").map_or(Ok(true), str::parse);
        let compacts = compacts.map_err(|_| "write `compact=true` or `compact=false`")?;
        let quota = |bytes: &str| {
            let wrong = || format!("`quota` is etcd's --quota-backend-bytes: write a number from {QUOTA_BYTES_MIN}");
            bytes.parse().ok().filter(|&bytes| bytes >= QUOTA_BYTES_MIN).ok_or_else(wrong)
        };
        let quota_bytes = access.option("quota").map(quota).transpose()?;
        if quota_bytes.is_some() && !compacts {
            return Err("`quota` only says when to compact: remove it or `compact=false`".to_owned());
        }
        let compacts_shared = compacts && access.option("compact").is_some();
        Ok((base, Options { access, compacts, compacts_shared, quota_bytes }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_read_or_refused_with_their_remedy() {
        let (base, options) = Options::split("etcd://a:1/n?quota=8589934592").unwrap();
        assert_eq!((base, options.compacts, options.quota_bytes), ("etcd://a:1/n", true, Some(8 << 30)));
        assert!(!Options::split("etcd://a:1?compact=false").unwrap().1.compacts);
        assert!(!options.compacts_shared && Options::split("etcd://a:1?compact=true").unwrap().1.compacts_shared);
        for (wrong, remedy) in [
            ("compact=no", "write `compact=true`"),
            ("quota=8", "--quota-backend-bytes"),
            ("quota=8GiB", "write a number"),
            ("quota=8589934592&compact=false", "remove it"),
            ("token=env:T", "user, password"),
        ] {
            let error = Options::split(&format!("etcd://a:1?{wrong}")).unwrap_err();
            assert!(error.contains(remedy), "{wrong}: {error}");
        }
    }
}
