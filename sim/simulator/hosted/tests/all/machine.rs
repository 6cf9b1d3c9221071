//! What the kernel's machine does for a program, and what shrinking and stories make of it.

use crate::harness::{ended, said};
use crate::scripted::{Input, Scripted, set_timer};
use contract::disk::Storage;
use contract::host::{Identity, Liveness};
use contract::machine::{DiskTiming, Machine, Notice};
use contract::plan::Role;
use contract::timer::Alarm;
use contract::{Duration, Fact, Halt, Host, NodeId, Open, Payload, Pid, ProcessId, Time, Wall, mark};
use explain::{Report, Story};
use facade::hosted::Sim;
use scenario::Scenario;
use search::shrink;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A node that runs the script, and a client that is done after 30 s.
macro_rules! scripted {
    ($script:expr) => {
        Sim::new()
            .nodes(1, Role { build: |_| Ok(Arc::new(Scripted($script))), ..hosted::system("node", "a script", || ()) })
            .clients("client", 1, || std::thread::sleep(Duration::from_secs(30)))
            .with("swarm.safety = false\nswarm.liveness = false")
    };
}

fn machine(host: &mut dyn Host) -> &mut dyn Machine {
    host.machine().unwrap()
}

fn say(host: &mut dyn Host, what: impl std::fmt::Display) {
    host.mark(mark!("test.said", what = what.to_string()));
}

/// Says each input with its second, and stops two seconds after it is asked to.
fn slow_to_stop(input: Input, host: &mut dyn Host) -> Result<(), Halt> {
    let second = host.now().0 / 1_000_000_000;
    say(host, format!("{second} {input:?}"));
    if input == Input::Notice(Notice::Terminate) {
        set_timer(host, 2_000);
    } else if input == Input::Timer {
        let file = host.storage().open("farewell", Open::Create)?;
        host.storage().append(file, b"bye")?;
        return Err(Halt::new("done"));
    }
    Ok(())
}

#[test]
fn a_planned_stop_waits_for_the_process_until_its_grace_is_over() {
    for (table, rest, reason) in [
        ("[[operator]]\naction = 'stop'", "3 Timer, 8 Boot", "stop"),
        ("[[operator]]\naction = 'stop'\ngrace = '1s'", "7 Boot", "crash"),
        ("[[fault]]\nkind = 'process_crash'\nvariant = 'sigterm'", "3 Timer, 8 Boot", "stop"),
    ] {
        let sim = scripted!(slow_to_stop).with(&format!("{table}\nat = '1s'\nlasts = '5s'"));
        assert_eq!(said(&sim, 0).join(", "), format!("0 Boot, 1 Notice(Terminate), {rest}"));
        let run = ended(&sim, 0);
        assert_eq!(Vec::from_iter(run.history.iter().filter_map(|seen| seen.mark.text("reason"))), [reason]);
        assert_eq!(run.world.read_file(NodeId(0), "farewell"), (reason == "stop").then(|| b"bye".to_vec()));
    }
}

#[test]
fn a_program_hears_of_pauses_and_jumps() {
    for (kind, heard) in [
        ("pause", "6 Notice(Continued)"),
        ("clock_jump", "1 Notice(ClockSet), 6 Notice(ClockSet)"),
        ("clock_freeze", "6 Notice(ClockSet)"),
    ] {
        let sim = scripted!(slow_to_stop).with(&format!("[[fault]]\nkind = '{kind}'\nat = '1s'\nlasts = '5s'"));
        assert_eq!(said(&sim, 0)[1..].join(", "), heard);
    }
}

#[test]
fn only_a_blocking_call_takes_the_time_of_the_process() {
    let sim = scripted!(|_, host| {
        let file = host.storage().open("file", Open::Create)?;
        for timing in [DiskTiming::Blocking, DiskTiming::Deferred, DiskTiming::Prepaid, DiskTiming::Cached] {
            let before = host.now();
            machine(host).set_disk_timing(timing);
            host.storage().append(file, b"data")?;
            let times = (host.now().since(before), machine(host).set_disk_timing(DiskTiming::Blocking));
            say(host, format!("{times:?}"));
        }
        let sync = machine(host).draw_disk_time(true);
        say(host, format!("{sync:?}"));
        Ok(())
    });
    let sim = sim.with("disk = { write = '1ms', sync = '3ms' }");
    let sim = sim.with("[[fault]]\nkind = 'slow_disk'\nat = '0s'\nlasts = '5s'\nchance = 1\namount = '10ms'");
    assert_eq!(said(&sim, 0), ["(11ms, 0ns)", "(2ns, 11ms)", "(2ns, 0ns)", "(0ns, 0ns)", "13ms"]);
    assert_eq!(ended(&sim, 0).world.slot_counts()[0].fired, 4);
}

#[test]
fn healing_ends_the_wait_of_a_thread_for_a_hung_disk() {
    let sim = scripted!(|input, host| {
        let minutes = machine(host).draw_disk_time(true).as_secs() / 60;
        say(host, format!("{input:?} {minutes}"));
        Ok(())
    });
    let sim = sim.with("limits.safety = '1s'\n[[fault]]\nkind = 'hung_disk'\nat = '0s'\nlasts = '1h'\nchance = 1");
    assert_eq!(said(&sim, 0), ["Boot 59", "Notice(DiskRecovered) 0"]);
}

#[test]
fn a_sync_of_a_range_saves_only_its_pages() {
    let sim = scripted!(|_, host| {
        let Ok(file) = host.storage().open("file", Open::CreateNew) else { return Ok(()) };
        host.storage().sync_dir("")?;
        for offset in [0, 4_096, 5_000, 8_192] {
            host.storage().write_at(file, offset, b"x")?;
        }
        Ok(machine(host).sync_range(file, 5_000..5_001)?)
    });
    let sim = sim.with("[[fault]]\nkind = 'power_loss'\nat = '1s'");
    let mut lost = BTreeSet::new();
    for seed in 0..30 {
        let bytes = ended(&sim, seed).world.read_file(NodeId(0), "file").unwrap();
        lost.extend([0, 4_096, 5_000, 8_192].into_iter().filter(|offset| bytes.get(*offset) != Some(&b'x')));
    }
    assert_eq!(lost, [0, 8_192].into());
}

#[test]
fn a_machine_knows_its_last_exit_its_links_and_its_resolver() {
    for (crash, network, expected) in [
        ("process_crash", "variant = 'unreachable'", "(Some(2s), true, false)"),
        ("power_loss", "variant = 'dns_failure'\nscope = 'all'", "(None, false, true)"),
    ] {
        let sim = scripted!(|_, host| {
            let it = machine(host);
            let known = (it.since_last_exit(), it.is_cut_off(ProcessId(1)), it.fails_lookup());
            say(host, format!("{known:?}"));
            Ok(())
        });
        let sim = sim.with(&format!("[[fault]]\nkind = '{crash}'\nscope = 'all'\nat = '1s'\nlasts = '2s'"));
        let sim = sim.with(&format!("[[fault]]\nkind = 'partition'\nat = '1s'\nlasts = '9s'\n{network}"));
        assert_eq!(said(&sim, 0), ["(None, false, false)", expected]);
    }
}

#[test]
fn the_keys_have_their_defaults_and_are_written_back() {
    for (keys, expected) in [
        ("swarm.faults = false", (u32::MAX, true)),
        ("swarm.faults = false\nswarm.knobs = false", (0, false)),
        ("swarm.threads = false", (0, true)),
        ("disk = { sync_new_names = true, atomic_sectors = true }", (u32::MAX, true)),
        ("swarm.preempt = [0, 31]\nswarm.quirks = false", (1 << 31 | 1, false)),
    ] {
        let sim = scripted!(slow_to_stop).with(keys).with("[[operator]]\naction = 'stop'\ngrace = '3s'");
        let sim = sim.with("[[fault]]\nkind = 'partition'\nvariant = 'dns_failure'\ntarget = 'node'").dns_failures();
        let scenario = Scenario::parse("a.toml", &sim.scenario(), &sim.registry()).unwrap();
        let again = Scenario::parse("a.toml", &scenario.text(), &sim.registry()).unwrap();
        assert_eq!((again.conditions().preemptions, again.conditions().has_quirks), expected, "{keys}");
        let disk = again.conditions().disk;
        assert_eq!([disk.syncs_new_names, disk.has_atomic_sectors], [keys.starts_with("disk"); 2]);
        assert_eq!(again.faults, scenario.faults);
        assert_eq!(again.faults[1].targets.len(), 2, "clients look names up too");
    }
}

/// A host without a simulated machine, like that of `run --real`.
struct Bare<'h>(&'h mut dyn Host);

impl Host for Bare<'_> {
    fn me(&self) -> ProcessId {
        self.0.me()
    }
    fn identity(&self) -> Identity {
        self.0.identity()
    }
    fn liveness(&self, pid: Pid) -> Liveness {
        self.0.liveness(pid)
    }
    fn now(&self) -> Time {
        self.0.now()
    }
    fn wall(&self) -> Wall {
        self.0.wall()
    }
    fn random(&mut self) -> u64 {
        self.0.random()
    }
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>) {
        self.0.send(to, payload);
    }
    fn arm(&mut self, alarm: Alarm, after: Duration) {
        self.0.arm(alarm, after);
    }
    fn storage(&mut self) -> &mut dyn Storage {
        self.0.storage()
    }
    fn mark(&mut self, fact: Fact) {
        self.0.mark(fact);
    }
    fn choose(&mut self, site: &'static str) -> bool {
        self.0.choose(site)
    }
}

#[test]
fn without_a_machine_a_program_writes_its_missing_files() {
    let sim = scripted!(|input, host| {
        if input == Input::Boot {
            host.storage().open("changed", Open::Create)?;
            let sim = Sim::new().servers("db", 1, || ()).file("db", "a/b/c", "new").file("db", "changed", "new");
            let scenario = Scenario::parse("a.toml", &sim.scenario(), &sim.registry()).unwrap();
            scenario.draw(0, 0, false).unwrap().plan.processes[0].blueprint.boot(&mut Bare(host))?;
        }
        Ok(())
    });
    let world = ended(&sim, 0).world;
    assert_eq!(["a/b/c", "changed"].map(|path| world.read_file(NodeId(0), path).unwrap()), [&b"new"[..], b""]);
    let refused = Scenario::parse("a.toml", &sim.args("node", ["-v"]).scenario(), &scripted!(racy).registry());
    assert!(refused.is_err_and(|errors| errors.render(false).contains("`node` is no hosted program")));
}

fn racy(input: Input, host: &mut dyn Host) -> Result<(), Halt> {
    const NEEDED: u32 = 1 << 3 | 1 << 20;
    let conditions = machine(host).conditions();
    assert_ne!(input, Input::Timer, "an update is lost");
    if conditions.preemptions & NEEDED == NEEDED && conditions.overlaps_disk_calls {
        host.narrate_event(&|| contract::report::ProcessEvent::Preempted("thread 2 is interrupted".to_owned()));
        set_timer(host, 100);
    }
    Ok(())
}

#[test]
fn shrinking_keeps_the_conditions_that_a_failure_needs_and_the_story_has_the_preemption() {
    let sim = scripted!(racy);
    let registry = sim.registry();
    let scenario = Scenario::parse("a.toml", &sim.scenario(), &registry).unwrap();
    let options = shrink::Options { effort: 0, ..shrink::Options::new(None, 1) };
    let shrunk = shrink::shrink(&scenario, &registry, 0, &options, &mut |_| {}).unwrap();
    assert!(shrunk.text.contains("\npreempt = [3, 20]\noverlap = true\n"), "{}", shrunk.text);

    let drawn = shrunk.scenario.draw(0, 1_000, true).unwrap();
    let report = Report::without_passing(&shrunk.scenario, &registry, &drawn);
    let screen = Story::new(&report, &shrunk.scenario, &registry, &drawn).screen(&report).join("\n");
    let line = 1 + include_str!("machine.rs").lines().position(|line| line.contains("host.narrate")).unwrap();
    assert!(screen.contains(&format!("machine.rs:{line}\n         ! preempted: thread 2 is")), "{screen}");
}

fn story(sim: &Sim, seed: u64) -> String {
    let registry = sim.registry();
    let scenario = Scenario::parse("a.toml", &sim.scenario(), &registry).unwrap();
    let drawn = scenario.draw(seed, 1_000, true).unwrap();
    let report = Report::without_passing(&scenario, &registry, &drawn);
    Story::new(&report, &scenario, &registry, &drawn).lines(&report).join("\n")
}

/// Appends to two files and syncs the first. After a restart it says whether the second is intact, and fails.
fn syncs_only_a_dot_file(input: Input, host: &mut dyn Host) -> Result<(), Halt> {
    set_timer(host, 100);
    if input != Input::Boot {
        // A crash may wait for its victim's next effect.
        return Ok(host.storage().sync_dir(".")?);
    }
    let disk = host.storage();
    let synced = disk.open(".synced", Open::Create)?;
    let unsynced = disk.open("unsynced", Open::Create)?;
    if disk.len(synced)? > 0 {
        let mut bytes = [0; 4];
        disk.read_at(unsynced, 0, &mut bytes)?;
        say(host, if bytes == *b"data" { "intact" } else { "damaged" });
        panic!("the story ends here");
    }
    disk.append(synced, b"data")?;
    disk.append(unsynced, b"data")?;
    Ok(disk.sync(synced)?)
}

#[test]
fn a_story_lists_exactly_what_a_power_loss_discarded() {
    let sim = scripted!(syncs_only_a_dot_file).with("[[fault]]\nkind = 'power_loss'\nat = '1s'\nlasts = '1s'");
    let mut outcomes = BTreeSet::new();
    for seed in 0..10 {
        let story = story(&sim, seed);
        let is_damaged = story.contains("damaged");
        assert!(is_damaged || story.contains("intact"), "{story}");
        assert_eq!(story.matches("not synced").count(), usize::from(is_damaged), "{story}");
        assert_eq!(story.contains("! not synced: append /unsynced 4 bytes, of event"), is_damaged, "{story}");
        outcomes.insert(is_damaged);
    }
    assert_eq!(outcomes.len(), 2);
}

#[test]
fn a_notice_is_the_heading_of_its_step() {
    let sim = scripted!(|input, _| {
        assert_eq!(input, Input::Boot);
        Ok(())
    });
    let story = story(&sim.with("[[fault]]\nkind = 'process_crash'\nvariant = 'sigterm'\nat = '1s'"), 0);
    assert!(story.contains("node-0 is asked to stop (SIGTERM)"), "{story}");
}
