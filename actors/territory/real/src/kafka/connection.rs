//! A connection to one broker: TLS, the login, and one request at a time. It never repeats a request.

use super::Engine;
use super::sasl::{Mechanism, Scram};
use bytes::{Bytes, BytesMut};
use data_encoding::HEXLOWER;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{ApiKey, ApiVersionsRequest, RequestHeader, ResponseHeader};
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest, api_versions_response::ApiVersion};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request, StrBytes};
use ring::rand::SystemRandom;
use std::fmt::{self, Display};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

/// How long a broker may take to connect or to answer.
pub(super) const PATIENCE: Duration = Duration::from_secs(10);
/// The longest response, in bytes.
const RESPONSE_BYTES_MAX: usize = 64 << 20;
/// The requests that are used, and their versions. Kafka has one of each since 1.1.
const VERSIONS: [(ApiKey, RangeInclusive<i16>); 9] = [
    (ApiKey::Produce, 3..=8),
    (ApiKey::Fetch, 4..=11),
    (ApiKey::ListOffsets, 1..=5),
    (ApiKey::Metadata, 4..=8),
    (ApiKey::CreateTopics, 2..=4),
    (ApiKey::InitProducerId, 0..=4),
    (ApiKey::DescribeConfigs, 1..=3),
    (ApiKey::SaslHandshake, 1..=1),
    (ApiKey::SaslAuthenticate, 0..=1),
];

/// Why a request has no result.
#[derive(Debug)]
pub(super) enum Error {
    /// The broker answered with this error, and perhaps a text.
    Refused(ResponseError, String),
    /// The connection is useless now, and the request may have been executed.
    Broken(String),
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Refused(error, text) if text.is_empty() => write!(f, "Kafka refuses: {error}"),
            Error::Refused(error, text) => write!(f, "Kafka refuses: {error} ({})", text.escape_debug()),
            Error::Broken(why) => f.write_str(why),
        }
    }
}

pub(super) fn broken(why: impl Display) -> Error {
    Error::Broken(why.to_string())
}

/// Turns the error code of a response into an error.
pub(super) fn check(code: i16, text: Option<&StrBytes>) -> Result<(), Error> {
    let Some(error) = ResponseError::try_from_code(code) else { return Ok(()) };
    Err(Error::Refused(error, text.map(ToString::to_string).unwrap_or_default()))
}

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

pub(super) struct Connection {
    address: String,
    socket: Box<dyn Socket>,
    served: Vec<ApiVersion>,
    /// The number of the last request.
    number: i32,
}

impl Connection {
    pub(super) async fn open(engine: &Engine, address: &str) -> Result<Connection, Error> {
        let socket = timeout(PATIENCE, dial(engine, address)).await.unwrap_or_else(|_| Err("no answer".to_owned()));
        let socket = socket.map_err(|why| broken(format!("{address}: {why} (is Kafka running there?)")))?;
        let mut connection = Connection { address: address.to_owned(), socket, served: Vec::new(), number: 0 };
        let versions = connection.exchange(&ApiVersionsRequest::default(), 0).await;
        let versions =
            versions.map_err(|why| broken(format!("{why}; does this port need TLS, or a client certificate?")))?;
        check(versions.error_code, None)?;
        connection.served = versions.api_keys;
        if let (Some(user), Some(password)) = (&engine.access.user, &engine.access.password) {
            let login = connection.log_in(engine.mechanism, user, &password.read().map_err(broken)?).await;
            login.map_err(|why| {
                broken(format!("{user} cannot log in: {why}; check `user`, `password` and `mechanism`"))
            })?;
        }
        Ok(connection)
    }

    /// Checks that the broker can store a batch once, and serve it.
    pub(super) fn check_versions(&self) -> Result<(), Error> {
        let needed = [ApiKey::Produce, ApiKey::InitProducerId, ApiKey::Fetch, ApiKey::ListOffsets];
        needed.into_iter().try_for_each(|key| self.version(key as i16).map(drop))
    }

    fn version(&self, key: i16) -> Result<i16, Error> {
        let Some((name, known)) = VERSIONS.iter().find(|(name, _)| *name as i16 == key) else {
            unreachable!("every request that is used is listed")
        };
        let served = self.served.iter().find(|served| served.api_key == key);
        let common = served.map(|it| it.min_version.max(*known.start())..=it.max_version.min(*known.end()));
        let why = || format!("{} has no version {known:?} of {name:?}: use Kafka 1.1 or later", self.address);
        common.and_then(Iterator::max).ok_or_else(|| broken(why()))
    }

    pub(super) async fn ask<R: Request>(&mut self, request: &R) -> Result<R::Response, Error> {
        self.exchange(request, self.version(R::KEY)?).await
    }

    async fn exchange<R: Request>(&mut self, request: &R, version: i16) -> Result<R::Response, Error> {
        self.number = self.number.wrapping_add(1);
        let header = RequestHeader::default().with_request_api_key(R::KEY).with_request_api_version(version);
        let header = header.with_correlation_id(self.number).with_client_id(Some("stormproof".into()));
        let mut frame = BytesMut::zeroed(4);
        header.encode(&mut frame, R::header_version(version)).map_err(broken)?;
        request.encode(&mut frame, version).map_err(broken)?;
        let length = (frame.len() - 4) as u32;
        frame[..4].copy_from_slice(&length.to_be_bytes());
        let response = timeout(PATIENCE, self.round_trip(&frame)).await;
        let response = response.unwrap_or_else(|_| Err(std::io::Error::other(format!("no answer in {PATIENCE:?}"))));
        let failed = |why: &dyn Display| broken(format!("{}: {why}", self.address));
        let mut response = response.map_err(|why| failed(&why))?;
        match ResponseHeader::decode(&mut response, R::Response::header_version(version)) {
            Ok(header) if header.correlation_id == self.number => {
                R::Response::decode(&mut response, version).map_err(|why| failed(&why))
            }
            _ => Err(failed(&"the answer is not Kafka's")),
        }
    }

    async fn round_trip(&mut self, frame: &[u8]) -> std::io::Result<Bytes> {
        self.socket.write_all(frame).await?;
        self.socket.flush().await?;
        let length = self.socket.read_u32().await? as usize;
        if length > RESPONSE_BYTES_MAX {
            return Err(std::io::Error::other("the answer is not Kafka's, or too long"));
        }
        let mut response = vec![0; length];
        self.socket.read_exact(&mut response).await?;
        Ok(response.into())
    }

    async fn log_in(&mut self, mechanism: Mechanism, user: &str, password: &str) -> Result<(), Error> {
        let offer = self.ask(&SaslHandshakeRequest::default().with_mechanism(mechanism.name().into())).await?;
        let offered: Vec<&str> = offer.mechanisms.iter().map(StrBytes::as_str).collect();
        check(offer.error_code, Some(&format!("it offers: {}", offered.join(", ")).into()))?;
        if mechanism == Mechanism::Plain {
            return self.authenticate(format!("\0{user}\0{password}")).await.map(drop);
        }
        let nonce: [u8; 24] = ring::rand::generate(&SystemRandom::new()).map_err(broken)?.expose();
        let scram = Scram::new(mechanism, user, HEXLOWER.encode(&nonce));
        let challenge = self.authenticate(scram.first()).await?;
        let proof = scram.prove(password, &challenge).ok_or_else(|| broken("the broker's challenge is not valid"))?;
        let verdict = self.authenticate(proof.message).await?;
        if verdict.split(|byte| *byte == b',').next() != Some(proof.expected.as_bytes()) {
            return Err(broken("the broker does not know this password"));
        }
        Ok(())
    }

    async fn authenticate(&mut self, message: String) -> Result<Bytes, Error> {
        let response = self.ask(&SaslAuthenticateRequest::default().with_auth_bytes(message.into())).await?;
        check(response.error_code, response.error_message.as_ref()).map(|()| response.auth_bytes)
    }
}

async fn dial(engine: &Engine, address: &str) -> Result<Box<dyn Socket>, String> {
    let socket = TcpStream::connect(address).await.map_err(|error| error.to_string())?;
    socket.set_nodelay(true).map_err(|error| error.to_string())?;
    let Some(tls) = &engine.access.tls else { return Ok(Box::new(socket)) };
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(|error| error.to_string())?;
    let secured = TlsConnector::from(Arc::new(tls.config()?)).connect(name, socket).await;
    Ok(Box::new(secured.map_err(|error| format!("TLS: {error}"))?))
}
