//! An archive node behind somebody else's relay.

use super::network::Network;
use crate::running::Running;
use serde_json::{Value, json};
use std::time::Duration;

const DIR: &str = "data/archive-0/disk";

struct Setup {
    running: Running,
    network: Network,
}

impl Setup {
    /// Without a backfill, as in `deploy/atproto.toml`.
    fn start(test: &str, accounts: u8) -> Setup {
        let network = Network::start(accounts);
        let url = &network.url;
        let more = format!(
            "[settings.archive]\nbackfill = false\n\
             [engines]\ndirectory = \"{url}\"\nrelay = \"{url}\"\npds = \"sockets://everywhere\"\n"
        );
        Setup { running: Running::start(test, &["directory-0", "pds-0", "relay-0", "archive-0"], &more), network }
    }

    fn get(&self, account: usize, key: &str) -> Value {
        let did = self.network.world().did(account);
        super::get(&self.running, DIR, &did, key)
    }

    /// Until the first event is stored, this is an error without a `cursor`.
    fn stats(&self) -> Value {
        let output = self.running.command(&["archive", "stats", "--json", "--dir", DIR]).output().unwrap();
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    /// Waits until the archive has that text, or no record, and does not doubt it.
    #[track_caller]
    fn await_record(&self, account: usize, key: &str, text: Option<&str>) {
        let is_right = |got: Value| got["record"] == json!(text) && got["out_of_step"].is_null();
        assert!(eventually(|| is_right(self.get(account, key))), "{account}/{key}: {}", self.get(account, key));
    }

    #[track_caller]
    fn await_stream(&self) {
        let seq = self.network.world().seq;
        assert!(eventually(|| self.stats()["cursor"] == seq), "{}", self.stats());
    }
}

fn eventually(condition: impl Fn() -> bool) -> bool {
    (0..300).any(|_| {
        std::thread::sleep(Duration::from_millis(200));
        condition()
    })
}

#[test]
fn only_the_current_key_of_an_account_counts() {
    let setup = Setup::start("archive-keys", 3);
    setup.network.send(|it| (0..3).map(|account| it.commit(account, "a", Some("genuine"))).collect());
    setup.await_stream();
    setup.network.send(|it| {
        // The relay withholds the `#identity` of the last account.
        let events = vec![it.forge(0, "a"), it.rotate(1), it.forge(1, "a")];
        it.rotate(2);
        [events, vec![it.commit(2, "a", Some("new key"))]].concat()
    });
    setup.await_stream();
    assert_eq!(setup.stats()["refused"], 2);
    for (account, text) in ["genuine", "genuine", "new key"].into_iter().enumerate() {
        setup.await_record(account, "a", Some(text));
    }
}

#[test]
fn a_deletion_whose_key_was_replaced_since_is_found_by_a_fetch() {
    let setup = Setup::start("archive-rotation", 1);
    setup.network.send(|it| vec![it.commit(0, "a", Some("deleted later"))]);
    setup.await_stream();
    setup.running.check(&["cluster", "kill", "archive-0"], 0);
    setup.network.send(|it| {
        let events = vec![it.commit(0, "a", None), it.rotate(0)];
        it.commit(0, "b", Some("not relayed"));
        it.seq -= 1;
        events
    });
    setup.running.check(&["cluster", "up", "archive-0"], 0);
    setup.await_record(0, "a", None);
    assert_eq!(setup.stats()["refused"], 1);
}

#[test]
fn the_stream_waits_for_the_directory_but_not_for_one_account() {
    let setup = Setup::start("archive-outage", 3);
    setup.network.send(|it| vec![it.commit(2, "b", Some("before the outage"))]);
    setup.await_stream();
    setup.network.world().failing = Some("/did:".to_owned());
    setup.network.send(|it| vec![it.commit(0, "a", Some("waits"))]);
    // Longer than a single account is waited for.
    std::thread::sleep(Duration::from_secs(15));
    assert_eq!(setup.stats()["cursor"], 1);
    setup.network.send(|it| {
        it.failing = Some(format!("/{}", it.did(1)));
        vec![it.commit(1, "a", Some("fetched")), it.commit(2, "a", Some("goes on"))]
    });
    setup.await_record(2, "a", Some("goes on"));
    assert_eq!((&setup.get(0, "a")["record"], &setup.get(1, "a")["record"]), (&json!("waits"), &Value::Null));
    setup.network.world().failing = None;
    setup.await_record(1, "a", Some("fetched"));
}

#[test]
fn the_cursor_of_one_relay_is_not_used_on_another() {
    let setup = Setup::start("archive-switch", 2);
    setup.network.send(|it| vec![it.commit(0, "a", Some("regretted")), it.commit(1, "a", Some("first"))]);
    setup.await_stream();
    setup.running.check(&["cluster", "down"], 0);
    setup.network.send(|it| {
        (it.seq, it.stream) = (0, Vec::new());
        vec![it.commit(0, "a", None), it.commit(1, "b", Some("second")), it.commit(1, "c", Some("third"))]
    });
    let file = setup.running.folder.join("cluster.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(file, text.replace("relay = \"http://127.0.0.1", "relay = \"http://localhost")).unwrap();
    setup.running.check(&["cluster", "up"], 0);
    setup.await_record(1, "c", Some("third"));
    setup.await_record(0, "a", None);
}

#[test]
fn after_a_gap_the_archive_finds_out_what_has_changed() {
    let [deleter, deleted, taken_down, vanished, forgotten, idle, newcomer, old, writer] = std::array::from_fn(|it| it);
    let setup = Setup::start("archive-gap", 9);
    setup.network.send(|it| {
        it.commit(old, "a", Some("before the archive"));
        it.seq = 0;
        (deleter..=idle).map(|account| it.commit(account, "a", Some("first"))).collect()
    });
    setup.await_stream();
    setup.running.check(&["cluster", "kill", "archive-0"], 0);
    setup.network.send(|it| {
        it.commit(deleter, "a", None);
        it.commit(newcomer, "a", Some("in the gap"));
        it.inactive = [(it.did(deleted), "deleted"), (it.did(taken_down), "takendown")].into();
        it.forgotten = [it.did(vanished), it.did(forgotten)].into();
        it.removed = [it.did(vanished)].into();
        it.failing = Some("/xrpc/com.atproto.sync.listRepos".to_owned());
        vec![it.commit(writer, "a", Some("after the gap"))]
    });
    // A gateway that has kept its connection would not have missed anything.
    setup.running.check(&["cluster", "kill", "relay-0"], 0);
    setup.running.check(&["cluster", "up"], 0);
    setup.await_record(writer, "a", Some("after the gap"));
    assert_eq!(setup.get(deleter, "a")["out_of_step"], true);

    setup.network.world().failing = None;
    for account in [deleter, deleted, taken_down, vanished, old] {
        setup.await_record(account, "a", None);
    }
    for (account, text) in [(forgotten, "first"), (idle, "first"), (newcomer, "in the gap")] {
        setup.await_record(account, "a", Some(text));
    }
    let world = setup.network.world();
    assert_eq!(world.fetched, [deleter, forgotten, newcomer].map(|account| world.did(account)).into());
}
