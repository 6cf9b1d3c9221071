//! The one service that an engine's URL names: a directory or a relay.
//!
//! Only this service gets the URL's authority and client certificate, and only it decides the gateway's health. The
//! servers and sites that accounts name are strangers, and some are always down.

use crate::dial::{Dialer, Reach, Target};
use crate::directory::Directory;
use crate::http::is_status;
use host::gateway::Health;
use host::gateway::access::{Access, Tls};
use hyper::StatusCode;
use std::time::Duration;

/// The name of the check.
const CHECK: &str = "connection";
const NO_LOGIN: &str = "a directory or relay takes no login: remove what precedes the `@` in its URL";
/// The pause between two probes.
const PROBE_EVERY: Duration = Duration::from_secs(5);

pub(crate) struct Service {
    /// The URL without its login and options.
    pub address: String,
    tls: Option<Tls>,
    has_login: bool,
}

impl Service {
    /// Reads no file.
    pub(crate) fn parse(url: &str) -> Result<Service, String> {
        let (address, Access { tls, .. }) = Access::split(url, &[])?;
        let has_options = address.len() < url.len();
        // 0.1.0 accepted a login and never sent it, so its cluster files may have one.
        let (scheme, rest) = address.split_once("://").ok_or("write https://HOST or http://HOST:PORT")?;
        let (login, host) = rest.rsplit_once('@').unwrap_or(("", rest));
        if login.contains(['/', '?', '#']) {
            return Err(NO_LOGIN.to_owned());
        }
        let address = format!("{scheme}://{host}");
        if has_options && tls.is_some() != address.starts_with("https:") {
            return Err("the scheme decides on TLS: write https://HOST?ca=PATH, or http://HOST:PORT alone".to_owned());
        }
        Ok(Service { address: Directory::read(&address)?, tls, has_login: !login.is_empty() })
    }

    /// The gateway is not ready before its first probe.
    pub(crate) fn announce(&self, health: &Health) {
        health.require(CHECK);
        if self.has_login {
            health.advise(NO_LOGIN);
        }
    }

    /// Reads the files of its options.
    pub(crate) fn verify(&self) -> Result<(), String> {
        self.tls.as_ref().map(Tls::config).transpose().map(drop)
    }

    /// Whether it has options for TLS, which also allow it a private address.
    pub(crate) fn is_private(&self) -> bool {
        self.tls.is_some()
    }

    /// `reach` is for all other machines.
    pub(crate) fn dialer(&self, reach: Reach) -> Result<Dialer, String> {
        let dialer = Dialer::new(reach)?;
        let Some(tls) = &self.tls else { return Ok(dialer) };
        let target = Target::of(&self.address.parse().map_err(|error| format!("{}: {error}", self.address))?)?;
        Ok(dialer.with_private(target, tls.clone()))
    }
}

/// Asks the service for `path` again and again. One that lacks the path, or limits our rate, is up.
pub(crate) async fn probe(service: Directory, path: &str, health: Health) {
    loop {
        match service.at(path).await {
            Err(why) if !is_status(&why, StatusCode::TOO_MANY_REQUESTS) => {
                let remedy = match why.to_ascii_lowercase().contains("certificate") {
                    true => "check the options `ca`, `cert` and `key` of its URL",
                    false => "check the service, and its URL under [engines]",
                };
                health.failed(CHECK, format!("{why}; {remedy}"));
            }
            _ => health.passed(CHECK),
        }
        tokio::time::sleep(PROBE_EVERY).await;
    }
}
