//! A gRPC service that gives each guest the next free seat, and a client with concurrent calls on one channel.

use crate::ledger::Ledger;
use std::convert::Infallible;
use std::error::Error;
use std::ops::Range;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::Mutex;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, http};
use tonic::server::UnaryService;
use tonic::transport::{Channel, Endpoint, Server};
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;

const TAKE: &str = "/tickets.Office/Take";

#[derive(Clone, prost::Message)]
struct Order {
    #[prost(uint64, tag = "1")]
    guest: u64,
}

#[derive(Clone, prost::Message)]
struct Ticket {
    #[prost(uint64, tag = "1")]
    seat: u64,
}

struct Hall {
    ledger: Ledger,
    /// By seat.
    guests: Vec<u64>,
}

#[derive(Clone)]
struct Office(Arc<Mutex<Hall>>);

#[tokio::main]
pub async fn main() -> Result<(), Box<dyn Error>> {
    let (ledger, guests) = Ledger::open().await?;
    let office = Office(Arc::new(Mutex::new(Hall { ledger, guests })));
    Ok(Server::builder().serve("0.0.0.0:50051".parse()?, office).await?)
}

impl Office {
    async fn take(self, Order { guest }: Order) -> Response<Ticket> {
        let Hall { ledger, guests } = &mut *self.0.lock().await;
        if !guests.contains(&guest) {
            ledger.append(guest).await.expect("the disk works");
            ledger.sync().await.expect("the disk works");
            guests.push(guest);
        }
        Response::new(Ticket { seat: guests.iter().take_while(|other| **other != guest).count() as u64 })
    }
}

// These two stand for what tonic generates with protoc.
impl UnaryService<Order> for Office {
    type Response = Ticket;
    type Future = BoxFuture<Response<Ticket>, Status>;

    fn call(&mut self, request: Request<Order>) -> Self::Future {
        // In a task of its own, so that a client that gives up does not cancel it.
        let task = tokio::spawn(self.clone().take(request.into_inner()));
        Box::pin(async { task.await.map_err(|error| Status::internal(error.to_string())) })
    }
}

impl Service<http::Request<Body>> for Office {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let office = self.clone();
        Box::pin(async move {
            Ok(match request.uri().path() {
                TAKE => tonic::server::Grpc::new(ProstCodec::default()).unary(office, request).await,
                path => Status::unimplemented(path).into_http(),
            })
        })
    }
}

/// Asks for each guest twice: while asking for the next one, it confirms the seat of the one before.
pub async fn buy(guests: Range<u64>) {
    let channel = Endpoint::from_static("http://office:50051")
        .connect_timeout(Duration::from_secs(1))
        .http2_keep_alive_interval(Duration::from_secs(2))
        .keep_alive_timeout(Duration::from_secs(2))
        .connect_lazy();
    for guest in guests.clone() {
        tokio::join!(take(&channel, guest), take(&channel, guest.saturating_sub(1).max(guests.start)));
        tokio::time::sleep(Duration::from_millis(600)).await;
    }
}

async fn take(channel: &Channel, guest: u64) {
    let call = async || -> Result<Response<Ticket>, Status> {
        let mut client = tonic::client::Grpc::new(channel.clone());
        client.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let path = http::uri::PathAndQuery::from_static(TAKE);
        client.unary(Request::new(Order { guest }), path, ProstCodec::default()).await
    };
    loop {
        tokio::select! {
            answer = call() => if let Ok(ticket) = answer {
                return tracing::info!(fact = "tickets.seated", guest, seat = ticket.get_ref().seat);
            },
            () = tokio::time::sleep(Duration::from_millis(500)) => {}
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}
