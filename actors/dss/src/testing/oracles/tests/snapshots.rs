//! Histories of snapshots: short ones written out, long ones generated.

use crate::fact::Fact;
use crate::testing::oracles::snapshots::Snapshots;
use component::trial::{Mutation, Step, Teller, check, check_generated, find, same, set};
use component::{Facts, oracle};
use consensus::rcs::schema::snapshot::State;
use contract::Observed;

/// Snapshot `a` at log entry 5 was superseded by `b` at 9, in revision 6.
const TWO: &str = "
    log dss.recorded territory=T snapshot=a generation=1 state=Uploading lsn=5
    store objects.stored key=T/a.1/0
    log dss.recorded territory=T snapshot=a generation=1 state=Verifying lsn=5
    log dss.recorded territory=T snapshot=a generation=1 state=Committed lsn=5
    log dss.told revision=3
    log dss.recorded territory=T snapshot=b generation=4 state=Uploading lsn=9
    store objects.stored key=T/b.4/0
    log dss.recorded territory=T snapshot=b generation=4 state=Verifying lsn=9
    log dss.recorded territory=T snapshot=a generation=1 state=Superseded lsn=5
    log dss.recorded territory=T snapshot=b generation=4 state=Committed lsn=9
    log dss.told revision=6
    pending nothing";

/// The same, and then `c` at log entry 12: `a` is retired.
fn three() -> String {
    format!(
        "{TWO}
        log dss.recorded territory=T snapshot=c generation=7 state=Uploading lsn=12
        pending Uploading snapshot c
        log dss.recorded territory=T snapshot=c generation=7 state=Verifying lsn=12
        log dss.recorded territory=T snapshot=b generation=4 state=Superseded lsn=9
        log dss.recorded territory=T snapshot=c generation=7 state=Committed lsn=12
        log dss.told revision=9
        pending retired snapshot a"
    )
}

#[track_caller]
fn after_two(story: &str) {
    check(oracle::<Snapshots>(), &format!("{TWO}\n{story}"));
}

#[track_caller]
fn after_three(story: &str) {
    check(oracle::<Snapshots>(), &format!("{}\n{story}", three()));
}

#[test]
fn a_retired_snapshot_goes_record_first_and_the_log_follows() {
    after_three(
        "log dss.dropped territory=T snapshot=a
        log dss.told revision=10
        log dss.log_trimmed territory=T first=10
        pending object T/a.1/0
        store objects.deleted keys=[T/a.1/0]
        pending nothing
        finish",
    );
}

#[test]
fn a_snapshot_is_verified_before_it_is_committed() {
    after_two(
        "log dss.recorded territory=T snapshot=c generation=7 state=Uploading lsn=12
        log dss.recorded territory=T snapshot=c generation=7 state=Committed lsn=12   <- S1",
    );
    after_two("log dss.recorded territory=T snapshot=c generation=7 state=Committed lsn=12   <- S1");
}

#[test]
fn what_an_upload_promises_is_committed() {
    after_two(
        "host dss.covered territory=T lsn=9
        pending nothing
        host dss.covered territory=T lsn=10
        pending entry 10 or later",
    );
}

#[test]
fn committed_snapshots_do_not_go_back() {
    after_two(
        "log dss.recorded territory=T snapshot=c generation=7 state=Uploading lsn=8
        log dss.recorded territory=T snapshot=c generation=7 state=Verifying lsn=8
        log dss.recorded territory=T snapshot=c generation=7 state=Committed lsn=8   <- S1",
    );
}

#[test]
fn a_reader_gets_what_was_uploaded() {
    const READING: &str = "host dss.reading territory=T snapshot=b lsn=9 lease=70\n";
    for (story, why) in [
        ("host dss.unusable territory=T snapshot=b lease=70 why=altered   <- S1", "another content"),
        ("host dss.unusable territory=T snapshot=b lease=70 why=absent    <- S1", "nothing"),
        ("host dss.unusable territory=T snapshot=b lease=70 why=damaged", "the disk has rotted, and the store says so"),
        ("rcs lease.ended lease=70\nhost dss.unusable territory=T snapshot=b lease=70 why=absent", "it came too late"),
    ] {
        println!("{why}");
        after_two(&format!("{READING}{story}"));
    }
}

#[test]
fn every_revision_has_one_committed_snapshot() {
    after_two(
        "log dss.recorded territory=T snapshot=c generation=7 state=Uploading lsn=12
        log dss.recorded territory=T snapshot=c generation=7 state=Verifying lsn=12
        log dss.recorded territory=T snapshot=c generation=7 state=Committed lsn=12
        log dss.told revision=9   <- S2",
    );
    after_two(
        "log dss.recorded territory=T snapshot=b generation=4 state=Superseded lsn=9
        log dss.told revision=9   <- S2",
    );
}

#[test]
fn usable_snapshots_stay() {
    after_two("log dss.dropped territory=T snapshot=a   <- S4");
    after_two("log dss.dropped territory=T snapshot=b   <- S4");
}

#[test]
fn nothing_is_deleted_under_a_reader_whose_lease_runs() {
    const READING: &str = "host dss.reading territory=T snapshot=a lsn=5 lease=70\n";
    const DROPPED: &str = "log dss.dropped territory=T snapshot=a\n";
    after_three(&format!("{READING}{DROPPED}store objects.deleted keys=[T/a.1/0]   <- S4"));
    after_three(&format!("{READING}{DROPPED}log dss.log_trimmed territory=T first=10   <- S4"));
    for end in ["rcs lease.ended lease=70", "host dss.released lease=70", "host system.exit"] {
        after_three(&format!("{READING}{end}\n{DROPPED}store objects.deleted keys=[T/a.1/0]"));
    }
    after_three(&format!("rcs lease.ended lease=70\n{READING}{DROPPED}store objects.deleted keys=[T/a.1/0]"));
}

#[test]
fn the_log_reaches_back_to_the_fallback() {
    after_two("log dss.log_trimmed territory=T first=6");
    after_two("log dss.log_trimmed territory=T first=7   <- S4");
}

#[test]
fn after_a_new_listing_only_what_it_states_counts() {
    after_two(
        "log dss.listed
        log dss.recorded territory=T snapshot=b generation=4 state=Superseded lsn=9
        log dss.recorded territory=T snapshot=d generation=8 state=Committed lsn=20
        log dss.told revision=30
        pending object T/a.1/0
        store objects.began
        pending nothing
        log dss.recorded territory=T snapshot=e generation=31 state=Committed lsn=25   <- S1",
    );
}

/// The processes of generated histories.
const LOG: u32 = 1;
const STORE: u32 = 2;
const READER: u32 = 3;

/// One territory, as a correct store treats it: the lives of its snapshots, oldest first.
#[derive(Default)]
struct Story {
    teller: Teller,
    /// The revision, which is also the next log entry.
    now: u64,
    uploads: Vec<u64>,
    committed: Vec<u64>,
    /// The lease of the reader, if there is one.
    reader: Option<u64>,
}

impl Story {
    fn tell(&mut self, process: u32, fact: Fact) {
        self.teller.tell(process, fact.into_fact());
    }

    /// The log sees a new state of the snapshot that began in revision `id`.
    fn record(&mut self, id: u64, state: State) {
        let (territory, snapshot) = ("T".to_owned(), format!("s{id}"));
        self.tell(LOG, Fact::Recorded { territory, snapshot, generation: id, state, lsn: id });
    }

    fn begin(&mut self) {
        let id = self.now;
        self.record(id, State::Uploading);
        self.tell(STORE, Fact::Stored { key: format!("T/s{id}.{id}/0") });
        self.uploads.push(id);
    }

    /// Commits one of the uploads, and gives up those before it.
    fn commit(&mut self, choice: u8) {
        if self.uploads.is_empty() {
            return;
        }
        let mut given_up: Vec<u64> = self.uploads.drain(..=usize::from(choice) % self.uploads.len()).collect();
        let Some(id) = given_up.pop() else { return };
        for id in given_up {
            self.drop(id);
        }
        self.record(id, State::Verifying);
        self.record(id, State::Committed);
        if let Some(&before) = self.committed.last() {
            self.record(before, State::Superseded);
        }
        self.committed.push(id);
    }

    /// Collects the oldest snapshot, if it is retired and nobody reads it, and trims the log.
    fn collect(&mut self) {
        if self.committed.len() < 3 || self.reader.is_some() {
            return;
        }
        let oldest = self.committed.remove(0);
        self.drop(oldest);
        self.tell(LOG, Fact::Trimmed { territory: "T".to_owned(), first: self.committed[0] + 1 });
    }

    fn drop(&mut self, id: u64) {
        self.tell(LOG, Fact::Dropped { territory: "T".to_owned(), snapshot: format!("s{id}") });
        self.tell(STORE, Fact::Deleted { keys: vec![format!("T/s{id}.{id}/0")] });
    }

    /// Begins to read the newest snapshot, or ends it.
    fn turn_reader(&mut self) {
        if let Some(lease) = self.reader.take() {
            return self.tell(READER, Fact::Released { lease });
        }
        let Some(&id) = self.committed.last() else { return };
        let (territory, snapshot, lease) = ("T".to_owned(), format!("s{id}"), self.now);
        self.reader = Some(lease);
        self.tell(READER, Fact::Reading { territory, snapshot, lsn: id, lease });
    }
}

fn generate(steps: &[Step]) -> Vec<Observed> {
    let mut story = Story::default();
    for (action, choice, _) in steps {
        story.now += 1;
        match action % 8 {
            0..=2 => story.begin(),
            3..=5 => story.commit(*choice),
            6 => story.collect(),
            _ => story.turn_reader(),
        }
        let revision = story.now;
        story.tell(LOG, Fact::Told { revision });
    }
    story.teller.facts
}

fn state_is(fact: &contract::Fact, state: &str) -> bool {
    fact.text("state") == Some(state)
}

/// Removes a state of a snapshot that is committed later or right before.
fn skip(facts: &mut Vec<Observed>, pick: usize, state: &str) -> bool {
    let all = facts.clone();
    let is_committed = |fact: &contract::Fact| {
        all.iter().any(|seen| state_is(&seen.mark, "Committed") && same(&seen.mark, fact, &["snapshot"]))
    };
    let found = find(facts, "dss.recorded", pick, |_, fact| state_is(fact, state) && is_committed(fact));
    found.map(|at| facts.remove(at)).is_some()
}

const MUTATIONS: [Mutation; 5] = [
    ("committed without a check", "S1", |facts, pick| skip(facts, pick, "Verifying")),
    ("the one before stays committed", "S2", |facts, pick| skip(facts, pick, "Superseded")),
    ("a reader finds another content", "S1", |facts, pick| {
        let Some(at) = find(facts, "dss.reading", pick, |_, _| true) else { return false };
        let mut found = facts[at].clone();
        found.mark.kind = "dss.unusable".into();
        set(&mut found, "why", "altered");
        facts.insert(at + 1, found);
        true
    }),
    ("the committed snapshot is dropped", "S4", |facts, pick| {
        let Some(at) = find(facts, "dss.recorded", pick, |_, fact| state_is(fact, "Committed")) else { return false };
        let mut dropped = facts[at].clone();
        dropped.mark.kind = "dss.dropped".into();
        facts.insert(at + 1, dropped);
        true
    }),
    ("the log is trimmed too far", "S4", |facts, pick| {
        let Some(at) = find(facts, "dss.log_trimmed", pick, |_, _| true) else { return false };
        set(&mut facts[at], "first", 1_000_000_u64);
        true
    }),
];

#[test]
fn long_histories_are_judged_right_and_each_broken_rule_is_found() {
    check_generated(oracle::<Snapshots>(), 200, generate, &MUTATIONS);
}
