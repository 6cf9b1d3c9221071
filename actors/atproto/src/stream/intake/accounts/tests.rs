//! What an intake still knows after a kill.

use super::super::{Config, New};
use super::*;
use crate::identity::syntax::Tid;
use crate::message::Crawl;
use crate::planted::Planted;
use crate::stream::store::records::DAY_NANOS;
use crate::testing::server::account::signer;
use crate::wire::Cid;
use component::{Request, Serving};
use contract::cell::blueprint;
use contract::plan::Directory;
use contract::{Duration, ProcessId, Wall, codec};
use kit::FakeHost;
use std::sync::Arc;

const DID: &str = "did:web:anna.test";
const SERVER: &str = "https://a.test";

type Script = fn(&mut Intake, &mut Ctx<'_, Owner>) -> Result<(), Halt>;

#[derive(Clone, Debug)]
struct Owner;

impl Service for Owner {
    type Config = Script;
    type Heard = Request<Crawl>;
    type Timer = ();

    fn boot(script: &Arc<Script>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let config = Arc::new(Config {
            servers: Vec::new(),
            directory: Directory::known(ProcessId(1)),
            workers: Vec::new(),
            patience: Duration::ZERO,
            again: component::config::defaults().unwrap(),
            planted: Planted::default(),
        });
        let mut intake = Intake::new("relay", &config, None, None);
        intake.attach(ctx)?;
        intake.fetch(DID, ctx)?;
        script(&mut intake, ctx)?;
        intake.before_write(ctx).map(|()| Owner)
    }

    fn hear(&mut self, _: Request<Crawl>, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        unreachable!("it only boots")
    }
}

/// Runs a script on a newly started intake, and kills it.
fn run(host: &mut FakeHost, script: Script) {
    host.disk.in_place = true;
    blueprint::<Serving<Owner>>(Arc::new(script)).boot(host).unwrap();
    host.disk.process_crash();
}

fn identity(secret: u8) -> (String, String) {
    (signer(&[secret; 32]).public().to_did_key(), SERVER.to_owned())
}

fn head(rev: u64) -> Head {
    Head { rev: Tid::new(rev, 0).unwrap(), commit: Cid::of_cbor(b"a"), data: Cid::of_cbor(b"b") }
}

#[test]
fn a_key_survives_a_kill_unless_it_is_rotated_revoked_or_expired() {
    let changes: [Script; 3] = [
        |intake, _| {
            intake.set_identity(DID, identity(2));
            Ok(())
        },
        |intake, _| {
            intake.forget_identity(DID);
            Ok(())
        },
        |intake, ctx| {
            let old = Trust::new(Some(&identity(1)), Wall(ctx.wall().0 - 2 * DAY_NANOS));
            intake.accounts.store.as_mut().unwrap().put_durably(vec![old.row(DID)], &mut ctx.disk())
        },
    ];
    for change in changes {
        let host = &mut FakeHost::default();
        run(host, |intake, _| {
            intake.set_identity(DID, identity(1));
            Ok(())
        });
        run(host, |intake, ctx| {
            assert_eq!(intake.identity(DID), Some(&identity(1)));
            let sent = intake.worker_key(DID, &identity(1).0);
            assert_ne!(sent, identity(1).0);
            assert_eq!(Keys::default().resolve(sent, &mut ctx.disk()), Some(identity(1).0));
            Ok(())
        });
        let stale = host.disk.bytes("identities-1").to_vec();
        run(host, change);
        host.disk.change("identities-1", |table| *table = stale);
        run(host, |intake, _| {
            assert_eq!(intake.identity(DID), None);
            Ok(())
        });
    }
}

fn find_gap(intake: &mut Intake, address: &str, was_read: bool) {
    let server = intake.number(address) as usize;
    intake.sources[server].seq = 1;
    intake.sources[server].has_gap = true;
    intake.handle_gap(server, was_read);
}

#[test]
fn a_gap_outdates_the_keys_of_its_server_until_their_next_lookup_even_across_kills() {
    let host = &mut FakeHost::default();
    run(host, |intake, _| {
        intake.set_identity(DID, identity(1));
        find_gap(intake, SERVER, false);
        find_gap(intake, "https://b.test", true);
        assert!(intake.accounts.has_current_identity(DID));
        find_gap(intake, SERVER, true);
        assert!(!intake.accounts.has_current_identity(DID));
        Ok(())
    });
    run(host, |intake, _| {
        assert!(!intake.accounts.has_current_identity(DID));
        intake.set_identity(DID, identity(1));
        Ok(())
    });
    run(host, |intake, _| {
        assert!(intake.accounts.has_current_identity(DID));
        Ok(())
    });
}

#[test]
fn a_lookup_that_began_before_a_gap_confirms_no_key() {
    let host = &mut FakeHost::default();
    run(host, |intake, _| {
        assert!(!intake.is_unbroken_since(SERVER, 0), "the server has not been read");
        intake.lookups.begun = 1;
        find_gap(intake, SERVER, true);
        assert_eq!([0, 1].map(|lookup| intake.is_unbroken_since(SERVER, lookup)), [false, true]);
        intake.set_identity(DID, identity(1));
        intake.doubt_identity(DID);
        Ok(())
    });
    run(host, |intake, _| {
        assert!(!intake.accounts.has_current_identity(DID));
        Ok(())
    });
}

/// The account at revision 1, as 0.1.0 logged it after a move away and back.
fn released() -> Recalled {
    let places = vec![(SERVER, true, None), ("https://b.test", true, Some("deactivated"))];
    codec::decode(&codec::encode(&(1_u32, vec![(DID, Some(head(1)), places)])).unwrap()).unwrap()
}

#[test]
fn a_released_log_migrates_once_and_listings_join_disk_and_memory() {
    let host = &mut FakeHost::default();
    run(host, |intake, ctx| {
        intake.migrate(released(), ctx)?;
        assert_eq!((intake.head(DID), intake.address(0), intake.accounts(0)), (Some(head(1)), SERVER, 1));
        let commit = What::Commit(New { head: head(2), key: String::new() });
        intake.replay(1, &(SERVER.to_owned(), 7), DID, &commit, None, ctx)?;
        intake.replay(2, &(SERVER.to_owned(), 8), "did:web:c.test", &commit, None, ctx)?;
        intake.checkpoint(2, ctx)
    });
    run(host, |intake, ctx| {
        intake.migrate(released(), ctx)?;
        assert_eq!((intake.head(DID), intake.seq(0), intake.accounts(0)), (Some(head(2)), 8, 2));
        for (number, did) in [(2, "did:web:c.test"), (3, "did:web:b.test"), (4, DID)] {
            intake.replay(number, &(SERVER.to_owned(), 9), did, &What::Account(Some("deleted".into())), None, ctx)?;
        }
        let all = intake.list("", 9, &mut ctx.disk())?;
        let deleted: Vec<_> = all.iter().map(|repo| (&*repo.did, repo.status.is_some())).collect();
        assert_eq!(deleted, [(DID, true), ("did:web:b.test", true), ("did:web:c.test", false)]);
        assert_eq!(intake.list("did:web:b", 1, &mut ctx.disk())?, all[1..2]);
        assert_eq!(intake.accounts(0), 1);
        Ok(())
    });
}

#[test]
fn accounts_that_are_only_read_do_not_fill_the_memory() {
    run(&mut FakeHost::default(), |intake, ctx| {
        for number in 0..CACHED_MAX {
            intake.fetch(&number.to_string(), ctx)?;
        }
        intake.fetch(DID, ctx)?;
        assert!(intake.is_unsettled());
        intake.trim(0, ctx)?;
        assert_eq!((intake.accounts.cached.len(), intake.accounts.cached.contains_key(DID)), (CACHED_MAX / 2, true));
        Ok(())
    });
}

#[test]
fn the_newest_changes_survive_a_checkpoint_and_no_others() {
    let host = &mut FakeHost::default();
    run(host, |intake, ctx| {
        for seq in 1..=1_030 {
            intake.replay_change(seq, &(SERVER.to_owned(), seq), DID, &What::Identity, 5);
        }
        intake.checkpoint(1_030, ctx)?;
        intake.replay_change(1_031, &(SERVER.to_owned(), 1_031), DID, &What::Identity, 5);
        Ok(())
    });
    run(host, |intake, _| {
        intake.replay_change(1_030, &(SERVER.to_owned(), 1_030), DID, &What::Identity, 5);
        let remembered = intake.sources[0].changes.passed.iter().map(|(stamp, _)| stamp.seq);
        assert!(remembered.eq(7..=1_030));
        Ok(())
    });
}
