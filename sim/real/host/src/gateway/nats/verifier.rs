//! Verifies the certificate of a member that its cluster names by IP address.
//!
//! Certificates seldom list addresses. So one for a host of the URL is accepted too, as in NATS's client for Go: its holder
//! could have served the first connection as well.

use crate::gateway::access::Tls;
use async_nats::ServerAddr;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use std::sync::Arc;

#[derive(Debug)]
struct Verifier {
    standard: Arc<WebPkiServerVerifier>,
    aliases: Vec<ServerName<'static>>,
}

/// Makes `config`, which comes from `tls`, also accept a valid certificate for one of `servers`.
pub(super) fn accept_names(config: &mut ClientConfig, tls: &Tls, servers: &[ServerAddr]) {
    // Without authorities no name would help, and a connection in plain text needs none.
    let Ok(roots) = tls.roots() else { return };
    let builder = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(config.crypto_provider()));
    let Ok(standard) = builder.build() else { return };
    let aliases = servers.iter().filter_map(|server| server.host().to_owned().try_into().ok()).collect();
    config.dangerous().set_certificate_verifier(Arc::new(Verifier { standard, aliases }));
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        dialled: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verify =
            |name: &ServerName<'_>| self.standard.verify_server_cert(certificate, intermediates, name, ocsp, now);
        verify(dialled).or_else(|error| self.aliases.iter().find_map(|alias| verify(alias).ok()).ok_or(error))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}
