//! The dialling side of the handshake.
//!
//! A node of a cluster file greets by name, so that the two files may differ. Clients and the processes of a real run
//! greet by number.
//!
//! A proxy without a backend closes connections too. So a failure counts as a refusal only if something has answered.

use crate::address::{Address, connect_any};
use crate::limits::Limits;
use crate::names::{Names, Renumbering};
use crate::owner::key::{Exchange, Key};
use crate::owner::{self, Ends, User};
use crate::problems::Problem;
use crate::security::Expected;
use crate::stats::End;
use crate::wire::{self, FrameReader, Greeting, NAMED_GREETING, NamedAnswer, NamedGreeting, ReadHalf, WriteHalf};
use contract::ProcessId;
use contract::codec::{self, Frame};
use std::net::SocketAddr;
use std::path::Path;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// An attempt to connect.
pub(crate) struct Dial<'a> {
    pub(crate) address: &'a Address,
    pub(crate) expected: Expected<'a>,
    pub(crate) names: Option<&'a Names>,
    pub(crate) from: ProcessId,
    pub(crate) to: ProcessId,
    pub(crate) greeting: Greeting,
    pub(crate) limits: &'a Limits,
}

/// A connection whose greeting was accepted. `from` and `to` are the peer's numbers.
pub(crate) struct Dialled {
    pub(crate) reader: FrameReader<ReadHalf>,
    pub(crate) writer: WriteHalf,
    pub(crate) from: ProcessId,
    pub(crate) to: ProcessId,
    pub(crate) renumbering: Option<Renumbering>,
}

/// Why there is no connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Failure {
    pub(crate) end: End,
    pub(crate) problem: Option<Problem>,
}

/// The frame that answers a greeting, and its connection.
type Answered = (Frame, FrameReader<ReadHalf>, WriteHalf);

impl From<End> for Failure {
    fn from(end: End) -> Failure {
        Failure { end, problem: None }
    }
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Failure {
        let end = match problem {
            Problem::OtherCluster | Problem::Identity => End::Cluster,
            Problem::UnknownSender => End::Stranger,
            Problem::UnknownReceiver => End::Receiver,
            Problem::Tls | Problem::NotOwner | Problem::Impostor => End::Forbidden,
            Problem::Unexplained => End::Greeting,
            Problem::Unresolved => End::System,
            Problem::Dropped => End::Closed,
        };
        Failure { end, problem: Some(problem) }
    }
}

impl Dial<'_> {
    /// Looks the address up, connects and greets.
    pub(crate) async fn run(self) -> Result<Dialled, Failure> {
        let addresses = self.address.resolve().await.map_err(|_| Problem::Unresolved)?;
        match self.names {
            Some(names) => self.by_name(&addresses, names).await,
            None => self.by_number(&addresses).await,
        }
    }

    async fn by_name(&self, addresses: &[SocketAddr], names: &Names) -> Result<Dialled, Failure> {
        let greeting = NamedGreeting {
            cluster: self.greeting.cluster,
            from: names.name(self.from).to_owned(),
            to: names.name(self.to).to_owned(),
            digest: names.digest,
        };
        let (frame, reader, writer) = self.exchange(addresses, &wire::named(self.from, self.to, &greeting)?).await?;
        let renumbering = match codec::decode(&frame.body).ok().filter(|_| frame.protocol == NAMED_GREETING) {
            Some(NamedAnswer::SameNumbers) => None,
            Some(NamedAnswer::OtherNumbers(theirs)) => Some(Renumbering::new(names, &theirs)),
            _ => return Err(Problem::Unexplained.into()),
        };
        let [from, to] = [self.from, self.to].map(|ours| renumbering.as_ref().map_or(ours, |it| it.process(ours)));
        if (frame.from, frame.to) != (to, from) {
            return Err(Problem::UnknownReceiver.into());
        }
        Ok(Dialled { reader, writer, from, to, renumbering })
    }

    async fn by_number(&self, addresses: &[SocketAddr]) -> Result<Dialled, Failure> {
        let &Dial { from, to, greeting, .. } = self;
        let (frame, reader, writer) = self.exchange(addresses, &wire::greeting(from, to, greeting)).await?;
        if Greeting::of(&frame).ok_or(Problem::Unexplained)?.cluster != greeting.cluster {
            return Err(Problem::OtherCluster.into());
        }
        if (frame.from, frame.to) != (to, from) {
            return Err(Problem::UnknownReceiver.into());
        }
        Ok(Dialled { reader, writer, from, to, renumbering: None })
    }

    /// Opens a connection, sends `greeting`, and reads the frame that accepts it.
    async fn exchange(&self, addresses: &[SocketAddr], greeting: &[u8]) -> Result<Answered, Failure> {
        let stream = self.connect(addresses).await?;
        let handshake = async {
            let (reader, writer) = match self.expected {
                Expected::Tls(credentials, node) => {
                    wire::halves(credentials.connect(node, stream).await.map_err(|error| tls_failure(&error))?)
                }
                Expected::Owner(folder) => return self.greet_owner(stream, folder, greeting).await,
                Expected::Anyone => wire::halves(stream),
            };
            self.greet(FrameReader::new(reader), writer, greeting).await
        };
        timeout(self.limits.handshake_timeout, handshake).await.map_err(|_| End::HandshakeTimeout)?
    }

    async fn connect(&self, addresses: &[SocketAddr]) -> Result<TcpStream, End> {
        let connecting = timeout(self.limits.connect_timeout, connect_any(addresses)).await;
        let stream = connecting.map_err(|_| End::HandshakeTimeout)?.ok_or(End::System)?;
        stream.set_nodelay(true).map_err(|_| End::System)?;
        Ok(stream)
    }

    /// A greeting tells no secret, so it may precede the check of the listener's user. It has to, because a socket has
    /// a user only once it is accepted.
    async fn greet_owner(
        &self,
        stream: TcpStream,
        folder: Option<&Path>,
        greeting: &[u8],
    ) -> Result<Answered, Failure> {
        let (mut ends, mut reader, mut writer) = self.split(stream)?;
        // A node that can be reached beyond loopback is open, and has nothing to prove.
        if !owner::is_loopback(ends.far) {
            return self.greet(reader, writer, greeting).await;
        }
        let key = Key::load(folder).await;
        if let Some(key) = &key {
            match (Exchange { ends, reader: &mut reader, writer: &mut writer, limits: self.limits }).begin(key).await {
                Ok(true) => return self.greet(reader, writer, greeting).await,
                Ok(false) => {}
                // A node that was rolled back to a release without keys hangs up.
                Err(End::Closed | End::System) => {
                    (ends, reader, writer) = self.split(self.connect(&[ends.far]).await?)?;
                }
                Err(end) => return Err(self.unanswered(end)),
            }
        }
        let answered = self.greet(reader, writer, greeting).await?;
        match ends.user(folder).await {
            Some(User::Owner) => Ok(answered),
            // With neither a key nor a user to compare, nothing speaks against this node.
            Some(User::Unknown) if key.is_none() => Ok(answered),
            Some(User::Stranger | User::Unknown) => Err(Problem::Impostor.into()),
            None => Err(self.unanswered(End::Closed)),
        }
    }

    fn split(&self, stream: TcpStream) -> Result<(Ends, FrameReader<ReadHalf>, WriteHalf), Failure> {
        let ends = Ends::of(&stream).map_err(|_| self.unanswered(End::System))?;
        let (reader, writer) = wire::halves(stream);
        Ok((ends, FrameReader::new(reader), writer))
    }

    async fn greet(
        &self,
        mut reader: FrameReader<ReadHalf>,
        mut writer: WriteHalf,
        greeting: &[u8],
    ) -> Result<Answered, Failure> {
        wire::write(&mut writer, greeting, self.limits.write_timeout).await.map_err(|end| self.unanswered(end))?;
        let answer = reader.next().await.and_then(|frame| frame.ok_or(End::Closed));
        let answer = answer.map_err(|end| self.unanswered(end))?;
        match codec::decode(&answer.body) {
            Ok(NamedAnswer::Refused(problem)) if answer.protocol == NAMED_GREETING => Err(problem.into()),
            _ => Ok((answer, reader, writer)),
        }
    }

    /// Classifies a connection that ended before the greeting's answer. With TLS, the node has proved itself by then.
    fn unanswered(&self, end: End) -> Failure {
        let problem = match end {
            End::Tls => Problem::Tls,
            End::Closed | End::System if !matches!(self.expected, Expected::Tls(..)) => Problem::Dropped,
            _ => Problem::Unexplained,
        };
        Failure { end, problem: Some(problem) }
    }
}

fn tls_failure(error: &std::io::Error) -> Failure {
    let problem = if wire::ended(error) == End::Tls { Problem::Tls } else { Problem::Dropped };
    Failure { end: End::Tls, problem: Some(problem) }
}
