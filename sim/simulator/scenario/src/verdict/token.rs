//! The token that replays a run: `SP3:PATH:hash=H:seed=N:sig=S:fp=F:behaviour=N`.
//!
//! The token of an explored run also has `by=STRATEGY`, `aim=KIND` and `forks=PATH` between seed and signature, unless
//! they are the defaults. That of a run with executables ends with `:files=DIGESTS`, or with `:inputs=HASH` of them if
//! they would make it long.
//!
//! Stored tokens may also begin with `SP1` or `SP2`. Those have no `behaviour`, and only `SP2` has `files`.

pub use crate::program::quoted_for_shell;

use crate::file::stamp::Stamp;
use crate::file::{Fork, Scenario, Strategy, fork};
use crate::registry::Registry;
use std::fmt;

/// Identifies one run and its result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// The scenario's path.
    pub path: String,
    /// The hash of the scenario's text.
    pub hash: u32,
    /// The seed.
    pub seed: u64,
    /// The strategy that planned the run.
    pub strategy: Strategy,
    /// The kind of fact that faults were aimed at.
    pub aim: Option<String>,
    /// When other seeds take over.
    pub forks: Vec<Fork>,
    /// The digest of the failure's signature; `None` for a run that passed.
    pub signature: Option<u32>,
    /// The fingerprint over the run's events; 0 if it has none.
    pub fingerprint: u64,
    /// The version of the simulator that made the run.
    pub stamp: Stamp,
    /// The digests of this machine's files that the run's executables have read.
    pub host_files: Option<String>,
    /// One digest of all those digests, which replaces them if they are many.
    pub inputs: Option<u32>,
}

const PREFIX: &str = "SP3:";
const UNSTAMPED: &str = "SP1:";
const UNSTAMPED_WITH_FILES: &str = "SP2:";
/// The digests of eight files still fit on a line.
const DIGESTS_MAX: usize = 8 * crate::programs::host_files::WIDTH;

impl Token {
    /// A short digest of a signature.
    pub fn digest(signature: &str) -> u32 {
        xxhash_rust::xxh3::xxh3_64(signature.as_bytes()) as u32
    }

    /// Whether this is a token rather than a file.
    pub fn is_one(text: &str) -> bool {
        [PREFIX, UNSTAMPED, UNSTAMPED_WITH_FILES].iter().any(|prefix| text.starts_with(prefix))
    }

    /// Parses a token; an error says what is wrong with it.
    pub fn parse(text: &str) -> Result<Token, String> {
        let text = text.trim();
        if !Token::is_one(text) {
            return Err(format!("a replay token begins with {PREFIX}, {UNSTAMPED_WITH_FILES} or {UNSTAMPED}"));
        }
        // The path may contain anything, so the fields are taken from the end.
        let (prefix, mut rest) = text.split_at(PREFIX.len());
        let mut last = |key: &str| -> Result<String, String> {
            let (before, field) =
                rest.rsplit_once(':').ok_or_else(|| format!("the token lacks `{key}`: was it cut?"))?;
            let value = field.strip_prefix(key).and_then(|field| field.strip_prefix('='));
            let value = value.ok_or_else(|| format!("the token has `{field}` where `{key}=` belongs"))?;
            rest = before;
            Ok(value.to_owned())
        };
        let cut = |key: &str| format!("the token lacks `{key}`: was it cut?");
        let (host_files, inputs, stamp) = match prefix {
            UNSTAMPED => (None, None, Stamp::UNSTATED),
            UNSTAMPED_WITH_FILES => (Some(last("files").map_err(|_| cut("files"))?), None, Stamp::UNSTATED),
            _ => (
                last("files").ok(),
                last("inputs").ok(),
                Stamp::parse(&last("behaviour").map_err(|_| cut("behaviour"))?)?,
            ),
        };
        let fingerprint = last("fp")?;
        let signature = last("sig")?;
        let forks = last("forks").ok();
        let aim = last("aim").ok();
        let by = last("by").ok();
        let seed = last("seed")?;
        let hash = last("hash")?;
        let bad = |what: &str, value: &str| format!("the token's {what} `{value}` is not a number");
        Ok(Token {
            path: rest.to_owned(),
            hash: u32::from_str_radix(&hash, 16).map_err(|_| bad("hash", &hash))?,
            seed: seed.parse().map_err(|_| bad("seed", &seed))?,
            strategy: by.map_or(Ok(Strategy::default()), |name| {
                Strategy::try_from(name).map_err(|why| format!("the token's {why}"))
            })?,
            aim,
            forks: forks.map_or(Ok(Vec::new()), |path| fork::parse(&path))?,
            signature: match &*signature {
                "passed" => None,
                digest => Some(u32::from_str_radix(digest, 16).map_err(|_| bad("sig", digest))?),
            },
            fingerprint: u64::from_str_radix(&fingerprint, 16).map_err(|_| bad("fp", &fingerprint))?,
            stamp,
            host_files,
            inputs: inputs.map(|it| u32::from_str_radix(&it, 16).map_err(|_| bad("inputs", &it))).transpose()?,
        })
    }

    /// The token of a run that has not ended, and so has no fingerprint.
    pub fn unfinished(scenario: &Scenario, seed: u64, signature: &str) -> Token {
        Token {
            path: scenario.path.clone(),
            hash: scenario.hash as u32,
            seed,
            strategy: scenario.strategy,
            aim: scenario.aim.clone(),
            forks: scenario.forks.clone(),
            signature: Some(Token::digest(signature)),
            fingerprint: 0,
            stamp: scenario.migration.by_token.unwrap_or(Stamp::CURRENT),
            host_files: None,
            inputs: None,
        }
    }

    /// Adds the digests of the files that the run has read.
    pub(crate) fn with_files(self, digests: Option<&str>) -> Token {
        match digests.filter(|digests| digests.len() > DIGESTS_MAX) {
            Some(many) => Token { inputs: Some(Token::digest(many)), ..self },
            None => Token { host_files: digests.map(str::to_owned), ..self },
        }
    }

    /// The scenario of this token's run: that of its `file`, with the token's strategy and forks and the defaults of its time.
    pub fn scenario(&self, file: &Scenario, registry: &Registry) -> Result<Scenario, String> {
        let mut stored = file.clone();
        stored.migrate_from(self.stamp);
        let explored = stored.explored_again(registry, self.seed, self.strategy, self.aim.as_deref(), &self.forks);
        explored.map_err(|why| why.to_string())
    }

    /// The token, quoted for a shell if necessary.
    pub fn quoted(&self) -> String {
        quoted_for_shell(&self.to_string())
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let signature = self.signature.map_or("passed".to_owned(), |digest| format!("{digest:08x}"));
        let Token { path, hash, seed, fingerprint, stamp, .. } = self;
        write!(f, "{PREFIX}{path}:hash={hash:08x}:seed={seed}")?;
        if self.strategy != Strategy::default() {
            write!(f, ":by={}", String::from(self.strategy))?;
        }
        if let Some(fact) = &self.aim {
            write!(f, ":aim={fact}")?;
        }
        if !self.forks.is_empty() {
            write!(f, ":forks={}", fork::show(&self.forks))?;
        }
        write!(f, ":sig={signature}:fp={fingerprint:016x}:behaviour={stamp}")?;
        if let Some(digest) = self.inputs {
            write!(f, ":inputs={digest:08x}")?;
        }
        self.host_files.as_ref().map_or(Ok(()), |digests| write!(f, ":files={digests}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::Time;

    #[test]
    fn a_token_reads_back_even_when_its_path_has_colons() {
        for (path, signature) in
            [("scenarios/fast/a.toml", Some(0xab12)), ("C:/odd:files=:behaviour= dir/it's.toml", None)]
        {
            for (strategy, forks) in [
                (Strategy::Uniform, Vec::new()),
                (Strategy::Pct, Vec::new()),
                (Strategy::Nearby(7), Vec::new()),
                (Strategy::Biased, vec![Fork { at: Time(12), seed: 3 }, Fork { at: Time(13), seed: u64::MAX }]),
            ] {
                for (host_files, inputs) in [(None, None), (Some("a-3Zz_".to_owned()), None), (None, Some(0xcafe))] {
                    let token = Token {
                        path: path.to_owned(),
                        hash: 7,
                        seed: u64::MAX,
                        strategy,
                        aim: signature.map(|_| "edge.acked".to_owned()),
                        forks: forks.clone(),
                        signature,
                        fingerprint: 0xfeed,
                        stamp: Stamp::CURRENT,
                        host_files,
                        inputs,
                    };
                    assert_eq!(Token::parse(&token.to_string()), Ok(token));
                }
            }
        }
    }

    #[test]
    fn a_token_of_every_version_is_read_and_written_as_the_latest() {
        let fields = "a:files=b.toml:hash=00000007:seed=1:sig=0000ab12:fp=000000000000feed";
        for (prefix, end, written) in [
            ("SP1", "", ":behaviour=3"),
            ("SP2", ":files=a-3Zz_", ":behaviour=3:files=a-3Zz_"),
            ("SP3", ":behaviour=6:inputs=0000cafe", ":behaviour=6:inputs=0000cafe"),
        ] {
            let token = Token::parse(&format!("{prefix}:{fields}{end}")).unwrap();
            assert_eq!(token.to_string(), format!("SP3:{fields}{written}"));
        }
    }

    #[test]
    fn a_damaged_token_is_refused_with_what_is_wrong() {
        for (text, why) in [
            ("scenarios/a.toml", "begins with SP3:"),
            ("SP1:a.toml:hash=0:seed=1:sig=passed", "where `fp=` belongs"),
            ("SP1:a.toml:hash=0:seed=x:sig=passed:fp=0", "seed `x` is not a number"),
            ("SP1:a.toml:hash=0:seed=1:by=luck:sig=passed:fp=0", "strategy `luck`"),
            ("SP1:a.toml:hash=0:seed=1:forks=7:sig=passed:fp=0", "`7` is not a fork"),
            ("SP2:a.toml:hash=0:seed=1:sig=passed:fp=0", "lacks `files`"),
            ("SP3:a.toml:hash=0:seed=1:sig=passed:fp=0", "lacks `behaviour`"),
            ("SP3:a.toml:hash=0:seed=1:sig=passed:fp=0:behaviour=", "is not a number"),
            ("SP3:a.toml:hash=0:seed=1:sig=passed:fp=0:behaviour=999", "upgrade Stormproof"),
            ("SP1:fp=0", "was it cut?"),
        ] {
            let error = Token::parse(text).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }

    #[test]
    fn a_path_with_blanks_is_quoted_for_the_shell() {
        let text = "SP1:a b's.toml:hash=00000000:seed=1:sig=passed:fp=0000000000000000";
        let token = Token::parse(text).unwrap();
        assert!(token.quoted().starts_with(r"'SP3:a b'\''s.toml:"), "{}", token.quoted());
    }
}
