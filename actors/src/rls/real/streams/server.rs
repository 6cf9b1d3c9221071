//! Where an S2 is, how it is reached securely, and how what a log needs is created there.

use host::gateway::access::{Access, Secret, Tls, redacted};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::connect::HttpConnector;
use s2_sdk::error::{ErrorCode, RequestError};
use s2_sdk::types::{BasinName, CreateBasinInput, S2Config, S2Endpoints};
use s2_sdk::{S2, S2Basin};
use std::time::Duration;
use tokio::time::timeout;
use tower_service::Service as _;

/// Stands for the hosted service, whose basins each have a host name.
const HOSTED: &str = "s2.dev";
const HOSTED_ORIGIN: &str = "https://a.s2.dev";
/// How long a connection may take, as in S2's own connector.
const DIAL: Duration = Duration::from_secs(3);

/// An S2 and one of its basins.
#[derive(Clone, Debug)]
pub(super) struct Server {
    /// The URL without its options, for messages.
    name: String,
    endpoints: S2Endpoints,
    /// Where its basins are created.
    origin: String,
    basin: BasinName,
    access: Access,
}

impl Server {
    pub(super) fn read(url: &str) -> Result<Server, String> {
        let (base, mut access) = Access::split(url, &["token"]).map_err(|why| format!("{}: {why}", redacted(url)))?;
        let name = redacted(base);
        let wrong = || format!("{name}: write s2://HOST:PORT/BASIN, or s2://{HOSTED}/BASIN?token=file:PATH");
        let found = base.strip_prefix("s2://").filter(|rest| !rest.contains('@'));
        let (host, basin) = found.and_then(|rest| rest.split_once('/')).ok_or_else(wrong)?;
        let basin = basin.parse().map_err(|error| format!("{}: {error}", wrong()))?;
        let mut origin = format!("{}://{host}", if access.tls.is_some() { "https" } else { "http" });
        let endpoints = if host != HOSTED {
            S2Endpoints::for_endpoint(&origin).map_err(|_| wrong())?
        } else if access.token.is_none() || access.declines_tls {
            return Err(format!("{name} needs TLS and a token: write `?token=file:PATH` or `?token=env:VARIABLE`"));
        } else {
            access.tls.get_or_insert_default();
            HOSTED_ORIGIN.clone_into(&mut origin);
            S2Endpoints::for_cloud()
        };
        Ok(Server { name, endpoints, origin, basin, access })
    }

    /// Reads the token and the certificates as they are now. Connects only with the first request.
    fn client(&self) -> Result<S2, String> {
        // s2-lite checks no token.
        let token = self.access.token.as_ref().map_or_else(|| Ok("unused".to_owned()), Secret::read)?;
        let config = S2Config::new(token).with_endpoints(self.endpoints.clone());
        S2::new_with_connector(config, self.connector()?).map_err(|error| self.failed(error))
    }

    fn connector(&self) -> Result<HttpsConnector<HttpConnector>, String> {
        let tls = self.access.tls.as_ref().map_or_else(Tls::fallback, Tls::config)?;
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(DIAL));
        Ok(HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http2().wrap_connector(tcp))
    }

    pub(super) fn basin(&self) -> Result<S2Basin, String> {
        Ok(self.client()?.basin(self.basin.clone()))
    }

    /// Like [`Server::basin`], and creates it if it does not exist.
    pub(super) async fn create_basin(&self) -> Result<S2Basin, String> {
        let s2 = self.client()?;
        match or_exists(s2.create_basin(CreateBasinInput::new(self.basin.clone())).await) {
            Ok(()) => Ok(s2.basin(self.basin.clone())),
            Err(why) => Err(self.explained(why).await),
        }
    }

    /// Like [`Server::failed`]. S2's client hides why it cannot connect, such as a wrong certificate, so this dials again.
    pub(super) async fn explained(&self, why: impl std::fmt::Display) -> String {
        let failed = self.failed(why);
        let (Ok(mut connector), Ok(origin)) = (self.connector(), self.origin.parse()) else { return failed };
        match timeout(DIAL, connector.call(origin)).await {
            Ok(Err(cause)) => format!("{failed}: {cause}"),
            _ => failed,
        }
    }

    pub(super) fn failed(&self, why: impl std::fmt::Display) -> String {
        format!("{}: {why}", self.name)
    }
}

/// Accepts that a basin or stream exists already. S2's "ensure" calls would overwrite its configuration instead. A token
/// that may not create it is accepted too: its first use shows whether it is there.
pub(super) fn or_exists<T>(created: Result<T, RequestError>) -> Result<(), RequestError> {
    let is_harmless = |code| matches!(code, Some(ErrorCode::ResourceAlreadyExists | ErrorCode::PermissionDenied));
    match created {
        Err(RequestError::Server(error)) if is_harmless(error.known_code()) => Ok(()),
        created => created.map(drop),
    }
}

/// The basin at `s2://HOST:PORT/BASIN`, which is created if it does not exist.
///
/// # Errors
/// If the address is not one, or the server does not answer.
pub async fn basin(url: &str) -> Result<S2Basin, String> {
    Server::read(url)?.create_basin().await
}

/// Reads an address, and the files and variables that its options name.
///
/// # Errors
/// Says what is wrong with it.
pub fn address(url: &str) -> Result<(S2Endpoints, BasinName), String> {
    let Server { endpoints, basin, access, .. } = Server::read(url)?;
    access.verify().map(|()| (endpoints, basin))
}
