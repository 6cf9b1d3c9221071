//! How a gateway reaches an outside service securely. Every service takes the same options, at the end of its URL:
//!
//! | option | meaning |
//! |---|---|
//! | `tls=true` | TLS, trusting the authorities of the system |
//! | `ca=PATH` | TLS, trusting only the authorities in this PEM file |
//! | `cert=PATH&key=PATH` | TLS with a client certificate |
//! | `user=NAME&password=SECRET`, `token=SECRET` | credentials; a SECRET is `file:PATH` or `env:VARIABLE` |

mod secret;
#[cfg(test)]
mod tests;
mod tls;

pub use secret::{Secret, redacted};
pub use tls::{Identity, Tls};

use anyhow::{bail, ensure};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The options for TLS, which a service's list of options usually starts with.
pub const TLS: [&str; 4] = ["tls", "ca", "cert", "key"];
/// The characters to escape in a path that is the value of an option.
const ESCAPED: &AsciiSet = &CONTROLS.add(b'%').add(b'&');

/// The options of a service's URL. Files and variables are read when they are used, so a new connection has the new secret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Access {
    /// `None` for connections in plain text.
    pub tls: Option<Tls>,
    /// Whether the URL says `tls=false`, which a scheme or an endpoint may contradict.
    pub declines_tls: bool,
    /// Comes with a password.
    pub user: Option<String>,
    /// Comes with a user.
    pub password: Option<Secret>,
    /// A credential without a user.
    pub token: Option<Secret>,
    others: BTreeMap<String, String>,
}

impl Access {
    /// Splits a URL into the part before its options, and the options. Of those, the service knows [`TLS`] and `known`.
    ///
    /// # Errors
    /// What is wrong with the options, without any secret.
    pub fn split<'a>(url: &'a str, known: &[&str]) -> Result<(&'a str, Access), String> {
        let Some((base, query)) = split_options(url) else { return Ok((url, Access::default())) };
        let mut options = BTreeMap::new();
        for option in query.split('&') {
            // The name is not shown either: it may be the rest of a password with a `&`.
            let is_known = |(name, _): &(&str, &str)| TLS.contains(name) || known.contains(name);
            let (name, value) = option.split_once('=').filter(is_known).ok_or_else(|| {
                let number = options.len() + 1;
                let names = [&TLS[..], known].concat().join(", ");
                format!("option {number} of the URL is unknown: write NAME=VALUE, with one of {names}")
            })?;
            let value = percent_decode_str(value).decode_utf8().ok().filter(|value| !value.is_empty());
            let value = value.ok_or_else(|| format!("`{name}` is empty or not UTF-8: give it a value"))?;
            if options.insert(name.to_owned(), value.into_owned()).is_some() {
                return Err(format!("`{name}` is given twice: remove one"));
            }
        }
        Ok((base, Access::of(options).map_err(|why| format!("{why:#}"))?))
    }

    fn of(mut options: BTreeMap<String, String>) -> anyhow::Result<Access> {
        let mut secret = |name| options.remove(name).map(|source| Secret::parse(name, &source)).transpose();
        let password = secret("password")?;
        let token = secret("token")?;
        let user = options.remove("user");
        ensure!(user.is_some() == password.is_some(), "`user` and `password` belong together: add the other");
        ensure!(user.is_none() || token.is_none(), "the URL has both a `user` and a `token`: remove one");
        let mut path = |name| options.remove(name).map(PathBuf::from);
        let authorities = path("ca");
        let identity = match (path("cert"), path("key")) {
            (Some(certificate), Some(key)) => Some(Identity { certificate, key }),
            (None, None) => None,
            _ => bail!("`cert` and `key` belong together: add the other"),
        };
        let has_files = authorities.is_some() || identity.is_some();
        let switch = options.remove("tls");
        let is_secure = match switch.as_deref() {
            None => has_files,
            Some("true") => true,
            Some("false") if has_files => bail!("`ca` and `cert` need TLS: remove `tls=false`"),
            Some("false") => false,
            Some(_) => bail!("write `tls=true` or `tls=false`"),
        };
        let tls = is_secure.then_some(Tls { authorities, identity });
        Ok(Access { tls, declines_tls: switch.is_some() && !is_secure, user, password, token, others: options })
    }

    /// The value of an option that only this service has.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.others.get(name).map(String::as_str)
    }

    /// Reads every file and variable, to report a mistake before the first connection.
    ///
    /// # Errors
    /// The first that cannot be used, and what to do about it.
    pub fn verify(&self) -> Result<(), String> {
        self.tls.as_ref().map(Tls::config).transpose()?;
        self.password.iter().chain(&self.token).try_for_each(|secret| secret.read().map(drop))
    }
}

/// The same URL, with the relative paths of its options taken from `folder`.
pub fn beside(url: &str, folder: &Path) -> String {
    let Some((base, query)) = split_options(url) else { return url.to_owned() };
    let folder = utf8_percent_encode(&folder.to_string_lossy(), ESCAPED).to_string();
    let moved = |option: &str| {
        let starts = ["ca=", "cert=", "key=", "password=file:", "token=file:"];
        let found = starts.iter().find_map(|start| Some((start, option.strip_prefix(start)?)));
        match found {
            Some((start, path)) if !path.is_empty() => format!("{start}{}", Path::new(&folder).join(path).display()),
            _ => option.to_owned(),
        }
    };
    format!("{base}?{}", query.split('&').map(moved).collect::<Vec<_>>().join("&"))
}

/// Options start with `?NAME=`. Any other question mark is part of a name, as it was before there were options.
fn split_options(url: &str) -> Option<(&str, &str)> {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphabetic() || "_-".contains(c));
    let splits = url.match_indices('?').map(|(at, _)| (&url[..at], &url[at + 1..]));
    splits.into_iter().find(|(_, query)| query.split_once('=').is_some_and(|(name, _)| is_name(name)))
}
