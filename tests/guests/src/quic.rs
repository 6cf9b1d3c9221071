//! QUIC without chance: counted connection ids, and real TLS with keys that everybody knows. Never use it elsewhere.
//!
//! Leaving encryption out would change the protocol: QUIC relies on it to reject a late packet whose short number it has
//! expanded wrongly.

#![allow(deprecated, reason = "the provider lacks post-quantum key exchange, and we replace that anyway")]

use quinn_proto::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use quinn_proto::rustls::crypto::{ActiveKeyExchange, CryptoProvider, GetRandomFailed, SecureRandom};
use quinn_proto::rustls::crypto::{SharedSecret, SupportedKxGroup, ring::default_provider};
use quinn_proto::rustls::pki_types::PrivatePkcs8KeyDer;
use quinn_proto::rustls::{self, Error, NamedGroup, RootCertStore, version::TLS13};
use quinn_proto::{ConnectionId, ConnectionIdGenerator};
use std::sync::{Arc, LazyLock};

/// An Ed25519 key in PKCS #8, up to its 32 bytes. Such signatures need no random number.
const KEY_HEAD: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// Replaces the crate's connection ids, which come from the thread's generator.
pub struct Counter(pub u64);

impl ConnectionIdGenerator for Counter {
    fn generate_cid(&mut self) -> ConnectionId {
        self.0 += 1;
        ConnectionId::new(&self.0.to_le_bytes())
    }

    fn cid_len(&self) -> usize {
        8
    }

    fn cid_lifetime(&self) -> Option<std::time::Duration> {
        None
    }
}

/// Stands in for the generator and for the key exchange.
#[derive(Debug)]
struct Sevens;

impl SecureRandom for Sevens {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), GetRandomFailed> {
        bytes.fill(7);
        Ok(())
    }
}

impl SupportedKxGroup for Sevens {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        Ok(Box::new(Sevens))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::X25519
    }
}

impl ActiveKeyExchange for Sevens {
    fn complete(self: Box<Self>, _: &[u8]) -> Result<SharedSecret, Error> {
        Ok(self.pub_key().into())
    }

    fn pub_key(&self) -> &[u8] {
        &[7; 32]
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::X25519
    }
}

type Configs = (quinn_proto::ClientConfig, quinn_proto::ServerConfig);

/// The configurations of a client and of a server named `guest`.
pub fn configs() -> Configs {
    static CONFIGS: LazyLock<Configs> = LazyLock::new(|| make().expect("the constants are valid"));
    CONFIGS.clone()
}

fn make() -> Result<Configs, Box<dyn std::error::Error>> {
    let key = PrivatePkcs8KeyDer::from([KEY_HEAD, &[7; 32]].concat());
    let certificate =
        rcgen::CertificateParams::new(["guest".to_owned()])?.self_signed(&rcgen::KeyPair::try_from(&key)?)?;
    let mut roots = RootCertStore::empty();
    roots.add(certificate.der().clone())?;
    let provider = Arc::new(CryptoProvider { secure_random: &Sevens, kx_groups: vec![&Sevens], ..default_provider() });
    let client =
        rustls::ClientConfig::builder_with_provider(Arc::clone(&provider)).with_protocol_versions(&[&TLS13])?;
    let mut client = client.with_root_certificates(roots).with_no_client_auth();
    let server = rustls::ServerConfig::builder_with_provider(provider).with_protocol_versions(&[&TLS13])?;
    let mut server = server.with_no_client_auth().with_single_cert(vec![certificate.der().clone()], key.into())?;
    // Sessions would carry over from one run to the next.
    (client.resumption, server.send_tls13_tickets) = (rustls::client::Resumption::disabled(), 0);
    let (client, server) = (QuicClientConfig::try_from(client)?, QuicServerConfig::try_from(server)?);
    Ok((quinn_proto::ClientConfig::new(Arc::new(client)), quinn_proto::ServerConfig::with_crypto(Arc::new(server))))
}
