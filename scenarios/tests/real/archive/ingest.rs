//! `archive ingest` verifies what it adds, and skips only what the archive has.

use super::network::{Network, World};
use crate::running::Running;
use atproto::wire::Frame;
use atproto::wire::frame::{CommitEvent, RecordOp};
use serde_json::{Value, json};

fn save(here: &Running, name: &str, events: &[Vec<u8>]) {
    std::fs::write(here.folder.join(name), events.concat()).unwrap();
}

fn get(here: &Running, world: &World, account: usize, key: &str) -> Value {
    super::get(here, "archive", &world.did(account), key)
}

fn altered(event: &[u8], alter: impl FnOnce(&mut CommitEvent<'_>)) -> Vec<u8> {
    let Ok(Frame::Commit(mut commit)) = Frame::decode(event) else { panic!("it is a commit") };
    alter(&mut commit);
    Frame::Commit(commit).encode()
}

#[test]
fn a_forged_commit_is_refused_and_counted() {
    let (here, network) = (Running::prepare("ingest-forged", &[], ""), Network::start(2));
    network.send(|it| vec![it.commit(0, "a", Some("genuine")), it.forge(0, "a"), it.commit(1, "a", Some("other"))]);
    save(&here, "stream", &network.world().stream);
    let ingest = format!("archive ingest stream --seal --directory {}", network.url);
    here.expect(&ingest, 0, "refused 1 events, such as event 2 of did:plc:");
    here.expect(&ingest, 0, "added 0 messages; the archive had 2 others already");
    here.expect("archive stats --json", 0, "\"refused\":1");
    let record = get(&here, &network.world(), 0, "a");
    assert_eq!((&record["record"], &record["unverified"]), (&json!("genuine"), &Value::Null));
    here.expect("archive prove 2 proof", 0, "proves message 2");
    here.expect("archive prove 3 proof", 1, "no proof");
    here.expect("archive ingest stream", 2, "--directory");
}

#[test]
fn a_commit_counts_with_the_key_of_its_time_if_the_audit_log_can_be_had() {
    let (here, network) = (Running::prepare("ingest-rotated", &[], ""), Network::start(1));
    network.send(|it| vec![it.commit(0, "a", Some("old key")), it.rotate(0), it.commit(0, "b", Some("new key"))]);
    save(&here, "stream", &network.world().stream);
    let (ingest, did) = (format!("archive ingest stream --directory {}", network.url), network.world().did(0));
    network.world().failing = Some(format!("/{did}/log"));
    here.expect(&format!("{ingest} --dir other"), 3, "1 events that may be genuine");
    network.world().failing = None;
    here.expect(&ingest, 0, "added 3 messages");
    assert_eq!(get(&here, &network.world(), 0, "a")["record"], "old key");
}

#[test]
fn nothing_is_stored_or_passed_over_while_the_directory_is_down() {
    let (here, network) = (Running::prepare("ingest-outage", &[], ""), Network::start(1));
    save(&here, "stream", &[network.world().commit(0, "a", Some("genuine"))]);
    network.world().failing = Some("/did:".to_owned());
    let ingest = format!("archive ingest stream --directory {}", network.url);
    here.expect(&ingest, 3, "does not answer");
    here.expect("archive stats --json", 0, "\"cursor\":0");
    network.world().failing = None;
    here.expect(&ingest, 0, "added 1 messages");
}

#[test]
fn one_account_without_a_key_does_not_stop_the_others() {
    let (here, network) = (Running::prepare("ingest-unresolved", &[], ""), Network::start(2));
    network.send(|it| {
        it.failing = Some(format!("/{}", it.did(0)));
        vec![it.commit(0, "a", Some("added later")), it.commit(1, "a", Some("goes on"))]
    });
    save(&here, "stream", &network.world().stream);
    let ingest = format!("archive ingest stream --directory {}", network.url);
    here.expect(&ingest, 3, "1 events that may be genuine");
    assert_eq!(get(&here, &network.world(), 1, "a")["record"], "goes on");
    network.world().failing = None;
    here.expect(&ingest, 0, "added 1 messages");
    assert_eq!(get(&here, &network.world(), 0, "a")["record"], "added later");
}

#[test]
fn without_a_directory_records_are_unverified_and_have_no_proofs() {
    let (here, network) = (Running::prepare("ingest-keyless", &[], ""), Network::start(2));
    save(&here, "first", &[network.world().forge(0, "a")]);
    here.expect("archive ingest first --seal", 0, "messages 1 to 1 are unverified");
    save(&here, "second", &[network.world().commit(1, "a", Some("genuine"))]);
    here.expect(&format!("archive ingest second --seal --directory {}", network.url), 0, "added 1 messages");
    let unverified = [0, 1].map(|account| get(&here, &network.world(), account, "a")["unverified"] == true);
    assert_eq!(unverified, [true, false]);
    here.expect("archive prove 1 proof", 1, "--directory");
    here.expect("archive prove 2 proof", 0, "proves message 2");
}

#[test]
fn operations_must_match_the_signed_tree_even_without_a_directory() {
    let (here, mut world) = (Running::prepare("ingest-operations", &[], ""), World::new(4));
    let mut events = Vec::from_iter((0..4).map(|account| world.commit(account, "a", Some("first"))));
    let moved = |it: &mut CommitEvent<'_>| it.ops[0] = RecordOp { path: "a.b.c/a", ..it.ops[0] };
    events.push(altered(&world.commit(0, "b", Some("second")), moved));
    events.push(altered(&altered(&world.commit(1, "b", Some("second")), moved), |it| it.prev_data = None));
    events.push(altered(&world.commit(2, "a", None), |it| it.ops.clear()));
    // Only the records before it can show that this one hides a deletion.
    events.push(altered(&altered(&world.commit(3, "a", None), |it| it.ops.clear()), |it| it.prev_data = None));
    save(&here, "stream", &events);
    here.expect("archive ingest stream", 0, "refused 3 events");
    for account in 0..4 {
        let record = get(&here, &world, account, "a");
        assert_eq!((&record["record"], &record["out_of_step"]), (&json!("first"), &json!(true)), "{account}");
    }
}

#[test]
fn files_are_put_in_order_and_may_overlap() {
    let (here, mut world) = (Running::prepare("ingest-order", &[], ""), World::new(2));
    let mut events = vec![world.commit(0, "regret", Some("deleted later")), world.status(1, Some("deactivated"))];
    events.extend((0..6).map(|key| world.commit(0, &key.to_string(), Some("kept"))));
    events.extend([world.commit(0, "regret", None), world.status(1, Some("deleted")), world.status(1, None)]);
    events.push(world.commit(1, "a", Some("back")));
    for (name, part) in [("1", 0..5), ("2", 3..9), ("10", 9..12)] {
        save(&here, name, &events[part]);
    }
    here.expect("archive ingest 1 10 2 --seal", 0, "added 12 messages; the archive had 2 others");
    // Compaction removes the events that later ones have made void.
    here.expect("archive compact", 0, "compacted");
    here.expect("archive ingest 2 1", 0, "added 0 messages");
    assert_eq!(get(&here, &world, 0, "regret"), json!({ "cid": null }));
    assert_eq!(get(&here, &world, 0, "5")["record"], "kept");
    assert_eq!(get(&here, &world, 1, "a")["record"], "back");
}

#[test]
fn a_missing_file_is_noticed_and_can_be_supplied_later() {
    let (here, mut world) = (Running::prepare("ingest-late", &[], ""), World::new(3));
    save(&here, "1", &[world.commit(0, "a", Some("deleted later")), world.commit(0, "b", Some("kept"))]);
    save(&here, "2", &[world.commit(0, "a", None), world.commit(1, "a", Some("late"))]);
    save(&here, "3", &[world.commit(2, "a", Some("kept"))]);
    here.expect("archive ingest 1 3 --seal", 0, "no input had the events 3 to 4");
    assert_eq!(get(&here, &world, 0, "a")["out_of_step"], true);
    assert!(!here.expect("archive ingest 2", 0, "added 2 messages").contains("missing"));
    assert_eq!(get(&here, &world, 0, "a"), json!({ "cid": null }));
    assert_eq!(get(&here, &world, 0, "b")["out_of_step"], Value::Null);
    assert_eq!(get(&here, &world, 1, "a")["record"], "late");
}

#[test]
fn a_late_file_that_would_take_back_later_events_changes_nothing() {
    let (here, mut world) = (Running::prepare("ingest-superseded", &[], ""), World::new(2));
    save(&here, "1", &[world.commit(0, "a", Some("deleted later"))]);
    save(&here, "2", &[world.commit(1, "a", Some("late")), world.commit(0, "a", None)]);
    save(&here, "3", &[world.commit(0, "b", Some("kept")), world.sync(0)]);
    here.expect("archive ingest 1 3", 0, "accounts that await repair: 1");
    let before = here.expect("archive scan", 0, "a.b.c/b");
    here.expect("archive ingest 1 2 3", 2, "2: event 3 is older");
    assert_eq!(here.expect("archive scan", 0, ""), before);
    here.expect("archive ingest 2 --anew", 2, "lacks 1 events");
    assert_eq!(get(&here, &world, 1, "a")["record"], "late");
    assert_eq!(get(&here, &world, 0, "a")["out_of_step"], true);
}

#[test]
fn the_capture_of_another_relay_counts_although_its_numbers_are_lower() {
    let (here, mut world) = (Running::prepare("ingest-relays", &[], ""), World::new(2));
    world.seq = 1_000;
    let first = [world.commit(0, "a", Some("deleted later")), world.commit(1, "a", Some("taken down"))];
    save(&here, "old", &first);
    world.seq = 7;
    let repeated = altered(&first[1], |it| it.seq = 7);
    save(&here, "new", &[repeated, world.commit(0, "a", None), world.status(1, Some("takendown"))]);
    here.expect("archive ingest old new", 0, "added 4 messages; the archive had 1 others");
    for account in 0..2 {
        assert_eq!(get(&here, &world, account, "a"), json!({ "cid": null }));
    }
}
