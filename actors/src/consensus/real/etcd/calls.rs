//! Which gRPC methods are served, and how their messages are read and written.

use super::memory::{Memory, Room};
use super::{Gateway, Result};
use futures_util::future::BoxFuture;
use futures_util::{Stream, stream};
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use prost::Message;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tonic::body::Body;
use tonic::codec::{BufferSettings, EncodeBody};
use tonic::{Status, Streaming};
use tonic_prost::{ProstDecoder, ProstEncoder};

/// Responses of a stream that wait for a slow client. Then the call waits too.
const UNSENT_MAX: usize = 2;
/// The size with which the buffers of a call begin, and from which on responses are sent without waiting for more.
const BUFFER_BYTES: (usize, usize) = (512, 32 << 10);

type Response = hyper::Response<Body>;

/// Answers a call. `permit` is its place among the open calls, if there was one.
pub(super) async fn answer(
    gateway: Arc<Gateway>,
    request: hyper::Request<Incoming>,
    permit: Option<OwnedSemaphorePermit>,
) -> Result<Response> {
    let permit = permit.ok_or_else(|| Status::resource_exhausted("etcdserver: too many requests"))?;
    let (head, body) = request.into_parts();
    if head.headers.get("grpc-encoding").is_some_and(|encoding| encoding != "identity") {
        return Err(Status::unimplemented("compressed requests are not served"));
    }
    let needs_leader = head.headers.get("hasleader").is_some_and(|value| value == "true");
    if needs_leader {
        gateway.has_leader()?;
    }
    let call = Call { gateway: Arc::clone(&gateway), body, needs_leader, permit };
    let gateway = &gateway;
    match head.uri.path() {
        "/etcdserverpb.KV/Range" => call.unary(|asked| Box::pin(gateway.range(asked))).await,
        "/etcdserverpb.KV/Put" => call.unary(|asked| Box::pin(gateway.put(asked))).await,
        "/etcdserverpb.KV/DeleteRange" => call.unary(|asked| Box::pin(gateway.delete(asked))).await,
        "/etcdserverpb.KV/Txn" => call.unary(|asked| Box::pin(gateway.txn_or_lock(asked))).await,
        "/etcdserverpb.KV/Compact" => call.unary(|asked| Box::pin(gateway.compact(asked))).await,
        "/etcdserverpb.Watch/Watch" => Ok(call.stream(Gateway::watch)),
        "/etcdserverpb.Lease/LeaseGrant" => call.unary(|asked| Box::pin(gateway.grant(asked))).await,
        "/etcdserverpb.Lease/LeaseRevoke" => call.unary(|asked| Box::pin(gateway.revoke(asked))).await,
        "/etcdserverpb.Lease/LeaseKeepAlive" => Ok(call.stream(Gateway::keep_alive)),
        "/etcdserverpb.Lease/LeaseTimeToLive" => call.unary(|asked| Box::pin(gateway.time_to_live(asked))).await,
        "/etcdserverpb.Lease/LeaseLeases" => call.unary(|()| Box::pin(gateway.leases())).await,
        "/etcdserverpb.Cluster/MemberList" => call.unary(|asked| Box::pin(gateway.member_list(asked))).await,
        "/etcdserverpb.Maintenance/Status" => call.unary(|()| Box::pin(gateway.status())).await,
        "/etcdserverpb.Maintenance/Alarm" => call.unary(|asked| Box::pin(gateway.alarms(asked))).await,
        "/v3lockpb.Lock/Lock" => call.unary(|asked| Box::pin(gateway.lock(asked))).await,
        "/v3lockpb.Lock/Unlock" => call.unary(|asked| Box::pin(gateway.unlock(asked))).await,
        "/v3electionpb.Election/Campaign" => call.unary(|asked| Box::pin(gateway.campaign(asked))).await,
        "/v3electionpb.Election/Proclaim" => call.unary(|asked| Box::pin(gateway.proclaim(asked))).await,
        "/v3electionpb.Election/Leader" => call.unary(|asked| Box::pin(gateway.leader(asked))).await,
        "/v3electionpb.Election/Observe" => Ok(call.stream(Gateway::observe)),
        "/v3electionpb.Election/Resign" => call.unary(|asked| Box::pin(gateway.resign(asked))).await,
        "/etcdserverpb.Auth/Authenticate" => {
            Err(Status::failed_precondition("etcdserver: authentication is not enabled"))
        }
        other => Err(Status::unimplemented(format!("the routing service does not serve {other}"))),
    }
}

/// Where the responses of a streaming call go.
pub(super) struct Responses<R> {
    unsent: mpsc::Sender<Result<(R, Room)>>,
    memory: Memory,
}

impl<R: Message> Responses<R> {
    pub(super) async fn send(&self, response: R) -> Result<()> {
        let mut room = self.memory.room();
        // Clients resume a stream that ends with this code.
        room.take(response.encoded_len()).map_err(|full| Status::unavailable(full.message()))?;
        self.unsent.send(Ok((response, room))).await.map_err(|_| Status::cancelled("the client has left"))
    }
}

struct Call {
    gateway: Arc<Gateway>,
    body: Incoming,
    /// Whether the client wants an error, so that it can try another node, if this one has no leader.
    needs_leader: bool,
    permit: OwnedSemaphorePermit,
}

impl Call {
    /// The method's future is boxed, or each call would take the memory of the largest.
    async fn unary<'a, Q: Message + Default + 'static, R: Message + 'static>(
        self,
        method: impl FnOnce(Q) -> BoxFuture<'a, Result<R>>,
    ) -> Result<Response> {
        let request = self.gateway.only(self.gateway.decode(self.body)).await?;
        Ok(encode(stream::iter([Ok(method(request).await?)])))
    }

    fn stream<Q: Message + Default + 'static, R: Message + 'static, F: Future<Output = Result<()>> + Send + 'static>(
        self,
        method: impl FnOnce(Arc<Gateway>, Streaming<Q>, Responses<R>) -> F,
    ) -> Response {
        let Call { gateway, body, needs_leader, permit } = self;
        let (responses, mut unsent) = mpsc::channel(UNSENT_MAX);
        let sender = Responses { unsent: responses.clone(), memory: gateway.memory.clone() };
        let work = method(Arc::clone(&gateway), gateway.decode(body), sender);
        tokio::spawn(async move {
            let ended = tokio::select! {
                ended = work => ended,
                lost = gateway.while_there_is_a_leader(), if needs_leader => lost,
                () = responses.closed() => Ok(()),
            };
            if let Err(status) = ended {
                _ = responses.send(Err(status)).await;
            }
            drop(permit);
        });
        encode(stream::poll_fn(move |context| unsent.poll_recv(context).map_ok(|(response, _)| response)))
    }
}

impl Gateway {
    fn decode<Q: Message + Default + 'static>(&self, body: Incoming) -> Streaming<Q> {
        Streaming::new_request(ProstDecoder::new(buffers()), body, None, Some(self.config.limits.request_bytes))
    }

    /// Reads the request of a call that has exactly one.
    pub(super) async fn only<Q>(&self, mut requests: Streaming<Q>) -> Result<Q> {
        let read = async {
            match (requests.message().await, requests.message().await) {
                (Ok(Some(request)), Ok(None)) => Ok(request),
                (Err(error), _) if error.code() == tonic::Code::OutOfRange => {
                    Err(Status::invalid_argument("etcdserver: request is too large"))
                }
                (Err(error), _) | (_, Err(error)) => Err(error),
                _ => Err(Status::unimplemented("this method takes exactly one request")),
            }
        };
        let read = tokio::time::timeout(self.config.limits.patience, read).await;
        read.map_err(|_| Status::deadline_exceeded("the request did not arrive in time"))?
    }
}

fn encode<R: Message + 'static>(responses: impl Stream<Item = Result<R>> + Send + 'static) -> Response {
    let body = EncodeBody::new_server(ProstEncoder::new(buffers()), responses, None, Default::default(), None);
    let mut response = Response::new(Body::new(body));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

fn buffers() -> BufferSettings {
    BufferSettings::new(BUFFER_BYTES.0, BUFFER_BYTES.1)
}
