//! The URL of a queue.

use super::{NAME, verifier};
use crate::gateway::access::{Access, Secret, Tls, redacted};
use async_nats::{ConnectOptions, ServerAddr};
use percent_encoding::percent_decode_str;
use std::net::IpAddr;

/// The options beside those for TLS.
const OPTIONS: [&str; 4] = ["user", "password", "token", "tls_first"];
/// The length of an NKey's seed, in base 32.
const SEED_CHARS: usize = 58;

/// A parsed URL. It has no `Debug`, because it may hold a password.
pub(super) struct Address {
    /// `HOST:PORT[,...]`, for messages.
    pub host: String,
    /// At least one.
    pub servers: Vec<ServerAddr>,
    /// The name of the streams.
    pub name: String,
    access: Access,
    /// Whether the TLS handshake precedes the server's greeting.
    pub is_tls_first: bool,
    /// The login before the `@`.
    login: Option<Login>,
}

#[derive(Clone, PartialEq, Eq)]
enum Login {
    Password { user: String, password: String },
    Token(String),
}

impl Address {
    /// Reads no file and no variable.
    pub fn parse(url: &str) -> Result<Address, String> {
        let wrong = |remedy: &str| format!("`{}` is not a queue URL: {remedy}", redacted(url));
        let (base, mut access) = Access::split(url, &OPTIONS).map_err(|why| wrong(&why))?;
        let (scheme, rest) = base.split_once("://").unwrap_or(("", base));
        let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (host, name) = rest.split_once('/').unwrap_or((rest, ""));
        let name = if name.is_empty() { NAME } else { name };
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
        let is_valid =
            ["nats", "tls"].contains(&scheme) && !host.split(',').any(str::is_empty) && !host.contains('?') && is_plain;
        let servers: Option<Vec<ServerAddr>> = host.split(',').map(|it| format!("nats://{it}").parse().ok()).collect();
        let servers = servers.filter(|_| is_valid).ok_or_else(|| {
            wrong("write nats://HOST:PORT or nats://HOST:PORT/NAME, NAME of letters, digits, - and _")
        })?;
        let is_tls_first = access.option("tls_first").map_or(Ok(false), str::parse);
        let is_tls_first = is_tls_first.map_err(|_| wrong("write `tls_first=true` or `tls_first=false`"))?;
        if scheme == "tls" || is_tls_first {
            if access.declines_tls {
                return Err(wrong("remove `tls=false`, or write nats:// without `tls_first`"));
            }
            access.tls.get_or_insert_default();
        }
        let decoded = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let login = match login.split_once(':') {
            Some((user, password)) => Some(Login::Password { user: decoded(user), password: decoded(password) }),
            None => (!login.is_empty()).then(|| Login::Token(decoded(login))),
        };
        if login.is_some() && (access.user.is_some() || access.token.is_some()) {
            return Err(wrong("it has two logins; remove the one before the `@`"));
        }
        Ok(Address { host: host.to_owned(), servers, name: name.to_owned(), access, is_tls_first, login })
    }

    /// The credentials and certificates for `server`, as they are now.
    pub fn options(&self, server: &ServerAddr) -> Result<ConnectOptions, String> {
        // A server may demand TLS although the URL does not. The client's own configuration for that case panics in a
        // program whose rustls has two providers of cryptography, so it always gets ours.
        let mut tls = self.access.tls.as_ref().map_or_else(Tls::fallback, Tls::config)?;
        if !self.servers.contains(server) && server.host().parse::<IpAddr>().is_ok() {
            verifier::accept_names(&mut tls, &self.access.tls.clone().unwrap_or_default(), &self.servers);
        }
        let options = ConnectOptions::new().tls_client_config(tls);
        // To the client, a configuration alone already demands TLS.
        let options = if self.access.tls.is_some() { options.require_tls(true) } else { options.tls_optional() };
        let options = if self.is_tls_first { options.tls_first() } else { options };
        Ok(match self.login()? {
            Some(Login::Password { password: secret, .. } | Login::Token(secret)) if secret.lines().any(is_seed) => {
                return Err("NKeys and credentials files are not supported, so this one was not sent: \
                            log in with a password, a token or a client certificate"
                    .to_owned());
            }
            Some(Login::Password { user, password }) => options.user_and_password(user, password),
            Some(Login::Token(token)) => options.token(token),
            None => options,
        })
    }

    pub fn has_login(&self) -> bool {
        self.login.is_some() || self.access.user.is_some() || self.access.token.is_some()
    }

    fn login(&self) -> Result<Option<Login>, String> {
        let Access { user, password, token, .. } = &self.access;
        if let (Some(user), Some(password)) = (user, password) {
            return Ok(Some(Login::Password { user: user.clone(), password: password.read()? }));
        }
        Ok(token.as_ref().map(Secret::read).transpose()?.map(Login::Token).or_else(|| self.login.clone()))
    }
}

/// Whether a line is the private key of a user's NKey, which no server may see.
fn is_seed(line: &str) -> bool {
    let line = line.trim();
    line.len() == SEED_CHARS && line.starts_with("SU") && line.bytes().all(|c| matches!(c, b'A'..=b'Z' | b'2'..=b'7'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_the_server_and_perhaps_the_streams() {
        for (url, host, name, is_secure) in [
            ("nats://a:4222", "a:4222", NAME, false),
            ("nats://a/", "a", NAME, false),
            ("nats://u:p,q@a:1,b:2/n?tls_first=true", "a:1,b:2", "n", true),
            ("tls://u:p@a:1/night_2", "a:1", "night_2", true),
            ("nats://[::1]:1/n?ca=a@b/c.pem", "[::1]:1", "n", true),
        ] {
            let address = Address::parse(url).unwrap();
            assert_eq!((&*address.host, &*address.name, address.access.tls.is_some()), (host, name, is_secure));
        }
    }

    #[test]
    fn a_login_before_the_host_is_decoded() {
        let login = |url| Address::parse(url).unwrap().login().unwrap();
        let (user, password) = ("m e".to_owned(), "a:b/c@d?%".to_owned());
        assert!(login("nats://m%20e:a:b/c@d%3F%25@h:1/n") == Some(Login::Password { user, password }));
        assert!(login("nats://t@h:1") == Some(Login::Token("t".to_owned())));
        assert!(login("nats://h:1").is_none());
    }

    #[test]
    fn a_wrong_url_is_refused_without_its_secret() {
        let refused = |url: &str, remedy: &str| {
            let why = Address::parse(url).err().unwrap();
            assert!(why.contains(remedy) && !why.contains("hunter"), "{url}: {why}");
        };
        for url in ["", "a:4222", "http://a:4222", "nats://", "nats:///x", "nats://a/x.y", "nats://a/x/y"] {
            refused(url, "write nats://HOST:PORT");
        }
        refused("u:hunter2@a:1", "write nats://HOST:PORT");
        refused("nats://u:hunter2@a:port", "write nats://HOST:PORT");
        refused("nats://u:hunter?two=hunter@a:1", "option 1 of the URL is unknown");
        refused("nats://a:1?user=u&password=hunter2", "password=file:PATH");
        refused("nats://u:hunter2@a:1?token=env:T", "two logins");
        refused("nats://a:1,", "write nats://HOST:PORT");
        refused("nats://a:1?tls_first=yes", "write `tls_first=true`");
        refused("nats://a:1?tls_first=true&tls=false", "remove `tls=false`");
        refused("tls://a:1?tls=false", "remove `tls=false`");
    }
}
