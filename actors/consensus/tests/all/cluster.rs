//! Whole clusters in the simulator, checked by the oracles: quiet, under random faults, and with planted defects.

use component::config::Place;
use component::operator::{RESTORED, restore_record};
use component::{Call, Ctx, Request, Service, Serving, Settings};
use consensus::member::{Config, Heard, Member, Timer};
use consensus::rcs::bulk::Step;
use consensus::wal;
use contract::cell::blueprint;
use contract::plan::Site;
use contract::{Duration, Halt, NodeId, Open, Time, Wall, mark};
use kit::Rig;
use std::collections::BTreeSet;
use std::sync::Arc;

fn rig(members: usize) -> Rig {
    Rig {
        roles: consensus::roles(),
        counts: vec![("rcs", members), ("rcs_resource", 1), ("rcs_client", 1)],
        struck: (0..members as u32).map(NodeId).collect(),
        requests: 120,
        judges: [consensus::oracles(), oracles::all()].concat(),
        pid_max: 4_096,
        survives: |kind| !kind.damages(),
        choices: vec![
            ("rcs.append_entries", [1, 64]),
            ("rcs.in_flight", [1, 4]),
            ("rcs.keep_entries", [0, 200]),
            ("rcs.snapshot_entries", [20, 1_000]),
            ("rcs.page_bytes", [1_024, 65_536]),
            ("rcs.lease_reads", [0, 1]),
            ("rcs.writes", [1, 2]),
            ("rcs.uncommitted", [16, 1_024]),
            ("rcs.history", [20, 10_000]),
            ("rcs_client.operators", [0, 1]),
            ("rcs_client.removals", [0, 1]),
            ("rcs_client.ttl", [500_000_000, 2_000_000_000]),
        ],
        seconds: (20, 120),
    }
}

#[test]
fn a_quiet_cluster_serves_all_its_clients() {
    for seed in 0..5 {
        let mut run = rig(3).quiet(seed);
        assert!(run.run(60, true).unwrap(), "seed {seed}: {}", run.explain());
        run.panel.finish().unwrap();
    }
}

#[test]
fn faulty_runs_break_nothing_and_converge_when_healed() {
    // A healthy disk never looks as if it had lost data.
    rig(3).storms(200, &RARE, &["wal.rot", "wal.disk_forgotten"]);
}

#[test]
fn faulty_runs_of_five_members_break_nothing_and_converge_when_healed() {
    rig(5).storms(60, &[], &["wal.rot", "wal.disk_forgotten"]);
}

#[test]
fn members_with_different_limits_stay_consistent() {
    let mut rig = rig(3);
    rig.roles[0].build = |site| {
        let role = consensus::roles().remove(0);
        let mut knobs = site.knobs.clone();
        for knob in role.knobs.iter().filter(|knob| ["history", "sessions", "answer_bytes"].contains(&knob.name)) {
            knobs.set(knob, [knob.least, knob.default, knob.most][site.index]);
        }
        (role.build)(&Site { knobs: &knobs, ..*site })
    };
    rig.storms(30, &["rcs.reconfigured", "raft.snapshot_installed"], &[]);
}

#[test]
fn a_quiet_cluster_refuses_no_large_write() {
    let rig = Rig { counts: vec![("rcs", 3), ("rcs_bulk", 1)], choices: Vec::new(), ..rig(3) };
    let mut run = rig.quiet(1);
    assert!(run.run(120, true).unwrap(), "{}", run.explain());
    let has = |kind| run.facts.iter().any(|seen| seen.mark.kind == kind);
    assert!(has("value.written") && !has("value.refused"));
}

#[test]
fn a_watcher_of_all_keys_goes_on_after_a_reply_that_is_too_large() {
    let counts = vec![("rcs", 3), ("rcs_resource", 1), ("rcs_client", 3), ("rcs_bulk", 1)];
    let rig = Rig { counts, requests: 12, ..rig(3) };
    let meets_one = |seed| {
        let mut run = rig.quiet(seed);
        assert!(run.run(120, true).unwrap(), "{}", run.explain());
        run.facts.iter().any(|seen| seen.mark.kind == "member.answer_too_large")
    };
    assert!((0..8).any(meets_one));
}

/// A member that loses all requests for the rest of a reply, and is asked for that reply again ten seconds later.
#[derive(Clone, Debug)]
struct LateFetch {
    member: Member,
    delayed: Option<(Time, Call<Step>, Step)>,
}

impl Service for LateFetch {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(LateFetch { member: Member::boot(config, &mut ctx.lend())?, delayed: None })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if let Heard::Bulk(Request { call, question: Step::Fetch { reply, offset: 1.. } }) = heard {
            self.delayed.get_or_insert((ctx.now() + Duration::from_secs(10), call, Step::Fetch { reply, offset: 0 }));
            return Ok(());
        }
        self.member.hear(heard, &mut ctx.lend())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if let Some((_, call, question)) = self.delayed.take_if(|(due, ..)| *due <= ctx.now()) {
            ctx.mark(mark!("test.late_fetch"));
            self.member.hear(Heard::Bulk(Request { call, question }), &mut ctx.lend())?;
        }
        self.member.wake(timer, &mut ctx.lend())
    }
}

#[test]
fn followers_forget_abandoned_replies_too() {
    let mut rig = Rig { counts: vec![("rcs", 3), ("rcs_bulk", 1)], choices: Vec::new(), ..rig(3) };
    rig.roles[0].build = |site| {
        if site.process != "member" {
            return (consensus::roles()[0].build)(site);
        }
        let config = Config::read(&Place { site, role: "rcs", number: 0, each: 1 })?;
        Ok(blueprint::<Serving<LateFetch>>(Arc::new(config)))
    };
    let mut run = rig.quiet(1);
    run.run(30, true).unwrap();
    let facts = |kind: &'static str| run.facts.iter().filter(move |seen| seen.mark.kind == kind);
    let members: BTreeSet<_> = facts("test.late_fetch").map(|seen| seen.process).collect();
    assert!(members.len() > 1, "a follower has begun a reply");
    for late in facts("test.late_fetch") {
        // A follower forwards the request for an unknown reply, so the leader reports it a moment later.
        let soon = late.at..late.at + Duration::from_millis(50);
        assert!(facts("member.reply_forgotten").any(|seen| soon.contains(&seen.at)), "{late:?}");
    }
}

/// An append process that finds its disk restored, or else its log overwritten, when it starts again.
#[derive(Clone, Debug)]
struct ChangedDisk<const IS_RESTORED: bool>(wal::Log);

impl<const IS_RESTORED: bool> Service for ChangedDisk<IS_RESTORED> {
    type Config = wal::Config;
    type Heard = <wal::Log as Service>::Heard;
    type Timer = wal::Timer;

    fn boot(config: &Arc<wal::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        if let Some(log) = ctx.disk().list(".")?.iter().find(|name| name.starts_with("wal-")) {
            let file = ctx.disk().open(if IS_RESTORED { RESTORED } else { log }, Open::Create)?;
            ctx.disk().truncate(file, 0)?;
            ctx.disk().append_all(file, &restore_record(Wall(0)))?;
        }
        wal::Log::boot(config, &mut ctx.lend()).map(ChangedDisk)
    }

    fn hear(&mut self, heard: Self::Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.hear(heard, &mut ctx.lend())
    }

    fn wake(&mut self, timer: wal::Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.wake(timer, &mut ctx.lend())
    }
}

/// Restarts an idle cluster on changed disks, and returns the kinds of the facts after that.
fn facts_after_restart<const IS_RESTORED: bool>(members: usize) -> Vec<String> {
    let mut rig = Rig { counts: vec![("rcs", members)], choices: Vec::new(), judges: Vec::new(), ..rig(members) };
    rig.roles[0].build = |site| {
        if site.process != "log" {
            return (consensus::roles()[0].build)(site);
        }
        Ok(blueprint::<Serving<ChangedDisk<IS_RESTORED>>>(Arc::default()))
    };
    let mut run = rig.quiet(1);
    assert!(run.run(5, false).is_ok());
    for node in rig.struck {
        run.world.power_loss(node, Duration::from_millis(10), 0);
    }
    run.facts.clear();
    assert!(run.run(10, false).is_ok());
    run.facts.iter().map(|seen| seen.mark.kind.to_string()).collect()
}

#[test]
fn every_member_jumps_after_a_restore() {
    assert_eq!(facts_after_restart::<true>(3).iter().filter(|kind| *kind == "rcs.restored").count(), 3);
}

#[test]
fn an_only_member_with_an_unreadable_log_halts_and_founds_no_empty_store() {
    let facts = facts_after_restart::<false>(1);
    let count = |wanted: &str| facts.iter().filter(|kind| *kind == wanted).count();
    assert_eq!((count("wal.disk_forgotten"), count("member.founded")), (1, 0));
    assert!(count("system.boot") > 2, "the member halts after each start");
}

#[test]
fn a_run_is_a_function_of_its_seed() {
    for seed in 0..4 {
        rig(3).same_twice(seed);
    }
}

/// Three members and an examiner.
fn examined() -> Rig {
    Rig {
        counts: vec![("rcs", 3), ("rcs_exam", 1)],
        judges: oracles::all().into_iter().filter(|kind| ["agreement", "convergence"].contains(&kind.name)).collect(),
        ..rig(3)
    }
}

#[test]
fn a_quiet_cluster_passes_the_examination() {
    let mut run = examined().quiet(1);
    assert!(run.run(60, true).unwrap(), "{}", run.explain());
    let steps = run.facts.iter().filter(|seen| seen.mark.kind == "conformance.step").count();
    assert!(steps > 80, "{steps} steps");
}

#[test]
fn faulty_clusters_pass_the_examination() {
    examined().storms(60, &["conformance.step"], &[]);
}

/// Facts of rare code paths.
const RARE: [&str; 20] = [
    "member.began_anew",
    "member.busy",
    "member.promoted",
    "member.removal_refused",
    "raft.conflict",
    "raft.handed_over",
    "raft.leader_removed",
    "raft.lease_read",
    "raft.majority_lost",
    "raft.snapshot_installed",
    "raft.stepped_down",
    "raft.transfer_failed",
    "raft.truncated",
    "raft.vote_ignored",
    "rcs.expiry_overtaken",
    "rcs.repeated",
    "store.compacted",
    "wal.append_failed",
    "wal.tail_cut",
    "watch.compacted",
];

// P31 and P32 need scenarios of their own: see `scenarios/negative`.
#[test]
#[cfg(feature = "planted")]
fn random_faults_find_planted_defects_of_the_service() {
    for (defect, judge) in [("P33", "watch"), ("P34", "linearization_points"), ("P35", "leases")] {
        rig(3).finds(defect, judge);
    }
}
