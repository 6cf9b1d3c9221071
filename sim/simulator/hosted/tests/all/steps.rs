//! A program's steps shrink one by one and outlive a crash, and its story is told in its own terms.

use crate::harness::{alone, ended, said, say};
use explain::{Report, Story};
use facade::hosted::{Sim, choose, steps};
use runner::{Registry, Scenario};
use scenario::run::Keep;
use search::shrink;
use search::shrink::Options;
use std::io::{Read, Write};
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

fn parse(sim: &Sim, head: &str) -> (Registry, Scenario) {
    let registry = sim.registry();
    let text = format!("{head}\n{}", sim.scenario());
    let scenario = Scenario::parse("test.toml", &text, &registry).unwrap_or_else(|error| panic!("{error}"));
    (registry, scenario)
}

fn story(scenario: &Scenario, registry: &Registry) -> String {
    let drawn = scenario.draw(scenario.seed.unwrap_or(0), Keep::ALL.trace, true).unwrap();
    let report = Report::without_passing(scenario, registry, &drawn);
    Story::new(&report, scenario, registry, &drawn).lines(&report).join("\n")
}

/// Fails if a 9 comes at any time after a 4.
async fn four_and_nine() -> hosted::Result {
    let mut has_four = false;
    let mut steps = steps(200);
    while let Some(step) = steps.next_async().await {
        let number = choose(0..20);
        step.describe(format_args!("take {number}"));
        has_four |= number == 4;
        assert!(!has_four || number != 9, "a nine after a four");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    Ok(())
}

#[test]
fn only_the_steps_that_the_failure_needs_remain() {
    let (registry, scenario) = parse(&Sim::new().servers("idle", 1, || ()).client("taker", four_and_nine), "");
    let options = Options { effort: 0, ..Options::new(None, 1) };
    let shrunk = shrink::shrink(&scenario, &registry, 0, &options, &mut |_| {}).unwrap();
    let comments: Vec<&str> = shrunk.text.lines().filter_map(|line| line.strip_prefix("    # ")).collect();
    assert_eq!(comments, ["take 4", "take 9"], "{}", shrunk.text);
    assert!(shrunk.text.contains("threads = false"), "{}", shrunk.text);
    assert!(!shrunk.text.contains("requests 200 ->"), "steps replace the requests:\n{}", shrunk.text);
    let story = story(&shrunk.scenario, &registry);
    assert!(
        story.contains("taker-0 takes step 0: take 4") && story.contains("taker-0 takes step 1: take 9"),
        "{story}"
    );
}

#[test]
fn a_shrunk_file_fails_without_the_quirks_that_it_does_not_need() {
    fn needs_a_time_zone() {
        assert!(std::fs::read("/etc/timezone").is_err(), "there is a time zone");
    }
    let sim = Sim::new().servers("idle", 1, || ()).nodes(1, hosted::client("reader", "reads", needs_a_time_zone));
    let (registry, scenario) = parse(&sim, "");
    let options = Options { effort: 0, ..Options::new(None, 1) };
    let text = shrink::shrink(&scenario, &registry, 0, &options, &mut |_| {}).unwrap().text;
    assert!(["quirks", "overlap", "preempt"].iter().all(|key| !text.contains(&format!("\n{key} ="))), "{text}");
    let shrunk = Scenario::parse("test.toml", &text, &registry).unwrap();
    assert!(shrunk.run(&registry, 0, Keep::LITTLE).unwrap().verdict.failed());
}

/// Appends the number of each step to a file, which it never syncs, and checks that file in its last step.
fn append_numbers() -> hosted::Result {
    let mut file = std::fs::OpenOptions::new().create(true).append(true).open("/numbers")?;
    for step in steps(0) {
        file.write_all(&[b'0' + choose(0..10)])?;
        writeln!(std::io::stdout(), "appended in step {}", step.id)?;
        if step.id == 2 {
            assert_eq!(std::fs::read_to_string("/numbers")?, "567");
        }
    }
    Ok(())
}

#[test]
fn the_list_goes_on_after_a_crash_and_a_loss_shows_the_write() {
    let step = |nth: u8| format!("{{ node = \"writer-0\", at = \"{}00ms\", draws = [{}] }},", nth + 1, nth + 5);
    let listed = format!("seed = 0\nsteps = [{}{}{}]", step(0), step(1), step(2));
    let with = |kind: &str, key: u32| {
        let sim = Sim::new().servers("writer", 1, append_numbers).client("waiter", || async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            Ok(())
        });
        let fault =
            format!("[[fault]]\nkind = {kind:?}\nscope = \"all\"\nat = \"150ms\"\nlasts = \"10ms\"\nkey = {key}");
        parse(&sim.with(&format!("swarm.safety = false\n{fault}")), &listed)
    };
    let fails =
        |(registry, scenario): &(Registry, Scenario)| scenario.run(registry, 0, Keep::LITTLE).unwrap().verdict.failed();
    assert!(!fails(&with("process_crash", 0)));
    let (registry, scenario) = (0..16).map(|key| with("power_loss", key)).find(fails).expect("the write is lost");
    let story = story(&scenario, &registry);
    for part in
        ["> prints \"appended in step 0\"", "! not synced: append /numbers 1 bytes", "> read /numbers", "steps.rs:"]
    {
        assert!(story.contains(part), "no `{part}` in\n{story}");
    }
}

#[test]
fn shown_output_has_the_time_of_the_run_after_a_power_loss() {
    if std::env::var_os("STORMPROOF_OUTPUT").is_some() {
        let server = || -> hosted::Result {
            writeln!(std::io::stdout(), "started")?;
            loop {
                std::fs::write("/beat", ".")?;
                std::thread::sleep(Duration::from_millis(100));
            }
        };
        let sim =
            Sim::new().servers("server", 1, server).clients("client", 1, || std::thread::sleep(Duration::from_secs(5)));
        let fault = "[[fault]]\nkind = 'power_loss'\nat = '1s'\nlasts = '1s'";
        ended(&sim.with(&format!("swarm.safety = false\nswarm.liveness = false\n{fault}")), 0);
        return;
    }
    let mut child = std::process::Command::new(std::env::current_exe().unwrap());
    let output = child.args(["--nocapture", "shown_output_has"]).env("STORMPROOF_OUTPUT", "1").output().unwrap();
    let shown = String::from_utf8(output.stderr).unwrap();
    let times: Vec<f64> =
        shown.lines().filter_map(|line| line.strip_suffix("s server-0 | started")?.parse().ok()).collect();
    assert!(matches!(times[..], [first, second] if first < 1.0 && second >= 2.0), "{shown}");
}

#[test]
fn a_stall_shows_where_each_thread_waits() {
    fn wait() {
        std::thread::sleep(Duration::from_secs(100_000)); // waits here
        std::hint::black_box(());
    }
    let sim = Sim::new().servers("idle", 1, || ()).nodes(1, hosted::client("sleeper", "sleeps", wait));
    let (registry, scenario) = parse(&sim, "");
    let story = story(&scenario, &registry);
    let wait = story.lines().find(|it| it.starts_with("In the end, sleeper-0: the main thread waits in "));
    assert!(wait.is_some_and(|wait| wait.contains(&place("waits here"))), "{story}");
}

/// The line of this file that ends with this comment.
fn place(comment: &str) -> String {
    let line = include_str!("steps.rs").lines().position(|line| line.ends_with(&format!("// {comment}")));
    format!("steps.rs:{}", 1 + line.unwrap())
}

/// Two tasks take two locks in opposite orders. A third has finished, but has left its waker in a channel.
async fn cross() {
    let locks = Arc::new([Mutex::new(()), Mutex::new(())]);
    let take = |first: usize| {
        let locks = Arc::clone(&locks);
        tokio::spawn(async move {
            let _held = locks[first].lock().await;
            tokio::time::sleep(Duration::from_millis(1)).await;
            let _second = locks[1 - first].lock().await; // the second lock
        })
    };
    let (_sender, mut receiver) = tokio::sync::mpsc::channel::<()>(1);
    tokio::spawn(async move {
        tokio::select! {
            biased;
            _ = receiver.recv() => {}
            () = std::future::ready(()) => {}
        }
    });
    let [first, _] = [take(0), take(1)];
    first.await.unwrap(); // the join
}

#[test]
fn a_stall_shows_where_each_task_waits() {
    let on_workers = || tokio::runtime::Runtime::new().unwrap().block_on(cross());
    for sim in [alone(cross), alone(on_workers)] {
        let (registry, scenario) = parse(&sim, "");
        // Copies are used again, so the second story shows that the first has left no hook behind.
        for story in [story(&scenario, &registry), story(&scenario, &registry)] {
            let waits: Vec<&str> =
                story.lines().filter(|it| it.starts_with("In the end") && it.contains("task")).collect();
            let has =
                |who: &str, comment: &str| waits.iter().any(|it| it.contains(who) && it.contains(&place(comment)));
            assert!(has("program-0: 2 tasks wait", "the second lock") && has("a task waits", "the join"), "{story}");
            assert_eq!(waits.len(), 2, "{story}");
        }
    }
}

#[test]
fn repeated_calls_and_packets_stand_once() {
    fn program() -> hosted::Result {
        let mut file = std::fs::File::create("/00000000000000000007.log")?;
        std::fs::remove_file("/00000000000000000007.log")?;
        for _ in 0..3 {
            file.write_all(b"x")?;
        }
        std::thread::sleep(Duration::from_secs(1));
        std::net::TcpStream::connect("server:80")?.write_all(&[b'a'; 80_000])?;
        std::thread::sleep(Duration::from_secs(1));
        Err("the end".into())
    }
    let server = || std::io::copy(&mut std::net::TcpListener::bind("0.0.0.0:80")?.accept()?.0, &mut std::io::sink());
    let sim = Sim::new().servers("server", 1, move || server().map(drop));
    let (registry, scenario) = parse(&sim.nodes(1, hosted::client("program", "writes", program)), "");
    let story = story(&scenario, &registry);
    for part in
        ["> unlink /0..07.log", "> write a file that has no name any more (3 times)", " packets to server-0: TCP "]
    {
        assert!(story.contains(part), "no `{part}` in\n{story}");
    }
}

#[test]
fn a_server_that_cannot_start_shows_its_error() {
    let server = || std::fs::read("/settings").map(drop);
    let sim = Sim::new().servers("server", 1, server).client("caller", || async {
        while tokio::net::TcpStream::connect("server:80").await.is_err() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    });
    let (registry, scenario) = parse(&sim, "");
    let drawn = scenario.draw(0, Keep::ALL.trace, true).unwrap();
    let report = Report::without_passing(&scenario, &registry, &drawn);
    let screen = Story::new(&report, &scenario, &registry, &drawn).screen(&report).join("\n");
    assert!(screen.contains("No such file or directory"), "{screen}");
}

/// Says how long each step's sync takes, and in which order four threads then run.
fn time_steps() -> hosted::Result {
    let file = std::fs::File::create("/file")?;
    for step in steps(0) {
        let began = Instant::now();
        file.sync_all()?;
        let took = began.elapsed();
        let (sender, order) = std::sync::mpsc::channel();
        std::thread::scope(|scope| {
            for nth in 0..4 {
                let sender = &sender;
                scope.spawn(move || sender.send(nth));
            }
        });
        say((step.id, took, order.try_iter().collect::<Vec<_>>()));
    }
    Ok(())
}

fn said_in_steps(ids: &[u64], swarm: &str) -> Vec<String> {
    let step = |id: &u64| format!("{{ node = \"program-0\", id = {id}, at = \"{id}s\" }},");
    let steps: String = ids.iter().map(step).collect();
    said(&alone(time_steps).with(&format!("steps = [{steps}]\n[swarm]\nliveness = false\n{swarm}")), 0)
}

#[test]
fn removing_a_step_changes_neither_the_timing_nor_the_schedule_of_later_ones() {
    let all = said_in_steps(&[1, 2, 3, 4, 5], "");
    assert_eq!(said_in_steps(&[3, 5], ""), [all[2].clone(), all[4].clone()]);
    assert!(all.iter().any(|it| !it.ends_with("[0, 1, 2, 3])")), "{all:?}");
}

/// Otherwise the files that were shrunk by release 6e590f6 would get other runs.
#[test]
fn without_drawn_faults_steps_change_no_run() {
    fn work<const TAKES_STEPS: bool>() -> hosted::Result {
        let file = std::fs::File::create("/file")?;
        let mut steps = steps(5);
        for _ in 0..5 {
            if TAKES_STEPS {
                steps.next();
            }
            file.write_all_at(&[choose(0..200)], 0)?;
            file.sync_all()?;
        }
        Ok(())
    }
    let fingerprint = |sim: Sim, swarm: &str| ended(&sim.with(swarm), 0).world.fingerprint();
    let are_equal = |swarm| fingerprint(alone(work::<true>), swarm) == fingerprint(alone(work::<false>), swarm);
    assert!(are_equal("swarm.faults = false") && !are_equal("swarm = { faults = false, steps = true }"));
}

#[test]
fn threads_run_in_order_unless_the_seed_varies_them() {
    let all = said_in_steps(&[1, 2, 3, 4, 5], "threads = false");
    assert!(all.len() == 5 && all.iter().all(|it| it.ends_with("[0, 1, 2, 3])")), "{all:?}");
}

#[test]
fn a_race_shrinks_to_few_preemptions_and_the_story_has_the_line() {
    let sim = alone(crate::races::two_lock_scopes);
    let seed = (0..100).find(|seed| ended(&sim, *seed).end != scenario::engine::End::Converged).unwrap();
    let (registry, scenario) = parse(&sim, "");
    let options = Options { effort: 0, ..Options::new(None, 2) };
    let shrunk = shrink::shrink(&scenario, &registry, seed, &options, &mut |_| {}).unwrap();
    // One preemption may only bring the threads to where another one hits the race.
    assert!(shrunk.scenario.conditions().preemptions.count_ones() <= 4, "{}", shrunk.text);
    let story = story(&Scenario::parse("shrunk.toml", &shrunk.text, &registry).unwrap(), &registry);
    let has_line = |line: u32| story.contains(&format!("races.rs:{line}"));
    // A thread that is stopped as it unlocks the first scope lets the other one in as well.
    let second = crate::races::SECOND_SCOPE;
    assert!(story.contains("preempted") && (has_line(second) || has_line(second - 1)), "{story}");
}

/// Charges each order, and says for every one whether it has.
fn payments() -> hosted::Result {
    let mut charged = std::collections::BTreeSet::new();
    for peer in std::net::TcpListener::bind("0.0.0.0:7000")?.incoming() {
        let (mut peer, mut request) = (peer?, [0; 2]);
        peer.set_read_timeout(Some(Duration::from_millis(100)))?;
        if peer.read_exact(&mut request).is_ok() {
            charged.extend((request[0] == b'c').then_some(request[1]));
            _ = peer.write_all(&[u8::from(charged.contains(&request[1]))]);
        }
    }
    Ok(())
}

/// Takes a timeout for a refusal.
async fn shop() -> hosted::Result {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let ask = |request: [u8; 2]| {
        tokio::time::timeout(Duration::from_millis(300), async move {
            let mut peer = tokio::net::TcpStream::connect("payments-0:7000").await?;
            peer.write_all(&request).await?;
            peer.read_u8().await
        })
    };
    for order in 0..12 {
        tokio::time::sleep(Duration::from_millis(500)).await;
        if ask([b'c', order]).await.is_err() {
            tokio::time::sleep(Duration::from_secs(20)).await;
            assert!(!matches!(ask([b'?', order]).await, Ok(Ok(1))), "a refused order was charged");
        }
    }
    Ok(())
}

#[test]
fn some_seeds_aim_a_partition_at_a_reply_and_an_older_file_keeps_the_clock() {
    let sim = || Sim::new().servers("payments", 1, payments).client("shop", shop);
    let failures = |sim: Sim, head: &str, rounds: u64| {
        let (registry, scenario) = parse(&sim, head);
        let runs = (0..rounds).map(|round| scenario.run(&registry, 4 * round + 3, Keep::LITTLE).unwrap());
        let is_aimed = |world: &kernel::World| world.decisions().iter().any(|it| world.held_step(it).is_some());
        runs.filter(|run| is_aimed(&run.world) && run.verdict.lines().concat().contains("was charged")).count()
    };
    let untimed = || sim().with("fault = [{ kind = 'partition' }]");
    assert!(failures(untimed(), "", 12) >= 6);
    assert_eq!(failures(untimed(), "behaviour = 12", 12), 0);
    // Here partitions by the clock mostly come first.
    assert!(failures(sim().faults([kernel::FaultKind::Partition]), "", 100) > 0);
}
