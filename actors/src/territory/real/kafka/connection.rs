//! A connection to one broker: TLS, the login, quotas, and one request at a time. It never repeats a request by itself.

use super::Engine;
use super::sasl::{KeyCache, Mechanism, Scram};
use bytes::{Bytes, BytesMut};
use data_encoding::HEXLOWER;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{self, ApiKey, ApiVersionsRequest, RequestHeader, ResponseHeader};
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest, api_versions_response::ApiVersion};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request, StrBytes};
use ring::rand::SystemRandom;
use std::fmt::{self, Display};
use std::io::{self, ErrorKind};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

/// How long a broker may take to connect or to answer.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The pauses before the retries after an ordinary failure.
const RETRY_AFTER: [Duration; 3] = [Duration::ZERO, Duration::from_millis(100), Duration::from_millis(400)];
/// The longest wait for a quota.
const THROTTLE_MAX: Duration = Duration::from_secs(600);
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
    /// The same, because the broker has closed a connection that had worked.
    Closed(String),
}

impl Error {
    /// Whether a healthy cluster causes it too: brokers close idle connections, restart, and hand over their roles.
    fn is_ordinary(&self) -> bool {
        match self {
            Error::Closed(_) => true,
            Error::Broken(_) => false,
            Error::Refused(error, _) => matches!(
                error,
                ResponseError::NotLeaderOrFollower
                    | ResponseError::LeaderNotAvailable
                    | ResponseError::OffsetNotAvailable
                    | ResponseError::UnknownTopicOrPartition
                    | ResponseError::NotController
                    | ResponseError::CoordinatorLoadInProgress
            ),
        }
    }
}

/// Repeats an idempotent operation after an ordinary failure, so that only a lasting one is reported.
pub(super) async fn retried<T, F: Future<Output = Result<T, Error>>>(attempt: impl Fn() -> F) -> Result<T, Error> {
    for pause in RETRY_AFTER {
        match attempt().await {
            Err(error) if error.is_ordinary() => {}
            done => return done,
        }
        sleep(pause).await;
    }
    attempt().await
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Refused(error, text) if text.is_empty() => write!(f, "Kafka refuses: {error}"),
            Error::Refused(error, text) => write!(f, "Kafka refuses: {error} ({})", text.escape_debug()),
            Error::Broken(why) | Error::Closed(why) => f.write_str(why),
        }
    }
}

pub(super) fn broken(why: impl Display) -> Error {
    Error::Broken(why.to_string())
}

/// Turns the error code of a response into an error.
pub(super) fn check(code: i16, text: Option<&StrBytes>) -> Result<(), Error> {
    let Some(error) = ResponseError::try_from_code(code) else { return Ok(()) };
    Err(Error::Refused(error, text.map_or_default(ToString::to_string)))
}

/// A response that says how long the broker will read nothing from this connection, because a quota is exceeded.
pub(super) trait Throttled {
    fn throttle(&self) -> Duration;
}

macro_rules! throttled {
    ($($response:ident),*) => {$(
        impl Throttled for messages::$response {
            fn throttle(&self) -> Duration {
                Duration::from_millis(self.throttle_time_ms.try_into().unwrap_or(0)).min(THROTTLE_MAX)
            }
        }
    )*};
}
throttled!(ProduceResponse, FetchResponse, ListOffsetsResponse, InitProducerIdResponse);
throttled!(MetadataResponse, CreateTopicsResponse, DescribeConfigsResponse);

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

pub(super) struct Connection {
    pub(super) address: String,
    pub(super) opened_at: Instant,
    /// How long the login is valid, if the broker limits that.
    session: Option<Duration>,
    muted_until: Instant,
    socket: Box<dyn Socket>,
    served: Vec<ApiVersion>,
    /// The number of the last request.
    number: i32,
}

impl Connection {
    pub(super) async fn open(engine: &Engine, keys: &KeyCache, address: &str) -> Result<Connection, Error> {
        let dialled = timeout(REQUEST_TIMEOUT, dial(engine, address)).await;
        let socket = dialled.unwrap_or_else(|_| Err(io::Error::other("no answer")));
        let socket = socket.map_err(|why| broken(format!("{address}: {why} (is Kafka running there?)")))?;
        let now = Instant::now();
        let mut connection = Connection {
            address: address.to_owned(),
            opened_at: now,
            session: None,
            muted_until: now,
            socket,
            served: Vec::new(),
            number: 0,
        };
        let versions = connection.exchange(&ApiVersionsRequest::default(), 0).await;
        let versions =
            versions.map_err(|why| broken(format!("{why}; does this port need TLS, or a client certificate?")))?;
        check(versions.error_code, None)?;
        connection.served = versions.api_keys;
        connection.check_versions()?;
        if let (Some(user), Some(password)) = (&engine.access.user, &engine.access.password) {
            let login = connection.log_in(engine.mechanism, keys, user, &password.read().map_err(broken)?).await;
            let remedy = if user.is_ascii() || engine.mechanism == Mechanism::Plain {
                "check `user`, `password` and `mechanism`"
            } else {
                "Kafka's SCRAM takes only ASCII names: use another `user`, or `mechanism=PLAIN`"
            };
            login.map_err(|why| broken(format!("{user} cannot log in: {why}; {remedy}")))?;
        } else {
            // A broker that demands a login closes the connection at the first other request.
            let asked = connection.ask(&messages::MetadataRequest::default().with_topics(Some(Vec::new()))).await;
            asked.map_err(|why| broken(format!("{why}; is Kafka running, and does it need `user` and `password`?")))?;
        }
        Ok(connection)
    }

    /// Whether the session will last for another request. The broker closes the connection when it has expired.
    pub(super) fn is_logged_in(&self) -> bool {
        self.session.is_none_or(|session| self.opened_at.elapsed() < session - session / 8)
    }

    /// Checks that the broker can store a batch once, and serve it.
    fn check_versions(&self) -> Result<(), Error> {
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

    /// First waits for the throttle time of the last response, which does not count as the broker's silence.
    pub(super) async fn ask<R: Request<Response: Throttled>>(&mut self, request: &R) -> Result<R::Response, Error> {
        if let Some(rest) = self.muted_until.checked_duration_since(Instant::now()) {
            sleep(rest).await;
        }
        let response = self.ask_now(request).await?;
        self.muted_until = Instant::now() + response.throttle();
        Ok(response)
    }

    async fn ask_now<R: Request>(&mut self, request: &R) -> Result<R::Response, Error> {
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
        let response = timeout(REQUEST_TIMEOUT, self.round_trip(&frame)).await;
        let response =
            response.unwrap_or_else(|_| Err(std::io::Error::other(format!("no answer in {REQUEST_TIMEOUT:?}"))));
        let failed = |why: &dyn Display| broken(format!("{}: {why}", self.address));
        let mut response = response.map_err(|why| match why.kind() {
            ErrorKind::UnexpectedEof
            | ErrorKind::ConnectionReset
            | ErrorKind::ConnectionAborted
            | ErrorKind::BrokenPipe => Error::Closed(format!("{}: {why}", self.address)),
            _ => failed(&why),
        })?;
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

    async fn log_in(&mut self, mechanism: Mechanism, keys: &KeyCache, user: &str, password: &str) -> Result<(), Error> {
        let offer = self.ask_now(&SaslHandshakeRequest::default().with_mechanism(mechanism.name().into())).await?;
        let offered: Vec<&str> = offer.mechanisms.iter().map(StrBytes::as_str).collect();
        check(offer.error_code, Some(&format!("it offers: {}", offered.join(", ")).into()))?;
        if mechanism == Mechanism::Plain {
            return self.authenticate(format!("\0{user}\0{password}")).await.map(drop);
        }
        let nonce: [u8; 24] = ring::rand::generate(&SystemRandom::new()).map_err(broken)?.expose();
        let scram = Scram::new(mechanism, user, HEXLOWER.encode(&nonce));
        let challenge = self.authenticate(scram.first()).await?;
        let proof =
            scram.prove(keys, password, &challenge).ok_or_else(|| broken("the broker's challenge is not valid"))?;
        let verdict = self.authenticate(proof.message).await?;
        if verdict.split(|byte| *byte == b',').next() != Some(proof.expected.as_bytes()) {
            return Err(broken("the broker does not know this password"));
        }
        Ok(())
    }

    async fn authenticate(&mut self, message: String) -> Result<Bytes, Error> {
        let response = self.ask_now(&SaslAuthenticateRequest::default().with_auth_bytes(message.into())).await?;
        self.session = u64::try_from(response.session_lifetime_ms).ok().filter(|ms| *ms > 0).map(Duration::from_millis);
        check(response.error_code, response.error_message.as_ref()).map(|()| response.auth_bytes)
    }
}

async fn dial(engine: &Engine, address: &str) -> io::Result<Box<dyn Socket>> {
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    let Some(tls) = &engine.access.tls else { return Ok(Box::new(socket)) };
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let secured = TlsConnector::from(Arc::new(tls.config().map_err(io::Error::other)?)).connect(name, socket).await;
    Ok(Box::new(secured.map_err(|error| io::Error::other(format!("TLS: {error}")))?))
}
