//! Where metrics go, as the variables of OpenTelemetry's exporter specification say.

use super::variable;
use anyhow::{Context, Result, anyhow, bail};
use host::tls::provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use std::time::Duration;
use textio::input;
use ureq::http::Request;
use ureq::tls::{Certificate, ClientCert, PrivateKey, TlsConfig};
use ureq::{Agent, Error};

/// OpenTelemetry's own default.
const TIMEOUT: Duration = Duration::from_secs(10);

/// It has no `Debug`, because the URL and the headers may hold secrets.
pub(super) struct Collector {
    request: Request<()>,
}

/// An option of the exporter.
struct Setting {
    /// The variable that it comes from.
    name: String,
    value: String,
}

impl Collector {
    /// `None` if no endpoint is set.
    pub fn from_environment() -> Result<Option<Collector>> {
        let general = variable("EXPORTER_OTLP_ENDPOINT");
        let general = general.map(|base| format!("{}/v1/metrics", base.trim_end_matches('/')));
        let Some(url) = variable("EXPORTER_OTLP_METRICS_ENDPOINT").or(general) else { return Ok(None) };
        let mut request = Request::post(url).header("content-type", "application/json");
        if let Some(headers) = Setting::of("HEADERS") {
            for pair in headers.value.split(',') {
                let wrong = || format!("{}: write NAME=VALUE,NAME=VALUE", headers.name);
                let (name, value) = pair.split_once('=').with_context(wrong)?;
                let value: Vec<u8> = percent_encoding::percent_decode_str(value.trim()).collect();
                request = request.header(name.trim(), value);
            }
        }
        let request = request.body(()).ok().filter(|request| request.uri().scheme().is_some());
        let request =
            request.context("OTEL_EXPORTER_OTLP_*: write a URL such as http://localhost:4318, and valid headers")?;
        let collector = Collector { request };
        collector.agent()?;
        Ok(Some(collector))
    }

    /// An error gives the cause, but not the URL.
    pub fn post(&self, body: String) -> Result<()> {
        self.agent()?.run(self.request.clone().map(|()| body)).map(drop).map_err(|error| match error {
            Error::BadUri(_) => anyhow!("the URL is invalid"),
            error => anyhow!("{error}"),
        })
    }

    /// Reads the certificates anew, so that they can be rotated.
    fn agent(&self) -> Result<Agent> {
        // A proxy or a redirect can need TLS too.
        let mut tls = TlsConfig::builder().unversioned_rustls_crypto_provider(provider().into());
        if self.request.uri().scheme_str() == Some("https") {
            tls = tls.root_certs(converted(&authorities()?).into()).client_cert(identity()?);
        }
        Ok(Agent::config_builder().timeout_global(Some(TIMEOUT)).tls_config(tls.build()).build().into())
    }
}

impl Setting {
    /// The variable for metrics replaces the general one.
    fn of(option: &str) -> Option<Setting> {
        let names = [format!("EXPORTER_OTLP_METRICS_{option}"), format!("EXPORTER_OTLP_{option}")];
        names.iter().find_map(|name| Some(Setting { value: variable(name)?, name: format!("OTEL_{name}") }))
    }

    fn wrong(&self, why: &str) -> anyhow::Error {
        anyhow!("{}={}: {why}", self.name, self.value)
    }

    fn read(&self) -> Result<String> {
        input::read(&self.value).map_err(|error| self.wrong(&format!("{}; name a PEM file", error.reason())))
    }

    fn certificates(&self) -> Result<Vec<CertificateDer<'static>>> {
        let found = CertificateDer::pem_slice_iter(self.read()?.as_bytes()).collect::<Result<Vec<_>, _>>();
        found.ok().filter(|found| !found.is_empty()).ok_or_else(|| self.wrong("no certificate; name a PEM file"))
    }
}

/// Those of the file, or else the system's and Mozilla's: a system may have none.
fn authorities() -> Result<Vec<CertificateDer<'static>>> {
    match Setting::of("CERTIFICATE") {
        Some(file) => file.certificates(),
        None => {
            Ok([&rustls_native_certs::load_native_certs().certs[..], webpki_root_certs::TLS_SERVER_ROOT_CERTS].concat())
        }
    }
}

fn identity() -> Result<Option<ClientCert>> {
    let (certificate, key) = match (Setting::of("CLIENT_CERTIFICATE"), Setting::of("CLIENT_KEY")) {
        (Some(certificate), Some(key)) => (certificate, key),
        (None, None) => return Ok(None),
        _ => bail!("OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and _CLIENT_KEY belong together: set both"),
    };
    let chain = certificate.certificates()?;
    let pem = key.read()?;
    let no_key = || key.wrong("no private key; name a PEM file without a passphrase");
    // ureq panics if the key does not fit the certificate.
    let private = PrivateKeyDer::from_pem_slice(pem.as_bytes()).map_err(|_| no_key())?;
    CertifiedKey::from_der(chain.clone(), private, &provider())
        .map_err(|error| key.wrong(&format!("{error}; name the key of {}", certificate.value)))?;
    let private = PrivateKey::from_pem(pem.as_bytes()).map_err(|_| no_key())?;
    Ok(Some(ClientCert::new_with_certs(&converted(&chain), private)))
}

fn converted(certificates: &[CertificateDer<'_>]) -> Vec<Certificate<'static>> {
    certificates.iter().map(|certificate| Certificate::from_der(certificate).to_owned()).collect()
}
