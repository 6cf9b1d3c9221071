//! The URL of a queue.

use super::NAME;
use crate::gateway::access::{Access, Secret, Tls, redacted};
use async_nats::{ConnectOptions, ServerAddr};
use percent_encoding::percent_decode_str;
use rustls::ClientConfig;

/// A parsed URL. It has no `Debug`, because it may hold a password.
pub(super) struct Address {
    /// `HOST:PORT`, for messages.
    pub host: String,
    pub server: ServerAddr,
    /// The name of the streams.
    pub name: String,
    access: Access,
    /// What precedes the `@`.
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
        let wrong = |remedy: &str| format!("`{}` is no queue: {remedy}", redacted(url));
        let (base, mut access) = Access::split(url, &["user", "password", "token"]).map_err(|why| wrong(&why))?;
        let (scheme, rest) = base.split_once("://").unwrap_or(("", base));
        let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (host, name) = rest.split_once('/').unwrap_or((rest, ""));
        let name = if name.is_empty() { NAME } else { name };
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
        let is_valid = ["nats", "tls"].contains(&scheme) && !host.is_empty() && !host.contains('?') && is_plain;
        let server = format!("nats://{host}").parse().ok().filter(|_| is_valid).ok_or_else(|| {
            wrong("write nats://HOST:PORT or nats://HOST:PORT/NAME, NAME of letters, digits, - and _")
        })?;
        if scheme == "tls" {
            if access.declines_tls {
                return Err(wrong("remove `tls=false`, or write nats://"));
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
        Ok(Address { host: host.to_owned(), server, name: name.to_owned(), access, login })
    }

    /// The credentials and certificates as they are now.
    pub fn options(&self) -> Result<ConnectOptions, String> {
        let options = ConnectOptions::new().require_tls(self.access.tls.is_some()).tls_client_config(self.tls()?);
        Ok(match self.login()? {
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

    /// A server may demand TLS although the URL does not. The client's own configuration for that case panics in a
    /// program whose rustls has two providers of cryptography, so it always gets ours.
    fn tls(&self) -> Result<ClientConfig, String> {
        self.access.tls.as_ref().map_or_else(Tls::fallback, Tls::config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_the_server_and_perhaps_the_streams() {
        for (url, host, name, is_secure) in [
            ("nats://a:4222", "a:4222", NAME, false),
            ("nats://a/", "a", NAME, false),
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
        refused("tls://a:1?tls=false", "remove `tls=false`");
    }
}
