//! The token that replays a failure: `SP1:PATH:hash=H:seed=N:sig=S:fp=F`. The token of an explored run also has
//! `by=STRATEGY`, `aim=MARK` and `forks=PATH` between seed and signature, unless they are the defaults.
//! That of a run with executables begins with `SP2` instead, and ends with `:files=DIGESTS`.
//! From behaviour 4 on, a token begins with `SP3`, has `:behaviour=N` after the fingerprint, and then any `:files=DIGESTS`.
//! If those would make it long, it ends with `:inputs=HASH` of them instead.

use crate::file::{Fork, Strategy, fork};
use clap::ValueEnum;
use std::fmt;

/// Identifies one run and its result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    pub path: String,
    /// The hash of the scenario's text.
    pub hash: u32,
    pub seed: u64,
    pub strategy: Strategy,
    /// The kind of mark that faults were aimed at.
    pub aim: Option<String>,
    /// When other seeds take over.
    pub forks: Vec<Fork>,
    /// The digest of the failure's signature; `None` for a run that passed.
    pub signature: Option<u32>,
    pub fingerprint: u64,
}

pub(crate) const PREFIX: &str = "SP1:";
pub(crate) const WITH_FILES: &str = "SP2:";
pub(crate) const WITH_BEHAVIOUR: &str = "SP3:";
pub(crate) const BEHAVIOUR: &str = ":behaviour=";
pub(crate) const INPUTS: &str = ":inputs=";
pub(crate) const FILES: &str = ":files=";

impl Token {
    /// A short digest of a signature.
    pub fn digest(signature: &str) -> u32 {
        xxhash_rust::xxh3::xxh3_64(signature.as_bytes()) as u32
    }

    /// Whether this is a token rather than a file.
    pub fn is_one(text: &str) -> bool {
        [PREFIX, WITH_FILES, WITH_BEHAVIOUR].iter().any(|prefix| text.starts_with(prefix))
    }

    /// Parses the fields that follow the prefix.
    pub(crate) fn parse_fields(mut rest: &str) -> Result<Token, String> {
        let mut last = |key: &str| -> Result<String, String> {
            let (before, field) =
                rest.rsplit_once(':').ok_or_else(|| format!("the token lacks `{key}`: was it cut?"))?;
            let value = field.strip_prefix(key).and_then(|field| field.strip_prefix('='));
            let value = value.ok_or_else(|| format!("the token has `{field}` where `{key}=` belongs"))?;
            rest = before;
            Ok(value.to_owned())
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
                Strategy::from_str(&name, false).map_err(|_| format!("the token's strategy `{name}` is not known"))
            })?,
            aim,
            forks: forks.map_or(Ok(Vec::new()), |path| fork::parse(&path))?,
            signature: match &*signature {
                "passed" => None,
                digest => Some(u32::from_str_radix(digest, 16).map_err(|_| bad("sig", digest))?),
            },
            fingerprint: u64::from_str_radix(&fingerprint, 16).map_err(|_| bad("fp", &fingerprint))?,
        })
    }

    /// The token, quoted for a shell if necessary.
    pub fn quoted(&self) -> String {
        quoted_for_shell(&self.to_string())
    }
}

/// Quotes a word for a shell if necessary. `shlex` would quote every token, because of its `=`.
pub fn quoted_for_shell(word: &str) -> String {
    if !word.is_empty() && word.bytes().all(|b| b.is_ascii_alphanumeric() || b":=/._-+".contains(&b)) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_fields(PREFIX, f)
    }
}

impl Token {
    pub(crate) fn write_fields(&self, prefix: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let signature = self.signature.map_or("passed".to_owned(), |digest| format!("{digest:08x}"));
        let Token { path, hash, seed, fingerprint, .. } = self;
        write!(f, "{prefix}{path}:hash={hash:08x}:seed={seed}")?;
        if self.strategy != Strategy::default() {
            write!(f, ":by={}", self.strategy.name())?;
        }
        if let Some(mark) = &self.aim {
            write!(f, ":aim={mark}")?;
        }
        if !self.forks.is_empty() {
            write!(f, ":forks={}", fork::show(&self.forks))?;
        }
        write!(f, ":sig={signature}:fp={fingerprint:016x}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replay_token::ReplayToken;
    use contract::Time;
    use kernel::internal::Behaviour;

    #[test]
    fn a_token_reads_back_even_when_its_path_has_colons() {
        for (path, signature) in
            [("scenarios/fast/a.toml", Some(0xab12)), ("C:/odd:files=:behaviour= dir/it's.toml", None)]
        {
            for (strategy, forks) in [
                (Strategy::Uniform, Vec::new()),
                (Strategy::Pct, Vec::new()),
                (Strategy::Biased, vec![Fork { at: Time(12), seed: 3 }, Fork { at: Time(13), seed: u64::MAX }]),
            ] {
                let (path, hash, seed, fingerprint) = (path.to_owned(), 7, u64::MAX, 0xfeed);
                let aim = signature.map(|_| "edge.acked".to_owned());
                let token = Token { path, hash, seed, strategy, aim, forks, signature, fingerprint };
                for behaviour in [None, Some(Behaviour::LATEST)] {
                    for files in [None, Some("a-3Zz_")] {
                        let whole = ReplayToken {
                            run: token.clone(),
                            behaviour,
                            host_files: files.map(str::to_owned),
                            inputs: behaviour.filter(|_| files.is_none()).and(signature),
                        };
                        let text = whole.to_string();
                        assert_eq!(ReplayToken::parse(&text), Ok(whole));
                        assert_eq!(Token::host_files(&text), files);
                        assert_eq!(Token::parse(&text).as_ref(), Ok(&token));
                    }
                }
                assert_eq!(Token::parse(&token.to_string()), Ok(token));
            }
        }
    }

    #[test]
    fn a_damaged_token_is_refused_with_what_is_wrong() {
        for (text, why) in [
            ("scenarios/a.toml", "begins with SP1:"),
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
        assert!(token.quoted().starts_with(r"'SP1:a b'\''s.toml:"), "{}", token.quoted());
    }
}
