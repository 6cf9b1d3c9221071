//! The two ways to recognise an owner, on real sockets. `scenarios/tests/real/owner.rs` tries them as other users.

use super::key::{Exchange, Key};
use super::*;
use crate::stats::End;
use crate::wire::{self, ANYONE, FrameReader, Greeting, PROOF};
use crate::{Caller, Expected, Limits};
use contract::ProcessId;
use contract::codec::Frame;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

const GREETING: Greeting = Greeting { cluster: 7, incarnation: 0 };

fn folder_with_key() -> TempDir {
    let folder = TempDir::new().unwrap();
    renew_key(folder.path()).unwrap();
    folder
}

/// The dialler's and the listener's end of a new connection.
async fn connection() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    (TcpStream::connect(listener.local_addr().unwrap()).await.unwrap(), listener.accept().await.unwrap().0)
}

fn greeting() -> Vec<u8> {
    wire::greeting(ProcessId(1), ANYONE, GREETING)
}

/// Whether the dialler accepts the listener's proof.
async fn dial(stream: TcpStream, folder: &TempDir) -> bool {
    let (ends, key) = (Ends::of(&stream).unwrap(), Key::load(Some(folder.path())).await.unwrap());
    let (reader, mut writer) = wire::halves(stream);
    let (reader, limits) = (&mut FrameReader::new(reader), &Limits::default());
    let is_proved = Exchange { ends, reader, writer: &mut writer, limits }.begin(&key).await.unwrap();
    writer.write_all(&greeting()).await.unwrap();
    is_proved
}

/// Whether the listener accepts the dialler's proof.
async fn listen(stream: TcpStream, folder: &TempDir) -> Result<bool, End> {
    let ends = Ends::of(&stream).unwrap();
    let (reader, mut writer) = wire::halves(stream);
    let (reader, limits) = (&mut FrameReader::new(reader), &Limits::default());
    let first = reader.next().await?.unwrap();
    let (frame, is_proved) =
        Exchange { ends, reader, writer: &mut writer, limits }.answer(first, Some(folder.path())).await?;
    assert_eq!(Greeting::of(&frame), Some(GREETING));
    Ok(is_proved)
}

#[tokio::test]
async fn only_the_same_key_is_a_proof_and_the_greeting_follows_either_way() {
    let (ours, other, without) = (folder_with_key(), folder_with_key(), TempDir::new().unwrap());
    for (folder, expected) in [(&ours, true), (&other, false), (&without, false)] {
        let (near, far) = connection().await;
        assert_eq!(tokio::join!(dial(near, &ours), listen(far, folder)), (expected, Ok(expected)));
    }
}

#[tokio::test]
async fn a_relay_between_the_owner_and_the_node_proves_nothing() {
    let folder = folder_with_key();
    let ((owner, mut front), (mut back, node)) = (connection().await, connection().await);
    tokio::spawn(async move { tokio::io::copy_bidirectional(&mut front, &mut back).await });
    assert_eq!(tokio::join!(dial(owner, &folder), listen(node, &folder)), (false, Ok(false)));
}

#[tokio::test]
async fn the_listeners_own_proof_is_not_accepted_back() {
    let folder = folder_with_key();
    let (near, far) = connection().await;
    let reflect = async {
        let (reader, mut writer) = wire::halves(near);
        writer.write_all(&wire::proof(vec![1; 32])).await.unwrap();
        let answer = FrameReader::new(reader).next().await.unwrap().unwrap();
        writer.write_all(&[wire::proof(answer.body[32..].to_vec()), greeting()].concat()).await.unwrap();
    };
    assert_eq!(tokio::join!(reflect, listen(far, &folder)).1, Ok(false));
}

#[tokio::test]
async fn bodies_of_any_length_prove_nothing() {
    let folder = folder_with_key();
    for len in 0..=70 {
        for bodies in [[len, 32], [32, len]] {
            let (mut near, far) = connection().await;
            near.write_all(&[bodies.map(|len| wire::proof(vec![0; len])).concat(), greeting()].concat()).await.unwrap();
            assert_eq!(listen(far, &folder).await, if bodies[0] == 32 { Ok(false) } else { Err(End::Greeting) });
        }
        let (near, mut far) = connection().await;
        far.write_all(&wire::proof(vec![0; len])).await.unwrap();
        assert!(!dial(near, &folder).await, "{len}");
    }
}

#[test]
fn a_key_is_as_private_as_the_operator_made_it() {
    for (folder_mode, key_mode) in [(0o700, 0o600), (0o755, 0o600), (0o750, 0o640)] {
        let folder = TempDir::new().unwrap();
        let path = folder.path().join(KEY_FILE);
        let mode = || path.metadata().unwrap().mode() & 0o777;
        fs::set_permissions(&folder, Permissions::from_mode(folder_mode)).unwrap();
        renew_key(folder.path()).unwrap();
        assert_eq!(mode(), key_mode);
        let first = fs::read(&path).unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o660)).unwrap();
        renew_key(folder.path()).unwrap();
        assert!(mode() == 0o660 && has_key(folder.path()) && fs::read(&path).unwrap() != first);
        for torn in [&[0; 32][..], &first[..31]] {
            fs::write(&path, torn).unwrap();
            assert!(!has_key(folder.path()));
        }
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_connection_has_a_user_only_while_its_program_has_it_open() {
    let (near, mut far) = connection().await;
    assert_eq!((user(&near, None).await, user(&far, None).await), (User::Owner, User::Owner));
    drop(near);
    assert_eq!(far.read(&mut [0]).await.unwrap(), 0);
    assert_eq!(user(&far, None).await, User::Stranger);
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_node_of_a_release_without_keys_is_reached_although_its_folder_has_one() {
    let (folder, listener) = (folder_with_key(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let address = listener.local_addr().unwrap().into();
    let released = async {
        loop {
            let mut stream = listener.accept().await.unwrap().0;
            let Frame { from, to, protocol, .. } = FrameReader::new(&mut stream).next().await.unwrap().unwrap();
            if protocol != PROOF {
                stream.write_all(&wire::greeting(to, from, GREETING)).await.unwrap();
                return stream;
            }
        }
    };
    let calling = Caller::connect_to(Expected::Owner(Some(folder.path())), &address, 7, 1, Limits::default());
    assert_eq!(tokio::join!(calling, released).0.map(drop), Ok(()));
}
