//! The HTTP client below an S3's. The library's own takes no client certificate, and needs a default cryptography provider.

use anyhow::bail;
use host::gateway::access::Tls;
use object_store::aws::AmazonS3ConfigKey;
use object_store::client::{HttpClient, HttpConnector, ReqwestConnector};
use object_store::{ClientConfigKey, ClientOptions, Error};
use rustls::ClientConfig;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Makes the clients for the store, and for the services that hand out credentials.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    /// Those of the store's client.
    pub options: ClientOptions,
    /// `None` if variables such as `AWS_PROXY_URL` are set, which only the library's client honours.
    tls: Option<ClientConfig>,
}

impl Connector {
    pub fn new(tls: Option<&Tls>, is_secure: bool) -> anyhow::Result<Connector> {
        // An `http://` endpoint allows plain HTTP, unless a variable forbids it.
        let mut options = ClientOptions::new().with_allow_http(!is_secure);
        let mut tuned_by = None;
        for (name, value) in std::env::vars_os() {
            let (Some(name), Some(value)) = (name.to_str().filter(|name| name.starts_with("AWS_")), value.to_str())
            else {
                continue;
            };
            let Ok(AmazonS3ConfigKey::Client(key)) = name.to_ascii_lowercase().parse() else { continue };
            if key != ClientConfigKey::AllowHttp {
                options = options.with_config(key, value);
                tuned_by = Some(name.to_owned());
            } else if !is_secure && !["1", "true", "on", "yes", "y"].contains(&value.to_ascii_lowercase().as_str()) {
                bail!("{name} forbids an endpoint without TLS: unset it, or use https://");
            }
        }
        let tls = tls.cloned().unwrap_or_default();
        let tls = match tuned_by {
            Some(name) if tls != Tls::default() => {
                bail!("{name} does not work with `ca` or `cert`: unset it; for a proxy, set HTTPS_PROXY");
            }
            Some(_) => {
                // A provider that the program has installed stays.
                let _ = host::tls::provider().install_default();
                None
            }
            None if is_secure => Some(tls.config().map_err(anyhow::Error::msg)?),
            None => Some(Tls::fallback().map_err(anyhow::Error::msg)?),
        };
        Ok(Connector { options, tls })
    }
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> Result<HttpClient, Error> {
        let Some(tls) = &self.tls else { return ReqwestConnector::default().connect(options) };
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp).is_some_and(|value| value == "true");
        let builder = reqwest::Client::builder()
            .tls_backend_preconfigured(tls.clone())
            .https_only(!allows_http)
            .http1_only()
            .user_agent(concat!("stormproof/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(REQUEST_TIMEOUT);
        // Another crate may switch decompression on, which would change the lengths of objects.
        let client = builder.no_gzip().no_brotli().no_zstd().no_deflate().build();
        client.map(HttpClient::new).map_err(|error| Error::Generic { store: "S3", source: error.into() })
    }
}
