//! Passwords and tokens. Only their source is kept, so nothing that is printed or stored can contain them.

use anyhow::bail;
use std::path::PathBuf;
use textio::input;

/// The text that is shown instead of a secret.
const HIDDEN: &str = "***";

/// Where a secret is kept.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Secret {
    /// The text of a file, without its last line break.
    File(PathBuf),
    /// An environment variable.
    Variable(String),
}

impl Secret {
    pub(super) fn parse(option: &str, source: &str) -> anyhow::Result<Secret> {
        match source.split_once(':') {
            Some(("file", path)) if !path.is_empty() => Ok(Secret::File(path.into())),
            Some(("env", name)) if !name.is_empty() => Ok(Secret::Variable(name.to_owned())),
            _ => bail!("a URL must not contain a secret: write `{option}=file:PATH` or `{option}=env:VARIABLE`"),
        }
    }

    /// Reads its present value.
    ///
    /// # Errors
    /// If it is missing or empty.
    pub fn read(&self) -> Result<String, String> {
        match self {
            Secret::File(path) => {
                let failed = |why: &str| format!("{}: {why}; write the secret into this file", path.display());
                let text = input::read(path).map_err(|error| failed(&error.reason()))?;
                let secret = text.trim_end_matches(['\r', '\n']);
                if secret.is_empty() { Err(failed("it is empty")) } else { Ok(secret.to_owned()) }
            }
            Secret::Variable(name) => std::env::var(name).ok().filter(|secret| !secret.is_empty()).ok_or_else(|| {
                format!("the environment variable {name} is unset, empty or not UTF-8: set it to the secret")
            }),
        }
    }
}

/// A URL for messages and logs: without the secrets that somebody may have written into it.
pub fn redacted(url: &str) -> String {
    let (base, query) = super::split_options(url).map_or((url, None), |(base, query)| (base, Some(query)));
    let start = base.find("://").map_or(0, |at| at + "://".len());
    // What looks like options may be the rest of a password. Then its `@` is in one that takes no name or path.
    let may_have_at = ["user=", "ca=", "cert=", "key=", "password=", "token="];
    let ends_login = |option: &str| option.contains('@') && !may_have_at.iter().any(|name| option.starts_with(name));
    if query.is_some_and(|query| query.split('&').any(ends_login)) {
        return format!("{}{HIDDEN}", &base[..start]);
    }
    // The last `@`, because a password may contain any character. A path that starts at once has no credentials.
    let mut shown = match base[start..].rfind('@').filter(|_| !base[start..].starts_with('/')) {
        Some(at) => format!("{}{HIDDEN}{}", &base[..start], &base[start + at..]),
        None => base.to_owned(),
    };
    let mut separator = '?';
    for option in query.into_iter().flat_map(|query| query.split('&')) {
        shown.push(separator);
        separator = '&';
        let (name, value) = option.split_once('=').unwrap_or((option, ""));
        let is_secret = ["pass", "token", "secret"].iter().any(|word| name.to_ascii_lowercase().contains(word));
        if is_secret && Secret::parse(name, value).is_err() {
            // What follows may be more of it.
            return format!("{shown}{name}={HIDDEN}");
        }
        // An option may be a URL itself, such as an S3's endpoint.
        match option.split_once("://").and_then(|(before, rest)| Some((before, rest.rsplit_once('@')?.1))) {
            Some((before, host)) => shown.push_str(&format!("{before}://{HIDDEN}@{host}")),
            None => shown.push_str(option),
        }
    }
    shown
}
