//! Admits only the owner of a cluster that runs on loopback without TLS.
//!
//! The two ends of a connection accept each other in one of two ways:
//!
//! 1. Both prove that they can read the key in the listening node's folder. The file system thus decides who has
//!    access, on every operating system.
//! 2. Linux says that the other end belongs to our own user, to the owner of that folder, or to root. This serves
//!    clients of other protocols, nodes with separate data folders, and nodes whose disk is too full for a key.
//!
//! Nothing is encrypted, because only a privileged user can read or change the traffic on loopback.

#[cfg(target_os = "linux")]
mod diagnosis;
pub(crate) mod key;
mod sockets;
#[cfg(test)]
mod tests;

pub use key::{KEY_FILE, has_key, renew_key};
pub use sockets::can_tell_users;

use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use tokio::net::TcpStream;

const ROOT: u32 = 0;

/// Whose program is at the other end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum User {
    /// Our own user, the owner of the folder, or root.
    Owner,
    /// Another user, another machine, or a program that has closed its end.
    Stranger,
    /// This system does not say.
    Unknown,
}

/// Whether only this machine can reach the address.
pub fn is_loopback(address: SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

/// Looks up who is at the other end of `stream`. `folder` is the data that it serves.
pub async fn user(stream: &TcpStream, folder: Option<&Path>) -> User {
    let Ok(ends) = Ends::of(stream) else { return User::Stranger };
    // After a reset, another connection may have taken the same two addresses.
    ends.user(folder).await.filter(|_| stream.peer_addr().is_ok()).unwrap_or(User::Stranger)
}

/// The addresses of a connection, as one side sees them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ends {
    pub(crate) near: SocketAddr,
    pub(crate) far: SocketAddr,
}

impl Ends {
    pub(crate) fn of(stream: &TcpStream) -> io::Result<Ends> {
        let canonical = |address: SocketAddr| SocketAddr::new(address.ip().to_canonical(), address.port());
        Ok(Ends { near: canonical(stream.local_addr()?), far: canonical(stream.peer_addr()?) })
    }

    fn reversed(self) -> Ends {
        Ends { near: self.far, far: self.near }
    }

    /// Reading the tables takes milliseconds, but no sandbox forbids it.
    fn users(self) -> Option<[u32; 2]> {
        #[cfg(target_os = "linux")]
        if let Some(users) = diagnosis::users(self) {
            return Some(users);
        }
        sockets::users(self)
    }

    /// Returns `None` if the far end is closed, or has not been accepted yet.
    pub(crate) async fn user(self, folder: Option<&Path>) -> Option<User> {
        if !is_loopback(self.far) {
            return Some(User::Stranger);
        }
        let folder = folder.map(Path::to_owned);
        off_thread(move || {
            if !can_tell_users() {
                return Some(User::Unknown);
            }
            let [ours, theirs] = self.users()?;
            let owns_folder = || folder.is_some_and(|it| it.metadata().is_ok_and(|it| it.uid() == theirs));
            let is_owner = (theirs == ours || theirs == ROOT || owns_folder()) && sockets::is_one_user(theirs);
            Some(if is_owner { User::Owner } else { User::Stranger })
        })
        .await
    }
}

/// A slow disk must not delay the heartbeats of other connections.
#[allow(deprecated, reason = "madsim deprecates blocking tasks, but never checks an owner")]
async fn off_thread<T: Send + 'static>(work: impl FnOnce() -> Option<T> + Send + 'static) -> Option<T> {
    tokio::task::spawn_blocking(work).await.ok().flatten()
}
