//! The one service that an engine's URL names: a directory or a relay.
//!
//! Only this service gets the URL's authority and client certificate, and only it decides the gateway's health. The
//! servers and sites that accounts name are strangers, and some are always down.

use super::dial::{Dialer, Reach, Target};
use super::directory::Directory;
use super::http::HttpError;
use anyhow::{Context, Error, ensure};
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
    /// Options for TLS also allow the service a private address.
    pub tls: Option<Tls>,
    has_login: bool,
}

/// The ways to reach a service.
#[derive(Clone)]
pub(crate) struct Client {
    pub address: String,
    pub dialer: Dialer,
    pub http: Directory,
}

impl Service {
    /// Reads no file.
    pub(crate) fn parse(url: &str) -> anyhow::Result<Service> {
        let (address, Access { tls, .. }) = Access::split(url, &[]).map_err(Error::msg)?;
        let has_options = address.len() < url.len();
        // 0.1.0 accepted a login and never sent it, so its cluster files may have one.
        let (scheme, rest) = address.split_once("://").context("write https://HOST or http://HOST:PORT")?;
        let (login, host) = rest.rsplit_once('@').unwrap_or(("", rest));
        ensure!(!login.contains(['/', '?', '#']), NO_LOGIN);
        let address = format!("{scheme}://{host}");
        ensure!(
            !has_options || tls.is_some() == address.starts_with("https:"),
            "the scheme decides on TLS: write https://HOST?ca=PATH, or http://HOST:PORT alone"
        );
        Ok(Service { address: Directory::read(&address).map_err(Error::msg)?, tls, has_login: !login.is_empty() })
    }

    /// The gateway is not ready before its first probe.
    pub(crate) fn announce(&self, health: &Health) {
        health.require(CHECK);
        if self.has_login {
            health.advise(NO_LOGIN);
        }
    }

    /// A client of the service at `url`. `reach` is for all other machines.
    pub(crate) fn open(url: &str, reach: Reach) -> anyhow::Result<Client> {
        let Service { address, tls, .. } = Service::parse(url)?;
        let mut dialer = Dialer::new(reach).map_err(Error::msg)?;
        if let Some(tls) = tls {
            dialer = dialer.with_private(Target::of(&address.parse()?).map_err(Error::msg)?, tls);
        }
        let http = Directory::new(&address, dialer.clone()).map_err(Error::msg)?;
        Ok(Client { address, dialer, http })
    }
}

/// Asks the service for `path` again and again. One that lacks the path, or limits our rate, is up.
pub(crate) async fn probe(service: Directory, path: &str, health: Health) {
    loop {
        match service.get(path).await {
            Ok(_) | Err(HttpError::Status { status: StatusCode::TOO_MANY_REQUESTS, .. }) => health.passed(CHECK),
            Err(why) => {
                // `Dialer::dial` passes on the errors of rustls only as text.
                let remedy = match why.to_string().to_ascii_lowercase().contains("certificate") {
                    true => "check the options `ca`, `cert` and `key` of its URL",
                    false => "check the service, and its URL under [engines]",
                };
                health.failed(CHECK, format!("{why}; {remedy}"));
            }
        }
        tokio::time::sleep(PROBE_EVERY).await;
    }
}
