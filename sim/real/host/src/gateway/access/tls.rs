//! TLS towards an outside service.

use anyhow::{Context, anyhow, ensure};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use textio::input;

/// A gateway's trusted authorities and client certificate. The default trusts the system's authorities.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tls {
    /// A PEM file of the authorities that replace the system's.
    pub authorities: Option<PathBuf>,
    /// The client certificate.
    pub identity: Option<Identity>,
}

/// The PEM files of a client certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The certificate, followed by any intermediate ones.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
}

impl Tls {
    /// Reads the files, or the system's authorities. The result names its cryptography, so it needs no process-wide default.
    ///
    /// # Errors
    /// Which file cannot be used, and what to do about it.
    pub fn config(&self) -> Result<ClientConfig, String> {
        self.roots().and_then(|roots| self.trusting(roots)).map_err(|why| format!("{why:#}"))
    }

    /// For a client that expects plain text but needs a configuration: it trusts the system's authorities, if there are any.
    ///
    /// # Errors
    /// If rustls was built without a safe version of TLS.
    pub fn fallback() -> Result<ClientConfig, String> {
        let system = Tls::default();
        system.trusting(system.roots().unwrap_or_else(|_| RootCertStore::empty())).map_err(|why| format!("{why:#}"))
    }

    fn trusting(&self, roots: RootCertStore) -> anyhow::Result<ClientConfig> {
        let builder = ClientConfig::builder_with_provider(Arc::new(net::tls::provider()));
        let builder = builder.with_safe_default_protocol_versions()?.with_root_certificates(roots);
        let Some(Identity { certificate, key }) = &self.identity else { return Ok(builder.with_no_client_auth()) };
        let private = PrivateKeyDer::from_pem_slice(read(key)?.as_bytes());
        let private =
            private.map_err(|_| anyhow!("{}: no private key; name a PEM file without a passphrase", key.display()))?;
        builder
            .with_client_auth_cert(certificates(certificate)?, private)
            .map_err(|error| anyhow!("{}: {error}; name the key of {}", key.display(), certificate.display()))
    }

    pub(crate) fn roots(&self) -> anyhow::Result<RootCertStore> {
        let mut roots = RootCertStore::empty();
        let Some(path) = &self.authorities else {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            let help = "this system trusts no certificate authority: install ca-certificates, or add `ca=PATH`";
            ensure!(!roots.is_empty(), help);
            return Ok(roots);
        };
        for certificate in certificates(path)? {
            roots.add(certificate).map_err(|error| anyhow!("{}: {error}; name an authority's file", path.display()))?;
        }
        Ok(roots)
    }
}

fn read(path: &Path) -> anyhow::Result<String> {
    input::read(path).map_err(|error| anyhow!("{}: {}; name a PEM file", path.display(), error.reason()))
}

fn certificates(path: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let found = CertificateDer::pem_slice_iter(read(path)?.as_bytes()).collect::<Result<Vec<_>, _>>();
    let found = found.ok().filter(|found| !found.is_empty());
    found.with_context(|| format!("{}: no certificate; name a PEM file", path.display()))
}
