//! The way of one HTTP request: read it whole, apply the policy, wait for the permit, send it, stream the reply back.

use super::admission;
use super::coding::{Arrived, Decoder};
use super::headers::{self, ID};
use super::now;
use super::permits::{NoPermit, Permit, Permits};
use super::proxy::{Connector, with_tls};
use super::query_key::QueryKey;
use super::reply_body::{Call, Notary, ReplyBody, Stage};
use super::vault::{Owner, Vault};
use host::owner::User;
use http_body_util::{BodyExt, Either, Full};
use hyper::body::{Body, Bytes, Incoming};
use hyper::header::{self, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use outbound::billing::Quote;
use outbound::message::Refusal;
use outbound::placeholder::{Naming, Values};
use outbound::policy::Policy;
use outbound::reduction::Reducer;
use outbound::reply::{Reply, asks_for_json};
use outbound::request::{self, Examined, examine};
use outbound::signed::Witness;
use outbound::upload::Part;
use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

/// The longest payload.
pub(super) const PAYLOAD_BYTES: usize = 32 << 20;
/// The payloads of all open requests together.
const ROOM_BYTES: usize = 512 << 20;
/// Longer payloads are reduced outside the threads that serve connections.
const INLINE_BYTES: usize = 256 << 10;
/// How long a client may take to send its payload.
const PAYLOAD_TIMEOUT: Duration = Duration::from_secs(120);
/// A request on a connection that the destination is just closing has an unknown outcome, so we close idle ones first.
const IDLE: Duration = Duration::from_secs(4);
/// The pause that a client is asked to make while its budget is reserved.
const RETRY_AFTER_SECONDS: u16 = 5;
/// The methods that pass.
const METHODS: [Method; 7] =
    [Method::GET, Method::HEAD, Method::POST, Method::PUT, Method::PATCH, Method::DELETE, Method::OPTIONS];

type Answer = Response<Either<Full<Bytes>, ReplyBody>>;

pub(super) struct Gateway {
    policy: watch::Receiver<Arc<Policy>>,
    permits: Arc<Permits>,
    client: Client<HttpsConnector<Connector>, Full<Bytes>>,
    room: Arc<Semaphore>,
    pub(super) vault: Arc<Vault>,
}

/// How the values of one request are replaced and restored.
struct Replacement {
    owner: Owner,
    /// The owner of the secrets that the destination writes.
    destination: Owner,
    naming: Naming,
    earlier: Arc<Values>,
    placeholders: BTreeMap<String, String>,
    is_structured: bool,
}

/// Lets the HTTP client send a payload without a copy.
struct Shared(contract::Blob);

impl AsRef<[u8]> for Shared {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

/// A reply of the gateway's own.
pub(super) struct Rejection {
    status: StatusCode,
    message: String,
}

impl Rejection {
    /// For a request that has not left.
    pub(super) fn new(status: StatusCode, why: impl std::fmt::Display) -> Rejection {
        Rejection { status, message: format!("nothing was sent: {why}") }
    }

    /// In the form that the clients of OpenAI and Anthropic show. They retry after 429 and 5xx, and not after 402 or 403.
    fn answer(self) -> Answer {
        let Rejection { status, message } = self;
        tracing::warn!(status = status.as_u16(), "{message}");
        let json = serde_json::json!({ "type": "error", "error": { "type": "outbound_gateway", "message": message } });
        let mut answer = Response::new(Either::Left(Full::from(format!("{json}\n"))));
        *answer.status_mut() = status;
        answer.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if status == StatusCode::TOO_MANY_REQUESTS {
            answer.headers_mut().insert(header::RETRY_AFTER, RETRY_AFTER_SECONDS.into());
        }
        answer
    }
}

impl From<NoPermit> for Rejection {
    fn from(why: NoPermit) -> Rejection {
        match why {
            NoPermit::Refused(why) => why.into(),
            NoPermit::Reserved(account) => {
                let remedy = "try again, or reserve less with `max_tokens` or the policy's `output_tokens`";
                let why = format!("open calls have reserved the budget `{account}`: {remedy}");
                Rejection::new(StatusCode::TOO_MANY_REQUESTS, why)
            }
        }
    }
}

impl From<Refusal> for Rejection {
    fn from(why: Refusal) -> Rejection {
        let status = match why {
            Refusal::Policy(_) => StatusCode::FORBIDDEN,
            Refusal::Budget(_) => StatusCode::PAYMENT_REQUIRED,
            Refusal::Unrecorded | Refusal::Unsent => StatusCode::SERVICE_UNAVAILABLE,
        };
        Rejection::new(status, why)
    }
}

impl Gateway {
    pub(super) fn new(
        policy: watch::Receiver<Arc<Policy>>,
        permits: Arc<Permits>,
        vault: Vault,
        tcp: Connector,
    ) -> std::io::Result<Gateway> {
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE)
            .build(with_tls(tcp)?);
        outbound::reduction::compile_patterns();
        Ok(Gateway { policy, permits, client, vault: Arc::new(vault), room: Arc::new(Semaphore::new(ROOM_BYTES)) })
    }

    /// The user behind a connection. Finding it takes milliseconds, so it is done only if the policy asks for it.
    pub(super) async fn user(&self, stream: &TcpStream) -> User {
        let is_needed = admission::needs_user(&self.policy.borrow());
        if is_needed { host::owner::user(stream, Some(self.vault.folder())).await } else { User::Unknown }
    }

    pub(super) async fn respond(&self, request: Request<Incoming>, user: User) -> Answer {
        self.pass(request, user).await.unwrap_or_else(Rejection::answer)
    }

    async fn pass(&self, request: Request<Incoming>, user: User) -> Result<Answer, Rejection> {
        let (mut head, body) = request.into_parts();
        let query_key = QueryKey::take(&mut head);
        let policy = Arc::clone(&self.policy.borrow());
        // Reading would invite the body (RFC 9110, 10.1.1). Other clients are already sending, and an early close
        // could keep them from seeing the reply.
        if head.headers.contains_key(header::EXPECT) {
            screen(&policy, user, &head)?;
            headers::identify(&policy, &head.headers)?;
            if body.size_hint().lower() > PAYLOAD_BYTES as u64 {
                return Err(too_long());
            }
        }
        let late = Rejection::new(StatusCode::REQUEST_TIMEOUT, "the payload did not arrive in time");
        let (payload, room) = tokio::time::timeout(PAYLOAD_TIMEOUT, self.read(body)).await.map_err(|_| late)??;
        screen(&policy, user, &head)?;
        let (examined, replacement) = apply(&policy, &self.vault, &head, &payload)?;
        drop(payload);
        let prepared = &examined.prepared;
        let mut outgoing = Request::new(());
        if prepared.accounts.is_ok() {
            *outgoing.headers_mut() = headers::outgoing(
                replacement.naming.clone(),
                &policy.destinations[&*prepared.declaration.destination],
                &head.headers,
            );
            let url = &prepared.declaration.url;
            let url = query_key.map_or_else(|| url.clone(), |key| key.put_back(url, outgoing.headers_mut()));
            let unusable =
                |error| Rejection::new(StatusCode::BAD_REQUEST, format!("the address is not valid: {error}"));
            *outgoing.uri_mut() = url.parse().map_err(unusable)?;
            // Restoring moves the offsets of a file, so the client gets all of it (RFC 9110, 14.2).
            if !replacement.earlier.is_empty() {
                outgoing.headers_mut().remove(header::RANGE);
            }
            // hyper omits the length of an empty body, which strict servers refuse with 411 (RFC 9110, 8.6).
            if prepared.payload.is_empty() && [Method::POST, Method::PUT, Method::PATCH].contains(&head.method) {
                outgoing.headers_mut().insert(header::CONTENT_LENGTH, 0.into());
            }
            *outgoing.method_mut() = head.method;
        }
        let adds_usage = prepared.adds_usage;
        let quote = examined.quote.clone().reached_at(headers::text(&head.headers, "host"));
        let (id, permit) = self.permits.ask(examined).await;
        let id = HeaderValue::try_from(format!("{id:016x}")).unwrap_or_else(|_| unreachable!("digits are valid"));
        outgoing.headers_mut().insert(ID, id.clone());
        let answer = async { self.send(outgoing, permit?, replacement, quote, room).await };
        let mut answer = answer.await.unwrap_or_else(Rejection::answer);
        if adds_usage && [StatusCode::BAD_REQUEST, StatusCode::UNPROCESSABLE_ENTITY].contains(&answer.status()) {
            let remedy = "if it does not know that field, list it in the destination's `drop`";
            tracing::warn!("a destination has refused a request to which the gateway added `stream_options`: {remedy}");
        }
        answer.headers_mut().insert(ID, id);
        Ok(answer)
    }

    /// Reads the whole payload, so that a secret is found however it is split into chunks.
    async fn read(&self, mut body: Incoming) -> Result<(Vec<u8>, OwnedSemaphorePermit), Rejection> {
        let full = |_| Rejection::new(StatusCode::SERVICE_UNAVAILABLE, "too many large requests are open");
        let take = |bytes: usize| Arc::clone(&self.room).try_acquire_many_owned(bytes as u32).map_err(full);
        let mut payload = Vec::new();
        let mut room = take(0)?;
        while let Some(frame) = body.frame().await {
            let bytes =
                frame.map_err(|error| Rejection::new(StatusCode::BAD_REQUEST, error))?.into_data().unwrap_or_default();
            if payload.len() + bytes.len() > PAYLOAD_BYTES {
                return Err(too_long());
            }
            room.merge(take(bytes.len())?);
            payload.extend_from_slice(&bytes);
        }
        Ok((payload, room))
    }

    async fn send(
        &self,
        outgoing: Request<()>,
        permit: Permit,
        replacement: Replacement,
        quote: Quote,
        room: OwnedSemaphorePermit,
    ) -> Result<Answer, Rejection> {
        let Replacement { owner, destination, earlier, placeholders, is_structured, .. } = replacement;
        if quote.is_stored() && !placeholders.is_empty() {
            tokio::task::block_in_place(|| self.vault.keep(owner, &placeholders, now()))
                .map_err(|error| vault_write_failed(&error))?;
        } else if let Err(error) = self.vault.remember(owner, &placeholders, now()) {
            tracing::warn!("some values will be restored in this reply only: {error}");
        }
        let outgoing = outgoing.map(|()| Full::new(Bytes::from_owner(Shared(permit.payload.clone()))));
        let mut call = Call { permit, stage: Stage::Waiting(quote.clone().into()), began: Instant::now(), _room: room };
        let (mut head, body) = match self.client.request(outgoing).await {
            Ok(answer) => answer.into_parts(),
            Err(error) if error.is_connect() => {
                call.stage = Stage::Unsent;
                return Err(Rejection::new(StatusCode::BAD_GATEWAY, format!("no connection: {}", cause(&error))));
            }
            Err(error) => {
                let why = format!("the request may have arrived, but there is no answer: {}", cause(&error));
                return Err(Rejection { status: StatusCode::BAD_GATEWAY, message: why });
            }
        };
        let content_type = headers::text(&head.headers, "content-type").unwrap_or_default();
        let notary = Notary { witness: Witness::new(content_type), vault: Arc::clone(&self.vault), destination };
        let reply = Reply::quoted(quote, head.status.as_u16(), content_type, placeholders);
        let reply = reply.remembering(earlier).structured(is_structured);
        let encodings = head.headers.get_all(header::CONTENT_ENCODING);
        let encoding = Vec::from_iter(encodings.iter().map(|it| String::from_utf8_lossy(it.as_bytes()))).join(", ");
        let decoder = Decoder::new(&encoding);
        let restores = reply.restores();
        call.stage = if decoder.is_some() { Stage::Replying(reply.into()) } else { Stage::Unreadable(reply.into()) };
        if decoder.is_none() && restores {
            let remedy = "make the destination or its proxy honour `Accept-Encoding: identity`";
            let why = format!("the request has arrived, but a reply in `{encoding}` cannot be restored: {remedy}");
            return Err(Rejection { status: StatusCode::BAD_GATEWAY, message: why });
        }
        // The client would follow it and send the unreduced payload there by itself.
        if let Some(location) = headers::text(&head.headers, "location").filter(|_| head.status.is_redirection()) {
            // Its query may repeat the gateway's key.
            let location = location.split('?').next().unwrap_or_default();
            let why = format!("the destination redirects to {location}: put that address into the policy");
            return Err(Rejection { status: StatusCode::BAD_GATEWAY, message: why });
        }
        headers::strip_reply(&mut head.headers);
        let decoder = decoder.unwrap_or(Decoder::Identity(Arrived::default()));
        let decompresses = !matches!(decoder, Decoder::Identity(_));
        if decompresses {
            head.headers.remove(header::CONTENT_ENCODING);
        }
        if restores || decompresses {
            head.headers.remove(header::CONTENT_LENGTH);
        }
        head.version = Default::default();
        Ok(Response::from_parts(head, Either::Right(ReplyBody::new(body, decoder, call, notary))))
    }
}

fn too_long() -> Rejection {
    Rejection::new(StatusCode::PAYLOAD_TOO_LARGE, format!("the payload is longer than {} MiB", PAYLOAD_BYTES >> 20))
}

fn vault_write_failed(error: &std::io::Error) -> Rejection {
    if error.kind() == std::io::ErrorKind::FileTooLarge {
        let remedy = "send fewer secrets and addresses, or use another sender or API key";
        let why = format!("later replies would lack values, because {error}: {remedy}");
        return Rejection::new(StatusCode::PAYLOAD_TOO_LARGE, why);
    }
    Rejection::new(StatusCode::SERVICE_UNAVAILABLE, format!("the folder `placeholders` cannot be written: {error}"))
}

/// Rejects a client that is not admitted, and what no policy allows.
fn screen(policy: &Policy, user: User, head: &Parts) -> Result<(), Rejection> {
    admission::admit(policy, user, head)?;
    // Any web page could otherwise use a gateway on localhost, with its keys and budgets.
    if head.headers.contains_key(header::ORIGIN) || head.headers.contains_key("sec-fetch-site") {
        return Err(Rejection::new(StatusCode::FORBIDDEN, "the gateway does not serve web browsers"));
    }
    // TRACE would return the gateway's key, and the name of any other method leaves unread.
    if !METHODS.contains(&head.method) {
        return Err(Rejection::new(StatusCode::METHOD_NOT_ALLOWED, format!("use one of the methods {METHODS:?}")));
    }
    if head.headers.get_all(header::CONTENT_ENCODING).iter().any(|encoding| encoding != "identity") {
        let why = "a compressed payload cannot be inspected: switch off the client's compression";
        return Err(Rejection::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, why));
    }
    Ok(())
}

/// Applies the policy. The first part of the path is the destination.
fn apply(policy: &Policy, vault: &Vault, head: &Parts, payload: &[u8]) -> Result<(Examined, Replacement), Rejection> {
    let (sender, purpose) = &headers::identify(policy, &head.headers)?;
    let target = head.uri.path_and_query().map_or("", |target| target.as_str()).trim_start_matches('/');
    let (destination, path) = target.split_at(target.find(['/', '?']).unwrap_or(target.len()));
    let request =
        request::Request { destination, sender, purpose, method: head.method.as_str(), path, payload, at: now() };
    let names = [destination.as_bytes(), sender.as_bytes()];
    let owner = vault.owner(names.into_iter().chain(headers::credentials(&head.headers)));
    let unreadable = |error| {
        Rejection::new(StatusCode::SERVICE_UNAVAILABLE, format!("the folder `placeholders` cannot be read: {error}"))
    };
    let earlier = vault.recall(owner, request.at).map_err(unreadable)?;
    let naming = Naming::new(&vault.key, policy.salt.as_deref(), destination, sender).remembering(Arc::clone(&earlier));
    let destination = vault.destination(policy.destinations.get(destination).map_or("/", |rules| &rules.url.0));
    let prepare = || {
        let mut examined = examine(policy, &request, naming.clone(), Default::default());
        // Few requests need these, so they are not cached.
        if examined.has_signed_secret {
            let received = vault.marks(destination, request.at).map_err(unreadable)?;
            examined = examine(policy, &request, naming.clone().having_received(received), Default::default());
        }
        if examined.prepared.accounts.is_ok()
            && let Some(part) = Part::of(&request)
        {
            let trust = policy.destinations[&*examined.prepared.declaration.destination].trust;
            let others = vault.add_part(owner, &part, request.at).map_err(|error| vault_write_failed(&error))?;
            if let Err(why) = part.check(&others, &mut Reducer::with_naming(trust, naming.clone())) {
                examined.prepared.accounts = Err(why.to_string());
                examined.prepared.payload = Vec::new();
            }
        }
        let placeholders = std::mem::take(&mut examined.prepared.placeholders);
        let is_structured = asks_for_json(payload);
        Ok((examined, Replacement { owner, destination, naming, earlier, placeholders, is_structured }))
    };
    if payload.len() > INLINE_BYTES { tokio::task::block_in_place(prepare) } else { prepare() }
}

pub(super) fn cause<'e>(error: &'e (dyn Error + 'static)) -> &'e dyn Error {
    error.source().map_or(error, cause)
}
